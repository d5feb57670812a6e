//! How the shards of a process divide the evictions under their common limit (rule D4).
//!
//! Only the leader of a shard can evict its keys, and the shards can have different leaders. But every peer has all keys.
//! So each leader compares samples of all shards, and evicts the part of the excess that the policy would take from its own.

use crate::clock::boottime_ns;
use crate::keyspace::memory::budget::{Budget, Policy};
use crate::keyspace::memory::eviction::{sample, score};
use crate::keyspace::registry::Registered;
use crate::keyspace::{Entry, Keyspace, SEGMENTS, segment_of};
use crate::random::Rng;
use std::cmp::Reverse;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

/// The number of keys that stand for a shard, and how many of them come from one segment.
const SHARD_SAMPLES: usize = 32;
const SEGMENT_SAMPLES: usize = 2;
/// The best candidates that make up this fraction of the evictable memory decide the shares.
const BEST_DIVISOR: usize = 16;
/// How long the shares are reused. Sampling all shards for each log entry would cost more than its writes.
const REUSE_NS: u64 = 10_000_000;
/// How long victims count as in flight at most. A leader that is deposed makes no further plan that would replace them.
const IN_FLIGHT_NS: u64 = 2_000_000_000;

/// The victims of a shard's last plan. The memory may still include them, but no other shard has to evict for them.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    bytes: AtomicUsize,
    until_ns: AtomicU64,
}

impl InFlight {
    pub(super) fn set(&self, bytes: usize, now_ns: u64) {
        self.bytes.store(bytes, Ordering::Relaxed);
        self.until_ns.store(now_ns + IN_FLIGHT_NS, Ordering::Relaxed);
    }

    fn bytes(&self, now_ns: u64) -> usize {
        match now_ns < self.until_ns.load(Ordering::Relaxed) {
            true => self.bytes.load(Ordering::Relaxed),
            false => 0,
        }
    }
}

/// The fraction of the common excess that a shard has to evict.
#[derive(Clone, Copy, Debug)]
pub(super) struct Share {
    own: usize,
    all: usize,
    /// The bytes that the other shards that this process leads are already evicting.
    pub(super) in_flight: usize,
    /// Whether another shard is replaying its log. It can hold keys that a later entry deletes, so the excess may pass.
    pub(super) is_replaying: bool,
}

impl Share {
    pub(super) fn of(self, bytes: usize) -> usize {
        (bytes as u128 * self.own as u128).div_ceil(self.all.max(self.own).max(1) as u128) as usize
    }

    /// Returns a share in proportion to the memory of the shard, whatever its keys are.
    pub(super) fn by_memory(self, budget: &Budget) -> Share {
        let (own, all) = (budget.own(), budget.used());
        Share { own, all, ..self }
    }
}

/// The keyspaces that share a limit.
#[derive(Debug, Default)]
pub(super) struct Siblings {
    /// Each keyspace, and the estimated bytes of the best candidates that it holds.
    shards: Vec<(Weak<Registered>, usize)>,
    valid_until_ns: u64,
}

/// A sampled key.
struct Sample {
    score: u64,
    /// The index in [`Siblings::shards`].
    shard: usize,
    /// The part of the shard's memory that the key stands for.
    bytes: usize,
}

impl Siblings {
    fn resample(&mut self, policy: Policy, now_ns: u64) {
        let (mut rng, mut samples) = (Rng::new(now_ns), Vec::new());
        for (shard, (registered, weight)) in self.shards.iter_mut().enumerate() {
            *weight = 0;
            if let Some(Registered { keyspace, .. }) = registered.upgrade().as_deref() {
                let scores = keyspace.sample_scores(policy, &mut rng);
                let bytes = keyspace.budget.own().div_ceil(scores.len().max(1));
                samples.extend(scores.into_iter().map(|score| Sample { score, shard, bytes }));
            }
        }
        samples.sort_unstable_by_key(|sample| Reverse(sample.score));
        let mut left = samples.iter().map(|sample| sample.bytes).sum::<usize>() / BEST_DIVISOR;
        // Equal scores count together. Under a random policy that is all of them, so the shares follow the memory.
        for equals in samples.chunk_by(|a, b| a.score == b.score) {
            for sample in equals {
                self.shards[sample.shard].1 += sample.bytes;
                left = left.saturating_sub(sample.bytes);
            }
            if left == 0 {
                break;
            }
        }
        self.valid_until_ns = now_ns + REUSE_NS;
    }
}

