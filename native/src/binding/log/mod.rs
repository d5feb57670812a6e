//! The replicated log for the shard worker and its callers. `src/native/addon-log.ts` and `src/raft/native-log.ts`
//! document the methods.

mod caller;
mod logs;
mod machine;
mod raft;
mod requests;
mod spread;
mod state;

use super::replica::{FAULTED, IO};
use super::runtime::guard::Refused;
use crate::log::{Fault, Queue};
use crate::platform::{Waker, into_descriptor};
use napi::Env;
use napi::bindgen_prelude::BufferSlice;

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

/// Lets `queue` wake the calling thread, and returns the descriptor that its event loop has to read.
fn listen<T>(queue: &Queue<T>) -> Result<i32, Refused> {
    let opened = Waker::new().and_then(|(waker, end)| Ok((waker, into_descriptor(end)?)));
    let (waker, descriptor) = opened.map_err(|error| {
        Refused::new(
            IO,
            format!("cannot open a socket between the threads of the store: {error}"),
        )
    })?;
    queue.set_wake(Some(Box::new(move || waker.wake())));
    Ok(descriptor)
}

/// Returns a copy in memory of JavaScript.
fn copied<'env>(env: &Env, bytes: &[u8]) -> Result<BufferSlice<'env>, Refused> {
    BufferSlice::copy_from(env, bytes)
        .map_err(|error| Refused::new(FAULTED, format!("the log needs a Buffer: {error}")))
}
