//! Waits for a segment lock without sleeping at first.
//!
//! Segments are locked for microseconds, but a sleeping thread wakes up at least 30 us later. If there are
//! more threads than processors, another thread may use the processor meanwhile, on Linux for up to 4 ms.
//! `sched_yield` has the same effect. So the thread spins, and only sleeps if the owner of the lock was
//! probably suspended.

use crate::nonblocking;
use crate::structure::prefetch;
use crate::sync::{Mutex, MutexGuard};
use std::hint::spin_loop;
use std::time::{Duration, Instant};

/// Twice the time to copy or split a page that is in no cache.
const SPIN: Duration = Duration::from_micros(50);

/// Locks a mutex that is usually free. If `may_give_up` returns true, a [`nonblocking`] scope limits the wait.
#[inline]
pub fn lock<T>(mutex: &Mutex<T>, may_give_up: impl FnOnce() -> bool) -> MutexGuard<'_, T> {
    // Otherwise the cache line would be fetched twice: to read it, and to write it.
    prefetch::to_write(mutex);
    mutex
        .try_lock()
        .unwrap_or_else(|| lock_busy(mutex, may_give_up()))
}

#[cold]
fn lock_busy<T>(mutex: &Mutex<T>, may_give_up: bool) -> MutexGuard<'_, T> {
    let spin = || spin(|| mutex.is_locked(), || mutex.try_lock());
    let guard = match may_give_up {
        true => nonblocking::contend(spin, |deadline| mutex.try_lock_until(deadline)),
        false => spin(),
    };
    guard.unwrap_or_else(|| mutex.lock())
}

/// Tries to take a lock for a short time. After `None`, the caller should sleep until the lock is free.
pub fn spin<G>(is_locked: impl Fn() -> bool, try_lock: impl Fn() -> Option<G>) -> Option<G> {
    let begun = Instant::now();
    while begun.elapsed() < SPIN {
        // `is_locked` only reads, so the cache line stays with the owner of the lock.
        if !is_locked()
            && let Some(guard) = try_lock()
        {
            return Some(guard);
        }
        spin_loop();
    }
    None
}

#[cfg(all(test, target_os = "linux", not(miri)))]
mod tests {
    use super::*;
    use std::fs;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::thread;

    const ROUNDS: usize = 20;
    const TRIES: usize = 200;

    /// Returns the number of context switches of this thread.
    fn switches() -> usize {
        let status = fs::read_to_string("/proc/thread-self/status").expect("the system tells of its threads");
        let counts = status.lines().filter(|line| line.contains("ctxt_switches"));
        let count = |line: &str| {
            line.split_whitespace()
                .last()
                .and_then(|count| count.parse::<usize>().ok())
        };
        counts.filter_map(count).sum()
    }

    /// Counts the context switches of a thread that repeatedly waits for a lock, which another thread holds
    /// for `time`.
    fn switches_during_waits(time: Duration) -> usize {
        let mutex = Mutex::new(());
        // Each round has three steps: the lock is held, the other thread waits, and the other thread had the
        // lock.
        let step = AtomicUsize::new(0);
        let reach = |to| step.store(to, Ordering::Release);
        let wait_for = |what| {
            while step.load(Ordering::Acquire) != what {
                spin_loop();
            }
        };
        thread::scope(|scope| {
            scope.spawn(|| {
                for round in (0..ROUNDS).map(|round| 3 * round) {
                    wait_for(round);
                    let guard = mutex.lock();
                    reach(round + 1);
                    wait_for(round + 2);
                    let come = Instant::now();
                    while come.elapsed() < time {
                        spin_loop();
                    }
                    drop(guard);
                }
            });
            let before = switches();
            for round in (0..ROUNDS).map(|round| 3 * round) {
                wait_for(round + 1);
                reach(round + 2);
                drop(lock(&mutex, || false));
                reach(round + 3);
            }
            switches() - before
        })
    }

    #[test]
    fn short_waits_cause_no_context_switches() {
        // Other processes can suspend the owner of the lock. So one good result is enough.
        let mut tries = (0..TRIES).map(|_| switches_during_waits(SPIN / 2));
        assert!(tries.any(|switches| switches < ROUNDS / 4));
    }
}
