//! Wakes the event loop of another thread through a pair of sockets.

use std::io::{self, Write};
use std::os::fd::IntoRawFd;
use std::os::unix::net::UnixStream;

/// The end of a socket pair that an event loop polls.
pub type ReadEnd = UnixStream;

/// The end of a socket pair to which any thread can write.
#[derive(Debug)]
pub struct Waker(UnixStream);

impl Waker {
    /// Creates both ends. Fails if the process has no descriptors left.
    pub fn new() -> io::Result<(Waker, ReadEnd)> {
        let (sender, receiver) = UnixStream::pair()?;
        sender.set_nonblocking(true)?;
        Ok((Waker(sender), receiver))
    }

    /// Sends a byte. If the socket is full, the event loop will wake up anyway. If it is closed, the thread has ended.
    #[inline]
    pub fn wake(&self) {
        let _ = (&self.0).write(&[0]);
    }
}

/// Passes `end` to Node.js, which closes it.
pub fn into_descriptor(end: ReadEnd) -> io::Result<i32> {
    Ok(end.into_raw_fd())
}
