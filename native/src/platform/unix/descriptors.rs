//! The file descriptors and error numbers that the addon exchanges with Node.js.

use std::fs::File;
use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{AsRawFd, FromRawFd};

/// The number that Node.js has for `EAGAIN`.
pub const LOCK_IS_HELD: i32 = -libc::EAGAIN;

/// The event that `poll` has to wait for to see that the other side has closed a socket. macOS reports `POLLHUP` for
/// that, but only if the caller asks for it.
#[cfg(target_os = "linux")]
const CLOSED: i16 = libc::POLLRDHUP;
#[cfg(not(target_os = "linux"))]
const CLOSED: i16 = libc::POLLHUP;

/// Returns the negative number that Node.js has for `error`. An error that is not from the system counts as `EIO`.
pub fn errno_of(error: &io::Error) -> i32 {
    -error.raw_os_error().unwrap_or(libc::EIO)
}

/// Whether the process or the system has no free descriptor.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
}

/// Whether the kernel has no memory for a call.
pub fn is_out_of_memory(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::OutOfMemory || error.raw_os_error() == Some(libc::ENOBUFS)
}

/// Returns the descriptor by which Node.js can use `file` while it is open.
pub fn descriptor_of(file: &File) -> io::Result<i32> {
    Ok(file.as_raw_fd())
}

/// Returns the file of a descriptor that Node.js has opened, and will close.
///
/// # Errors
/// `EBADF` if the descriptor is negative.
///
/// # Safety
/// The descriptor must stay open while the result is in use.
pub unsafe fn borrow_file(descriptor: i32) -> io::Result<ManuallyDrop<File>> {
    if descriptor < 0 {
        return Err(io::Error::from_raw_os_error(libc::EBADF));
    }
    // SAFETY: the caller keeps the descriptor open, and the file is never dropped.
    Ok(ManuallyDrop::new(unsafe { File::from_raw_fd(descriptor) }))
}

/// Whether the other side has closed its end of a connected socket. Returns false if the descriptor is invalid.
#[inline]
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

/// Returns the number of file descriptors that this process may have, or `None` if the system does not report it.
pub fn descriptor_limit() -> Option<u64> {
    if cfg!(target_os = "macos") {
        // Node.js raises `RLIMIT_NOFILE` as far as it can, and macOS accepts values above `kern.maxfilesperproc`,
        // which still applies. This function returns the lower of the two.
        // SAFETY: takes no arguments.
        return u64::try_from(unsafe { libc::getdtablesize() }).ok();
    }
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` outlives the call.
    let result = unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) };
    (result == 0).then_some(limit.rlim_cur)
}
