//! The locks and atomics of code that passes work between threads. `native/loom` replaces them to check all interleavings.

pub(crate) use parking_lot::{Condvar, Mutex};
pub(crate) use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

/// Returns the number of slots for a table of atomics. Loom can only explore a few.
pub(crate) const fn table_slots(wanted: usize) -> usize {
    wanted
}
