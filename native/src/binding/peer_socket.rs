//! What Node.js does not report about sockets: their state before the event loop reads them, and their limit.

use crate::platform;
use napi_derive::napi;

/// Whether the other side has closed its end of a connected socket, even if the event loop has not noticed it yet.
/// Returns false if the descriptor is invalid.
#[napi(catch_unwind)]
pub fn is_disconnected(descriptor: i32) -> bool {
    platform::is_disconnected(descriptor)
}

/// Returns the number of file descriptors that this process may have at present (`ulimit -n`), or infinity if the system
/// does not report it.
#[napi(catch_unwind)]
pub fn descriptor_limit() -> f64 {
    platform::descriptor_limit().map_or(f64::INFINITY, |limit| limit as f64)
}
