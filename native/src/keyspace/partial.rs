//! The keyspace of a shard in a cluster with partial replication, in which each process hosts different shards.
//!
//! The leader of a shard checks the memory limit for all copies. With full copies it can compare the memory of its
//! whole process, because that is the same on every peer. With partial replication the result would depend on which process
//! leads, and a shard that moves in would evict the keys of others. So each shard has a fixed share of the limit.

use super::{Db, Keyspace};
use crate::status::Status;

const SHARD_IS_FULL: &str = "This key's shard has used up its share of the limit, although the process may have free \
                             memory. Raise maxmemory, add members, or spread the keys over more hash tags.";

impl Keyspace {
    /// Limits this keyspace to one of `parts` equal parts of the memory limit, whatever the other shards use.
    /// Each peer must call it before the first entry, because [`Keyspace::is_partial_mode`] changes replies.
    pub fn divide_limit(&self, parts: usize) {
        self.budget.divide(parts.max(1));
    }

    /// Whether [`Keyspace::divide_limit`] was called.
    pub fn is_partial_mode(&self) -> bool {
        self.budget.is_divided()
    }

    /// Whether all expired keys and fields are removed. Also false if a segment is locked.
    pub(super) fn is_swept(&self) -> bool {
        let now = self.now_ms();
        self.segments.iter().all(|segment| {
            let stripe = segment.0.try_lock();
            stripe.is_some_and(|stripe| {
                stripe
                    .iter()
                    .all(|(_, table)| table.next_due().is_none_or(|at| at > now))
            })
        })
    }

    /// Adds the reason to an `OOM` error. The text of Redis alone would mislead, because `INFO` shows free memory.
    pub fn explain_limit(&self, refusal: Status) -> Status {
        match self.is_partial_mode() {
            true => Status::Owned(format!("{} {SHARD_IS_FULL}", refusal.text())),
            false => refusal,
        }
    }
}

impl Db<'_> {
    /// See [`Keyspace::is_partial_mode`].
    pub fn is_partial_mode(&self) -> bool {
        self.keyspace.is_partial_mode()
    }

    /// See [`Keyspace::explain_limit`].
    pub fn explain_limit(&self, refusal: Status) -> Status {
        self.keyspace.explain_limit(refusal)
    }
}
