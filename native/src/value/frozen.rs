//! Unchanging copies of large collections. Encoder threads read them without a lock, and they preserve the
//! old content of a collection that is about to change.

use super::hash::FrozenHash;
use super::set::FrozenSet;
use super::zset::FrozenZSet;
use super::{ListValue, StreamValue, Value};
use crate::structure::listpack::Listpack;

/// Minimum heap memory of a collection that is frozen. Encoding or copying a smaller one is fast enough.
pub const FREEZE_BYTES_MIN: usize = 64 * 1024;

/// The content that a large collection had when it was frozen.
///
/// A frozen copy shares the chunks of the collection. The first change of a chunk (512 entries of a table, or
/// a node of a list or stream) copies it. The texts of table entries remain shared, so the additional memory
/// is far below the size of the collection, even if everything changes. New scores in a sorted set need 8
/// bytes for each member.
///
/// The live collection counts all of its memory, including shared chunks ([`super::Collection::memory`]). The
/// frozen copy counts the chunks that the live collection has replaced ([`Frozen::memory`]).
///
/// Strings have no chunks. They are copied completely before a change in place.
#[derive(Debug)]
pub enum Frozen {
    /// A hash that is a table.
    Hash(FrozenHash),
    /// A list.
    List(ListValue),
    /// A set that is a table.
    Set(FrozenSet),
    /// A sorted set with a B+ tree.
    ZSet(FrozenZSet),
    /// A stream.
    Stream(Box<StreamValue>),
}

const _: () = {
    const fn crosses_threads<T: Send + Sync>() {}
    crosses_threads::<Frozen>();
};

impl Value {
    /// Returns an unchanging copy. Returns `None` for small collections and single listpacks, which have to
    /// be copied or encoded instead.
    pub fn freeze(&mut self) -> Option<Frozen> {
        if self.memory() < FREEZE_BYTES_MIN {
            return None;
        }
        match self {
            Value::Hash(hash) => hash.freeze().map(Frozen::Hash),
            Value::List(list) => Some(Frozen::List(list.freeze())),
            Value::Set(set) => set.freeze().map(Frozen::Set),
            Value::ZSet(zset) => zset.freeze().map(Frozen::ZSet),
            Value::Stream(stream) => Some(Frozen::Stream(Box::new(stream.freeze()))),
        }
    }
}

impl Frozen {
    /// Hides fields that expire at or before `now_ms`. O(1).
    pub fn hide_due(&mut self, now_ms: i64) {
        if let Frozen::Hash(hash) = self {
            hash.hide_due(now_ms);
        }
    }

    /// Approximate memory that was allocated to freeze the collection. Constant. O(1).
    pub fn own_bytes(&self) -> usize {
        match self {
            Frozen::Hash(hash) => hash.own_bytes(),
            Frozen::List(list) => list.packs().len() * size_of::<Listpack>(),
            Frozen::Set(set) => set.own_bytes(),
            Frozen::ZSet(zset) => zset.own_bytes(),
            Frozen::Stream(stream) => stream.own_bytes(),
        }
    }

    /// Heap memory that the live collection does not count. Grows when the collection changes. O(elements).
    pub fn memory(&self) -> usize {
        match self {
            Frozen::Hash(hash) => hash.memory(),
            Frozen::List(list) => list.unshared_memory(),
            Frozen::Set(set) => set.memory(),
            Frozen::ZSet(zset) => zset.memory(),
            Frozen::Stream(stream) => stream.unshared_memory(),
        }
    }
}
