//! The commands that the driver of a shard gives to its log: about requests, the group clock and the state machine.

use super::super::runtime::guard::Refused;
use super::super::state_machine::{FAULTED, GroupTime};
use super::copied;
use super::raft::{ShardLog, integers, malformed};
use crate::log::frames::parse_proposal;
use crate::log::{AbandonCode, Abandoned, GroupClock, Time};
use crate::state_machine::{PayloadHeader, PayloadWriter};
use napi::Env;
use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

/// Consecutive requests of one calling thread that get no reply.
#[napi(object, js_name = "NativeAbandoned")]
pub struct AbandonedRequests {
    /// See [`Abandoned::caller`].
    pub caller: u32,
    /// See [`Abandoned::first_id`].
    pub first_id: f64,
    /// See [`Abandoned::count`].
    pub count: f64,
    /// The code of the error.
    #[napi(ts_type = "'NO_QUORUM' | 'TIMEOUT' | 'SESSION_EXPIRED' | 'WITHDRAWN'")]
    pub code: String,
    /// See [`Abandoned::may_take_effect`].
    pub may_take_effect: bool,
}

impl From<Abandoned> for AbandonedRequests {
    fn from(requests: Abandoned) -> AbandonedRequests {
        let code = match requests.code {
            AbandonCode::NoQuorum => "NO_QUORUM",
            AbandonCode::Timeout => "TIMEOUT",
            AbandonCode::SessionExpired => "SESSION_EXPIRED",
            AbandonCode::Withdrawn => "WITHDRAWN",
        };
        AbandonedRequests {
            caller: requests.caller as u32,
            first_id: requests.first_id as f64,
            count: requests.count as f64,
            code: code.into(),
            may_take_effect: requests.may_take_effect,
        }
    }
}

#[napi]
impl ShardLog {
    /// D3: continues the group clock from the newest time in storage.
    #[napi(catch_unwind)]
    pub fn recover_clock(&self, now: f64, stored: GroupTime, is_same_boot: bool) -> Result<(), Refused> {
        self.run(|log| log.clock = GroupClock::recovered(now, stored.into(), is_same_boot))
    }

