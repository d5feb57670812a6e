//! The queues between the threads of callers and the shard worker. One mailbox serves all shards of a store, so that
//! the requests of a turn need one wake-up. The callers limit their pending requests, and so both directions.
//!
//! ```text
//! block of replies: shard u16, length u32, outcomes      with the request ids of the caller as their numbers
//! ```

use super::ReadWait;
use crate::replica::Outcome;
use parking_lot::Mutex;
use std::collections::VecDeque;

/// The threads that send requests: that of the application, and the worker for Redis clients.
pub const CALLERS: usize = 2;

const BLOCK_HEADER_BYTES: usize = 6;
/// A block takes no further reply above this size, so that its length fits its field and a Buffer.
const BLOCK_BYTES_MAX: usize = 1024 * 1024;

/// A request chunk of a caller.
#[derive(Debug)]
pub struct Submission {
    /// The number of the shard.
    pub shard: u16,
    /// The number of the calling thread, below [`CALLERS`].
    pub caller: usize,
    /// The id that the caller has given to the first request. The others follow it.
    pub first_id: u64,
    /// The number of requests.
    pub count: u64,
    /// Each request as its length and its RESP.
    pub requests: Vec<u8>,
}

/// What a caller wants of the shard worker.
#[derive(Debug)]
pub enum Call {
    /// Requests for the log.
    Write(Submission),
    /// The permission to read.
    Read(ReadWait),
}

type Wake = Box<dyn Fn() + Send>;

/// A queue with one receiving thread. Adding and waking are separate, so that a sender can gather a batch. The receiver
/// may take the items before it is woken, so they do not depend on the sender's event loop.
pub struct Queue<T> {
    state: Mutex<State<T>>,
    /// Has its own lock, because the woken thread may run at once, and then needs `state`.
    wake: Mutex<Option<Wake>>,
}

struct State<T> {
    items: VecDeque<T>,
    /// Whether a wake-up is under way, after which the receiver will take all items.
    is_woken: bool,
}

impl<T> Default for Queue<T> {
    fn default() -> Queue<T> {
        let (items, is_woken) = (VecDeque::new(), false);
        Queue {
            state: Mutex::new(State { items, is_woken }),
            wake: Mutex::new(None),
        }
    }
}

impl<T> Queue<T> {
    /// Sets the function that wakes the receiver, or removes it.
    pub fn set_wake(&self, wake: Option<Wake>) {
        *self.wake.lock() = wake;
    }

    /// Adds items without those of another thread between them.
    pub fn add(&self, items: impl IntoIterator<Item = T>) {
        self.state.lock().items.extend(items);
    }

    /// Wakes the receiver if items wait and no wake-up is under way.
    pub fn wake(&self) {
        let mut state = self.state.lock();
        if state.items.is_empty() || std::mem::replace(&mut state.is_woken, true) {
            return;
        }
        drop(state);
        if let Some(wake) = &*self.wake.lock() {
            wake();
        }
    }

    /// Moves all items to the end of `taken`.
    pub fn take(&self, taken: &mut VecDeque<T>) {
        let mut state = self.state.lock();
        state.is_woken = false;
        taken.append(&mut state.items);
    }
}

/// The queues of one store.
#[derive(Default)]
pub struct Mailbox {
    /// For the shard worker.
    pub requests: Queue<Call>,
    /// Blocks of replies for each caller.
    pub replies: [Queue<Vec<u8>>; CALLERS],
}

/// Collects the replies of one shard in a block for each caller.
pub struct Replies<'a> {
    mailbox: &'a Mailbox,
    shard: u16,
    blocks: [Vec<u8>; CALLERS],
}

impl<'a> Replies<'a> {
    pub fn new(mailbox: &'a Mailbox, shard: u16) -> Replies<'a> {
        let blocks = Default::default();
        Replies {
            mailbox,
            shard,
            blocks,
        }
    }

    pub fn add(&mut self, caller: usize, outcome: Outcome<'_>) {
        let block = &mut self.blocks[caller];
        if block.is_empty() {
            block.reserve(256);
            block.resize(BLOCK_HEADER_BYTES, 0);
        }
        outcome.write(block);
        if block.len() > BLOCK_BYTES_MAX {
            self.deliver_to(caller);
        }
    }

    /// Puts the blocks into the mailbox. The callers are woken later, once for all shards.
    pub fn deliver(mut self) {
        (0..CALLERS).for_each(|caller| self.deliver_to(caller));
    }

    fn deliver_to(&mut self, caller: usize) {
        let mut block = std::mem::take(&mut self.blocks[caller]);
        if let Some((header, outcomes)) = block.split_at_mut_checked(BLOCK_HEADER_BYTES) {
            header[..2].copy_from_slice(&self.shard.to_le_bytes());
            header[2..].copy_from_slice(&(outcomes.len() as u32).to_le_bytes());
            self.mailbox.replies[caller].add([block]);
        }
    }
}
