//! What the shard worker publishes for reads under a read lease (rules F3, F4 and F7). None of these functions
//! needs the lock of the state machine, so they also work while a long entry is executed.

use super::runtime::guard::Refused;
use super::state_machine::{NS_PER_MS, registered};
use crate::keyspace::ReadProof;
use napi_derive::napi;

/// Sets the end of the read lease in milliseconds of the lease clock, 0 for none. All threads see it at once.
#[napi(catch_unwind)]
pub fn machine_set_read_lease(id: u32, until_ms: f64) -> Result<(), Refused> {
    let until_ns = (until_ms * NS_PER_MS) as u64;
    registered(id)?.machine.set_read_lease_until(until_ns);
    Ok(())
}

/// Marks all keys dirty up to `index`, and forgets the dirty keys of later entries.
#[napi(catch_unwind)]
pub fn machine_restart_dirty_keys(id: u32, index: f64) -> Result<(), Refused> {
    registered(id)?.machine.dirty_keys().restart(index as u64);
    Ok(())
}

/// Whether a read has needed a read lease since the last call.
#[napi(catch_unwind)]
pub fn machine_take_demand(id: u32) -> Result<bool, Refused> {
    Ok(registered(id)?.machine.take_demand())
}

/// The linearizable reads of one shard in this process, by the reason why they could use its memory.
#[napi(object)]
pub struct ReadCounts {
    /// This process was the leader, and held its lease.
    pub leader_lease: f64,
    /// This process was a follower, and held a read lease.
    pub read_lease: f64,
    /// This process was a standby, and read through a commit page. Missing for a process whose release has none.
    pub commit_page: Option<f64>,
    /// The read had waited for a write in flight, or for a round trip to the leader or from the leader to a majority.
    pub barrier: f64,
}

/// Returns the number of linearizable reads since the state machine was created.
#[napi(catch_unwind, ts_return_type = "Required<ReadCounts>")]
pub fn machine_reads(id: u32) -> Result<ReadCounts, Refused> {
    let registered = registered(id)?;
    let count = |proof| registered.machine.reads(proof) as f64;
    Ok(ReadCounts {
        leader_lease: count(ReadProof::LeaderLease),
        read_lease: count(ReadProof::ReadLease),
        commit_page: Some(count(ReadProof::CommitPage)),
        barrier: count(ReadProof::Barrier),
    })
}
