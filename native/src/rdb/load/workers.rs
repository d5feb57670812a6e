//! The worker threads that build values, and their queues.

use super::batch::{Batch, Key};
use super::partition::{Counts, PartitionBuilder};
use crate::keyspace::{KeyReceiver, StagingPlan, StagingTable};
use crate::number::reset_float_mode;
use crate::rdb::RdbError;
use crate::sync::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::mem::DropGuard;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

/// The size at which a batch goes to its queue. Small in tests, so that they use threads.
const BATCH_BYTES: usize = if cfg!(any(test, fuzzing)) { 1 << 9 } else { 1 << 17 };
/// Maximum size of a batch. The last value may exceed `BATCH_BYTES`, so that it stays in one piece, and the
/// builder knows how many elements it can have.
const BATCH_BYTES_MAX: usize = 4 * BATCH_BYTES;
/// Number of batches for each thread.
const BATCHES_PER_THREAD: usize = 8;
/// Number of partitions for each thread.
const PARTITIONS_PER_THREAD: usize = 2;
/// One reader keeps at most this many workers busy.
const WORKERS_MAX: usize = 4;

/// Number of workers in addition to the reader's thread.
fn worker_count() -> usize {
    let least = if cfg!(any(test, fuzzing)) { 2 } else { 0 };
    thread::available_parallelism()
        .map_or(0, |processors| processors.get() - 1)
        .clamp(least, WORKERS_MAX)
}

/// The greatest useful number of partitions.
pub fn partitions_max() -> usize {
    match worker_count() {
        0 => 1,
        workers => PARTITIONS_PER_THREAD * (1 + workers),
    }
}

/// A partition of the keys, and its queue.
struct Partition {
    /// `None` while a thread uses it.
    builder: Option<Box<PartitionBuilder>>,
    batches: VecDeque<Batch>,
}

/// The queues of all partitions.
struct Queues {
    partitions: Vec<Partition>,
    /// Batches that can be reused.
    free_batches: Vec<Batch>,
    /// Number of batches that may still be allocated.
    unallocated: usize,
    /// No more batches will follow.
    is_closed: bool,
    /// A worker panicked, and the builder of its partition is lost.
    has_panicked: bool,
}

/// A batch that a thread processes, with the builder of its partition.
struct Job {
    /// The index of the partition.
    partition: usize,
    builder: Box<PartitionBuilder>,
    batch: Batch,
}

impl Queues {
    /// Takes the next batch of the free partition with the longest queue.
    fn next_job(&mut self) -> Option<Job> {
        let partitions = self.partitions.iter_mut().enumerate();
        let free = partitions.filter(|(_, partition)| partition.builder.is_some());
        let (number, partition) = free.max_by_key(|(_, partition)| partition.batches.len())?;
        Some(Job {
            batch: partition.batches.pop_front()?,
            builder: partition.builder.take()?,
            partition: number,
        })
    }

    fn put_back(&mut self, mut job: Job) {
        job.batch.clear();
        self.free_batches.push(job.batch);
        self.partitions[job.partition].builder = Some(job.builder);
    }

    fn free_batch(&mut self) -> Option<Batch> {
        self.free_batches.pop().or_else(|| {
            self.unallocated = self.unallocated.checked_sub(1)?;
            Some(Batch::with_capacity(BATCH_BYTES_MAX))
        })
    }

    /// Whether all queues are empty and no thread is working.
    fn is_done(&self) -> bool {
        let is_free = |partition: &Partition| partition.builder.is_some() && partition.batches.is_empty();
        self.partitions.iter().all(is_free)
    }
}

struct Shared {
    queues: Mutex<Queues>,
    /// Signals new batches, free partitions and the end.
    changed: Condvar,
    /// A builder found an error.
    fault: AtomicBool,
}

impl Shared {
    /// Processes a job with the queues unlocked.
    fn process(&self, queues: &mut MutexGuard<'_, Queues>, mut job: Job) {
        MutexGuard::unlocked(queues, || {
            job.builder.process(&job.batch);
            if job.builder.fault().is_some() {
                self.fault.store(true, Ordering::Relaxed);
            }
        });
        queues.put_back(job);
        self.changed.notify_all();
    }

    /// The main function of a worker.
    fn run_worker(&self) {
        // After a panic, no thread may wait for the lost builder.
        let _guard = DropGuard::new((), |()| {
            if thread::panicking() {
                self.queues.lock().has_panicked = true;
                self.changed.notify_all();
            }
        });
        let mut queues = self.queues.lock();
        loop {
            if let Some(job) = queues.next_job() {
                self.process(&mut queues, job);
            } else if queues.is_closed {
                break;
            } else {
                self.changed.wait(&mut queues);
            }
        }
    }

