//! Locks of files that end with their process.

use napi_derive::napi;
use std::io;

/// Locks an open file exclusively, without waiting. Returns 0, or the negative number of the system's error:
/// `EWOULDBLOCK` if another open file description holds the lock. The lock ends when the descriptor is closed.
#[napi(catch_unwind)]
pub fn lock_file(descriptor: i32) -> i32 {
    // SAFETY: takes no pointers, and an invalid descriptor is an error.
    if unsafe { libc::flock(descriptor, libc::LOCK_EX | libc::LOCK_NB) } == 0 {
        return 0;
    }
    -io::Error::last_os_error().raw_os_error().unwrap_or(libc::EIO)
}
