//! The log's interface to the state machine. The binding implements it, because slow entries need a thread.

use super::{EntryId, Fault, Index};
use crate::keyspace::registry::Registered;
use crate::state_machine::{Outcomes, SessionId};
use std::sync::Arc;

/// What a leader must write into its next entry to enforce the memory limit (rule D4).
#[derive(Clone, Debug, Default)]
pub struct Room {
    /// The bytes that requests may add: this shard's share of the free memory and of the margin above the limit.
    pub bytes: u64,
    /// Whether all peers must reject requests that need more memory.
    pub is_full: bool,
    /// The encoded request that evicts keys, if any must be evicted.
    pub eviction: Option<Vec<u8>>,
    /// Whether more keys must be evicted after this entry's, even if no further request arrives.
    pub needs_more: bool,
    /// Whether the entry carries no client requests, because earlier ones have added more than the shards have evicted.
    pub holds_requests: bool,
}

/// The state of one shard. Every error is fatal to the store.
pub trait Machine {
    /// Whether a received payload is invalid in every release. If so, the connection it arrived on is closed.
    fn is_malformed(&self, payload: &[u8]) -> bool;

    /// Called before the entry `first` is applied, if it is the first one of its term or the first since the start.
    /// `data` is its content.
    fn begin_term(&mut self, first: EntryId, data: &[u8]) -> Result<(), Fault>;

    /// Applies the next entry, and returns the results of its requests from `own`, this process's client session.
    /// Without a payload, only the applied index advances. Returns `None` if execution continues on another thread; the driver
    /// or a borrower then calls [`ShardLog::collect_entry`](super::ShardLog::collect_entry). `commit` is the commit index.
    fn apply(
        &mut self,
        index: Index,
        commit: Index,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
    ) -> Result<Option<Outcomes>, Fault>;

    /// Returns the results of the entry that another thread was executing, once it has finished.
    fn collect(&mut self) -> Result<Option<Outcomes>, Fault>;

    /// Marks the keys that an entry can change as dirty, so that this follower does not serve them under its read lease
    /// until the entry is applied (rule F3).
    fn mark_dirty(&mut self, index: Index, payload: &[u8]) -> Result<(), Fault>;

    /// The keyspace, through which the log reaches the commit page (rule F9). `None` in tests of Raft alone.
    fn registered(&self) -> Option<Arc<Registered>>;

    /// Receives the time on the group clock from a heartbeat, for replies such as that of `TTL`.
    fn hear_time(&self, group_ms: i64);

    /// Checks the memory limit. Returns `None` if there is none.
    fn room(&mut self) -> Result<Option<Room>, Fault>;

    /// Returns when the next key expires on the group clock (the monotonic time recorded in the log).
    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault>;

    /// Returns the cached results of `session`'s requests from `first_seq` on. Used when a snapshot has replaced the
    /// entries after `seen`, so this process never executes those requests itself.
    fn remembered(&self, session: SessionId, first_seq: u64, seen: Index) -> Result<Outcomes, Fault>;
}
