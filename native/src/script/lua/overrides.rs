//! The functions that `overrides.h` adds to Lua. Some of their callers have no access to the Lua state.

use super::state::Context;
use crate::script::power::pow;
use std::cell::Cell;
use std::ffi::{c_int, c_uint};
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
    if_running(|context| context.meter.charge(steps).into()).unwrap_or(1)
}

/// Returns the serial number for a new table, function or coroutine.
#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_serial() -> c_uint {
    if_running(|Context { serial, .. }| serial.replace(serial.get().wrapping_add(1))).unwrap_or(0)
}

#[unsafe(no_mangle)]
extern "C" fn holdfast_lua_pow(base: f64, exponent: f64) -> f64 {
    pow(base, exponent)
}
