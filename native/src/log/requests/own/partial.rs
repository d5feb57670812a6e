//! Where the results (outcomes) of this process's requests come from under partial replication (`copies`, rule H3). A
//! *non-host* is a process that does not host the shard. The leader's side of the exchange is
//! `state_machine/partial/mod.rs`.

use super::{ClientSession, OwnRequests};
use crate::log::breaks::Break;
use crate::log::frames::PROPOSE;
use crate::log::{Fault, Index, Machine, Ms};
use crate::state_machine::{Outcome, OutcomeKind, SessionId};

/// Like [`PROPOSE`], but from a process that does not host the shard, and so needs the leader to send the results back.
const NON_HOST_PROPOSE: u8 = 27;
/// How long a process that does not host the shard keeps waiting for the previous leader's reply when the new leader
/// reports that the reply was too large to cache.
const LONG_REPLY_MS: Ms = 900.0;

/// Where the outcomes of this process's requests to a shard come from. Normally the process applies the log and gets
/// them from its own state machine. A non-host does not host the shard, so the leader sends them, and they can be lost.
#[derive(Clone, Debug, Default)]
pub struct OutcomeSource {
    non_host: Option<NonHost>,
    /// The highest commit index in a heartbeat.
    heard_commit: Index,
}

/// Tracks the request results that the leader sends to a process that does not host the shard.
#[derive(Clone, Copy, Debug)]
struct NonHost {
    /// For all entries up to this index, this process's request results have been handled or count as lost.
    index: Index,
    /// When this process last received results from a leader, or switched leaders.
    progress_at: Ms,
}

impl NonHost {
    /// Returns the state of a process that has seen its requests' results in all entries up to `index`.
    fn after(index: Index) -> NonHost {
        let progress_at = 0.0;
        NonHost { index, progress_at }
    }
}

impl OutcomeSource {
    /// Takes request results from the leader if this process does not host the shard, and otherwise from its own log.
    pub fn new(is_non_host: bool) -> OutcomeSource {
        OutcomeSource {
            non_host: is_non_host.then(|| NonHost::after(0)),
            heard_commit: 0,
        }
    }

    /// The frame kind in which to send requests.
    pub(super) fn frame_kind(&self) -> u8 {
        if self.non_host.is_some() {
            NON_HOST_PROPOSE
        } else {
            PROPOSE
        }
    }

    /// Returns the session whose results the local state machine must return, or `None` if this process does not host
    /// the shard and gets them from the leader.
    pub(super) fn local_session(&self, session: &ClientSession) -> Option<SessionId> {
        self.non_host.is_none().then(|| session.id())
    }

    pub(super) fn heard_commit(&mut self, commit: Index) {
        self.heard_commit = self.heard_commit.max(commit);
    }

    /// Gives an unused session a log index up to which none of its requests can have run (rule X4). A process that does
    /// not host the shard has no applied index, so it uses the leader's commit index. That is safe because the session
    /// has sent nothing yet.
    pub(super) fn before_sending(&self, session: &mut ClientSession) {
        if self.non_host.is_some() && session.is_unused() {
            session.seen_index = self.heard_commit;
        }
    }

    /// A process that does not host the shard gets its request results from the leader, which may have failed before
    /// sending them. So before resending, it must assume that the earlier attempts may have been executed.
    pub(super) fn before_resending(&self, session: &mut ClientSession) {
        if self.non_host.is_some() {
            session.outcomes_missed();
        }
    }

    /// Records a leader change. This starts the grace period (`LONG_REPLY_MS`) in which the previous leader may still
    /// deliver a reply that was too large to cache.
    pub(super) fn leader_changed(&mut self, now: Ms) {
        if let Some(non_host) = &mut self.non_host {
            non_host.progress_at = now;
        }
    }

    /// Returns how many of the `outcomes` that a leader has sent for index `entry` are accepted, counting from the
    /// first.
    ///
    /// Frames from a previous leader can arrive late, and frames for earlier entries can be lost. A stale `Gap` (a
    /// request is missing) or `Expired` (the session is unknown) would be mistaken for a new one, so outcomes are only
    /// accepted in log order. A reply is only accepted after all earlier replies, because it would otherwise complete
    /// those requests without their replies. The missing replies arrive again when the requests are resent.
    fn accept(
        &mut self,
        now: Ms,
        session: &mut ClientSession,
        entry: Index,
        outcomes: &[Outcome<'_>],
    ) -> usize {
        let Some(NonHost { index, progress_at }) = &mut self.non_host else {
            return 0;
        };
        let mut next = session.pending_seq();
        let is_gone = |outcome: &Outcome<'_>| outcome.kind == OutcomeKind::Gone && outcome.seq >= next;
        if entry <= *index || (now < *progress_at + LONG_REPLY_MS && outcomes.iter().any(is_gone)) {
            return 0;
        }
        (*index, *progress_at) = (entry, now);
        for (position, outcome) in outcomes.iter().enumerate() {
            match outcome.kind {
                OutcomeKind::Expired | OutcomeKind::Forgotten => {}
                _ if outcome.seq > next && !Break::OutcomeAfterGap.is_on() => {
                    session.outcomes_missed();
                    return position;
                }
                OutcomeKind::Gap => {}
                OutcomeKind::Reply | OutcomeKind::Gone => next = next.max(outcome.seq + 1),
            }
        }
        outcomes.len()
    }
}

impl OwnRequests {
    /// Switches between local request results and those sent by the leader, when this process starts or stops hosting
    /// the shard. No entry may be executing.
    ///
    /// A process remains a non-host until it has applied every entry for which it has received outcomes, or it would
    /// see them twice. Any outcomes that it missed then come from the state machine's reply cache.
    pub fn set_non_host(
        &mut self,
        now: Ms,
        is_non_host: bool,
        applied: Index,
        machine: &impl Machine,
    ) -> Result<(), Fault> {
        match self.source.non_host {
            None if is_non_host => {
                self.source.non_host = Some(NonHost::after(applied));
                self.leader_changed(now);
                Ok(())
            }
            Some(non_host) if !is_non_host && applied >= non_host.index => {
                self.source.non_host = None;
                self.skipped(now, applied, machine)
            }
            _ => Ok(()),
        }
    }

    /// Handles the results of `session`'s requests in the entry at `index`. The leader sends them because this process
    /// does not host the shard.
    pub fn received(
        &mut self,
        now: Ms,
        session: SessionId,
        index: Index,
        outcomes: &[Outcome<'_>],
    ) -> Result<(), Fault> {
        if session != self.session.id() {
            return Ok(());
        }
        let count = self.source.accept(now, &mut self.session, index, outcomes);
        self.settle(now, outcomes[..count].iter().copied())
    }
}
