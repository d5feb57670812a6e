//! The sockets of lanes (rule G13).

use super::super::runtime::guard::{Refused, finalize};
use super::super::state_machine::IO;
use super::logs::Logs;
use super::state::closed;
use crate::log;
use crate::platform::{Poller, Stream};
use crate::queue::Sockets;
use crate::sync::Mutex;
use napi_derive::napi;
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;
use std::time::Duration;

finalize!(LaneSocket);

fn refused(error: io::Error) -> Refused {
    Refused::new(IO, format!("cannot open a lane: {error}"))
}

impl Sockets for Poller {
    fn wait(&self, timeout: Duration) -> bool {
        Poller::wait(self, timeout)
    }

    fn interrupt(&self) {
        Poller::interrupt(self);
    }
}

struct Polled(Stream, Arc<Poller>);

impl log::LaneSocket for Polled {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn await_room(&mut self, awaits: bool) -> io::Result<()> {
        self.1.await_room(&self.0, awaits)
    }
}

/// What one end of a simulated connection has received.
#[derive(Default)]
struct Inbox {
    bytes: VecDeque<u8>,
    is_closed: bool,
    awaits_room: bool,
    /// Whether a poller would report this end.
    has_event: bool,
}

/// One end of a connection on the heap, for the simulator.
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

enum End {
    System(Stream),
    Simulated(Simulated),
}

/// A connection that can become a lane.
#[napi(custom_finalize)]
pub struct LaneSocket {
    /// `None` once the logs have taken it.
    end: Option<End>,
    inbox: Option<Arc<Mutex<Inbox>>>,
}

/// Returns a second descriptor for a connected Unix domain socket. Only Linux has lanes. Throws `IO`.
#[napi(catch_unwind)]
pub fn lane_socket_of(descriptor: i32) -> Result<LaneSocket, Refused> {
    // SAFETY: the calling thread owns the socket, and cannot close it during this call.
    let stream = unsafe { Stream::duplicate(descriptor) }.map_err(refused)?;
    Ok(LaneSocket {
        end: Some(End::System(stream)),
        inbox: None,
    })
}

/// For the simulator: returns both ends of a connection that buffers `capacity` bytes in each direction.
#[napi(catch_unwind, ts_return_type = "[LaneSocket, LaneSocket]")]
pub fn lane_sockets_simulated(capacity: u32) -> Vec<LaneSocket> {
    let (inboxes, capacity) = (<[Arc<Mutex<Inbox>>; 2]>::default(), capacity as usize);
    let socket = |side: usize| {
        let (own, other) = (inboxes[side].clone(), inboxes[1 - side].clone());
        LaneSocket {
            inbox: Some(own.clone()),
            end: Some(End::Simulated(Simulated { own, other, capacity })),
        }
    };
    vec![socket(0), socket(1)]
}

#[napi]
impl LaneSocket {
    /// For a simulated socket: returns whether it would have woken the disk thread since the last call.
    #[napi(catch_unwind)]
    pub fn take_event(&self) -> bool {
        let take = |inbox: &Arc<Mutex<Inbox>>| std::mem::take(&mut inbox.lock().has_event);
        self.inbox.as_ref().is_some_and(take)
    }

    /// Closes the connection, unless it has become a lane.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.end = None;
    }
}

impl Logs {
    /// Makes the disk thread wake for the events of `socket`.
    fn watch(&mut self, socket: &mut LaneSocket) -> Result<Box<dyn log::LaneSocket>, Refused> {
        let stream = match socket.end.take().ok_or_else(closed)? {
            End::Simulated(end) => return Ok(Box::new(end)),
            End::System(stream) => stream,
        };
        let poller = match &self.poller {
            Some(poller) => poller.clone(),
            None => Arc::new(Poller::new().map_err(refused)?),
        };
        poller.add(&stream).map_err(refused)?;
        self.set_poller(Some(poller.clone()));
        Ok(Box::new(Polled(stream, poller)))
    }

    pub(super) fn set_poller(&mut self, poller: Option<Arc<Poller>>) {
        let sockets = poller.clone().map(|poller| poller as Arc<dyn Sockets>);
        self.shared.loan().disk_signal.set_sockets(sockets);
        self.poller = poller;
    }
}

#[napi]
impl Logs {
    /// G13, on a voter: adds a lane, which counts once the standby has opened its end. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn accept_lane(&mut self, socket: &mut LaneSocket) -> Result<(), Refused> {
        let socket = self.watch(socket)?;
        self.shared.with(|state| {
            state.logs.accept_lane(socket);
            Ok(())
        })
    }

    /// On the standby `id`: adds the lane to `voter`. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn open_lane(&mut self, socket: &mut LaneSocket, id: f64, voter: f64) -> Result<(), Refused> {
        let socket = self.watch(socket)?;
        self.shared.with(|state| {
            state.logs.open_lane(socket, id as u64, voter as u64);
            Ok(())
        })
    }

    /// Returns the number of processes to which this one has a lane. A lane also closes by itself.
    #[napi(catch_unwind)]
    pub fn lane_count(&self) -> Result<u32, Refused> {
        self.shared.with(|state| Ok(state.logs.lane_count() as u32))
    }

    /// Keeps later frames on the lane of `peer`, if it has one, from overtaking those now on the bulk connection.
    #[napi(catch_unwind)]
    pub fn fence_lane(&self, peer: f64) -> Result<(), Refused> {
        self.shared.with(|state| {
            state.logs.fence_lane(peer as u64);
            Ok(())
        })
    }

    /// Whether a lane waits at such a fence.
    #[napi(catch_unwind)]
    pub fn has_fences(&self) -> Result<bool, Refused> {
        self.shared.with(|state| Ok(state.logs.has_fences()))
    }

    /// While one does, this must be called once in each event loop iteration, followed by `advance`.
    #[napi(catch_unwind)]
    pub fn approach_fences(&self) -> Result<(), Refused> {
        self.shared.with(|state| {
            state.logs.approach_fences();
            Ok(())
        })
    }

    /// Closes the lane of `peer`, or else all lanes. The next `advance` resends what they may have lost.
    #[napi(catch_unwind)]
    pub fn close_lanes(&mut self, now: f64, peer: Option<f64>) -> Result<(), Refused> {
        if peer.is_none() {
            self.set_poller(None);
        }
        self.shared.with(|state| {
            // The news of a disconnect can overtake the voter's last `append`, which callers are waiting for.
            if peer.is_some() {
                state.logs.read_past_fences(|| self.now_after(now))?;
            }
            state.logs.close_lanes(now, peer.map(|id| id as u64));
            Ok(())
        })
    }
}
