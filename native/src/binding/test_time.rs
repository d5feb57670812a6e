//! The clock of a test. `src/native/keyspace-clock.ts` calls these functions.

use crate::keyspace::{TestTime, registry};
use napi_derive::napi;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The range of a JavaScript `Date` in milliseconds, on both sides of 1970.
const DATE_MS_MAX: f64 = 8.64e15;

/// Replaces the wall clock of a keyspace without a log, and removes its expired keys. `ms` is the Unix time of a frozen
/// clock, or else the lead over the wall clock. A timer calls this function, so it does not throw: it ignores a closed
/// keyspace, and the next command reports a faulted one.
#[napi(catch_unwind)]
pub fn set_test_time(id: u32, ms: f64, is_frozen: bool) {
    let Some(registered) = registry::in_use(id) else {
        return;
    };
    let keyspace = &registered.keyspace;
    if keyspace.is_faulted() || keyspace.follows_log() {
        return;
    }
    let ms = ms.clamp(-DATE_MS_MAX, DATE_MS_MAX) as i64;
    let time = match is_frozen {
        true => TestTime::Frozen(ms),
        false => TestTime::Shifted(ms),
    };
    if catch_unwind(AssertUnwindSafe(|| keyspace.set_test_time(time))).is_err() {
        keyspace.set_faulted();
    }
}

/// The time that `set_test_time` has selected, in whole Unix milliseconds. `null` if it was never called.
#[napi(catch_unwind)]
pub fn test_time_ms(id: u32) -> Option<f64> {
    registry::in_use(id)?.keyspace.test_ms().map(|ms| ms as f64)
}
