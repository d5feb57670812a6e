//! The nodes of a list.

use crate::structure::cow_part::{CowPart, is_last_owner};
use crate::structure::listpack::Listpack;
use std::collections::VecDeque;
use std::ops::Range;
use std::slice;

/// A node. Sharing does not change its size.
pub(super) type Node = CowPart<Listpack>;

/// The sequence of a list's nodes. A single node is stored in place, and several in a deque, so the number of
/// nodes determines the variant. Frozen copies share the nodes.
#[derive(Debug)]
pub(super) enum Nodes {
    /// The only node. An empty node means an empty list.
    One(Node),
    /// At least two nodes.
    Many(Box<NodeDeque>),
}

#[derive(Debug, Default)]
pub(super) struct NodeDeque {
    packs: VecDeque<Node>,
    /// Memory of all nodes.
    bytes: usize,
}

const _: () = assert!(size_of::<Node>() == 16 && size_of::<Nodes>() == 16);

/// Heap memory of a node.
fn memory(node: &Node) -> usize {
    node.memory() + node.box_bytes()
}

impl Default for Nodes {
    fn default() -> Self {
        Nodes::One(Node::default())
    }
}

impl Nodes {
    /// Number of nodes.
    pub(super) fn len(&self) -> usize {
        self.iter().len()
    }

    /// Returns a node.
    #[inline]
    pub(super) fn get(&self, node: usize) -> Option<&Listpack> {
        match self {
            Nodes::One(pack) => (node == 0 && !pack.is_empty()).then_some(pack),
            Nodes::Many(deque) => deque.packs.get(node).map(|pack| &**pack),
        }
    }

    /// Returns the last node.
    pub(super) fn last(&self) -> Option<&Listpack> {
        self.iter().next_back()
    }

