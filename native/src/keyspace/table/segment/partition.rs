//! Segments that several threads fill in parallel without locks. Each thread fills a part of the pages.
//! Finally, the parts are joined.

use super::{DEPTH_MAX, PAGE_KEYS_MAX, Page, SEGMENT_BITS, Segment, entry_hash};
use crate::keyspace::{Entry, KeyHasher};
use crate::structure::chunk_table::ChunkTable;

/// Average number of keys in a page if the total number is known in advance.
const PAGE_KEYS_TARGET: usize = PAGE_KEYS_MAX * 3 / 4;

/// The number of pages of each segment, and the partition of each page. Consecutive pages belong to different
/// partitions, so that all partitions get a similar number of keys.
#[derive(Clone, Copy, Debug)]
pub struct Partitioning {
    /// Number of partitions, a power of two because it is needed for every key.
    parts: usize,
    /// Initial depth of all pages. Each partition has at least one page.
    depth: u32,
    /// Initial capacity of a page.
    capacity: usize,
}

impl Partitioning {
    /// Creates a partitioning for at least `parts` threads. `keys` is the expected number of keys in all
    /// segments.
    pub fn new(parts: usize, keys: usize) -> Partitioning {
        let parts = parts.next_power_of_two();
        let keys = keys >> SEGMENT_BITS;
        let is_enough = |depth: &u32| keys >> depth <= PAGE_KEYS_TARGET && 1 << depth >= parts;
        let depth = (0..DEPTH_MAX).find(is_enough).unwrap_or(DEPTH_MAX);
        let mean = keys >> depth;
        // The mean plus two standard deviations: few pages have to grow.
        let capacity = (mean + 2 * mean.isqrt()).min(PAGE_KEYS_MAX);
        Partitioning {
            parts,
            depth,
            capacity,
        }
    }

    /// Number of partitions.
    pub fn parts(&self) -> usize {
        self.parts
    }

    /// Returns the partition of a key with this hash.
    #[inline]
    pub fn part_of(&self, hash: u64) -> usize {
        let page = (hash << SEGMENT_BITS).checked_shr(64 - self.depth).unwrap_or(0);
        page as usize & (self.parts - 1)
    }
}

impl Segment {
    /// Returns all entries, page by page.
    pub fn into_entries(self) -> impl Iterator<Item = Entry> {
        let hash_of = entry_hash(self.hasher);
        self.pages.into_iter().flat_map(move |mut page| {
            let mut entries = Vec::with_capacity(page.entries.len());
            page.entries.drain_with(hash_of, |_, entry| entries.push(entry));
            entries
        })
    }

    /// Creates an empty segment for the keys of one partition.
    pub fn part(hasher: KeyHasher, partitioning: &Partitioning, part: usize) -> Segment {
        let depth = partitioning.depth;
        let page = |number: u32| {
            let is_own = number as usize % partitioning.parts == part;
            let entries = ChunkTable::with_capacity(if is_own { partitioning.capacity } else { 0 });
            Page { depth, entries }
        };
        let pages: Vec<Page> = (0..1 << depth).map(page).collect();
        Segment {
            depth,
            directory: (0..1 << depth).collect(),
            page_bytes: pages.iter().map(|page| page.entries.memory()).sum(),
            pages,
            ..Segment::new(hasher)
        }
    }

    /// Joins the segments of all partitions, in their order. O(pages + keys that expire).
    pub fn join_partitions(
        hasher: KeyHasher,
        mut parts: Vec<Segment>,
        partitioning: &Partitioning,
    ) -> Segment {
        debug_assert_eq!(parts.len(), partitioning.parts);
        let depth = parts.iter().map(|part| part.depth).max().unwrap_or(0);
        let mut pages: Vec<Page> = Vec::new();
        let mut index = 0;
        while index < 1usize << depth {
            let owner = (index >> (depth - partitioning.depth)) % partitioning.parts;
            let part = &mut parts[owner];
            let own = part.directory[index >> (depth - part.depth)] as usize;
            let page = part.pages[own].take();
            index += 1 << (depth - page.depth);
            pages.push(page);
            merge_last(&mut pages, index, depth, hasher);
        }
        pages.iter_mut().for_each(|page| page.shrink_if_sparse(hasher));
        let depth = pages.iter().map(|page| page.depth).max().unwrap_or(0);
        let elements = |(number, page): (u32, &Page)| std::iter::repeat_n(number, 1 << (depth - page.depth));
        let mut whole = Segment {
            depth,
            directory: (0..).zip(&pages).flat_map(elements).collect(),
            page_bytes: pages.iter().map(|page| page.entries.memory()).sum(),
            pages,
            ..Segment::new(hasher)
        };
        parts.iter_mut().for_each(|part| whole.count_in(part));
        whole
    }

    /// Adds the counters and indexes of a part.
    fn count_in(&mut self, part: &mut Segment) {
        for kind in 0..self.keys.len() {
            self.keys[kind] += part.keys[kind];
            self.memory[kind] += part.memory[kind];
        }
        part.due.iter().for_each(|due| self.due.insert(due));
        part.due_by_fields
            .iter()
            .for_each(|due| self.due_by_fields.insert(due));
        part.due_fields.iter().for_each(|due| self.due_fields.insert(due));
        self.next_due_field = self.next_due_field.min(part.next_due_field);
        self.with_hidden_fields.append(&mut part.with_hidden_fields);
    }
}

/// Merges the last pages while they are the two halves of one page and fill at most half of it. This happens
/// if fewer keys were loaded than expected. `end` is the directory index after these pages at this depth.
fn merge_last(pages: &mut Vec<Page>, end: usize, depth: u32, hasher: KeyHasher) {
    while let [.., lower, upper] = &mut pages[..]
        && lower.depth == upper.depth
        && end.is_multiple_of(2 << (depth - upper.depth))
        && lower.entries.len() + upper.entries.len() <= PAGE_KEYS_MAX / 2
    {
        let hash_of = entry_hash(hasher);
        upper.entries.drain_with(hash_of, |hash, entry| {
            lower.entries.insert(hash, entry, hash_of);
        });
        lower.depth -= 1;
        pages.pop();
    }
}

impl Page {
    fn take(&mut self) -> Page {
        let entries = std::mem::take(&mut self.entries);
        Page { entries, ..*self }
    }

    /// Returns memory of a page that was created too large.
    fn shrink_if_sparse(&mut self, hasher: KeyHasher) {
        if self.entries.len() * 4 < self.entries.capacity() {
            self.entries.shrink_to(self.entries.len(), entry_hash(hasher));
        }
    }
}
