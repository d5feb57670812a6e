//! What Node.js does not report about sockets: their state before the event loop reads them, and their limit.

use napi_derive::napi;

#[cfg(target_os = "linux")]
const CLOSED: i16 = libc::POLLRDHUP;
#[cfg(not(target_os = "linux"))]
const CLOSED: i16 = 0;

/// Whether the other side has closed its end of a connected socket. Returns false if the descriptor is invalid.
#[napi(catch_unwind)]
pub fn is_disconnected(descriptor: i32) -> bool {
    let mut polled = libc::pollfd {
        fd: descriptor,
        events: CLOSED,
        revents: 0,
    };
    // SAFETY: one entry, which outlives the call.
    let ready = unsafe { libc::poll(&mut polled, 1, 0) };
    ready > 0 && polled.revents & (CLOSED | libc::POLLHUP | libc::POLLERR) != 0
}

/// Returns the number of file descriptors that this process may have, or infinity if the system does not report it.
#[napi(catch_unwind)]
pub fn descriptor_limit() -> f64 {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` outlives the call.
    match unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) } {
        0 => limit.rlim_cur as f64,
        _ => f64::INFINITY,
    }
}
