//! The commands for the log of a shard that this process can lack, because of the option `copies` (rule H3).

use super::super::runtime::guard::Refused;
use super::raft::{ShardLog, malformed};
use crate::state_machine::Outcome;
use napi_derive::napi;

#[napi]
#[allow(
    missing_docs,
    reason = "`NativeShardLog` in `src/native/addon-log.ts` describes the methods"
)]
impl ShardLog {
    #[napi(catch_unwind)]
    pub fn set_non_host(&self, now: f64, is_non_host: bool) -> Result<(), Refused> {
        self.attempt(|log| log.set_non_host(now, is_non_host))
    }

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

    #[napi(catch_unwind)]
    pub fn commit_all(&self) -> Result<(), Refused> {
        self.attempt(|log| log.entries.commit_to(log.entries.last_index()))
    }

    #[napi(catch_unwind)]
    pub fn probe_end(&self, now: f64, id: f64) -> Result<(), Refused> {
        self.for_follower(id, |progress, entries| {
            progress.probe(entries.last_index() + 1, now)
        })
    }
}
