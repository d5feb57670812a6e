//! Reads entries back from the log files (rule R11). The disk thread does the reading, so the shard worker never waits.
//!
//! There is no shared cache. The state machine and each follower have their own [`Reader`], so they cannot evict each
//! other's entries. They only ask for entries that cannot be replaced meanwhile, so a result is never stale.

use super::{Entries, Entry, Fault, Index};
use crate::queue::Signal;
use crate::sync::Mutex;
use std::collections::VecDeque;
use std::collections::vec_deque::Iter;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

/// A request for consecutive durable entries. Dropping it cancels it.
#[derive(Debug)]
pub struct Read {
    /// The result begins with the first of these entries, and may end early.
    pub range: RangeInclusive<Index>,
    /// The result does not end early with less data than this.
    pub bytes_min: usize,
    /// When an attempt first met an error that may pass.
    pub failed_at: OnceLock<Instant>,
    /// Set by the disk thread.
    pub result: OnceLock<Result<VecDeque<Entry>, Fault>>,
}

impl Read {
    /// Returns the entries from `index` on, if that entry has been read.
    fn entries_from(&self, index: Index) -> Option<Iter<'_, Entry>> {
        let entries = self.result.get()?.as_ref().ok()?;
        let at = index.checked_sub(*self.range.start())? as usize;
        (at < entries.len()).then(|| entries.range(at..))
    }
}

/// A part of the log files that cannot be read.
#[derive(Clone, Debug)]
pub struct Damage {
    /// The entry that could not be read, or 0 if no reader needs one.
    pub index: Index,
    /// Compacting the log up to this entry removes the damaged file.
    pub until: Index,
    /// What is wrong, and where.
    pub fault: Fault,
}

/// How far the inspection has come that the driver requests before it closes the log (rule S10).
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Inspection {
    #[default]
    Idle,
    Requested,
    Running,
}

/// The reads of one log. They bypass its queue of writes, because a store must be able to replay on a full disk.
pub struct Reads {
    waiting: Mutex<Vec<Weak<Read>>>,
    damage: Mutex<Option<Damage>>,
    damaged_file: Mutex<Option<Damage>>,
    inspection: Mutex<Inspection>,
    has_results: AtomicBool,
    has_snapshot_changed: AtomicBool,
    /// Wakes the disk thread.
    signal: Arc<Signal>,
}

impl fmt::Debug for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} reads waiting", self.waiting.lock().len())
    }
}

impl Reads {
    /// Creates the queue for the disk thread that waits for `signal`.
    pub fn new(signal: Arc<Signal>) -> Reads {
        Reads {
            waiting: Mutex::default(),
            damage: Mutex::default(),
            damaged_file: Mutex::default(),
            inspection: Mutex::default(),
            has_results: AtomicBool::new(false),
            has_snapshot_changed: AtomicBool::new(false),
            signal,
        }
    }

    pub(super) fn request(&self, range: RangeInclusive<Index>, bytes_min: usize) -> Arc<Read> {
        let read = Arc::new(Read {
            range,
            bytes_min,
            failed_at: OnceLock::new(),
            result: OnceLock::new(),
        });
        let mut waiting = self.waiting.lock();
        // Cancelled reads must not pile up while the disk hangs.
        waiting.retain(|read| read.strong_count() > 0);
        waiting.push(Arc::downgrade(&read));
        drop(waiting);
        self.signal.raise();
        read
    }

    /// For the disk thread: answers each waiting read, and returns whether any has finished. If `answer` returns `None`,
    /// the read waits for the next call.
    pub fn serve(&self, mut answer: impl FnMut(&Read) -> Option<Result<VecDeque<Entry>, Damage>>) -> bool {
        let (waiting, mut has_finished) = (std::mem::take(&mut *self.waiting.lock()), false);
        for read in waiting.iter().filter_map(Weak::upgrade) {
            let Some(result) = answer(&read) else {
                self.waiting.lock().push(Arc::downgrade(&read));
                continue;
            };
            read.result
                .get_or_init(|| result.map_err(|damage| self.note(damage)));
            self.has_results.store(true, Ordering::Release);
            has_finished = true;
        }
        has_finished
    }

