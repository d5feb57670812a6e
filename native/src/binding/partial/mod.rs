//! Functions for a cluster with partial replication.

mod forwarding;
mod state_machine;

pub(super) use state_machine::Extension;

use super::runtime::guard::Refused;
use super::state_machine::registered;
use crate::command::route::{join_cursor, split_cursor};
use crate::keyspace::registry;
use napi_derive::napi;

/// The memory of a shard in this process, with the settings that limit it.
#[napi(object)]
pub struct ShardMemory {
    /// The bytes that count towards the limit.
    pub used_bytes: f64,
    /// The part of `max_memory` for this shard.
    pub budget_bytes: f64,
    /// The limit of a whole process in bytes.
    pub max_memory: f64,
    /// The name of the policy.
    #[napi(ts_type = "MaxMemoryPolicy")]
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

/// Limits a shard to one of `parts` equal parts of the memory limit, whatever the other shards use. The first call must
/// precede the first entry.
#[napi(catch_unwind)]
pub fn machine_divide_limit(id: u32, parts: u32) -> Result<(), Refused> {
    registered(id)?.keyspace.divide_limit(parts as usize);
    Ok(())
}

/// Returns null before [`machine_divide_limit`], and without a memory limit. Takes no lock of a segment, so a worker can
/// call it while a script runs (rule G4).
#[napi(catch_unwind)]
pub fn machine_memory(id: u32) -> Option<ShardMemory> {
    let is_partial_mode = registry::in_use(id)?.keyspace.is_partial_mode();
    memory_budget(id).filter(|_| is_partial_mode)
}

/// Memory usage and budget, across all shards unless `copies` is set. `null` without a limit. Never blocks.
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

/// Decodes a cursor of a store with several shards. Returns `null` if it is no valid number.
#[napi(catch_unwind)]
pub fn split_scan_cursor(cursor: &[u8]) -> Option<ScanPosition> {
    split_cursor(cursor).ok().map(|(shard, position)| ScanPosition {
        shard: shard as u32,
        cursor: position.to_string(),
    })
}

/// The reverse of [`split_scan_cursor`].
#[napi(catch_unwind)]
pub fn join_scan_cursor(position: ScanPosition) -> String {
    join_cursor(position.shard as usize, position.cursor.parse().unwrap_or(0)).to_string()
}
