//! What a borrower does in place of the driver (rule G11): it calls [`Logs::advance`], and finishes long entries. For
//! anything else, it hands the logs back.

use super::{AT_ONCE, Fault, Logs, Machine, Ms, NEVER, ShardLog, Time};

/// When the logs need a thread during a loan, unless an event comes first.
pub struct LoanDeadlines {
    /// The next call of [`Logs::advance_lent`].
    pub borrower: Ms,
    /// The next timeout of a request or read, which must not wait for a thread that can hang on a disk (rule G12).
    pub driver: Ms,
}

impl<M: Machine> Logs<M> {
    fn open_shards(&self) -> impl Iterator<Item = &ShardLog<M>> {
        self.shards.iter().flatten()
    }

    fn needs_driver(&self) -> bool {
        !self.reports.is_empty()
            || self.outbox.next_receiver().is_some()
            || self.lanes.poll_at.is_some()
            || self.has_fences()
    }

    /// Whether the driver has yet to send subscriber counts, which a later write must not overtake on a lane.
    fn has_unreported_subscribers(&self) -> bool {
        let first = self.shard(0).filter(|_| self.lane_count() > 0);
        let registered = first.and_then(|log| log.machine.registered());
        registered.is_some_and(|shard| shard.keyspace.listeners().broker.has_unreported())
    }

    /// Returns `None` if the logs cannot be lent now. If the driver is waiting for a long entry, two threads would finish it.
    pub fn loan_deadlines(&self) -> Option<LoanDeadlines> {
        let is_executing = self.open_shards().any(|log| log.applying.executing().is_some());
        let timeout_at = |log: &ShardLog<M>| log.own.session.deadline().min(log.own.reads.deadline());
        let may_lend = !is_executing && !self.needs_driver() && !self.has_unreported_subscribers();
        may_lend.then(|| LoanDeadlines {
            borrower: self.next_step_at(),
            driver: self.open_shards().map(timeout_at).fold(NEVER, Ms::min),
        })
    }

    /// Returns a number that changes when any entry is appended or applied.
    pub fn progress(&self) -> u64 {
        let of_shard = |log: &ShardLog<M>| log.entries.last_index() + log.entries.applied();
        self.open_shards().map(of_shard).sum()
    }

    /// Advances until no work is left, and returns the next deadline. Returns `None` if the driver has to continue.
    ///
    /// That is also the case if work is left when `is_late`. Under such a load, the worker should apply entries while the
    /// disk thread syncs the next ones.
    pub fn advance_lent(
        &mut self,
        time: impl Fn() -> Time,
        is_late: impl Fn() -> bool,
    ) -> Result<Option<Ms>, Fault> {
        self.take_requests(time().now);
        if self.has_unreported_subscribers() {
            return Ok(None);
        }
        loop {
            let has_input = self.read_lanes(|| time().now)?;
            let time = time();
            self.finish_entries(time.now)?;
            let step_at = self.advance(time, &is_late)?;
            if self.needs_driver() {
                return Ok(None);
            } else if step_at != AT_ONCE && !has_input {
                // A deadline that a step has left in the past is a timeout, which only the driver can report.
                return Ok((step_at > time.now).then_some(step_at));
            } else if is_late() {
                return Ok(None);
            }
        }
    }

    /// Finishes the long entries that have been executed. The others stay in `executing`, for the driver after the loan.
    fn finish_entries(&mut self, now: Ms) -> Result<(), Fault> {
        for _ in 0..self.executing.len() {
            let Some(shard) = self.executing.pop_front() else {
                break;
            };
            let Some(log) = self.shard_mut(shard) else {
                continue;
            };
            match log.machine.collect()? {
                Some(outcomes) => log.finish_entry(now, outcomes.into_bytes().into())?,
                None if log.applying.executing().is_some() => self.executing.push_back(shard),
                None => {}
            }
        }
        Ok(())
    }
}
