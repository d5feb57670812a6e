//! The nodes of the tree, and how they split and merge.

use super::{Entry, Members, Slot};
use smallvec::SmallVec;

/// Maximum number of entries in a leaf. This uses an allocation of 768 bytes completely.
pub(super) const LEAF_ENTRIES: usize = 63;
/// Maximum number of children in a branch.
pub(super) const BRANCH_CHILDREN: usize = 32;

/// The first bytes of a member as integers, with zeros after a short one. They have the same order as the
/// members. If two prefixes differ, it is not necessary to read the members, which are probably not in the
/// cache.
type Prefix = [u64; 2];

fn prefix_of(member: &[u8]) -> Prefix {
    let mut bytes = [0; size_of::<Prefix>()];
    let len = member.len().min(bytes.len());
    bytes[..len].copy_from_slice(&member[..len]);
    let bytes = u128::from_be_bytes(bytes);
    [(bytes >> 64) as u64, bytes as u64]
}

/// The smallest entry of a subtree, with the prefix of its member.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct First {
    pub(super) entry: Entry,
    prefix: Prefix,
}

impl First {
    fn of(entry: Entry, members: &impl Members) -> First {
        First {
            entry,
            prefix: prefix_of(members.member(entry.slot)),
        }
    }
}

/// The searched entry, with its member.
pub(super) struct Key<'a, M> {
    entry: Entry,
    member: &'a [u8],
    prefix: Prefix,
    members: &'a M,
}

impl<'a, M: Members> Key<'a, M> {
    pub(super) fn of(entry: Entry, members: &'a M) -> Self {
        let member = members.member(entry.slot);
        Key {
            entry,
            member,
            prefix: prefix_of(member),
            members,
        }
    }

    /// Whether the searched entry comes after `other`.
    pub(super) fn is_after(&self, other: Entry) -> bool {
        other.score < self.entry.score
            || (other.score == self.entry.score
                && other.slot != self.entry.slot
                && self.members.member(other.slot) < self.member)
    }

    /// Whether the searched entry is at or after the beginning of a subtree.
    fn is_at_or_after(&self, first: &First) -> bool {
        if first.entry.slot == self.entry.slot {
            return true;
        }
        if first.entry.score == self.entry.score && first.prefix != self.prefix {
            return first.prefix < self.prefix;
        }
        self.is_after(first.entry)
    }
}

/// Number of nodes, to compute their memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Nodes {
    pub(super) leaves: usize,
    pub(super) branches: usize,
}

impl Nodes {
    pub(super) fn memory(self) -> usize {
        self.leaves * size_of::<Leaf>() + self.branches * size_of::<Branch>()
    }
}

#[derive(Debug)]
pub(super) struct Leaf {
    len: u32,
    slots: [Slot; LEAF_ENTRIES],
    scores: [f64; LEAF_ENTRIES],
}

impl Default for Leaf {
    fn default() -> Self {
        Leaf {
            len: 0,
            slots: [0; LEAF_ENTRIES],
            scores: [0.0; LEAF_ENTRIES],
        }
    }
}

impl Leaf {
    pub(super) fn len(&self) -> usize {
        self.len as usize
    }

    pub(super) fn entry(&self, i: usize) -> Entry {
        Entry {
            score: self.scores[..self.len()][i],
            slot: self.slots[i],
        }
    }

