//! The file descriptors and error numbers that the addon exchanges with Node.js.
//!
//! Windows itself has only handles. A descriptor is an index into a table of the C runtime, and `node.exe` contains a
//! runtime of its own, so the runtime of the addon does not know the descriptors of Node.js. The functions of libuv
//! that `node.exe` exports convert between the two.

use std::ffi::{CStr, c_int};
use std::fs::File;
use std::mem::{ManuallyDrop, transmute};
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::{io, ptr};
use windows_sys::Win32::Foundation::{
    ERROR_INVALID_HANDLE, ERROR_TOO_MANY_OPEN_FILES, HANDLE, INVALID_HANDLE_VALUE,
};
use windows_sys::Win32::System::LibraryLoader::{GetModuleHandleW, GetProcAddress};

/// The number that Node.js has for `EAGAIN`.
pub const LOCK_IS_HELD: i32 = -4088;

const UV_EIO: i32 = -4070;

/// Finds a function of libuv in the program. Linking to it would tie the addon to a program with the name `node.exe`.
///
/// # Safety
/// The function with this name must take an `A` and return an `R`.
unsafe fn libuv<A, R>(name: &CStr) -> io::Result<unsafe extern "C" fn(A) -> R> {
    // SAFETY: null stands for the program, and `name` ends with a zero.
    let found = unsafe { GetProcAddress(GetModuleHandleW(ptr::null()), name.as_ptr().cast()) };
    let missing = || io::Error::other(format!("this runtime does not export {name:?}; use Node.js"));
    let function = found.ok_or_else(missing)?;
    // SAFETY: the caller guarantees the signature.
    Ok(unsafe { transmute::<unsafe extern "system" fn() -> isize, unsafe extern "C" fn(A) -> R>(function) })
}

/// Returns the negative number that Node.js has for `error`. An error that is not from the system counts as `EIO`.
pub fn errno_of(error: &io::Error) -> i32 {
    let Some(code) = error.raw_os_error() else {
        return UV_EIO;
    };
    // SAFETY: this is the signature in `uv.h`, and the function accepts any number.
    unsafe { libuv::<c_int, c_int>(c"uv_translate_sys_error").map_or(UV_EIO, |translate| translate(code)) }
}

/// Whether the process has no free handle.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    error.raw_os_error() == Some(ERROR_TOO_MANY_OPEN_FILES as i32)
}

/// Whether the kernel has no memory for a call.
pub fn is_out_of_memory(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::OutOfMemory
}

/// Fails, because Node.js can only use a handle that it owns. Only the simulated disks of tests need this function.
pub fn descriptor_of(_: &File) -> io::Result<i32> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns the file of a descriptor that Node.js has opened, and will close.
///
/// # Errors
/// `EBADF` if the descriptor is not open.
///
/// # Safety
/// The descriptor must stay open while the result is in use.
pub unsafe fn borrow_file(descriptor: i32) -> io::Result<ManuallyDrop<File>> {
    // SAFETY: this is the signature in `uv.h`, and the function accepts any number.
    let handle = unsafe { libuv::<c_int, HANDLE>(c"uv_get_osfhandle")?(descriptor) };
    if handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::from_raw_os_error(ERROR_INVALID_HANDLE as i32));
    }
    // SAFETY: the caller keeps the descriptor open, and the file is never dropped.
    Ok(ManuallyDrop::new(unsafe { File::from_raw_handle(handle) }))
}

/// Returns a descriptor of Node.js that owns `handle`.
pub(super) fn give_to_node(handle: OwnedHandle) -> io::Result<i32> {
    // SAFETY: this is the signature in `uv.h`, and the handle is open.
    let descriptor = unsafe { libuv::<HANDLE, c_int>(c"uv_open_osfhandle")?(handle.as_raw_handle()) };
    if descriptor < 0 {
        return Err(io::Error::from_raw_os_error(ERROR_TOO_MANY_OPEN_FILES as i32));
    }
    std::mem::forget(handle);
    Ok(descriptor)
}

/// Returns false, because the sockets of Node.js have no descriptors on Windows.
pub fn is_disconnected(_descriptor: i32) -> bool {
    false
}

/// Returns `None`. Sockets need no descriptors on Windows, so clients cannot use up those that files need.
pub fn descriptor_limit() -> Option<u64> {
    None
}
