//! The members of a large sorted set, and their scores, by slot.

use super::FrozenZSet;
use crate::structure::chunks::Chunks;
use crate::structure::index_map::{Entry as _, IndexMap, Member};
use crate::structure::order_tree::{Entry, Members, Slot};

/// Assigns a slot in `0..len` to each member, and stores the score of each slot.
///
/// Scores are stored separately, because they change and members do not. If the sorted set is frozen, a new
/// score copies only a chunk of scores.
#[derive(Debug, Default)]
pub(super) struct Scores {
    members: IndexMap<Member>,
    scores: Chunks<f64>,
}

impl Members for Scores {
    #[inline]
    fn member(&self, slot: Slot) -> &[u8] {
        self.members.at(slot as usize).map_or(&[], |entry| entry.key())
    }
}

impl Scores {
    /// Number of members.
    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether there is no member.
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Bytes on the heap.
    pub(super) fn memory(&self) -> usize {
        self.members.memory() + self.scores.memory()
    }

    /// Reserves capacity for `members` if there are none yet.
    pub(super) fn reserve(&mut self, members: usize) {
        if self.is_empty() {
            self.members.reserve(members);
            self.scores.reserve(members);
        }
    }

    /// Returns the slot of a member.
    pub(super) fn slot(&self, member: &[u8]) -> Option<usize> {
        self.members.position(member)
    }

    /// Returns the entry in a slot, which must exist.
    #[inline]
    pub(super) fn entry(&self, slot: usize) -> Entry {
        Entry {
            score: self.scores[slot],
            slot: slot as Slot,
        }
    }

    /// Changes the score in a slot, which must exist.
    pub(super) fn set(&mut self, slot: usize, score: f64) {
        let old = self.scores.get_mut(slot);
        *old.expect("the slot is below the length") = score;
    }

    /// Adds a member in the next slot. Returns false if it exists already.
    pub(super) fn insert(&mut self, member: &[u8], score: f64) -> bool {
        let is_new = self
            .members
            .insert_with(member, || Member::new(member, ()))
            .is_ok();
        if is_new {
            self.scores.push(score);
        }
        is_new
    }

    /// Removes the member in a slot, which must exist. Returns its score. The last member moves to this slot.
    pub(super) fn swap_remove(&mut self, slot: usize) -> f64 {
        self.members.swap_remove_at(slot);
        self.scores.swap_remove(slot)
    }

    /// Like [`IndexMap::scan`].
    pub(super) fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(&[u8], f64)) -> u64 {
        self.members.scan_positions(cursor, count, &mut |slot| {
            visit(self.member(slot as Slot), self.scores[slot]);
        })
    }

    /// Returns an unchanging copy. O(chunks).
    pub(super) fn freeze(&mut self) -> FrozenZSet {
        FrozenZSet {
            members: self.members.freeze(),
            scores: self.scores.freeze(),
        }
    }

    /// Panics if an invariant is broken.
    pub(super) fn verify(&self) {
        self.members.verify();
        self.scores.verify();
        assert_eq!(self.members.len(), self.scores.len(), "each member has a score");
    }
}
