//! The cron thread, which does the regular work for all keyspaces of the process:
//!
//! - removes expired keys, and continues evictions that a command left unfinished;
//! - updates the clock for access times;
//! - wakes blocked clients that wait for a busy thread;
//! - returns free memory to the system.
//!
//! It works in short slices, and holds each lock only for a few keys. It ends soon after the last keyspace.

use super::registry::Registered;
use super::{Keyspace, SEGMENTS};
use crate::heap;
use parking_lot::{Condvar, Mutex};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of expired keys that are removed while a segment is locked.
pub(super) const KEYS_AT_ONCE: usize = 32;
/// Time between two runs if there is nothing left to do.
const TICK: Duration = Duration::from_millis(100);
/// Number of ticks without a search for expired keys if no key has an expiry. A search costs a cache miss for
/// each segment.
const SKIPPED_TICKS: u32 = 9;
/// Working time for one keyspace before the next one.
const SLICE: Duration = Duration::from_millis(1);
/// Time between two runs if there is something left to do.
const PAUSE: Duration = Duration::from_millis(1);
/// Time between two returns of free memory to the system, because the process may need it again.
const RETURN_EVERY: Duration = Duration::from_secs(1);
/// The thread ends after this time without a keyspace. It waits because a thread that closed its keyspaces
/// can leave free memory when it ends.
const IDLE_MAX: Duration = Duration::from_secs(2);

struct Cron {
    keyspaces: Vec<Weak<Registered>>,
    running: bool,
}

static CRON: Mutex<Cron> = Mutex::new(Cron {
    keyspaces: Vec::new(),
    running: false,
});
static CHANGED: Condvar = Condvar::new();

/// Adds a keyspace. The cron thread handles it until all references to it are dropped.
pub(super) fn watch(registered: &Arc<Registered>) {
    let mut cron = CRON.lock();
    cron.keyspaces.push(Arc::downgrade(registered));
    if !cron.running {
        // Without the thread, writes still remove a few expired keys.
        cron.running = thread::Builder::new()
            .name("holdfast-cron".into())
            .spawn(run)
            .is_ok();
    }
}

/// Wakes the thread so that it drops closed keyspaces.
pub(super) fn wake() {
    CHANGED.notify_one();
}

fn run() {
    let (mut pause, mut returned, mut used) = (TICK, Instant::now(), Instant::now());
    while let Some(keyspaces) = wait(pause, used) {
        if !keyspaces.is_empty() {
            used = Instant::now();
        }
        if returned.elapsed() >= RETURN_EVERY {
            heap::return_free_memory();
            heap::exclude_from_fork();
            heap::restore_reserve();
            returned = Instant::now();
        }
        let busy = keyspaces
            .iter()
            .filter(|registered| registered.keyspace.try_cron(SLICE))
            .count();
        pause = if busy > 0 { PAUSE } else { TICK };
    }
}

/// Sleeps, and returns the remaining keyspaces. Returns `None` if there was none since `used` for
/// [`IDLE_MAX`].
fn wait(pause: Duration, used: Instant) -> Option<Vec<Arc<Registered>>> {
    let mut cron = CRON.lock();
    CHANGED.wait_for(&mut cron, pause);
    cron.keyspaces.retain(|registered| registered.strong_count() > 0);
    cron.running = !cron.keyspaces.is_empty() || used.elapsed() < IDLE_MAX;
    cron.running
        .then(|| cron.keyspaces.iter().filter_map(Weak::upgrade).collect())
}

impl Keyspace {
    /// Like [`Keyspace::run_cron`]. A panic faults only this keyspace.
    fn try_cron(&self, slice: Duration) -> bool {
        if self.is_faulted() {
            return false;
        }
        catch_unwind(AssertUnwindSafe(|| self.run_cron(slice))).unwrap_or_else(|_| {
            self.set_faulted();
            false
        })
    }

