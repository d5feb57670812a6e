//! The functions that `overrides.h` adds to Lua. Some of their callers have no access to the Lua state.

use super::state::{Context, Link};
use crate::script::meter::Stop;
use crate::script::power::pow;
use rapidhash::v3::rapidhash_v3;
use std::cell::Cell;
use std::ffi::{c_int, c_uint};
use std::panic::resume_unwind;
use std::ptr;

thread_local! {
    /// The context of the state that is running on this thread, or null.
    static RUNNING: Cell<*const Context> = const { Cell::new(ptr::null()) };
}

/// Lets the functions use `context` during `work`, which must not unwind.
pub(super) fn with_context<T>(context: &Context, work: impl FnOnce() -> T) -> T {
    let outer = RUNNING.replace(context);
    let result = work();
    RUNNING.set(outer);
    result
}

fn if_running<T>(access: impl FnOnce(&Context) -> T) -> Option<T> {
    // SAFETY: the pointer is set only while `with_context` borrows its target.
    unsafe { RUNNING.get().as_ref() }.map(access)
}

/// Counts steps. Returns 0 if the script was stopped; the next hook raises the error.
#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_charge(steps: usize) -> c_int {
    if_running(|context| {
        #[cfg(fuzzing)]
        super::planned_stop::check(context, false);
        context.meter.charge(steps).into()
    })
    .unwrap_or(1)
}

#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_link() -> *const Link {
    RUNNING.get().cast()
}

/// Stops the script after an error in a coroutine that is not running. Only a system without memory should
/// cause one, so the fuzzer fails.
#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_report_defect(context: &Context) {
    if cfg!(fuzzing) {
        panic!("Lua has raised an error outside of a protected call");
    }
    context.meter.stop(Stop::Defect);
}

/// The payload with which an error of Lua unwinds to the innermost Rust function that Lua has called.
pub(super) struct Raised;

/// Stops the script, and unwinds with [`Raised`].
#[unsafe(no_mangle)]
extern "C-unwind" fn holdfast_lua_unwind(context: &Context) -> ! {
    context.meter.stop(Stop::Defect);
    resume_unwind(Box::new(Raised))
}

/// The hash of a long string. It has no secret, because it determines the order of `pairs` on all peers.
///
/// # Safety
/// `bytes` must point to `length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn holdfast_lua_hash(bytes: *const u8, length: usize) -> c_uint {
    // SAFETY: guaranteed by the caller.
    rapidhash_v3(unsafe { std::slice::from_raw_parts(bytes, length) }) as c_uint
}

/// Returns the serial number for a new table, function or coroutine.
#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_serial() -> c_uint {
    if_running(|Context { serial, .. }| serial.replace(serial.get().wrapping_add(1))).unwrap_or(0)
}

#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_pow(base: f64, exponent: f64) -> f64 {
    const STEPS_PER_POWER: usize = 16;
    holdfast_lua_charge(STEPS_PER_POWER);
    pow(base, exponent)
}
