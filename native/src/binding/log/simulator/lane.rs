//! Lanes without sockets.

use crate::binding::log::LaneSocket;
use crate::log;
use crate::sync::Mutex;
use napi_derive::napi;
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;

/// What one end of a simulated connection has received.
#[derive(Default)]
struct Inbox {
    bytes: VecDeque<u8>,
    is_closed: bool,
    awaits_room: bool,
    /// Whether a poller would report this end.
    has_event: bool,
}

/// One end of a connection on the heap.
struct Simulated {
    own: Arc<Mutex<Inbox>>,
    other: Arc<Mutex<Inbox>>,
    capacity: usize,
}

impl log::LaneSocket for Simulated {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let (mut own, mut other) = (self.own.lock(), self.other.lock());
        if own.bytes.is_empty() && !own.is_closed {
            return Err(ErrorKind::WouldBlock.into());
        }
        other.has_event |= other.awaits_room;
        own.bytes.make_contiguous();
        own.bytes.read(bytes)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.own.lock().is_closed {
            return Err(ErrorKind::BrokenPipe.into());
        }
        let mut other = self.other.lock();
        let length = bytes.len().min(self.capacity - other.bytes.len());
        other.has_event |= length > 0;
        other.bytes.write(&bytes[..length])
    }

    fn await_room(&mut self, awaits: bool) -> io::Result<()> {
        self.own.lock().awaits_room = awaits;
        Ok(())
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        let mut other = self.other.lock();
        (other.is_closed, other.has_event) = (true, true);
    }
}

/// What a [`LaneSocket`] has in place of a stream.
#[derive(Default)]
pub struct SimulatedEnd {
    /// `None` once the logs have taken it.
    socket: Option<Simulated>,
    inbox: Arc<Mutex<Inbox>>,
}

impl SimulatedEnd {
    pub fn take(&mut self) -> Option<Box<dyn log::LaneSocket>> {
        Some(Box::new(self.socket.take()?))
    }
}

/// Returns both ends of a connection that buffers `capacity` bytes in each direction.
#[napi(catch_unwind)]
pub fn lane_sockets_simulated(capacity: u32) -> (LaneSocket, LaneSocket) {
    let (inboxes, capacity) = (<[Arc<Mutex<Inbox>>; 2]>::default(), capacity as usize);
    let socket = |side: usize| {
        let (own, other) = (inboxes[side].clone(), inboxes[1 - side].clone());
        let simulated = SimulatedEnd {
            inbox: own.clone(),
            socket: Some(Simulated { own, other, capacity }),
        };
        LaneSocket {
            stream: None,
            simulated,
        }
    };
    (socket(0), socket(1))
}

#[napi]
impl LaneSocket {
    /// Returns whether a simulated socket would have woken the disk thread since the last call.
    #[napi(catch_unwind)]
    pub fn take_event(&self) -> bool {
        std::mem::take(&mut self.simulated.inbox.lock().has_event)
    }
}
