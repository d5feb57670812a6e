//! Partial replication (the `copies` option), in which a process may not host a shard. `requests/own/spread.rs` handles
//! the requests of such a process, which the code calls a guest. The host does the rest through two general mechanisms:
//!
//! - With [`Condition::ReportsEntries`], it sees all `propose` frames, and so learns the guests' sessions (rule H3).
//!   The log also pauses after each entry, because a write's events must be sent before its reply (rule H9).
//! - It sets [`Supply::Nothing`](super::Supply) for a follower that does not want the log (rule H1), and
//!   [`Supply::Snapshot`](super::Supply) for one that wants it again after it has dropped its data (rule H7).

use super::{Condition, Fault, Machine, Ms, ShardLog};

impl<M: Machine> ShardLog<M> {
    /// Switches the source of outcomes when this process starts or stops hosting the shard (rule H3).
    pub fn set_guest(&mut self, now: Ms, is_guest: bool) -> Result<(), Fault> {
        self.require_rest()?;
        self.own
            .set_guest(now, is_guest, self.entries.applied(), &self.machine)
    }
}

/// Whether the log accepts entries and commit indexes from the leader, as it always does under full replication. A
/// process that has dropped the shard could not apply them, so its log is frozen until a snapshot is loaded (rule H7).
#[inline]
pub(super) fn follows_leader<M>(log: &ShardLog<M>) -> bool {
    !log.conditions.has(Condition::Dropped)
}
