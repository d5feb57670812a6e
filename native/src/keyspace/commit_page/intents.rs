//! Write intents: the keys of writes that a process has sent, but that may not be applied yet (rule F12).
//!
//! Redis executes a write microseconds after it was sent, and applications rely on that without knowing. For example,
//! express-session redirects the browser before its `SET` is acknowledged, and another worker reads the session. So a
//! read waits briefly for an intent on its key. Safety never depends on this table: a race only makes a read wait too
//! long or not long enough.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

const SLOTS: usize = 4096;
/// An intent lapses after this long, because its write may be lost, or its process or the disk may be stalled.
pub const INTENT_LIFE_NS: u64 = 100_000_000;
/// Replaces the hash in a slot that several keys are using.
const ANY_KEY: u64 = 0;

/// An intent that a read has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intent {
    pub(super) slot: usize,
    sent_ns: u64,
}

impl Intent {
    /// When reads stop waiting for this intent, on the machine's lease clock.
    pub(super) fn lapses_at_ns(self) -> u64 {
        self.sent_ns.saturating_add(INTENT_LIFE_NS)
    }
}

#[derive(Debug, Default)]
#[repr(C)]
struct Slot {
    /// The hash of the key, so that a read of another key in this slot need not wait for a disk.
    hash: AtomicU64,
    /// The time of the newest intent.
    sent_ns: AtomicU64,
    /// `sent_ns` as of the last append. The intent is *pending* while its time is later.
    appended_ns: AtomicU64,
    /// The entry of that append.
    index: AtomicU64,
}

/// The intents of one shard. Keys share a slot by their hash, whatever their database.
#[derive(Debug)]
#[repr(C, align(64))]
pub struct Intents([Slot; SLOTS]);

impl Intents {
    /// Records that a write to the key with `hash` is about to be sent. `applied` is the sender's applied index.
    pub fn add(&self, hash: u64, now_ns: u64, applied: u64) {
        let slot = &self.0[hash as usize % SLOTS];
        let is_shared = slot.hash.load(Relaxed) != hash && self.in_slot(hash, now_ns, applied).is_some();
        slot.hash.store(if is_shared { ANY_KEY } else { hash }, Relaxed);
        let sent_ns = now_ns.max(slot.appended_ns.load(Relaxed).saturating_add(1));
        slot.sent_ns.fetch_max(sent_ns, Release);
    }

    /// Records that the voter has appended a write to the key with `hash` at `index`.
    pub fn appended(&self, hash: u64, index: u64) {
        let slot = &self.0[hash as usize % SLOTS];
        slot.index.store(index, Relaxed);
        slot.appended_ns.store(slot.sent_ns.load(Acquire), Release);
    }

    /// Returns the intent for which a read of the key with `hash` should wait.
    #[inline]
    pub fn find(&self, hash: u64, now_ns: u64, applied: u64) -> Option<Intent> {
        let intent = self.in_slot(hash, now_ns, applied)?;
        let found = self.0[intent.slot].hash.load(Relaxed);
        (found == hash || found == ANY_KEY).then_some(intent)
    }

    #[inline]
    fn in_slot(&self, hash: u64, now_ns: u64, applied: u64) -> Option<Intent> {
        let slot = hash as usize % SLOTS;
        let sent_ns = self.0[slot].sent_ns.load(Acquire);
        let intent = Intent { slot, sent_ns };
        self.is_outstanding(intent, now_ns, applied).then_some(intent)
    }

    /// Whether the intent has not lapsed, and its write is pending or after `applied`.
    #[inline]
    pub fn is_outstanding(&self, intent: Intent, now_ns: u64, applied: u64) -> bool {
        now_ns < intent.lapses_at_ns() && self.index_of(intent).is_none_or(|index| index > applied)
    }

    /// Returns the entry with the intent's write, or a later one. `None` while the intent is pending.
    #[inline]
    pub fn index_of(&self, intent: Intent) -> Option<u64> {
        let slot = &self.0[intent.slot];
        (slot.appended_ns.load(Acquire) >= intent.sent_ns).then(|| slot.index.load(Relaxed))
    }
}
