//! Whether the keyspace of a state machine can be read at the moment.

mod partial;

use super::{DirtyKeys, Entry, Keyspace, PageView, segment_of};
use crate::clock::boottime_ns;
use crate::sync::RwLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// The reason why a read from the memory of a state machine is linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadProof {
    /// This process leads the shard and holds its lease (rule E8).
    LeaderLease,
    /// This process follows and holds a read lease (rule F4).
    ReadLease,
    /// This process is a standby, and its voter's commit page shows that it has the newest value (rule F10).
    CommitPage,
    /// The caller has waited for a read barrier.
    Barrier,
}

/// Has its own cache lines, so that counting a read does not slow down other threads that load the lease.
#[derive(Debug, Default)]
#[repr(align(128))]
struct ReadCounts([AtomicU64; 4]);

/// Set by the state machine, and checked by each read of a handle.
#[derive(Debug, Default)]
pub struct MachineState {
    ready: AtomicBool,
    /// Can make a read in progress void. By default it never does.
    pub partial: partial::Extension,
    lease_until_ns: AtomicU64,
    read_lease_until_ns: AtomicU64,
    /// The last entry that is applied completely.
    applied: AtomicU64,
    /// Whether a read has needed a read lease since [`MachineState::take_demand`].
    has_demand: AtomicBool,
    /// Only a process that has held a read lease needs their memory.
    dirty_keys: OnceLock<Box<DirtyKeys>>,
    /// The commit page that this process has opened or attached to. Nothing waits for long under its lock.
    page: RwLock<Option<Arc<PageView>>>,
    /// Spares all other processes the lock of `page`.
    has_page: AtomicBool,
    /// Replaces the lease clock, unless it is 0.
    #[cfg(feature = "simulator")]
    simulated_ns: AtomicU64,
    /// The number of reads that are queued or running on the reader thread.
    deferred_reads: AtomicU64,
    reads: ReadCounts,
}

