//! The part of the commit page that reads rely on for linearizability.

use super::{DirtyKeys, Keyspace};
use crate::sync::AtomicU64;
use crate::sync::Ordering::{Acquire, Release};

/// Replaces the name of a page that the voter has closed.
const CLOSED: u64 = 0;

/// What a sole voter publishes about one shard in one term. Only the voter writes it.
#[derive(Debug, Default)]
#[repr(C)]
pub struct CommitPage {
    /// Identifies the layout, the voter's run, the shard and the term.
    name: AtomicU64,
    /// No successor commits before this time on the machine's lease clock. 0 while the voter has no lease.
    alive_until_ns: AtomicU64,
    /// The keys of the entries that the voter has begun to apply.
    pub dirty_keys: DirtyKeys,
}

impl CommitPage {
    /// Prepares a new page. The entries up to `commit` were never marked, so all keys are dirty until then.
    pub fn open(&self, name: u64, commit: u64) {
        self.dirty_keys.restart(commit);
        self.name.store(name.max(CLOSED + 1), Release);
    }

    /// Whether the page was opened with `name`, and has not been closed.
    pub fn is_open_as(&self, name: u64) -> bool {
        self.name.load(Acquire) == name.max(CLOSED + 1)
    }

    /// Sets until when the page serves reads. 0 stops them immediately.
    pub fn set_alive_until(&self, until_ns: u64) {
        self.alive_until_ns.store(until_ns, Release);
    }

    /// Stops all reads, and tells the standbys to look for another page.
    pub fn close(&self) {
        self.set_alive_until(0);
        self.name.store(CLOSED, Release);
    }

    /// Whether only this page's voter can have committed anything up to `now_ns`.
    #[inline]
    pub fn is_alive(&self, now_ns: u64) -> bool {
        now_ns < self.alive_until_ns.load(Acquire)
    }

    /// Whether a process that has applied the log up to `applied` may read `keys` (rule F10). `None` stands for any key.
    ///
    /// The caller must read the clock before this call, and the keys after it.
    #[inline]
    pub fn allows(&self, keyspace: &Keyspace, now_ns: u64, applied: u64, keys: Option<&[&[u8]]>) -> bool {
        self.is_alive(now_ns) && self.dirty_keys.allow(keyspace, applied, keys)
    }

    /// Returns an index that covers every write that any caller had seen at `at_ns`, or `None` if the page cannot tell.
    pub fn read_index(&self, at_ns: u64) -> Option<u64> {
        self.is_alive(at_ns).then(|| self.dirty_keys.newest())
    }
}
