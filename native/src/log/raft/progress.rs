//! What a leader knows about the log of one follower (rules R2, R3 and I4).

use super::{Entries, EntryId};
use crate::log::frames::AppendReply;
use crate::log::{Index, LONG_AGO, Limits, MemberId, Ms, Reader};
use std::collections::VecDeque;

/// How the leader sends its log to a follower. `STATES` in `src/raft/progress.ts` has the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The leader is searching for the last matching entry, and sends one message at a time.
    Probe,
    /// The leader pipelines entries without waiting for acknowledgements, up to the flow control limits.
    Replicate,
    /// The driver sends a snapshot, because the next entry is compacted, or because the follower is empty and the log
    /// is larger than the data (rule S6).
    Snapshot,
}

/// What a follower may receive. The driver decides that from its connections and heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supply {
    /// The follower is not connected, is silent (rule E12), or does not want the log.
    Nothing,
    /// Entries, or a snapshot if they are compacted.
    Entries,
    /// Only a snapshot, because the follower has dropped its data under partial replication: see `log/partial.rs`.
    Snapshot,
    /// Like [`Supply::Entries`], but each entry only after the leader has applied it, and with few acknowledgements.
    /// No commit waits for this follower, which reads through the commit page (rule F11).
    Applied,
}

/// An `append` with entries that the follower has not acknowledged.
#[derive(Debug)]
struct Inflight {
    last: Index,
    bytes: u64,
}

/// The messages with entries since the last one that asked for a reply (rule F11).
#[derive(Debug, Default)]
pub struct QuietRun {
    messages: usize,
    bytes: u64,
}

impl QuietRun {
    /// Adds a message, or returns false if it has to ask for a reply. So the window never fills with quiet messages
    /// alone. After the last one, [`Progress::check_timeout`] asks for a reply.
    pub fn extend(&mut self, bytes: u64, limits: &Limits) -> bool {
        self.messages += 1;
        self.bytes += bytes;
        let fits = self.messages < limits.inflight_messages / 4 && self.bytes < limits.inflight_bytes / 4;
        if !fits {
            *self = QuietRun::default();
        }
        fits
    }
}

/// One follower in one term. `matched` is always less than `next`, and never decreases.
#[derive(Debug)]
pub struct Progress {
    /// The follower.
    pub id: MemberId,
    /// The highest index that is durable on the follower.
    pub matched: Index,
    /// How the leader sends its log.
    pub state: State,
    /// What the follower may receive.
    pub supply: Supply,
    /// The latest send time of an `append` that the follower has answered. The driver extends the lease from it
    /// (rule E8).
    pub acked_at: Ms,
    /// Counts the replies to `append` messages, so that the driver can tell that the follower is responsive (rule E12).
    pub replies: u64,
    /// Whether the follower has lost entries that it had acknowledged (rule I4). For the rest of this term it receives
    /// no entries, and its replies count for no quorum.
    pub has_lost_state: bool,
    /// When `matched` last increased.
    matched_at: Ms,
    /// The index of the next entry to send.
    pub(super) next: Index,
    /// Supplies the entries from `next` on. A leader never replaces its entries, so it may read uncommitted ones too.
    pub(super) reader: Reader,
    /// In the state `Probe`: when the next probe may be sent, and whether one was sent before.
    pub(super) probe_at: Ms,
    pub(super) was_probed: bool,
    /// Whether the follower has just reported an empty log, and the leader has not sent anything since (rule S6).
    pub(super) is_empty: bool,
    inflights: VecDeque<Inflight>,
    inflight_bytes: u64,
    pub(super) quiet: QuietRun,
    /// When the oldest unacknowledged message was sent, or the last acknowledgement arrived if that was later.
    waiting_since: Ms,
    /// Whether acknowledgements are overdue, so that the leader has to probe for the last entry sent.
    pub(super) is_overdue: bool,
    /// The highest commit index that was sent.
    pub(super) sent_commit: Index,
    /// The highest index for which a caller on the follower waits (rule R10).
    pub(super) awaited: Index,
    /// Until this time, the reply to a snapshot may still be in flight, so no other snapshot is sent.
    pub(super) replying_until: Ms,
}

impl Progress {
    pub(super) fn new(id: MemberId, next: Index, now: Ms) -> Progress {
        Progress {
            id,
            matched: 0,
            state: State::Probe,
            supply: Supply::Nothing,
            acked_at: LONG_AGO,
            replies: 0,
            has_lost_state: false,
            matched_at: now,
            next,
            reader: Reader::default(),
            probe_at: LONG_AGO,
            was_probed: false,
            is_empty: false,
            inflights: VecDeque::new(),
            inflight_bytes: 0,
            quiet: QuietRun::default(),
            waiting_since: now,
            is_overdue: false,
            sent_commit: 0,
            awaited: 0,
            replying_until: LONG_AGO,
        }
    }

    /// Switches to `state` and resets the flow control window, which only tracks messages in `Replicate`.
    pub(super) fn enter(&mut self, state: State) {
        self.state = state;
        self.reader = Reader::default();
        self.inflights.clear();
        self.inflight_bytes = 0;
        self.is_overdue = false;
        self.is_empty = false;
    }

    /// Starts searching for the last matching entry, with a first probe for `next` at time `at`. The search never goes
    /// below `matched`, because the follower has acknowledged those entries.
    pub fn probe(&mut self, next: Index, at: Ms) {
        self.enter(State::Probe);
        self.next = next.max(self.matched + 1);
        self.probe_at = at;
        self.was_probed = false;
    }

    /// Whether the window allows another message with entries.
    pub(super) fn has_room(&self, limits: &Limits) -> bool {
        self.inflights.len() < limits.inflight_messages && self.inflight_bytes < limits.inflight_bytes
    }

