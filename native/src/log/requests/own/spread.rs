//! Where the outcomes of this process's requests come from under partial replication (`copies`, rule H3). A *guest* is
//! a process that does not host the shard. The leader's side of the exchange is `replica/spread/mod.rs`.

use super::{ClientSession, OwnRequests};
use crate::log::breaks::Break;
use crate::log::frames::PROPOSE;
use crate::log::{Fault, Index, Machine, Ms};
use crate::replica::{Outcome, OutcomeKind, SessionId};

/// Like [`PROPOSE`], but from a guest, which needs the leader to send the outcomes back.
const GUEST_PROPOSE: u8 = 27;
/// How long a guest keeps waiting for the previous leader's reply when the new leader reports that the reply was too
/// large to cache.
const LONG_REPLY_MS: Ms = 900.0;

/// Where the outcomes of this process's requests to a shard come from. Normally the process applies the log and gets
/// them from its own state machine. A guest does not host the shard, so the leader sends them, and they can be lost.
#[derive(Clone, Debug, Default)]
pub struct OutcomeSource {
    guest: Option<Guest>,
    /// The highest commit index in a heartbeat.
    heard_commit: Index,
}

/// A guest's progress in receiving outcomes.
#[derive(Clone, Copy, Debug)]
struct Guest {
    /// The outcomes of all entries up to this index have been handled or missed.
    index: Index,
    /// When the guest last received outcomes or switched leaders.
    progress_at: Ms,
}

impl Guest {
    /// Returns a guest that has seen the outcomes up to `index`.
    fn after(index: Index) -> Guest {
        let progress_at = 0.0;
        Guest { index, progress_at }
    }
}

impl OutcomeSource {
    /// Returns the initial source for a newly opened log.
    pub fn new(is_guest: bool) -> OutcomeSource {
        OutcomeSource {
            guest: is_guest.then(|| Guest::after(0)),
            heard_commit: 0,
        }
    }

    /// The frame kind in which to send requests.
    pub(super) fn frame_kind(&self) -> u8 {
        if self.guest.is_some() {
            GUEST_PROPOSE
        } else {
            PROPOSE
        }
    }

    /// Returns the session for which the state machine of this process has to return outcomes. A guest has none.
    pub(super) fn local_session(&self, session: &ClientSession) -> Option<SessionId> {
        self.guest.is_none().then(|| session.id())
    }

    pub(super) fn heard_commit(&mut self, commit: Index) {
        self.heard_commit = self.heard_commit.max(commit);
    }

    /// Sets `seen_index` for a guest, which applies no entries. Until its first request is sent, no committed entry can
    /// contain one of its requests, so the leader's commit index is a safe value (rule X4).
    pub(super) fn before_sending(&self, session: &mut ClientSession) {
        if self.guest.is_some() && session.is_unused() {
            session.seen_index = self.heard_commit;
        }
    }

    /// Before resending, a guest must assume that it missed the outcomes of the earlier attempts, because the leader
    /// that should have sent them may be gone.
    pub(super) fn before_resending(&self, session: &mut ClientSession) {
        if self.guest.is_some() {
            session.outcomes_missed();
        }
    }

    /// Restarts the `LONG_REPLY_MS` wait, because requests now go to another leader.
    pub(super) fn leader_changed(&mut self, now: Ms) {
        if let Some(guest) = &mut self.guest {
            guest.progress_at = now;
        }
    }

    /// Returns how many of the `outcomes` that a leader has sent for index `entry` are accepted, counting from the
    /// first.
    ///
    /// Frames from a previous leader can arrive late, and frames for earlier entries can be lost. A stale `Gap` or
    /// `Expired` would be mistaken for a new one, so outcomes are only accepted in log order. A reply is only accepted
    /// after all earlier replies, because it would otherwise complete those requests without their replies. The missing
    /// replies arrive again when the requests are resent.
    fn accept(
        &mut self,
        now: Ms,
        session: &mut ClientSession,
        entry: Index,
        outcomes: &[Outcome<'_>],
    ) -> usize {
        let Some(Guest { index, progress_at }) = &mut self.guest else {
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
    /// Switches the source of outcomes when this process starts or stops hosting the shard. No entry may be executing.
    ///
    /// A process remains a guest until it has applied every entry for which it has received outcomes, or it would see
    /// them twice. Any outcomes that it missed then come from the state machine's reply cache.
    pub fn set_guest(
        &mut self,
        now: Ms,
        is_guest: bool,
        applied: Index,
        machine: &impl Machine,
    ) -> Result<(), Fault> {
        match self.source.guest {
            None if is_guest => {
                self.source.guest = Some(Guest::after(applied));
                self.leader_changed(now);
                Ok(())
            }
            Some(guest) if !is_guest && applied >= guest.index => {
                self.source.guest = None;
                self.skipped(now, applied, machine)
            }
            _ => Ok(()),
        }
    }

    /// Handles the outcomes of `session` in the entry at `index`, which a leader has sent to a guest.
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
