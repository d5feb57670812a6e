//! Writes the logs of all shards of a process in rounds: one write for each log, then all syncs at the same time, and then
//! the acknowledgements.

use super::shard_writer::ShardWriter;
use super::{Device, Error, Location, Recovered, Shortage, Task, WriteOptions};
use crate::log::{DiskQueue, Mailbox, Ms, Reads};
use crate::queue::{Queue, Signal};
use crate::sync::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// The number of measured syncs that wait for the driver. Further ones are not recorded.
const DURATIONS_MAX: usize = 65_536;

/// The number by which the driver knows a log.
pub type LogId = u32;

/// A request to open a log.
pub struct Opening {
    /// Names the log in each [`Event`].
    pub id: LogId,
    /// Its files.
    pub location: Location,
    /// How they are written.
    pub options: WriteOptions,
    /// Its further requests.
    pub queue: Arc<DiskQueue>,
}

/// What the driver has to know. Ordinary writes cause no event.
#[derive(Debug)]
pub enum Event {
    /// The log is locked and read, and waits for `DiskRequest::Start`.
    Opened(LogId, Recovered, Arc<Reads>),
    /// All requests up to the next `DiskRequest::Report` are finished, and a new base among them is durable.
    Finished(LogId),
    /// No further request will finish. Only [`Event::Closed`] can follow.
    Failed(LogId, Error),
    /// The files are closed.
    Closed(LogId),
    /// Writes have begun to wait for a resource, or with `None` they continue.
    Shortage(Option<Shortage>),
    /// The thread has panicked or run out of memory, and has dropped all logs.
    Crashed,
}

/// What the driver and the [`Writer`] share, besides the queue of each log.
#[derive(Default)]
pub struct Shared {
    /// For the driver.
    pub events: Queue<Event>,
    /// The duration of each round of syncs and of each background sync, until the driver takes them for the metrics.
    pub sync_durations: Mutex<Vec<Ms>>,
    pub(super) signal: Arc<Signal>,
    openings: Queue<Opening>,
    /// Receives a notice when requests have finished.
    mailbox: Arc<Mailbox>,
    fails_on_shortage: AtomicBool,
    is_ending: AtomicBool,
}

impl Shared {
    /// Creates the state for the logs that use `mailbox`. `signal` wakes the disk thread.
    pub fn new(mailbox: Arc<Mailbox>, signal: Arc<Signal>) -> Shared {
        Shared {
            mailbox,
            signal,
            ..Shared::default()
        }
    }

    /// Asks for a log to be opened, and returns the queue for its requests.
    pub fn open(
        &self,
        id: LogId,
        location: Location,
        options: WriteOptions,
        bytes_max: u64,
    ) -> Arc<DiskQueue> {
        let signal = self.signal.clone();
        let queue = Arc::new(DiskQueue::new(bytes_max, Some(Box::new(move || signal.raise()))));
        self.openings.add([Opening {
            id,
            location,
            options,
            queue: queue.clone(),
        }]);
        self.signal.raise();
        queue
    }

    /// Makes writes fail during a shortage, instead of waiting. On a full disk, closing the logs would otherwise never end.
    pub fn stop_waiting(&self) {
        self.fails_on_shortage.store(true, Ordering::Release);
        self.signal.raise();
    }

    /// Closes each log, and drops its queued requests. They are not acknowledged, and `process.exit()` must not wait for them.
    pub(super) fn end(&self) {
        self.is_ending.store(true, Ordering::Release);
        self.stop_waiting();
    }

    pub(super) fn waits(&self) -> bool {
        !self.fails_on_shortage.load(Ordering::Acquire)
    }

    fn wake_logs(&self) {
        self.mailbox.finished_writes.add([()]);
        self.mailbox.finished_writes.wake();
    }

    pub(super) fn record_sync(&self, ms: Ms) {
        let mut durations = self.sync_durations.lock();
        if durations.len() < DURATIONS_MAX {
            durations.push(ms);
        }
    }

    pub(super) fn report(&self, event: Event) {
        self.events.add([event]);
        self.events.wake();
    }
}

