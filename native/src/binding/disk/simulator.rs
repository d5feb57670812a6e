//! A disk without a thread, which a test steps, and a queue without a disk.

use super::super::log::{LogEntry, closed, loan_of, mailbox_of};
use super::super::runtime::guard::{Refused, guarded};
use super::LogQueue;
use super::thread::Disk;
use super::values::{LogHardState, TestDevice};
use crate::disk::{Shared, Task, Writer};
use crate::log::{DiskQueue, DiskRequest, Record};
use napi::Env;
use napi_derive::napi;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};

/// What a [`Disk`] has in place of a thread.
pub struct SteppedWriter {
    writer: Writer,
    /// The tasks that the test has started. Those of a dropped writer never run, as in a crash.
    tasks: Vec<Weak<Task>>,
}

/// Like `disk_open`, but there is no thread, and the test calls each step. `close` drops the logs like a crash.
#[napi(catch_unwind)]
pub fn stepped_disk_open(machine: Option<u32>) -> Result<Disk, Refused> {
    let signal = loan_of(machine)?.disk_signal.clone();
    let shared = Arc::new(Shared::new(mailbox_of(machine)?, signal));
    let (writer, tasks) = (Writer::new(shared.clone()), Vec::new());
    Ok(Disk {
        shared,
        thread: None,
        stepped: Some(SteppedWriter { writer, tasks }),
    })
}

impl Disk {
    fn step<T>(&mut self, step: impl FnOnce(&mut Writer) -> T) -> Result<T, Refused> {
        let stepped = self.stepped.as_mut().ok_or_else(closed)?;
        guarded(|| Ok(step(&mut stepped.writer)))
    }
}

#[napi]
impl Disk {
    /// Reads the entries that the logs have asked for. Returns false if no read has finished.
    #[napi(catch_unwind)]
    pub fn read(&mut self) -> Result<bool, Refused> {
        self.step(Writer::read)
    }

    /// Makes one write in each log with requests. Returns false if there was nothing to do.
    #[napi(catch_unwind)]
    pub fn write(&mut self, mut device: TestDevice<'_>, now_ms: f64) -> Result<bool, Refused> {
        self.step(|writer| writer.write(&mut device, now_ms))
    }

    /// Syncs and acknowledges these writes.
    #[napi(catch_unwind)]
    pub fn settle(&mut self, mut device: TestDevice<'_>) -> Result<(), Refused> {
        self.step(|writer| writer.settle(&mut device))
    }

    /// Returns the ids of the background syncs and removals that begin now. Not between `write` and
    /// `settle`.
    #[napi(catch_unwind)]
    pub fn start_tasks(&mut self, mut device: TestDevice<'_>) -> Result<Vec<u32>, Refused> {
        let started = self.step(|writer| writer.start_tasks(&mut device))?;
        let tasks = &mut self.stepped.as_mut().ok_or_else(closed)?.tasks;
        let first = tasks.len() as u32;
        tasks.extend(started.iter().map(Arc::downgrade));
        Ok((first..tasks.len() as u32).collect())
    }

    /// Runs one of these tasks. The next `write` sees its result.
    #[napi(catch_unwind)]
    pub fn run_task(&self, task: u32, mut device: TestDevice<'_>) {
        let find = |stepped: &SteppedWriter| stepped.tasks.get(task as usize)?.upgrade();
        if let Some(task) = self.stepped.as_ref().and_then(find) {
            task.run(&mut device);
        }
    }

    /// Schedules the work that is due periodically, and lets the next `write` retry after a
    /// shortage.
    #[napi(catch_unwind)]
    pub fn tick(&mut self) -> Result<(), Refused> {
        self.step(|writer| {
            writer.tick();
            writer.allow_retry();
        })
    }
}

/// Returns a queue without a disk, for tests.
#[napi(catch_unwind)]
pub fn log_queue_open() -> LogQueue {
    LogQueue {
        queue: Arc::new(DiskQueue::new(u64::MAX, None)),
    }
}

#[napi(object, object_from_js = false)]
pub struct TakenRecord<'env> {
    pub hard_state: Option<LogHardState>,
    pub entry: Option<LogEntry<'env>>,
}

#[napi]
impl LogQueue {
    /// For a test that acts as the disk: removes the queued records.
    #[napi(catch_unwind)]
    pub fn take_records<'env>(&self, env: &'env Env) -> Result<Vec<TakenRecord<'env>>, Refused> {
        let (mut requests, mut taken) = (VecDeque::new(), Vec::new());
        self.queue.take(&mut requests);
        for request in requests {
            let (hard_state, entry) = match request {
                DiskRequest::Append(Record::HardState(state)) => (Some(state.into()), None),
                DiskRequest::Append(Record::Entry(entry)) => (
                    None,
                    Some(LogEntry::new(env, entry.entry_id, entry.kind, &entry.data)?),
                ),
                _ => continue,
            };
            taken.push(TakenRecord { hard_state, entry });
        }
        Ok(taken)
    }

    /// For such a test: the requests up to this number are finished.
    #[napi(catch_unwind)]
    pub fn finish(&self, number: f64) {
        self.queue.finish(number as u64, 0);
    }
}
