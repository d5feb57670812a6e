//! The queues between the threads of callers and the shard worker. One mailbox serves all shards of a store, so that
//! the requests of a turn need one wake-up. The callers limit their pending requests, and so both directions.
//!
//! ```text
//! block of replies: shard u16, length u32, outcomes      with the request ids of the caller as their numbers
//! ```

use super::ReadWait;
use crate::queue::Queue;
use crate::replica::Outcome;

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

/// The queues of one store.
#[derive(Default)]
pub struct Mailbox {
    /// For the shard worker.
    pub requests: Queue<Call>,
    /// Also for the shard worker: the disk thread has finished writes. Each `LogQueue` says which ones.
    pub finished_writes: Queue<()>,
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
