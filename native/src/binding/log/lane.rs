//! The sockets of lanes (rule G13).

use super::super::runtime::guard::{Refused, finalize};
use super::super::state_machine::IO;
use super::logs::Logs;
use super::state::closed;
use crate::log;
use crate::platform::{Poller, Stream};
use crate::queue::Sockets;
use napi_derive::napi;
use std::io;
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

/// A connection that can become a lane (rule G13).
#[napi(custom_finalize)]
pub struct LaneSocket {
    /// `None` once the logs have taken it.
    pub(super) stream: Option<Stream>,
    #[cfg(feature = "simulator")]
    pub(super) simulated: super::simulator::SimulatedEnd,
}

/// Returns a second descriptor for a connected Unix domain socket. Only Linux has lanes. Throws `IO`.
#[napi(catch_unwind)]
pub fn lane_socket_of(descriptor: i32) -> Result<LaneSocket, Refused> {
    // SAFETY: the calling thread owns the socket, and cannot close it during this call.
    let stream = unsafe { Stream::duplicate(descriptor) }.map_err(refused)?;
    Ok(LaneSocket {
        stream: Some(stream),
        #[cfg(feature = "simulator")]
        simulated: Default::default(),
    })
}

#[napi]
impl LaneSocket {
    /// Closes the connection, unless it has become a lane.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.stream = None;
        #[cfg(feature = "simulator")]
        drop(self.simulated.take());
    }
}

impl Logs {
    /// Makes the disk thread wake for the events of `socket`.
    fn watch(&mut self, socket: &mut LaneSocket) -> Result<Box<dyn log::LaneSocket>, Refused> {
        #[cfg(feature = "simulator")]
        if let Some(simulated) = socket.simulated.take() {
            return Ok(simulated);
        }
        let stream = socket.stream.take().ok_or_else(closed)?;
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
