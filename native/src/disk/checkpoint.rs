//! The file `checkpoint` of a log: the state of recovery at a recent, durable position. A promoted standby continues from
//! there instead of reading the entries that it has already applied (rule W3).
//!
//! The file is only a shortcut. It is never synced, errors are ignored, and recovery reads the whole log if the file is
//! missing, damaged or does not lead to the watermark. All numbers are u64, and each list starts with its length.
//!
//! ```text
//! version, salt, position, term, vote, base index, base term, segment*, page*, mark*, span*, CRC u32
//! ```

use super::block::{Fields, SegmentKey, crc32, put_counts};
use super::device::{OpenFile, SystemDevice, read_file};
use super::pages::{Page, Pages};
use super::segment::Segment;
use super::state::LogState;
use super::tail::Tail;
use super::{Location, Position};
use crate::log::{EntryKind, Mark, Outline, Span};
use std::path::Path;

const NAME: &str = "checkpoint";
const VERSION: u64 = 1;
/// Two checkpoints are at least this many pages apart.
const DISTANCE_PAGES: u64 = 16;
/// The distance grows with each multiple of this checkpoint size, so that a huge log does not mostly write checkpoints.
const LARGE_BYTES: u64 = 256 * 1024;

/// Takes checkpoints while a log is read or written.
#[derive(Default)]
pub struct Checkpoints {
    /// The newest checkpoint is held back until the next one is due. By then the standbys have normally applied its entries.
    newest: Vec<u8>,
    newest_at: Position,
    /// The checkpoint before it, until it is stored.
    ready: Vec<u8>,
    bytes_since: u64,
}

impl Checkpoints {
    /// Called when `tail` has moved past a block of this size. The log is durable up to `synced`.
    pub fn note(&mut self, tail: &Tail, block_bytes: usize, page_bytes: u64, synced: Position) {
        self.bytes_since += block_bytes as u64;
        let is_durable = (self.newest_at.sequence, self.newest_at.bytes) <= (synced.sequence, synced.bytes);
        let pages = DISTANCE_PAGES * (1 + self.newest.len() as u64 / LARGE_BYTES);
        if is_durable && self.bytes_since / pages >= page_bytes {
            self.ready = std::mem::replace(&mut self.newest, encode(tail));
            (self.newest_at, self.bytes_since) = (tail.end, 0);
        }
    }

    /// Writes the checkpoint that is ready, if any. It overwrites the file, because ext4 flushes one that is replaced.
    pub fn store(&mut self, dir: &Path) {
        let bytes = std::mem::take(&mut self.ready);
        if !bytes.is_empty()
            && let Ok(file) = OpenFile::open_or_create(dir.join(NAME))
        {
            let written = file.write_all(&mut SystemDevice, &bytes, 0);
            drop(file.truncate(written.map_or(0, |()| bytes.len() as u64)));
        }
    }
}

/// Returns the stored checkpoint, if it is intact. The caller has to check that it belongs to the segments.
pub fn read_checkpoint(location: &Location) -> Option<Tail> {
    let file = read_file(&location.dir.join(NAME)).ok()?;
    let (content, crc) = file.split_last_chunk()?;
    let mut fields = Fields(content);
    if crc32(0, content).to_le_bytes() != *crc || fields.count()? != VERSION {
        return None;
    }
    decode(&mut fields, location.shard)
}

fn encode(
    Tail {
        state,
        outline,
        pages,
        segments,
        key,
        end,
        ..
    }: &Tail,
) -> Vec<u8> {
    let mut bytes = Vec::new();
    let (out, LogState { hard_state, base, .. }) = (&mut bytes, state);
    put_counts(out, &[VERSION, key.salt.into()]);
    put_position(out, *end);
    put_counts(out, &[hard_state.term, hard_state.vote, base.index, base.term]);
    put_list(out, segments, |out, one| {
        put_counts(out, &[one.sequence, one.max_index])
    });
    put_list(out, &pages.0, |out, page| {
        put_counts(out, &[page.first, page.last, page.salt.into(), page.end]);
        put_position(out, page.start);
    });
    put_list(out, &outline.marks, |out, mark| {
        put_counts(out, &[mark.index, mark.end])
    });
    put_list(out, &outline.spans, |out, Span { first, kind, sample }| {
        put_counts(out, &[first.index, first.term, *kind as u64]);
        put_list(out, sample, |out, byte| out.push(*byte));
    });
    bytes.extend(crc32(0, &bytes).to_le_bytes());
    bytes
}

fn decode(fields: &mut Fields<'_>, shard: u16) -> Option<Tail> {
    let (salt, end) = (fields.count()? as u32, position(fields)?);
    let (hard_state, base) = (fields.hard_state()?, fields.entry_id()?);
    let segments = list(fields, |fields| {
        let (sequence, max_index) = (fields.count()?, fields.count()?);
        Some(Segment { sequence, max_index })
    })?;
    let pages = list(fields, |fields| {
        Some(Page {
            first: fields.count()?,
            last: fields.count()?,
            salt: fields.count()? as u32,
            end: fields.count()?,
            start: position(fields)?,
        })
    })?;
    let marks = list(fields, |fields| {
        let (index, end) = (fields.count()?, fields.count()?);
        Some(Mark { index, end })
    })?;
    let spans = list(fields, |fields| {
        let (first, kind) = (fields.entry_id()?, EntryKind::from_code(fields.count()? as u8)?);
        let sample = list(fields, Fields::u8)?;
        Some(Span { first, kind, sample })
    })?;
    Some(Tail {
        state: LogState::new(hard_state, base, marks.last()?.index).with_terms_of(&spans),
        outline: Outline {
            base_term: base.term,
            spans,
            marks,
        },
        pages: Pages(pages),
        segments,
        key: SegmentKey { shard, salt },
        end,
        damaged: None,
    })
}

fn put_position(out: &mut Vec<u8>, Position { sequence, bytes, crc }: Position) {
    put_counts(out, &[sequence, bytes, crc.into()]);
}

fn position(fields: &mut Fields<'_>) -> Option<Position> {
    let (sequence, bytes, crc) = (fields.count()?, fields.count()?, fields.count()? as u32);
    Some(Position { sequence, bytes, crc })
}

fn put_list<T>(out: &mut Vec<u8>, items: &[T], put: impl Fn(&mut Vec<u8>, &T)) {
    put_counts(out, &[items.len() as u64]);
    items.iter().for_each(|item| put(out, item));
}

fn list<'a, T>(fields: &mut Fields<'a>, item: impl Fn(&mut Fields<'a>) -> Option<T>) -> Option<Vec<T>> {
    (0..fields.count()?).map(|_| item(fields)).collect()
}
