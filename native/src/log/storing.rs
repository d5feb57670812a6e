//! The log's disk requests, and the tracking of their completion. [`crate::disk`] executes the requests.
//!
//! Entries, terms and votes enter a single queue as they change, so the disk stores them in that order. An entry
//! therefore never reaches the disk before its term.

use super::{Condition, EntryId, EntryKind, Index, LogQueue, Machine, MemberId, Ms, ShardLog, Term};
use std::collections::VecDeque;
use std::sync::Arc;

/// The factor by which the measured write latency decreases with each faster write.
const LATENCY_DECAY: f64 = 0.9;
/// Caps the measured disk write latency, which would otherwise include all the time that the thread was suspended.
const LATENCY_MS_MAX: Ms = 3_000.0;
/// Approximate memory of a queued record besides its data.
const RECORD_BYTES: u64 = 64;

/// Raft's persistent term and vote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    /// The current term.
    pub term: Term,
    /// The candidate that this process has voted for, or 0.
    pub vote: MemberId,
}

/// An entry on its way to or from the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredEntry {
    /// The entry's index and term.
    pub entry_id: EntryId,
    /// What `data` contains.
    pub kind: EntryKind,
    /// Shared with the log in memory.
    pub data: Arc<[u8]>,
}

/// A change of the Raft state that has to become durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Replaces all entries from its index on (rule R1).
    Entry(StoredEntry),
    /// Replaces the term and the vote.
    HardState(HardState),
}

impl Record {
    /// The size that counts towards the queue's limit.
    pub fn bytes(&self) -> u64 {
        match self {
            Record::Entry(entry) => RECORD_BYTES + entry.data.len() as u64,
            Record::HardState(_) => RECORD_BYTES,
        }
    }

    /// Whether the record is synced before it is acknowledged, even with `everysec` (rule P1). A power failure may lose
    /// commands, but never a vote, the start of a term or a membership change. For example, a peer that forgot its vote
    /// could help elect a second leader in the same term.
    pub fn needs_sync(&self) -> bool {
        !matches!(self, Record::Entry(entry) if entry.kind == EntryKind::Normal)
    }
}

/// A request to the disk thread. The log itself only queues `Append`; the shard driver queues the other kinds.
#[derive(Debug)]
pub enum DiskRequest {
    /// The driver has validated the log's contents, so the files may be modified from now on.
    Start {
        /// Whether the snapshot that the log refers to exists.
        has_snapshot: bool,
    },
    /// Stores a record.
    Append(Record),
    /// Stores the index and term of a durable snapshot.
    SetBase(EntryId),
    /// Removes the files that have only entries up to this index. `Index::MAX` includes the newest file.
    Compact(Index),
    /// Notifies the driver once all earlier requests have completed.
    Report,
    /// Syncs and closes the files.
    Close,
}

/// The queue from a log to its disk.
pub type DiskQueue = LogQueue<DiskRequest>;

impl DiskQueue {
    /// Adds a record, and returns the sequence number of its request.
    pub fn add_record(&self, record: Record) -> u64 {
        let bytes = record.bytes();
        self.add(DiskRequest::Append(record), bytes)
    }
}

/// The progress of the disk, as of the last `ShardLog::step`.
#[derive(Debug, Default)]
pub struct Storing {
    /// The sequence number of the last completed request.
    pub finished: u64,
    /// The sequence number of the request that stores the current term and vote.
    hard_state: u64,
    /// For each in-flight batch of disk requests, its last sequence number and start time. Used to measure latency.
    in_flight: VecDeque<(u64, Ms)>,
    latency_ms: Ms,
}

impl Storing {
    /// Returns the slowest recent disk write latency, or the age of the oldest in-flight write if that is longer.
    pub fn latency_ms(&self, now: Ms) -> Ms {
        let oldest_ms = self.in_flight.front().map_or(0.0, |(_, at)| now - at);
        self.latency_ms.max(oldest_ms).min(LATENCY_MS_MAX)
    }
}

impl<M: Machine> ShardLog<M> {
    /// Queues the term and the vote. They are durable when [`Storing::finished`] reaches the returned number, and the
    /// log then reports to the driver.
    pub fn store_hard_state(&mut self, hard_state: HardState) -> u64 {
        let store = |queue: &DiskQueue| queue.add_record(Record::HardState(hard_state));
        self.storing.hard_state = self.entries.queue().map_or(0, store);
        self.storing.hard_state
    }

    pub(super) fn is_writing(&self) -> bool {
        !self.storing.in_flight.is_empty()
    }

    pub(super) fn has_finished_writes(&self) -> bool {
        let finished = self.entries.queue().map_or(0, DiskQueue::finished);
        finished > self.storing.finished
    }

    /// Raises the durable index to what the disk has finished.
    pub(super) fn note_finished_writes(&mut self, now: Ms) {
        let (storing, finished) = (
            &mut self.storing,
            self.entries.queue().map_or(0, DiskQueue::finished),
        );
        if finished == storing.finished {
            return;
        }
        // Notify the driver when the term and vote become durable, because it holds messages back until then. A driver
        // that is waiting for replies is also notified of every write, because the leader's own disk counts towards the
        // quorum like a follower (rule R4).
        self.has_report |= (storing.finished + 1..=finished).contains(&storing.hard_state)
            || self.conditions.has(Condition::ReportsReplies);
        storing.finished = finished;
        while let Some((_, at)) = storing.in_flight.pop_front_if(|(last, _)| *last <= finished) {
            storing.latency_ms = (now - at)
                .max(LATENCY_DECAY * storing.latency_ms)
                .min(LATENCY_MS_MAX);
        }
        self.entries.count_finished(finished);
    }

    /// Records the start time of the newly queued disk requests, to measure their latency.
    pub(super) fn note_new_writes(&mut self, now: Ms) {
        let Some(queue) = self.entries.queue() else {
            return;
        };
        let Storing {
            in_flight, finished, ..
        } = &mut self.storing;
        if queue.added() > in_flight.back().map_or(*finished, |(last, _)| *last) {
            in_flight.push_back((queue.added(), now));
        }
        self.has_report |= queue.is_full() != self.conditions.has(Condition::DiskFull);
    }
}
