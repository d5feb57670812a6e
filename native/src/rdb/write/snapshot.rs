//! A snapshot that several threads encode in parallel.
//!
//! Each call of [`Snapshot::encode`] produces one chunk. Pre-images in the queue come first, then pages of
//! the hash tables. A thread returns an unfinished segment after each call, so the snapshot does not depend
//! on any single thread. Under a segment lock, a thread only copies a page to a draft. It compresses the
//! draft without the lock.
//!
//! An RDB file can have its keys in any order, so finished chunks are joined as they come. [`Snapshot::read`]
//! returns them, computes the checksum, and adds the beginning and the end of the file. With several databases,
//! each chunk selects its own, so a database can appear more than once.
//!
//! Between two pages a thread may sleep: see [`super::throttle`]. Helper threads have a low priority, and the
//! scheduler could suspend one for long while it holds a segment lock. Therefore they take no segment locks
//! while other threads need the processors, but encode the drafts of another thread ([`ThreadKind`]).
//!
//! Memory is limited to [`CHUNKS_MAX`] chunks and the one being read, [`DRAFTS_MAX`] queued drafts, and the
//! pre-image queues. In addition, each thread has a chunk and a draft. A thread that runs out of work leaves
//! its incomplete chunk to the next thread.

use super::encode::{EncodeOptions, Encoder, YieldCallback};
use super::throttle::Throttle;
use super::worker::{DRAFT_BYTES, Draft, KEPT_BYTES_MAX, Worker};
use super::{EXACT_FIELD, OPTION_PREFIX, SETTING_PREFIX, Unwritable, WriteOptions};
use crate::keyspace::registry::Registered;
use crate::keyspace::snapshot::{self, KeyspaceSnapshot, Record, Recorder, RemovedSegment, Selection};
use crate::keyspace::{Database, Keyspace};
use crate::rdb::checksum::Checksum;
use crate::rdb::format;
use crate::rdb::scripts::encode_catalog;
use crate::sync::{Condvar, Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Encoding pauses while this number of finished chunks waits to be read.
const CHUNKS_MAX: usize = 4;
/// Maximum number of drafts in the queue.
const DRAFTS_MAX: usize = 8;
/// Size of the pre-images taken from the queue at a time.
const PREIMAGES_BYTES: usize = 64 * 1024;

/// An owner of a keyspace, such as a reference or an `Arc`.
pub trait Source {
    /// The keyspace.
    fn keyspace(&self) -> &Keyspace;
}

impl Source for &Keyspace {
    fn keyspace(&self) -> &Keyspace {
        self
    }
}

impl Source for Arc<Registered> {
    fn keyspace(&self) -> &Keyspace {
        &self.keyspace
    }
}

/// Why a snapshot cannot start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotError {
    /// Another snapshot of the same keyspace is in progress.
    Busy,
    /// The version of the file does not support a key.
    Unwritable(Unwritable),
}

/// The result of an attempt to encode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Encoded or queued something.
    Worked,
    /// Nothing to do at the moment: chunks must be read first, or other threads work on the rest.
    Wait,
    /// Everything is encoded, or the snapshot was cancelled.
    Over,
}

/// Which part of the work a thread does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThreadKind {
    /// The only thread, which does all of the work.
    Only,
    /// Copies pages under segment locks. While the processors are contended, it leaves the drafts to helpers.
    Copier,
    /// Takes no segment locks while the processors are contended.
    Helper,
}

/// A part of the table that is not encoded yet.
enum Work {
    /// The index of a source, a database, and a position in its table.
    Table(usize, Database, u64),
    /// The index of a source, a database, a segment that was removed from it, and a position in the segment.
    Removed(usize, Database, RemovedSegment, u64),
}

struct Progress {
    /// A stack with the segments that no thread works on.
    unfinished: Vec<Work>,
    /// Number of encoder threads at work.
    running: usize,
    over: bool,
    finished: VecDeque<Vec<u8>>,
    /// Incomplete chunks that a thread can continue.
    unfilled: Vec<Vec<u8>>,
    /// Chunks that have been read and can be reused.
    spare_chunks: Vec<Vec<u8>>,
    /// Encoders that no thread uses.
    idle_workers: Vec<Worker>,
    /// Drafts that wait for a thread.
    drafts: VecDeque<Draft>,
    /// Empty drafts that can be reused.
    spare_drafts: Vec<Record>,
}

