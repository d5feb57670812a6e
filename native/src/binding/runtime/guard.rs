//! Panics become exceptions, because a panic that reaches Node ends the process.
//!
//! Each function with `#[napi]` has the option `catch_unwind`. [`caught`] runs everything else that Node calls.

use crate::binding::runtime::failure::{FAULTED, Failure};
use crate::heap;
use crate::keyspace::NO_MEMORY;
use crate::nonblocking;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A failure with one of the stable codes.
pub type Refused = napi::Error<&'static str>;

const KEYS_LOCKED: &str = "a slow command has locked the keys";

/// Why a body has unwound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unwound {
    /// There is no memory for it. Data that it had begun to change belongs to a faulted keyspace.
    OutOfMemory,
    /// It was in a [`nonblocking`] scope, and would have blocked.
    GaveUp,
    /// A broken invariant. The caller marks data that may be half changed.
    Panic,
}

impl From<Unwound> for Failure {
    fn from(unwound: Unwound) -> Failure {
        match unwound {
            Unwound::OutOfMemory => NO_MEMORY.into(),
            Unwound::GaveUp => Failure::Condition("BUSY", KEYS_LOCKED),
            Unwound::Panic => FAULTED,
        }
    }
}

/// Returns the result of `body`, or why it has unwound.
#[inline(always)]
pub fn caught<T>(body: impl FnOnce() -> T) -> Result<T, Unwound> {
    catch_unwind(AssertUnwindSafe(body)).map_err(|panic| {
        if nonblocking::end_unwind(&*panic) {
            Unwound::GaveUp
        } else if heap::is_out_of_memory(&*panic) {
            Unwound::OutOfMemory
        } else {
            Unwound::Panic
        }
    })
}

/// As [`caught`], for an exported function with `#[napi]`: napi has a code of its own for panics.
pub fn guarded<T>(body: impl FnOnce() -> Result<T, Refused>) -> Result<T, Refused> {
    caught(body).unwrap_or_else(|unwound| match unwound {
        Unwound::OutOfMemory => Err(Refused::new("OOM", heap::OUT_OF_MEMORY.to_string())),
        Unwound::GaveUp => Err(keys_locked()),
        Unwound::Panic => Err(panicked()),
    })
}

/// Drops what the garbage collector has released. A panic must not leave a finalizer.
pub fn release<T>(value: T) {
    let _ = caught(|| drop(value));
}

/// Has these classes dropped by [`release`]. They need the option `custom_finalize`.
macro_rules! finalize {
    ($($class:ty),+ $(,)?) => {$(
        impl napi::bindgen_prelude::ObjectFinalize for $class {
            fn finalize(self, _: napi::Env) -> napi::Result<()> {
                $crate::binding::runtime::guard::release(self);
                Ok(())
            }
        }
    )+};
}
pub(in crate::binding) use finalize;

/// The error of an inspection that has given up.
pub fn keys_locked() -> Refused {
    Refused::new("BUSY", KEYS_LOCKED.to_string())
}

/// The error that reports a panic. The panic hook has printed the details.
pub fn panicked() -> Refused {
    Refused::new("FAULTED", "internal error in the addon of holdfast".to_string())
}

/// Whether handles have a function that panics, for tests.
pub fn is_tested() -> bool {
    std::env::var_os("HOLDFAST_TEST_PANICS").is_some()
}