    fn note(&self, damage: Damage) -> Fault {
        let mut known = self.damage.lock();
        if known
            .as_ref()
            .is_none_or(|known| (known.until, known.index) < (damage.until, damage.index))
        {
            *known = Some(damage.clone());
        }
        damage.fault
    }

    /// Returns the furthest damage that a read has found after the entry `base`, or else a damaged file that is left.
    pub fn damage(&self, base: Index) -> Option<Damage> {
        let of_read = self.damage.lock().clone().filter(|damage| damage.until > base);
        of_read.or_else(|| self.damaged_file.lock().clone())
    }

    /// For the disk thread: the snapshot file is missing or has changed (rule S9).
    pub fn report_snapshot_change(&self) {
        self.has_snapshot_changed.store(true, Ordering::Relaxed);
    }

    /// Whether the disk thread has called [`Reads::report_snapshot_change`] since the last call.
    pub fn take_snapshot_change(&self) -> bool {
        self.has_snapshot_changed.swap(false, Ordering::Relaxed)
    }

    /// Asks the disk thread to check the files now.
    pub fn inspect(&self) {
        *self.inspection.lock() = Inspection::Requested;
        self.signal.raise();
    }

    /// Whether [`Reads::damage`] does not have the result of [`Reads::inspect`] yet.
    pub fn is_inspecting(&self) -> bool {
        *self.inspection.lock() != Inspection::Idle
    }

    /// For the disk thread: returns whether an inspection was requested since the last call.
    pub fn begin_inspection(&self) -> bool {
        self.advance_inspection(Inspection::Requested, Inspection::Running)
    }

    /// For the disk thread: publishes what it knows about the files.
    pub fn report_files(&self, damage: Option<Damage>, is_verifying: bool) {
        *self.damaged_file.lock() = damage;
        if !is_verifying {
            self.advance_inspection(Inspection::Running, Inspection::Idle);
        }
    }

    fn advance_inspection(&self, from: Inspection, to: Inspection) -> bool {
        let mut inspection = self.inspection.lock();
        let is_due = *inspection == from;
        if is_due {
            *inspection = to;
        }
        is_due
    }

    /// Returns whether a read has finished since the last call.
    pub(super) fn take_news(&self) -> bool {
        self.has_results.load(Ordering::Acquire) && self.has_results.swap(false, Ordering::AcqRel)
    }
}

/// Goes through a log in order, whether its entries are in memory or not. Holds at most two reads.
#[derive(Debug, Default)]
pub struct Reader {
    current: Option<Arc<Read>>,
    /// The disk thread reads ahead while `current` is consumed.
    next: Option<Arc<Read>>,
}

impl Reader {
    /// Returns the available entries in `(after, until]`, which must be in the log and never be replaced while this
    /// reader exists. The result is empty while the first of them is being read. The log gets a step when it arrives.
    pub fn fetch<'a>(
        &'a mut self,
        entries: &'a Entries,
        after: Index,
        until: Index,
    ) -> Result<Iter<'a, Entry>, Fault> {
        if self.buffered(after + 1).is_none() {
            if let Some(in_memory) = entries.between(after, until) {
                *self = Reader::default();
                return Ok(in_memory);
            }
            self.turn(entries, after, until)?;
        }
        Ok(self.buffered(after + 1).unwrap_or_default())
    }

    fn buffered(&self, index: Index) -> Option<Iter<'_, Entry>> {
        self.current.as_ref()?.entries_from(index)
    }

    /// Makes the read that follows `after` the current one, or requests it.
    fn turn(&mut self, entries: &Entries, after: Index, until: Index) -> Result<(), Fault> {
        let Some(read) = self.next.as_ref().filter(|read| *read.range.start() == after + 1) else {
            (self.current, self.next) = (None, entries.read_back(after, until, 0));
            return Ok(());
        };
        if let Some(result) = read.result.get() {
            let last = after + result.as_ref().map_err(Fault::clone)?.len() as u64;
            self.current = std::mem::replace(&mut self.next, entries.read_back(last, until, 0));
        }
        Ok(())
    }
}
