//! Locks several segments without deadlocks.
//!
//! A script can use any key, but locking all segments takes longer than most scripts. So it locks a segment
//! when it first needs it, in any order, and holds it to its end (two-phase locking). That is as atomic as
//! locking all, and other threads can use the other segments meanwhile.
//!
//! One rule prevents deadlocks: only the holder of the keyspace's *gate* may wait for a segment while it holds
//! another one. A script holds the gate to its end. Other commands need it only if a segment is busy.

use crate::keyspace::{Db, Guard, Keyspace, LockedSegments, SEGMENTS, Scope, segment_of, table::spin_lock};
use crate::nonblocking;
use crate::sync::ReentrantMutexGuard;
use smallvec::SmallVec;
use std::time::Duration;

/// How often a waiting thread checks whether the holder of the gate has turned out to be a long script.
const BUSY_CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// The locked gate of a keyspace. Its thread can lock it again.
pub type Gate<'k> = ReentrantMutexGuard<'k, ()>;

impl Keyspace {
    /// Locks the gate if it is free. A script that this thread runs meanwhile waits for no other script.
    pub fn try_gate(&self) -> Option<Gate<'_>> {
        self.gate.try_lock()
    }

    /// The caller must hold no segment.
    pub(in crate::keyspace) fn lock_gate(&self) -> Gate<'_> {
        let spin = || spin_lock::spin(|| self.gate.is_locked(), || self.try_gate());
        let contend = || match self.follows_log() {
            true => nonblocking::contend(spin, |deadline| self.gate.try_lock_until(deadline)),
            false => spin(),
        };
        self.try_gate()
            .or_else(contend)
            .unwrap_or_else(|| self.gate.lock())
    }

    /// Waits for the end of a running script. Returns false if it turns out to be a long one.
    pub(in crate::keyspace) fn outlasts_script(&self) -> bool {
        while self.gate.try_lock_for(BUSY_CHECK_INTERVAL).is_none() {
            if self.scripts.is_running_long() {
                return false;
            }
        }
        true
    }

    pub(in crate::keyspace) fn lock_all(&self) -> Vec<Guard<'_>> {
        let _gate = self.lock_gate();
        (0..SEGMENTS).map(|segment| self.lock(segment)).collect()
    }

    pub(in crate::keyspace) fn lock_scope(&self, scope: Scope<'_>) -> LockedSegments<'_> {
        match scope {
            Scope::Keys([key]) => self.lock_one(self.hash_of(key)),
            Scope::Keys(keys) => self.lock_keys(keys),
            Scope::All => LockedSegments::All(self.lock_all()),
            Scope::OneByOne => LockedSegments::None,
        }
    }

    fn lock_keys(&self, keys: &[&[u8]]) -> LockedSegments<'_> {
        let mut wanted: SmallVec<usize, 8> = keys.iter().map(|key| segment_of(self.hash_of(key))).collect();
        wanted.sort_unstable();
        wanted.dedup();
        let if_free = |&segment: &usize| Some((segment, self.segments[segment].0.try_lock()?));
        let free: Option<_> = wanted.iter().map(if_free).collect();
        LockedSegments::Many(free.unwrap_or_else(|| {
            let _gate = self.lock_gate();
            wanted
                .iter()
                .map(|&segment| (segment, self.lock(segment)))
                .collect()
        }))
    }
}

impl Db<'_> {
    /// Locks further segments for the next command. Only for the result of [`Keyspace::db_for_script`].
    pub fn lock_more(&mut self, scope: Scope<'_>) {
        let keyspace = self.keyspace;
        if let LockedSegments::Many(guards) = &mut self.locked {
            assert!(self.gate.is_some(), "the command must hold the gate");
            let mut lock = |wanted: usize| {
                if let Err(at) = guards.binary_search_by_key(&wanted, |(segment, _)| *segment) {
                    guards.insert(at, (wanted, keyspace.lock(wanted)));
                }
            };
            if let Scope::All = scope {
                (0..SEGMENTS).for_each(lock);
                self.locked = LockedSegments::All(guards.drain(..).map(|(_, guard)| guard).collect());
            } else {
                scope
                    .keys()
                    .iter()
                    .for_each(|key| lock(segment_of(keyspace.hash_of(key))));
            }
            keyspace.check_not_faulted();
        }
        self.hide_due_fields(scope.keys());
    }
}
