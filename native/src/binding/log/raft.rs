//! The commands that the Raft core gives to the log of one shard. `requests.rs` has those of the shard's host.
//!
//! The log owns the entries, follower progress, and the durable, commit and applied indexes. The core owns term, vote,
//! role, membership and leases, and drives the log.

use super::super::runtime::guard::{Refused, finalize};
use super::super::state_machine::FAULTED;
use super::copied;
use super::state::{Shard, Shared, closed};
use crate::lazy_free::drop_lazily;
use crate::log::{
    Conditions, Entries, Entry, EntryId, EntryKind, Fault, HardState, Leader, MemberId, Progress, Supply,
    Voters,
};
use crate::state_machine::MalformedPayload;
use napi::Env;
use napi::bindgen_prelude::{BufferSlice, Float64Array};
use napi_derive::napi;
use std::collections::VecDeque;

finalize!(ShardLog);

/// The log of one shard. No method sends or applies anything: that happens when the driver next advances the logs.
///
/// An invariant violation throws the code `FAULTED`, or `LOST_STATE` if a majority has lost a committed entry (rule P4).
/// Malformed bytes of a peer throw the code `PROTOCOL`.
#[napi(custom_finalize)]
pub struct ShardLog {
    shared: Shared,
    shard: u16,
}

/// A copy of an entry, with its kind as a numeric code.
#[napi(object, js_name = "NativeEntry", object_from_js = false)]
pub struct LogEntry<'env> {
    /// The position in the log.
    pub index: f64,
    /// The term of the leader that has created it.
    pub term: f64,
    /// The number of its [`EntryKind`].
    pub kind: u32,
    /// A payload or a configuration.
    pub data: BufferSlice<'env>,
}

/// See [`crate::log::ConfigurationChange`].
#[napi(object, object_from_js = false)]
pub struct ConfigurationChange<'env> {
    /// The index of the new entry, or of the first removed one.
    pub index: f64,
    /// Missing for a truncation.
    pub data: Option<BufferSlice<'env>>,
}

impl<'env> LogEntry<'env> {
    pub(in crate::binding) fn new(
        env: &Env,
        entry_id: EntryId,
        kind: EntryKind,
        data: &[u8],
    ) -> Result<LogEntry<'env>, Refused> {
        Ok(LogEntry {
            index: entry_id.index as f64,
            term: entry_id.term as f64,
            kind: kind as u32,
            data: copied(env, data)?,
        })
    }
}

pub(super) fn malformed(MalformedPayload { offset, expected }: MalformedPayload) -> Refused {
    Refused::new(
        "PROTOCOL",
        format!("a malformed frame: expected {expected} at offset {offset}"),
    )
}

pub fn entry_id(index: f64, term: f64) -> EntryId {
    let (index, term) = (index as u64, term as u64);
    EntryId { index, term }
}

pub fn kind_of(code: u32) -> Result<EntryKind, Refused> {
    EntryKind::from_code(code as u8)
        .ok_or_else(|| Refused::new(FAULTED, format!("{code} is no kind of entry")))
}

pub(super) fn integers(numbers: Vec<f64>) -> Vec<u64> {
    numbers.into_iter().map(|number| number as u64).collect()
}

impl ShardLog {
    pub(super) fn new(shared: Shared, shard: u16) -> ShardLog {
        ShardLog { shared, shard }
    }

    /// Runs a query.
    pub(super) fn read<T>(&self, query: impl FnOnce(&Shard) -> T) -> Result<T, Refused> {
        self.shared
            .with(|state| state.logs.shard(self.shard).map(query).ok_or_else(closed))
    }

    /// Runs a command. The next `advance` does what follows from it.
    pub(super) fn run<T>(&self, command: impl FnOnce(&mut Shard) -> T) -> Result<T, Refused> {
        self.shared
            .with(|state| state.logs.shard_mut(self.shard).map(command).ok_or_else(closed))
    }

    /// Runs a command that can fail.
    pub(super) fn attempt<T>(
        &self,
        command: impl FnOnce(&mut Shard) -> Result<T, Fault>,
    ) -> Result<T, Refused> {
        Ok(self.run(command)??)
    }