/// The work of the disk thread. Its caller repeats [`Writer::write`], [`Writer::settle`] and [`Writer::start_tasks`], and
/// calls [`Writer::tick`] periodically, but never between the first two.
pub struct Writer {
    shared: Arc<Shared>,
    logs: Vec<ShardWriter>,
    /// The last reported shortage.
    shortage: Option<Shortage>,
    is_ending: bool,
}

impl Writer {
    /// Creates a writer without logs.
    pub fn new(shared: Arc<Shared>) -> Writer {
        Writer {
            shared,
            logs: Vec::new(),
            shortage: None,
            is_ending: false,
        }
    }

    /// Reads the entries that the logs have asked for, and notifies the logs. Returns whether any read has finished.
    pub fn read(&mut self) -> bool {
        let mut has_finished = false;
        for log in &mut self.logs {
            has_finished |= log.read();
        }
        if has_finished {
            self.shared.wake_logs();
        }
        has_finished
    }

    /// Opens new logs, and makes one write in each log that has requests. Returns false if there was nothing to do.
    pub fn write(&mut self, device: &mut dyn Device, now: Ms) -> bool {
        self.is_ending = self.shared.is_ending.load(Ordering::Acquire);
        let mut openings = VecDeque::new();
        self.shared.openings.take(&mut openings);
        let mut has_worked = !openings.is_empty();
        let open = |opening| ShardWriter::open(opening, self.shared.clone());
        self.logs.extend(openings.into_iter().map(open));
        for log in &mut self.logs {
            has_worked |= log.write(device, now, self.is_ending);
        }
        self.logs.retain(|log| !log.is_closed);
        let shortage = self.logs.iter().find_map(|log| log.shortage);
        if std::mem::replace(&mut self.shortage, shortage) != shortage {
            self.shared.report(Event::Shortage(shortage));
        }
        has_worked
    }

    /// Syncs the writes that need it, acknowledges all writes, and notifies the logs.
    pub fn settle(&mut self, device: &mut dyn Device) {
        self.sync(device);
        let mut has_finished = false;
        for log in &mut self.logs {
            has_finished |= log.acknowledge();
        }
        if has_finished {
            self.shared.wake_logs();
        }
    }

    /// Schedules a sync of all logs, and inspects their files.
    pub fn tick(&mut self) {
        self.logs.iter_mut().for_each(ShardWriter::tick);
    }

    /// Returns the background work that is due. The caller runs the tasks in any order, and calls [`Writer::write`] after each.
    pub fn start_tasks(&mut self, device: &mut dyn Device) -> Vec<Arc<Task>> {
        let mut tasks = Vec::new();
        for log in &mut self.logs {
            log.start_tasks(device, &mut tasks);
        }
        tasks
    }

    /// Lets the next [`Writer::write`] retry the requests that wait for a resource. A failing attempt can be expensive, so
    /// it is not repeated in each round of the other logs.
    pub fn allow_retry(&mut self) {
        self.logs.iter_mut().for_each(|log| log.may_retry = true);
    }

    /// Whether a request waits for a resource, so that [`Writer::allow_retry`] has to be called after a pause.
    pub fn is_waiting(&self) -> bool {
        self.shortage.is_some()
    }

    /// Whether any log is open. A standby runs the thread only for its lane.
    pub fn has_logs(&self) -> bool {
        !self.logs.is_empty()
    }

    /// Whether the driver has ended the writer, and all logs are closed.
    pub fn has_ended(&self) -> bool {
        self.is_ending && self.logs.is_empty()
    }

    /// Syncs the logs at the same time, so that their writes wait for the disk once instead of once for each shard.
    fn sync(&mut self, device: &mut dyn Device) {
        let is_due = |log: &&mut ShardWriter| log.awaits_sync() && log.unsynced().is_some();
        let due: Vec<_> = self.logs.iter_mut().filter(is_due).collect();
        if due.is_empty() {
            return;
        }
        let (files, started_at): (Vec<_>, _) = (
            due.iter().filter_map(|log| log.unsynced()).collect(),
            Instant::now(),
        );
        let results = device.sync_together(&files);
        self.shared.record_sync(started_at.elapsed().as_secs_f64() * 1e3);
        for (log, result) in due.into_iter().zip(results) {
            log.finish_sync(device, result);
        }
    }
}