    pub(super) fn partition_point(&self, mut before: impl FnMut(Entry) -> bool) -> usize {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = (low + high) / 2;
            if before(self.entry(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    pub(super) fn rename(&mut self, entry: Entry, to: Slot) -> bool {
        let found = self.find(entry);
        if let Some(i) = found {
            self.slots[i] = to;
        }
        found.is_some()
    }

    /// Returns the position of an entry. Compares slots, because the members are probably not in the cache.
    pub(super) fn find(&self, entry: Entry) -> Option<usize> {
        self.slots[..self.len()]
            .iter()
            .position(|&slot| slot == entry.slot)
    }

    fn insert(&mut self, i: usize, entry: Entry) {
        let len = self.len();
        self.scores.copy_within(i..len, i + 1);
        self.slots.copy_within(i..len, i + 1);
        (self.scores[i], self.slots[i]) = (entry.score, entry.slot);
        self.len += 1;
    }

    fn remove(&mut self, i: usize) {
        let len = self.len();
        self.scores.copy_within(i + 1..len, i);
        self.slots.copy_within(i + 1..len, i);
        self.len -= 1;
    }

    fn split_off(&mut self, cut: usize) -> Box<Leaf> {
        let mut right = Box::<Leaf>::default();
        let moved = self.len() - cut;
        right.scores[..moved].copy_from_slice(&self.scores[cut..cut + moved]);
        right.slots[..moved].copy_from_slice(&self.slots[cut..cut + moved]);
        right.len = moved as u32;
        self.len = cut as u32;
        right
    }

    fn append(&mut self, right: &Leaf) {
        let (len, more) = (self.len(), right.len());
        self.scores[len..len + more].copy_from_slice(&right.scores[..more]);
        self.slots[len..len + more].copy_from_slice(&right.slots[..more]);
        self.len += right.len;
    }
}

/// A subtree with its smallest entry and its number of entries.
#[derive(Debug)]
pub(super) struct Child {
    pub(super) first: First,
    count: u32,
    pub(super) node: Node,
}

impl Child {
    pub(super) fn new(node: Node, count: usize, members: &impl Members) -> Child {
        Child {
            first: First::of(node.first(), members),
            count: u32::try_from(count).expect("slots are 32 bits wide, so counts are"),
            node,
        }
    }

    pub(super) fn count(&self) -> usize {
        self.count as usize
    }

    /// Updates `first` after a change in the subtree.
    fn update_first(&mut self, members: &impl Members) {
        let first = self.node.first();
        if first != self.first.entry {
            self.first = First::of(first, members);
        }
    }
}

#[derive(Debug)]
pub(super) struct Branch {
    pub(super) children: SmallVec<Child, BRANCH_CHILDREN>,
}

impl Branch {
    /// Returns the child that contains the entry, or has to contain it.
    pub(super) fn child_for<M: Members>(&self, key: &Key<'_, M>) -> usize {
        let index = self
            .children
            .partition_point(|child| key.is_at_or_after(&child.first));
        index.saturating_sub(1)
    }

    /// Merges a child with a neighbour if both are small and the result is at most three quarters full.
    fn merge_around(&mut self, i: usize, nodes: &mut Nodes) {
        let node = &self.children[i].node;
        if node.width() * 2 >= node.width_max() {
            return;
        }
        let fits = |left: usize| {
            let (Some(a), Some(b)) = (self.children.get(left), self.children.get(left + 1)) else {
                return false;
            };
            (a.node.width() + b.node.width()) * 4 <= a.node.width_max() * 3
        };
        let Some(left) = [i.wrapping_sub(1), i]
            .into_iter()
            .find(|&left| left != usize::MAX && fits(left))
        else {
            return;
        };
        let right = self.children.remove(left + 1);
        let left = &mut self.children[left];
        left.count += right.count;
        match (&mut left.node, right.node) {
            (Node::Leaf(a), Node::Leaf(b)) => {
                a.append(&b);
                nodes.leaves -= 1;
            }
            (Node::Branch(a), Node::Branch(b)) => {
                a.children.extend(b.children);
                nodes.branches -= 1;
            }
            _ => unreachable!("all leaves have the same depth"),
        }
    }
}

#[derive(Debug)]
pub(super) enum Node {
    Leaf(Box<Leaf>),
    Branch(Box<Branch>),
}

impl Node {
    pub(super) fn branch(children: impl IntoIterator<Item = Child>) -> Node {
        Node::Branch(Box::new(Branch {
            children: children.into_iter().collect(),
        }))
    }

    fn first(&self) -> Entry {
        match self {
            Node::Leaf(leaf) => leaf.entry(0),
            Node::Branch(branch) => branch.children[0].first.entry,
        }
    }

    fn width(&self) -> usize {
        match self {
            Node::Leaf(leaf) => leaf.len(),
            Node::Branch(branch) => branch.children.len(),
        }
    }

    fn width_max(&self) -> usize {
        match self {
            Node::Leaf(_) => LEAF_ENTRIES,
            Node::Branch(_) => BRANCH_CHILDREN,
        }
    }

    /// Removes the child of a branch with a single child.
    pub(super) fn take_only_child(&mut self) -> Option<Node> {
        match self {
            Node::Branch(branch) if branch.children.len() == 1 => branch.children.pop().map(|only| only.node),
            _ => None,
        }
    }

    /// Checks the subtree. Returns the number of its entries and nodes.
    pub(super) fn verify(&self, members: &impl Members) -> (usize, Nodes) {
        let branch = match self {
            Node::Leaf(leaf) => {
                let nodes = Nodes {
                    leaves: 1,
                    branches: 0,
                };
                return (leaf.len(), nodes);
            }
            Node::Branch(branch) => branch,
        };
        assert!(branch.children.len() <= BRANCH_CHILDREN && !branch.children.spilled());
        let mut total = 0;
        let mut nodes = Nodes {
            leaves: 0,
            branches: 1,
        };
        for child in &branch.children {
            assert_eq!(
                child.first,
                First::of(child.node.first(), members),
                "first is the smallest entry below"
            );
            assert_eq!(child.node.depth(), branch.children[0].node.depth());
            let (count, below) = child.node.verify(members);
            assert!(count > 0, "no empty node below a branch");
            assert_eq!(count, child.count(), "count is the number of entries below");
            total += count;
            nodes.leaves += below.leaves;
            nodes.branches += below.branches;
        }
        (total, nodes)
    }

    fn depth(&self) -> usize {
        match self {
            Node::Leaf(_) => 0,
            Node::Branch(branch) => 1 + branch.children[0].node.depth(),
        }
    }
}

/// Distributes `count` items evenly over the minimum number of nodes. Returns the number of items in each.
fn partial(count: usize, width: usize) -> impl Iterator<Item = usize> {
    let nodes = count.div_ceil(width);
    (0..nodes).map(move |node| count / nodes + usize::from(node < count % nodes))
}

/// Creates leaves from ascending entries.
pub(super) fn build_leaves(
    mut entries: impl ExactSizeIterator<Item = Entry>,
    members: &impl Members,
) -> (Vec<Child>, Nodes) {
    let widths = partial(entries.len(), LEAF_ENTRIES);
    let leaf = |count: usize| {
        let mut leaf = Box::<Leaf>::default();
        for (i, entry) in entries.by_ref().take(count).enumerate() {
            debug_assert!(!entry.score.is_nan());
            (leaf.scores[i], leaf.slots[i]) = (entry.score, entry.slot);
        }
        leaf.len = count as u32;
        Child::new(Node::Leaf(leaf), count, members)
    };
    let children: Vec<Child> = widths.map(leaf).collect();
    let nodes = Nodes {
        leaves: children.len(),
        branches: 0,
    };
    (children, nodes)
}

/// Creates branches for at least two children.
pub(super) fn build_branches(children: Vec<Child>, members: &impl Members, nodes: &mut Nodes) -> Vec<Child> {
    let widths = partial(children.len(), BRANCH_CHILDREN);
    let mut children = children.into_iter();
    let branch = |width: usize| {
        let below: Vec<Child> = children.by_ref().take(width).collect();
        let count = below.iter().map(Child::count).sum();
        Child::new(Node::branch(below), count, members)
    };
    let branches: Vec<Child> = widths.map(branch).collect();
    nodes.branches += branches.len();
    branches
}

/// Returns where to split a full node: normally in the middle. For insertions at the end of the tree it is
/// the end of the node, so that ascending insertions create full nodes.
fn cut(width: usize, at: usize, rightmost: bool) -> usize {
    if rightmost && at == width {
        width
    } else {
        width / 2
    }
}

/// Inserts an entry into the subtree. If the node had to split, returns the right part.
pub(super) fn insert_into<M: Members>(
    node: &mut Node,
    entry: Entry,
    key: &Key<'_, M>,
    rightmost: bool,
    nodes: &mut Nodes,
) -> Option<Child> {
    let branch = match node {
        Node::Leaf(leaf) => {
            let right = insert_into_leaf(leaf, entry, key, rightmost)?;
            nodes.leaves += 1;
            let count = right.len();
            return Some(Child::new(Node::Leaf(right), count, key.members));
        }
        Node::Branch(branch) => branch,
    };
    let i = branch.child_for(key);
    let rightmost = rightmost && i + 1 == branch.children.len();
    let child = &mut branch.children[i];
    let split = insert_into(&mut child.node, entry, key, rightmost, nodes);
    child.update_first(key.members);
    child.count += 1;
    let new = split?;
    child.count -= new.count;
    let right = insert_child(branch, i + 1, new, rightmost)?;
    nodes.branches += 1;
    let count = right.iter().map(Child::count).sum();
    Some(Child::new(Node::branch(right), count, key.members))
}

fn insert_into_leaf<M: Members>(
    leaf: &mut Leaf,
    entry: Entry,
    key: &Key<'_, M>,
    rightmost: bool,
) -> Option<Box<Leaf>> {
    let at = leaf.partition_point(|other| key.is_after(other));
    if leaf.len() < LEAF_ENTRIES {
        leaf.insert(at, entry);
        return None;
    }
    let cut = cut(LEAF_ENTRIES, at, rightmost);
    let mut right = leaf.split_off(cut);
    if at < cut {
        leaf.insert(at, entry);
    } else {
        right.insert(at - cut, entry);
    }
    Some(right)
}

fn insert_child(branch: &mut Branch, at: usize, new: Child, rightmost: bool) -> Option<Vec<Child>> {
    if branch.children.len() < BRANCH_CHILDREN {
        branch.children.insert(at, new);
        return None;
    }
    let cut = cut(BRANCH_CHILDREN, at, rightmost);
    let mut right: Vec<Child> = branch.children.drain(cut..).collect();
    if at < cut {
        branch.children.insert(at, new);
    } else {
        right.insert(at - cut, new);
    }
    Some(right)
}

/// Removes an entry from the subtree, which can be empty afterwards. Returns false if the entry does not
/// exist.
pub(super) fn remove_from<M: Members>(node: &mut Node, key: &Key<'_, M>, nodes: &mut Nodes) -> bool {
    let branch = match node {
        Node::Leaf(leaf) => {
            let found = leaf.find(key.entry);
            if let Some(i) = found {
                leaf.remove(i);
            }
            return found.is_some();
        }
        Node::Branch(branch) => branch,
    };
    let i = branch.child_for(key);
    let child = &mut branch.children[i];
    if !remove_from(&mut child.node, key, nodes) {
        return false;
    }
    child.count -= 1;
    if child.count > 0 {
        child.update_first(key.members);
        branch.merge_around(i, nodes);
        return true;
    }
    match branch.children.remove(i).node {
        Node::Leaf(_) => nodes.leaves -= 1,
        Node::Branch(_) => nodes.branches -= 1,
    }
    true
}
