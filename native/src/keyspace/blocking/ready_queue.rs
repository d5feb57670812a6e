//! A queue of items for a thread that has to be woken.

use crate::sync::{AtomicBool, Mutex, Ordering};

/// Items that other threads add for one thread, with a flag that prevents needless wake-ups.
///
/// The caller that adds the first item after a [`ReadyQueue::take`] must wake the thread. No item may remain
/// without a wake-up: `native/loom` checks all interleavings.
#[derive(Debug)]
pub struct ReadyQueue<T> {
    /// Items with their times, in order of arrival.
    entries: Mutex<Vec<(T, u64)>>,
    /// Whether the thread was woken since the last [`ReadyQueue::take`].
    is_woken: AtomicBool,
}

impl<T> ReadyQueue<T> {
    /// Creates an empty queue.
    pub fn new() -> ReadyQueue<T> {
        ReadyQueue {
            entries: Mutex::new(Vec::new()),
            is_woken: AtomicBool::new(false),
        }
    }

    /// Adds an item. `now` is the time of any clock. Returns whether the caller must wake the thread.
    pub fn add(&self, item: T, now: u64) -> bool {
        self.entries.lock().push((item, now));
        !self.is_woken.swap(true, Ordering::AcqRel)
    }

    /// Removes and returns all items. The thread must call it after each wake-up.
    pub fn take(&self) -> Vec<T> {
        // First, so that a later item wakes the thread again. A swap, because all threads must agree on the
        // order of the read-modify-write operations.
        self.is_woken.swap(false, Ordering::AcqRel);
        let entries = std::mem::take(&mut *self.entries.lock());
        entries.into_iter().map(|(item, _)| item).collect()
    }

    /// Returns the time of the oldest item.
    pub fn oldest(&self) -> Option<u64> {
        self.entries.lock().first().map(|(_, time)| *time)
    }
}
