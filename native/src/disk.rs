//! Waits until a disk has the content of a file. `clippy.toml` forbids the methods of [`File`] everywhere else.
//!
//! On macOS these methods use `F_FULLFSYNC`, which network shares and some other file systems lack. The functions here
//! then use `fsync`, as Node.js does. Otherwise every snapshot on such a volume would fail, and the log would only grow.

#![allow(clippy::disallowed_methods)]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

/// Syncs the content of `file` and all of its metadata.
pub fn sync_all(file: &File) -> io::Result<()> {
    file.sync_all().or_else(|error| fall_back(file, error))
}

/// Syncs the content of `file`, and the metadata that is needed to read it.
pub fn sync_data(file: &File) -> io::Result<()> {
    file.sync_data().or_else(|error| fall_back(file, error))
}

fn fall_back(file: &File, error: io::Error) -> io::Result<()> {
    let is_unsupported = matches!(
        error.raw_os_error(),
        Some(libc::ENOTSUP | libc::ENOTTY | libc::EINVAL)
    );
    if !cfg!(target_os = "macos") || !is_unsupported {
        return Err(error);
    }
    // SAFETY: takes no pointers, and `file` keeps the descriptor open.
    match unsafe { libc::fsync(file.as_raw_fd()) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
