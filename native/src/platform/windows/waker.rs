//! Wakes the event loop of another thread through a named pipe.
//!
//! `new Socket({ fd })` of Node.js takes no sockets on Windows. It does take an anonymous pipe, but then blocks a
//! thread of the system's pool to read it, because only a named pipe can be read asynchronously.

use super::descriptors::give_to_node;
use super::wide;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::os::windows::fs::OpenOptionsExt;
use std::os::windows::io::FromRawHandle;
use std::{process, ptr};
use windows_sys::Win32::Foundation::{GENERIC_READ, INVALID_HANDLE_VALUE};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_FLAG_FIRST_PIPE_INSTANCE, FILE_FLAG_OVERLAPPED, FILE_WRITE_ATTRIBUTES, PIPE_ACCESS_OUTBOUND,
};
use windows_sys::Win32::System::Pipes::{CreateNamedPipeW, PIPE_NOWAIT, PIPE_REJECT_REMOTE_CLIENTS};

const BUFFER_BYTES: u32 = 4096;

/// The end of a pipe that an event loop reads.
pub type ReadEnd = File;

/// The end of a pipe to which any thread can write.
#[derive(Debug)]
pub struct Waker(File);

impl Waker {
    /// Creates both ends. The pipe has a random name and accepts one reader. If another process is quicker to
    /// connect, this function fails, so that process never receives a wake-up.
    pub fn new() -> io::Result<(Waker, ReadEnd)> {
        let name = format!(
            r"\\.\pipe\holdfast-wake-{}-{:x}",
            process::id(),
            RandomState::new().hash_one(())
        );
        let access = PIPE_ACCESS_OUTBOUND | FILE_FLAG_FIRST_PIPE_INSTANCE;
        let mode = PIPE_NOWAIT | PIPE_REJECT_REMOTE_CLIENTS;
        // SAFETY: the name ends with a zero, and outlives the call.
        let handle = unsafe {
            CreateNamedPipeW(
                wide(&name).as_ptr(),
                access,
                mode,
                1,
                BUFFER_BYTES,
                0,
                0,
                ptr::null(),
            )
        };
        if handle == INVALID_HANDLE_VALUE {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the handle is open, and has no other owner.
        let sender = unsafe { File::from_raw_handle(handle) };
        let receiver = File::options()
            // libuv sets the mode of each pipe that it gets, which needs the right to write attributes.
            .access_mode(GENERIC_READ | FILE_WRITE_ATTRIBUTES)
            .custom_flags(FILE_FLAG_OVERLAPPED)
            .open(name)?;
        Ok((Waker(sender), receiver))
    }

    /// Sends a byte. If the pipe is full, the event loop will wake up anyway. If it is closed, the thread has ended.
    pub fn wake(&self) {
        let _ = (&self.0).write(&[0]);
    }
}

/// Passes `end` to Node.js, which closes it. Fails if Node.js has no descriptors left.
pub fn into_descriptor(end: ReadEnd) -> io::Result<i32> {
    give_to_node(end.into())
}
