//! The thread that runs a [`Writer`]. Even a write to the page cache can block for seconds, so it has no other work that
//! must continue meanwhile, such as heartbeats (rule G4). Between its rounds, it advances lent logs (rule G11).

use super::device::sync_thread;
use super::{Event, Shared, SystemDevice, Task, Writer};
use crate::number::reset_float_mode;
use crate::state_machine::STACK_BYTES;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// How often a request is retried during a shortage.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How long the thread sleeps if it has no log to check.
const REST_INTERVAL: Duration = Duration::from_secs(3600);

/// A running disk thread. Dropping it closes the remaining logs, and blocks until the thread has exited.
pub struct DiskThread {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl DiskThread {
    /// Starts the thread. `tick_interval` is the time between two calls of [`Writer::tick`].
    ///
    /// `advance_logs` is told whether a lane has woken the thread, and returns the longest time until its next call.
    pub fn start(
        shared: Arc<Shared>,
        tick_interval: Duration,
        advance_logs: impl Fn(bool) -> Duration + Send + 'static,
    ) -> io::Result<DiskThread> {
        let own = shared.clone();
        let thread = thread::Builder::new()
            .name("holdfast-disk".into())
            .stack_size(STACK_BYTES)
            .spawn(move || {
                // Lent logs run short scripts on this thread.
                reset_float_mode();
                if catch_unwind(AssertUnwindSafe(|| run(&own, tick_interval, advance_logs))).is_err() {
                    own.report(Event::Crashed);
                }
            })?;
        Ok(DiskThread {
            shared,
            thread: Some(thread),
        })
    }
}

impl Drop for DiskThread {
    fn drop(&mut self) {
        self.shared.end();
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// The threads of the tasks in flight. Dropping it blocks until they have exited.
#[derive(Default)]
struct TaskThreads(Vec<JoinHandle<()>>);

impl TaskThreads {
    fn start(&mut self, task: Arc<Task>, shared: &Shared) {
        let signal = shared.signal.clone();
        let run = move || {
            task.run(&mut SystemDevice);
            signal.raise();
        };
        match sync_thread().spawn(run.clone()) {
            Ok(thread) => self.0.push(thread),
            // A shortage of threads passes, so it must not fail the log.
            Err(_) => run(),
        }
    }

    fn join_finished(&mut self) {
        let finished = self.0.extract_if(.., |thread| thread.is_finished());
        finished.for_each(|thread| drop(thread.join()));
    }
}

impl Drop for TaskThreads {
    fn drop(&mut self) {
        self.0.drain(..).for_each(|thread| drop(thread.join()));
    }
}

fn run(shared: &Arc<Shared>, tick_interval: Duration, advance_logs: impl Fn(bool) -> Duration) {
    let (mut writer, device) = (Writer::new(shared.clone()), &mut SystemDevice);
    let (mut tick_at, mut retry_at) = (Instant::now() + tick_interval, Instant::now());
    let (mut threads, started_at) = (TaskThreads::default(), Instant::now());
    let mut has_lane_event = false;
    while !writer.has_ended() {
        let has_worked = writer.write(device, started_at.elapsed().as_secs_f64() * 1e3);
        writer.settle(device);
        let mut sleep = advance_logs(has_lane_event).min(REST_INTERVAL);
        let advanced_at = Instant::now();
        writer.read();
        let now = Instant::now();
        if now >= tick_at {
            writer.tick();
            tick_at = now + tick_interval;
        }
        threads.join_finished();
        for task in writer.start_tasks(device) {
            threads.start(task, shared);
        }
        if writer.is_waiting() && now >= retry_at {
            writer.allow_retry();
            retry_at = now + RETRY_INTERVAL;
            sleep = Duration::ZERO;
        } else if has_worked || writer.has_ended() {
            sleep = Duration::ZERO;
        }
        let timers = [
            writer.is_waiting().then_some(retry_at),
            writer.has_logs().then_some(tick_at),
        ];
        let wake_at = timers
            .into_iter()
            .flatten()
            .fold(advanced_at + sleep, Instant::min);
        has_lane_event = shared.signal.wait(wake_at - now);
    }
}
