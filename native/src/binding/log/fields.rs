//! The numbers that a log publishes in typed arrays. `tools/addon-types.mjs` copies the enums to TypeScript.

use super::state::Shard;
use crate::log::{Leader, Progress};
use napi::bindgen_prelude::Float64Array;

/// Offsets into the typed array in which native code publishes the log's state.
enum Field {
    BaseIndex,
    BaseTerm,
    LastIndex,
    LastTerm,
    Durable,
    Commit,
    CommitTerm,
    Applied,
    AppliedTerm,
    UncommittedBytes,
    /// Sequence number of the last completed disk request. See `store_hard_state`.
    FinishedWrite,
    /// How many changes `take_configurations` would return.
    ConfigurationChanges,
    /// On a follower: the highest index that is known to match the leader's log.
    Matched,
    /// The number of accepted `append` messages, when the newest one arrived, and the leader's clock in it.
    Appends,
    AppendAt,
    AppendSentAt,
    /// I4: the highest commit index that a leader has reported. This log may still be shorter.
    ReportedCommit,
    /// On a leader: when the commit index last advanced, and how many ids `take_snapshots` would return.
    CommittedAt,
    Snapshots,
    /// How many commit latency samples the driver has yet to collect.
    Durations,
    /// While another thread executes an entry, the session that needs its results, or 0 for none. Otherwise -1.
    Executing,
    /// 1 if applying is paused until the shard driver has inspected the state after the last applied entry.
    IsPaused,
    /// How many of this process's requests have no result yet, and when the first of them times out.
    Pending,
    Deadline,
    /// How many runs of consecutive client requests will get no reply, as after a timeout, and must be rejected.
    Abandoned,
    /// 1 if new client requests are held back, because the shard driver asked to be called before they are sent.
    HasNewRequests,
}

/// Like [`Field`], for the state that a leader keeps for each follower.
enum FollowerField {
    Match,
    State,
    LostState,
    AckedAt,
    Replies,
}

const FOLLOWER_FIELDS: usize = 5;

/// Writes each [`Field`] of `log`.
pub fn publish_log(array: &mut Float64Array, log: &Shard) {
    let slots = slots_of(array);
    for (field, value) in fields_of(log) {
        slots[field as usize] = value;
    }
}

/// Writes each [`FollowerField`] of each follower, one follower after the other.
pub fn publish_followers(array: &mut Float64Array, leader: &Leader) {
    let (rows, _) = slots_of(array).as_chunks_mut::<FOLLOWER_FIELDS>();
    for (slots, progress) in rows.iter_mut().zip(leader.followers()) {
        for (field, value) in fields_of_follower(progress) {
            slots[field as usize] = value;
        }
    }
}

fn slots_of(array: &mut Float64Array) -> &mut [f64] {
    // SAFETY: the array belongs to this thread, whose JavaScript waits for the end of this call, and is never transferred.
    unsafe { array.as_mut() }
}

#[rustfmt::skip]
fn fields_of(log: &Shard) -> [(Field, f64); 26] {
    let (entries, session, leader) = (&log.entries, &log.own.session, log.leader.as_ref());
    let term = |index| entries.term(index).unwrap_or(0) as f64;
    let of_leader = |value: fn(&Leader) -> f64| leader.map_or(0.0, value);
    [
        (Field::BaseIndex, entries.base().index as f64),
        (Field::BaseTerm, entries.base().term as f64),
        (Field::LastIndex, entries.last_index() as f64),
        (Field::LastTerm, term(entries.last_index())),
        (Field::Durable, entries.durable() as f64),
        (Field::Commit, entries.commit() as f64),
        (Field::CommitTerm, term(entries.commit())),
        (Field::Applied, entries.applied() as f64),
        (Field::AppliedTerm, term(entries.applied())),
        (Field::UncommittedBytes, entries.uncommitted_bytes() as f64),
        (Field::FinishedWrite, log.storing.finished as f64),
        (Field::ConfigurationChanges, entries.configuration_changes.len() as f64),
        (Field::Matched, log.follower.matched as f64),
        (Field::Appends, log.heard.count as f64),
        (Field::AppendAt, log.heard.at),
        (Field::AppendSentAt, log.heard.sent_at),
        (Field::ReportedCommit, log.heard.commit as f64),
        (Field::CommittedAt, of_leader(|leader| leader.committed_at)),
        (Field::Snapshots, of_leader(|leader| leader.snapshots.len() as f64)),
        (Field::Durations, log.proposing.durations.len() as f64),
        (Field::Executing, log.applying.executing().map_or(-1.0, |session| session as f64)),
        (Field::IsPaused, log.applying.is_paused().into()),
        (Field::Pending, session.pending() as f64),
        (Field::Deadline, session.deadline()),
        (Field::Abandoned, session.abandoned.len() as f64),
        (Field::HasNewRequests, log.has_new_requests.into()),
    ]
}

fn fields_of_follower(progress: &Progress) -> [(FollowerField, f64); FOLLOWER_FIELDS] {
    [
        (FollowerField::Match, progress.matched as f64),
        (FollowerField::State, (progress.state as u8).into()),
        (FollowerField::LostState, progress.has_lost_state.into()),
        (FollowerField::AckedAt, progress.acked_at),
        (FollowerField::Replies, progress.replies as f64),
    ]
}
