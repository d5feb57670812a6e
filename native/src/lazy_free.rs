//! Drops large values on a background thread. The thread starts with the first value, and ends after some
//! time without one.

use crate::heap;
use crate::sync::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;
use std::time::Duration;

/// Smaller values are dropped by the caller, which takes less than 0.1 ms.
pub const BACKGROUND_BYTES_MIN: usize = 128 * 1024;
/// Maximum number of values in the queue. Above this limit, callers drop their values.
const QUEUE_LEN_MAX: usize = 4096;
/// Maximum size of the values in the queue. A single value may be larger.
const QUEUE_BYTES_MAX: usize = 1 << 30;
/// The thread ends after this time without a value.
const IDLE_MAX: Duration = Duration::from_millis(500);

/// A value to drop.
type Garbage = Box<dyn Send>;

struct Queue {
    values: VecDeque<(Garbage, usize)>,
    bytes: usize,
    running: bool,
    /// The number of values that were ever queued.
    added: u64,
    /// The number of values that the thread has dropped.
    freed: u64,
}

static QUEUE: Mutex<Queue> = Mutex::new(Queue {
    values: VecDeque::new(),
    bytes: 0,
    running: false,
    added: 0,
    freed: 0,
});
static MORE: Condvar = Condvar::new();

/// Drops `value`, in the background if it is large. `bytes` is its size in memory or on disk. Dropping it
/// must not need a lock that the caller holds.
pub fn drop_lazily<T: Send + 'static>(value: T, bytes: usize) {
    if bytes >= BACKGROUND_BYTES_MIN {
        // If the queue is full, the value is returned and dropped here, without the lock of the queue.
        drop(enqueue(Box::new(value), bytes));
    }
}

/// Returns the numbers of values that are queued or being dropped, and of those that the thread has dropped.
#[cfg(all(feature = "node", not(test)))]
pub fn counts() -> (usize, u64) {
    let queue = QUEUE.lock();
    ((queue.added - queue.freed) as usize, queue.freed)
}

fn enqueue(value: Garbage, bytes: usize) -> Option<Garbage> {
    let mut queue = QUEUE.lock();
    let fits = queue.bytes + bytes <= QUEUE_BYTES_MAX && queue.values.len() < QUEUE_LEN_MAX;
    if !queue.values.is_empty() && !fits {
        return Some(value);
    }
    if !queue.running {
        let spawned = thread::Builder::new().name("holdfast-free".into()).spawn(run);
        if spawned.is_err() {
            return Some(value);
        }
        queue.running = true;
    }
    queue.values.push_back((value, bytes));
    queue.bytes += bytes;
    queue.added += 1;
    MORE.notify_one();
    None
}

fn run() {
    let mut queue = QUEUE.lock();
    loop {
        if let Some((value, bytes)) = queue.values.pop_front() {
            queue.bytes -= bytes;
            MutexGuard::unlocked(&mut queue, || {
                // The thread must survive a panic, or it would free nothing any more.
                drop(catch_unwind(AssertUnwindSafe(|| drop(value))));
            });
            queue.freed += 1;
        } else if MORE.wait_for(&mut queue, IDLE_MAX).timed_out() && queue.values.is_empty() {
            MutexGuard::unlocked(&mut queue, heap::return_free_memory);
            if queue.values.is_empty() {
                queue.running = false;
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Instant;

    struct Counted(&'static AtomicUsize);

    impl Drop for Counted {
        fn drop(&mut self) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    struct Panics;

    impl Drop for Panics {
        fn drop(&mut self) {
            panic!("on purpose");
        }
    }

    #[test]
    fn everything_is_dropped_once_small_or_large() {
        static DROPPED: AtomicUsize = AtomicUsize::new(0);
        // The thread survives a panic.
        drop_lazily(Panics, BACKGROUND_BYTES_MIN);
        drop_lazily(Counted(&DROPPED), 0);
        assert_eq!(DROPPED.load(Ordering::SeqCst), 1);
        for _ in 0..2 * QUEUE_LEN_MAX {
            drop_lazily(Counted(&DROPPED), BACKGROUND_BYTES_MIN);
        }
        let started = Instant::now();
        while DROPPED.load(Ordering::SeqCst) <= 2 * QUEUE_LEN_MAX {
            assert!(started.elapsed() < Duration::from_secs(20));
            thread::yield_now();
        }
    }
}
