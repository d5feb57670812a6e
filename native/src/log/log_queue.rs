//! The queue from the shard worker to the disk thread, for one log. `native/loom` checks its interleavings.

use crate::queue::{Queue, Wake};
use crate::sync::{AtomicU64, Ordering};
use std::collections::VecDeque;
use std::fmt;

/// The disk requests of one log, and how many of them have completed.
///
/// The disk thread completes the requests in the order in which they were added. So a request's position, starting
/// at 1, serves as its sequence number, and a single counter reports all progress.
pub struct LogQueue<T> {
    requests: Queue<T>,
    added: AtomicU64,
    finished: AtomicU64,
    queued_bytes: AtomicU64,
    bytes_max: u64,
}

impl<T> fmt::Debug for LogQueue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} requests finished", self.finished(), self.added())
    }
}

impl<T> LogQueue<T> {
    /// Creates a queue that [is full](LogQueue::is_full) at `bytes_max`. `wake` wakes the consumer thread.
    pub fn new(bytes_max: u64, wake: Option<Wake>) -> LogQueue<T> {
        let requests = Queue::default();
        requests.set_wake(wake);
        LogQueue {
            requests,
            added: AtomicU64::new(0),
            finished: AtomicU64::new(0),
            queued_bytes: AtomicU64::new(0),
            bytes_max,
        }
    }

    /// Adds a request of size `bytes`, and returns its sequence number. The disk thread may not see the request until
    /// [`LogQueue::wake`].
    ///
    /// A full queue still accepts the request, because Raft has already decided to store it. Backpressure comes from
    /// the leader instead, which stops appending and limits what it sends to each follower.
    pub fn add(&self, request: T, bytes: u64) -> u64 {
        self.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        // The queue numbers the request under its lock. Otherwise the worker could slip a request in while a borrower
        // adds an entry, and finishing that request would count the unwritten entry as durable.
        let mut number = 0;
        self.requests.add(std::iter::once_with(|| {
            number = self.added.fetch_add(1, Ordering::Relaxed) + 1;
            request
        }));
        number
    }

    /// Wakes the disk thread, unless it has already taken all requests.
    pub fn wake(&self) {
        self.requests.wake();
    }

    /// The sequence number of the newest request.
    pub fn added(&self) -> u64 {
        self.added.load(Ordering::Relaxed)
    }

    /// The sequence number of the last completed request. Its records and all earlier ones count as durable.
    pub fn finished(&self) -> u64 {
        self.finished.load(Ordering::Acquire)
    }

    /// The size of the unfinished requests.
    pub fn queued_bytes(&self) -> u64 {
        self.queued_bytes.load(Ordering::Relaxed)
    }

    /// Whether the unfinished requests have reached the limit.
    pub fn is_full(&self) -> bool {
        self.queued_bytes() >= self.bytes_max
    }

    /// For the disk thread: moves the new requests to the end of `taken`.
    pub fn take(&self, taken: &mut VecDeque<T>) {
        self.requests.take(taken);
    }

    /// For the disk thread: completes the requests up to `number`, and releases their `bytes`.
    pub fn finish(&self, number: u64, bytes: u64) {
        // Release the bytes first. A shard worker that sees the new number must also see that the queue has room again,
        // because no later event would make it check.
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.finished.fetch_max(number, Ordering::Release);
    }
}
