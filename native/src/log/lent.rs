//! What a borrower does in place of the driver (rule G11): it calls [`Logs::advance`], and finishes long entries. For
//! anything else, it hands the logs back.

use super::{AT_ONCE, Fault, Logs, Machine, Ms, NEVER, ShardLog, Time};
use std::fmt;

/// Work that only the driver can do. It ends a loan, or prevents one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DriverWork {
    /// This shard has a report.
    Report(u16),
    /// There are frames for a process without a lane.
    Frames,
    /// A transfer on a lane is larger than the socket's buffer.
    Transfer,
    /// A lane waits at a fence.
    Fence,
    /// Subscriber counts have not been sent.
    Subscribers,
    /// The driver is waiting for a long entry.
    Entry,
    /// A request or a read has timed out.
    Timeout,
    /// The borrower has used up its time.
    Backlog,
}

impl fmt::Display for DriverWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DriverWork::Report(shard) => write!(f, "the log of shard {shard} has news for the shard worker"),
            DriverWork::Frames => f.write_str("there are messages for a process without a lane"),
            DriverWork::Transfer => f.write_str("a lane has a large transfer"),
            DriverWork::Fence => f.write_str("a lane waits for subscriber counts"),
            DriverWork::Subscribers => f.write_str("subscriber counts have changed"),
            DriverWork::Entry => f.write_str("a slow entry is running"),
            DriverWork::Timeout => f.write_str("a call has timed out"),
            DriverWork::Backlog => f.write_str("the native threads have a backlog"),
        }
    }
}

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

    fn require_no_driver(&self) -> Result<(), DriverWork> {
        if let Some(&shard) = self.reports.front() {
            Err(DriverWork::Report(shard))
        } else if self.outbox.next_receiver().is_some() {
            Err(DriverWork::Frames)
        } else if self.lanes.poll_at.is_some() {
            Err(DriverWork::Transfer)
        } else if self.has_fences() {
            Err(DriverWork::Fence)
        } else {
            Ok(())
        }
    }

    /// Whether the driver has yet to send subscriber counts, which a later write must not overtake on a lane.
    fn has_unreported_subscribers(&self) -> bool {
        let first = self.shard(0).filter(|_| self.lane_count() > 0);
        let registered = first.and_then(|log| log.machine.registered());
        registered.is_some_and(|shard| shard.keyspace.listeners().broker.has_unreported())
    }

    /// Checks that the logs can be lent now. If the driver is waiting for a long entry, two threads would finish it.
    pub fn loan_deadlines(&self) -> Result<LoanDeadlines, DriverWork> {
        self.require_no_driver()?;
        if self.has_unreported_subscribers() {
            return Err(DriverWork::Subscribers);
        }
        if self.open_shards().any(|log| log.applying.executing().is_some()) {
            return Err(DriverWork::Entry);
        }
        let timeout_at = |log: &ShardLog<M>| log.own.session.deadline().min(log.own.reads.deadline());
        Ok(LoanDeadlines {
            borrower: self.next_step_at(),
            driver: self.open_shards().map(timeout_at).fold(NEVER, Ms::min),
        })
    }

    /// Returns a number that changes when any entry is appended or applied.
    pub fn progress(&self) -> u64 {
        let of_shard = |log: &ShardLog<M>| log.entries.last_index() + log.entries.applied();
        self.open_shards().map(of_shard).sum()
    }

    /// Advances until no work is left, and returns the next deadline. Or returns why the driver has to continue.
    ///
    /// That is also the case if work is left when `is_late`. Under such a load, the worker should apply entries while the
    /// disk thread syncs the next ones.
    pub fn advance_lent(
        &mut self,
        time: impl Fn() -> Time,
        is_late: impl Fn() -> bool,
    ) -> Result<Result<Ms, DriverWork>, Fault> {
        self.take_requests(time().now);
        if self.has_unreported_subscribers() {
            return Ok(Err(DriverWork::Subscribers));
        }
        loop {
            let has_input = self.read_lanes(|| time().now)?;
            let time = time();
            self.finish_entries(time.now)?;
            let step_at = self.advance(time, &is_late)?;
            if let Err(work) = self.require_no_driver() {
                return Ok(Err(work));
            } else if step_at != AT_ONCE && !has_input {
                // A deadline that a step has left in the past is a timeout, which only the driver can report.
                return Ok((step_at > time.now).then_some(step_at).ok_or(DriverWork::Timeout));
            } else if is_late() {
                return Ok(Err(DriverWork::Backlog));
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
            if !log.collect_entry(now)? && log.applying.executing().is_some() {
                self.executing.push_back(shard);
            }
        }
        Ok(())
    }
}
