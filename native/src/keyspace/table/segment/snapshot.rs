//! The functions of a segment for snapshots: see [`crate::keyspace::snapshot`].

use super::Segment;
use super::page::next_page;
use crate::keyspace::Entry;
use crate::keyspace::snapshot::{RemovedEntry, SharedString, is_long};
use crate::structure::prefetch::Hint;
use std::ops::Range;
use std::sync::Arc;

impl Segment {
    /// Adds the addresses of the entries of the page for `position`.
    pub fn entry_hints(&self, position: u64, hints: &mut Vec<Hint>) {
        let page = &self.pages[self.page_number(position)];
        hints.extend(page.entries.iter().map(Entry::hint));
    }

    /// Like [`Segment::entry_hints`], for the values of pending entries.
    pub fn content_hints(&self, position: u64, hints: &mut Vec<Hint>) {
        let page = &self.pages[self.page_number(position)];
        let pending = page
            .entries
            .iter()
            .filter(|entry| self.snapshot_state.is_pending(entry));
        hints.extend(pending.map(Entry::content_hint));
    }

    /// Marks pending entries of the page for `position` as saved, and passes them to `save` until it returns
    /// false. Returns the next position: the same one, or the start of the next page, or `None` after the
    /// last page.
    pub fn save_page(&mut self, position: u64, mut save: impl FnMut(&mut Entry) -> bool) -> Option<u64> {
        let number = self.page_number(position);
        let page = &mut self.pages[number];
        let slots = page.entries.slots();
        for slot in 0..slots {
            page.prefetch_from(slot, |entry| self.snapshot_state.is_pending(entry));
            let entry = page.entries.at_mut(slot);
            let Some(entry) = entry.filter(|entry| self.snapshot_state.is_pending(entry)) else {
                continue;
            };
            // A long string is not copied under this lock. It enters the queue, and is copied from there in
            // slices.
            if is_long(entry) && self.snapshot_state.share(entry) {
                continue;
            }
            self.snapshot_state.after_change(entry);
            let (kind, before) = (entry.kind(), entry.memory());
            let continues = save(entry);
            // Freezing a collection can change its size.
            self.memory[kind] = self.memory[kind] - before + entry.memory();
            if !continues {
                return Some(position);
            }
        }
        next_page(position, page.depth)
    }

    /// Like [`Segment::update`], for a change that only affects these ranges of a string, its end, or the
    /// expiry.
    pub fn update_string<R>(
        &mut self,
        hash: u64,
        key: &[u8],
        ranges: &[Range<usize>],
        change: impl FnOnce(&mut Entry) -> R,
    ) -> Option<R> {
        self.update_where(hash, |entry| entry.key() == key, Some(ranges), change)
    }

    /// Whether a write should replace the entry instead of overwriting its string. Before an overwrite, a
    /// snapshot would have to copy the long string under the lock. A replaced entry simply moves to the
    /// snapshot.
    #[inline]
    pub fn must_replace(&self, hash: u64, key: &[u8]) -> bool {
        self.snapshot_state.may_share() && self.find(hash, key).is_some_and(is_long)
    }

    /// Replaces the entry that has the same key.
    pub fn replace_entry(&mut self, hash: u64, entry: Entry) -> Option<RemovedEntry> {
        let access = self.find(hash, entry.key()).map(Entry::access);
        let removed = self.delete(hash, entry.key());
        access.inspect(|&access| entry.set_access(access));
        self.insert(hash, entry);
        removed
    }

    /// Removes an entry that will be inserted under another key. Also returns its string if a snapshot shares
    /// it.
    pub(in crate::keyspace) fn take(
        &mut self,
        hash: u64,
        key: &[u8],
    ) -> Option<(Entry, Option<Arc<SharedString>>)> {
        let mut entry = self.remove_where(hash, |entry| entry.key() == key)?;
        let shared = self.snapshot_state.release(&mut entry);
        Some((entry, shared))
    }

    /// Inserts an entry that [`Segment::take`] has returned, with its new key.
    pub(in crate::keyspace) fn put_back(
        &mut self,
        hash: u64,
        entry: Entry,
        shared: Option<Arc<SharedString>>,
    ) {
        if let Some(shared) = shared {
            self.snapshot_state.adopt(shared, entry.key());
        }
        self.insert(hash, entry);
    }

    /// Moves the entries of shared strings to the snapshot, because this segment is removed from the table.
    /// An encoder looks for such a string by its key in the table, and would no longer find it there.
    pub(super) fn release_shared_strings(&mut self) {
        for shared in self.snapshot_state.take_shared_strings() {
            if Arc::strong_count(&shared) > 1 {
                let key = shared.live_key();
                let entry = self.remove_where(self.hasher.hash(&key), |entry| *entry.key() == *key);
                entry.into_iter().for_each(|entry| shared.keep_entry(entry));
            }
        }
    }
}
