//! Sorted sets: members sorted by score, then by their bytes.
//!
//! A small sorted set is a listpack of members and scores in order. A larger one has its members in an index
//! map, and a B+ tree ([`OrderTree`]) for the order. Bounds of scores and members are first converted to a
//! range of ranks, in O(log n) with a tree. All other operations use this range.

mod bounds;
mod builder;
mod frozen;
mod packed;
mod scores;
#[cfg(test)]
mod tests;

use super::{Collection, Element, LimitsRef, Value};
use crate::lazy_free::drop_lazily;
use crate::structure::listpack::Listpack;
use crate::structure::order_tree::{self, Entry, Members, OrderTree, Slot};
pub use bounds::{Bounds, LexBound, ScoreBound};
pub use builder::ZSetBuilder;
pub use frozen::FrozenZSet;
use packed::Packed;
pub use packed::parse_score;
use scores::Scores;
use std::ops::Range;

/// The encoding of large sorted sets. Both parts use the same slots. A script's `ZSCAN` pages by slot, so slots are
/// replicated state, and exact snapshots keep them (rule D2).
#[derive(Debug, Default)]
struct Tree {
    scores: Scores,
    order: OrderTree,
}

#[derive(Debug)]
enum Encoding {
    Packed(Packed),
    Tree(Box<Tree>),
}

/// A sorted set.
#[derive(Debug)]
pub struct ZSetValue {
    encoding: Encoding,
    limits: LimitsRef,
}

impl Default for ZSetValue {
    fn default() -> Self {
        ZSetValue::packed()
    }
}

impl ZSetValue {
    /// Creates an empty listpack.
    pub fn packed() -> Self {
        ZSetValue {
            encoding: Encoding::Packed(Packed::default()),
            limits: LimitsRef::default(),
        }
    }

    /// Creates an empty tree.
    pub fn tree() -> Self {
        ZSetValue {
            encoding: Encoding::Tree(Box::default()),
            limits: LimitsRef::default(),
        }
    }

    /// Uses a listpack of members and scores of any size. Returns `None` if it is unsorted, or contains
    /// duplicates or invalid scores.
    pub fn from_pack(pack: Listpack) -> Option<Self> {
        Some(ZSetValue {
            encoding: Encoding::Packed(Packed::adopt(pack)?),
            limits: LimitsRef::default(),
        })
    }

    /// Returns the listpack, or `None` for a tree.
    pub fn as_pack(&self) -> Option<&Listpack> {
        match &self.encoding {
            Encoding::Packed(packed) => Some(packed.pack()),
            Encoding::Tree(_) => None,
        }
    }

    /// Returns a copy with the same encoding.
    pub fn duplicate(&self) -> Self {
        if let Encoding::Packed(packed) = &self.encoding {
            let encoding = Encoding::Packed(packed.clone());
            return ZSetValue { encoding, ..*self };
        }
        let mut builder = ZSetBuilder::tree(self.limits);
        builder.reserve(self.len());
        for (member, score) in self.iter() {
            builder.add(score, &member.to_cow());
        }
        builder.finish()
    }

    /// Returns an unchanging copy of a tree, or `None` for a listpack.
    pub(super) fn freeze(&mut self) -> Option<FrozenZSet> {
        match &mut self.encoding {
            Encoding::Packed(_) => None,
            Encoding::Tree(tree) => Some(tree.scores.freeze()),
        }
    }

    /// Number of members.
    pub fn len(&self) -> usize {
        match &self.encoding {
            Encoding::Packed(packed) => packed.len(),
            Encoding::Tree(tree) => tree.order.len(),
        }
    }

    /// Whether there is no member.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Sets the score of a member, which must not be NaN. Returns the old score.
    pub fn insert(&mut self, score: f64, member: &[u8]) -> Option<f64> {
        self.update(member, |_| Some(score))
    }

    /// Calls `decide` with the current score of a member, and sets the score that it returns. `None` changes
    /// nothing. Returns the old score. As in Redis, only a tree keeps the sign of a zero.
    pub fn update(&mut self, member: &[u8], decide: impl FnOnce(Option<f64>) -> Option<f64>) -> Option<f64> {
        let decide = |old| {
            let score: f64 = decide(old)?;
            assert!(!score.is_nan(), "a score is a number");
            (old != Some(score)).then_some(score)
        };
        let packed = match &mut self.encoding {
            Encoding::Tree(tree) => return tree.update(member, decide),
            Encoding::Packed(packed) => packed,
        };
        let found = packed.find(member);
        let old = found.map(|at| packed.score_after(at));
        let Some(score) = decide(old) else { return old };
        let fits = packed.len() < self.limits.zset_entries && member.len() <= self.limits.zset_bytes;
        match found.zip(old) {
            Some((at, old)) => packed.move_to(at, old, score, member),
            None if fits => packed.insert(score, member),
            None => self.grow().insert(score, member),
        }
        old
    }

    /// Prepares the sorted set for a command that adds `members` members. If they exceed the limit of a
    /// listpack, it becomes a tree, as in Redis. Duplicates count as well.
    pub fn prepare(&mut self, members: usize) {
        if members > self.limits.zset_entries && matches!(self.encoding, Encoding::Packed(_)) {
            self.grow();
        }
    }

