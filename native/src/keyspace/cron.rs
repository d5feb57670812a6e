//! The cron thread, which does the regular work for all keyspaces of the process:
//!
//! - removes expired keys, and continues evictions that a command left unfinished;
//! - updates the clock for access times;
//! - wakes blocked clients that wait for a busy thread;
//! - returns free memory to the system.
//!
//! It works in short slices, and holds each lock only for a few keys. It ends soon after the last keyspace.
//!
//! In an idle process, it runs only once a second, and when a key expires. A change that may give it work calls
//! [`note_activity`]. Each run checks everything, so a change without that call is handled within a second too.

use super::registry::Registered;
use super::{Keyspace, SEGMENTS};
use crate::sync::{Condvar, Mutex};
use crate::{clock, heap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of expired keys that are removed while a segment is locked.
pub(super) const KEYS_AT_ONCE: usize = 32;
/// Time between two runs after some activity, if there is nothing left to do.
const TICK: Duration = Duration::from_millis(100);
/// Time without activity after which the thread sleeps until work is due. It outlasts [`SKIPPED_NS`], so the
/// search that follows a write is not delayed any further.
const IDLE_AFTER: Duration = Duration::from_secs(2);
/// How long after the start of each second an idle process updates the clock for access times. The clocks of a
/// store's shards differ slightly, and one run should update them all.
const SECOND_MARGIN_MS: i64 = 50;
/// Time without a search for expired keys if no key has an expiry. A search costs a cache miss for each segment.
const SKIPPED_NS: u64 = 950_000_000;
/// Working time for one keyspace before the next one.
const SLICE: Duration = Duration::from_millis(1);
/// Time between two runs if there is something left to do.
const PAUSE: Duration = Duration::from_millis(1);
/// Time between two returns of free memory to the system, because the process may need it again. It is just
/// under a second, so that no run of an idle process skips it.
const RETURN_EVERY: Duration = Duration::from_millis(950);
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

/// There was activity since the thread has last checked.
const ACTIVE: u8 = 0;
/// There was no activity, and the thread will check again within a [`TICK`].
const QUIET: u8 = 1;
/// The thread may sleep for longer than a [`TICK`], so the next activity must wake it.
const ASLEEP: u8 = 2;
static STATE: AtomicU8 = AtomicU8::new(ACTIVE);

/// Adds a keyspace. The cron thread handles it until all references to it are dropped.
pub(super) fn watch(registered: &Arc<Registered>) {
    note_activity();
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

/// Makes the thread run every [`TICK`] for a while. The caller may hold any lock.
#[inline]
pub(super) fn note_activity() {
    // All threads share the state, so it is only written when it changes.
    if STATE.load(Ordering::Relaxed) != ACTIVE {
        end_sleep();
    }
}

#[cold]
fn end_sleep() {
    if STATE.swap(ACTIVE, Ordering::Relaxed) == ASLEEP {
        // The thread holds the lock from setting `ASLEEP` until it waits, so it cannot miss the notification.
        drop(CRON.lock());
        CHANGED.notify_one();
    }
}

fn run() {
    let (mut pause, mut returned) = (TICK, Instant::now());
    let (mut used, mut active) = (Instant::now(), Instant::now());
    while let Some(keyspaces) = wait(pause, used) {
        if !keyspaces.is_empty() {
            used = Instant::now();
        }
        if STATE.swap(QUIET, Ordering::Relaxed) == ACTIVE {
            active = Instant::now();
        }
        if returned.elapsed() >= RETURN_EVERY {
            heap::return_free_memory();
            heap::exclude_from_fork();
            heap::restore_reserve();
            returned = Instant::now();
        }
        let pauses = keyspaces
            .iter()
            .map(|registered| registered.keyspace.try_cron(SLICE));
        pause = pauses.min().unwrap_or(TICK);
        if active.elapsed() < IDLE_AFTER {
            pause = pause.min(TICK);
        }
    }
}

/// Sleeps, and returns the remaining keyspaces. Returns `None` if there was none since `used` for
/// [`IDLE_MAX`].
fn wait(pause: Duration, used: Instant) -> Option<Vec<Arc<Registered>>> {
    let mut cron = CRON.lock();
    let due = Instant::now() + pause;
    let fall_asleep = || STATE.compare_exchange(QUIET, ASLEEP, Ordering::Relaxed, Ordering::Relaxed);
    if pause > TICK && fall_asleep().is_ok() {
        CHANGED.wait_until(&mut cron, due);
    }
    // Also after a wake-up: a run right now would compete for the locks with the request that has caused it.
    let tick = due.min(Instant::now() + TICK);
    if tick > Instant::now() {
        CHANGED.wait_until(&mut cron, tick);
    }
    cron.keyspaces.retain(|registered| registered.strong_count() > 0);
    cron.running = !cron.keyspaces.is_empty() || used.elapsed() < IDLE_MAX;
    cron.running
        .then(|| cron.keyspaces.iter().filter_map(Weak::upgrade).collect())
}

impl Keyspace {
    /// Calls [`Keyspace::run_cron`], and returns the time until the next run is due. A panic faults only this
    /// keyspace.
    fn try_cron(&self, slice: Duration) -> Duration {
        if self.is_faulted() {
            return RETURN_EVERY;
        }
        let run = || {
            if self.run_cron(slice) {
                PAUSE
            } else {
                self.idle_pause()
            }
        };
        catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| {
            self.set_faulted();
            TICK
        })
    }

    /// Returns how long the thread may sleep if there is no activity: until the clock for access times must advance, or
    /// a key expires. With a log, only an entry makes a key expire, and that counts as activity.
    fn idle_pause(&self) -> Duration {
        if self.waits_for_busy_thread() {
            return TICK;
        }
        let mut pause_ms = 1_000 - self.reading_ms().rem_euclid(1_000) + SECOND_MARGIN_MS;
        if !self.follows_log() {
            let due_ms = self.cron_due_ms.load(Ordering::Relaxed);
            pause_ms = pause_ms.min(due_ms.saturating_sub(self.now_ms()));
        }
        TICK.max(Duration::from_millis(pause_ms.max(0) as u64))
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
        note_activity();
        // All threads share this flag, so it is only written when it changes.
        if !self.is_written.load(Ordering::Relaxed) {
            self.is_written.store(true, Ordering::Relaxed);
        }
    }

    /// Whether to skip the search for expired keys. It is never skipped for blocked clients and subscribers,
    /// because they may wait for a key to expire.
    fn skips_tick(&self) -> bool {
        let is_early = clock::boottime_ns() < self.cron_skips_until_ns.load(Ordering::Relaxed);
        let is_awaited = self.blocked_clients.any() || self.listeners.await_expiry();
        (is_early || !self.is_written.load(Ordering::Relaxed)) && !is_awaited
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
        let (mut drained, mut due_ms, mut changed_keys) = (0, i64::MAX, None);
        for at in (0..=first).rev().chain((0..SEGMENTS).rev().cycle()) {
            let (reclaimed, next_ms) = self.reclaim_in(at, now, KEYS_AT_ONCE, &mut changed_keys);
            due_ms = due_ms.min(next_ms);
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
        self.cron_due_ms.store(due_ms, Ordering::Relaxed);
        if drained >= SEGMENTS && due_ms == i64::MAX {
            let until_ns = clock::boottime_ns() + SKIPPED_NS;
            self.cron_skips_until_ns.store(until_ns, Ordering::Relaxed);
        } else {
            self.is_written.store(true, Ordering::Relaxed);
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
    use crate::keyspace::time::TestTime;

    #[test]
    fn an_idle_keyspace_without_expiries_is_not_searched() {
        let keyspace = Keyspace::new();
        let run = |words: &[&[u8]]| execute_now(&keyspace, words).expect("the command is right");
        run(&[b"SET", b"a", b"v"]);
        assert!(!keyspace.run_cron(SLICE));
        keyspace.cron_skips_until_ns.store(0, Ordering::Relaxed);
        assert!(keyspace.skips_tick());
        run(&[b"SET", b"c", b"v", b"EX", b"1000"]);
        assert!(!keyspace.skips_tick());
        assert!(!keyspace.run_cron(SLICE));
        assert!(!keyspace.skips_tick(), "a key will expire");
    }

    #[test]
    fn an_idle_keyspace_sleeps_until_the_next_second_or_expiry() {
        let keyspace = Keyspace::new();
        keyspace.set_test_time(TestTime::Frozen(5_200));
        let run = |words: &[&[u8]]| execute_now(&keyspace, words).expect("the command is right");
        let pause_ms = || keyspace.try_cron(SLICE).as_millis();
        run(&[b"SET", b"a", b"v", b"EX", b"1000"]);
        assert_eq!(pause_ms(), 850);
        run(&[b"PEXPIRE", b"a", b"400"]);
        assert_eq!(pause_ms(), 400);
        run(&[b"HSET", b"h", b"f", b"v"]);
        run(&[b"HPEXPIRE", b"h", b"300", b"FIELDS", b"1", b"f"]);
        assert_eq!(pause_ms(), 300);
        run(&[b"PEXPIRE", b"a", b"1"]);
        assert_eq!(pause_ms(), TICK.as_millis());
    }
}