    fn as_leader<T>(&self, command: impl FnOnce(&mut Leader, &Entries) -> T) -> Result<T, Refused> {
        let result = self.run(|log| log.leader.as_mut().map(|leader| command(leader, &log.entries)))?;
        result.ok_or_else(|| Refused::new(FAULTED, "only a leader has followers".to_string()))
    }

    /// Does nothing if the process is no follower, such as a replica that has disconnected.
    pub(super) fn for_follower(
        &self,
        id: f64,
        command: impl FnOnce(&mut Progress, &Entries),
    ) -> Result<(), Refused> {
        self.as_leader(|leader, entries| {
            if let Some(progress) = leader.follower_mut(id as MemberId) {
                command(progress, entries);
            }
        })
    }

    /// Frees the removed entries on another thread, because there can be millions.
    fn shorten(
        &self,
        remove: impl FnOnce(&mut Entries) -> Result<VecDeque<Entry>, Fault>,
    ) -> Result<(), Refused> {
        self.attempt(|log| {
            let before = log.entries.memory_bytes();
            let removed = remove(&mut log.entries)?;
            drop_lazily(removed, (before - log.entries.memory_bytes()) as usize);
            Ok(())
        })
    }
}

#[napi]
impl ShardLog {
    #[napi(catch_unwind)]
    pub fn set_conditions(&self, bits: u32) -> Result<(), Refused> {
        self.run(|log| log.conditions = Conditions(bits))
    }

    /// Becomes a follower that accepts `append` messages from `leader` in `term`, or from nobody if `leader` is 0.
    #[napi(catch_unwind)]
    pub fn follow(&self, term: f64, leader: f64) -> Result<(), Refused> {
        self.attempt(|log| log.follow(term as u64, leader as u64))
    }

    /// Leads the current term. Nothing commits before `barrier_until` (rule E7), or before `set_members`.
    #[napi(catch_unwind)]
    pub fn lead(&self, barrier_until: f64) -> Result<(), Refused> {
        self.run(|log| log.lead(barrier_until))
    }

    /// Adds an entry of the current term, and returns its index. It does not commit within this call.
    #[napi(catch_unwind)]
    pub fn append(&self, now: f64, kind: u32, data: &[u8]) -> Result<f64, Refused> {
        let kind = kind_of(kind)?;
        self.run(|log| log.append(now, kind, data) as f64)
    }

    /// Whether this process leads, and may append requests of this size (rules R8 and E9).
    #[napi(catch_unwind)]
    pub fn accepts(&self, bytes: u32) -> Result<bool, Refused> {
        self.read(|log| log.accepts(bytes as usize))
    }

