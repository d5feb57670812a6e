//! Functions for a cluster with partial replication. `src/native/addon-partial.ts` describes them.

mod forwarding;
mod state_machine;

pub(super) use state_machine::Extension;

use super::runtime::guard::Refused;
use super::state_machine::registered;
use crate::command::route::{join_cursor, split_cursor};
use crate::keyspace::registry;
use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

/// The memory of a shard, and its share of the limit.
#[napi(object)]
pub struct ShardMemory {
    /// The bytes that count towards the limit.
    pub used_bytes: f64,
    /// The part of `max_memory` for this shard.
    pub budget_bytes: f64,
    /// The limit of a process.
    pub max_memory: f64,
    /// The name of the policy.
    pub policy: String,
}

/// The place in a store at which a `SCAN` continues.
#[napi(object)]
pub struct ScanPosition {
    /// The number of the shard.
    pub shard: u32,
    /// The cursor for the keyspace of that shard.
    pub cursor: String,
}

/// Limits a shard to one of `parts` equal parts of the memory limit.
#[napi(catch_unwind)]
pub fn machine_divide_limit(id: u32, parts: u32) -> Result<(), Refused> {
    registered(id)?.keyspace.divide_limit(parts as usize);
    Ok(())
}

/// Takes no lock of a segment, so a worker can call it while a script runs (rule G4).
#[napi(catch_unwind)]
pub fn machine_memory(id: u32) -> Option<ShardMemory> {
    let is_partial_mode = registry::in_use(id)?.keyspace.is_partial_mode();
    memory_budget(id).filter(|_| is_partial_mode)
}

/// Like [`machine_memory`], but also for shards that share one budget.
#[napi(catch_unwind)]
pub fn memory_budget(id: u32) -> Option<ShardMemory> {
    let keyspace = &registry::in_use(id)?.keyspace;
    let limit = keyspace.limit();
    (limit.bytes > 0).then(|| ShardMemory {
        budget_bytes: keyspace.budget_bytes() as f64,
        used_bytes: keyspace.limited_bytes().unwrap_or(0) as f64,
        max_memory: limit.bytes as f64,
        policy: limit.policy.name().into(),
    })
}

/// Returns null for an invalid cursor.
#[napi(catch_unwind)]
pub fn split_scan_cursor(cursor: BufferSlice<'_>) -> Option<ScanPosition> {
    split_cursor(&cursor).ok().map(|(shard, position)| ScanPosition {
        shard: shard as u32,
        cursor: position.to_string(),
    })
}

/// The reverse of [`split_scan_cursor`].
#[napi(catch_unwind)]
pub fn join_scan_cursor(position: ScanPosition) -> String {
    join_cursor(position.shard as usize, position.cursor.parse().unwrap_or(0)).to_string()
}
