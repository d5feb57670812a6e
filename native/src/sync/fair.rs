//! Makes the mutex of `parking_lot` eventually fair.
//!
//! That mutex goes to whichever thread asks first after an unlock. A thread that applies a stream of writes locks again
//! within nanoseconds, and a sleeping reader needs tens of microseconds to wake up, so the reader would lose every time.
//! Handing the lock to a sleeping thread on each unlock would make all threads wait for those wake-ups. So the lock is
//! only handed over while some thread is *starving*: it has waited for longer than [`PATIENCE`].

use parking_lot::lock_api::{RawCondvar, RawCondvarTimed, RawMutex, RawMutexFair, RawMutexTimed};
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// How long other threads may overtake a waiting thread.
const PATIENCE: Duration = Duration::from_micros(500);

type Guard = <parking_lot::RawMutex as RawMutex>::Guard;

/// The lock inside a [`Mutex`](super::Mutex).
pub struct EventuallyFair {
    inner: parking_lot::RawMutex,
    /// The number of starving threads. It only selects the way to unlock, so it needs no memory ordering.
    starving: AtomicU16,
}

impl EventuallyFair {
    /// Returns `None` only after the `deadline`.
    #[cold]
    fn wait(&self, deadline: Option<Instant>) -> Option<Guard> {
        let starves_at = Instant::now() + PATIENCE;
        if let Some(deadline) = deadline.filter(|&deadline| deadline <= starves_at) {
            return self.inner.try_lock_until(deadline);
        }
        self.inner.try_lock_until(starves_at).or_else(|| {
            self.starving.fetch_add(1, Relaxed);
            let guard = match deadline {
                Some(deadline) => self.inner.try_lock_until(deadline),
                None => Some(self.inner.lock()),
            };
            self.starving.fetch_sub(1, Relaxed);
            guard
        })
    }
}

// SAFETY: `inner` provides the exclusion, and every guard comes from it.
unsafe impl RawMutex for EventuallyFair {
    const INIT: EventuallyFair = EventuallyFair {
        inner: RawMutex::INIT,
        starving: AtomicU16::new(0),
    };

    type Guard = Guard;

    #[inline]
    fn lock(&self) -> Guard {
        let guard = self.try_lock().or_else(|| self.wait(None));
        guard.expect("a wait without a deadline ends with the lock")
    }

    #[inline]
    fn try_lock(&self) -> Option<Guard> {
        self.inner.try_lock()
    }

    #[inline]
    unsafe fn unlock(&self, guard: Guard) {
        // SAFETY: the caller holds the lock.
        unsafe {
            match self.starving.load(Relaxed) {
                0 => self.inner.unlock(guard),
                _ => self.inner.unlock_fair(guard),
            }
        }
    }

    #[inline]
    fn is_locked(&self) -> bool {
        self.inner.is_locked()
    }
}

// SAFETY: as for `RawMutex`.
unsafe impl RawMutexTimed for EventuallyFair {
    type Duration = Duration;
    type Instant = Instant;

    fn try_lock_for(&self, timeout: Duration) -> Option<Guard> {
        self.try_lock()
            .or_else(|| self.wait(Instant::now().checked_add(timeout)))
    }

    fn try_lock_until(&self, deadline: Instant) -> Option<Guard> {
        self.try_lock().or_else(|| self.wait(Some(deadline)))
    }
}

/// The condition variable for an [`EventuallyFair`] lock. A notified thread does not count as starving while it takes
/// the lock again, so a mutex with a condition variable must be held only briefly.
pub struct Condition(parking_lot::RawCondvar);

// SAFETY: all calls are passed on, with the lock that the guard belongs to.
unsafe impl RawCondvar for Condition {
    const INIT: Condition = Condition(RawCondvar::INIT);

    type RawMutex = EventuallyFair;

    unsafe fn wait(&self, mutex: &EventuallyFair, guard: &mut Guard) {
        // SAFETY: the caller holds the lock.
        unsafe { self.0.wait(&mutex.inner, guard) }
    }

    #[inline]
    fn notify_one(&self) -> bool {
        self.0.notify_one()
    }

    #[inline]
    fn notify_all(&self) -> usize {
        self.0.notify_all()
    }
}

// SAFETY: as for `RawCondvar`.
unsafe impl RawCondvarTimed for Condition {
    fn checked_duration_to_instant(timeout: &Duration) -> Option<Instant> {
        Instant::now().checked_add(*timeout)
    }

    unsafe fn wait_until(&self, mutex: &EventuallyFair, guard: &mut Guard, deadline: &Instant) -> bool {
        // SAFETY: the caller holds the lock.
        unsafe { self.0.wait_until(&mutex.inner, guard, deadline) }
    }
}
