//! The counters of a keyspace for `INFO`. They differ between peers.

use super::{DATABASES, Db, Keyspace, LockedSegments, SEGMENTS, Statistics, Stripe};
use crate::nonblocking::Scope;
use std::cell::Cell;
use std::ops::Deref;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The counters of a stripe. Its lock guards them, so commands need no atomic operations.
#[derive(Debug, Default)]
pub struct Counters {
    /// Keys that a read has found.
    pub hits: Cell<u64>,
    /// Keys that a read has not found.
    pub misses: Cell<u64>,
    /// Changes of keys. Never reset, because saves compare it.
    pub changes: Cell<u64>,
}

/// The counters of the cron thread.
#[derive(Clone, Copy, Debug, Default)]
pub struct CronCounters {
    /// The time of all searches for expired keys.
    pub sweep_time: Duration,
    /// The number of searches that ended before all expired keys were removed.
    pub unfinished_sweeps: u64,
    /// Since when the memory is above its limit.
    pub exceeded_since: Option<Instant>,
    /// The length of the earlier periods above the limit.
    pub exceeded_time: Duration,
}

impl CronCounters {
    pub(super) fn sample_limit(&mut self, is_exceeded: bool) {
        if is_exceeded {
            self.exceeded_since.get_or_insert_with(Instant::now);
        } else if let Some(since) = self.exceeded_since.take() {
            self.exceeded_time += since.elapsed();
        }
    }
}

impl Db<'_> {
    /// Returns for each database its keys, its keys with an expiry, and their average milliseconds until the expiry.
    /// Only for commands on all keys. They hold all segments in the log, and none outside of it.
    pub fn database_sizes(&mut self) -> Vec<[usize; 3]> {
        let keyspace = self.keyspace;
        let (ttls, statistics) = match &self.locked {
            LockedSegments::None => (keyspace.average_ttls(), keyspace.statistics()),
            LockedSegments::All(guards) => {
                let ttls = keyspace.average_ttls_of(guards.iter().map(Deref::deref));
                (ttls, self.statistics().1)
            }
            _ => return Vec::new(),
        };
        let sizes = statistics.databases.into_iter().zip(ttls);
        Vec::from_iter(sizes.map(|((keys, expires), ttl_ms)| [keys, expires, ttl_ms as usize]))
    }

    /// The index of the last log entry that the keyspace has applied completely, or 0 without a log.
    pub fn applied_index(&self) -> u64 {
        self.keyspace.listeners().history.applied()
    }

    /// Must be called before each command with the number of keys that it reads, or 0 for a write. A command
    /// can look a key up several times, so only its first `keys` lookups count as hits or misses.
    #[inline]
    pub fn expect_reads(&self, keys: usize) {
        self.expected_reads.set(keys);
    }

    #[inline]
    pub(super) fn count_lookup(&self, counters: &Counters, is_hit: bool) {
        if let Some(remaining) = self.expected_reads.get().checked_sub(1) {
            self.expected_reads.set(remaining);
            let counter = if is_hit { &counters.hits } else { &counters.misses };
            counter.update(|count| count + 1);
        }
    }

    /// Only the sum is of interest, so any locked stripe can count the changes.
    #[inline]
    pub(super) fn count_change(&self) {
        let stripe = match &self.locked {
            LockedSegments::One(_, guard) => Some(guard),
            LockedSegments::Many(guards) => guards.first().map(|(_, guard)| guard),
            LockedSegments::All(guards) => guards.first(),
            LockedSegments::None => None,
        };
        if let Some(stripe) = stripe {
            stripe.counters.changes.update(|count| count + 1);
        }
    }
}

impl Keyspace {
    /// Like [`Keyspace::statistics`], but does not wait for a slow log entry or read. It then returns the last sample,
    /// which the cron thread refreshes within a second of each write.
    pub fn recent_statistics(&self) -> Statistics {
        let sampled = Scope::inspection().run(|| self.sample_statistics());
        sampled.unwrap_or_else(|| *self.last_statistics.lock())
    }

    pub(super) fn sample_statistics(&self) -> Statistics {
        let statistics = self.statistics();
        self.peak_bytes.fetch_max(statistics.memory(), Relaxed);
        *self.last_statistics.lock() = statistics;
        statistics
    }

    /// The most memory that any sample of the statistics has shown.
    pub fn peak_bytes(&self) -> usize {
        self.peak_bytes.load(Relaxed)
    }

    /// Resets the numbers of hits, misses, expired keys and evicted keys.
    pub fn reset_counters(&self) {
        self.evicted.store(0, Relaxed);
        *self.cron_counters.lock() = CronCounters::default();
        for segment in 0..SEGMENTS {
            let mut stripe = self.lock(segment);
            stripe.counters.hits.set(0);
            stripe.counters.misses.set(0);
            stripe.iter_mut().for_each(|(_, segment)| segment.expired = 0);
        }
    }

    /// Estimates the average milliseconds until an expiry for each database, from one key of each unlocked segment.
    pub fn average_ttls(&self) -> [f64; DATABASES as usize] {
        self.average_ttls_of(self.segments.iter().filter_map(|segment| segment.0.try_lock()))
    }

    fn average_ttls_of(
        &self,
        stripes: impl Iterator<Item = impl Deref<Target = Stripe>>,
    ) -> [f64; DATABASES as usize] {
        let now = self.clock_ms();
        let mut sums = [(0.0, 0); DATABASES as usize];
        for stripe in stripes {
            for (database, segment) in stripe.iter() {
                let sample = segment.sample_due(Some(self.draw_seed()));
                if let Some(at) = sample.and_then(|entry| entry.expire_at()) {
                    let (ms, keys) = &mut sums[usize::from(database)];
                    *ms += at.saturating_sub(now).max(0) as f64 * segment.expires() as f64;
                    *keys += segment.expires();
                }
            }
        }
        sums.map(|(ms, keys)| ms / keys.max(1) as f64)
    }
}
