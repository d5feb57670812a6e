//! How native threads advance the logs that the shard worker has lent (rule G11). `src/native/addon-log.ts` documents
//! the methods.
#![allow(missing_docs, reason = "see above")]

use super::super::runtime::guard::{Refused, guarded};
use super::logs::{Logs, is_late_from_now};
use super::machine::MachineRef;
use crate::clock::{boottime_ms, exact_wall_ms};
use crate::log::{self, Borrower, Fault, Ms, Time};
use napi_derive::napi;
use std::time::Duration;

/// The logs, with what a borrower and the worker have to tell each other.
pub struct Lendable {
    pub logs: log::Logs<MachineRef>,
    /// As of the start of the loan.
    is_wall_accepted: bool,
    progress: u64,
    /// Why a borrower has handed the logs back, until the worker faults the store.
    fault: Option<Fault>,
}

/// Holds `None` once the logs are closed.
pub type Loan = log::Loan<Option<Lendable>>;

impl Lendable {
    pub fn new(logs: log::Logs<MachineRef>) -> Lendable {
        Lendable {
            logs,
            is_wall_accepted: false,
            progress: 0,
            fault: None,
        }
    }

    fn advance(&mut self, clocks: impl Fn() -> (Ms, f64), is_late: impl Fn() -> bool) -> Option<Ms> {
        let is_wall_accepted = self.is_wall_accepted;
        let time = || {
            let (now, wall_ms) = clocks();
            Time {
                now,
                wall_ms,
                is_wall_accepted,
            }
        };
        let result = guarded(|| Ok(self.logs.advance_lent(time, is_late)?));
        result.map_err(|error| self.fault = Some(error.into())).ok()?
    }
}

/// Advances the logs if they are lent. Returns how long the disk thread may sleep.
pub fn advance_lent(loan: &Loan, borrower: Borrower) -> Duration {
    let clocks = || (boottime_ms(), exact_wall_ms());
    let deadline = loan.borrow(borrower, |lent| {
        lent.as_mut()?.advance(clocks, is_late_from_now())
    });
    Duration::try_from_secs_f64((deadline - boottime_ms()).max(0.0) / 1e3).unwrap_or(Duration::MAX)
}

#[napi]
impl Logs {
    #[napi(catch_unwind)]
    pub fn lend(&self, is_wall_accepted: bool) -> Result<Option<f64>, Refused> {
        let deadlines = self.shared.with_lendable(|lendable| {
            lendable.is_wall_accepted = is_wall_accepted;
            lendable.progress = lendable.logs.progress();
            Ok(lendable.logs.loan_deadlines())
        })?;
        let Some(deadlines) = deadlines else {
            return Ok(None);
        };
        self.shared.loan().lend(deadlines.borrower);
        Ok(Some(deadlines.driver))
    }

    #[napi(catch_unwind)]
    pub fn reclaim(&self) -> Result<bool, Refused> {
        self.shared.with_lendable(|lendable| match lendable.fault.take() {
            Some(fault) => Err(fault.into()),
            None => Ok(lendable.logs.progress() != lendable.progress),
        })
    }

    #[napi(catch_unwind)]
    pub fn is_lent(&self) -> bool {
        self.shared.loan().is_lent()
    }

    #[napi(catch_unwind)]
    pub fn advance_lent(&self, now: f64, wall_ms: f64, is_apply_thread: bool) -> f64 {
        let borrower = match is_apply_thread {
            true => Borrower::Apply,
            false => Borrower::Disk {
                has_lane_event: false,
            },
        };
        let advance = |lent: &mut Option<Lendable>| lent.as_mut()?.advance(|| (now, wall_ms), || false);
        self.shared.loan().borrow(borrower, advance)
    }

    #[napi(catch_unwind)]
    pub fn set_peeking(&self, is_peeking: bool) -> Result<(), Refused> {
        self.shared.set_peeking(is_peeking)
    }
}
