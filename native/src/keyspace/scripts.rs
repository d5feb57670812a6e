//! The state of a keyspace that belongs to scripts.

use super::{Db, EntryView, Keyspace, LockedSegments, Scope, Statistics, table::spin_lock};
use crate::activity::Activity;
use crate::clock::boottime_ns;
use crate::script::{Catalog, Engine, PendingScripts, Script};
use crate::sync::Mutex;
use crate::value::Value;
use smallvec::SmallVec;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Number of locked segments for which a script reserves room.
const USUAL_SEGMENTS: usize = 32;
/// A script that has run for this time may well need seconds.
const LONG_SCRIPT_NS: u64 = 100_000_000;
/// Maximum number of queued warnings. A bare `Keyspace` never drains the queue.
const STOPS_MAX: usize = 16;

/// The engine that runs the scripts of a keyspace, and the state that those scripts use besides the keys.
#[derive(Default)]
pub struct Scripts {
    /// Runs the scripts.
    pub engine: Engine,
    /// The number of this shard, and the number of shards in the store. Unset without a log.
    pub shard: OnceLock<(usize, usize)>,
    /// Whether the memory limit was reached when the leader wrote the current log entry.
    is_full: AtomicBool,
    /// Whether this process has sent the requests that the log applies at present.
    is_own: AtomicBool,
    /// See [`Db::data_id`].
    data_id: OnceLock<u64>,
    /// The phase of the running script, for `SCRIPT KILL`.
    pub phase: AtomicU8,
    /// When the running script has started, or 0.
    started_ns: AtomicU64,
    catalog: Mutex<Arc<Catalog>>,
    /// The scripts that may be on their way into the catalog.
    pub pending: Mutex<PendingScripts>,
    /// Warnings about scripts that were stopped after a write, until the store emits them.
    stops: Mutex<Vec<String>>,
}

impl Scripts {
    /// Records whether the memory limit was reached when the leader wrote the next log entry.
    pub fn set_full(&self, is_full: bool) {
        self.is_full.store(is_full, Ordering::Relaxed);
    }

    /// Records whether this process has sent the next requests of the log.
    pub fn set_own(&self, is_own: bool) {
        self.is_own.store(is_own, Ordering::Relaxed);
    }

    /// Records the start or the end of a script.
    pub fn set_running(&self, is_running: bool) {
        let started_ns = if is_running { boottime_ns() } else { 0 };
        self.started_ns.store(started_ns, Ordering::Relaxed);
    }

    /// Whether a script runs, and has done so for a long time.
    pub(super) fn is_running_long(&self) -> bool {
        let started_ns = self.started_ns.load(Ordering::Relaxed);
        started_ns != 0 && boottime_ns().saturating_sub(started_ns) > LONG_SCRIPT_NS
    }

    /// Queues the warning about a script that was stopped after a write.
    pub fn report_stop(&self, message: String) {
        let mut stops = self.stops.lock();
        if stops.len() < STOPS_MAX {
            stops.push(message);
        }
    }

    /// Removes and returns the queued warnings.
    pub fn take_stops(&self) -> Vec<String> {
        std::mem::take(&mut self.stops.lock())
    }

    /// Runs a quick lookup in the catalog.
    pub fn find<R>(&self, lookup: impl FnOnce(&Catalog) -> R) -> R {
        lookup(&spin_lock::lock(&self.catalog, || true))
    }

    /// The present scripts and libraries. Later changes do not affect the result. While the result exists, the next
    /// script call has to copy the catalog, so frequent callers use [`Scripts::find`].
    pub fn catalog(&self) -> Arc<Catalog> {
        spin_lock::lock(&self.catalog, || true).clone()
    }

    /// Finds a script without waiting, because a change of large libraries locks the catalog for long (rule G4).
    pub fn script_unless_locked(&self, sha: &[u8]) -> Option<Arc<Script>> {
        self.catalog.try_lock()?.script(sha)
    }

    /// Changes the scripts or libraries in one step.
    pub fn edit<R>(&self, change: impl FnOnce(&mut Catalog) -> R) -> R {
        change(Arc::make_mut(&mut self.catalog.lock()))
    }
}