    /// Iterates over all nodes.
    pub(super) fn iter(&self) -> Packs<'_> {
        self.iter_from(0)
    }

    /// Iterates from `node` to the last one. `node` may equal the number of nodes.
    pub(super) fn iter_from(&self, node: usize) -> Packs<'_> {
        let (front, back) = match self {
            Nodes::One(pack) if pack.is_empty() => Default::default(),
            Nodes::One(pack) => (slice::from_ref(pack), Default::default()),
            Nodes::Many(deque) => deque.packs.as_slices(),
        };
        let back_start = node.saturating_sub(front.len());
        Packs {
            front: front[node.min(front.len())..].iter(),
            back: back[back_start..].iter(),
        }
    }

    /// Heap memory. O(1).
    pub(super) fn memory(&self) -> usize {
        match self {
            Nodes::One(pack) => memory(pack),
            Nodes::Many(deque) => {
                size_of::<NodeDeque>() + deque.packs.capacity() * size_of::<Node>() + deque.bytes
            }
        }
    }

    /// Changes a node. It must exist, or have been [opened](Nodes::insert_empty).
    pub(super) fn change<R>(&mut self, node: usize, change: impl FnOnce(&mut Listpack) -> R) -> R {
        match self {
            Nodes::One(pack) => {
                debug_assert_eq!(node, 0);
                change(pack.edit())
            }
            Nodes::Many(deque) => {
                let pack = &mut deque.packs[node];
                let before = memory(pack);
                let result = change(pack.edit());
                deque.bytes = deque.bytes - before + memory(pack);
                result
            }
        }
    }

    /// Inserts an empty node, which the caller must fill.
    pub(super) fn insert_empty(&mut self, node: usize) {
        match self {
            Nodes::One(pack) if pack.is_empty() => {}
            _ => self.insert(node, Node::default()),
        }
    }

    /// Inserts a node.
    pub(super) fn insert(&mut self, node: usize, pack: Node) {
        match self {
            Nodes::One(only) if only.is_empty() => *only = pack,
            Nodes::One(only) => {
                let mut deque = Box::new(NodeDeque::default());
                // Most of these lists have two nodes.
                deque.packs.reserve_exact(2);
                deque.insert(0, std::mem::take(only));
                deque.insert(node, pack);
                *self = Nodes::Many(deque);
            }
            Nodes::Many(deque) => deque.insert(node, pack),
        }
    }

    /// Removes nodes. Returns them with their memory.
    pub(super) fn take(&mut self, nodes: Range<usize>) -> (Vec<Node>, usize) {
        let removed: Vec<Node> = match self {
            Nodes::One(pack) if nodes == (0..1) => vec![std::mem::take(pack)],
            Nodes::One(_) => Vec::new(),
            Nodes::Many(deque) => deque.packs.drain(nodes).collect(),
        };
        let bytes = removed.iter().map(memory).sum();
        if let Nodes::Many(deque) = self {
            deque.bytes -= bytes;
        }
        self.normalize();
        (removed, bytes)
    }

    /// Removes a node.
    pub(super) fn remove(&mut self, node: usize) -> Option<Node> {
        self.get(node)?;
        self.take(node..node + 1).0.pop()
    }

    /// Chooses the variant again after removals, and reduces the capacity.
    fn normalize(&mut self) {
        let Nodes::Many(deque) = self else { return };
        if deque.packs.len() < 2 {
            *self = Nodes::One(deque.packs.pop_front().unwrap_or_default());
            return;
        }
        let (len, capacity) = (deque.packs.len(), deque.packs.capacity());
        if capacity > 8 && len < capacity / 4 {
            deque.packs.shrink_to(2 * len);
        }
    }

    /// Returns a copy that shares all nodes. O(nodes).
    pub(super) fn freeze(&mut self) -> Nodes {
        match self {
            Nodes::One(pack) if pack.is_empty() => Nodes::default(),
            Nodes::One(pack) => Nodes::One(CowPart::Shared(pack.share())),
            Nodes::Many(deque) => {
                let share = |pack: &mut Node| CowPart::Shared(pack.share());
                let frozen = NodeDeque {
                    packs: deque.packs.iter_mut().map(share).collect(),
                    bytes: deque.packs.iter().map(memory).sum(),
                };
                deque.bytes = frozen.bytes;
                Nodes::Many(Box::new(frozen))
            }
        }
    }

    /// Heap memory without shared nodes. O(nodes).
    pub(super) fn unshared_memory(&self) -> usize {
        let alone = |pack: &Node| match pack {
            CowPart::Shared(shared) if !is_last_owner(shared) => 0,
            _ => memory(pack),
        };
        match self {
            Nodes::One(pack) => alone(pack),
            Nodes::Many(deque) => self.memory() - deque.bytes + deque.packs.iter().map(alone).sum::<usize>(),
        }
    }

    /// Panics if an invariant is broken.
    pub(super) fn verify(&self) {
        self.iter().for_each(Listpack::verify);
        if let Nodes::Many(deque) = self {
            assert!(deque.packs.len() >= 2, "one node stands in place");
            assert!(
                deque.packs.iter().all(|pack| !pack.is_empty()),
                "no node is empty"
            );
            let bytes: usize = deque.packs.iter().map(memory).sum();
            assert_eq!(bytes, deque.bytes, "memory is counted");
        }
    }
}

impl NodeDeque {
    fn insert(&mut self, node: usize, pack: Node) {
        self.bytes += memory(&pack);
        self.packs.insert(node, pack);
    }
}

/// Iterates over nodes from both ends.
#[derive(Clone, Debug)]
pub struct Packs<'a> {
    front: slice::Iter<'a, Node>,
    back: slice::Iter<'a, Node>,
}

impl<'a> Iterator for Packs<'a> {
    type Item = &'a Listpack;

    fn next(&mut self) -> Option<&'a Listpack> {
        self.front.next().or_else(|| self.back.next()).map(|pack| &**pack)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let len = self.front.len() + self.back.len();
        (len, Some(len))
    }
}

impl DoubleEndedIterator for Packs<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.back
            .next_back()
            .or_else(|| self.front.next_back())
            .map(|pack| &**pack)
    }
}

impl ExactSizeIterator for Packs<'_> {}
