//! What the simulator needs of a state machine. `log/simulator/` and `disk/simulator.rs` have its other parts.

use super::commit_page::open_page;
use super::runtime::guard::Refused;
use super::state_machine::{NS_PER_MS, registered, with_machine};
use crate::keyspace::{PageMemory, SEGMENTS};
use crate::state_machine::mark_entry;
use napi::bindgen_prelude::Uint8Array;
use napi_derive::napi;

const SLICES: usize = 64;

/// Like `machine_open_page`, but only this process can attach. That works on every system.
#[napi(catch_unwind)]
pub fn machine_open_private_page(id: u32, name: String, commit: f64) -> Result<(), Refused> {
    open_page(id, PageMemory::on_heap(), &name, commit)
}

/// Replaces the lease clock by which reads and intents are judged, until the next call.
#[napi(catch_unwind)]
pub fn machine_simulate_clock(id: u32, now_ms: f64) -> Result<(), Refused> {
    let now_ns = (now_ms * NS_PER_MS) as u64;
    registered(id)?.machine.simulate_clock(now_ns);
    Ok(())
}

/// Marks the keys that the entry at `index` can change.
#[napi(catch_unwind)]
pub fn machine_mark_dirty(id: u32, index: f64, payload: Uint8Array) -> Result<(), Refused> {
    let shard = registered(id)?;
    mark_entry(
        &shard.keyspace,
        shard.machine.dirty_keys(),
        index as u64,
        &payload,
    );
    Ok(())
}

/// Returns the digest of one of 64 slices of the keyspace, as 32 hexadecimal digits. Must be called between two entries.
#[napi(catch_unwind)]
pub fn machine_digest_slice(id: u32, slice: u32) -> Result<String, Refused> {
    let segments = SEGMENTS / SLICES;
    let first = slice as usize % SLICES * segments;
    let digest = with_machine(id, |machine| {
        machine.registered().keyspace.digest_of(first..first + segments)
    })?;
    Ok(format!("{digest:032x}"))
}
