//! Reads all segments of a log, and drops only incomplete writes after the watermark (section 2.12). It changes no file.

use super::block::{Block, Change, SegmentKey};
use super::device::read_file;
use super::error::{Context, Error, Result};
use super::segment::{Header, Listing, Segment, draft_path, segment_path};
use super::state::{LogState, replace_from};
use super::{Id, Location, Position, Watermark, hex, read_watermark};
use crate::log::{EntryId, HardState, Record, StoredEntry};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// The size of all segments that this process has read to open logs. While it rises, a start is progressing (rule S7).
pub static RECOVERED_BYTES: AtomicU64 = AtomicU64::new(0);

/// What a log contains.
#[derive(Debug, Default)]
pub struct Content {
    /// The term and the vote.
    pub hard_state: HardState,
    /// The newest snapshot.
    pub base: EntryId,
    /// The entries after the base, in ascending order and without gaps.
    pub entries: Vec<StoredEntry>,
    /// The size of the incomplete writes at the end, which are not part of the log.
    pub dropped_bytes: u64,
}

/// What a writer needs to continue a log.
pub struct Tail {
    pub state: LogState,
    pub segments: Vec<Segment>,
    /// The key of the last segment.
    pub key: SegmentKey,
    pub end: Position,
}

/// What the last run has left unfinished.
#[derive(Default)]
pub struct Repairs {
    /// The end of the last segment, after the watermark. It may exist only in the page cache.
    pub unsynced: Vec<u8>,
    /// Whether an incomplete write follows the end of the log.
    pub is_torn: bool,
    /// Whether the last segment is newer than the watermark, so that its name may not be durable.
    pub is_segment_new: bool,
    /// The files of an interrupted compaction, or of an interrupted creation of a segment.
    pub leftovers: Vec<PathBuf>,
    /// The segment of a rollover that a power failure has interrupted. It is not part of the log.
    pub lost_segment: Option<u64>,
}

/// Returns the content of a log, which another process may have open.
///
/// `boot` is the current start of the operating system. With `None`, any of the writes after the watermark may be missing.
pub fn read_log(location: &Location, boot: Option<Id>) -> Result<Content> {
    recover(location, boot).map(|(content, ..)| content)
}

pub fn recover(location: &Location, boot: Option<Id>) -> Result<(Content, Tail, Repairs)> {
    let (dir, watermark) = (&location.dir, read_watermark(&location.dir)?);
    let mut listing = Listing::of(dir)?;
    let result = recover_segments(location, boot, watermark, &listing);
    // With `everysec`, writes continue in a new segment before its header and the end of the previous segment are synced.
    // If a power failure has lost either, nothing in the new segment was durable, and the log ends in the previous one.
    // Damage in any other place fails the second attempt too.
    let has_lost_power = watermark.unsynced_boot.is_some() && watermark.unsynced_boot != boot;
    let newest = match listing.segments[..] {
        [.., previous, newest] if previous + 1 == newest && newest > watermark.position.sequence => {
            segment_path(dir, newest)
        }
        _ => return result,
    };
    if !has_lost_power
        || !matches!(&result, Err(Error::Corrupt { path, offset, .. }) if *path != newest || *offset == 0)
    {
        return result;
    }
    let lost_segment = listing.segments.pop();
    let (content, tail, mut repairs) = recover_segments(location, boot, watermark, &listing)?;
    repairs.lost_segment = lost_segment;
    Ok((content, tail, repairs))
}