impl Keyspace {
    /// Waits for the running script, and returns a [`Db`] for [`Db::lock_more`]. `stamp` contains the time
    /// and the seed of a log entry.
    pub fn db_for_script(&self, version: u16, stamp: Option<(i64, u64)>) -> Db<'_> {
        let is_full = match stamp {
            Some(_) => self.scripts.is_full.load(Ordering::Relaxed),
            None => !self.follows_log() && self.evict_if_needed().is_err(),
        };
        let (now_ms, seed) = stamp.unzip();
        let locked = LockedSegments::Many(SmallVec::with_capacity(USUAL_SEGMENTS));
        let mut db = Db::new(self, locked, &[], now_ms, seed);
        (db.gate, db.version, db.is_full) = (Some(self.lock_gate()), version, is_full);
        db
    }

    /// The limit with which [`Keyspace::limited_bytes`] is compared, or 0 if there is none.
    pub fn budget_bytes(&self) -> usize {
        self.budget.bytes().unwrap_or(0)
    }

    /// The memory that counts towards [`Keyspace::budget_bytes`], or `None` if there is no limit.
    pub fn limited_bytes(&self) -> Option<usize> {
        self.budget().map(|budget| budget.used())
    }

    /// The scripts of the keyspace.
    pub fn scripts(&self) -> &Scripts {
        &self.scripts
    }
}

impl<'k> Db<'k> {
    /// The scripts of the keyspace.
    pub fn scripts(&self) -> &'k Scripts {
        &self.keyspace.scripts
    }

    /// Returns the bytes of a string and the elements of a collection, without an update of the access time.
    pub fn lengths(&self, key: &[u8]) -> (usize, usize) {
        match self.peek(key).map(|entry| entry.view()) {
            None => (0, 0),
            Some(EntryView::Str(bytes)) => (bytes.len(), 0),
            Some(EntryView::Value(Value::Hash(hash))) => (0, hash.len()),
            Some(EntryView::Value(Value::List(list))) => (0, list.len()),
            Some(EntryView::Value(Value::Set(set))) => (0, set.len()),
            Some(EntryView::Value(Value::ZSet(zset))) => (0, zset.len()),
            Some(EntryView::Value(Value::Stream(stream))) => (0, stream.length()),
        }
    }

    /// Whether the command belongs to a script, or to a transaction with a script.
    pub fn is_for_script(&self) -> bool {
        self.gate.is_some()
    }

    /// Whether the keyspace may only change by log entries.
    pub fn follows_log(&self) -> bool {
        self.keyspace.follows_log()
    }

    /// Whether the command is part of a log entry, so that it must have the same result on all peers.
    pub fn is_replicated(&self) -> bool {
        self.seed.is_some() && self.follows_log()
    }

    /// Whether the reply goes to a script of the log, which can store it. It must then not depend on the process,
    /// nor on whether a value was built by commands or loaded from a snapshot.
    pub fn is_in_replicated_script(&self) -> bool {
        self.is_for_script() && self.is_replicated()
    }

    /// Whether the caller of the request is in this process. Other peers only apply its log entry.
    pub fn is_called_here(&self) -> bool {
        !self.is_replicated() || self.scripts().is_own.load(Ordering::Relaxed)
    }

    /// The statistics of the Redis clients of the store.
    pub fn activity(&self) -> &'k Activity {
        &self.keyspace.listeners().activity
    }

    /// A number that is the same on all peers, and changes only if the store starts again without its data.
    pub fn data_id(&self) -> u64 {
        let keyspace = self.keyspace;
        match self.follows_log() {
            true => keyspace.hash_of(b"run_id"),
            false => *self
                .scripts()
                .data_id
                .get_or_init(|| keyspace.hash_of(&keyspace.draw_seed().to_le_bytes())),
        }
    }

    /// Like [`Keyspace::statistics`], for a script, which may hold segments already. Locks all of them.
    pub fn statistics(&mut self) -> (&'k Keyspace, Statistics) {
        self.lock_more(Scope::All);
        let mut sum = self.keyspace.empty_statistics();
        if let LockedSegments::All(guards) = &self.locked {
            guards.iter().for_each(|stripe| sum.add(stripe));
        }
        (self.keyspace, sum)
    }
}
