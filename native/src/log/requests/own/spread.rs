//! Where the outcomes of this process's requests come from with the option `copies` (rule H3). The leader's side of the
//! exchange with a guest is `replica/spread/mod.rs`.

use super::{ClientSession, OwnRequests};
use crate::log::breaks::Break;
use crate::log::frames::PROPOSE;
use crate::log::{Fault, Index, Machine, Ms};
use crate::replica::{Outcome, OutcomeKind, SessionId};

/// As [`PROPOSE`], with the same content, from a process that needs its outcomes in frames.
const GUEST_PROPOSE: u8 = 27;
/// How long a guest waits for a reply from the previous leader, if the next one reports that it was too long to remember.
const LONG_REPLY_MS: Ms = 900.0;

/// Where the outcomes of this process's requests to a shard come from. By default the process applies the log, and takes
/// them from its own state machine. A guest lacks the shard, so the leader sends them, and they can be lost.
#[derive(Clone, Debug, Default)]
pub struct OutcomeSource {
    guest: Option<Guest>,
    /// The highest commit index in a heartbeat.
    heard_commit: Index,
}

/// How far a guest has received its outcomes.
#[derive(Clone, Copy, Debug)]
struct Guest {
    /// The outcomes of entries up to this index are handled or missed.
    index: Index,
    /// When the guest has last received outcomes, or has turned to another leader.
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
    /// Returns the source with which a log begins.
    pub fn new(is_guest: bool) -> OutcomeSource {
        OutcomeSource {
            guest: is_guest.then(|| Guest::after(0)),
            heard_commit: 0,
        }
    }

    /// The kind of the frames that carry the requests.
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

    /// A guest sees no entries. But before its first request has left, no committed entry can contain one (rule X4).
    pub(super) fn before_sending(&self, session: &mut ClientSession) {
        if self.guest.is_some() && session.is_unused() {
            session.seen_index = self.heard_commit;
        }
    }

    /// A guest must assume that it has missed the outcomes of the first copies of its requests, because the leader that
    /// should have sent them may be gone.
    pub(super) fn before_resending(&self, session: &mut ClientSession) {
        if self.guest.is_some() {
            session.outcomes_missed();
        }
    }

    /// The requests go to another leader from now on.
    pub(super) fn leader_changed(&mut self, now: Ms) {
        if let Some(guest) = &mut self.guest {
            guest.progress_at = now;
        }
    }

    /// Returns how many of the outcomes count that a leader has sent for the entry at `entry`.
    ///
    /// Frames of a previous leader can arrive late, and those of earlier entries can be missing. An old gap or expiry
    /// would be taken for news, so outcomes count only in the order of the log. A reply counts only after all earlier
    /// ones, because it would otherwise settle them without their replies. They are repeated with the requests.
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
    /// Changes the source when this process gains or loses the shard. No entry may be executing.
    ///
    /// A guest remains one until it has applied all entries of which it has received outcomes, because it would otherwise
    /// see them twice. The outcomes that it has missed then come from the replies that the state machine remembers.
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
