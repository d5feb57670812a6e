//! The Node.js addon. No other module uses Node-API.
//!
//! Frequent functions are raw callbacks with the keyspace as their data pointer. A read crosses the boundary
//! once, and copies its argument and its result once. Commands decide nothing here: this layer checks the
//! JavaScript types of arguments, and converts errors to instances of the registered class.

mod activity;
mod argument;
mod backlog;
mod blocked_clients;
mod collection_limits;
mod debug;
mod env;
mod exports;
mod fast_collections;
mod fast_path;
mod file_lock;
mod generic;
mod guard;
mod handle;
mod job;
mod js;
mod load;
mod memory_limit;
mod new_file;
mod peer_socket;
mod permissions;
mod pipeline;
mod rdb;
mod rdb_tools;
mod replica;
mod resp_reply;
mod snapshot;
mod subscriber;

use crate::heap;
use napi::bindgen_prelude::{Env, JsValue, Object};
use napi_derive::napi;

/// Node.js calls this once in each thread that loads the addon.
#[napi(module_exports, catch_unwind)]
pub fn register(exports: Object<'_>, env: Env) -> napi::Result<()> {
    heap::leave_main_heap();
    let added = exports::add_all(env.raw(), exports.raw());
    added.map_err(|failure| napi::Error::from_reason(format!("{failure:?}")))
}
