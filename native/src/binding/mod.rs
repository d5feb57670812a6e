//! The Node.js addon. No other module uses Node-API.
//!
//! Frequent functions are raw callbacks with the keyspace as their data pointer. A read crosses the boundary
//! once, and copies its argument and its result once. Commands decide nothing here: this layer checks the
//! JavaScript types of arguments, and converts errors to instances of the registered class.
//!
//! `npm run addon-types` generates TypeScript from the `#[napi]` items and their comments. `src/native/addon.ts` declares
//! the raw callbacks.

mod activity;
mod backlog;
mod browse;
mod calls;
mod collection_limits;
mod command_table;
mod commit_page;
mod debug;
mod disk;
mod exports;
mod files;
mod log;
mod memory_limit;
mod nonblocking;
mod partial;
mod peer_socket;
mod permissions;
mod read_lease;
mod reply_decoder;
mod request_parser;
mod runtime;
#[cfg(feature = "simulator")]
mod simulator;
mod state_machine;
mod subscriber;
mod test_time;

use crate::platform;
use napi::bindgen_prelude::{Env, JsValue, Object};
use napi_derive::napi;

/// Node.js calls this once in each thread that loads the addon.
#[napi(module_exports, catch_unwind)]
pub fn register(exports: Object<'_>, env: Env) -> napi::Result<()> {
    platform::stay_loaded();
    let added = exports::add_all(env.raw(), exports.raw());
    added.map_err(|failure| napi::Error::from_reason(format!("{failure:?}")))
}
