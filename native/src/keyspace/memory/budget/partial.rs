//! A budget that is a fixed part of the memory limit. `keyspace/partial.rs` explains why the option `copies` needs that.

use super::{Budget, Count, MemoryLimit};
use std::sync::atomic::{AtomicUsize, Ordering};

/// How the limit is divided. By default it is not, and all keyspaces share the whole limit.
#[derive(Debug, Default)]
pub(super) struct Extension {
    /// See [`Budget::divide`]. 0 before that call.
    parts: AtomicUsize,
}

impl Extension {
    #[inline]
    fn is_divided(&self) -> bool {
        self.parts.load(Ordering::Relaxed) > 0
    }

    /// Returns the bytes of `limit` that apply to this keyspace. The caller holds the lock of the limit until it has stored
    /// them, because `CONFIG SET` and a change of the members run on different threads.
    pub fn part_of(&self, limit: &MemoryLimit) -> usize {
        // Rounding down could result in 0, which means no limit.
        limit.bytes.div_ceil(self.parts.load(Ordering::Relaxed).max(1))
    }

    /// Returns the count that replaces the total of all keyspaces: with a divided limit, only the own memory counts.
    #[inline]
    pub fn count<'b>(&self, budget: &'b Budget) -> Option<&'b Count> {
        self.is_divided().then_some(&budget.own)
    }

    /// Returns how many of the `shards` of the store share this budget.
    #[inline]
    pub fn sharing(&self, shards: usize) -> usize {
        if self.is_divided() { 1 } else { shards }
    }
}

impl Budget {
    /// From now on, only the memory of this keyspace counts, and its limit is one of `parts` equal parts.
    pub(in crate::keyspace) fn divide(&self, parts: usize) {
        let locked = self.limit.lock();
        self.partial.parts.store(parts, Ordering::Relaxed);
        self.bytes.store(self.partial.part_of(&locked), Ordering::Relaxed);
    }

    /// Whether [`Budget::divide`] was called.
    #[inline]
    pub(in crate::keyspace) fn is_divided(&self) -> bool {
        self.partial.is_divided()
    }
}
