//! The memory of a value, estimated from its content. Unlike the real memory, it is the same on all peers.

use super::stream::StreamId;
use super::{Element, Value};
use std::fmt::NumBuffer;

/// The average size of this number of elements stands for all.
const SAMPLES: usize = 64;
/// The memory of a collection without elements.
const EMPTY_BYTES: usize = 48;
/// The memory of a string in a listpack, in addition to its bytes.
const PACKED_BYTES: usize = 2;
/// The further memory of an element in a hash table, and in the tree of a sorted set.
const TABLE_BYTES: usize = 28;
const TREE_BYTES: usize = 52;
/// The memory of a score, or of the id of a stream entry.
const NUMBER_BYTES: usize = 8;

fn bytes_of(element: Element<'_>) -> usize {
    PACKED_BYTES + element.as_bytes(&mut NumBuffer::new()).len()
}

fn pair_bytes((field, value): (Element<'_>, Element<'_>)) -> usize {
    bytes_of(field) + bytes_of(value)
}

/// Returns the memory of `len` elements, from the `sizes` of the first ones and a fixed `overhead` for each.
fn extrapolate(len: usize, overhead: usize, sizes: impl Iterator<Item = usize>) -> usize {
    let sampled: usize = sizes.take(SAMPLES).sum();
    EMPTY_BYTES + len * overhead + sampled.saturating_mul(len) / len.clamp(1, SAMPLES)
}

impl Value {
    /// Estimates [`Value::memory`] from the number of elements and the first of them. Their order is replicated.
    pub fn estimated_memory(&self) -> usize {
        let unless = |is_compact: bool, overhead| if is_compact { 0 } else { overhead };
        match self {
            Value::Hash(hash) => {
                let overhead = unless(hash.is_packed(), TABLE_BYTES);
                extrapolate(hash.len(), overhead, hash.iter().map(pair_bytes))
            }
            Value::List(list) => extrapolate(list.len(), 0, list.iter().map(bytes_of)),
            Value::Set(set) => {
                let is_compact = set.as_intset().is_some() || set.as_listpack().is_some();
                extrapolate(
                    set.len(),
                    unless(is_compact, TABLE_BYTES),
                    set.iter().map(bytes_of),
                )
            }
            Value::ZSet(zset) => {
                let overhead = NUMBER_BYTES + unless(zset.as_pack().is_some(), TREE_BYTES);
                extrapolate(
                    zset.len(),
                    overhead,
                    zset.iter().map(|(member, _)| bytes_of(member)),
                )
            }
            Value::Stream(stream) => {
                let entries = stream.log().range(StreamId::MIN, StreamId::MAX);
                let sizes = entries.map(|entry| entry.fields.take(SAMPLES).map(pair_bytes).sum());
                extrapolate(stream.length(), NUMBER_BYTES, sizes)
            }
        }
    }
}
