//! The locks and atomics of code that passes work between threads. `native/loom` replaces them to check all interleavings.

pub(crate) use parking_lot::{Condvar, Mutex};
pub(crate) use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
