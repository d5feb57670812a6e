//! The memory limit of keyspaces.
//!
//! Each segment counts its memory under its lock. It reports a change to the shared total only if it exceeds
//! [`Budget::step`], so that threads do not compete for the counter. The total can be wrong by one step for
//! each segment, which is at most 1/256 of the limit.

mod partial;

use crate::keyspace::SEGMENTS;
use crate::keyspace::cron;
use crate::keyspace::memory::access::Tracking;
use crate::keyspace::memory::shares::{InFlight, Siblings};
use crate::keyspace::table::stripe::Stripe;
use crate::sync::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicIsize, AtomicUsize, Ordering};

/// A request may exceed the limit by this fraction of it, or by [`MARGIN_BYTES_MIN`] if that is more. A cache is
/// always at its limit, so the margin is all that a script or a `COPY` can add there.
const MARGIN_DIVISOR: usize = 8;
const MARGIN_BYTES_MIN: usize = 16 << 20;
/// The room that remains whatever earlier requests have added. Scripts that empty a queue also write, so they would
/// otherwise fail exactly when memory is full.
pub const ROOM_BYTES_MIN: usize = 4 << 20;

/// The eviction policy, with the names of Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// Evicts nothing. Commands that need memory are refused.
    NoEviction,
    /// Evicts the least recently used keys.
    AllKeysLru,
    /// Evicts the least recently used keys with an expiry.
    VolatileLru,
    /// Evicts the least frequently used keys.
    AllKeysLfu,
    /// Evicts the least frequently used keys with an expiry.
    VolatileLfu,
    /// Evicts random keys.
    AllKeysRandom,
    /// Evicts random keys with an expiry.
    VolatileRandom,
    /// Evicts the keys that expire first.
    VolatileTtl,
}

impl Policy {
    /// All policies with their names.
    pub const ALL: [(&'static str, Policy); 8] = [
        ("volatile-lru", Policy::VolatileLru),
        ("volatile-lfu", Policy::VolatileLfu),
        ("volatile-random", Policy::VolatileRandom),
        ("volatile-ttl", Policy::VolatileTtl),
        ("allkeys-lru", Policy::AllKeysLru),
        ("allkeys-lfu", Policy::AllKeysLfu),
        ("allkeys-random", Policy::AllKeysRandom),
        ("noeviction", Policy::NoEviction),
    ];

    /// Returns the name of the policy.
    pub fn name(self) -> &'static str {
        let found = Policy::ALL.into_iter().find(|(_, policy)| *policy == self);
        found.map_or("noeviction", |(name, _)| name)
    }

    /// Returns the policy with this name.
    pub fn named(name: &[u8]) -> Option<Policy> {
        let found = Policy::ALL
            .into_iter()
            .find(|(known, _)| known.as_bytes() == name);
        found.map(|(_, policy)| policy)
    }

    /// Whether the policy chooses keys by their access time or frequency.
    pub(in crate::keyspace) fn uses_access(self) -> bool {
        use Policy::{AllKeysLfu, AllKeysLru, VolatileLfu, VolatileLru};
        matches!(self, AllKeysLru | VolatileLru | AllKeysLfu | VolatileLfu)
    }

    /// Whether the policy only evicts keys with an expiry.
    pub(in crate::keyspace) fn is_volatile(self) -> bool {
        use Policy::{VolatileLfu, VolatileLru, VolatileRandom, VolatileTtl};
        matches!(self, VolatileLru | VolatileLfu | VolatileRandom | VolatileTtl)
    }
}

/// A memory limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryLimit {
    /// Maximum memory in bytes, or 0 for no limit.
    pub bytes: usize,
    /// Selects the keys to evict above the limit.
    pub policy: Policy,
    /// Number of keys that are sampled to choose one.
    pub samples: usize,
}

impl MemoryLimit {
    /// The defaults of Redis.
    pub const NONE: MemoryLimit = MemoryLimit {
        bytes: 0,
        policy: Policy::NoEviction,
        samples: 5,
    };
}

/// Whether a command that needs memory may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pressure {
    /// Yes: enough memory is free, or will be soon.
    Fits,
    /// Yes, but more keys must be evicted.
    Tight,
    /// No: no more keys can be evicted.
    Full,
}

/// A counter with its own pair of cache lines, because the processor prefetches pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Count(AtomicIsize);

/// The memory use of a keyspace. Several keyspaces can share a limit.
#[derive(Debug)]
pub struct Budget {
    limit: Mutex<MemoryLimit>,
    /// The limit that applies to [`Budget::used`]. Commands read it and the next field without a lock.
    bytes: AtomicUsize,
    tracks_frequency: AtomicBool,
    partial: partial::Extension,
    /// Memory use of all keyspaces that share the limit.
    total: Arc<Count>,
    own: Count,
    pub(super) siblings: Arc<Mutex<Siblings>>,
    pub(super) in_flight: InFlight,
    /// See [`Budget::add_overdue`].
    pub(in crate::keyspace) overdue: AtomicUsize,
}

impl Drop for Budget {
    fn drop(&mut self) {
        self.total.0.fetch_sub(*self.own.0.get_mut(), Ordering::Relaxed);
    }
}

