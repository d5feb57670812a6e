//! Lets JavaScript control the non-blocking scope of its thread.

use crate::nonblocking::{self, Scope};
use napi_derive::napi;

/// While set, the reads of this thread's asynchronous handles share one budget. See [`nonblocking::set_overdue`].
#[napi(catch_unwind)]
pub fn set_overdue(is_overdue: bool) {
    nonblocking::set_overdue(is_overdue);
}

/// Begins or ends a [`Scope::Inspection`]. Only `inspect` may call this.
#[napi(catch_unwind)]
pub fn set_inspecting(is_on: bool) {
    let scope = if is_on {
        Scope::inspection()
    } else {
        Scope::Blocking
    };
    scope.enter();
}