    fn grow(&mut self) -> &mut Tree {
        let mut tree = Box::<Tree>::default();
        for (member, score) in self.iter() {
            tree.insert(score, &member.to_cow());
        }
        self.encoding = Encoding::Tree(tree);
        match &mut self.encoding {
            Encoding::Tree(tree) => tree,
            Encoding::Packed(_) => unreachable!("the large form was stored just before"),
        }
    }

    /// Returns the score of a member.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match &self.encoding {
            Encoding::Packed(packed) => packed.score(member),
            Encoding::Tree(tree) => Some(tree.scores.entry(tree.scores.slot(member)?).score),
        }
    }

    /// Removes a member. Returns its score.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        match &mut self.encoding {
            Encoding::Packed(packed) => packed.remove(member),
            Encoding::Tree(tree) => {
                let slot = tree.scores.slot(member)?;
                Some(tree.remove_at(slot))
            }
        }
    }

    /// Returns the number of members before this one.
    pub fn rank(&self, member: &[u8]) -> Option<usize> {
        match &self.encoding {
            Encoding::Packed(packed) => packed.rank(member),
            Encoding::Tree(tree) => {
                let slot = tree.scores.slot(member)?;
                tree.order.rank(tree.scores.entry(slot), &tree.scores)
            }
        }
    }

    /// Returns the ranks of the members within the bounds. Lexicographic bounds require equal scores.
    /// Otherwise the result is undefined, but the same on all peers.
    pub fn ranks(&self, bounds: &Bounds<'_>) -> Range<usize> {
        let (start, end) = match &self.encoding {
            Encoding::Packed(packed) => packed.ranks(bounds),
            Encoding::Tree(tree) => {
                let member = |entry: Entry| tree.scores.member(entry.slot);
                let starts = |entry: Entry| bounds.is_below(entry.score, || member(entry));
                let ends = |entry: Entry| !bounds.is_above(entry.score, || member(entry));
                if matches!(bounds, Bounds::Lex(..)) && tree.has_several_scores() {
                    (tree.order.bisect(starts), tree.order.bisect(ends))
                } else {
                    (
                        tree.order.partition_point(starts),
                        tree.order.partition_point(ends),
                    )
                }
            }
        };
        start..end.max(start)
    }

    /// Number of members within the bounds.
    pub fn count(&self, bounds: &Bounds<'_>) -> usize {
        self.ranks(bounds).len()
    }

    /// Returns the member with this rank, and its score.
    pub fn nth(&self, rank: usize) -> Option<(Element<'_>, f64)> {
        self.range(rank..rank.saturating_add(1)).next()
    }

    /// Iterates over a range of ranks. Ranks after the end are ignored.
    pub fn range(&self, ranks: Range<usize>) -> Iter<'_> {
        match &self.encoding {
            Encoding::Packed(packed) => Iter(Inner::Packed(packed.range(ranks))),
            Encoding::Tree(tree) => Iter(Inner::Tree(tree.order.range(ranks), &tree.scores)),
        }
    }

    /// Iterates over members and scores in ascending order.
    pub fn iter(&self) -> Iter<'_> {
        self.range(0..self.len())
    }

    /// Iterates over members and scores in descending order.
    pub fn iter_rev(&self) -> impl Iterator<Item = (Element<'_>, f64)> {
        self.iter().rev()
    }

    /// Iterates over the members and scores of a tree by slot. Returns `None` for a listpack.
    pub fn iter_slots(&self) -> Option<impl Iterator<Item = (Element<'_>, f64)>> {
        let Encoding::Tree(tree) = &self.encoding else {
            return None;
        };
        let entries = (0..self.len()).map(|slot| tree.scores.entry(slot));
        Some(entries.map(|entry| (Element::Bytes(tree.scores.member(entry.slot)), entry.score)))
    }

    /// Removes the members with these ranks. Returns their number.
    pub fn remove_range(&mut self, ranks: Range<usize>) -> usize {
        let end = ranks.end.min(self.len());
        let count = end.saturating_sub(ranks.start);
        match &mut self.encoding {
            Encoding::Packed(packed) => packed.remove_range(ranks.start, count),
            Encoding::Tree(tree) if count > tree.order.len() - count => {
                let rest = tree.without(ranks.start..ranks.start + count);
                let removed = std::mem::replace(tree, Box::new(rest));
                let bytes = removed.scores.memory() + removed.order.memory();
                drop_lazily(removed, bytes);
            }
            Encoding::Tree(tree) => {
                for _ in 0..count {
                    if let Some(entry) = tree.order.nth(ranks.start) {
                        tree.remove_at(entry.slot as usize);
                    }
                }
            }
        }
        count
    }

    /// Visits about `count` members, or all members of a listpack. Returns the next cursor, or 0 after the
    /// last member. A scan starts with 0, and visits each member at least once that exists during the whole
    /// scan.
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(Element<'_>, f64)) -> u64 {
        match &self.encoding {
            Encoding::Packed(_) => {
                self.iter().for_each(|(member, score)| visit(member, score));
                0
            }
            Encoding::Tree(tree) => tree.scores.scan(cursor, count, &mut |member, score| {
                visit(Element::Bytes(member), score);
            }),
        }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        match &self.encoding {
            Encoding::Packed(packed) => packed.verify(),
            Encoding::Tree(tree) => tree.verify(),
        }
    }
}

