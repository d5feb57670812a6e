//! The commands for the log of a shard that this process can lack, because of the option `copies` (rule H3).

use super::super::runtime::guard::Refused;
use super::raft::{ShardLog, malformed};
use crate::state_machine::Outcome;
use napi_derive::napi;

#[napi]
impl ShardLog {
    /// H3: changes the source of the outcomes, as soon as that is possible. Must be called between two entries.
    #[napi(catch_unwind)]
    pub fn set_non_host(&self, now: f64, is_non_host: bool) -> Result<(), Refused> {
        self.attempt(|log| log.set_non_host(now, is_non_host))
    }

    /// H3: handles the outcomes of the entry at `index`, which a leader has sent.
    #[napi(catch_unwind)]
    pub fn non_host_outcomes(
        &self,
        now: f64,
        session: f64,
        index: f64,
        outcomes: &[u8],
    ) -> Result<(), Refused> {
        let outcomes: Vec<_> = Outcome::all_in(outcomes)
            .collect::<Result<_, _>>()
            .map_err(malformed)?;
        self.attempt(|log| log.own.received(now, session as u64, index as u64, &outcomes))
    }
}
