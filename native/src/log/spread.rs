//! The log with the option `copies`, where a process can lack a shard. `requests/own/spread.rs` has the requests of such
//! a guest. The host does the rest through two general means of the log:
//!
//! - With [`Condition::ReportsEntries`] it sees all `propose` frames, and so learns the sessions of guests (rule H3).
//!   The log also pauses after each entry, because the events of a write must be on their way before its reply (rule H9).
//! - It sets [`Supply::Nothing`](super::Supply) for a follower that does not want the log (rule H1), and
//!   [`Supply::Snapshot`](super::Supply) for one that wants it again after it has dropped its data (rule H7).

use super::{Condition, Fault, Machine, Ms, ShardLog};

impl<M: Machine> ShardLog<M> {
    /// Changes the source of the outcomes when this process gains or loses the shard (rule H3).
    pub fn set_guest(&mut self, now: Ms, is_guest: bool) -> Result<(), Fault> {
        self.require_rest()?;
        self.own
            .set_guest(now, is_guest, self.entries.applied(), &self.machine)
    }
}

/// Whether the log takes entries and commit indexes from the leader, as it always does by default. A process that has
/// dropped the shard could not apply them, so its log stands still until a snapshot is loaded (rule H7).
#[inline]
pub(super) fn follows_leader<M>(log: &ShardLog<M>) -> bool {
    !log.conditions.has(Condition::Dropped)
}
