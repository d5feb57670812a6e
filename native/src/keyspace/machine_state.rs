//! Whether the keyspace of a state machine can be read at the moment.

mod partial;

use super::{DirtyKeys, Keyspace};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The reason why a read from the memory of a state machine is linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadProof {
    /// This process leads the shard and holds its lease (rule E8).
    LeaderLease,
    /// This process follows and holds a read lease (rule F4).
    ReadLease,
    /// The caller has waited for a read barrier.
    Barrier,
}

/// Has its own cache lines, so that counting a read does not slow down other threads that load the lease.
#[derive(Debug, Default)]
#[repr(align(128))]
struct ReadCounts([AtomicU64; 3]);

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
    dirty_keys: OnceLock<DirtyKeys>,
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

    /// Sets the end of the lease on the lease clock. 0 ends it at once.
    pub fn set_lease_until(&self, until_ns: u64) {
        self.lease_until_ns.store(until_ns, Ordering::Release);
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
        self.dirty_keys.get_or_init(DirtyKeys::default)
    }

    /// Whether the read lease allows a read at `now_ns` (rule F4). `keys` returns the keys of the read, or `None` if
    /// they are not all known. With `asks`, the read also requests or renews the lease (rule F7).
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
        let has_lease = if asks {
            self.ask_for_read_lease(now_ns)
        } else {
            self.has_read_lease(now_ns)
        };
        has_lease
            && self.dirty_keys.get().is_some_and(|dirty_keys| {
                let applied = self.applied.load(Ordering::Acquire);
                dirty_keys.allow(keyspace, applied, keys().as_ref().map(K::as_ref))
            })
    }

    /// Records that a read needs a read lease, and returns whether there is one at `now_ns`.
    #[inline]
    pub fn ask_for_read_lease(&self, now_ns: u64) -> bool {
        // A store in each read would move the cache line between the threads that read.
        if !self.has_demand.load(Ordering::Relaxed) {
            self.has_demand.store(true, Ordering::Relaxed);
        }
        self.has_read_lease(now_ns)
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
