//! A long string that a snapshot reads without a copy under the segment lock.

use crate::keyspace::Entry;
use crate::sync::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;

/// Minimum length of shared strings. It is small in tests.
const LONG_BYTES_MIN: usize = if cfg!(any(test, fuzzing)) { 48 } else { 1 << 20 };
/// Unit of the old content that writers keep.
const PAGE_BYTES: usize = if cfg!(any(test, fuzzing)) { 8 } else { 4 << 10 };
/// Bytes that are copied while the lock is held, in about 20 us. A multiple of a page.
const SLICE_BYTES: usize = 32 * PAGE_BYTES / if cfg!(any(test, fuzzing)) { 16 } else { 1 };

/// Whether the entry contains a string that snapshots share.
#[inline]
pub fn is_long(entry: &Entry) -> bool {
    entry.bytes().is_some_and(|bytes| bytes.len() >= LONG_BYTES_MIN)
}

/// The content that a long string had at the start of the snapshot, while the string stays in the table.
///
/// An encoder copies the string in slices, and releases the lock in between. A writer first copies the pages
/// that it changes. If the entry is removed from the table, it moves to the shared string. If `RENAME` moves
/// the entry, the string stays shared under the new key.
///
/// Lock order: the segment, then [`SharedString::state`].
pub struct SharedString {
    /// The key at the start of the snapshot.
    pub key: Box<[u8]>,
    pub expire_at: Option<i64>,
    /// The length at the start of the snapshot. The string in the table can only grow.
    len: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The key that contains the string now, or contained it last.
    live_key: Box<[u8]>,
    /// The entry, if it was removed from the table.
    removed_entry: Option<Entry>,
    /// Old content of changed pages, by page number.
    old_pages: BTreeMap<usize, Box<[u8]>>,
    /// Number of bytes that were copied.
    copied_len: usize,
}

impl SharedString {
    /// Shares the string of an entry.
    pub fn of(entry: &Entry) -> SharedString {
        SharedString {
            key: entry.key().into(),
            expire_at: entry.expire_at(),
            len: entry.bytes().map_or(0, <[u8]>::len),
            state: Mutex::new(State {
                live_key: entry.key().into(),
                ..State::default()
            }),
        }
    }

    /// Returns the key that contains the string now, or contained it last. It only changes while the segments
    /// of both keys are locked.
    pub fn live_key(&self) -> Box<[u8]> {
        self.state.lock().live_key.clone()
    }

    /// Whether `key` contains the string now, or contained it last.
    pub fn is_at(&self, key: &[u8]) -> bool {
        *self.state.lock().live_key == *key
    }

    /// Must be called when the entry gets another key.
    pub fn move_to(&self, key: &[u8]) {
        self.state.lock().live_key = key.into();
    }

    /// Keeps the old content of the pages that contain `ranges`, before a writer changes them. Only the first
    /// change of a page is kept, because later ones would see changed bytes. Pages that the encoder has
    /// already copied, and bytes that were appended since the start, are skipped.
    pub fn keep_pages(&self, string: &[u8], ranges: &[Range<usize>]) {
        let mut state = self.state.lock();
        let first = state.copied_len / PAGE_BYTES;
        for range in ranges {
            let pages = range.start / PAGE_BYTES..range.end.min(self.len).div_ceil(PAGE_BYTES);
            for page in pages.start.max(first)..pages.end {
                let end = self.len.min((page + 1) * PAGE_BYTES);
                let bytes = || string[page * PAGE_BYTES..end].into();
                state.old_pages.entry(page).or_insert_with(bytes);
            }
        }
    }

    /// Stores the entry after it was removed from the table.
    pub fn keep_entry(&self, entry: Entry) {
        self.state.lock().removed_entry = Some(entry);
    }

    /// Appends the next slice of the string to `copied`. `live` is the string in the table, if the key
    /// exists.
    pub fn copy_slice(&self, live: Option<&[u8]>, copied: &mut Vec<u8>) {
        let mut state = self.state.lock();
        let removed_entry = state.removed_entry.as_ref().and_then(Entry::bytes);
        let Some(string) = removed_entry.or(live) else {
            unreachable!("a removed entry is kept here")
        };
        let from = copied.len();
        let end = self.len.min(from + SLICE_BYTES);
        copied.extend_from_slice(&string[from..end]);
        // The slice may contain changes of writers, so the kept pages are written over it.
        let later = state.old_pages.split_off(&end.div_ceil(PAGE_BYTES));
        for (page, bytes) in std::mem::replace(&mut state.old_pages, later) {
            copied[page * PAGE_BYTES..][..bytes.len()].copy_from_slice(&bytes);
        }
        state.copied_len = end;
    }

    /// The length at the start of the snapshot.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns the entry if it was removed from the table.
    pub fn take_entry(&self) -> Option<Entry> {
        self.state.lock().removed_entry.take()
    }
}

#[cfg(test)]
#[path = "../tests/shared_string.rs"]
mod tests;
