//! Windows 10 and later, with the compiler of Microsoft or with MinGW.

pub mod clock;
pub mod descriptors;
pub mod files;
pub mod private;
pub mod process;
pub mod waker;

use std::io;
use windows_sys::core::BOOL;

/// Converts the result of a function that returns zero after an error.
fn check(result: BOOL) -> io::Result<()> {
    match result {
        0 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

/// Returns `text` as a string for Windows: in UTF-16, with a zero at the end.
fn wide(text: &str) -> Vec<u16> {
    text.encode_utf16().chain([0]).collect()
}
