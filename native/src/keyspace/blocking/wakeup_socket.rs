//! Wakes the event loop of a thread with blocked clients.
//!
//! A write to a key sends a byte to a socket, which the event loop polls. Many waiters need only one byte.

use super::WaiterId;
use super::ready_queue::ReadyQueue;
use crate::clock::boottime_ns;
use crate::keyspace::cron;
use crate::platform::{ReadEnd, Waker};
use crate::sync::Mutex;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A thread that does not react for this time is busy.
pub(super) const BUSY_AFTER: Duration = Duration::from_millis(250);

/// The sockets of all threads.
static SOCKETS: Mutex<Vec<Weak<WakeupSocket>>> = Mutex::new(Vec::new());

/// The sending end of a socket pair, and the waiters to wake.
#[derive(Debug)]
pub struct WakeupSocket {
    ready: ReadyQueue<WaiterId>,
    sender: Waker,
}

impl WakeupSocket {
    /// Creates a socket pair. Returns the receiving end for the event loop.
    ///
    /// # Errors
    /// If the system cannot create a socket.
    pub fn new() -> io::Result<(Arc<WakeupSocket>, ReadEnd)> {
        let (sender, receiver) = Waker::new()?;
        let socket = Arc::new(WakeupSocket {
            ready: ReadyQueue::new(),
            sender,
        });
        let mut sockets = SOCKETS.lock();
        sockets.retain(|socket| socket.strong_count() > 0);
        sockets.push(Arc::downgrade(&socket));
        Ok((socket, receiver))
    }

    /// Whether the thread has not reacted to a wake-up for [`BUSY_AFTER`].
    pub(super) fn is_busy(&self) -> bool {
        let since = self.ready.oldest();
        since.is_some_and(|since| u128::from(boottime_ns().saturating_sub(since)) > BUSY_AFTER.as_nanos())
    }

    /// Whether any thread of the process is busy.
    pub(super) fn is_any_busy() -> bool {
        let sockets = SOCKETS.lock();
        sockets
            .iter()
            .filter_map(Weak::upgrade)
            .any(|socket| socket.is_busy())
    }

    pub(in crate::keyspace) fn wake(&self, waiter: WaiterId) {
        if self.ready.add(waiter, boottime_ns()) {
            self.sender.wake();
            // If the thread is busy, the cron thread wakes the next waiters.
            cron::note_activity();
        }
    }

    /// Creates a waiter for an event that concerns no key. Returns its id, and the function that wakes it.
    pub fn new_waiter(self: Arc<Self>) -> (WaiterId, impl FnOnce() + Send) {
        let id = super::next_waiter_id();
        (id, move || self.wake(id))
    }

    /// Returns the woken waiters in order of arrival.
    pub fn take_ready(&self) -> Vec<WaiterId> {
        let mut ready = self.ready.take();
        ready.sort_unstable();
        ready
    }
}
