//! The size of a value, for a thread that must neither wait nor change anything.

use crate::keyspace::{Database, Entry, Keyspace, segment_of};
use crate::value::{Element, Value};

/// How much data a command can find at a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The memory of the key and its value.
    pub bytes: usize,
    /// The length of the first and the last element of a list together. 0 for other types.
    pub end_bytes: usize,
}

impl Extent {
    fn of(entry: &Entry) -> Extent {
        let length = |element| match element {
            Some(Element::Bytes(bytes)) => bytes.len(),
            _ => 0,
        };
        let end_bytes = match entry.value() {
            Some(Value::List(list)) => length(list.iter().next()) + length(list.iter_rev().next()),
            _ => 0,
        };
        Extent {
            bytes: entry.memory(),
            end_bytes,
        }
    }
}

impl Keyspace {
    /// Returns the size of a key in O(1), or `None` if [`Keyspace::is_locked`]. An expired key counts until it is
    /// removed, because a write would have to free it.
    pub fn extent_unless_locked(&self, database: Database, key: &[u8]) -> Option<Extent> {
        if self.gate.is_locked() {
            return None;
        }
        let hash = self.hash_of(key);
        let stripe = self.segments[segment_of(hash)].0.try_lock()?;
        let entry = stripe.get(database).and_then(|segment| segment.find(hash, key));
        Some(entry.map_or_else(Extent::default, Extent::of))
    }
}