impl Budget {
    /// Creates the budget of a single keyspace.
    pub fn new(limit: MemoryLimit) -> Budget {
        let budget = Budget {
            limit: Mutex::new(limit),
            bytes: AtomicUsize::new(0),
            tracks_frequency: AtomicBool::new(false),
            partial: partial::Extension::default(),
            total: Arc::default(),
            own: Count::default(),
            siblings: Arc::default(),
            in_flight: InFlight::default(),
            overdue: AtomicUsize::new(0),
        };
        budget.set_limit(limit);
        budget
    }

    /// Creates a budget for another keyspace under the same limit.
    pub fn share(&self) -> Budget {
        let mut shared = Budget::new(self.limit());
        shared.total = self.total.clone();
        shared.siblings = self.siblings.clone();
        shared
    }

    /// The limit.
    pub fn limit(&self) -> MemoryLimit {
        *self.limit.lock()
    }

    /// Changes the limit for this keyspace. Its segments must then report their memory.
    pub(in crate::keyspace) fn set_limit(&self, limit: MemoryLimit) {
        let mut locked = self.limit.lock();
        *locked = limit;
        self.bytes.store(self.partial.part_of(&locked), Ordering::Relaxed);
        let is_lfu = matches!(limit.policy, Policy::AllKeysLfu | Policy::VolatileLfu);
        self.tracks_frequency.store(is_lfu, Ordering::Relaxed);
        cron::note_activity();
    }

    /// Returns the limit in bytes, or `None` if there is no limit.
    #[inline]
    pub(in crate::keyspace) fn bytes(&self) -> Option<usize> {
        Some(self.bytes.load(Ordering::Relaxed)).filter(|&bytes| bytes > 0)
    }

    /// What the policy needs to know about each key.
    #[inline]
    pub(in crate::keyspace) fn tracking(&self) -> Tracking {
        if self.tracks_frequency.load(Ordering::Relaxed) {
            Tracking::Frequency
        } else {
            Tracking::Recency
        }
    }

    #[inline]
    fn step(&self) -> usize {
        (self.bytes.load(Ordering::Relaxed) / SEGMENTS / SEGMENTS).min(64 * 1024)
    }

    /// Returns the memory use of all keyspaces that share the limit.
    pub fn used(&self) -> usize {
        let count = self.partial.count(self).unwrap_or(&self.total);
        count.0.load(Ordering::Relaxed).max(0) as usize
    }

    /// Whether the limit is exceeded.
    #[inline]
    pub fn is_exceeded(&self) -> bool {
        self.bytes().is_some_and(|bytes| self.used() > bytes)
    }

    /// Returns the bytes that a request of one of `shards` may add, or `None` if there is no limit. The shards run at
    /// the same time, so each gets a part of the memory up to the margin: if each could fill all of it, a faulty script
    /// that is called for many keys would need the limit once for each shard. `ignored` bytes do not count as used.
    pub(in crate::keyspace) fn room(&self, shards: usize, ignored: usize) -> Option<usize> {
        let limit = self.bytes()?;
        let shards = self.partial.sharing(shards);
        let margin = (limit / MARGIN_DIVISOR).max(MARGIN_BYTES_MIN);
        let left = limit.saturating_add(margin + ignored).saturating_sub(self.used());
        Some((left / shards).max(left.clamp(ROOM_BYTES_MIN, MARGIN_BYTES_MIN)))
    }

    /// Records that a request without a log has added `bytes` more than its arguments. The next write evicts
    /// that much before it runs, however long this takes. Otherwise a series of `COPY` would add a margin with
    /// each call, and evict only for half a millisecond in between.
    pub(in crate::keyspace) fn add_overdue(&self, bytes: usize) {
        self.overdue
            .fetch_add(bytes.min(self.excess()), Ordering::Relaxed);
    }

    /// Returns the bytes by which all keyspaces together exceed the limit.
    pub(super) fn total_excess(&self) -> usize {
        self.bytes().map_or(0, |bytes| self.used().saturating_sub(bytes))
    }

    /// Returns a part of the excess in proportion to the memory use of this keyspace.
    pub(in crate::keyspace) fn excess(&self) -> usize {
        let used = self.used();
        let own = self.own().min(used);
        (self.total_excess() as u128 * own as u128).div_ceil(used.max(1) as u128) as usize
    }

    /// Returns the memory use of this keyspace alone.
    pub(in crate::keyspace) fn own(&self) -> usize {
        self.own.0.load(Ordering::Relaxed).max(0) as usize
    }

    pub(in crate::keyspace) fn add(&self, bytes: isize) {
        self.total.0.fetch_add(bytes, Ordering::Relaxed);
        self.own.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Reports the memory use of a segment if it has changed by more than a step.
    #[inline]
    pub(in crate::keyspace) fn report(&self, stripe: &mut Stripe) {
        let used = stripe.used();
        let change = used as isize - stripe.reported as isize;
        if change.unsigned_abs() > self.step() {
            stripe.reported = used;
            self.add(change);
        }
    }
}