impl Tree {
    fn has_several_scores(&self) -> bool {
        let score = |rank| self.order.nth(rank).map(|entry| entry.score);
        score(0) != score(self.order.len().saturating_sub(1))
    }

    fn update(&mut self, member: &[u8], decide: impl FnOnce(Option<f64>) -> Option<f64>) -> Option<f64> {
        let Some(slot) = self.scores.slot(member) else {
            if let Some(score) = decide(None) {
                self.insert(score, member);
            }
            return None;
        };
        let entry = self.scores.entry(slot);
        if let Some(score) = decide(Some(entry.score)) {
            self.order.remove(entry, &self.scores);
            self.scores.set(slot, score);
            self.order.insert(self.scores.entry(slot), &self.scores);
        }
        Some(entry.score)
    }

    /// Inserts a new member.
    fn insert(&mut self, score: f64, member: &[u8]) {
        self.scores.insert(member, score);
        let entry = self.scores.entry(self.scores.len() - 1);
        self.order.insert(entry, &self.scores);
    }

    /// Removes the member in a slot. The last member moves to this slot, so its tree entry changes.
    fn remove_at(&mut self, slot: usize) -> f64 {
        self.order.remove(self.scores.entry(slot), &self.scores);
        let last = self.scores.len() - 1;
        if slot != last {
            self.order
                .rename(self.scores.entry(last), slot as Slot, &self.scores);
        }
        self.scores.swap_remove(slot)
    }

    /// Returns a copy without the members with these ranks. Faster than removing them if few remain.
    fn without(&self, ranks: Range<usize>) -> Tree {
        let kept = self
            .order
            .range(0..ranks.start)
            .chain(self.order.range(ranks.end..self.order.len()));
        let mut slots: Vec<Slot> = kept.map(|entry| entry.slot).collect();
        // No member may move to a higher slot, where a scan in progress would miss it.
        slots.sort_unstable();
        let mut rest = Tree::default();
        for slot in slots {
            rest.insert(self.scores.entry(slot as usize).score, self.scores.member(slot));
        }
        rest
    }

    fn verify(&self) {
        self.scores.verify();
        self.order.verify(&self.scores);
        assert_eq!(
            self.scores.len(),
            self.order.len(),
            "map and tree hold the same members"
        );
        for entry in self.order.iter() {
            assert_eq!(
                entry,
                self.scores.entry(entry.slot as usize),
                "map and tree agree on scores"
            );
        }
    }
}

impl Collection for ZSetValue {
    fn limited(self, limits: LimitsRef) -> Self {
        ZSetValue { limits, ..self }
    }

    fn limits(&self) -> LimitsRef {
        self.limits
    }

    fn into_value(self) -> Value {
        Value::ZSet(self)
    }

    fn of(value: &Value) -> Option<&Self> {
        match value {
            Value::ZSet(zset) => Some(zset),
            _ => None,
        }
    }

    fn of_mut(value: &mut Value) -> Option<&mut Self> {
        match value {
            Value::ZSet(zset) => Some(zset),
            _ => None,
        }
    }

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn memory(&self) -> usize {
        match &self.encoding {
            Encoding::Packed(packed) => packed.pack().memory(),
            Encoding::Tree(tree) => size_of::<Tree>() + tree.scores.memory() + tree.order.memory(),
        }
    }

    fn encoding(&self) -> &'static str {
        match &self.encoding {
            Encoding::Packed(_) => "listpack",
            Encoding::Tree(_) => "skiplist",
        }
    }
}

/// Iterates over members and scores from both ends.
#[derive(Clone, Debug)]
pub struct Iter<'a>(Inner<'a>);

#[derive(Clone, Debug)]
enum Inner<'a> {
    Packed(packed::Pairs<'a>),
    Tree(order_tree::Range<'a>, &'a Scores),
}

fn resolve(scores: &Scores, entry: Entry) -> (Element<'_>, f64) {
    (Element::Bytes(scores.member(entry.slot)), entry.score)
}

impl<'a> Iterator for Iter<'a> {
    type Item = (Element<'a>, f64);

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Inner::Packed(pairs) => pairs.next(),
            Inner::Tree(entries, scores) => entries.next().map(|entry| resolve(scores, entry)),
        }
    }

    /// Checks the encoding only once.
    fn fold<B, F: FnMut(B, Self::Item) -> B>(self, first: B, mut take: F) -> B {
        match self.0 {
            Inner::Packed(pairs) => pairs.fold(first, take),
            Inner::Tree(entries, scores) => {
                entries.fold(first, |taken, entry| take(taken, resolve(scores, entry)))
            }
        }
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Inner::Packed(pairs) => pairs.next_back(),
            Inner::Tree(entries, scores) => entries.next_back().map(|entry| resolve(scores, entry)),
        }
    }
}
