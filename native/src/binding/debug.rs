//! Commands of Redis clients that apply to one process.

use super::activity::find;
use super::runtime::guard::Refused;
use crate::command::{self, CommandResult};
use napi_derive::napi;
use std::sync::atomic::Ordering::Relaxed;

fn error_of(result: CommandResult) -> Option<String> {
    result.err().map(|status| status.text().into_owned())
}

/// `SCRIPT KILL`: stops the running script of a shard. Returns the text of an error, or null.
#[napi(catch_unwind)]
pub fn kill_script(id: u32) -> Result<Option<String>, Refused> {
    Ok(error_of(command::kill_script(
        &find(id)?.keyspace.scripts().phase,
    )))
}

/// Removes and returns the warnings about scripts of a shard that were stopped after a write.
#[napi(catch_unwind)]
pub fn take_script_stops(id: u32) -> Vec<String> {
    find(id).map_or(Vec::new(), |found| found.keyspace.scripts().take_stops())
}

/// `DEBUG RELOAD`: converts each value of a shard to the RDB format and back. Returns the text of an error, or null.
#[napi(catch_unwind)]
pub fn reload_values(id: u32) -> Result<Option<String>, Refused> {
    const HAS_LOG: &str =
        "ERR a store with a log cannot be reloaded in place; run BGREWRITEAOF and restart the peer instead";
    let keyspace = &find(id)?.keyspace;
    Ok(if keyspace.follows_log() {
        Some(HAS_LOG.into())
    } else {
        error_of(command::reload(keyspace))
    })
}

/// `DEBUG SET-ACTIVE-EXPIRE`: sets whether the cron thread removes the expired keys of a shard.
#[napi(catch_unwind)]
pub fn set_active_expire(id: u32, is_on: bool) -> Result<(), Refused> {
    find(id)?.keyspace.keeps_expired.store(!is_on, Relaxed);
    Ok(())
}