    /// Works for about the time of `slice`. Returns whether something is left to do.
    fn run_cron(&self, slice: Duration) -> bool {
        self.update_access_time();
        self.skip_busy_threads();
        self.listeners.backlog.end_if_unused();
        let evicts = self.evict_in_background();
        let is_exceeded = self.budget().is_some_and(|budget| budget.is_exceeded());
        self.cron_counters.lock().sample_limit(is_exceeded);
        let skips = self.keeps_expired.load(Ordering::Relaxed) || self.skips_tick();
        (!skips && self.reclaim_for(slice)) || evicts
    }

    /// Must be called for each write, while the segment is locked. Ends the skipped ticks of an idle
    /// keyspace.
    #[inline]
    pub(super) fn note_write(&self) {
        // All threads share this flag, so it is only written when it changes.
        if !self.is_written.load(Ordering::Relaxed) {
            self.is_written.store(true, Ordering::Relaxed);
        }
    }

    /// Whether to skip the search for expired keys. It is never skipped for blocked clients and subscribers,
    /// because they may wait for a key to expire.
    fn skips_tick(&self) -> bool {
        let skips = self.cron_skips.load(Ordering::Relaxed);
        self.cron_skips.store(skips.saturating_sub(1), Ordering::Relaxed);
        let is_awaited = self.blocked_clients.any() || self.listeners.await_expiry();
        (skips > 0 || !self.is_written.load(Ordering::Relaxed)) && !is_awaited
    }

    /// Removes expired keys, a few of each segment in turn. Returns whether some may be left. It visits the
    /// segments in descending order, because commands that lock all segments ascend. So both meet only once.
    fn reclaim_for(&self, slice: Duration) -> bool {
        // Before the first segment is locked, so that a concurrent write sets it again.
        self.is_written.store(false, Ordering::Relaxed);
        self.sample_statistics();
        // Before the clock is read, so that the sweep covers the time of this entry.
        let applied = self.listeners.history.applied();
        let (now, started) = (self.now_ms(), Instant::now());
        let first = self.cron_segment.load(Ordering::Relaxed);
        let (mut drained, mut expires, mut changed_keys) = (0, false, None);
        for at in (0..=first).rev().chain((0..SEGMENTS).rev().cycle()) {
            let (reclaimed, others) = self.reclaim_in(at, now, KEYS_AT_ONCE, &mut changed_keys);
            expires |= others;
            drained = if reclaimed < KEYS_AT_ONCE { drained + 1 } else { 0 };
            if drained >= SEGMENTS || (reclaimed > 0 && started.elapsed() >= slice) {
                self.cron_segment
                    .store((at + SEGMENTS - 1) % SEGMENTS, Ordering::Relaxed);
                break;
            }
        }
        self.wake_for_noted_changes(changed_keys);
        if drained >= SEGMENTS {
            self.listeners.history.record_sweep(applied);
        }
        if drained >= SEGMENTS && !expires {
            self.cron_skips.store(SKIPPED_TICKS, Ordering::Relaxed);
        } else {
            self.note_write();
        }
        let mut counters = self.cron_counters.lock();
        counters.sweep_time += started.elapsed();
        counters.unfinished_sweeps += u64::from(drained < SEGMENTS);
        drained < SEGMENTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::execute_now;

    #[test]
    fn an_idle_keyspace_without_expiries_is_not_searched() {
        let keyspace = Keyspace::new();
        let run = |words: &[&[u8]]| execute_now(&keyspace, words).expect("the command is right");
        run(&[b"SET", b"a", b"v"]);
        assert!(!keyspace.run_cron(SLICE));
        assert!((0..10 * SKIPPED_TICKS).all(|_| keyspace.skips_tick()));
        run(&[b"SET", b"c", b"v", b"EX", b"1000"]);
        assert!((0..10 * SKIPPED_TICKS).all(|_| !keyspace.skips_tick()));
        assert!(!keyspace.run_cron(SLICE));
        assert!(!keyspace.skips_tick(), "a key will expire");
    }
}