fn recover_segments(
    location: &Location,
    boot: Option<Id>,
    watermark: Watermark,
    listing: &Listing,
) -> Result<(Content, Tail, Repairs)> {
    let dir = &location.dir;
    let (old, needed) = split_at_gap(dir, &listing.segments, watermark.position.sequence)?;
    let mut recovery = Recovery {
        location,
        watermark: watermark.position,
        is_lossy: boot.is_none()
            || watermark
                .unsynced_boot
                .is_some_and(|written| Some(written) != boot),
        has_reached_watermark: false,
        content: Content::default(),
        repairs: Repairs::default(),
    };
    let mut tail = recovery.read(None, needed[0], needed.len() == 1)?;
    for sequence in &needed[1..] {
        tail = recovery.read(Some(tail), *sequence, Some(sequence) == needed.last())?;
    }
    let Recovery {
        mut content,
        mut repairs,
        ..
    } = recovery;
    (content.hard_state, content.base) = (tail.state.hard_state, tail.state.base);
    if content.entries.len() as u64 != tail.state.last_index - content.base.index {
        let reason = format!(
            "the log file is missing, with the entries from {}",
            content.base.index + 1
        );
        return Err(Error::corrupt(&segment_path(dir, needed[0] - 1), 0, reason));
    }
    let drafts = listing.drafts.iter().map(|sequence| draft_path(dir, *sequence));
    repairs.leftovers = drafts
        .chain(old.iter().map(|sequence| segment_path(dir, *sequence)))
        .collect();
    Ok((content, tail, repairs))
}

/// Splits the segments into obsolete and needed ones. `marked` is the segment of the watermark. It and all later ones must
/// exist without a gap, and the earlier ones are needed back to the first gap.
///
/// A compaction removes several files and syncs the directory once, so a power failure can bring back any of them. If a
/// file before a gap was needed after all, the caller notices the missing entries.
fn split_at_gap<'a>(dir: &Path, sequences: &'a [u64], marked: u64) -> Result<(&'a [u64], &'a [u64])> {
    let at = sequences.partition_point(|sequence| *sequence < marked);
    let later = &sequences[at..];
    let present = (marked..)
        .zip(later)
        .take_while(|(expected, found)| expected == *found)
        .count();
    if present == 0 || present < later.len() {
        let missing = segment_path(dir, marked + present as u64);
        return Err(Error::corrupt(&missing, 0, "the log file is missing"));
    }
    let gap = sequences[..=at]
        .windows(2)
        .rposition(|pair| pair[0] + 1 != pair[1]);
    Ok(sequences.split_at(gap.map_or(0, |before| before + 1)))
}

/// Replays the segments in order, and checks that each block and each segment continues the previous one.
struct Recovery<'a> {
    location: &'a Location,
    watermark: Position,
    /// Whether a power failure may have lost any of the writes after the watermark. Otherwise only the last write can be
    /// incomplete.
    is_lossy: bool,
    has_reached_watermark: bool,
    content: Content,
    repairs: Repairs,
}

