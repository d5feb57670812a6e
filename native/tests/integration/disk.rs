//! The real disk thread writes real files, while the test acts as the shard worker. `native/sanitize` runs these tests under
//! ThreadSanitizer.

use holdfast::disk::{DiskThread, Event, Location, LogFile, LogId, Shared, SystemDevice, WriteOptions};
use holdfast::disk::{is_log_open, log_files, read_log};
use holdfast::log::{
    DiskQueue, DiskRequest, EntryId, EntryKind, HardState, Index, Mailbox, Record, StoredEntry,
};
use holdfast::queue::Signal;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const LOGS: usize = 3;
const ENTRIES: Index = 24;
const VOTE: HardState = HardState { term: 1, vote: 2 };
/// A queue is full at about five entries, and a segment after about eight.
const QUEUE_BYTES: u64 = 800;
const SEGMENT_BYTES: u64 = 1000;
const TIMEOUT: Duration = Duration::from_secs(60);

fn entry(log: usize, index: Index) -> StoredEntry {
    StoredEntry {
        entry_id: EntryId { index, term: 1 },
        kind: EntryKind::Normal,
        data: format!("{log:50}{index:50}").as_bytes().into(),
    }
}

/// The side of the shard worker.
struct Driver {
    thread: Option<DiskThread>,
    shared: Arc<Shared>,
    mailbox: Arc<Mailbox>,
    signal: Arc<Signal>,
    events: VecDeque<Event>,
    queues: Vec<Arc<DiskQueue>>,
    locations: Vec<Location>,
    dirs: Vec<TempDir>,
}

impl Driver {
    /// Starts the thread and new logs. The first log uses `everysec`, and the others are synced together in each round.
    fn start(tick_interval: Duration) -> Driver {
        let (mailbox, signal) = (Arc::<Mailbox>::default(), Arc::<Signal>::default());
        let shared = Arc::new(Shared::new(mailbox.clone(), Arc::default()));
        let wake = |signal: Arc<Signal>| Box::new(move || signal.raise());
        shared.events.set_wake(Some(wake(signal.clone())));
        mailbox.finished_writes.set_wake(Some(wake(signal.clone())));
        let mut driver = Driver {
            thread: Some(DiskThread::start(shared.clone(), tick_interval, |_| Duration::MAX).unwrap()),
            shared,
            mailbox,
            signal,
            events: VecDeque::new(),
            queues: Vec::new(),
            locations: Vec::new(),
            dirs: (0..LOGS).map(|_| TempDir::new().unwrap()).collect(),
        };
        (0..LOGS).for_each(|log| driver.open(log));
        driver
    }

    fn open(&mut self, log: usize) {
        let location = Location {
            dir: self.dirs[log].path().into(),
            shard: log as u16,
            cluster: [7; 16],
        };
        let options = WriteOptions {
            is_unsynced: log == 0,
            segment_bytes: SEGMENT_BYTES,
            boot: [1; 16],
            page_bytes: 300,
            applied: None,
        };
        LogFile::create(&mut SystemDevice, &location).unwrap();
        let queue = self
            .shared
            .open(log as LogId, location.clone(), options, QUEUE_BYTES);
        self.expect_from([log], |event| match event {
            Event::Opened(id, content, _) if content.outline.spans().is_empty() => Some(*id),
            _ => None,
        });
        queue.add(DiskRequest::Start { has_snapshot: true }, 0);
        queue.add_record(Record::HardState(VOTE));
        self.queues.push(queue);
        self.locations.push(location);
    }

    /// Sleeps until the disk thread has made `is_done` true. A lost wake-up fails the test.
    fn wait_until(&mut self, is_done: impl Fn(&Driver) -> bool) {
        let started_at = Instant::now();
        loop {
            self.mailbox.finished_writes.take(&mut VecDeque::new());
            self.shared.events.take(&mut self.events);
            if is_done(self) {
                return;
            }
            self.signal.wait(TIMEOUT);
            assert!(
                started_at.elapsed() < TIMEOUT,
                "{:?} {:?}",
                self.queues,
                self.events
            );
        }
    }

