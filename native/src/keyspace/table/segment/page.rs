//! A page of a segment's table.

use super::SEGMENT_BITS;
use crate::keyspace::Entry;
use crate::structure::chunk_table::{ChunkTable, Element};

/// Number of entries that a walk prefetches together. The processor overlaps the TLB misses of prefetches
/// only if the instructions are close to each other.
const SLOTS_PER_BATCH: usize = 16;

/// Entries with a common prefix of their hashes.
pub(super) struct Page {
    /// Length of the common prefix in bits, without the bits that select the segment.
    pub(super) depth: u32,
    pub(super) entries: ChunkTable<Entry>,
}

impl Page {
    /// Must be called at each slot of a walk over all slots. At every [`SLOTS_PER_BATCH`]th slot, it
    /// prefetches the entries of a later batch, and the values of the next batch if `is_wanted`.
    #[inline]
    pub(super) fn prefetch_from(&self, slot: usize, is_wanted: impl Fn(&Entry) -> bool) {
        if !slot.is_multiple_of(SLOTS_PER_BATCH) {
            return;
        }
        let [next, after, end] = [1, 2, 3].map(|times| slot + times * SLOTS_PER_BATCH);
        // At the first slot, nothing was prefetched yet.
        let is_first = slot == 0;
        let entries = if is_first { 0 } else { after }..end;
        entries
            .filter_map(|slot| self.entries.at(slot))
            .for_each(Element::prefetch);
        let contents = if is_first { 0 } else { next }..after;
        contents
            .filter_map(|slot| self.entries.at(slot))
            .filter(|entry| is_wanted(entry))
            .for_each(Entry::prefetch_content);
    }
}

/// Returns the start of the page after the one for `position`, or `None` after the last page of the segment.
pub(super) fn next_page(position: u64, depth: u32) -> Option<u64> {
    let span = 1u64 << (64 - SEGMENT_BITS - depth);
    let next = (position & !(span - 1)).checked_add(span);
    next.filter(|next| next >> (64 - SEGMENT_BITS) == position >> (64 - SEGMENT_BITS))
}
