//! The entries of a stream, and its counters.

use super::StreamId;
use super::node::{Fields, Item, Items, Node, Summary};
use crate::structure::listpack::{Listpack, Position};
use crate::structure::ordered_map::{OrderedMap, Range};
use crate::value::LimitsRef;

/// Entries with ascending ids, in nodes.
#[derive(Debug, Default)]
pub struct EntryLog {
    /// Nodes by master id: the id of their first entry, even if it is deleted. Every node has at least one
    /// live entry.
    nodes: OrderedMap<StreamId, Node>,
    /// Sum of [`Node::memory`].
    node_bytes: usize,
    /// Number of live entries.
    length: usize,
    /// Id of the first live entry, or zero if there is none.
    first_id: StreamId,
    /// Greatest id ever used. It is at least the id of every entry, including deleted ones.
    last_id: StreamId,
    /// Greatest id deleted by XDEL, not by trimming.
    max_deleted_id: StreamId,
    /// Number of entries ever added.
    entries_added: u64,
    /// The limits of a node.
    pub(super) limits: LimitsRef,
}

/// What to keep when a stream is trimmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trim {
    /// This number of the latest entries.
    Length(u64),
    /// Entries with this id or a greater one.
    From(StreamId),
}

/// What [`EntryLog::select_oldest`] does with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Selects it.
    Delete,
    /// Skips it.
    Keep,
    /// Skips it and all later entries.
    Stop,
}

/// The result of [`EntryLog::trim`].
#[derive(Debug, Default)]
pub struct Trimmed {
    /// Number of deleted entries.
    pub entries: usize,
    /// Removed nodes, which the caller has to drop.
    pub nodes: Vec<Node>,
    /// Heap memory of the removed nodes.
    pub bytes: usize,
}

/// A live entry.
#[derive(Clone, Debug)]
pub struct Entry<'a> {
    /// Its id.
    pub id: StreamId,
    /// Fields with values, in order.
    pub fields: Fields<'a>,
}

impl Clone for EntryLog {
    fn clone(&self) -> Self {
        let nodes = self.nodes.clone();
        EntryLog {
            // The copies have no spare capacity.
            node_bytes: nodes.iter().map(|(_, node)| node.memory()).sum(),
            nodes,
            ..*self
        }
    }
}

impl EntryLog {
    /// Number of live entries.
    pub fn length(&self) -> usize {
        self.length
    }

    /// Number of nodes.
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Id of the first live entry, or zero if there is none.
    pub fn first_id(&self) -> StreamId {
        self.first_id
    }

    /// Greatest id ever used.
    pub fn last_id(&self) -> StreamId {
        self.last_id
    }

    /// Greatest id deleted by XDEL.
    pub fn max_deleted_id(&self) -> StreamId {
        self.max_deleted_id
    }

    /// Number of entries ever added.
    pub fn entries_added(&self) -> u64 {
        self.entries_added
    }

    /// Sets the counters from a file or XSETID. `last_id` must not be less than the id of a live entry.
    /// Deleted entries after it are removed, because new entries may get smaller ids.
    pub fn set_counters(&mut self, last_id: StreamId, max_deleted_id: StreamId, entries_added: u64) {
        // Every node has a live entry, so only the last node can have entries after `last_id`.
        if let Some((master, node)) = self.nodes.last_mut() {
            self.node_bytes -= node.memory();
            node.remove_deleted_after(master, last_id);
            self.node_bytes += node.memory();
        }
        self.last_id = last_id;
        self.max_deleted_id = max_deleted_id;
        self.entries_added = entries_added;
    }

    /// Bytes on the heap. O(1).
    pub fn memory(&self) -> usize {
        self.nodes.memory() + self.node_bytes
    }

    /// Returns an unchanging copy that shares the nodes. O(nodes).
    pub fn freeze(&mut self) -> EntryLog {
        let mut node_bytes = 0;
        let nodes = self.nodes.copied(|node| {
            let shared = node.share();
            node_bytes += node.memory();
            shared
        });
        self.node_bytes = node_bytes;
        EntryLog { nodes, ..*self }
    }