/// The state of the reader.
struct Output {
    checksum: Checksum,
    bytes: u64,
    ended: bool,
}

/// An RDB file in the making. Any number of threads encode chunks with [`Snapshot::encode`], and
/// [`Snapshot::read`] returns them as the bytes of the file.
pub struct Snapshot<S: Source> {
    sources: Vec<(S, Arc<KeyspaceSnapshot>)>,
    /// The database that the head selects, if no other has keys.
    only_database: Option<Database>,
    total_keys: usize,
    options: EncodeOptions,
    throttle: Throttle,
    chunk_bytes: usize,
    progress: Mutex<Progress>,
    changed: Condvar,
    output: Mutex<Output>,
    keys: AtomicU64,
    given_up: AtomicBool,
}

impl<S: Source> std::fmt::Debug for Snapshot<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshot").field("keys", &self.keys).finish()
    }
}

impl<S: Source> Snapshot<S> {
    /// Starts a snapshot of the current state. The keyspaces must be different.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn take(sources: Vec<S>, options: WriteOptions) -> Result<Snapshot<S>, SnapshotError> {
        let encode_options = options.encode_options();
        let recorder: Arc<dyn Recorder> = Arc::new(encode_options);
        let keyspaces: Vec<&Keyspace> = sources.iter().map(Source::keyspace).collect();
        let snapshots =
            snapshot::begin(&keyspaces, &recorder, options.may_drop_field_expiries).map_err(|refusal| {
                match refusal {
                    snapshot::BeginError::Busy => SnapshotError::Busy,
                    snapshot::BeginError::ExpiringField(key) => SnapshotError::Unwritable(Unwritable {
                        key,
                        version: encode_options.version,
                    }),
                }
            })?;
        let counts = counts(&snapshots);
        let head = head(&options, encode_options, &snapshots);
        Ok(Snapshot {
            sources: sources.into_iter().zip(snapshots.clone()).collect(),
            only_database: counts.keys().next().copied().filter(|_| counts.len() == 1),
            total_keys: counts.values().map(|(keys, _)| keys).sum(),
            options: encode_options,
            throttle: Throttle::default(),
            chunk_bytes: options.chunk_bytes.max(1),
            progress: Mutex::new(Progress {
                unfinished: all_segments(&snapshots),
                running: 0,
                over: false,
                finished: VecDeque::from([head]),
                unfilled: Vec::new(),
                spare_chunks: Vec::new(),
                idle_workers: Vec::new(),
                drafts: VecDeque::new(),
                spare_drafts: Vec::new(),
            }),
            changed: Condvar::new(),
            output: Mutex::new(Output {
                checksum: Checksum::default(),
                bytes: 0,
                ended: false,
            }),
            keys: AtomicU64::new(0),
            given_up: AtomicBool::new(false),
        })
    }

    /// See [`KeyspaceSnapshot::backlog_offset`].
    pub fn backlog_offset(&self) -> u64 {
        self.sources.first().map_or(0, |(_, first)| first.backlog_offset)
    }

    /// The memory of all keys at the start. The file is seldom larger.
    pub fn memory_bytes(&self) -> usize {
        self.sources
            .iter()
            .map(|(_, snapshot)| snapshot.memory_bytes)
            .sum()
    }

    /// Number of encoded keys.
    pub fn keys(&self) -> u64 {
        self.keys.load(Ordering::Relaxed)
    }

    /// Number of bytes that [`Snapshot::read`] has returned.
    pub fn bytes(&self) -> u64 {
        self.output.lock().bytes
    }

    /// The encoded part, from 0 to 1.
    pub fn progress(&self) -> f64 {
        (self.keys() as f64 / self.total_keys.max(1) as f64).min(1.0)
    }

    /// Cancels the snapshot. Encoder threads stop after their current page.
    pub fn give_up(&self) {
        self.given_up.store(true, Ordering::Relaxed);
        self.sources.iter().for_each(|(_, snapshot)| snapshot.cancel());
        self.changed.notify_all();
    }

    /// Whether the snapshot was cancelled.
    pub fn is_given_up(&self) -> bool {
        self.given_up.load(Ordering::Relaxed)
    }

    /// Encodes a chunk, or fills the queue of drafts.
    pub fn encode(&self, thread_kind: ThreadKind) -> Step {
        let mut worker = match self.begin_chunk() {
            Ok(worker) => worker,
            Err(step) => return step,
        };
        let (mut work, mut worked, mut timer) = (None, false, self.throttle.start());
        let mut on_yield = || timer.sleep_if_due(self.queue_fill());
        while worker.encoder.out.len() < self.chunk_bytes
            && !self.is_given_up()
            && self.advance(&mut worker, &mut work, thread_kind, &mut on_yield)
        {
            worked = true;
            on_yield();
            worker.encoder.skips_compression = self.throttle.is_behind(self.queue_fill());
        }
        drop(timer);
        match self.end_chunk(worker, work) {
            _ if worked => Step::Worked,
            true => Step::Over,
            false => Step::Wait,
        }
    }

    /// Returns an encoder with a chunk to fill, or why there is nothing to do.
    fn begin_chunk(&self) -> Result<Worker, Step> {
        let mut progress = self.progress.lock();
        if progress.over || self.is_given_up() {
            return Err(Step::Over);
        }
        let finished_bytes: usize = progress.finished.iter().map(Vec::len).sum();
        if finished_bytes >= CHUNKS_MAX * self.chunk_bytes {
            return Err(Step::Wait);
        }
        progress.running += 1;
        let chunk = progress.unfilled.pop().or_else(|| progress.spare_chunks.pop());
        let idle_worker = progress.idle_workers.pop();
        drop(progress);
        let mut worker = idle_worker.unwrap_or_else(|| Worker::new(self.options));
        let mut chunk = chunk.unwrap_or_default();
        chunk.reserve((self.chunk_bytes + DRAFT_BYTES).saturating_sub(chunk.len()));
        worker.encoder.out = chunk;
        worker.selected = self.only_database;
        Ok(worker)
    }

    /// Stores the chunk, and the rest of the segment. Returns whether everything is encoded.
    fn end_chunk(&self, mut worker: Worker, work: Option<Work>) -> bool {
        let chunk = std::mem::take(&mut worker.encoder.out);
        self.keys
            .fetch_add(std::mem::take(&mut worker.keys), Ordering::Relaxed);
        let mut progress = self.progress.lock();
        progress.running -= 1;
        progress.idle_workers.push(worker);
        progress.unfinished.extend(work);
        if chunk.len() < self.chunk_bytes {
            progress.unfilled.push(chunk);
        } else {
            progress.finished.push_back(chunk);
        }
        self.finish_if_done(&mut progress);
        self.changed.notify_all();
        progress.over
    }

    /// The used part of the fullest pre-image queue.
    pub fn queue_fill(&self) -> f64 {
        self.sources
            .iter()
            .map(|(_, snapshot)| snapshot.queue_fill())
            .fold(0.0, f64::max)
    }

    /// Encodes some pre-images, or else a draft, or else copies a page. Returns false if there is nothing to
    /// do.
    fn advance(
        &self,
        worker: &mut Worker,
        work: &mut Option<Work>,
        thread_kind: ThreadKind,
        on_yield: YieldCallback<'_>,
    ) -> bool {
        let is_contended = self.throttle.is_contended();
        let may_copy = thread_kind != ThreadKind::Helper || !is_contended;
        let queues_drafts = thread_kind == ThreadKind::Copier && is_contended;
        let selection = if may_copy {
            Selection::Any
        } else {
            Selection::WithoutLocks
        };
        if self.encode_pre_images(worker, work, selection, on_yield) {
            return true;
        }
        let drafts_min = if queues_drafts { DRAFTS_MAX } else { 1 };
        if self.complete_queued(worker, drafts_min, on_yield) {
            return true;
        }
        if !may_copy {
            return false;
        }
        let Some(work_item) = work.take().or_else(|| self.progress.lock().unfinished.pop()) else {
            return self.complete_queued(worker, 1, on_yield);
        };
        *work = self.copy_page(worker, work_item);
        if queues_drafts {
            self.queue_draft(worker);
        } else {
            worker.complete_current(on_yield);
        }
        true
    }

    /// Copies a page, or the part that fits into a draft. Returns the rest of the segment.
    fn copy_page(&self, worker: &mut Worker, work: Work) -> Option<Work> {
        match work {
            Work::Table(number, database, position) => {
                let (source, snapshot) = &self.sources[number];
                let keyspace = source.keyspace();
                worker.set_source(database, snapshot.wall_offset());
                // If the scheduler suspends this thread while it holds the lock, writers block. So page
                // faults happen before.
                if self.throttle.is_contended() {
                    keyspace.prefetch_page(database, position);
                }
                let next = keyspace.save_page(snapshot, database, position, |item| worker.draft(item));
                next.map(|next| Work::Table(number, database, next))
            }
            Work::Removed(number, database, mut segment, position) => {
                let snapshot = &self.sources[number].1;
                worker.set_source(database, snapshot.wall_offset());
                let next = segment.save_page(snapshot, position, |item| worker.draft(item));
                next.map(|next| Work::Removed(number, database, segment, next))
            }
        }
    }

    fn queue_draft(&self, worker: &mut Worker) {
        let spare_draft = self.progress.lock().spare_drafts.pop();
        let draft = worker.take_draft(spare_draft);
        self.progress.lock().drafts.push_back(draft);
        self.changed.notify_all();
    }

    /// Encodes a draft from the queue if it contains at least `drafts_min`.
    fn complete_queued(&self, worker: &mut Worker, drafts_min: usize, on_yield: YieldCallback<'_>) -> bool {
        let next = {
            let mut progress = self.progress.lock();
            (progress.drafts.len() >= drafts_min).then(|| progress.drafts.pop_front())
        };
        let Some(draft) = next.flatten() else {
            return false;
        };
        let spare_draft = worker.complete(draft, on_yield);
        self.progress.lock().spare_drafts.extend(spare_draft);
        true
    }

    /// Encodes some pre-images. Returns false if there are none.
    fn encode_pre_images(
        &self,
        worker: &mut Worker,
        work: &mut Option<Work>,
        selection: Selection,
        on_yield: YieldCallback<'_>,
    ) -> bool {
        for (number, (source, snapshot)) in self.sources.iter().enumerate() {
            let mut preimages = std::mem::take(&mut worker.preimages);
            snapshot.take(PREIMAGES_BYTES, selection, &mut preimages);
            let found = !preimages.is_empty();
            for preimage in preimages.drain(..) {
                let database = preimage.database();
                worker.set_source(database, snapshot.wall_offset());
                if let Some(segment) =
                    preimage.visit(source.keyspace(), snapshot, |item| worker.encode(item, on_yield))
                {
                    self.progress.lock().unfinished.extend(work.take());
                    *work = Some(Work::Removed(number, database, segment, 0));
                }
            }
            worker.preimages = preimages;
            if found {
                return true;
            }
        }
        false
    }

    /// Ends the snapshot when everything is encoded. The pre-image queues stay empty after all segments are
    /// saved.
    fn finish_if_done(&self, progress: &mut MutexGuard<'_, Progress>) {
        let is_idle = progress.running == 0 && progress.unfinished.is_empty() && progress.drafts.is_empty();
        if progress.over || !is_idle {
            return;
        }
        if self
            .sources
            .iter()
            .all(|(_, snapshot)| snapshot.has_no_preimages())
        {
            progress.over = true;
            let last = std::mem::take(&mut progress.unfilled);
            progress
                .finished
                .extend(last.into_iter().filter(|chunk| !chunk.is_empty()));
            self.sources
                .iter()
                .for_each(|(source, _)| source.keyspace().end_snapshot());
        }
    }

    /// Returns the next chunk, which the caller can pass to [`Snapshot::reuse`]. It is empty if none is
    /// ready. Returns `None` after the end.
    pub fn read(&self) -> Option<Vec<u8>> {
        let mut output = self.output.lock();
        let (finished, over) = {
            let mut progress = self.progress.lock();
            (progress.finished.pop_front(), progress.over)
        };
        let chunk = match finished {
            Some(chunk) => {
                self.changed.notify_all();
                output.checksum.update(&chunk);
                chunk
            }
            None if output.ended => return None,
            None if over => {
                output.ended = true;
                output.checksum.update(&[format::EOF]);
                let checksum = output.checksum.value().to_le_bytes();
                [&[format::EOF][..], &checksum].concat()
            }
            None => Vec::new(),
        };
        output.bytes += chunk.len() as u64;
        drop(output);
        self.throttle.count_other_work();
        Some(chunk)
    }

    /// Reuses the memory of a chunk.
    pub fn reuse(&self, mut chunk: Vec<u8>) {
        chunk.clear();
        let mut progress = self.progress.lock();
        if progress.spare_chunks.len() < CHUNKS_MAX && (1..=KEPT_BYTES_MAX).contains(&chunk.capacity()) {
            progress.spare_chunks.push(chunk);
        }
    }

    /// Waits until a chunk is finished or read, at most for the duration `at_most`.
    pub fn wait(&self, at_most: Duration) {
        let mut progress = self.progress.lock();
        if !progress.over && !self.is_given_up() {
            self.changed.wait_for(&mut progress, at_most);
        }
    }

    /// Returns the next chunk, and encodes it if necessary. `None` after the end.
    pub fn next_chunk(&self) -> Option<Vec<u8>> {
        loop {
            let chunk = self.read()?;
            if !chunk.is_empty() {
                return Some(chunk);
            }
            self.encode(ThreadKind::Only);
        }
    }
}

