//! Finds entries in the segments, and reads them back (rule R11).

use super::block::{Block, Change, SegmentKey};
use super::error::{Error, Result};
use super::segment::{SegmentReader, segment_path};
use super::state::replace_from;
use super::{Location, Position};
use crate::log::{Index, Record, StoredEntry};

/// Consecutive blocks of one segment, which are read together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Page {
    /// The entries to take from the blocks, which can also contain replaced ones (rule R1).
    pub first: Index,
    pub last: Index,
    /// The salt of the segment.
    pub salt: u32,
    /// The position before the first block, and the offset after the last one.
    pub start: Position,
    pub end: u64,
}

impl Page {
    /// Reads the entries, and verifies the same checksums as recovery.
    pub fn read(&self, Location { dir, shard, .. }: &Location) -> Result<Vec<StoredEntry>> {
        let (path, mut at) = (&segment_path(dir, self.start.sequence), self.start);
        let key = SegmentKey {
            shard: *shard,
            salt: self.salt,
        };
        let mut reader = SegmentReader::open(path)?;
        reader.seek(at.bytes)?;
        reader.read_more(at.bytes, self.end - at.bytes)?;
        let mut entries = Vec::new();
        while let Some(block) = Block::parse(reader.bytes_from(at.bytes), at.bytes, key)
            && block.previous == at.crc
        {
            for change in block.changes(path)? {
                if let Change::Raft(Record::Entry(entry)) = change
                    && (self.first..=self.last).contains(&entry.entry_id.index)
                {
                    replace_from(&mut entries, entry);
                }
            }
            (at.bytes, at.crc) = (block.end, block.crc);
        }
        if at.bytes != self.end || entries.len() as u64 != self.last + 1 - self.first {
            return Err(Error::corrupt(path, at.bytes, "the log file is damaged"));
        }
        Ok(entries)
    }
}

/// The pages of a log, in ascending order and without gaps. They include the entries that are retained behind the base.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pages(pub Vec<Page>);

impl Pages {
    /// Adds a page with one entry, which replaces all entries from its index on. It is merged into the previous page
    /// unless that has reached `page_bytes`.
    pub fn add(&mut self, new: Page, page_bytes: u64) {
        while self.0.pop_if(|page| page.first >= new.first).is_some() {}
        if let Some(page) = self.0.last_mut() {
            let has_room = || page.end == new.end || new.start.bytes - page.start.bytes < page_bytes;
            if page.start.sequence == new.start.sequence && has_room() {
                (page.last, page.end) = (new.last, new.end);
                return;
            }
            page.last = new.first - 1;
        }
        self.0.push(new);
    }

    /// Returns the page with the entry at `index`.
    pub fn find(&self, index: Index) -> Option<&Page> {
        let page = self.0.get(self.0.partition_point(|page| page.last < index));
        page.filter(|page| page.first <= index)
    }

    /// Forgets the pages in the segments before `sequence`.
    pub fn start_at(&mut self, sequence: u64) {
        self.0.retain(|page| page.start.sequence >= sequence);
    }
}
