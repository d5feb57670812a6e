//! Where the outcomes of this process's requests come from (rule H3). Without the option `copies`, the role is always
//! `Copy`. The leader's side of the exchange with a guest is `replica/guests.rs`.

use super::session::Session;
use crate::log::breaks::Break;
use crate::log::frames::{GUEST_PROPOSE, PROPOSE};
use crate::log::{Index, Ms};
use crate::replica::{Outcome, OutcomeKind, SessionId};

/// How long a guest waits for a reply from the previous leader, if the next one reports that it was too long to remember.
const LONG_REPLY_MS: Ms = 900.0;

/// The role of this process in a shard.
#[derive(Debug)]
pub enum Role {
    /// The process applies the log, and takes the outcomes from its own state machine.
    Copy,
    /// The process lacks the shard, so the leader sends the outcomes. They can be lost.
    Guest {
        /// The outcomes of entries up to this index are handled or missed.
        index: Index,
        /// When the guest has last received outcomes, or has turned to another leader.
        progress_at: Ms,
    },
}

impl Role {
    /// Returns a guest that has seen the outcomes up to `index`.
    pub fn guest(index: Index) -> Role {
        let progress_at = 0.0;
        Role::Guest { index, progress_at }
    }

    /// Returns the role that follows if the host wants the other one. A guest keeps its role until it has applied all
    /// entries of which it has received outcomes, because it would otherwise see them twice.
    pub fn changed(&self, is_guest: bool, applied: Index) -> Option<Role> {
        match *self {
            Role::Copy if is_guest => Some(Role::guest(applied)),
            Role::Guest { index, .. } if !is_guest && applied >= index => Some(Role::Copy),
            _ => None,
        }
    }

    /// The kind of the frames that carry the requests.
    pub fn frame_kind(&self) -> u8 {
        match self {
            Role::Copy => PROPOSE,
            Role::Guest { .. } => GUEST_PROPOSE,
        }
    }

    /// Returns the session for which the state machine of this process has to return outcomes, if any.
    pub fn local_session(&self, session: &Session) -> Option<SessionId> {
        matches!(self, Role::Copy).then(|| session.id())
    }

    /// A guest sees no entries. But before its first request has left, no committed entry can contain one (rule X4).
    pub fn before_sending(&self, session: &mut Session, heard_commit: Index) {
        if matches!(self, Role::Guest { .. }) && session.is_unused() {
            session.seen_index = heard_commit;
        }
    }

    /// Sends all requests again. A guest must assume that it has missed the outcomes of their first copies.
    pub fn resend(&self, session: &mut Session) {
        if matches!(self, Role::Guest { .. }) {
            session.outcomes_missed();
        }
        session.resend();
    }

    /// The requests go to another leader from now on.
    pub fn leader_changed(&mut self, now: Ms) {
        if let Role::Guest { progress_at, .. } = self {
            *progress_at = now;
        }
    }

    /// Returns how many of the outcomes count that a leader has sent for the entry at `entry`.
    ///
    /// Frames of a previous leader can arrive late, and those of earlier entries can be missing. An old gap or expiry
    /// would be taken for news, so outcomes count only in the order of the log. A reply counts only after all earlier
    /// ones, because it would otherwise settle them without their replies. They are repeated with the requests.
    pub fn accept(
        &mut self,
        now: Ms,
        session: &mut Session,
        entry: Index,
        outcomes: &[Outcome<'_>],
    ) -> usize {
        let Role::Guest { index, progress_at } = self else {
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
