//! Estimates the memory of keys from their lengths.
//!
//! The real memory differs between peers: a table that was loaded from a snapshot has another capacity than one
//! that has grown. These estimates are equal on all peers, so the result of a command may depend on them.

use crate::keyspace::{Db, EntryView};
use crate::value::stream::StreamId;
use crate::value::{Collection, Element, StreamValue, Value};

/// Bytes for a key in addition to its name.
const KEY_BYTES: usize = 64;
/// Bytes for an element of a listpack in addition to its content.
pub const PACKED_BYTES: usize = 4;
/// Bytes for an element of a table or a tree in addition to its content, and for a pending entry of a stream.
pub const SLOT_BYTES: usize = 64;
/// Bytes for a group or a consumer of a stream in addition to its name.
pub const GROUP_BYTES: usize = 256;
/// Bytes of an empty table, of the first node of a tree, and of a stream without entries.
const TABLE_BYTES: usize = 256;
const TREE_BYTES: usize = 1024;
const STREAM_BYTES: usize = 384;
/// While a set or a sorted set is built, it counts as a listpack up to this number of elements.
const PACKED_ELEMENTS_MAX: usize = 512;

/// The bytes of a set or a sorted set that is being built and has `count` elements, without their content.
pub(in crate::keyspace) fn table_bytes(count: usize) -> usize {
    count
        * if count > PACKED_ELEMENTS_MAX {
            SLOT_BYTES
        } else {
            PACKED_BYTES
        }
}

/// The bytes of a collection without the content of its elements. O(1). The encoding matters, because a tree of
/// short members needs ten times the memory of a listpack. Snapshots keep it, so it is equal on all peers.
fn structure_bytes(value: &Value) -> usize {
    match value {
        Value::Hash(hash) if hash.is_packed() => hash.len() * PACKED_BYTES,
        Value::Hash(hash) => TABLE_BYTES + hash.len() * SLOT_BYTES,
        Value::List(list) => list.len() * PACKED_BYTES,
        Value::Set(set) if set.encoding() == "hashtable" => TABLE_BYTES + set.len() * SLOT_BYTES,
        Value::Set(set) => set.len() * PACKED_BYTES,
        Value::ZSet(zset) if zset.as_pack().is_some() => zset.len() * PACKED_BYTES,
        Value::ZSet(zset) => TREE_BYTES + zset.len() * SLOT_BYTES,
        Value::Stream(stream) => STREAM_BYTES + stream.length() * 4 * PACKED_BYTES,
    }
}

/// The bytes of a finished result beyond those that [`table_bytes`] has counted while it was built.
pub(in crate::keyspace) fn unreserved_bytes(result: &Value) -> usize {
    let count = match result {
        Value::Set(set) => set.len(),
        Value::ZSet(zset) => zset.len(),
        _ => return 0,
    };
    structure_bytes(result).saturating_sub(table_bytes(count))
}

/// Returns the size of a value, but at most `max`. The time is proportional to the result.
pub fn size_within(view: EntryView<'_>, max: usize) -> usize {
    let value = match view {
        EntryView::Str(bytes) => return bytes.len().min(max),
        EntryView::Value(value) => value,
    };
    let pair = |(field, value): (Element<'_>, Element<'_>)| field.byte_len() + value.byte_len();
    let mut contents: Box<dyn Iterator<Item = usize>> = match value {
        Value::Hash(hash) => Box::new(hash.iter().map(pair)),
        Value::List(list) => Box::new(list.iter().map(|element| element.byte_len())),
        Value::Set(set) => Box::new(set.iter().map(|member| member.byte_len())),
        Value::ZSet(zset) => Box::new(zset.iter().map(|(member, _)| member.byte_len())),
        Value::Stream(stream) => Box::new(stream_parts(stream)),
    };
    let mut bytes = structure_bytes(value);
    while bytes < max
        && let Some(len) = contents.next()
    {
        bytes += len;
    }
    bytes.min(max)
}

/// The sizes of the fields, the groups and the consumers of a stream.
fn stream_parts(stream: &StreamValue) -> impl Iterator<Item = usize> {
    let entries = stream.log().range(StreamId::MIN, StreamId::MAX);
    let fields = entries.flat_map(|entry| entry.fields);
    let groups = stream.groups().iter().flat_map(|group| {
        let own = group.name().len() + group.pending_count() * SLOT_BYTES;
        let consumers = group.consumers().map(|(_, consumer)| consumer.name().len());
        consumers.chain([own]).map(|bytes| bytes + GROUP_BYTES)
    });
    fields
        .map(|(field, value)| field.byte_len() + value.byte_len() + PACKED_BYTES)
        .chain(groups)
}

/// The part of the size of some keys that is known without a pass over their elements.
#[derive(Clone, Copy, Debug, Default)]
pub struct Footprint {
    /// The size of the existing keys without their values.
    pub key_bytes: usize,
    /// The size of strings, and of collections without the content of their elements.
    pub value_bytes: usize,
    /// Whether one of the keys holds a collection.
    pub has_collection: bool,
}

impl Db<'_> {
    /// Returns the footprint of `keys`, without an update of their access times.
    pub fn footprint(&self, keys: &[&[u8]]) -> Footprint {
        let mut footprint = Footprint::default();
        for key in keys {
            let Some(view) = self.peek_view(key) else { continue };
            footprint.key_bytes += KEY_BYTES + key.len();
            footprint.value_bytes += match view {
                EntryView::Str(bytes) => bytes.len(),
                EntryView::Value(value) => structure_bytes(value),
            };
            footprint.has_collection |= matches!(view, EntryView::Value(_));
        }
        footprint
    }
}
