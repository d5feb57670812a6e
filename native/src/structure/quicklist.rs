//! A list as a deque of listpacks with a limited size. A larger element has its own node.
//!
//! A list with one node needs only the allocation of its listpack. Others need a deque, and 16 bytes for each
//! node. Access to both ends is O(1). Access by index is O(nodes), plus a search in one node. Insertions in
//! the middle split a full node. Neighbours are merged if they fill at most half a node together.

mod nodes;
#[cfg(test)]
mod tests;

use crate::lazy_free::drop_lazily;
use crate::structure::element::Element;
use crate::structure::listpack::{Listpack, Position, entry_size, packed_form};
use nodes::Nodes;

/// The limits of a node.
pub trait NodeLimits: Copy {
    /// Maximum size of a listpack with several elements, in bytes.
    fn bytes(self) -> usize;
    /// Maximum number of elements.
    fn entries(self) -> usize;
}

/// A list.
#[derive(Debug, Default)]
pub struct Quicklist<L: NodeLimits> {
    nodes: Nodes,
    /// Number of elements. Only 32 bits, to leave space for the limits.
    len: u32,
    limits: L,
}

/// Position of an element.
struct ElementPosition {
    node: usize,
    at: Position,
}

/// The direction of a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Starts at the first element.
    Head,
    /// Starts at the last element.
    Tail,
}

impl<L: NodeLimits> Quicklist<L> {
    /// Sets the limits. Existing nodes do not change.
    pub fn limited(self, limits: L) -> Self {
        Quicklist { limits, ..self }
    }

    /// The limits of a node.
    pub fn limits(&self) -> L {
        self.limits
    }

    /// Number of elements.
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Heap memory.
    pub fn memory(&self) -> usize {
        self.nodes.memory()
    }

    /// Returns a copy that does not change. It shares the nodes until one of the lists changes them.
    /// O(nodes).
    pub fn freeze(&mut self) -> Self {
        Quicklist {
            nodes: self.nodes.freeze(),
            ..*self
        }
    }

    /// Heap memory without shared nodes. O(nodes).
    pub fn unshared_memory(&self) -> usize {
        self.nodes.unshared_memory()
    }

    /// Iterates over the listpacks, which are not empty.
    pub fn packs(&self) -> impl ExactSizeIterator<Item = &Listpack> {
        self.nodes.iter()
    }

    /// Appends a listpack as a node. Ignores an empty one.
    pub fn push_pack(&mut self, pack: Listpack) {
        if !pack.is_empty() {
            self.len = count(self.len() + pack.len());
            self.nodes.insert(self.nodes.len(), pack.into());
        }
    }

    /// Inserts an element at the head.
    pub fn push_front(&mut self, text: &[u8]) {
        let element = packed_form(text);
        if !self.has_space(0, element) {
            self.nodes.insert_empty(0);
        }
        self.change(0, |pack| pack.push_front(text));
    }

    /// Appends an element at the tail.
    pub fn push_back(&mut self, text: &[u8]) {
        let element = packed_form(text);
        let last = self.nodes.len().saturating_sub(1);
        if self.has_space(last, element) {
            self.change(last, |pack| pack.push_back(text));
        } else {
            let next = self.nodes.len();
            self.nodes.insert_empty(next);
            self.change(next, |pack| pack.push_back(text));
        }
    }

    /// Removes the head.
    pub fn pop_front(&mut self) -> Option<Vec<u8>> {
        let pack = self.nodes.get(0)?;
        let at = pack.first()?;
        let text = pack.get(at).to_vec();
        self.change(0, |pack| pack.remove(at));
        self.drop_if_empty(0);
        Some(text)
    }

    /// Removes the tail.
    pub fn pop_back(&mut self) -> Option<Vec<u8>> {
        let pack = self.nodes.last()?;
        let at = pack.last()?;
        let text = pack.get(at).to_vec();
        let last = self.nodes.len() - 1;
        self.change(last, |pack| pack.remove(at));
        self.drop_if_empty(last);
        Some(text)
    }