    /// Waits for one event from each of `logs`. `log_of` returns `None` for an event of the wrong kind.
    fn expect_from(&mut self, logs: impl IntoIterator<Item = usize>, log_of: fn(&Event) -> Option<LogId>) {
        let expected: Vec<_> = logs.into_iter().map(|log| Some(log as LogId)).collect();
        self.wait_until(|driver| driver.events.len() >= expected.len());
        let mut found: Vec<_> = self.events.iter().map(log_of).collect();
        found.sort_unstable();
        assert_eq!(found, expected, "{:?}", self.events);
        self.events.clear();
    }

    fn expect_closed(&mut self) {
        self.expect_from(0..LOGS, |event| match event {
            Event::Closed(id) => Some(*id),
            _ => None,
        });
    }

    fn add_entry(&self, index: Index) {
        for (log, queue) in self.queues.iter().enumerate() {
            queue.add_record(Record::Entry(entry(log, index)));
        }
    }

    fn wake_disk(&self) {
        self.queues.iter().for_each(|queue| queue.wake());
    }

    fn request(&self, request: impl Fn() -> DiskRequest) {
        for queue in &self.queues {
            queue.add(request(), 0);
        }
        self.wake_disk();
    }

    fn assert_stored(&self, log: usize, base_index: Index, last_index: Index) {
        let location = &self.locations[log];
        assert!(!is_log_open(&location.dir));
        let content = read_log(location, None).unwrap();
        let entries: Vec<_> = (base_index + 1..=last_index)
            .map(|index| entry(log, index))
            .collect();
        assert_eq!((content.hard_state, content.base.index), (VOTE, base_index));
        assert_eq!((content.entries, content.dropped_bytes), (entries, 0));
    }
}

fn write_compact_and_close(tick_interval: Duration) {
    let mut driver = Driver::start(tick_interval);
    let entry_id = entry(0, ENTRIES - 4).entry_id;
    for index in 1..=ENTRIES {
        driver.wait_until(|driver| driver.queues.iter().all(|queue| !queue.is_full()));
        driver.add_entry(index);
        driver.wake_disk();
        driver.shared.sync_durations.lock().clear();
    }
    driver.request(|| DiskRequest::SetBase(entry_id));
    driver.request(|| DiskRequest::Compact(entry_id.index));
    driver.request(|| DiskRequest::Report);
    driver.expect_from(0..LOGS, |event| match event {
        Event::Finished(id) => Some(*id),
        _ => None,
    });
    for (queue, location) in driver.queues.iter().zip(&driver.locations) {
        assert_eq!((queue.finished(), queue.queued_bytes()), (queue.added(), 0));
        let (segments, _) = log_files(&location.dir).unwrap();
        assert!(!segments[0].ends_with("0000000000000001.wal"), "{segments:?}");
    }
    driver.request(|| DiskRequest::Close);
    driver.expect_closed();
    (0..LOGS).for_each(|log| driver.assert_stored(log, entry_id.index, ENTRIES));
}

#[test]
fn requests_complete_without_a_tick() {
    write_compact_and_close(10 * TIMEOUT);
}

#[test]
fn requests_complete_with_frequent_ticks() {
    write_compact_and_close(Duration::from_millis(2));
}

#[test]
fn dropping_the_thread_persists_exactly_the_completed_writes() {
    let mut driver = Driver::start(10 * TIMEOUT);
    let before_entries = driver.queues[0].added();
    for index in 1..=ENTRIES {
        driver.add_entry(index);
        driver.wake_disk();
        if index == ENTRIES / 2 {
            driver.wait_until(|driver| {
                driver
                    .queues
                    .iter()
                    .all(|queue| queue.finished() > before_entries)
            });
        }
    }
    drop(driver.thread.take());
    driver.expect_closed();
    for (log, queue) in driver.queues.iter().enumerate() {
        driver.assert_stored(log, 0, queue.finished() - before_entries);
    }
}