    /// Reads the group clock of a leader, and returns a payload without requests.
    #[napi(catch_unwind)]
    pub fn empty_payload<'env>(
        &self,
        env: &'env Env,
        now: f64,
        wall_ms: f64,
        is_wall_accepted: bool,
        is_comparison: bool,
    ) -> Result<BufferSlice<'env>, Refused> {
        let header = self.run(|log| {
            log.header(Time {
                now,
                wall_ms,
                is_wall_accepted,
            })
        })?;
        copied(
            env,
            &PayloadWriter::new(PayloadHeader {
                is_comparison,
                ..header
            })
            .finish(),
        )
    }

    /// Queues or refuses the session batches in the body of a frame. Returns their session, or 0.
    #[napi(catch_unwind)]
    pub fn proposal(&self, from: f64, body: &[u8]) -> Result<f64, Refused> {
        let proposal = parse_proposal(body).map_err(malformed)?;
        self.run(|log| log.receive_proposal(from as u64, &proposal))?;
        Ok(proposal.session as f64)
    }

    /// Asks another process to send its requests again.
    #[napi(catch_unwind)]
    pub fn refuse(&self, sender: f64) -> Result<(), Refused> {
        self.run(|log| log.refuse(sender as u64))
    }

    /// X3: the leader has refused requests of this process, so all are sent again after a pause.
    #[napi(catch_unwind)]
    pub fn refused(&self, now: f64) -> Result<(), Refused> {
        self.run(|log| log.own.refused(now))
    }

    /// X3: the leader or the connection to it has changed. Repeats the requests, and refuses the queued ones of others.
    #[napi(catch_unwind)]
    pub fn leader_changed(&self, now: f64) -> Result<(), Refused> {
        self.run(|log| log.leader_changed(now))
    }

    /// Continues in a new session. The requests that were sent are abandoned.
    #[napi(catch_unwind)]
    pub fn restart_session(&self) -> Result<(), Refused> {
        self.run(|log| log.own.session.restart())
    }

    /// F8: sets the end of the read lease, or 0, and its bound if that has changed.
    #[napi(catch_unwind)]
    pub fn set_read_lease(&self, until: f64, bound: Option<f64>) -> Result<(), Refused> {
        self.run(|log| log.set_read_lease(until, bound.map(|index| index as u64)))
    }

    /// Lets the requests leave that have waited because of the condition `reportsRequests`.
    #[napi(catch_unwind)]
    pub fn release_requests(&self) -> Result<(), Refused> {
        self.run(|log| log.has_new_requests = false)
    }

    /// Abandons the requests with a deadline up to `until`, with `TIMEOUT` or else `NO_QUORUM`. Spares patient ones.
    #[napi(catch_unwind)]
    pub fn expire(&self, until: f64, has_quorum: bool) -> Result<(), Refused> {
        let code = if has_quorum {
            AbandonCode::Timeout
        } else {
            AbandonCode::NoQuorum
        };
        self.run(|log| log.own.session.expire(until, code))
    }

    /// X8: abandons the patient requests that `expire` has spared, with `TIMEOUT`.
    #[napi(catch_unwind)]
    pub fn expire_patient(&self) -> Result<(), Refused> {
        self.run(|log| log.own.session.expire_patient())
    }

    /// Abandons those of the caller's requests that were never sent.
    #[napi(catch_unwind)]
    pub fn withdraw(&self, caller: u32, ids: Vec<f64>) -> Result<(), Refused> {
        self.run(|log| log.own.session.withdraw(caller as usize, integers(ids)))
    }

    #[napi(catch_unwind)]
    pub fn take_abandoned(&self) -> Result<Vec<AbandonedRequests>, Refused> {
        self.run(|log| log.own.session.abandoned.drain(..).map(Into::into).collect())
    }

    /// X2: takes the outcomes of the requests in a loaded snapshot from its sessions, and follows its clocks.
    #[napi(catch_unwind)]
    pub fn snapshot_loaded(&self, now: f64, time: GroupTime) -> Result<(), Refused> {
        self.attempt(|log| log.snapshot_loaded(now, time.into()))
    }

    /// Finishes the entry on the apply thread, which must have ended.
    #[napi(catch_unwind)]
    pub fn collect_entry(&self, now: f64) -> Result<(), Refused> {
        let has_ended = self.attempt(|log| log.collect_entry(now))?;
        has_ended.ok_or_else(|| Refused::new(FAULTED, "no entry has been executed".to_string()))
    }

    /// Only for a stepped log, whose host executes the entries.
    #[napi(catch_unwind)]
    pub fn finish_entry(&self, now: f64, outcomes: Option<&[u8]>) -> Result<(), Refused> {
        self.attempt(|log| log.finish_entry(now, outcomes.unwrap_or_default().to_vec()))
    }

    /// D6: whether the last applied entry is a comparison.
    #[napi(catch_unwind)]
    pub fn is_at_comparison(&self) -> Result<bool, Refused> {
        self.read(|log| log.is_at_comparison())
    }

    /// The driver has seen the last applied entry, so its outcomes leave, and the next one can start.
    #[napi(catch_unwind)]
    pub fn resume(&self, now: f64) -> Result<(), Refused> {
        self.attempt(|log| log.resume(now))
    }

    #[napi(catch_unwind)]
    pub fn set_write_rate(&self, bytes_per_ms: f64) -> Result<(), Refused> {
        self.run(|log| log.proposing.rate = bytes_per_ms)
    }

    /// Returns the milliseconds from the proposal to the commit of each entry since the last call.
    #[napi(catch_unwind)]
    pub fn take_durations(&self) -> Result<Vec<f64>, Refused> {
        self.run(|log| std::mem::take(&mut log.proposing.durations))
    }
}
