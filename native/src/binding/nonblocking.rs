//! Lets JavaScript control the non-blocking scope of its thread. `src/native/addon-nonblocking.ts` describes the functions.

use crate::nonblocking::{self, Scope};
use napi_derive::napi;

/// See [`nonblocking::set_overdue`].
#[napi(catch_unwind)]
pub fn set_overdue(is_overdue: bool) {
    nonblocking::set_overdue(is_overdue);
}

/// Begins or ends a [`Scope::Inspection`].
#[napi(catch_unwind)]
pub fn set_inspecting(is_on: bool) {
    let scope = if is_on {
        Scope::inspection()
    } else {
        Scope::Blocking
    };
    scope.enter();
}
