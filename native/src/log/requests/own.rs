//! This process's writes to one shard: when they are sent and retried (rule X3), and where their replies go.

mod partial;

pub use partial::OutcomeSource;

use super::mailbox::Replies;
use super::session::ClientSession;
use super::{Mailbox, Proposals, Submission, WaitingReads};
use crate::log::frames::{write_frame, write_sized};
use crate::log::outbox::Outbox;
use crate::log::{Entries, Fault, Index, LONG_AGO, Machine, MemberId, Ms};
use crate::state_machine::{Outcome, SessionId};
use std::sync::Arc;

/// After this long without a reply, a process asks the leader whether requests were lost. The interval doubles with
/// each inquiry, because each one costs a log entry.
const INQUIRY_MS: Ms = 1_000.0;
/// The initial backoff after the leader rejects requests. It doubles with each retry, until a request completes.
const FIRST_PAUSE_MS: Ms = 20.0;
const PAUSE_MS_MAX: Ms = 2_000.0;

/// How requests reach the leader.
pub enum Route<'a> {
    /// This process is the leader, and has the given id.
    Local(MemberId, &'a mut Proposals),
    /// The given process is the leader, and is connected.
    Remote(MemberId, &'a mut Outbox),
}

impl Route<'_> {
    fn has_room(&mut self) -> bool {
        match self {
            Route::Local(id, proposals) => proposals.accepts(*id),
            Route::Remote(leader, outbox) => outbox.has_room(*leader),
        }
    }
}

/// This process's pending requests to one shard: its client session, waiting reads and retry timers.
pub struct OwnRequests {
    pub session: ClientSession,
    pub reads: WaitingReads,
    /// Whether the leader has to be told that a read is waiting for the commit index.
    awaits_commit: bool,
    /// Where request results come from: the local state machine, or the leader if this process does not host the shard.
    source: OutcomeSource,
    shard: u16,
    mailbox: Arc<Mailbox>,
    /// When the wait for the next reply began, and how long after that to ask the leader whether requests were lost.
    waiting_since: Ms,
    inquiry_ms: Ms,
    /// The current backoff after a rejection, or 0, and when it ends.
    pause_ms: Ms,
    paused_until: Ms,
}

impl OwnRequests {
    pub fn new(shard: u16, mailbox: Arc<Mailbox>, seed: u64, source: OutcomeSource) -> OwnRequests {
        OwnRequests {
            session: ClientSession::new(seed),
            source,
            reads: WaitingReads::default(),
            awaits_commit: false,
            shard,
            mailbox,
            waiting_since: 0.0,
            inquiry_ms: INQUIRY_MS,
            pause_ms: 0.0,
            paused_until: LONG_AGO,
        }
    }

    /// Returns the session whose outcomes the local state machine must return, or `None` if this process does not host
    /// the shard (see `own/partial.rs`).
    pub fn local_session(&self) -> Option<SessionId> {
        self.source.local_session(&self.session)
    }

    pub fn heard_commit(&mut self, commit: Index) {
        self.source.heard_commit(commit);
    }

    pub fn add(&mut self, now: Ms, submission: Submission, timeout_ms: Ms) {
        if self.session.pending() == 0 {
            self.restart_inquiries(now);
        }
        self.session.add(submission, now + timeout_ms);
    }

    pub fn end_reads(&mut self, now: Ms, entries: &Entries) {
        self.awaits_commit |= self.reads.end(now, entries, &self.mailbox);
    }

    fn restart_inquiries(&mut self, now: Ms) {
        (self.waiting_since, self.inquiry_ms) = (now, INQUIRY_MS);
    }

    /// Resends all requests without backoff, because the leader or the connection to it has changed.
    pub fn leader_changed(&mut self, now: Ms) {
        self.source.leader_changed(now);
        self.resend();
        (self.pause_ms, self.paused_until) = (0.0, LONG_AGO);
        self.restart_inquiries(now);
    }

    /// Resends all requests after a backoff, because the leader has rejected a batch.
    ///
    /// A leader with a full queue rejects every batch in flight. Without the backoff, each of those rejections would
    /// resend all requests. The duplicates would keep the queue full, and delay this peer's acknowledgements on the
    /// same connection. Further rejections extend the backoff, so that it only ends after all earlier attempts have
    /// arrived.
    pub fn refused(&mut self, now: Ms) {
        if now >= self.paused_until {
            self.pause_ms = (2.0 * self.pause_ms).clamp(FIRST_PAUSE_MS, PAUSE_MS_MAX);
        }
        self.paused_until = now + self.pause_ms;
        self.resend();
    }

