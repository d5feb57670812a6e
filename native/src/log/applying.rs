//! Applies the committed entries of one shard in order, and passes the results of this process's requests to its
//! session.

use super::breaks::Break;
use super::{
    Condition, Entry, EntryId, EntryKind, Fault, Index, Machine, Ms, Reader, ShardLog, Term, invariant,
};
use crate::state_machine::{PayloadHeader, SessionId};

#[derive(Debug, Default)]
enum State {
    /// The next entry starts as soon as it is committed.
    #[default]
    Idle,
    /// Another thread is executing the next entry, and collects the results of this session's requests. Meanwhile, the
    /// driver keeps handling heartbeats and votes (rule G4).
    Executing(SessionId),
    /// The driver must inspect the state after the last entry before the next one starts. The entry's results are held
    /// back until then, so that anything the driver sends for the entry goes out before the replies.
    Paused(SessionId, Vec<u8>),
}

/// The state machine's progress on the current entry.
#[derive(Debug, Default)]
pub struct Applying {
    state: State,
    /// The term of the last applied entry reported to the shard driver. Used to detect a new term's first entry.
    reported_term: Term,
    reader: Reader,
    /// Whether the current step has found that the next entry is still being read.
    pub(super) is_reading: bool,
    /// The entry that was started last, which the log may evict at any time.
    started: Option<(Index, Entry)>,
}

impl Applying {
    /// While an entry is executing, returns the session whose request results are collected, or 0 if none are needed.
    pub fn executing(&self) -> Option<SessionId> {
        match self.state {
            State::Executing(session) => Some(session),
            _ => None,
        }
    }

    /// Whether the next entry waits for [`ShardLog::resume`].
    pub fn is_paused(&self) -> bool {
        matches!(self.state, State::Paused(..))
    }
}

impl<M: Machine> ShardLog<M> {
    /// Whether a committed entry can be applied now. None can while a snapshot is being installed.
    pub(super) fn can_apply(&self) -> bool {
        self.entries.applied() < self.entries.commit()
            && matches!(self.applying.state, State::Idle)
            && !self.conditions.has(Condition::ApplyHeld)
            && !self.conditions.has(Condition::Installing)
    }

    /// Applies entries until `is_late` reports that the time budget is spent. A peer that is catching up can have
    /// seconds of committed entries, and applying them in one step would make all shards miss their heartbeats and
    /// votes (rule G4).
    pub(super) fn apply(&mut self, now: Ms, is_late: &impl Fn() -> bool) -> Result<(), Fault> {
        // A `Break` is an injected bug, which only the simulator enables.
        if Break::PublishAfterApply.is_on() {
            let applied = self.entries.applied();
            self.publish_commit(applied, self.entry(applied).and_then(Entry::payload));
        }
        while self.can_apply() {
            let (index, session) = (self.entries.applied() + 1, self.own.local_session().unwrap_or(0));
            let commit = self.entries.commit();
            let Some(entry) = self
                .applying
                .reader
                .fetch(&self.entries, index - 1, commit)?
                .next()
                .cloned()
            else {
                self.applying.is_reading = true;
                break;
            };
            let term = entry.term;
            if term > self.applying.reported_term {
                self.machine.begin_term(EntryId { index, term }, &entry.data)?;
            }
            if !Break::PublishAfterApply.is_on() {
                self.publish_commit(index, entry.payload());
            }
            let outcomes = self.machine.apply(index, commit, entry.payload(), session)?;
            self.applying.started = Some((index, entry));
            self.applying.state = State::Executing(session);
            if let Some(outcomes) = outcomes {
                self.finish_entry(now, outcomes.into_bytes())?;
            }
            if self.can_apply() && is_late() {
                break;
            }
        }
        Ok(())
    }

    /// Returns an entry of the log if it is in memory. The entry that was started last always is.
    pub fn entry(&self, index: Index) -> Option<&Entry> {
        match &self.applying.started {
            Some((started, entry)) if *started == index && index > self.entries.base().index => Some(entry),
            _ => self.entries.get(index),
        }
    }

    /// Finishes the entry on the apply thread if that thread is done with it. Returns whether it was.
    pub fn collect_entry(&mut self, now: Ms) -> Result<bool, Fault> {
        let Some(outcomes) = self.machine.collect()? else {
            return Ok(false);
        };
        self.finish_entry(now, outcomes.into_bytes()).map(|()| true)
    }

    /// Called when the state machine has finished an entry. Only now may the leader announce its commit (rule R6).
    pub fn finish_entry(&mut self, now: Ms, outcomes: Vec<u8>) -> Result<(), Fault> {
        let State::Executing(session) = std::mem::take(&mut self.applying.state) else {
            return invariant(false, "only an entry that was started is finished");
        };
        self.entries.count_applied();
        self.proposing.applied(now);
        self.has_report |= self.conditions.has(Condition::ReportsApplied);
        let index = self.entries.applied();
        if let Some(entry) = self.entry(index).filter(|entry| self.concerns_driver(entry)) {
            self.applying.reported_term = entry.term;
            self.applying.state = State::Paused(session, outcomes);
            return Ok(());
        }
        self.own.applied(now, index, session, &outcomes)
    }

    /// Whether to pause after `entry` so that the driver can inspect the state. For example, the first entry of a term
    /// starts the lease and completes a failover, and a digest comparison needs the digest at exactly its index
    /// (rule D6).
    fn concerns_driver(&self, entry: &Entry) -> bool {
        self.conditions.has(Condition::ReportsEntries)
            || entry.term > self.applying.reported_term
            || entry.kind != EntryKind::Normal
            || is_comparison(entry)
    }

    /// Whether the last applied entry tells the peers to compare keyspace digests, which detects divergence.
    pub fn is_at_comparison(&self) -> bool {
        self.entry(self.entries.applied()).is_some_and(is_comparison)
    }

    /// Delivers the held-back replies and lets the next entry start. Called once the driver has inspected the state.
    pub fn resume(&mut self, now: Ms) -> Result<(), Fault> {
        let State::Paused(session, outcomes) = std::mem::take(&mut self.applying.state) else {
            return invariant(false, "only a paused log is resumed");
        };
        self.own.applied(now, self.entries.applied(), session, &outcomes)
    }

    /// Fails if an entry is still being applied. If the caller went ahead, that entry's results would reach the session
    /// after those of later entries.
    pub(super) fn require_rest(&self) -> Result<(), Fault> {
        let is_idle = matches!(self.applying.state, State::Idle);
        invariant(
            is_idle,
            "the source of the outcomes changes only between two entries",
        )
    }
}

fn is_comparison(entry: &Entry) -> bool {
    entry.kind == EntryKind::Normal
        && PayloadHeader::peek(&entry.data).is_some_and(|header| header.is_comparison)
}