    /// Heap memory without shared nodes. O(nodes).
    pub fn unshared_memory(&self) -> usize {
        let alone = self.nodes.iter().map(|(_, node)| node.unshared_memory());
        self.nodes.memory() + alone.sum::<usize>()
    }

    /// Iterates over the nodes with their master ids.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = (StreamId, &Listpack)> {
        Nodes(self.nodes.iter(), self.nodes.len())
    }

    /// Appends an entry. Its id must be greater than [`EntryLog::last_id`].
    pub fn append(&mut self, id: StreamId, fields: &[(&[u8], &[u8])]) {
        assert!(id > self.last_id, "ids ascend");
        let text_bytes: usize = fields.iter().map(|(name, value)| name.len() + value.len()).sum();
        let limits = self.limits;
        let has_space = self.nodes.last().is_some_and(|(_, node)| {
            limits.stream_node_has_space(node.bytes() + text_bytes, node.live() + node.deleted())
        });
        if !has_space {
            let node = Node::new(fields);
            self.node_bytes += node.memory();
            self.nodes.insert(id, node);
        }
        if let Some((master, node)) = self.nodes.last_mut() {
            self.node_bytes -= node.memory();
            node.push(master, id, fields);
            self.node_bytes += node.memory();
        }
        self.length += 1;
        self.entries_added += 1;
        self.last_id = id;
        if self.length == 1 {
            self.first_id = id;
        }
    }

    /// Appends a node from a file. Returns false if it is invalid. Ignores a node without live entries.
    pub fn push_node(&mut self, master: StreamId, pack: Listpack) -> bool {
        let Some((node, Summary { live, first, last })) = Node::adopt(master, pack) else {
            return false;
        };
        if first != master || first <= self.last_id {
            return false;
        }
        self.last_id = last;
        if live > 0 {
            self.node_bytes += node.memory();
            self.nodes.insert(master, node);
            self.length += live;
            self.entries_added += live as u64;
            self.find_first();
        }
        true
    }

    fn find_first(&mut self) {
        let first = self.range(StreamId::MIN, StreamId::MAX).next();
        self.first_id = first.map_or(StreamId::MIN, |entry| entry.id);
    }

    /// Whether there is an entry with this id.
    pub fn contains(&self, id: StreamId) -> bool {
        self.get(id).is_some()
    }

    /// Returns the entry with this id.
    pub fn get(&self, id: StreamId) -> Option<Entry<'_>> {
        let (master, node) = self.nodes.floor(&id)?;
        let item = node.find(master, id)?;
        Some(Entry {
            id,
            fields: item.fields,
        })
    }

    /// Returns the id of the last live entry.
    pub fn last_live_id(&self) -> Option<StreamId> {
        self.range(StreamId::MIN, StreamId::MAX)
            .next_back()
            .map(|entry| entry.id)
    }

    /// Deletes an entry. Returns false if it does not exist.
    pub fn delete(&mut self, id: StreamId) -> bool {
        let Some(master) = self.nodes.floor(&id).map(|(master, _)| master) else {
            return false;
        };
        let Some(node) = self.nodes.get_mut(&master) else {
            return false;
        };
        let Some(at) = node.find(master, id).map(|item| item.position()) else {
            return false;
        };
        self.node_bytes -= node.memory();
        node.delete(&[at]);
        self.node_bytes += node.memory();
        if node.live() == 0 {
            self.node_bytes -= node.memory();
            self.nodes.remove(&master);
        }
        self.length -= 1;
        self.max_deleted_id = self.max_deleted_id.max(id);
        if id == self.first_id {
            self.find_first();
        }
        true
    }

    /// Deletes the oldest entries. If `approximate`, deletes only whole nodes with at most `limit` entries
    /// together. A limit of 0 means no limit.
    pub fn trim(&mut self, to: Trim, approximate: bool, limit: u64) -> Trimmed {
        let before = self.length;
        let limit = if approximate && limit > 0 { limit } else { u64::MAX };
        // All entries in the nodes before this one are older than the id.
        let reached = match to {
            Trim::From(id) => self.nodes.floor(&id).map(|(master, _)| master),
            Trim::Length(_) => None,
        };
        let mut left = before;
        let nodes = self.nodes.pop_first_while(Node::prefetch, |master, node| {
            let after = left - node.live();
            let is_removed = match to {
                Trim::Length(length) => after as u64 >= length,
                Trim::From(id) => Some(master) < reached || node.is_before(master, id),
            };
            let is_removed = is_removed && (before - after) as u64 <= limit;
            left = if is_removed { after } else { left };
            is_removed
        });
        self.length = left;
        let bytes = nodes.iter().map(Node::memory).sum();
        self.node_bytes -= bytes;
        if !approximate {
            self.trim_first_node(to);
        }
        let entries = before - self.length;
        if entries > 0 {
            self.find_first();
        }
        Trimmed {
            entries,
            nodes,
            bytes,
        }
    }

    /// Returns the ids of the entries that trimming deletes if it decides for each entry, in ascending order.
    ///
    /// The nodes determine where the search ends, exactly as in Redis, because a store that follows Redis must delete
    /// the same entries. It ends before a node with more entries than the rest of `limit`, unless that is 0. It also
    /// ends after the first node that [`EntryLog::trim`] would not remove as a whole.
    pub fn select_oldest(
        &self,
        to: Trim,
        limit: u64,
        mut decide: impl FnMut(StreamId) -> Verdict,
    ) -> Vec<StreamId> {
        let mut selected = Vec::new();
        for (master, node) in self.nodes.iter() {
            if limit > 0 && (selected.len() + node.live()) as u64 > limit {
                break;
            }
            let is_last = match to {
                Trim::Length(length) => ((self.length - selected.len() - node.live()) as u64) < length,
                Trim::From(id) => !node.is_before(master, id),
            };
            for item in node.items(master).filter(|item| !item.deleted) {
                let is_reached = match to {
                    Trim::Length(length) => (self.length - selected.len()) as u64 <= length,
                    Trim::From(id) => item.id >= id,
                };
                match if is_reached {
                    Verdict::Stop
                } else {
                    decide(item.id)
                } {
                    Verdict::Delete => selected.push(item.id),
                    Verdict::Keep => {}
                    Verdict::Stop => return selected,
                }
            }
            if is_last {
                break;
            }
        }
        selected
    }

    /// Deletes the result of [`EntryLog::select_oldest`]. Like all trimming, it keeps [`EntryLog::max_deleted_id`].
    pub fn trim_selected(&mut self, mut ids: &[StreamId]) {
        while let Some((master, node)) = ids.first().and_then(|id| self.nodes.floor(id)) {
            let live = node.items(master).filter(|item| !item.deleted);
            let selected = live.filter(|item| ids.binary_search(&item.id).is_ok());
            let removed: Vec<_> = selected.map(|item| item.position()).collect();
            assert!(!removed.is_empty(), "the selected entries exist");
            ids = &ids[removed.len()..];
            self.delete_items(master, &removed);
        }
        self.find_first();
    }

    /// Deletes the oldest entries in the first node.
    fn trim_first_node(&mut self, to: Trim) {
        let Some((master, node)) = self.nodes.first() else {
            return;
        };
        let surplus = match to {
            Trim::Length(length) => (self.length as u64).saturating_sub(length) as usize,
            Trim::From(_) => usize::MAX,
        };
        let live = node.items(master).filter(|item| !item.deleted);
        let is_removed = |item: &Item<'_>| !matches!(to, Trim::From(id) if item.id >= id);
        let removed = live.take(surplus).take_while(is_removed);
        let removed: Vec<_> = removed.map(|item| item.position()).collect();
        self.delete_items(master, &removed);
    }

    /// Deletes live entries of one node, and the node itself if none is left.
    fn delete_items(&mut self, master: StreamId, removed: &[Position]) {
        let Some(node) = self.nodes.get_mut(&master).filter(|_| !removed.is_empty()) else {
            return;
        };
        self.node_bytes -= node.memory();
        node.delete(removed);
        self.node_bytes += node.memory();
        self.length -= removed.len();
        if node.live() == 0 {
            self.node_bytes -= node.memory();
            self.nodes.remove(&master);
        }
    }

    /// Iterates over the live entries from `from` to `to`, including both.
    pub fn range(&self, from: StreamId, to: StreamId) -> Entries<'_> {
        // The node with the entry `from` can begin before it.
        let first = self.nodes.floor(&from).map_or(from, |(master, _)| master);
        Entries {
            from,
            to,
            nodes: self.nodes.range(&first, &to),
            front: None,
            back: None,
        }
    }

    /// Whether XDEL has deleted an entry at or after `from`.
    pub fn has_tombstones_from(&self, from: StreamId) -> bool {
        // Deleted entries before the first live one do not matter.
        let has_gap = self.length > 0 && self.first_id <= self.max_deleted_id;
        has_gap && from <= self.max_deleted_id
    }

    /// Returns the number of entries ever added up to this id, or `None` if it is unknown.
    pub fn entries_up_to(&self, id: StreamId) -> Option<u64> {
        if self.entries_added == 0 {
            return Some(0);
        }
        if (self.length == 0 && id <= self.last_id) || id == self.last_id {
            return Some(self.entries_added);
        }
        if id > self.last_id {
            return None;
        }
        let is_whole = self.max_deleted_id == StreamId::MIN || self.max_deleted_id < self.first_id;
        let removed = self.entries_added.wrapping_sub(self.length as u64);
        match id.cmp(&self.first_id) {
            std::cmp::Ordering::Less if is_whole => Some(removed),
            std::cmp::Ordering::Equal if is_whole => Some(removed + 1),
            _ => None,
        }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        self.nodes.verify();
        let (mut length, mut bytes, mut last) = (0, 0, None);
        for (master, node) in self.nodes.iter() {
            let summary = node.verify(master);
            assert_eq!(summary.first, master);
            assert!(last.is_none_or(|last| last < master), "nodes overlap");
            last = Some(summary.last);
            length += summary.live;
            bytes += node.memory();
        }
        assert_eq!((length, bytes), (self.length, self.node_bytes));
        assert!(last.is_none_or(|last| last <= self.last_id));
        let mut entries = self.range(StreamId::MIN, StreamId::MAX);
        assert_eq!(
            entries.next().map_or(StreamId::MIN, |entry| entry.id),
            self.first_id
        );
    }
}