    /// Sets what the follower may receive. After quiet messages, `matched` is out of date, and would keep a follower
    /// from getting the read lease for which it has left [`Supply::Applied`].
    pub fn set_supply(&mut self, supply: Supply) {
        self.is_overdue |= self.feeds_applied() && supply == Supply::Entries && !self.inflights.is_empty();
        self.supply = supply;
    }

    /// Whether entries wait until the leader has applied them. A probe does not, and always asks for a reply.
    pub(super) fn feeds_applied(&self) -> bool {
        self.supply == Supply::Applied && self.state == State::Replicate
    }

    /// Records a message with the entries up to `last`.
    pub(super) fn sent(&mut self, now: Ms, last: Index, bytes: u64) {
        if self.inflights.is_empty() {
            self.waiting_since = now;
        }
        self.next = last + 1;
        self.inflights.push_back(Inflight { last, bytes });
        self.inflight_bytes += bytes;
    }

    /// Schedules a probe for the last entry sent after `timeout_ms` without an acknowledgement. The follower replies
    /// once that entry is durable. Entries are resent only if the follower rejects the probe, so a slow disk causes no
    /// retransmissions (rule R3).
    pub(super) fn check_timeout(&mut self, now: Ms, timeout_ms: Ms) {
        if !self.inflights.is_empty() && now - self.waiting_since > timeout_ms {
            self.waiting_since = now;
            self.is_overdue = true;
        }
    }

    /// Notes that a caller on the follower is waiting for `index`, so its commit is announced without delay (rule R10).
    pub fn awaits(&mut self, index: Index) {
        self.awaited = self.awaited.max(index);
    }

    /// Handles a reply of the current term.
    pub fn on_reply(&mut self, now: Ms, entries: &Entries, reply: AppendReply) {
        // A `sent_at` in the future is bogus, and would extend the lease past the time for which the voters hold off a
        // new leader's commits (rule E8).
        if reply.sent_at > now {
            return;
        }
        self.replies += 1;
        self.acked_at = self.acked_at.max(reply.sent_at);
        match reply.hint {
            None => self.accepted(now, entries, reply.index),
            Some(hint) => self.refused(now, entries, reply, hint),
        }
    }

    /// Records that the follower has all entries up to `index` on disk. Replies can be duplicated or reordered, so a
    /// lower index never lowers `matched`.
    pub fn accepted(&mut self, now: Ms, entries: &Entries, index: Index) {
        let index = index.min(entries.last_index());
        while let Some(message) = self.inflights.pop_front_if(|message| message.last <= index) {
            self.inflight_bytes -= message.bytes;
        }
        self.waiting_since = now;
        if index > self.matched {
            (self.matched, self.matched_at) = (index, now);
            self.next = self.next.max(index + 1);
        }
        // A successful probe ends the search. In `Snapshot`, a delayed acknowledgement can show that the follower has
        // reached the start of the leader's log after all, so it can catch up from entries.
        let reaches_log = self.state == State::Snapshot && self.matched >= entries.base().index;
        if self.state == State::Probe || reaches_log {
            self.enter(State::Replicate);
            // The entries of an earlier probe may not have arrived.
            self.next = self.matched + 1;
            self.replying_until = LONG_AGO;
        }
    }

    fn refused(&mut self, now: Ms, entries: &Entries, reply: AppendReply, hint: EntryId) {
        if reply.index <= self.matched {
            // The follower rejects an index that it has acknowledged. Usually the rejection is simply older than the
            // acknowledgement, and is ignored. But if the rejected message was sent after the acknowledgement arrived,
            // the follower has lost data, for example because its disk was restored from a backup. Commits may depend
            // on `matched`, so it is not lowered: the follower stops counting towards quorums instead (rule I4).
            self.has_lost_state |= reply.sent_at > self.matched_at && hint.index < self.matched;
            return;
        }
        // When one message is lost, the follower rejects all later messages in flight. The first rejection has already
        // started a probe or a snapshot, and the later rejections must not restart it.
        if self.state == State::Snapshot || (self.state == State::Probe && self.next - 1 != reply.index) {
            return;
        }
        self.replying_until = LONG_AGO;
        // The hint skips the follower's entries that cannot match, and this search skips the leader's (rule R2). If
        // the hint is before the start of this log, `next` points to a compacted entry, which causes a snapshot.
        let next = if hint.index < entries.base().index {
            hint.index + 1
        } else {
            reply.index.min(entries.last_that_may_match(hint).index + 1)
        };
        self.probe(next, now);
        self.is_empty = hint.index == 0;
    }

    /// The snapshot at `index` was sent. Its reply may be lost, so the leader also probes the log after it.
    pub fn snapshot_sent(&mut self, now: Ms, index: Index, replying_until: Ms) {
        if self.state == State::Snapshot {
            self.probe(index + 1, now);
            self.replying_until = replying_until;
        }
    }

    /// Returns to probing at `retry_at`. That probe requests the snapshot again if it is still needed.
    pub fn snapshot_failed(&mut self, retry_at: Ms) {
        if self.state == State::Snapshot {
            self.probe(0, retry_at);
        }
    }

    /// Handles a disconnect. Messages in flight are lost, and the follower may restart before it reconnects.
    pub fn disconnected(&mut self, now: Ms) {
        self.replying_until = LONG_AGO;
        if self.state == State::Replicate {
            self.probe(0, now);
        }
    }

    /// Lets the first probe on a new connection go out immediately.
    pub fn connected(&mut self, now: Ms) {
        if self.state == State::Probe {
            self.probe(self.next, now);
        }
    }
}