impl MachineState {
    /// Whether the state machine has applied all writes that were acknowledged before this process started.
    pub fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Acquire)
    }

    /// Allows or forbids reads.
    pub fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Release);
    }

    /// Whether this process is the leader and its lease is valid at `now_ns` of the lease clock (`CLOCK_BOOTTIME`).
    pub fn lease_valid(&self, now_ns: u64) -> bool {
        now_ns < self.lease_until_ns.load(Ordering::Acquire)
    }

    /// Sets the end of the lease on the lease clock. 0 ends it at once, and with it the reads through this process's
    /// commit page. So whatever revokes the lease before the directory lock is released also stops the standbys.
    pub fn set_lease_until(&self, until_ns: u64) {
        self.lease_until_ns.store(until_ns, Ordering::Release);
        if let Some(page) = self.page().filter(|_| until_ns == 0) {
            page.renew(0);
        }
    }

    /// The time by which reads judge leases, the commit page and intents.
    #[inline]
    pub fn now_ns(&self) -> u64 {
        #[cfg(feature = "simulator")]
        if let now_ns @ 1.. = self.simulated_ns.load(Ordering::Relaxed) {
            return now_ns;
        }
        boottime_ns()
    }

    /// For the simulator: stops [`MachineState::now_ns`] at this time.
    #[cfg(feature = "simulator")]
    pub fn simulate_clock(&self, now_ns: u64) {
        self.simulated_ns.store(now_ns, Ordering::Relaxed);
    }

    /// The commit page of the shard, if this process has one (rule F9).
    #[inline]
    pub fn page(&self) -> Option<Arc<PageView>> {
        let has_page = self.has_page.load(Ordering::Acquire);
        has_page.then(|| self.page.read().clone())?
    }

    /// Replaces the commit page, and closes the previous one if this process had opened it.
    pub fn set_page(&self, page: Option<PageView>) {
        let has_page = page.is_some();
        let previous = std::mem::replace(&mut *self.page.write(), page.map(Arc::new));
        self.has_page.store(has_page, Ordering::Release);
        previous.inspect(|page| page.close());
    }

    /// The last entry that is applied completely.
    #[inline]
    pub fn applied(&self) -> u64 {
        self.applied.load(Ordering::Acquire)
    }

    /// Sets the end of the read lease on the lease clock. 0 revokes it. Mark all dirty keys first.
    pub fn set_read_lease_until(&self, until_ns: u64) {
        self.read_lease_until_ns.store(until_ns, Ordering::Release);
    }

    /// Publishes that the keyspace contains all effects of the entries up to `index`.
    pub fn set_applied(&self, index: u64) {
        self.applied.store(index, Ordering::Release);
    }

    /// The dirty keys of the entries that this follower has received under a read lease.
    pub fn dirty_keys(&self) -> &DirtyKeys {
        self.dirty_keys.get_or_init(Box::default)
    }

    /// Returns why a read may run now, or `None` if it needs a barrier. `keys` returns the keys of the read, or `None`
    /// if they are not all known. Only with `asks` does the read yield to an intent (rule F12), or request a read
    /// lease (rule F7).
    #[inline]
    pub fn read_proof<'a, K: AsRef<[&'a [u8]]>>(
        &self,
        keyspace: &Keyspace,
        asks: bool,
        keys: impl FnOnce() -> Option<K>,
    ) -> Option<ReadProof> {
        let now_ns = self.now_ns();
        let is_leader = self.lease_valid(now_ns);
        // Unlike `MachineState::page`, this spares each read the atomic operations of an `Arc`.
        let locked = self.has_page.load(Ordering::Acquire).then(|| self.page.read());
        let Some(page) = locked.as_deref().and_then(Option::as_ref) else {
            if is_leader {
                return Some(ReadProof::LeaderLease);
            }
            let is_allowed = self.read_lease_allows(keyspace, now_ns, asks, keys);
            return is_allowed.then_some(ReadProof::ReadLease);
        };
        let (keys, applied) = (keys(), self.applied());
        let keys = keys.as_ref().map(K::as_ref);
        if asks && page.finds_intent(keyspace, now_ns, applied, keys.unwrap_or_default()) {
            return None;
        }
        if is_leader {
            return Some(ReadProof::LeaderLease);
        }
        if asks {
            self.note_demand();
        }
        let is_allowed = page.allows(keyspace, now_ns, applied, keys);
        is_allowed.then_some(ReadProof::CommitPage)
    }

    /// Whether the read lease allows a read at `now_ns` (rule F4). With `asks`, the read also requests or renews it.
    ///
    /// The caller must read the clock before this call, and the keys after it. At `now_ns`, each write that any caller
    /// has seen was applied or marked here. If the thread pauses afterwards, it only reads a newer state.
    #[inline]
    pub fn read_lease_allows<'a, K: AsRef<[&'a [u8]]>>(
        &self,
        keyspace: &Keyspace,
        now_ns: u64,
        asks: bool,
        keys: impl FnOnce() -> Option<K>,
    ) -> bool {
        if asks {
            self.note_demand();
        }
        self.has_read_lease(now_ns)
            && self.dirty_keys.get().is_some_and(|dirty_keys| {
                dirty_keys.allow(keyspace, self.applied(), keys().as_ref().map(K::as_ref))
            })
    }

    /// Returns whether a read of a clean key could run now. On a follower, this also requests a read lease.
    pub fn ask_for_local_reads(&self) -> bool {
        let now_ns = self.now_ns();
        if self.lease_valid(now_ns) {
            return true;
        }
        self.note_demand();
        self.has_read_lease(now_ns) || self.page().is_some_and(|page| page.is_alive(now_ns))
    }

    #[inline]
    fn note_demand(&self) {
        // A store in each read would move the cache line between the threads that read.
        if !self.has_demand.load(Ordering::Relaxed) {
            self.has_demand.store(true, Ordering::Relaxed);
        }
    }

    #[inline]
    fn has_read_lease(&self, now_ns: u64) -> bool {
        now_ns < self.read_lease_until_ns.load(Ordering::Acquire)
    }

    /// Whether a read has needed a read lease since the last call, with or without success (rule F7).
    pub fn take_demand(&self) -> bool {
        self.has_demand.swap(false, Ordering::Relaxed)
    }

    /// Records that a read was queued for the reader thread.
    pub fn begin_deferred_read(&self) {
        self.deferred_reads.fetch_add(1, Ordering::AcqRel);
    }

    /// Records that the reader thread has finished a read.
    pub fn end_deferred_read(&self) {
        self.deferred_reads.fetch_sub(1, Ordering::AcqRel);
    }

    /// Whether the reader thread has unfinished reads, which later calls must not overtake (rule G10).
    pub fn has_deferred_reads(&self) -> bool {
        self.deferred_reads.load(Ordering::Acquire) > 0
    }

    /// Counts a linearizable read for the metrics.
    #[inline]
    pub fn count_read(&self, proof: ReadProof) {
        self.reads.0[proof as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// The number of reads with this proof.
    pub fn reads(&self, proof: ReadProof) -> u64 {
        self.reads.0[proof as usize].load(Ordering::Relaxed)
    }
}

impl Keyspace {
    /// Whether a visible key with this name, or one of its fields, expires at `until_ms` or earlier.
    pub(super) fn expires_by(&self, hash: u64, key: &[u8], until_ms: i64) -> bool {
        let now_ms = self.clock_ms();
        let expires = |entry: &Entry| {
            let next_ms = entry.expire_at().into_iter().chain(entry.next_due_field()).min();
            next_ms.is_some_and(|at| at <= until_ms) && entry.due_at().is_none_or(|at| at > now_ms)
        };
        until_ms > now_ms && {
            let stripe = self.lock(segment_of(hash));
            let mut expiring = stripe.iter().filter(|(_, segment)| segment.next_due().is_some());
            expiring.any(|(_, segment)| segment.find(hash, key).is_some_and(expires))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Keyspace, MachineState};

    #[test]
    fn a_lease_holds_strictly_before_its_end() {
        let gate = MachineState::default();
        assert!(!gate.is_ready() && !gate.lease_valid(0));
        gate.set_lease_until(10);
        assert!(gate.lease_valid(9) && !gate.lease_valid(10));
        gate.set_lease_until(0);
        assert!(!gate.lease_valid(0));
    }

    #[test]
    fn a_read_lease_holds_strictly_before_its_end_and_each_attempt_is_a_demand() {
        let (gate, keyspace) = (MachineState::default(), Keyspace::with_log_clock(0));
        let allows = |now_ns| gate.read_lease_allows(&keyspace, now_ns, true, || Some([b"key".as_slice()]));
        assert!(!gate.take_demand() && !allows(0));
        assert!(gate.take_demand() && !gate.take_demand());
        gate.dirty_keys().restart(0);
        gate.set_read_lease_until(10);
        assert!(allows(9) && !allows(10) && !gate.lease_valid(9));
        assert!(gate.take_demand());
    }
}