impl<'k> Snapshot<&'k Keyspace> {
    /// Returns a complete file.
    ///
    /// # Errors
    /// See [`Snapshot::take`].
    pub fn whole(keyspace: &'k Keyspace, options: WriteOptions) -> Result<Vec<u8>, SnapshotError> {
        let (snapshot, mut bytes) = (Snapshot::take(vec![keyspace], options)?, Vec::new());
        while let Some(chunk) = snapshot.next_chunk() {
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }
}

impl<S: Source> Drop for Snapshot<S> {
    /// Removes the marks of a cancelled snapshot from all keys, which takes long.
    fn drop(&mut self) {
        if !self.progress.get_mut().over {
            self.sources.iter().for_each(|(_, snapshot)| snapshot.cancel());
            self.sources
                .iter()
                .for_each(|(source, snapshot)| source.keyspace().finish_cancelled_snapshot(snapshot));
        }
    }
}

/// Returns all segments as a stack, with those of the lowest database on top.
fn all_segments(snapshots: &[Arc<KeyspaceSnapshot>]) -> Vec<Work> {
    let mut all = Vec::new();
    for (number, snapshot) in snapshots.iter().enumerate() {
        all.extend(
            snapshot
                .first_positions()
                .map(|(database, position)| (database, number, position)),
        );
    }
    all.sort_unstable();
    let work = |(database, number, position)| Work::Table(number, database, position);
    all.into_iter().rev().map(work).collect()
}

/// Returns the number of keys, and the number of keys with an expiry, for each database with keys.
fn counts(snapshots: &[Arc<KeyspaceSnapshot>]) -> BTreeMap<Database, (usize, usize)> {
    let mut sums = BTreeMap::new();
    for (&database, &(keys, expires)) in snapshots.iter().flat_map(|snapshot| snapshot.counts()) {
        let sum = sums.entry(database).or_insert((0, 0));
        *sum = (sum.0 + keys, sum.1 + expires);
    }
    sums.retain(|_, (keys, _)| *keys > 0);
    sums
}

fn head(
    options: &WriteOptions,
    encode_options: EncodeOptions,
    snapshots: &[Arc<KeyspaceSnapshot>],
) -> Vec<u8> {
    let mut encoder = Encoder::new(encode_options);
    encoder.out = match encode_options.version {
        version @ format::OLDEST_VALKEY_VERSION => format!("VALKEY{version:03}").into(),
        version => format!("REDIS{version:04}").into(),
    };
    // First, because it determines how to load the rest.
    let exact = options.exact.then_some((EXACT_FIELD, &b"1"[..]));
    let others = options.aux.iter().map(|(key, value)| (&key[..], &value[..]));
    for (key, value) in exact.into_iter().chain(others) {
        encoder.out.push(format::AUX);
        encoder.text(key);
        encoder.text(value);
    }
    // All shards have the same settings and libraries.
    if let Some(first) = snapshots.first() {
        let changed = first
            .settings
            .iter()
            .map(|(name, value)| (format!("{SETTING_PREFIX}{name}"), value));
        let applied = first
            .options
            .iter()
            .map(|(name, value)| (format!("{OPTION_PREFIX}{name}"), value));
        for (key, value) in changed.chain(applied).filter(|_| options.exact) {
            encoder.out.push(format::AUX);
            encoder.text(key.as_bytes());
            encoder.text(value.as_bytes());
        }
        if options.exact && !first.upstream_position.is_empty() {
            encoder.out.push(format::AUX);
            encoder.text(format::UPSTREAM_FIELD);
            encoder.text(&first.upstream_position);
        }
        encode_catalog(&mut encoder, &first.catalog, encode_options);
    }
    if let Some((database, (keys, expires))) = counts(snapshots).pop_first() {
        encoder
            .out
            .extend_from_slice(&[format::SELECT_DB, database, format::RESIZE_DB]);
        encoder.length(keys as u64);
        encoder.length(expires as u64);
    }
    encoder.out
}