    /// Processes jobs until `poll` returns a value. Returns `None` after a panic of a worker.
    fn process_until<T>(&self, mut poll: impl FnMut(&mut Queues) -> Option<T>) -> Option<T> {
        let mut queues = self.queues.lock();
        loop {
            if let Some(found) = poll(&mut queues) {
                return Some(found);
            }
            if queues.has_panicked {
                return None;
            }
            match queues.next_job() {
                Some(job) => self.process(&mut queues, job),
                None => self.changed.wait(&mut queues),
            }
        }
    }
}

/// Distributes the encoded values of a file over the partitions, and runs the threads that build them.
///
/// The reader only finds the end of each value. The hash of the key selects a partition, and the encoded
/// value goes to the queue of this partition. So duplicates of a key meet in one partition, in the order of
/// the file, and partitions need no locks between them.
///
/// There are more partitions than threads. Each thread repeatedly takes a batch from the longest queue of a
/// free partition. The reader's thread does the same when the queues are full. This keeps all processors
/// busy, even if the partitions have different sizes. Small files need no other thread.
///
/// The number and the size of batches are limited. A larger value continues in the next batch. After an
/// error, the remaining batches are still processed, so the result is always the first error in the file.
pub struct WorkerPool {
    plan: StagingPlan,
    shared: Arc<Shared>,
    workers: Vec<JoinHandle<()>>,
    /// The batch of each partition that is not in a queue yet.
    batches: Vec<Batch>,
    /// The partition of the current key.
    current: usize,
    /// Whether a batch has been queued before.
    has_submitted: bool,
}

impl std::fmt::Debug for WorkerPool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WorkerPool").field("plan", &self.plan).finish()
    }
}

impl WorkerPool {
    /// Creates a partition for each staging table of the plan. `file_bytes` limits the size of strings; 0 if
    /// it is unknown. With a `receiver`, the keys go there instead of to the tables.
    pub fn new(plan: StagingPlan, file_bytes: u64, receiver: Option<KeyReceiver>) -> Self {
        let partition = |mut staging_table: StagingTable| {
            staging_table.set_receiver(receiver.clone());
            Partition {
                builder: Some(Box::new(PartitionBuilder::new(staging_table, file_bytes))),
                batches: VecDeque::new(),
            }
        };
        let queues = Queues {
            partitions: plan.staging_tables().into_iter().map(partition).collect(),
            free_batches: Vec::new(),
            unallocated: BATCHES_PER_THREAD * (1 + worker_count()),
            is_closed: false,
            has_panicked: false,
        };
        WorkerPool {
            plan,
            shared: Arc::new(Shared {
                queues: Mutex::new(queues),
                changed: Condvar::new(),
                fault: AtomicBool::new(false),
            }),
            workers: Vec::new(),
            batches: (0..plan.parts()).map(|_| Batch::default()).collect(),
            current: 0,
            has_submitted: false,
        }
    }

    /// Whether a builder found an error, so that reading can stop.
    pub fn has_failed(&self) -> bool {
        self.shared.fault.load(Ordering::Relaxed)
    }

    /// Starts the value of a key.
    #[inline]
    pub fn begin(&mut self, key: Key, name: &[u8]) {
        self.current = self.plan.part_of(key.database, key.hash);
        self.batches[self.current].begin(key, name);
    }

    /// Adds bytes to the current value. `offset` is their position in the file.
    #[inline]
    pub fn append(&mut self, offset: u64, mut bytes: &[u8]) {
        loop {
            let batch = &mut self.batches[self.current];
            let free_bytes = BATCH_BYTES_MAX.saturating_sub(batch.len()).max(1);
            let (now, later) = bytes.split_at(bytes.len().min(free_bytes));
            batch.add(offset, now);
            if later.is_empty() {
                return;
            }
            bytes = later;
            self.submit(self.current);
            self.batches[self.current].continue_value();
        }
    }

    /// Ends the current value.
    #[inline]
    pub fn end(&mut self) {
        let batch = &mut self.batches[self.current];
        batch.end();
        if batch.len() >= BATCH_BYTES {
            self.submit(self.current);
        }
    }

    /// Adds the current batch of a partition to its queue.
    fn submit(&mut self, partition: usize) {
        let batch = std::mem::take(&mut self.batches[partition]);
        if batch.is_empty() {
            return;
        }
        if self.has_submitted && batch.len() >= BATCH_BYTES {
            self.start_workers();
        }
        self.has_submitted = true;
        self.shared.queues.lock().partitions[partition]
            .batches
            .push_back(batch);
        self.shared.changed.notify_one();
        let next = self.shared.process_until(Queues::free_batch);
        self.batches[partition] = next.unwrap_or_default();
    }

