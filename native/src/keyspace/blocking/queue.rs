//! The waiters for one key.

use super::{Found, KINDS, Kind, Waiter, WaiterId, Waiters, partial};
use crate::keyspace::DatabaseKey;
use std::collections::{BTreeMap, BTreeSet};

/// The waiters for a key by [`Kind`], in order of arrival.
#[derive(Debug, Default)]
pub(super) struct Queue {
    pub waiters_by_kind: [BTreeSet<WaiterId>; KINDS.len()],
    pub waiters_by_group: BTreeMap<Box<[u8]>, BTreeSet<WaiterId>>,
    /// The content for which waiters were last woken. Writes that leave the state of a stream unchanged, such as `XACK`
    /// and the attempts themselves, do not visit its waiters again.
    pub woken_for: Option<Found>,
    pub partial: partial::QueueExtension,
}

impl Queue {
    pub fn line_of(&mut self, waiter: &Waiter) -> &mut BTreeSet<WaiterId> {
        match waiter.group() {
            Some(name) => self.waiters_by_group.entry(name).or_default(),
            None => &mut self.waiters_by_kind[waiter.kind as usize],
        }
    }

    pub fn remove(&mut self, id: WaiterId, waiter: &Waiter) {
        let line = self.line_of(waiter);
        line.remove(&id);
        if line.is_empty() && waiter.kind == Kind::Group {
            self.waiters_by_group.remove(&waiter.options);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.waiters_by_group.is_empty() && self.waiters_by_kind.iter().all(BTreeSet::is_empty)
    }
}

impl Waiters {
    /// Wakes the first waiter of a line without knowing the content of `key`, which a slow command has locked. If that
    /// waiter is served, it wakes the next ones when it leaves.
    pub(super) fn wake_first(&mut self, key: &DatabaseKey, kind: Kind, group: Option<&[u8]>) {
        let line = self.queue(key).and_then(|queue| match group {
            Some(name) => queue.waiters_by_group.get(name),
            None => queue.waiters_by_kind.get(kind as usize),
        });
        if let Some(&id) = line.and_then(BTreeSet::first) {
            self.wake(id);
        }
    }
}