    /// Returns null unless the entry is in memory. The one that was applied last, or is being applied, always is.
    #[napi(catch_unwind)]
    pub fn entry<'env>(&self, env: &'env Env, index: f64) -> Result<Option<LogEntry<'env>>, Refused> {
        let copy =
            |entry: &Entry| LogEntry::new(env, entry_id(index, entry.term as f64), entry.kind, &entry.data);
        self.read(|log| log.entry(index as u64).map(copy).transpose())?
    }

    #[napi(catch_unwind)]
    pub fn term_at(&self, index: f64) -> Result<Option<f64>, Refused> {
        self.read(|log| log.entries.term(index as u64).map(|term| term as f64))
    }

    /// Returns the size of all entries after `index`. It is an estimate if that entry is only on disk (rule R11).
    #[napi(catch_unwind)]
    pub fn bytes_after(&self, index: f64) -> Result<f64, Refused> {
        self.read(|log| log.entries.bytes_after(index as u64) as f64)
    }

    /// Returns how far to compact the log so that the remaining entries up to `index` total at most `bytes`.
    #[napi(catch_unwind)]
    pub fn lowest_index_within(&self, index: f64, bytes: f64) -> Result<f64, Refused> {
        self.read(|log| log.entries.lowest_index_within(index as u64, bytes as u64) as f64)
    }

    /// Returns the configurations appended since the last call. An item without `data` is a truncation (rule C1).
    #[napi(catch_unwind)]
    pub fn take_configurations<'env>(
        &self,
        env: &'env Env,
    ) -> Result<Vec<ConfigurationChange<'env>>, Refused> {
        let changes = self.run(|log| std::mem::take(&mut log.entries.configuration_changes))?;
        let copies = changes.into_iter().map(|change| {
            let (index, data) = (
                change.index as f64,
                change.data.map(|data| copied(env, &data)).transpose()?,
            );
            Ok(ConfigurationChange { index, data })
        });
        copies.collect()
    }

    /// Queues the term and vote for the disk, after all existing entries and before all later ones. They are durable
    /// once `Field.finishedWrite` reaches the returned sequence number, and the log then notifies the driver.
    #[napi(catch_unwind)]
    pub fn store_hard_state(&self, term: f64, vote: f64) -> Result<f64, Refused> {
        let (term, vote) = (term as u64, vote as u64);
        self.run(|log| log.store_hard_state(HardState { term, vote }) as f64)
    }

    /// Returns the slowest recent disk write latency, or the age of the oldest in-flight write if that is longer.
    #[napi(catch_unwind)]
    pub fn write_latency_ms(&self, now: f64) -> Result<f64, Refused> {
        self.read(|log| log.storing.latency_ms(now))
    }

    /// P4: throws if this entry of the leader contradicts the committed part of the log.
    #[napi(catch_unwind)]
    pub fn check_committed(&self, index: f64, term: f64) -> Result<(), Refused> {
        Ok(self.read(|log| log.entries.check_committed(entry_id(index, term)))??)
    }

    #[napi(catch_unwind)]
    pub fn compact(&self, index: f64) -> Result<(), Refused> {
        self.shorten(|entries| entries.compact(index as u64))
    }

    /// Restarts the log after an installed snapshot (rule S3). Keeps later entries if the one at `index` has `term`.
    #[napi(catch_unwind)]
    pub fn restore(&self, index: f64, term: f64) -> Result<(), Refused> {
        self.shorten(|entries| entries.restore(entry_id(index, term)))
    }

    /// Checks an `append` or `appendReply`, and changes nothing. Returns its configurations, and its entries of an
    /// unknown cluster version. Throws an error with the code `PROTOCOL` if it is malformed.
    #[napi(catch_unwind)]
    pub fn inspect<'env>(&self, env: &'env Env, body: &[u8]) -> Result<Vec<LogEntry<'env>>, Refused> {
        self.read(|log| {
            let (_, message) = log.parse(body).map_err(malformed)?;
            let entries = log.entries_for_driver(&message);
            entries
                .map(|entry| LogEntry::new(env, entry.entry_id, entry.kind, entry.data))
                .collect()
        })?
    }

    /// Handles an `append` of the current leader, or on the leader an `appendReply` of the current term.
    #[napi(catch_unwind)]
    pub fn receive(&self, now: f64, body: &[u8]) -> Result<(), Refused> {
        self.attempt(|log| {
            let (envelope, message) = log.parse(body).map_err(malformed)?;
            log.receive_message(now, envelope, &message)
        })
    }

    /// Follows the commit index and the clocks in a heartbeat of the current leader.
    #[napi(catch_unwind)]
    pub fn heartbeat(&self, now: f64, commit: f64, time: &[u8]) -> Result<(), Refused> {
        self.attempt(|log| log.receive_heartbeat(now, commit as u64, time))
    }

    #[napi(catch_unwind)]
    pub fn forget_reported_commit(&self) -> Result<(), Refused> {
        self.run(|log| log.heard.commit = 0)
    }

    /// Sets the version of the command semantics to stamp on new entries (rule V1).
    #[napi(catch_unwind)]
    pub fn set_version(&self, version: u32) -> Result<(), Refused> {
        self.run(|log| log.proposing.version = version as u16)
    }

    /// Sets the voters and the followers of a leader. `fields` receives each `FollowerField` of each follower.
    #[napi(catch_unwind)]
    pub fn set_members(
        &self,
        now: f64,
        voters: Vec<f64>,
        outgoing: Vec<f64>,
        followers: Vec<f64>,
        fields: Float64Array,
    ) -> Result<(), Refused> {
        self.shared.with(|state| {
            state.views.get_mut(&self.shard).ok_or_else(closed)?.followers = Some(fields);
            Ok(())
        })?;
        let (current, outgoing, followers) = (integers(voters), integers(outgoing), integers(followers));
        self.as_leader(|leader, entries| {
            leader.set_members(now, entries, Voters { current, outgoing }, &followers)
        })
    }

    /// F2: nothing commits until these processes have acknowledged it.
    #[napi(catch_unwind)]
    pub fn set_leaseholders(&self, leaseholders: Vec<f64>) -> Result<(), Refused> {
        self.as_leader(|leader, _| leader.leaseholders = integers(leaseholders))
    }

    /// R5: returns the index that a quorum has on disk.
    #[napi(catch_unwind)]
    pub fn quorum_index(&self) -> Result<f64, Refused> {
        self.as_leader(|leader, entries| leader.quorum_index(entries) as f64)
    }

    /// Retries a commit that was waiting for a lease to expire, and probes followers that have left entries
    /// unacknowledged for more than `timeout_ms` (rule R3).
    #[napi(catch_unwind)]
    pub fn tick(&self, now: f64, timeout_ms: f64) -> Result<(), Refused> {
        self.attempt(|log| {
            if let Some(leader) = &mut log.leader {
                leader.check_timeouts(now, timeout_ms);
            }
            log.commit(now)
        })
    }

    /// Returns the followers that have come to need a snapshot since the last call.
    #[napi(catch_unwind)]
    pub fn take_snapshots(&self) -> Result<Vec<f64>, Refused> {
        self.as_leader(|leader, _| leader.snapshots.drain(..).map(|id| id as f64).collect())
    }

    #[napi(catch_unwind)]
    pub fn set_supply(&self, id: f64, supply: u32) -> Result<(), Refused> {
        let supplies = [
            Supply::Nothing,
            Supply::Entries,
            Supply::Snapshot,
            Supply::Applied,
        ];
        let found = supplies.into_iter().find(|&known| known as u32 == supply);
        self.for_follower(id, |progress, _| {
            progress.set_supply(found.expect("a known supply"))
        })
    }

    /// Notes that a caller on follower `id` is waiting for `index`, so its commit is announced without delay (rule R10).
    #[napi(catch_unwind)]
    pub fn awaits(&self, id: f64, index: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, _| progress.awaits(index as u64))
    }

    #[napi(catch_unwind)]
    pub fn set_connected(&self, now: f64, id: f64, is_connected: bool) -> Result<(), Refused> {
        self.for_follower(id, |progress, _| match is_connected {
            true => progress.connected(now),
            false => progress.disconnected(now),
        })
    }

    /// Records that the snapshot at `index` was sent. No other snapshot is requested before `replying_until`, unless the
    /// follower replies.
    #[napi(catch_unwind)]
    pub fn snapshot_sent(&self, now: f64, id: f64, index: f64, replying_until: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, _| {
            progress.snapshot_sent(now, index as u64, replying_until)
        })
    }

    #[napi(catch_unwind)]
    pub fn snapshot_failed(&self, id: f64, retry_at: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, _| progress.snapshot_failed(retry_at))
    }

    /// The follower has all entries up to `index` on its disk.
    #[napi(catch_unwind)]
    pub fn snapshot_replied(&self, now: f64, id: f64, index: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, entries| {
            progress.accepted(now, entries, index as u64)
        })
    }

    #[napi(catch_unwind)]
    pub fn commit_all(&self) -> Result<(), Refused> {
        self.attempt(|log| log.entries.commit_to(log.entries.last_index()))
    }

    /// Puts a follower back into the probe state, starting from the end of the log.
    #[napi(catch_unwind)]
    pub fn probe_end(&self, now: f64, id: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, entries| {
            progress.probe(entries.last_index() + 1, now)
        })
    }
}