    /// Starts the workers, at most one for each additional partition. The system may refuse some.
    fn start_workers(&mut self) {
        if !self.workers.is_empty() {
            return;
        }
        let start = |_| {
            let shared = self.shared.clone();
            let named = thread::Builder::new().name("holdfast-load".into());
            let run = move || {
                reset_float_mode();
                shared.run_worker()
            };
            named.spawn(run).ok()
        };
        self.workers = (1..self.plan.parts())
            .take(worker_count())
            .map_while(start)
            .collect();
    }

    /// Waits for the workers to end. Returns the panic of a worker, if there was one.
    fn join_workers(&mut self) -> thread::Result<()> {
        self.shared.queues.lock().is_closed = true;
        self.shared.changed.notify_all();
        let ends: Vec<_> = self.workers.drain(..).map(JoinHandle::join).collect();
        ends.into_iter().collect()
    }

    /// Waits until all batches are processed. Returns the first error in the file.
    ///
    /// # Panics
    /// If a worker panicked.
    pub fn finish(&mut self) -> Result<(), RdbError> {
        for partition in 0..self.batches.len() {
            self.submit(partition);
        }
        self.shared.process_until(|queues| queues.is_done().then_some(()));
        if let Err(panic) = self.join_workers() {
            resume_unwind(panic);
        }
        let queues = self.shared.queues.lock();
        let builders = queues
            .partitions
            .iter()
            .filter_map(|partition| partition.builder.as_ref());
        let faults = builders.filter_map(|builder| builder.fault());
        let first = faults.min_by_key(|(offset, _)| *offset);
        first.map_or(Ok(()), |(_, error)| Err(error.clone()))
    }

    /// Returns the number of keys. Call it after [`WorkerPool::finish`].
    pub fn counts(&self) -> Counts {
        let queues = self.shared.queues.lock();
        let builders = queues
            .partitions
            .iter()
            .filter_map(|partition| partition.builder.as_ref());
        builders.fold(Counts::default(), |sum, builder| Counts {
            keys: sum.keys + builder.counts().keys,
            empty: sum.empty + builder.counts().empty,
        })
    }

    /// Returns the staging tables. Call it after [`WorkerPool::finish`].
    pub fn into_staging_tables(self) -> Vec<StagingTable> {
        let partitions = std::mem::take(&mut self.shared.queues.lock().partitions);
        let builders = partitions.into_iter().filter_map(|partition| partition.builder);
        builders.map(|builder| builder.into_staging_table()).collect()
    }
}

impl Drop for WorkerPool {
    /// Ends the workers. A background thread frees the values.
    fn drop(&mut self) {
        for partition in &mut self.shared.queues.lock().partitions {
            partition.batches.clear();
        }
        // A panic of a worker is irrelevant here.
        drop(self.join_workers());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keyspace::Keyspace;
    use std::panic::{AssertUnwindSafe, catch_unwind};

    fn pool() -> WorkerPool {
        let mut pool = WorkerPool::new(Keyspace::new().plan_staging(partitions_max(), 0), 0, None);
        pool.start_workers();
        assert_eq!(pool.workers.len(), worker_count());
        pool
    }

    fn push_to_first(pool: &WorkerPool, batch: Batch) {
        pool.shared.queues.lock().partitions[0].batches.push_back(batch);
        pool.shared.changed.notify_one();
    }

    #[test]
    fn a_panic_of_a_worker_does_not_block_the_others() {
        let mut pool = pool();
        push_to_first(&pool, Batch::truncated());
        while !pool.shared.queues.lock().has_panicked {
            thread::yield_now();
        }
        push_to_first(&pool, Batch::default());
        assert!(catch_unwind(AssertUnwindSafe(|| pool.finish())).is_err());
    }

    #[test]
    fn batches_are_reused() {
        let mut pool = pool();
        for _ in 0..1_000 {
            for at in 0..pool.batches.len() {
                // An empty continuation, which is valid.
                pool.batches[at].continue_value();
                pool.submit(at);
            }
        }
        assert!(pool.finish().is_ok());
        let queues = pool.shared.queues.lock();
        assert!(queues.free_batches.len() <= BATCHES_PER_THREAD * (1 + worker_count()));
        drop(queues);
        let parts = pool.plan.parts();
        assert!(parts >= partitions_max());
        assert_eq!(pool.into_staging_tables().len(), parts);
    }
}
