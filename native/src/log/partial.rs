//! Partial replication (the `copies` option), in which a process may not host a shard. `requests/own/partial.rs`
//! handles the requests of such a non-host. The driver does the rest through two general mechanisms:
//!
//! - With [`Condition::ReportsEntries`], it sees all `propose` frames, and so learns the non-hosts' sessions (rule H3).
//!   The log also pauses after each entry, because a write's events must be sent before its reply (rule H9).
//! - It sets [`Supply::Nothing`](super::Supply) for a follower that does not want the log (rule H1), and
//!   [`Supply::Snapshot`](super::Supply) for one that wants it again after it has dropped its data (rule H7).

use super::{Condition, Fault, Machine, Ms, ShardLog};

impl<M: Machine> ShardLog<M> {
    /// Called when this process starts or stops hosting the shard. A host gets its requests' results by applying the
    /// log, and a non-host gets them from the leader (rule H3).
    pub fn set_non_host(&mut self, now: Ms, is_non_host: bool) -> Result<(), Fault> {
        self.require_rest()?;
        self.own
            .set_non_host(now, is_non_host, self.entries.applied(), &self.machine)
    }
}

/// Whether the log accepts entries and commit indexes from the leader, as it always does under full replication. A
/// process that has dropped the shard could not apply them, so its log is frozen until a snapshot is loaded (rule H7).
#[inline]
pub(super) fn follows_leader<M>(log: &ShardLog<M>) -> bool {
    !log.conditions.has(Condition::Dropped)
}
