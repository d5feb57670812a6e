//! Unix domain sockets for a thread without an event loop. Only Linux needs them, because only Linux has
//! `shared_memory.rs`. `no_poller.rs` replaces this file on other systems.

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Registry, Token, Waker};
use parking_lot::FairMutex;
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

const INTERRUPT: Token = Token(0);
const SOCKET: Token = Token(1);

/// Lets one thread sleep until any of several sockets has an event. Each event is reported once.
pub struct Poller {
    poll: FairMutex<(Poll, Events)>,
    registry: Registry,
    waker: Waker,
}

impl Poller {
    /// Fails if the process has no descriptors left.
    pub fn new() -> io::Result<Poller> {
        let poll = Poll::new()?;
        Ok(Poller {
            registry: poll.registry().try_clone()?,
            waker: Waker::new(poll.registry(), INTERRUPT)?,
            poll: FairMutex::new((poll, Events::with_capacity(64))),
        })
    }

    /// Reports when `stream` has new input or is closed, until it is dropped.
    pub fn add(&self, stream: &Stream) -> io::Result<()> {
        let source = &mut SourceFd(&stream.0.as_raw_fd());
        self.registry.register(source, SOCKET, Interest::READABLE)
    }

    /// Sets whether an added stream is also reported when it has room for output.
    pub fn await_room(&self, stream: &Stream, awaits: bool) -> io::Result<()> {
        let interest = match awaits {
            true => Interest::READABLE | Interest::WRITABLE,
            false => Interest::READABLE,
        };
        let source = &mut SourceFd(&stream.0.as_raw_fd());
        self.registry.reregister(source, SOCKET, interest)
    }

    /// Returns whether a socket has had an event. Returns early after [`Poller::interrupt`] or a signal.
    pub fn wait(&self, timeout: Duration) -> bool {
        let (poll, events) = &mut *self.poll.lock();
        poll.poll(events, Some(timeout)).is_ok() && events.iter().any(|event| event.token() == SOCKET)
    }

    /// Ends the current or the next [`Poller::wait`].
    pub fn interrupt(&self) {
        let _ = self.waker.wake();
    }
}

/// A connected socket that never blocks.
#[derive(Debug)]
pub struct Stream(UnixStream);

impl Stream {
    /// Returns another descriptor for a connection, which stays open when `socket` is closed.
    ///
    /// # Safety
    /// `socket` is an open descriptor.
    pub unsafe fn duplicate(socket: i32) -> io::Result<Stream> {
        if socket < 0 {
            return Err(io::ErrorKind::NotConnected.into());
        }
        // SAFETY: the caller keeps it open during this call.
        let stream = UnixStream::from(unsafe { BorrowedFd::borrow_raw(socket) }.try_clone_to_owned()?);
        stream.set_nonblocking(true)?;
        Ok(Stream(stream))
    }

    /// See [`Read::read`].
    pub fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }

    /// See [`Write::write`].
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }
}

/// A child process that is being started holds a copy of the descriptor, so closing it would not end the connection.
impl Drop for Stream {
    fn drop(&mut self) {
        let _ = self.0.shutdown(Shutdown::Both);
    }
}
