//! Replaces what `dirty_keys.rs` and `page.rs` need of the keyspace.

use crate::sync::AtomicU64;
use crate::sync::Ordering::{Acquire, Relaxed, Release};

/// Holds one key, whose value is the index of the last entry that changed it. It has no locks, because they could hide
/// a missing order in the page.
#[derive(Default)]
pub struct Keyspace {
    value: AtomicU64,
    applied: AtomicU64,
}

impl Keyspace {
    pub fn hash_of(&self, key: &[u8]) -> u64 {
        key.len() as u64
    }

    /// The key has a field that expires in each millisecond, so an entry whose time is its index changes the key.
    pub fn expires_by(&self, _hash: u64, _key: &[u8], until_ms: i64) -> bool {
        until_ms > self.value() as i64
    }

    pub fn value(&self) -> u64 {
        self.value.load(Relaxed)
    }

    /// Changes the key, and then does what `MachineState::set_applied` does.
    pub fn apply(&self, index: u64) {
        self.value.store(index, Relaxed);
        self.applied.store(index, Release);
    }

    /// Repeats `MachineState::applied`.
    pub fn applied(&self) -> u64 {
        self.applied.load(Acquire)
    }
}

#[derive(Clone, Copy)]
pub struct WallOffset(pub i64);

impl WallOffset {
    pub fn to_wall(self, ms: i64) -> i64 {
        ms + self.0
    }
}
