//! Lets the shard worker lend its logs to the disk thread and the apply threads while it sleeps (rule G11).
//! `native/loom` checks that no wake-up and no deadline is lost.

use crate::queue::{Signal, Wake};
use crate::sync::{AtomicBool, Mutex, Ordering::Relaxed};
use std::sync::Arc;

/// A thread that advances lent logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Borrower {
    /// The disk thread, between two rounds of writes. It also waits for the deadline and for the lanes.
    Disk {
        /// Whether a lane has woken it.
        has_lane_event: bool,
    },
    /// An apply thread that has finished a long entry.
    Apply,
}

/// The logs of a store, and which thread has to advance them.
pub struct Loan<T> {
    logs: Mutex<T>,
    /// Changes only while `logs` is locked. A thread that is not a borrower now must not wait for that lock: in a
    /// cluster, the disk thread would otherwise wait for the worker before each write.
    is_lent: AtomicBool,
    /// When the disk thread wakes by itself, in milliseconds on the lease clock.
    deadline: Mutex<f64>,
    /// Wakes the disk thread.
    pub disk_signal: Arc<Signal>,
    wake_worker: Mutex<Option<Wake>>,
}

impl<T> Loan<T> {
    /// The worker has the logs at first.
    pub fn new(logs: T) -> Loan<T> {
        Loan {
            logs: Mutex::new(logs),
            is_lent: AtomicBool::new(false),
            deadline: Mutex::new(f64::INFINITY),
            disk_signal: Arc::default(),
            wake_worker: Mutex::new(None),
        }
    }

    /// Sets the function that wakes the worker, or removes it.
    pub fn set_wake_worker(&self, wake: Option<Wake>) {
        *self.wake_worker.lock() = wake;
    }

    /// Whether the borrowers may advance the logs.
    pub fn is_lent(&self) -> bool {
        self.is_lent.load(Relaxed)
    }

    /// Wakes the thread that has to advance the logs, because there are new requests or finished writes.
    pub fn wake(&self) {
        match self.is_lent() {
            true => self.disk_signal.raise(),
            false => self.wake_worker(),
        }
    }

    fn wake_worker(&self) {
        if let Some(wake) = &*self.wake_worker.lock() {
            wake();
        }
    }

    /// For the worker: lends the logs, which have to advance again at `deadline`.
    pub fn lend(&self, deadline: f64) {
        let _logs = self.logs.lock();
        self.is_lent.store(true, Relaxed);
        self.wake_disk_by(deadline);
    }

    /// For the worker: ends the loan, if there is one, and runs `work`. After a loan, the worker must advance the logs,
    /// because the last wake-ups may have gone to the disk thread.
    pub fn reclaim<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let mut logs = self.logs.lock();
        self.is_lent.store(false, Relaxed);
        work(&mut logs)
    }

    /// For the simulator, whose checkers must not end a loan.
    pub fn peek<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        work(&mut self.logs.lock())
    }

    /// Calls `advance` if the logs are lent. It returns the next deadline, or `None` to hand the logs back to the worker.
    /// Returns when the disk thread has to call this method again.
    pub fn borrow(&self, borrower: Borrower, advance: impl FnOnce(&mut T) -> Option<f64>) -> f64 {
        // Reset before `is_lent` is checked. Otherwise a loan that begins in between would rely on the old deadline.
        if borrower != Borrower::Apply {
            *self.deadline.lock() = f64::INFINITY;
        }
        let logs = self.is_lent().then(|| self.logs.lock());
        match logs.filter(|_| self.is_lent()) {
            Some(mut logs) => match advance(&mut logs) {
                Some(deadline) if borrower == Borrower::Apply => self.wake_disk_by(deadline),
                Some(deadline) => *self.deadline.lock() = deadline,
                None => {
                    self.is_lent.store(false, Relaxed);
                    drop(logs);
                    self.wake_worker();
                }
            },
            // The worker's event loop does not poll the lanes.
            None if borrower == (Borrower::Disk { has_lane_event: true }) => self.wake_worker(),
            None => {}
        }
        *self.deadline.lock()
    }

    fn wake_disk_by(&self, at: f64) {
        let mut deadline = self.deadline.lock();
        if at < *deadline {
            *deadline = at;
            drop(deadline);
            self.disk_signal.raise();
        }
    }
}
