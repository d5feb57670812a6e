//! An unchanging copy of a large sorted set.

use crate::structure::chunks::FrozenChunks;
use crate::structure::index_map::{Entry as _, FrozenEntries, Member};
use crate::value::Element;

/// The members and scores that a large sorted set had when it was frozen.
#[derive(Debug)]
pub struct FrozenZSet {
    /// Members by slot.
    pub(super) members: FrozenEntries<Member>,
    /// Scores by slot.
    pub(super) scores: FrozenChunks<f64>,
}

impl FrozenZSet {
    /// Number of members.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether there is no member.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Iterates over members and scores by slot.
    pub fn iter_slots(&self) -> impl Iterator<Item = (Element<'_>, f64)> {
        let members = self.members.iter().map(|entry| Element::Bytes(entry.key()));
        members.zip(self.scores.iter().copied())
    }

    /// Iterates over members and scores in descending order. Sorts them first.
    pub fn iter_rev(&self) -> impl Iterator<Item = (Element<'_>, f64)> {
        let keys = self.members.iter().map(|entry| entry.key());
        // The iterator of scores has no exact size, so reserve the capacity explicitly.
        let mut members: Vec<(f64, &[u8])> = Vec::with_capacity(self.len());
        members.extend(self.scores.iter().copied().zip(keys));
        // There are no NaNs. Adding 0 makes the zeros of both signs equal.
        members.sort_unstable_by(|(a, member), (b, other)| {
            (b + 0.0).total_cmp(&(a + 0.0)).then_with(|| other.cmp(member))
        });
        members
            .into_iter()
            .map(|(score, member)| (Element::Bytes(member), score))
    }

    /// Heap memory that was never shared. O(1).
    pub fn own_bytes(&self) -> usize {
        self.members.own_bytes() + self.scores.own_bytes()
    }

    /// Heap memory that the live sorted set does not count. O(members).
    pub fn memory(&self) -> usize {
        self.members.memory() + self.scores.memory(|_| 0)
    }
}
