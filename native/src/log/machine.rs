//! The log's interface to the state machine. The binding implements it, because slow entries need a thread.

use super::{Fault, Index, Mark};
use crate::replica::{Outcomes, SessionId};
use std::sync::Arc;

/// What a leader must write into its next entry to enforce the memory limit (rule D4).
#[derive(Clone, Debug, Default)]
pub struct Room {
    /// The bytes that requests may add: the free memory and the margin.
    pub bytes: u64,
    /// Whether all peers must reject requests that need more memory.
    pub is_full: bool,
    /// The session run that evicts keys, if that is necessary.
    pub eviction: Option<Vec<u8>>,
    /// Whether further keys must be evicted before any request.
    pub needs_more: bool,
}

/// The state of one shard. Each error faults the store.
pub trait Machine {
    /// Whether a received payload is invalid in every release. If so, the connection it arrived on is closed.
    fn is_malformed(&self, payload: &[u8]) -> bool;

    /// Called before the entry `first` is applied, if it is the first one of its term or the first since the start.
    /// `data` is its content.
    fn begin_term(&mut self, first: Mark, data: &[u8]) -> Result<(), Fault>;

    /// Applies the next entry, and returns the outcomes for session `own`. Without a payload, only the applied index
    /// advances. Returns `None` if execution continues on another thread; the host then calls
    /// [`ShardLog::finish_entry`](super::ShardLog::finish_entry).
    fn apply(
        &mut self,
        index: Index,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
    ) -> Result<Option<Outcomes>, Fault>;

    /// Marks the keys that an entry can change, so that the read lease does not serve them until the entry is applied
    /// (rule F3).
    fn mark(&mut self, index: Index, payload: &[u8]) -> Result<(), Fault>;

    /// Checks the memory limit. Returns `None` if there is none.
    fn room(&mut self) -> Result<Option<Room>, Fault>;

    /// Returns when the next key expires by the group clock.
    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault>;

    /// Returns the cached outcomes of `session` from `first_seq` on. They stand in for the entries after `seen`, which
    /// a snapshot has replaced.
    fn remembered(&self, session: SessionId, first_seq: u64, seen: Index) -> Result<Outcomes, Fault>;
}
