//! The hand-over between the shard worker and the disk thread. The queues and the signal are the real ones. The loops around
//! them repeat the steps of `disk/thread.rs`, `Writer::settle` and `Logs::find_finished_writes`, without files.

use crate::log_queue::LogQueue;
use crate::queue::{Queue, Signal, Wake};
use crate::tests::model;
use loom::thread;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// The size of each request.
const BYTES: u64 = 10;

struct Shared {
    /// Each request is its own number.
    logs: Vec<LogQueue<u64>>,
    finished_writes: Queue<()>,
    disk_signal: Arc<Signal>,
    /// Stands for the event loop of the shard worker, which also remembers a wake-up.
    worker_signal: Arc<Signal>,
    /// The number of requests for each log.
    requests: u64,
}

pub fn raising(signal: &Arc<Signal>) -> Option<Wake> {
    let signal = signal.clone();
    Some(Box::new(move || signal.raise()))
}

fn run_disk(shared: &Shared) {
    let mut finished = vec![0; shared.logs.len()];
    while finished.iter().any(|number| *number < shared.requests) {
        let mut has_worked = false;
        for (log, finished) in shared.logs.iter().zip(&mut finished) {
            let mut taken = VecDeque::new();
            log.take(&mut taken);
            let count = taken.len() as u64;
            if count > 0 {
                assert!(taken.into_iter().eq(*finished + 1..=*finished + count));
                *finished += count;
                log.finish(*finished, count * BYTES);
                has_worked = true;
            }
        }
        if has_worked {
            shared.finished_writes.add([()]);
            shared.finished_writes.wake();
        } else {
            shared.disk_signal.wait(Duration::MAX);
        }
    }
}

/// Each step adds one request to each log that has room. The worker sleeps after a step that could add none.
fn run_worker(shared: &Shared) {
    let mut added = vec![0; shared.logs.len()];
    loop {
        shared.finished_writes.take(&mut VecDeque::new());
        let (mut has_added, mut is_done) = (false, true);
        for (log, added) in shared.logs.iter().zip(&mut added) {
            let (finished, is_full) = (log.finished(), log.is_full());
            assert!(finished <= *added);
            assert!(finished < *added || !is_full, "a finished queue is still full");
            is_done &= finished == shared.requests;
            if *added < shared.requests && !is_full {
                *added += 1;
                assert_eq!(log.add(*added, BYTES), *added);
                has_added = true;
            }
        }
        if is_done {
            return;
        } else if has_added {
            shared.logs.iter().for_each(LogQueue::wake);
        } else {
            shared.worker_signal.wait(Duration::MAX);
        }
    }
}

/// Passes `requests` through each of `logs` queues, which are full at `capacity` requests. If a request or a completion is
/// lost, a thread sleeps forever.
fn hand_over(logs: usize, requests: u64, capacity: u64) {
    let (disk_signal, worker_signal) = (Arc::default(), Arc::default());
    let new_log = |_| LogQueue::new(capacity * BYTES, raising(&disk_signal));
    let finished_writes = Queue::default();
    finished_writes.set_wake(raising(&worker_signal));
    let shared = Arc::new(Shared {
        logs: (0..logs).map(new_log).collect(),
        finished_writes,
        disk_signal,
        worker_signal,
        requests,
    });
    let for_disk = shared.clone();
    let disk = thread::spawn(move || run_disk(&for_disk));
    run_worker(&shared);
    disk.join().expect("no panic");
    assert!(shared.logs.iter().all(|log| log.queued_bytes() == 0));
}

#[test]
fn requests_that_arrive_during_a_write_finish() {
    model(2, || hand_over(1, 2, 2));
}

#[test]
fn a_full_queue_has_room_when_its_last_request_is_finished() {
    model(2, || hand_over(1, 2, 1));
}

#[test]
fn two_logs_share_their_wake_ups() {
    model(2, || hand_over(2, 1, 1));
}
