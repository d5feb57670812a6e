//! Locks of files that end with their process.

use crate::platform::{self, LOCK_IS_HELD, errno_of};
use napi_derive::napi;
use std::fs::TryLockError;

/// Locks an open file exclusively, without waiting. Returns 0 or a negative `errno`, `EAGAIN` if the file is locked.
/// Closing the descriptor releases the lock. Windows cannot lock a directory or a file that is open only for appending,
/// and returns `EAGAIN` also if this descriptor holds the lock already.
#[napi(catch_unwind)]
pub fn lock_file(descriptor: i32) -> i32 {
    // SAFETY: the caller keeps the descriptor open during the call.
    let file = unsafe { platform::borrow_file(descriptor) }.map_err(TryLockError::Error);
    match file.and_then(|file| platform::try_lock(&file)) {
        Ok(()) => 0,
        Err(TryLockError::WouldBlock) => LOCK_IS_HELD,
        Err(TryLockError::Error(error)) => errno_of(&error),
    }
}
