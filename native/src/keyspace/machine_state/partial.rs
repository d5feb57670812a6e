//! Reads that overlap with the drop of their shard, which only happens with the option `copies` (rule H7).
//!
//! A thread could pass the checks of a read, pause during a drop, and then report that its key does not exist. So a read
//! loads the number of drops before its checks and after its end, and discards its result if the numbers differ.

use super::MachineState;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts how often this process has dropped the shard.
#[derive(Debug, Default)]
pub struct Extension {
    drops: AtomicU64,
}

/// The number of drops at the start of a read.
#[derive(Clone, Copy, Debug)]
pub struct ReadTicket(u64);

impl Extension {
    /// How often this process has dropped the shard.
    #[inline]
    pub fn drops(&self) -> u64 {
        self.drops.load(Ordering::SeqCst)
    }

    /// Must precede the checks of a read.
    #[inline]
    pub fn begin_read(&self) -> ReadTicket {
        ReadTicket(self.drops())
    }

    /// Whether the result of the read with `ticket` counts, because the shard was not dropped since its start. A read that
    /// holds the lock of its key may ask before it reads, because a drop waits for that lock.
    #[inline]
    pub fn confirm_read(&self, ticket: ReadTicket) -> bool {
        self.drops() == ticket.0
    }
}

impl MachineState {
    /// Refuses further reads, and invalidates those in progress. Must precede the removal of the keys.
    pub fn begin_drop(&self) {
        self.set_ready(false);
        self.partial.drops.fetch_add(1, Ordering::SeqCst);
    }
}
