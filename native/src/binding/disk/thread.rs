//! The disk thread of a store, as its shard worker sees it.

use super::super::log::{advance_lent, closed, listen, loan_of, mailbox_of, time_until};
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::super::state_machine::IO;
use super::LogQueue;
use super::entries::LogContent;
use super::values::{DiskFailure, LogLocation, LogWriteOptions, TestDevice};
use crate::disk::{DiskThread, Event, Shared, Shortage, Task, Writer};
use crate::log::Borrower;
use napi_derive::napi;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

finalize!(Disk);

enum Runner {
    /// Dropping it joins the thread, which also happens when a worker is terminated.
    Thread(#[allow(dead_code)] DiskThread),
    /// The simulator calls each step.
    Stepped(Writer),
    Closed,
}

/// The writer of the logs of one store. See [`Writer`].
#[napi(custom_finalize)]
pub struct Disk {
    shared: Arc<Shared>,
    runner: Runner,
    /// The tasks that the simulator has started. Those of a dropped writer never run, as in a crash.
    tasks: Vec<Weak<Task>>,
}

/// [`Event`] describes each kind.
#[napi(object, js_name = "NativeDiskEvent", object_from_js = false)]
#[derive(Default)]
pub struct DiskEvent {
    #[napi(ts_type = "'opened' | 'finished' | 'failed' | 'closed' | 'shortage' | 'crashed'")]
    pub event: String,
    pub log: Option<u32>,
    pub content: Option<LogContent>,
    pub failure: Option<DiskFailure>,
    #[napi(ts_type = "Shortage")]
    pub shortage: Option<String>,
}

impl From<Event> for DiskEvent {
    fn from(event: Event) -> DiskEvent {
        let named = |event: &str, log| DiskEvent {
            event: event.into(),
            log,
            ..DiskEvent::default()
        };
        let name_of = |shortage| match shortage {
            Shortage::Space => "space".into(),
            Shortage::Descriptors => "descriptors".into(),
            Shortage::Memory => "memory".into(),
        };
        match event {
            Event::Opened(log, content, reads) => DiskEvent {
                content: Some(LogContent::recovered(content, Some(reads))),
                ..named("opened", Some(log))
            },
            Event::Finished(log) => named("finished", Some(log)),
            Event::Failed(log, error) => DiskEvent {
                failure: Some(error.into()),
                ..named("failed", Some(log))
            },
            Event::Closed(log) => named("closed", Some(log)),
            Event::Shortage(shortage) => DiskEvent {
                shortage: shortage.map(name_of),
                ..named("shortage", None)
            },
            Event::Crashed => named("crashed", None),
        }
    }
}

/// Starts a disk thread for the store that has `machine` as its first shard. Every `tick_ms`, it syncs all logs and
/// checks their directories. Without `tick_ms` there is no thread, and the simulator calls each step. Throws `IO`.
#[napi(catch_unwind)]
pub fn disk_open(machine: Option<u32>, tick_ms: Option<f64>) -> Result<Disk, Refused> {
    let loan = loan_of(machine)?;
    let shared = Arc::new(Shared::new(mailbox_of(machine)?, loan.disk_signal.clone()));
    let advance = move |has_lane_event| time_until(advance_lent(&loan, Borrower::Disk { has_lane_event }));
    let start = |ms: f64| DiskThread::start(shared.clone(), Duration::from_secs_f64(ms / 1e3), advance);
    let runner = match tick_ms.map(start) {
        Some(Ok(thread)) => Runner::Thread(thread),
        Some(Err(error)) => return Err(Refused::new(IO, format!("cannot start the disk thread: {error}"))),
        None => Runner::Stepped(Writer::new(shared.clone())),
    };
    Ok(Disk {
        shared,
        runner,
        tasks: Vec::new(),
    })
}

impl Disk {
    fn step<T>(&mut self, step: impl FnOnce(&mut Writer) -> T) -> Result<T, Refused> {
        match &mut self.runner {
            Runner::Stepped(writer) => guarded(|| Ok(step(writer))),
            Runner::Thread(_) | Runner::Closed => Err(closed()),
        }
    }
}

#[napi]
impl Disk {
    /// Returns a descriptor that becomes readable when there are events. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn listen(&self) -> Result<i32, Refused> {
        listen(|wake| self.shared.events.set_wake(Some(wake())))
    }

    /// Begins to lock and read a log. Its events have the number `log`.
    #[napi(catch_unwind)]
    pub fn open(
        &self,
        log: u32,
        location: LogLocation,
        options: LogWriteOptions,
        queue_bytes_max: f64,
    ) -> Result<LogQueue, Refused> {
        let queue = self
            .shared
            .open(log, location.parse()?, options.parse()?, queue_bytes_max as u64);
        Ok(LogQueue { queue })
    }

    #[napi(catch_unwind)]
    pub fn take_events(&self) -> Result<Vec<DiskEvent>, Refused> {
        let mut events = VecDeque::new();
        self.shared.events.take(&mut events);
        guarded(|| Ok(events.into_iter().map(DiskEvent::from).collect()))
    }

    /// Returns the milliseconds of each round of syncs since the last call.
    #[napi(catch_unwind)]
    pub fn take_sync_durations(&self) -> Vec<f64> {
        std::mem::take(&mut self.shared.sync_durations.lock())
    }

    /// Makes writes fail during a shortage, instead of waiting.
    #[napi(catch_unwind)]
    pub fn stop_waiting(&self) {
        self.shared.stop_waiting();
    }

    /// Closes the remaining logs without their queued requests, and blocks until the thread has exited. Without a
    /// thread, it drops them like a crash.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.runner = Runner::Closed;
        self.shared.events.set_wake(None);
    }

    /// Without a thread: reads the entries that the logs have asked for. Returns false if no read has finished.
    #[napi(catch_unwind)]
    pub fn read(&mut self) -> Result<bool, Refused> {
        self.step(Writer::read)
    }

    /// Without a thread: makes one write in each log with requests. Returns false if there was nothing to do.
    #[napi(catch_unwind)]
    pub fn write(&mut self, mut device: TestDevice<'_>, now_ms: f64) -> Result<bool, Refused> {
        self.step(|writer| writer.write(&mut device, now_ms))
    }

    /// Without a thread: syncs and acknowledges these writes.
    #[napi(catch_unwind)]
    pub fn settle(&mut self, mut device: TestDevice<'_>) -> Result<(), Refused> {
        self.step(|writer| writer.settle(&mut device))
    }

    /// Without a thread: returns the ids of the background syncs and removals that begin now. Not between `write` and
    /// `settle`.
    #[napi(catch_unwind)]
    pub fn start_tasks(&mut self, mut device: TestDevice<'_>) -> Result<Vec<u32>, Refused> {
        let first = self.tasks.len() as u32;
        let started = self.step(|writer| writer.start_tasks(&mut device))?;
        self.tasks.extend(started.iter().map(Arc::downgrade));
        Ok((first..self.tasks.len() as u32).collect())
    }

    /// Without a thread: runs one of these tasks. The next `write` sees its result.
    #[napi(catch_unwind)]
    pub fn run_task(&self, task: u32, mut device: TestDevice<'_>) {
        if let Some(task) = self.tasks.get(task as usize).and_then(Weak::upgrade) {
            task.run(&mut device);
        }
    }

    /// Without a thread: schedules the work that is due every `tick_ms`, and lets the next `write` retry after a
    /// shortage.
    #[napi(catch_unwind)]
    pub fn tick(&mut self) -> Result<(), Refused> {
        self.step(|writer| {
            writer.tick();
            writer.allow_retry();
        })
    }
}
