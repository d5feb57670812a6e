//! Replaces `native/src/sync.rs` by the types of loom, with the interface of `parking_lot`.

pub(crate) use loom::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::ops::{Deref, DerefMut};
use std::time::Duration;

/// Two slots are enough to keep a key apart from its prefix, and from another key.
pub(crate) const fn table_slots(_wanted: usize) -> usize {
    2
}

#[derive(Debug, Default)]
pub(crate) struct Mutex<T>(loom::sync::Mutex<T>);

impl<T> Mutex<T> {
    pub(crate) fn new(value: T) -> Mutex<T> {
        Mutex(loom::sync::Mutex::new(value))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        MutexGuard(Some(self.0.lock().expect("no panic")))
    }
}

/// Is empty only during [`Condvar::wait_for`], because loom takes the guard by value.
pub(crate) struct MutexGuard<'a, T>(Option<loom::sync::MutexGuard<'a, T>>);

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect("the mutex is locked")
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect("the mutex is locked")
    }
}

#[derive(Default)]
pub(crate) struct Condvar(loom::sync::Condvar);

impl Condvar {
    /// Returns false, because loom does not tell whether a thread was waiting.
    pub(crate) fn notify_one(&self) -> bool {
        self.0.notify_one();
        false
    }

    /// Returns whether it timed out, which it never does. A lost wake-up is then a deadlock, which loom reports,
    /// instead of a delay.
    pub(crate) fn wait_for<T>(&self, guard: &mut MutexGuard<'_, T>, _timeout: Duration) -> bool {
        guard.0 = guard
            .0
            .take()
            .map(|locked| self.0.wait(locked).expect("no panic"));
        false
    }
}
