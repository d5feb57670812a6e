//! The locks and atomics of code that passes work between threads. `native/loom` replaces them to check all interleavings.

mod fair;

use fair::{Condition, EventuallyFair};
use parking_lot::{RawThreadId, lock_api};

/// Not fair to readers, so only for data that is seldom written.
pub(crate) use parking_lot::RwLock;
pub(crate) use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

/// A mutex that no thread can keep from the others by locking it again and again.
pub(crate) type Mutex<T> = lock_api::Mutex<EventuallyFair, T>;
pub(crate) type MutexGuard<'a, T> = lock_api::MutexGuard<'a, EventuallyFair, T>;
/// A [`Mutex`] that its owner can lock again.
pub(crate) type ReentrantMutex<T> = lock_api::ReentrantMutex<EventuallyFair, RawThreadId, T>;
pub(crate) type ReentrantMutexGuard<'a, T> =
    lock_api::ReentrantMutexGuard<'a, EventuallyFair, RawThreadId, T>;
pub(crate) type Condvar = lock_api::Condvar<Condition>;

/// Returns the number of slots for a table of atomics. Loom can only explore a few.
pub(crate) const fn table_slots(wanted: usize) -> usize {
    wanted
}
