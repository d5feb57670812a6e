//! Almost empty pages merge, so a table returns most of its memory after its keys were deleted.

use super::{PAGE_KEYS_MAX, SEGMENT_BITS, Segment, entry_hash};

/// Two pages merge if they have at most this number of keys together. It is far below the size of a page
/// after a split.
const MERGED_KEYS_MAX: usize = PAGE_KEYS_MAX / 4;

impl Segment {
    /// Must be called after a key with this hash was removed. Merges its page with the neighbour that it was
    /// split from, while both are almost empty.
    pub(super) fn merge_pages(&mut self, hash: u64) {
        while let Some((kept, removed)) = self.mergeable(hash) {
            self.merge(kept, removed);
        }
    }

    /// Returns the page for this hash and its neighbour, if they can merge. The lower number comes first.
    fn mergeable(&self, hash: u64) -> Option<(usize, usize)> {
        let number = self.page_number(hash);
        let page = &self.pages[number];
        if page.depth == 0 || page.entries.len() > MERGED_KEYS_MAX {
            return None;
        }
        let split_by = 1u64 << (64 - SEGMENT_BITS - page.depth);
        let other_number = self.page_number(hash ^ split_by);
        let other = &self.pages[other_number];
        let fits = other.depth == page.depth && page.entries.len() + other.entries.len() <= MERGED_KEYS_MAX;
        fits.then(|| (number.min(other_number), number.max(other_number)))
    }

    fn merge(&mut self, kept: usize, removed: usize) {
        let mut page = self.pages.swap_remove(removed);
        let merged = &mut self.pages[kept];
        let before = merged.entries.memory() + page.entries.memory();
        let hash_of = entry_hash(self.hasher);
        page.entries.drain_with(hash_of, |hash, entry| {
            merged.entries.insert(hash, entry, hash_of);
        });
        merged.depth -= 1;
        self.page_bytes = self.page_bytes + merged.entries.memory() - before;
        // `swap_remove` has moved the last page to the number of the removed one.
        let last = self.pages.len();
        for number in &mut self.directory {
            if *number as usize == removed {
                *number = kept as u32;
            } else if *number as usize == last {
                *number = removed as u32;
            }
        }
        if self.pages.iter().all(|page| page.depth < self.depth) {
            self.directory = self.directory.iter().step_by(2).copied().collect();
            self.depth -= 1;
        }
        if self.pages.len() * 4 < self.pages.capacity() {
            self.pages.shrink_to(self.pages.len() * 2);
        }
    }
}
