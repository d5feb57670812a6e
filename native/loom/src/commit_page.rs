//! Reads through the commit page and under a read lease (rules F4, F9 and F10 in `docs/consensus.md`). `CommitPage` and
//! `DirtyKeys` are the real ones. The steps around them repeat `ShardLog::publish_commit` and `MachineState::read_proof`.
//!
//! A caller that sees a write and then tells a reader is one `Acquire` load on the reader's thread. A thread of its own
//! would add interleavings, but no other order.
//!
//! Each `should_panic` test breaks a rule, to prove that its model can fail.

use crate::page::CommitPage;
use crate::sync::Ordering::{Acquire, Release};
use crate::sync::{AtomicBool, AtomicU64};
use crate::tests::model;
use crate::{DirtyKeys, Keyspace, WallOffset};
use loom::thread::{self, JoinHandle};
use std::sync::Arc;

const NAME: u64 = 7;
const NOW_NS: u64 = 1;
const KEY: &[u8] = b"ab";
// Neither of these shares the slot of `KEY`.
const PREFIX: &[u8] = b"a";
const OTHER_KEY: &[u8] = b"b";

/// What an entry changes. All but `OtherKey` affect a read of [`KEY`].
#[derive(Clone, Copy)]
enum Change {
    Key,
    Prefix,
    All,
    Expiry,
    WallOffset,
    OtherKey,
}

/// How a standby reads [`KEY`].
#[derive(Clone, Copy)]
enum Read {
    Key,
    UnknownKeys,
    AtReadIndex,
}

#[derive(Default)]
struct Shard {
    page: CommitPage,
    standby: Keyspace,
    /// The newest entry whose effect a caller can have seen on another process.
    visible: AtomicU64,
    /// Stands for the directory lock.
    is_unlocked: AtomicBool,
}

impl Shard {
    /// Returns a shard whose page serves reads, and whose standby has applied entry 1.
    fn serving() -> Arc<Shard> {
        let shard = Shard::default();
        shard.page.open(NAME, 0);
        // The first entry marks all keys, because its wall offset is new. That would hide a missing mark.
        shard.mark(1, Change::Key);
        shard.standby.apply(1);
        shard.page.set_alive_until(NOW_NS + 1);
        Arc::new(shard)
    }

    fn dirty_keys(&self) -> &DirtyKeys {
        &self.page.dirty_keys
    }

    fn mark(&self, index: u64, change: Change) {
        let (group_ms, offset_ms) = match change {
            Change::Expiry => (index as i64, 0),
            Change::WallOffset => (0, index as i64),
            _ => (0, 0),
        };
        let dirty_keys = self.dirty_keys();
        dirty_keys.mark_entry(index, group_ms, WallOffset(offset_ms));
        match change {
            Change::Key => dirty_keys.mark_key(&self.standby, index, KEY),
            Change::Prefix => dirty_keys.mark_prefix(&self.standby, index, PREFIX),
            Change::OtherKey => dirty_keys.mark_key(&self.standby, index, OTHER_KEY),
            Change::All => dirty_keys.mark_all(index),
            Change::Expiry | Change::WallOffset => {}
        }
    }

    /// Returns the standby's value, or `None` if the read is refused or has to wait.
    fn read(&self, read: Read) -> Option<u64> {
        let (page, standby) = (&self.page, &self.standby);
        let is_allowed = match read {
            Read::Key => page.allows(standby, NOW_NS, standby.applied(), Some(&[KEY])),
            Read::UnknownKeys => page.allows(standby, NOW_NS, standby.applied(), None),
            Read::AtReadIndex => page.read_index(NOW_NS)? <= standby.applied(),
        };
        is_allowed.then(|| standby.value())
    }

    /// Checks that a read during `threads` finds each write that its caller had seen.
    fn read_during(&self, read: Read, threads: impl IntoIterator<Item = JoinHandle<()>>) {
        let seen = self.visible.load(Acquire);
        let found = self.read(read);
        for thread in threads {
            thread.join().expect("no panic");
        }
        assert!(found.is_none_or(|found| found >= seen), "stale read");
    }
}

fn spawn(shard: &Arc<Shard>, run: impl FnOnce(&Shard) + 'static) -> JoinHandle<()> {
    let shard = shard.clone();
    thread::spawn(move || run(&shard))
}

fn mark_then_apply(shard: &Shard, index: u64, change: Change) {
    shard.mark(index, change);
    shard.visible.store(index, Release);
}

fn apply_then_mark(shard: &Shard, index: u64, change: Change) {
    shard.visible.store(index, Release);
    shard.mark(index, change);
}

/// The voter commits two entries, while the standby's worker applies the first one.
fn read_during_commits(change: Change, read: Read, commit: fn(&Shard, u64, Change)) {
    model(2, move || {
        let shard = Shard::serving();
        let voter = spawn(&shard, move |shard| {
            commit(shard, 2, change);
            commit(shard, 3, change);
        });
        let worker = spawn(&shard, |shard| shard.standby.apply(2));
        shard.read_during(read, [voter, worker]);
        shard.standby.apply(3);
        assert_eq!(shard.read(read), Some(3));
    });
}

