//! Logs that make progress only when a test steps them.

mod apply_thread;
mod lane;

pub use apply_thread::SteppedThread;
pub use lane::SimulatedEnd;

use super::loan::{Lendable, advance_lent};
use super::logs::{Logs, logs_open};
use super::raft::{ShardLog, kind_of};
use crate::binding::runtime::guard::Refused;
use crate::log::{Borrower, Ms, Room};
use crate::state_machine::Control;
use napi_derive::napi;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Like [`logs_open`], but the logs leave each entry to the driver, and read no real time.
#[napi(catch_unwind)]
pub fn stepped_logs_open(machine: Option<u32>) -> Result<Logs, Refused> {
    let mut logs = logs_open(machine)?;
    let is_woken = Arc::<AtomicBool>::default();
    logs.is_worker_woken = Some(is_woken.clone());
    let wake = move || is_woken.store(true, Relaxed);
    logs.shared.loan().set_wake_worker(Some(Box::new(wake)));
    Ok(logs)
}

#[napi(object, object_from_js = false)]
pub struct WokenThreads {
    pub disk: bool,
    pub worker: bool,
}

#[napi]
impl Logs {
    /// Whether wake-ups go to the disk thread. False once a borrower has handed the logs back.
    #[napi(catch_unwind)]
    pub fn is_lent(&self) -> bool {
        self.shared.loan().is_lent()
    }

    /// Does what the disk thread does between two rounds. Returns when that thread wakes by itself.
    #[napi(catch_unwind)]
    pub fn step_disk_thread(&self, now: f64, wall_ms: f64, has_lane_event: bool) -> f64 {
        self.set_virtual_clocks(now, wall_ms);
        advance_lent(self.shared.loan(), Borrower::Disk { has_lane_event })
    }

    /// The apply thread of `shard` ends its entry, and runs what a loan has queued behind it.
    #[napi(catch_unwind)]
    pub fn step_apply_thread(&self, now: f64, wall_ms: f64, shard: u32) {
        self.set_virtual_clocks(now, wall_ms);
        let of_shard = |lent: &mut Option<Lendable>| {
            let machine = &lent.as_ref()?.logs.shard(shard as u16)?.machine;
            machine.apply_thread.as_ref()?.stepped.clone()
        };
        if let Some(thread) = self.shared.loan().peek(of_shard) {
            thread.step();
        }
    }

    /// Returns the threads that the loan has woken since the last call.
    #[napi(catch_unwind)]
    pub fn take_wake_ups(&self) -> WokenThreads {
        WokenThreads {
            disk: self.shared.loan().disk_signal.take(),
            worker: self
                .is_worker_woken
                .as_ref()
                .is_some_and(|is_woken| is_woken.swap(false, Relaxed)),
        }
    }

    /// While set, calls leave the logs lent. Setting it refreshes the fields.
    #[napi(catch_unwind)]
    pub fn set_peeking(&self, is_peeking: bool) -> Result<(), Refused> {
        self.shared.set_peeking(is_peeking)
    }
}

impl Logs {
    fn set_virtual_clocks(&self, now: Ms, wall_ms: f64) {
        self.shared.loan().peek(|lent| {
            if let Some(lendable) = lent {
                lendable.virtual_clocks = Some((now, wall_ms));
            }
        });
    }
}

#[napi]
impl ShardLog {
    /// The next entry with requests evicts this key.
    #[napi(catch_unwind)]
    pub fn evict_next(&self, key: String) -> Result<(), Refused> {
        let request = Control::Evict {
            databases: &[0],
            keys: vec![key.as_bytes()],
            only_expiring: false,
        };
        let (bytes, eviction) = (1 << 40, Some(request.to_batch()));
        self.run(|log| {
            log.machine.next_room = Some(Room {
                bytes,
                eviction,
                ..Room::default()
            })
        })
    }

    /// For a test that acts as the disk: adds a durable entry at startup.
    #[napi(catch_unwind)]
    pub fn recover(&self, term: f64, kind: u32, data: &[u8]) -> Result<(), Refused> {
        let kind = kind_of(kind)?;
        self.run(|log| log.entries.append_recovered(term as u64, kind, data))
    }

    /// Returns the size of the entries in memory.
    #[napi(catch_unwind)]
    pub fn memory_bytes(&self) -> Result<f64, Refused> {
        self.read(|log| log.entries.memory_bytes() as f64)
    }
}
