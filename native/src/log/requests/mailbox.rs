//! The queues between the callers' threads and the shard worker. One mailbox serves all shards of a store, so that the
//! requests of one event loop turn need a single wake-up. The callers limit their pending requests, which bounds the
//! queues in both directions. During a loan, the borrowers take the place of the worker (rule G11).
//!
//! ```text
//! block of replies: shard u16, length u32, outcomes      with the request ids of the caller as their numbers
//! ```

use super::ReadWait;
use crate::queue::Queue;
use crate::state_machine::Outcome;
use crate::sync::Mutex;
use std::collections::BTreeMap;

/// The number of threads that send requests: the application's thread, and the worker that serves Redis clients.
pub const CALLERS: usize = 2;

const BLOCK_HEADER_BYTES: usize = 6;
/// A reply buffer is delivered once it exceeds this size, so that it fits its length field and a Node.js Buffer.
const BLOCK_BYTES_MAX: usize = 1024 * 1024;

/// A batch of requests from one caller.
#[derive(Debug)]
pub struct Submission {
    /// The number of the shard.
    pub shard: u16,
    /// The number of the calling thread, below [`CALLERS`].
    pub caller: usize,
    /// The caller's id for the first request. The following requests have consecutive ids.
    pub first_id: u64,
    /// The number of requests.
    pub count: u64,
    /// The requests, each as length-prefixed RESP.
    pub requests: Vec<u8>,
    /// Whether the requests keep waiting after their deadline (rule X8).
    pub is_patient: bool,
}

/// A message from a caller to the shard worker.
#[derive(Debug)]
pub enum Call {
    /// Requests for the log.
    Write(Submission),
    /// Reads waiting for permission to run under the read lease.
    Read(ReadWait),
}

/// The queues between a store's shard worker and the threads that send it requests or write its logs to disk.
#[derive(Default)]
pub struct Mailbox {
    /// Calls for the shard worker.
    pub requests: Queue<Call>,
    /// Notifies the shard worker that the disk thread has completed writes. Each `LogQueue` says which ones.
    pub finished_writes: Queue<()>,
    /// One queue of encoded reply batches for each requesting thread.
    pub replies: [Queue<Vec<u8>>; CALLERS],
    /// By shard and caller: the id up to which the caller has timed out its requests itself, except for patient ones. They
    /// must not be sent anymore. A message could arrive too late for that (rule W4).
    pub given_up: Mutex<BTreeMap<(u16, usize), u64>>,
}

/// Collects one shard's replies in a separate buffer for each requesting thread.
pub struct Replies<'a> {
    mailbox: &'a Mailbox,
    shard: u16,
    blocks: [Vec<u8>; CALLERS],
}

impl<'a> Replies<'a> {
    /// Creates empty buffers.
    pub fn new(mailbox: &'a Mailbox, shard: u16) -> Replies<'a> {
        let blocks = Default::default();
        Replies {
            mailbox,
            shard,
            blocks,
        }
    }

    /// Buffers an outcome for the thread `caller`.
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

    /// Queues the buffered replies for the threads that sent the requests. They are woken later, once for all shards.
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