    fn resend(&mut self) {
        self.source.before_resending(&mut self.session);
        self.session.resend();
    }

    /// Sends the requests that the current leader has not been sent. When their timers expire, also sends a check for
    /// lost requests (`inquiry`) and a session keep-alive.
    pub fn send(&mut self, now: Ms, mut route: Route<'_>) {
        self.abandon_given_up();
        self.session.renew(now);
        self.source.before_sending(&mut self.session);
        // A leader need not check for lost requests, because its own never cross the network.
        let may_be_lost = matches!(route, Route::Remote(..)) && self.session.is_awaited();
        if may_be_lost && now - self.waiting_since > self.inquiry_ms {
            self.inquiry_ms = 2.0 * (now - self.waiting_since);
            let inquiry = self.session.inquiry();
            self.pass(&mut route, [inquiry]);
        }
        while now >= self.paused_until && self.session.has_unsent() && route.has_room() {
            let (opening, batch) = (self.session.opening(), self.session.take_batch(now));
            self.pass(&mut route, opening.into_iter().chain([batch]));
        }
        if std::mem::take(&mut self.awaits_commit) {
            self.pass(&mut route, []);
        }
        if let Some(touch) = self.session.touch(now) {
            self.pass(&mut route, [touch]);
        }
    }

    fn abandon_given_up(&mut self) {
        if !self.session.has_unsent() {
            return;
        }
        for (&(shard, caller), &last_id) in &*self.mailbox.given_up.lock() {
            if shard == self.shard {
                self.session.give_up(caller, last_id);
            }
        }
    }

    fn pass(&self, route: &mut Route<'_>, batches: impl IntoIterator<Item = Vec<u8>>) {
        let batches = batches.into_iter();
        match route {
            Route::Local(id, proposals) => batches.for_each(|batch| proposals.add(*id, batch)),
            Route::Remote(leader, outbox) => {
                write_frame(outbox.to(*leader), self.source.frame_kind(), self.shard, |out| {
                    batches.for_each(|batch| write_sized(&batch, out));
                });
            }
        }
    }

    /// Delivers the results of `session`'s requests in the entry at `index`.
    pub fn applied(
        &mut self,
        now: Ms,
        index: Index,
        session: SessionId,
        outcomes: &[u8],
    ) -> Result<(), Fault> {
        // The session may have ended while a long entry ran. Its requests are then already rejected, and the sequence
        // numbers in the results would be mistaken for those of the new session.
        if self.local_session() != Some(session) {
            return Ok(());
        }
        self.session.seen_index = index;
        self.settle(now, Outcome::all_in(outcomes).map_while(Result::ok))
    }

    /// Called when this process has skipped the entries up to `index`, for example by loading a snapshot. The outcomes
    /// of its requests in those entries then come from the state machine's reply cache (rule X2).
    pub fn skipped(&mut self, now: Ms, index: Index, machine: &impl Machine) -> Result<(), Fault> {
        let Some(id) = self.local_session() else {
            return Ok(());
        };
        self.session.outcomes_missed();
        let remembered = match self.session.pending() {
            0 => Default::default(),
            _ => machine.remembered(id, self.session.pending_seq(), self.session.seen_index)?,
        };
        self.applied(now, index, id, &remembered.into_bytes())
    }

    fn settle<'a>(&mut self, now: Ms, outcomes: impl Iterator<Item = Outcome<'a>>) -> Result<(), Fault> {
        let (id, pending) = (self.session.id(), self.session.pending());
        let mut replies = Replies::new(&self.mailbox, self.shard);
        for outcome in outcomes {
            // A result such as `Expired` can start a new session. The remaining sequence numbers belong to the
            // previous one.
            if self.session.id() != id {
                break;
            }
            self.session.settle(outcome, &mut replies)?;
        }
        replies.deliver();
        if self.session.pending() < pending {
            self.restart_inquiries(now);
            // The leader is making progress again, so a long backoff would leave it idle.
            self.pause_ms = self.pause_ms.min(FIRST_PAUSE_MS);
            self.paused_until = self.paused_until.min(now + self.pause_ms);
        }
        Ok(())
    }
}