struct Nodes<'a>(Range<'a, StreamId, Node>, usize);

impl<'a> Iterator for Nodes<'a> {
    type Item = (StreamId, &'a Listpack);

    fn next(&mut self) -> Option<Self::Item> {
        let (master, node) = self.0.next()?;
        self.1 -= 1;
        Some((master, node.pack()))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.1, Some(self.1))
    }
}

impl ExactSizeIterator for Nodes<'_> {}

/// Iterates over live entries from both ends.
#[derive(Debug)]
pub struct Entries<'a> {
    from: StreamId,
    to: StreamId,
    nodes: Range<'a, StreamId, Node>,
    front: Option<Items<'a>>,
    back: Option<Items<'a>>,
}

impl<'a> Iterator for Entries<'a> {
    type Item = Entry<'a>;

    fn next(&mut self) -> Option<Entry<'a>> {
        loop {
            if self.front.is_none() {
                self.front = self.nodes.next().map(|(master, node)| node.items(master));
            }
            // If there is no other node, continue with the one that the other end has started.
            let items = self.front.as_mut().or(self.back.as_mut())?;
            match items.next() {
                Some(item) if item.id > self.to => return None,
                Some(item) if item.deleted || item.id < self.from => {}
                Some(item) => {
                    return Some(Entry {
                        id: item.id,
                        fields: item.fields,
                    });
                }
                None if self.front.is_some() => self.front = None,
                None => return None,
            }
        }
    }
}

impl DoubleEndedIterator for Entries<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            if self.back.is_none() {
                self.back = self.nodes.next_back().map(|(master, node)| node.items(master));
            }
            let items = self.back.as_mut().or(self.front.as_mut())?;
            match items.next_back() {
                Some(item) if item.id < self.from => return None,
                Some(item) if item.deleted || item.id > self.to => {}
                Some(item) => {
                    return Some(Entry {
                        id: item.id,
                        fields: item.fields,
                    });
                }
                None if self.back.is_some() => self.back = None,
                None => return None,
            }
        }
    }
}