impl Recovery<'_> {
    /// Reads the segment that follows `before`.
    fn read(&mut self, before: Option<Tail>, sequence: u64, is_last: bool) -> Result<Tail> {
        let path = &segment_path(&self.location.dir, sequence);
        let file = read_file(path).trying_to("read", path)?;
        RECOVERED_BYTES.fetch_add(file.len() as u64, Ordering::Relaxed);
        let header = Header::decode(path, &file)?;
        self.check(path, sequence, &header, before.as_ref())?;
        let Header { key, end, state, .. } = header;
        let (state, segments) = before.map_or((state, Vec::new()), |tail| (tail.state, tail.segments));
        let (mut tail, mut segment) = (
            Tail {
                state,
                segments,
                key,
                end,
            },
            Segment {
                sequence,
                max_index: 0,
            },
        );
        self.compare_watermark(path, tail.end)?;
        while let Some(block) = Block::at(&file, tail.end.bytes, key) {
            self.replay(path, &block, &mut tail, &mut segment)?;
            self.compare_watermark(path, tail.end)?;
        }
        tail.segments.push(segment);
        if tail.end.bytes < file.len() as u64 {
            self.drop_end(path, &file, &tail, is_last)?;
        }
        if is_last {
            self.finish(path, &file, tail.end)?;
        }
        Ok(tail)
    }

    /// Compares a header with the location and with the previous segment.
    fn check(&self, path: &Path, sequence: u64, header: &Header, before: Option<&Tail>) -> Result<()> {
        let Location { dir, shard, cluster } = self.location;
        if (header.cluster, header.key.shard) != (*cluster, *shard) {
            let found = format!("shard {} of cluster {}", header.key.shard, hex(header.cluster));
            let owners = format!("{found}, not to shard {shard} of cluster {}", hex(*cluster));
            return Err(Error::Foreign(path.into(), owners));
        }
        if header.end.sequence != sequence {
            let reason = format!("the header belongs to log file {}", header.end.sequence);
            return Err(Error::corrupt(path, 0, reason));
        }
        let Some(Tail { end, state, .. }) = before else {
            return Ok(());
        };
        let reason = if end.bytes < header.previous.bytes {
            "the log file is truncated"
        } else if *end != header.previous || !state.has_same_header(&header.state) {
            "the log file does not end where the next one starts"
        } else {
            return Ok(());
        };
        Err(Error::corrupt(
            &segment_path(dir, end.sequence),
            end.bytes,
            reason,
        ))
    }

    fn replay(
        &mut self,
        path: &Path,
        block: &Block<'_>,
        tail: &mut Tail,
        segment: &mut Segment,
    ) -> Result<()> {
        let (changes, offset) = (block.changes(path)?, tail.end.bytes);
        if block.previous != tail.end.crc {
            return Err(Error::corrupt(
                path,
                offset,
                "this block does not belong after the previous one",
            ));
        }
        let entries = &mut self.content.entries;
        for change in changes {
            tail.state
                .apply(&change)
                .map_err(|reason| Error::corrupt(path, offset, reason))?;
            match change {
                Change::Raft(Record::Entry(entry)) => {
                    segment.max_index = segment.max_index.max(entry.entry_id.index);
                    replace_from(entries, entry);
                }
                Change::Raft(Record::HardState(_)) => {}
                Change::Snapshot { entry_id, keeps_log } => {
                    entries.retain(|entry| keeps_log && entry.entry_id.index > entry_id.index);
                }
            }
        }
        (tail.end.bytes, tail.end.crc) = (block.end, block.crc);
        Ok(())
    }

    /// Notes whether the log has been read exactly up to the watermark. The CRC must match there too, because a log from
    /// another copy of the directory could have a block that ends at the same byte.
    fn compare_watermark(&mut self, path: &Path, end: Position) -> Result<()> {
        if (end.sequence, end.bytes) != (self.watermark.sequence, self.watermark.bytes) {
            return Ok(());
        }
        if end.crc != self.watermark.crc {
            return Err(Error::corrupt(
                path,
                end.bytes,
                "this log does not match its watermark file",
            ));
        }
        self.has_reached_watermark = true;
        Ok(())
    }

    /// Ignores all bytes from the first invalid block on, if they can belong to an incomplete write. Dropping a damaged
    /// block instead would silently lose acknowledged entries.
    ///
    /// The block is damaged if it was once durable. That is so in any segment but the last, and before the watermark. It is
    /// also so if a valid block follows, because with `always` a block is written only when the previous one is durable.
    /// The exception is a power failure with `everysec`, after which the disk may have any part of the unsynced blocks.
    fn drop_end(&mut self, path: &Path, file: &[u8], tail: &Tail, is_last: bool) -> Result<()> {
        let is_followed = || Block::find(file, tail.end.bytes, tail.key).is_some();
        if !is_last || !self.has_reached_watermark || (!self.is_lossy && is_followed()) {
            return Err(Error::corrupt(path, tail.end.bytes, "the log file is damaged"));
        }
        self.content.dropped_bytes = file.len() as u64 - tail.end.bytes;
        self.repairs.is_torn = true;
        Ok(())
    }

    fn finish(&mut self, path: &Path, file: &[u8], end: Position) -> Result<()> {
        if !self.has_reached_watermark {
            let reason = format!(
                "the log ends here, but was synced up to byte {}",
                self.watermark.bytes
            );
            return Err(Error::corrupt(path, end.bytes, reason));
        }
        self.repairs.is_segment_new = end.sequence != self.watermark.sequence;
        let synced_bytes = if self.repairs.is_segment_new {
            0
        } else {
            self.watermark.bytes
        };
        self.repairs.unsynced = crate::heap::copy(&file[synced_bytes as usize..end.bytes as usize]);
        Ok(())
    }
}