/// The shard's thread restarts the dirty keys at `index`, while the worker applies the committed entry 2. Another leader
/// has replaced entry 3.
fn read_during_restart(change: Change, read: Read, index: u64) {
    model(2, move || {
        let shard = Shard::serving();
        mark_then_apply(&shard, 2, change);
        shard.mark(3, change);
        let restart = spawn(&shard, move |shard| shard.dirty_keys().restart(index));
        let worker = spawn(&shard, |shard| shard.standby.apply(2));
        shard.read_during(read, [restart, worker]);
        assert_eq!(shard.read(read), Some(2), "a replaced entry is still marked");
    });
}

/// Gives each case its own tests, because a `should_panic` test ends at the first case that fails.
macro_rules! cases {
    ($($name:ident: $change:expr, $read:expr;)*) => {$(
        mod $name {
            use super::*;

            #[test]
            fn a_read_finds_what_its_caller_has_seen() {
                read_during_commits($change, $read, mark_then_apply);
            }

            #[test]
            #[should_panic(expected = "stale read")]
            fn marking_after_applying_is_caught() {
                read_during_commits($change, $read, apply_then_mark);
            }

            #[test]
            fn a_restart_keeps_committed_entries_marked() {
                read_during_restart($change, $read, 2);
            }

            #[test]
            #[should_panic(expected = "stale read")]
            fn a_restart_below_a_committed_entry_is_caught() {
                read_during_restart($change, $read, 1);
            }
        }
    )*};
}

cases! {
    key: Change::Key, Read::Key;
    prefix: Change::Prefix, Read::Key;
    all_keys: Change::All, Read::Key;
    expiry: Change::Expiry, Read::Key;
    wall_offset: Change::WallOffset, Read::Key;
    unknown_keys: Change::Key, Read::UnknownKeys;
    read_index: Change::Key, Read::AtReadIndex;
}

/// While the newest entry is applied, a read skips the slots. So only later entries reveal a slot that was not lowered.
#[test]
fn a_key_of_a_replaced_entry_is_readable_while_another_key_is_dirty() {
    model(0, || {
        let shard = Shard::serving();
        shard.mark(4, Change::Key);
        shard.dirty_keys().restart(1);
        shard.mark(2, Change::OtherKey);
        shard.standby.apply(2);
        shard.mark(3, Change::OtherKey);
        assert_eq!(shard.read(Read::Key), Some(2));
        assert_eq!(shard.read(Read::UnknownKeys), None);
    });
}

/// The voter runs `leave`. A successor that gets the directory lock acknowledges a write, which this page never marks.
fn read_during_takeover(read: Read, leave: fn(&Shard)) {
    model(3, move || {
        let shard = Shard::serving();
        let voter = spawn(&shard, leave);
        let successor = spawn(&shard, |shard| {
            if shard.is_unlocked.load(Acquire) {
                shard.visible.store(2, Release);
            }
        });
        shard.read_during(read, [voter, successor]);
    });
}

#[test]
fn a_closed_page_hides_no_write_of_a_successor() {
    for read in [Read::Key, Read::UnknownKeys, Read::AtReadIndex] {
        read_during_takeover(read, |shard| {
            shard.page.close();
            shard.is_unlocked.store(true, Release);
        });
    }
}

#[test]
fn a_revoked_lease_hides_no_write_of_a_successor() {
    for read in [Read::Key, Read::UnknownKeys, Read::AtReadIndex] {
        read_during_takeover(read, |shard| {
            shard.page.set_alive_until(0);
            shard.is_unlocked.store(true, Release);
        });
    }
}

#[test]
#[should_panic(expected = "stale read")]
fn unlocking_before_closing_is_caught() {
    read_during_takeover(Read::Key, |shard| {
        shard.is_unlocked.store(true, Release);
        shard.page.close();
    });
}

#[test]
#[should_panic(expected = "stale read")]
fn unlocking_before_revoking_is_caught() {
    read_during_takeover(Read::AtReadIndex, |shard| {
        shard.is_unlocked.store(true, Release);
        shard.page.set_alive_until(0);
    });
}

/// The voter opens the page at entry 1, which the standby has not applied. The standby relies on the page if `attaches`.
fn attach_during_open(attaches: fn(&CommitPage) -> bool) {
    model(3, move || {
        let shard = Arc::new(Shard::default());
        let voter = spawn(&shard, |shard| shard.page.open(NAME, 1));
        // Not through `allows`, because the load of the page's lease could supply an order that the name is missing.
        let dirty_keys = shard.dirty_keys();
        let misses_bound = attaches(&shard.page)
            && (dirty_keys.allow(&shard.standby, 0, Some(&[KEY])) || dirty_keys.newest() < 1);
        voter.join().expect("no panic");
        assert!(!misses_bound, "missed the bound");
        assert!(shard.page.is_open_as(NAME));
    });
}

#[test]
fn a_standby_that_sees_the_name_sees_the_bound() {
    attach_during_open(|page| page.is_open_as(NAME));
}

#[test]
#[should_panic(expected = "missed the bound")]
fn attaching_without_the_name_is_caught() {
    attach_during_open(|_| true);
}
