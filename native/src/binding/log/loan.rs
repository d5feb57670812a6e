//! How native threads advance the logs that the shard worker has lent (rule G11).

use super::super::runtime::guard::{Refused, guarded};
use super::logs::{Logs, is_late_from_now};
use super::machine::MachineRef;
use crate::clock::{boottime_ms, exact_wall_ms};
use crate::log::{self, Borrower, DriverWork, Fault, Ms, Time};
use napi_derive::napi;
use std::time::Duration;

/// The logs, with what a borrower and the worker have to tell each other.
pub struct Lendable {
    pub logs: log::Logs<MachineRef>,
    /// As of the start of the loan.
    is_wall_accepted: bool,
    progress: u64,
    /// The error of a borrower, until the worker faults the store.
    fault: Option<Fault>,
    /// Why a borrower has handed the logs back, or why the worker could not lend them.
    driver_work: Option<DriverWork>,
    /// In a simulation: the readings of the lease clock and the wall clock.
    #[cfg(feature = "simulator")]
    pub virtual_clocks: Option<(Ms, f64)>,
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
            driver_work: None,
            #[cfg(feature = "simulator")]
            virtual_clocks: None,
        }
    }

    fn virtual_clocks(&self) -> Option<(Ms, f64)> {
        cfg_select! {
            feature = "simulator" => self.virtual_clocks,
            _ => None,
        }
    }

    /// Returns the next deadline, or `None` to hand the logs back.
    fn advance(&mut self) -> Option<Ms> {
        let (is_wall_accepted, virtual_clocks) = (self.is_wall_accepted, self.virtual_clocks());
        let time = || {
            let (now, wall_ms) = virtual_clocks.unwrap_or_else(|| (boottime_ms(), exact_wall_ms()));
            Time {
                now,
                wall_ms,
                is_wall_accepted,
            }
        };
        let is_really_late = is_late_from_now();
        let is_late = || virtual_clocks.is_none() && is_really_late();
        let result = guarded(|| Ok(self.logs.advance_lent(time, is_late)?));
        let next = result.map_err(|error| self.fault = Some(error.into())).ok()?;
        self.driver_work = next.err();
        next.ok()
    }
}

/// Advances the logs if they are lent. Returns when the disk thread has to call this function again.
pub fn advance_lent(loan: &Loan, borrower: Borrower) -> Ms {
    loan.borrow(borrower, |lent| lent.as_mut()?.advance())
}

/// Returns how long a thread may sleep if it has to wake at `deadline`.
pub fn time_until(deadline: Ms) -> Duration {
    Duration::try_from_secs_f64((deadline - boottime_ms()).max(0.0) / 1e3).unwrap_or(Duration::MAX)
}

/// A rejected append or a closed lane.
#[napi(object, object_from_js = false)]
pub struct LogIncident {
    pub shard: Option<u32>,
    /// The other process, or 0.
    pub peer: f64,
    pub text: String,
}

#[napi]
impl Logs {
    /// G11: lets native threads advance the logs, until any other method of them is called. Returns when the next call
    /// times out, or null if the logs cannot be lent now.
    #[napi(catch_unwind)]
    pub fn lend(&self, is_wall_accepted: bool) -> Result<Option<f64>, Refused> {
        let deadlines = self.shared.with_lendable(|lendable| {
            lendable.is_wall_accepted = is_wall_accepted;
            lendable.progress = lendable.logs.progress();
            let deadlines = lendable.logs.loan_deadlines();
            lendable.driver_work = deadlines.as_ref().err().copied();
            Ok(deadlines.ok())
        })?;
        let Some(deadlines) = deadlines else {
            return Ok(None);
        };
        self.shared.loan().lend(deadlines.borrower);
        Ok(Some(deadlines.driver))
    }

    /// Ends a loan, and returns whether any entry was appended or applied during it. Throws the fault of a borrower.
    #[napi(catch_unwind)]
    pub fn reclaim(&self) -> Result<bool, Refused> {
        self.shared.with_lendable(|lendable| match lendable.fault.take() {
            Some(fault) => Err(fault.into()),
            None => Ok(lendable.logs.progress() != lendable.progress),
        })
    }

    /// Returns why a borrower has ended the last loan, or why the last `lend` has returned null.
    #[napi(catch_unwind)]
    pub fn driver_work(&self) -> Result<Option<String>, Refused> {
        self.shared
            .with_lendable(|lendable| Ok(lendable.driver_work.map(|work| work.to_string())))
    }

    /// Returns the incidents since the last call. Each shard keeps the last 32, and so do the lanes.
    #[napi(catch_unwind)]
    pub fn take_incidents(&self) -> Result<Vec<LogIncident>, Refused> {
        let describe = |incident: log::Incident| LogIncident {
            shard: incident.shard.map(u32::from),
            peer: incident.peer as f64,
            text: incident.kind.to_string(),
        };
        self.shared
            .with(|state| Ok(state.logs.take_incidents().map(describe).collect()))
    }
}
