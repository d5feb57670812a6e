//! A thread that executes jobs for callers with a time limit.

use parking_lot::Mutex;
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

type Job<T> = Box<dyn FnOnce() -> T + Send>;

/// As on a main thread, for deep recursion in scripts.
const STACK_BYTES: usize = 8 << 20;

/// Executes jobs in order on a thread of its own, so that a caller can stop waiting for a slow one. When this
/// is dropped, the thread ends after the last job. Jobs must not panic.
pub struct Background<T> {
    jobs: Sender<Job<T>>,
    results: Mutex<Results<T>>,
}

struct Results<T> {
    received: Receiver<T>,
    next: Option<T>,
}

impl<T: Send + 'static> Background<T> {
    /// Starts the thread.
    ///
    /// # Errors
    /// If the system has no thread left.
    pub fn new() -> io::Result<Background<T>> {
        let (jobs, given) = channel::<Job<T>>();
        let (finished, received) = channel();
        let execute = move || given.iter().try_for_each(|job| finished.send(job()));
        thread::Builder::new()
            .name("holdfast-apply".into())
            .stack_size(STACK_BYTES)
            .spawn(execute)?;
        let results = Mutex::new(Results { received, next: None });
        Ok(Background { jobs, results })
    }

    /// Executes a job after all earlier ones.
    pub fn start(&self, job: impl FnOnce() -> T + Send + 'static) {
        let sent = self.jobs.send(Box::new(job));
        assert!(sent.is_ok(), "the thread has ended");
    }

    /// Waits at most `timeout` for the next result. Returns whether [`Background::take`] has one.
    pub fn wait(&self, timeout: Duration) -> bool {
        let mut results = self.results.lock();
        if results.next.is_none() {
            results.next = match results.received.recv_timeout(timeout) {
                Ok(result) => Some(result),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => panic!("a job has panicked"),
            };
        }
        results.next.is_some()
    }

    /// Returns the result that [`Background::wait`] has found.
    pub fn take(&self) -> Option<T> {
        self.results.lock().next.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    #[test]
    fn a_caller_returns_for_the_result_of_a_long_job() {
        let background = Background::new().expect("there are threads left");
        let (finish, finished) = channel::<()>();
        background.start(move || finished.recv().is_ok());
        assert!(!background.wait(Duration::ZERO));
        assert_eq!(background.take(), None);
        finish.send(()).expect("the job waits for it");
        assert!(background.wait(LONG));
        assert_eq!(background.take(), Some(true));
    }
}
