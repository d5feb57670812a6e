//! The replicated log for the shard worker and its callers.

mod apply_thread;
mod caller;
mod fields;
mod lane;
mod loan;
mod logs;
mod machine;
mod partial;
mod raft;
mod requests;
#[cfg(feature = "simulator")]
mod simulator;
mod state;
mod stored;

pub(super) use lane::{LaneSocket, lane_socket_of};
pub(super) use loan::{Loan, advance_lent, time_until};
pub(super) use raft::{LogEntry, entry_id, kind_of};
pub(super) use state::closed;

use super::runtime::guard::Refused;
use super::state_machine::{FAULTED, IO, shard};
use crate::log::{Fault, Mailbox};
use crate::platform::{Waker, into_descriptor};
use crate::queue::Wake;
use napi::Env;
use napi::bindgen_prelude::BufferSlice;
use std::sync::Arc;

impl From<Fault> for Refused {
    fn from(fault: Fault) -> Refused {
        Refused::new(fault.code, fault.message)
    }
}

impl From<Refused> for Fault {
    fn from(refused: Refused) -> Fault {
        Fault {
            code: refused.status,
            message: refused.reason.clone(),
        }
    }
}

/// Breaks the rule with this number, or none. See [`crate::log::breaks`].
#[cfg(feature = "breaks")]
#[napi_derive::napi(catch_unwind)]
pub fn logs_break(rule: Option<u32>) {
    crate::log::breaks::BROKEN.set(rule);
}

/// Returns the mailbox of the store that has `machine` as its first shard, or an unconnected one.
pub(super) fn mailbox_of(machine: Option<u32>) -> Result<Arc<Mailbox>, Refused> {
    let first = machine.map(shard).transpose()?;
    Ok(first.map(|shard| shard.mailbox.clone()).unwrap_or_default())
}

/// Like [`mailbox_of`], for the logs of that store.
pub(super) fn loan_of(machine: Option<u32>) -> Result<Arc<Loan>, Refused> {
    let first = machine.map(shard).transpose()?;
    let loan = first.and_then(|shard| shard.loan.lock().upgrade());
    Ok(loan.unwrap_or_else(|| Arc::new(Loan::new(None))))
}

/// Returns a descriptor that the event loop of the calling thread has to read. `connect` can create any number of functions
/// that make it readable.
pub(super) fn listen(connect: impl FnOnce(&dyn Fn() -> Wake)) -> Result<i32, Refused> {
    let opened = Waker::new().and_then(|(waker, end)| Ok((waker, into_descriptor(end)?)));
    let (waker, descriptor) = opened.map_err(|error| {
        Refused::new(
            IO,
            format!("cannot open a socket between the threads of the store: {error}"),
        )
    })?;
    let waker = Arc::new(waker);
    connect(&|| {
        let waker = waker.clone();
        Box::new(move || waker.wake())
    });
    Ok(descriptor)
}

/// Returns a copy in memory of JavaScript.
pub(super) fn copied<'env>(env: &Env, bytes: &[u8]) -> Result<BufferSlice<'env>, Refused> {
    BufferSlice::copy_from(env, bytes)
        .map_err(|error| Refused::new(FAULTED, format!("the log needs a Buffer: {error}")))
}