impl Registered {
    /// Lets the keyspaces that share this one's limit sample its keys.
    pub(in crate::keyspace) fn join_siblings(self: &Arc<Self>) {
        let mut siblings = self.keyspace.budget.siblings.lock();
        siblings.shards.push((Arc::downgrade(self), 0));
    }
}

impl Keyspace {
    /// Returns the part of the excess that this shard has to evict. Returns `None` if there is nothing to divide: the limit
    /// holds, no other shard shares it, or no shard has a key to evict.
    pub(super) fn share_of_excess(&self, budget: &Budget) -> Option<Share> {
        if self.evictable_excess() == 0 {
            return None;
        }
        let mut siblings = budget.siblings.lock();
        if siblings.shards.len() < 2 {
            return None;
        }
        let now_ns = boottime_ns();
        if now_ns >= siblings.valid_until_ns {
            siblings.resample(budget.limit().policy, now_ns);
        }
        let (mut own, mut all, mut in_flight, mut is_replaying) = (None, 0, 0, false);
        for (registered, weight) in &siblings.shards {
            all += weight;
            match registered.upgrade() {
                Some(shard) if std::ptr::eq(&shard.keyspace, self) => own = Some(*weight),
                Some(shard) => {
                    in_flight += shard.keyspace.budget.in_flight.bytes(now_ns);
                    is_replaying |= !shard.machine.is_ready();
                }
                None => {}
            }
        }
        own.filter(|_| all > 0).map(|own| Share {
            own,
            all,
            in_flight,
            is_replaying,
        })
    }

    /// Called when this shard has run out of keys to evict. Returns whether any shard still has some.
    pub(super) fn may_siblings_evict(&self, budget: &Budget) -> bool {
        budget.siblings.lock().valid_until_ns = 0;
        self.share_of_excess(budget).is_some()
    }

    /// Returns the bytes by which the shards exceed a common limit under which they may evict, or 0.
    pub fn evictable_excess(&self) -> usize {
        let budget = &self.budget;
        let may_evict = || !self.upstream.is_followed() && budget.limit().policy != Policy::NoEviction;
        match budget.is_exceeded() && !budget.is_divided() && may_evict() {
            true => budget.total_excess(),
            false => 0,
        }
    }

    /// Returns the scores of a few keys that the policy may evict. Skips locked segments (rule G4).
    fn sample_scores(&self, policy: Policy, rng: &mut Rng) -> Vec<u64> {
        let (first, now_s) = (segment_of(rng.next_u64()), self.access_s());
        let (mut scores, mut has_skipped) = (Vec::new(), false);
        for segment in (first..SEGMENTS).chain(0..first) {
            if scores.len() >= SHARD_SAMPLES {
                break;
            }
            let Some(stripe) = self.segments[segment].0.try_lock() else {
                has_skipped = true;
                continue;
            };
            let mut add = |entry: &Entry| {
                if !policy.is_volatile() || entry.expire_at().is_some() {
                    scores.push(score(entry, policy, self.tracking(), now_s));
                }
            };
            for (_, table) in stripe.iter() {
                let random = (rng.next_u64(), rng.next_u64());
                sample(table, policy, random, SEGMENT_SAMPLES, &mut add);
            }
        }
        // A slow command may hide the only keys that can be evicted, and writes must not be refused for that.
        if scores.is_empty() && has_skipped {
            scores.push(0);
        }
        scores
    }
}
