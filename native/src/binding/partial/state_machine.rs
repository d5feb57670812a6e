//! What a state machine needs in a cluster with partial replication: it serves processes that lack the shard, and can drop it.

use crate::binding::runtime::guard::{Refused, Unwound, caught, panicked};
use crate::binding::state_machine::{
    INLINE_NS_MAX, Shard, encoded, machine_collect, registered, shard, with_machine,
};
use crate::clock::boottime_ns;
use crate::keyspace::Keyspace;
use crate::state_machine::partial::{Pace, execute_reads};
use crate::state_machine::{Outcomes, SessionId};
use crate::sync::Mutex;
use napi::Env;
use napi::bindgen_prelude::{BufferSlice, Either, Uint8ArraySlice};
use napi_derive::napi;
use std::time::Duration;

/// After this time, the thread for reads returns its outcomes, so that the reads of other processes get their turn.
const READS_NS_MAX: u64 = 10_000_000;

/// What a [`Shard`] keeps for the processes that lack it. It stays empty without the option `copies`.
#[derive(Default)]
pub(in crate::binding) struct Extension {
    /// The sessions of non-hosts from the next entry on. They wait here, because a long entry keeps the state machine locked.
    next_non_hosts: Mutex<Option<Vec<SessionId>>>,
}

impl Extension {
    /// Passes new sessions of non-hosts to the state machine of `shard`.
    #[inline]
    pub fn before_entry(&self, shard: &Shard) -> Result<(), Refused> {
        match self.next_non_hosts.lock().take() {
            Some(non_hosts) => shard.run(|machine| machine.set_non_hosts(non_hosts)),
            None => Ok(()),
        }
    }
}

/// Sets the sessions for which the state machine collects outcomes, from the next entry on. Each peer with partial
/// replication calls it at its start (rule H3).
#[napi(catch_unwind)]
pub fn machine_set_non_hosts(id: u32, sessions: Vec<f64>) -> Result<(), Refused> {
    let sessions = sessions.into_iter().map(|session| session as u64).collect();
    *shard(id)?.partial.next_non_hosts.lock() = Some(sessions);
    Ok(())
}

/// Returns the outcomes that were collected for non-hosts, null for none. Must be called between two entries.
#[napi(catch_unwind)]
pub fn machine_take_non_host_outcomes(env: &Env, id: u32) -> Result<Option<BufferSlice<'_>>, Refused> {
    encoded(env, with_machine(id, |machine| machine.take_non_host_outcomes())?)
}

/// Frees the keys and the sessions. Must be called between two entries.
#[napi(catch_unwind)]
pub fn machine_drop(id: u32) -> Result<(), Refused> {
    with_machine(id, |machine| machine.drop_data())
}

/// Executes the first reads of a request chunk, and returns their outcomes. Unless `may_inline` is set and the first
/// read is short, another thread does that. Returns false if it needs longer than `wait_ms`: see [`machine_collect`].
/// The functions that wait for an entry wait for these reads if `is_read` is set.
#[napi(catch_unwind, ts_return_type = "Buffer | null | false")]
pub fn machine_read<'env>(
    env: &'env Env,
    id: u32,
    chunk: Uint8ArraySlice<'env>,
    first_seq: f64,
    may_inline: bool,
    wait_ms: u32,
) -> Result<Either<Option<BufferSlice<'env>>, bool>, Refused> {
    let (registered, first_seq) = (registered(id)?, first_seq as u64);
    if may_inline {
        let outcomes = read(&registered.keyspace, &chunk, first_seq, true)?;
        if !outcomes.is_empty() {
            return encoded(env, outcomes.into_bytes()).map(Either::A);
        }
    }
    let shard = shard(id)?;
    let reader = shard.reader()?;
    let chunk = chunk.to_vec();
    reader.start(move || read(&registered.keyspace, &chunk, first_seq, false));
    if reader.wait(Duration::from_millis(wait_ms.into())) {
        machine_collect(env, id, Some(true)).map(Either::A)
    } else {
        Ok(Either::B(false))
    }
}

fn read(keyspace: &Keyspace, chunk: &[u8], first_seq: u64, is_worker: bool) -> Result<Outcomes, Refused> {
    let until_ns = boottime_ns() + if is_worker { INLINE_NS_MAX } else { READS_NS_MAX };
    match caught(|| execute_reads(keyspace, chunk, first_seq, Pace { is_worker, until_ns })) {
        Ok(outcomes) => Ok(outcomes),
        // A read changes nothing, so only its caller has to learn that the reply did not fit into memory.
        Err(Unwound::OutOfMemory) if !keyspace.is_faulted() => {
            let mut outcomes = Outcomes::default();
            outcomes.reply(
                first_seq,
                b"-OOM the leader of the shard has no memory for the reply\r\n",
            );
            Ok(outcomes)
        }
        Err(_) => {
            keyspace.set_faulted();
            Err(panicked())
        }
    }
}
