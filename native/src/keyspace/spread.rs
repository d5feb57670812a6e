//! The keyspace of a shard in a cluster with spread data, in which each process holds other shards.
//!
//! The leader of a shard checks the memory limit for all copies. With full copies it can compare the memory of its
//! whole process, because that is the same on every peer. With spread data the result would depend on which process
//! leads, and a shard that moves in would evict the keys of others. So each shard has a fixed part of the limit.

use super::{Db, Keyspace};
use crate::status::Status;

const SHARD_IS_FULL: &str = "The shard of the key has used its part of the limit, although the process may have free \
                             memory. Raise maxmemory, add members, or spread the keys over more hash tags.";

impl Keyspace {
    /// Limits this keyspace to one of `parts` equal parts of the memory limit, whatever the other shards use.
    /// Each peer must call it before the first entry, because [`Keyspace::is_spread`] changes replies.
    pub fn divide_limit(&self, parts: usize) {
        self.budget.divide(parts.max(1));
    }

    /// Whether [`Keyspace::divide_limit`] was called.
    pub fn is_spread(&self) -> bool {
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
        match self.is_spread() {
            true => Status::Owned(format!("{} {SHARD_IS_FULL}", refusal.text())),
            false => refusal,
        }
    }
}

impl Db<'_> {
    /// See [`Keyspace::is_spread`].
    pub fn is_spread(&self) -> bool {
        self.keyspace.is_spread()
    }

    /// See [`Keyspace::explain_limit`].
    pub fn explain_limit(&self, refusal: Status) -> Status {
        self.keyspace.explain_limit(refusal)
    }
}
