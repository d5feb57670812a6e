//! Builds a sorted set from many members at once.

use super::packed::Packed;
use super::scores::Scores;
use super::{Encoding, LimitsRef, Tree, ZSetValue};
use crate::structure::order_tree::{Entry, Members, OrderTree};
use std::cmp::Ordering;

/// Collects members in any order, and sorts them once at the end. The result has the same encoding as a
/// [`ZSetValue`] with the same members.
#[derive(Debug)]
pub struct ZSetBuilder {
    scores: Box<Scores>,
    /// Length of the longest member.
    longest: usize,
    is_tree: bool,
    limits: LimitsRef,
}

impl ZSetBuilder {
    /// Creates a builder.
    pub fn new(limits: LimitsRef) -> Self {
        ZSetBuilder {
            scores: Box::default(),
            longest: 0,
            is_tree: false,
            limits,
        }
    }

    /// Creates a builder that always returns a tree.
    pub fn tree(limits: LimitsRef) -> Self {
        ZSetBuilder {
            is_tree: true,
            ..ZSetBuilder::new(limits)
        }
    }

    /// Reserves capacity for `members` in an empty builder.
    pub fn reserve(&mut self, members: usize) {
        self.scores.reserve(members);
    }

    /// Number of members.
    pub fn len(&self) -> usize {
        self.scores.len()
    }

    /// Whether there is no member.
    pub fn is_empty(&self) -> bool {
        self.scores.is_empty()
    }

    /// Adds a member. Returns false if it exists already.
    pub fn add(&mut self, score: f64, member: &[u8]) -> bool {
        assert!(!score.is_nan(), "a score is a number");
        self.longest = self.longest.max(member.len());
        self.scores.insert(member, score)
    }

    /// Returns the sorted set.
    pub fn finish(self) -> ZSetValue {
        let ZSetBuilder { scores, limits, .. } = self;
        let is_small = scores.len() <= limits.zset_entries && self.longest <= limits.zset_bytes;
        let encoding = if is_small && !self.is_tree {
            let mut packed = Packed::default();
            for entry in ascending(&scores) {
                packed.insert(entry.score, scores.member(entry.slot));
            }
            Encoding::Packed(packed)
        } else {
            let order = OrderTree::from_ascending(ascending(&scores), &*scores);
            Encoding::Tree(Box::new(Tree {
                scores: *scores,
                order,
            }))
        };
        ZSetValue { encoding, limits }
    }
}

/// Returns the members in ascending order. Does not sort them if they were added in descending order, as in
/// RDB files.
fn ascending(scores: &Scores) -> impl ExactSizeIterator<Item = Entry> {
    let entry = |slot: usize| scores.entry(slot);
    let compare = |a: Entry, b: Entry| {
        let by_score = a.score.partial_cmp(&b.score).unwrap_or(Ordering::Equal);
        by_score.then_with(|| scores.member(a.slot).cmp(scores.member(b.slot)))
    };
    let len = scores.len();
    let mut sorted = Vec::new();
    if !(1..len).all(|slot| compare(entry(slot), entry(slot - 1)).is_lt()) {
        sorted.extend((0..len).map(entry));
        sorted.sort_unstable_by(|&a, &b| compare(a, b));
    }
    (0..len).map(move |rank| match sorted.get(rank) {
        Some(&entry) => entry,
        None => entry(len - 1 - rank),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Collection;

    fn both(members: &[(f64, String)], large: bool) -> (ZSetValue, ZSetValue) {
        let mut builder = ZSetBuilder::new(LimitsRef::default());
        let mut plain = ZSetValue::default();
        if large {
            (builder, plain) = (ZSetBuilder::tree(LimitsRef::default()), ZSetValue::tree());
        }
        for (score, member) in members {
            let is_new = plain.insert(*score, member.as_bytes()).is_none();
            assert_eq!(builder.add(*score, member.as_bytes()), is_new);
        }
        assert_eq!(builder.is_empty(), plain.is_empty());
        (builder.finish(), plain)
    }

    #[test]
    fn the_result_equals_that_of_insertions() {
        for len in [0, 1, 2, 63, 64, 127, 128, 129, 130, 2_016, 2_017, 5_000, 70_000] {
            let member = |n: usize| format!("member:{}", n * 7_919 % 1_000_003);
            let orders: [fn(usize) -> f64; 4] =
                [|n| -(n as f64), |n| n as f64, |n| (n % 10) as f64, |_| -0.0];
            for order in orders {
                let members: Vec<_> = (0..len).map(|n| (order(n), member(n))).collect();
                for large in [false, true] {
                    let (filled, plain) = both(&members, large);
                    filled.verify();
                    assert_eq!(filled.encoding(), plain.encoding());
                    assert!(filled.iter().eq(plain.iter()));
                    assert!(filled.iter().all(|(_, score)| score != 0.0
                        || score.is_sign_positive()
                        || filled.as_pack().is_none()));
                }
            }
        }
    }

    #[test]
    fn the_result_can_be_changed() {
        let members: Vec<_> = (0..9_000).map(|n| (f64::from(n % 37), format!("m{n}"))).collect();
        let (mut filled, mut plain) = both(&members, false);
        for n in (0..9_000).step_by(3) {
            let member = format!("m{n}");
            assert_eq!(filled.remove(member.as_bytes()), plain.remove(member.as_bytes()));
            let member = format!("n{n}");
            filled.insert(f64::from(n), member.as_bytes());
            plain.insert(f64::from(n), member.as_bytes());
        }
        filled.verify();
        assert!(filled.iter().eq(plain.iter()));
    }

    #[test]
    fn detects_duplicates() {
        for count in [3, 300] {
            let mut builder = ZSetBuilder::new(LimitsRef::default());
            assert!((0..count).all(|n| builder.add(f64::from(n), n.to_string().as_bytes())));
            assert!(!builder.add(0.5, b"2"));
        }
    }
}
