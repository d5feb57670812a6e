//! The memory limit of keyspaces.
//!
//! Each segment counts its memory under its lock. It reports a change to the shared total only if it exceeds
//! [`Budget::step`], so that threads do not compete for the counter. The total can be wrong by one step for
//! each segment, which is at most 1/256 of the limit.

use super::SEGMENTS;
use super::access::Tracking;
use super::stripe::Stripe;
use std::sync::Arc;
use std::sync::atomic::{AtomicIsize, Ordering};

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
        ("noeviction", Policy::NoEviction),
        ("allkeys-lru", Policy::AllKeysLru),
        ("volatile-lru", Policy::VolatileLru),
        ("allkeys-lfu", Policy::AllKeysLfu),
        ("volatile-lfu", Policy::VolatileLfu),
        ("allkeys-random", Policy::AllKeysRandom),
        ("volatile-random", Policy::VolatileRandom),
        ("volatile-ttl", Policy::VolatileTtl),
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

    /// What keyspaces with this policy track for each key.
    pub(super) fn tracking(self) -> Tracking {
        match self {
            Policy::AllKeysLfu | Policy::VolatileLfu => Tracking::Frequency,
            _ => Tracking::Recency,
        }
    }

    /// Whether the policy only evicts keys with an expiry.
    pub(super) fn is_volatile(self) -> bool {
        use Policy::{VolatileLfu, VolatileLru, VolatileRandom, VolatileTtl};
        matches!(self, VolatileLru | VolatileLfu | VolatileRandom | VolatileTtl)
    }
}

/// A memory limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryLimit {
    /// Maximum memory in bytes.
    pub bytes: usize,
    /// Selects the keys to evict above the limit.
    pub policy: Policy,
    /// Number of keys that are sampled to choose one.
    pub samples: usize,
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
    limit: MemoryLimit,
    step: usize,
    /// Memory use of all keyspaces that share the limit.
    total: Arc<Count>,
    own: Count,
}

impl Budget {
    /// Creates the budget of a single keyspace.
    pub fn new(limit: MemoryLimit) -> Budget {
        Budget {
            limit,
            step: (limit.bytes / SEGMENTS / SEGMENTS).min(64 * 1024),
            total: Arc::default(),
            own: Count::default(),
        }
    }

    /// Creates a budget for another keyspace under the same limit.
    pub fn share(&self) -> Budget {
        Budget {
            total: self.total.clone(),
            ..Budget::new(self.limit)
        }
    }

    /// The limit.
    pub fn limit(&self) -> MemoryLimit {
        self.limit
    }

    /// Returns the memory use of all keyspaces that share the limit.
    pub fn used(&self) -> usize {
        self.total.0.load(Ordering::Relaxed).max(0) as usize
    }

    /// Whether the limit is exceeded.
    #[inline]
    pub fn is_exceeded(&self) -> bool {
        self.used() > self.limit.bytes
    }

    /// Returns the bytes that this keyspace has to free: a part of the excess in proportion to its memory
    /// use.
    pub(super) fn excess(&self) -> usize {
        let used = self.used();
        let own = (self.own.0.load(Ordering::Relaxed).max(0) as usize).min(used);
        let excess = used.saturating_sub(self.limit.bytes);
        (excess as u128 * own as u128).div_ceil(used.max(1) as u128) as usize
    }

    pub(super) fn add(&self, bytes: isize) {
        self.total.0.fetch_add(bytes, Ordering::Relaxed);
        self.own.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Reports the memory use of a segment if it has changed by more than a step.
    #[inline]
    pub(super) fn report(&self, stripe: &mut Stripe) {
        let used = stripe.used();
        let change = used as isize - stripe.reported as isize;
        if change.unsigned_abs() > self.step {
            stripe.reported = used;
            self.add(change);
        }
    }
}
