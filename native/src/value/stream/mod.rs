//! Streams: entries with ascending ids, and consumer groups.
//!
//! Reading order: `id`, `node` (up to a hundred entries in a listpack), `log` (all entries), `group`.

mod group;
mod id;
mod log;
mod node;
#[cfg(test)]
mod tests;

pub use group::{Consumer, Group, Pending, RemovedConsumer, Slot};
pub use id::StreamId;
pub use log::{Entries, Entry, EntryLog, Trim, Trimmed, Verdict};
pub use node::Fields;

use super::{Collection, LimitsRef, Value};
use crate::structure::listpack::Listpack;
use std::hash::{BuildHasher, RandomState};

/// A stream. Its key exists even if it is empty.
#[derive(Debug, Default)]
pub struct StreamValue {
    log: EntryLog,
    /// Sorted by name.
    groups: Vec<Group>,
    /// Sum of [`Group::memory`].
    group_bytes: usize,
    groups_stamp: u64,
}

/// Returns a random number. A counter would not do, because a non-host compares the stamps of different leaders.
fn new_stamp() -> u64 {
    RandomState::new().hash_one(())
}

impl Clone for StreamValue {
    fn clone(&self) -> Self {
        let groups = self.groups.clone();
        StreamValue {
            log: self.log.clone(),
            groups_stamp: new_stamp(),
            group_bytes: groups.iter().map(Group::memory).sum(),
            groups,
        }
    }
}

impl StreamValue {
    /// Returns an unchanging copy. O(nodes + pending / 64).
    pub fn freeze(&mut self) -> StreamValue {
        let groups: Vec<Group> = self.groups.iter_mut().map(Group::freeze).collect();
        self.group_bytes = self.groups.iter().map(Group::memory).sum();
        StreamValue {
            log: self.log.freeze(),
            groups_stamp: self.groups_stamp,
            group_bytes: groups.iter().map(Group::memory).sum(),
            groups,
        }
    }

    /// Heap memory of a frozen stream, without shared parts. O(nodes + pending / 64).
    pub fn unshared_memory(&self) -> usize {
        let groups = self.groups.iter().map(Group::unshared_memory);
        self.memory() - self.log.memory() - self.group_bytes
            + self.log.unshared_memory()
            + groups.sum::<usize>()
    }

    /// Approximate heap memory of a frozen stream that was never shared. O(groups and consumers).
    pub fn own_bytes(&self) -> usize {
        let nodes = self.log.node_count() * 2 * size_of::<Listpack>();
        nodes + self.groups.iter().map(Group::own_bytes).sum::<usize>()
    }

    /// Number of entries.
    pub fn length(&self) -> usize {
        self.log.length()
    }

    /// Returns the entries.
    pub fn log(&self) -> &EntryLog {
        &self.log
    }

    /// Returns the entries for changes. Changes do not affect pending entries.
    pub fn log_mut(&mut self) -> &mut EntryLog {
        &mut self.log
    }

    /// Returns the groups, sorted by name.
    pub fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// A number that changes whenever a group is added or removed, so that blocked clients notice a replaced group. It
    /// differs between peers, so no command may depend on it.
    pub fn groups_stamp(&self) -> u64 {
        self.groups_stamp
    }

    fn search(&self, name: &[u8]) -> Result<usize, usize> {
        self.groups.binary_search_by(|group| group.name().cmp(name))
    }

    /// Returns the position of a group in [`StreamValue::groups`].
    pub fn position_of_group(&self, name: &[u8]) -> Option<usize> {
        self.search(name).ok()
    }

    /// Returns the group with this name.
    pub fn group(&self, name: &[u8]) -> Option<&Group> {
        self.search(name).ok().map(|at| &self.groups[at])
    }

    /// Calls `change` with the entries and the group. Returns `None` if the group does not exist.
    pub fn edit_group<R>(
        &mut self,
        name: &[u8],
        change: impl FnOnce(&EntryLog, &mut Group) -> R,
    ) -> Option<R> {
        let at = self.search(name).ok()?;
        Some(self.edit_group_at(at, change))
    }

    /// Like [`StreamValue::edit_group`], with the position of the group in [`StreamValue::groups`].
    pub fn edit_group_at<R>(&mut self, at: usize, change: impl FnOnce(&EntryLog, &mut Group) -> R) -> R {
        let group = &mut self.groups[at];
        let before = group.memory();
        let result = change(&self.log, group);
        self.group_bytes = self.group_bytes - before + group.memory();
        result
    }

    /// Adds a group. Returns false if the name exists already.
    pub fn add_group(&mut self, group: Group) -> bool {
        let Err(at) = self.search(group.name()) else {
            return false;
        };
        self.group_bytes += group.memory();
        self.groups.insert(at, group);
        self.groups_stamp = new_stamp();
        true
    }

    /// Removes a group and returns it.
    pub fn remove_group(&mut self, name: &[u8]) -> Option<Group> {
        let at = self.search(name).ok()?;
        let group = self.groups.remove(at);
        self.groups_stamp = new_stamp();
        self.group_bytes -= group.memory();
        Some(group)
    }

    /// Returns the number of entries that a group has not read yet, or `None` if it is unknown.
    pub fn lag(&self, group: &Group) -> Option<i64> {
        let added = self.log.entries_added();
        // If trimming has overtaken the group, `entries_read` lacks the entries that it never saw.
        let is_before_all = group.last_id.max(self.log.max_deleted_id()) < self.log.first_id();
        if self.length() == 0 || is_before_all {
            return Some(self.length() as i64);
        }
        let read = match group.entries_read {
            Some(read) if !self.log.has_tombstones_from(group.last_id) => Some(read),
            _ => self.log.entries_up_to(group.last_id),
        };
        read.map(|read| added.wrapping_sub(read) as i64)
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        self.log.verify();
        self.groups.iter().for_each(Group::verify);
        assert!(self.groups.iter().map(Group::name).is_sorted_by(|a, b| a < b));
        let bytes: usize = self.groups.iter().map(Group::memory).sum();
        assert_eq!(bytes, self.group_bytes);
    }
}

impl Collection for StreamValue {
    fn limited(mut self, limits: LimitsRef) -> Self {
        self.log.limits = limits;
        self
    }

    fn limits(&self) -> LimitsRef {
        self.log.limits
    }

    fn into_value(self) -> Value {
        Value::Stream(Box::new(self))
    }

    fn of(value: &Value) -> Option<&Self> {
        match value {
            Value::Stream(stream) => Some(stream),
            _ => None,
        }
    }

    fn of_mut(value: &mut Value) -> Option<&mut Self> {
        match value {
            Value::Stream(stream) => Some(stream),
            _ => None,
        }
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        let groups = self.groups.capacity() * size_of::<Group>();
        size_of::<StreamValue>() + self.log.memory() + groups + self.group_bytes
    }

    fn encoding(&self) -> &'static str {
        "stream"
    }
}
