//! The waiters for one key.

use super::{Found, KINDS, Kind, Waiter, WaiterId, partial};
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
