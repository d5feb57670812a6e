//! Blocking work that runs beside the disk thread, so that writes do not wait for it.

use super::Device;
use super::error::Result;
use crate::log::Ms;
use crate::sync::Mutex;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

type Work = Box<dyn FnOnce(&mut dyn Device) -> Result<()> + Send>;

/// A sync, a removal or a verification. A log creates it and polls for its result, and the caller of the writer runs it.
pub struct Task {
    work: Mutex<Option<Work>>,
    /// Contains `None` after a panic.
    result: OnceLock<Option<Result<Ms>>>,
}

impl Task {
    pub(super) fn new(work: impl FnOnce(&mut dyn Device) -> Result<()> + Send + 'static) -> Arc<Task> {
        Arc::new(Task {
            work: Mutex::new(Some(Box::new(work))),
            result: OnceLock::new(),
        })
    }

    /// Does the work. Its file handles are dropped before the result appears, so they cannot keep a closed log locked.
    pub fn run(&self, device: &mut dyn Device) {
        let Some(work) = self.work.lock().take() else {
            return;
        };
        let started_at = Instant::now();
        let timed = || work(device).map(|()| started_at.elapsed().as_secs_f64() * 1e3);
        drop(self.result.set(catch_unwind(AssertUnwindSafe(timed)).ok()));
    }

    pub(super) fn is_finished(&self) -> bool {
        self.result.get().is_some()
    }

    /// Returns how long the finished task took. If the task panicked, so does the disk thread, which faults the store.
    pub(super) fn result(&self) -> Result<Ms> {
        let result = self.result.get().cloned().flatten();
        result.expect("the task has finished without a panic")
    }
}
