//! The apply thread of a shard as its log sees it: the real one, or one that the simulator steps.

use super::super::runtime::guard::Refused;
use super::super::state_machine::shard;
use super::loan::{Loan, advance_lent};
use crate::log::breaks::Break;
use crate::log::{Borrower, Index};
use crate::state_machine::{Outcomes, SessionId};
use std::sync::Arc;
use std::time::Duration;

/// The arguments of [`crate::log::Machine::apply`].
pub struct Job {
    pub index: Index,
    pub commit: Index,
    pub payload: Option<Arc<[u8]>>,
    pub own: SessionId,
}

#[derive(Clone)]
pub struct ApplyThread {
    pub machine: u32,
    #[cfg(feature = "simulator")]
    pub stepped: Option<Arc<super::simulator::SteppedThread>>,
}

impl ApplyThread {
    /// Applies an entry. Returns `None` if the thread needs longer than `wait` for its part.
    pub fn apply(&self, job: Job, wait: Duration) -> Result<Option<Outcomes>, Refused> {
        #[cfg(feature = "simulator")]
        if let Some(stepped) = &self.stepped {
            stepped.start(job);
            return Ok(None);
        }
        self.execute(&job, wait)
    }

    pub fn execute(&self, job: &Job, wait: Duration) -> Result<Option<Outcomes>, Refused> {
        shard(self.machine)?.apply(job.index, job.commit, job.payload.as_ref(), job.own, wait)
    }

    /// Returns the outcomes of the current entry, if it has finished.
    pub fn collect(&self) -> Result<Option<Outcomes>, Refused> {
        #[cfg(feature = "simulator")]
        if let Some(stepped) = &self.stepped {
            return stepped.collect(self);
        }
        shard(self.machine)?.collect()
    }

    /// Makes the thread advance the lent logs after its current entry, instead of waking the worker (rule G11).
    pub fn continue_loan(&self, loan: Arc<Loan>) -> Result<(), Refused> {
        // A `Break` is an injected bug, which only the simulator enables.
        if Break::ApplyThreadLeavesLoan.is_on() {
            return Ok(());
        }
        let continuation = move || _ = advance_lent(&loan, Borrower::Apply);
        #[cfg(feature = "simulator")]
        if let Some(stepped) = &self.stepped {
            stepped.after_entry(continuation);
            return Ok(());
        }
        shard(self.machine)?.after_entry(continuation);
        Ok(())
    }
}