    /// Returns the element with this index.
    pub fn get(&self, index: usize) -> Option<Element<'_>> {
        let position = self.locate(index)?;
        Some(self.nodes.get(position.node)?.get(position.at))
    }

    /// Iterates over all elements.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Element<'_>> {
        self.nodes.iter().flat_map(Listpack::iter)
    }

    /// Iterates from the element with this index to the tail.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = Element<'_>> {
        let position = self.locate(index);
        let rest = position
            .as_ref()
            .map_or(self.nodes.len(), |position| position.node + 1);
        let here =
            position.and_then(|position| Some(self.nodes.get(position.node)?.iter_from(Some(position.at))));
        let rest = self.nodes.iter_from(rest).flat_map(Listpack::iter);
        here.into_iter().flatten().chain(rest)
    }

    /// Replaces the element with this index. Returns false if it does not exist.
    pub fn set(&mut self, index: usize, text: &[u8]) -> bool {
        let Some(position) = self.locate(index) else {
            return false;
        };
        let pack = self.node(position.node);
        let grown = pack.as_bytes().len() + entry_size(packed_form(text)) - entry_size(pack.get(position.at));
        if pack.len() == 1 || grown <= self.limits.bytes() {
            self.change(position.node, |pack| pack.replace(position.at, text));
            self.merge_around(position.node);
        } else {
            self.remove_range(index, 1);
            self.insert(index, text);
        }
        true
    }

    /// Inserts an element before the one with this index, or at the tail if the index equals the length.
    pub fn insert(&mut self, index: usize, text: &[u8]) {
        assert!(index <= self.len(), "an insertion leaves no gap");
        if index == 0 {
            return self.push_front(text);
        }
        let Some(ElementPosition { node, at }) = self.locate(index) else {
            return self.push_back(text);
        };
        let element = packed_form(text);
        if self.has_space(node, element) {
            return self.change(node, |pack| pack.insert(at, text));
        }
        self.split(node, at);
        // Uses the node after the split if it has space, or a new node between the two parts.
        let mut into = node + 1;
        if Some(at) == self.node(node).first() {
            into = node;
        }
        if !self.has_space(into, element) {
            self.nodes.insert_empty(into);
        }
        self.change(into, |pack| pack.push_front(text));
        self.merge_around(into);
        self.merge_around(node);
    }

    /// Removes at most `count` elements, starting at the index `start`. Returns their number.
    pub fn remove_range(&mut self, start: usize, count: usize) -> usize {
        let Some(ElementPosition { mut node, mut at }) = self.locate(start) else {
            return 0;
        };
        let first_node = node;
        let count = count.min(self.len() - start);
        let mut left = count;
        while left > 0 {
            let from_first = self.node(node).first() == Some(at);
            let removed = if from_first {
                self.remove_whole(node, left)
            } else {
                0
            };
            left -= removed;
            if removed == 0 {
                left -= self.change(node, |pack| pack.remove_run(at, left));
                if !self.drop_if_empty(node) {
                    node += 1;
                }
            }
            match self.nodes.get(node).and_then(Listpack::first) {
                Some(first) => at = first,
                None => break,
            }
        }
        self.merge_around(first_node);
        count
    }

    /// Removes at most `limit` elements equal to `text`. Returns their number. Calls `visit` with each node
    /// that it searches.
    pub fn remove_equal(
        &mut self,
        text: &[u8],
        limit: usize,
        end: End,
        mut visit: impl FnMut(&Listpack),
    ) -> usize {
        let (mut left, mut searched) = (limit, 0);
        for step in 0..self.nodes.len() {
            let node = match end {
                End::Head => step,
                End::Tail => self.nodes.len() - 1 - step,
            };
            if left == 0 {
                break;
            }
            visit(self.node(node));
            searched += 1;
            left -= self.change(node, |pack| match end {
                End::Head => remove_forwards(pack, text, left),
                End::Tail => remove_backwards(pack, text, left),
            });
        }
        if left < limit && self.nodes.len() > 1 {
            self.compact(end, searched);
        }
        limit - left
    }

    /// Drops the empty nodes and merges the small ones among the `count` nodes at `end`. The nodes are taken out and
    /// put back one by one, because each removal from the middle of the deque would move the other nodes.
    fn compact(&mut self, end: End, count: usize) {
        let start = match end {
            End::Head => 0,
            End::Tail => self.nodes.len() - count,
        };
        let (taken, _) = self.nodes.take(start..start + count);
        let kept = taken.into_iter().filter(|node| !node.is_empty());
        match end {
            End::Head => kept.rev().for_each(|node| {
                self.nodes.insert(0, node);
                self.merge_around(0);
            }),
            End::Tail => kept.for_each(|node| {
                let last = self.nodes.len();
                self.nodes.insert(last, node);
                self.merge_around(last);
            }),
        }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        self.nodes.verify();
        let mut len = 0;
        for pack in self.nodes.iter() {
            assert!(
                pack.len() == 1 || pack.as_bytes().len() <= self.limits.bytes(),
                "only a single element exceeds a node"
            );
            assert!(pack.len() == 1 || pack.len() <= self.limits.entries());
            len += pack.len();
        }
        assert_eq!(len, self.len(), "the length is counted");
    }

    /// Returns a node, which must exist.
    fn node(&self, node: usize) -> &Listpack {
        match self.nodes.get(node) {
            Some(pack) => pack,
            None => unreachable!("the list has no node {node}"),
        }
    }

    /// Finds the node of an index, starting at the nearer end.
    fn locate(&self, index: usize) -> Option<ElementPosition> {
        if index >= self.len() {
            return None;
        }
        let (node, inner) = if index < self.len() / 2 {
            let mut rest = index;
            let node = self.nodes.iter().position(|pack| {
                let here = rest < pack.len();
                rest -= if here { 0 } else { pack.len() };
                here
            })?;
            (node, rest)
        } else {
            let mut rest = self.len() - index;
            let back = self.nodes.iter().rev().position(|pack| {
                let here = rest <= pack.len();
                rest -= if here { 0 } else { pack.len() };
                here
            })?;
            let node = self.nodes.len() - 1 - back;
            (node, self.node(node).len() - rest)
        };
        let at = self.node(node).seek(inner)?;
        Some(ElementPosition { node, at })
    }

    fn has_space(&self, node: usize, element: Element<'_>) -> bool {
        let limits = self.limits;
        let fits = |pack: &Listpack| {
            pack.as_bytes().len() + entry_size(element) <= limits.bytes() && pack.len() < limits.entries()
        };
        self.nodes.get(node).is_some_and(fits)
    }

    /// Changes a listpack and updates the length. All changes use this function.
    fn change<R>(&mut self, node: usize, change: impl FnOnce(&mut Listpack) -> R) -> R {
        let (before, after, result) = self.nodes.change(node, |pack| {
            let before = pack.len();
            let result = change(pack);
            (before, pack.len(), result)
        });
        self.len = count(self.len() - before + after);
        result
    }

    /// Removes whole nodes from `node` on, with at most `limit` elements together. Returns the number of
    /// elements.
    fn remove_whole(&mut self, node: usize, limit: usize) -> usize {
        let (mut end, mut elements) = (node, 0);
        for pack in self.nodes.iter_from(node) {
            if elements + pack.len() > limit {
                break;
            }
            elements += pack.len();
            end += 1;
        }
        let (removed, bytes) = self.nodes.take(node..end);
        self.len = count(self.len() - elements);
        drop_lazily(removed, bytes);
        elements
    }

    fn drop_if_empty(&mut self, node: usize) -> bool {
        let left = self.nodes.get(node).map_or(0, Listpack::len);
        if left == 0 {
            self.nodes.remove(node);
        }
        left == 0
    }

    /// Splits a node before `at`. Does nothing if `at` is the first element.
    fn split(&mut self, node: usize, at: Position) {
        if Some(at) == self.node(node).first() {
            return;
        }
        let len = self.len;
        let right = self.change(node, |pack| pack.split_off(at));
        self.nodes.insert(node + 1, right.into());
        self.len = len;
    }

    fn merge_around(&mut self, node: usize) {
        self.merge_with_next(node);
        if node > 0 {
            self.merge_with_next(node - 1);
        }
    }

    fn merge_with_next(&mut self, node: usize) {
        super::listpack::count_visit();
        let (Some(left), Some(right)) = (self.nodes.get(node), self.nodes.get(node + 1)) else {
            return;
        };
        let bytes = left.as_bytes().len() + right.as_bytes().len();
        if bytes > self.limits.bytes() / 2 || left.len() + right.len() > self.limits.entries() {
            return;
        }
        if let Some(right) = self.nodes.remove(node + 1) {
            let len = self.len;
            self.change(node, |pack| pack.append(&right));
            self.len = len;
        }
    }
}

fn count(elements: usize) -> u32 {
    u32::try_from(elements).expect("a list has less than 2^32 elements")
}

fn remove_forwards(pack: &mut Listpack, text: &[u8], limit: usize) -> usize {
    let mut removed = 0;
    let mut from = pack.first();
    while removed < limit
        && let Some(at) = pack.find(text, from, 1)
    {
        pack.remove(at);
        removed += 1;
        from = (at < pack.end()).then_some(at);
    }
    removed
}

fn remove_backwards(pack: &mut Listpack, text: &[u8], limit: usize) -> usize {
    let wanted = packed_form(text);
    let mut removed = 0;
    let mut end = pack.end();
    while removed < limit
        && let Some(at) = pack.before(end)
    {
        if pack.get(at) == wanted {
            pack.remove(at);
            removed += 1;
        }
        end = at;
    }
    removed
}
