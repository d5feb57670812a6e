//! What the blocks of a log amount to. Recovery and the writer keep it current in the same way.

use super::block::{Change, SegmentKey};
use super::error::Error;
use super::pages::{Page, Pages};
use super::segment::{Header, Segment};
use super::state::LogState;
use super::{Location, Position};
use crate::log::{Damage, Entry, EntryId, Fault, Index, Outline, Read, Record, StoredEntry};
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

/// The number of pages in one read. A round of the disk thread writes one block, and a page has at least one, so a
/// follower gains on the leader however slow the syncs are.
const READ_PAGES: usize = 4;
/// For how long a read is retried after a system error, before the file counts as damaged.
const READ_PATIENCE: Duration = Duration::from_secs(5);

/// What a writer needs to continue a log, and to read it back.
pub struct Tail {
    pub state: LogState,
    /// The entries after the base. During recovery it can start later, because earlier segments have been removed.
    pub outline: Outline,
    pub pages: Pages,
    pub segments: Vec<Segment>,
    /// The key of the last segment.
    pub key: SegmentKey,
    pub end: Position,
    /// The newest segment that is known to be damaged, and what is wrong with it.
    pub damaged: Option<(u64, Fault)>,
}

impl Tail {
    /// Returns the state before the oldest segment, which has this header.
    pub fn before(
        Header {
            key, state, previous, ..
        }: &Header,
    ) -> Tail {
        let (index, term) = (state.last_index, state.base.term);
        Tail {
            state: state.clone(),
            outline: Outline::new(EntryId { index, term }, 0),
            pages: Pages::default(),
            segments: Vec::new(),
            key: *key,
            end: *previous,
            damaged: None,
        }
    }

    /// Continues in a new segment, whose header ends at `end`.
    pub fn add_segment(&mut self, key: SegmentKey, end: Position) {
        self.segments.push(Segment {
            sequence: end.sequence,
            max_index: 0,
        });
        (self.key, self.end) = (key, end);
    }

    /// Called when this many of the oldest segments have been removed.
    pub fn forget_segments(&mut self, count: usize) {
        self.segments.drain(..count);
        let oldest = self.segments[0].sequence;
        self.pages.start_at(oldest);
        self.damaged.take_if(|(sequence, _)| *sequence < oldest);
    }

    /// Moves past a block with this CRC that ends at the offset `end`. The caller has applied `changes` to the state.
    pub fn add_block(&mut self, changes: &[Change], end: u64, crc: u32, page_bytes: u64) {
        for change in changes {
            match change {
                Change::Raft(Record::Entry(entry)) => self.add_entry(entry, end, page_bytes),
                Change::Raft(Record::HardState(_)) => {}
                Change::Snapshot { entry_id, keeps_log } => {
                    self.outline.start_after(*entry_id, *keeps_log);
                    self.pages.0.retain(|_| *keeps_log);
                }
            }
        }
        (self.end.bytes, self.end.crc) = (end, crc);
    }

    fn add_entry(&mut self, entry: &StoredEntry, end: u64, page_bytes: u64) {
        let EntryId { index, term } = entry.entry_id;
        self.outline.keep_until(index - 1);
        self.outline.push(term, entry.kind, &entry.data);
        let page = Page {
            first: index,
            last: index,
            salt: self.key.salt,
            start: self.end,
            end,
        };
        self.pages.add(page, page_bytes);
        if let Some(segment) = self.segments.last_mut() {
            segment.max_index = segment.max_index.max(index);
        }
    }

    /// Carries out a read. Returns `None` after an error that says nothing about the files yet.
    pub fn read(&mut self, location: &Location, read: &Read) -> Option<Result<VecDeque<Entry>, Damage>> {
        let (mut entries, mut pages, mut bytes) = (VecDeque::new(), 0, 0);
        let mut index = *read.range.start();
        while index <= *read.range.end() && (pages < READ_PAGES || bytes < read.bytes_min) {
            let Some(&page) = self.pages.find(index) else {
                return Some(Err(self.removed(location, index)));
            };
            let found = match page.read(location) {
                Ok(found) => found.into_iter(),
                Err(error) if may_pass(&error, read) => return None,
                Err(error) => {
                    let fault = self.mark_damaged(page.start.sequence, error);
                    let until = self.max_index_until(page.start.sequence);
                    return Some(Err(Damage { index, until, fault }));
                }
            };
            for entry in found.filter(|entry| read.range.contains(&entry.entry_id.index)) {
                bytes += entry.data.len();
                entries.push_back(entry.into());
            }
            (index, pages) = (page.last + 1, pages + 1);
        }
        Some(Ok(entries))
    }

    /// A compaction has overtaken the read. Normally its reader has moved on too, and ignores the result.
    fn removed(&self, location: &Location, index: Index) -> Damage {
        let message = format!("{} no longer has entry {index}", location.dir.display());
        let until = self
            .pages
            .0
            .first()
            .map_or(self.state.base.index, |page| page.first - 1);
        Damage {
            index: 0,
            until,
            fault: Fault {
                code: "FAULTED",
                message,
            },
        }
    }

    /// The newest damaged segment, or 0.
    pub fn damaged_sequence(&self) -> u64 {
        self.damaged.as_ref().map_or(0, |(sequence, _)| *sequence)
    }

    /// Describes the newest damaged segment.
    pub fn damage(&self) -> Option<Damage> {
        let (sequence, fault) = self.damaged.clone()?;
        let (index, until) = (0, self.max_index_until(sequence));
        Some(Damage { index, until, fault })
    }

    /// Returns how far the log must be compacted to remove a segment.
    fn max_index_until(&self, sequence: u64) -> Index {
        let obsolete = self
            .segments
            .iter()
            .filter(|segment| segment.sequence <= sequence);
        obsolete.map(|segment| segment.max_index).max().unwrap_or(0)
    }

    pub fn mark_damaged(&mut self, sequence: u64, error: Error) -> Fault {
        let (code, message) = match error {
            Error::Corrupt { path, offset, reason } => (
                "CORRUPT",
                format!("{}, offset {offset}: {reason}", path.display()),
            ),
            Error::Io(_, path, error) if error.kind() == ErrorKind::NotFound => {
                ("CORRUPT", format!("{} is missing", path.display()))
            }
            Error::Io(verb, path, error) => ("IO", format!("cannot {verb} {}: {error}", path.display())),
            other => ("CORRUPT", format!("{other:?}")),
        };
        let fault = Fault { code, message };
        if sequence > self.damaged_sequence() {
            self.damaged = Some((sequence, fault.clone()));
        }
        fault
    }
}

/// Whether to retry `read`. A network volume or a virus scanner can make an intact file unreadable for a moment.
fn may_pass(error: &Error, read: &Read) -> bool {
    let Error::Io(_, _, cause) = error else {
        return false;
    };
    let is_lost = matches!(cause.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof);
    error.shortage().is_some()
        || (!is_lost && read.failed_at.get_or_init(Instant::now).elapsed() < READ_PATIENCE)
}
