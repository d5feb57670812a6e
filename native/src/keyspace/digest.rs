//! A hash of all visible keys and values. It depends neither on encodings nor on the order of insertions.
//!
//! The hashes of keys, hash fields and set members are added, because they have no order. The hashes of list
//! elements are chained. The function is not safe against deliberate collisions.

use super::{Db, EntryView, Keyspace, SEGMENTS};
use crate::value::stream::{Group, StreamId};
use crate::value::{Element, StreamValue, Value};
use rapidhash::v3::{RapidSecrets, rapidhash_v3_seeded};
use std::fmt::NumBuffer;

const LOW: RapidSecrets = RapidSecrets::seed(0x686f_6c64);
const HIGH: RapidSecrets = RapidSecrets::seed(0x6661_7374);

fn hash(bytes: &[u8]) -> u128 {
    u128::from(rapidhash_v3_seeded(bytes, &HIGH)) << 64 | u128::from(rapidhash_v3_seeded(bytes, &LOW))
}

/// Appends the length and the bytes, so that different sequences of parts never result in the same bytes.
fn part(buffer: &mut Vec<u8>, bytes: &[u8]) {
    buffer.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
    buffer.extend_from_slice(bytes);
}

fn element(buffer: &mut Vec<u8>, element: Element<'_>) {
    part(buffer, element.as_bytes(&mut NumBuffer::new()));
}

fn sum(parts: impl Iterator<Item = u128>) -> u128 {
    parts.fold(0, u128::wrapping_add)
}

fn number(buffer: &mut Vec<u8>, n: u64) {
    buffer.extend_from_slice(&n.to_le_bytes());
}

fn stream_id(buffer: &mut Vec<u8>, id: StreamId) {
    number(buffer, id.ms);
    number(buffer, id.seq);
}

fn optional(buffer: &mut Vec<u8>, n: Option<u64>) {
    number(buffer, u64::from(n.is_some()));
    number(buffer, n.unwrap_or(0));
}

/// Hashes entries, counters and groups in their order. The division into nodes does not matter.
fn stream_hash(stream: &StreamValue, buffer: &mut Vec<u8>) -> u128 {
    let log = stream.log();
    let mut chain = log
        .range(StreamId::MIN, StreamId::MAX)
        .fold(0, |chain: u128, entry| {
            buffer.clear();
            part(buffer, &chain.to_le_bytes());
            stream_id(buffer, entry.id);
            for (field, value) in entry.fields {
                element(buffer, field);
                element(buffer, value);
            }
            hash(buffer)
        });
    for group in stream.groups() {
        buffer.clear();
        part(buffer, &chain.to_le_bytes());
        group_parts(group, buffer);
        chain = hash(buffer);
    }
    buffer.clear();
    part(buffer, &chain.to_le_bytes());
    stream_id(buffer, log.last_id());
    stream_id(buffer, log.max_deleted_id());
    number(buffer, log.entries_added());
    hash(buffer)
}

fn group_parts(group: &Group, buffer: &mut Vec<u8>) {
    part(buffer, group.name());
    stream_id(buffer, group.last_id);
    optional(buffer, group.entries_read);
    for (_, consumer) in group.consumers() {
        part(buffer, consumer.name());
        number(buffer, consumer.seen_at_ms as u64);
        optional(buffer, consumer.active_at_ms.map(|ms| ms as u64));
    }
    for (id, pending) in group.pending_between(StreamId::MIN, StreamId::MAX) {
        stream_id(buffer, id);
        number(buffer, pending.delivered_at_ms as u64);
        number(buffer, pending.deliveries);
        part(buffer, group.consumer(pending.consumer()).name());
    }
}

fn value_hash(value: &Value, buffer: &mut Vec<u8>) -> u128 {
    let mut of = |fill: &dyn Fn(&mut Vec<u8>)| {
        buffer.clear();
        fill(buffer);
        hash(buffer)
    };
    match value {
        Value::Hash(pairs) => sum(pairs.iter_timed().map(|(field, value, expire_at)| {
            of(&|buffer| {
                element(buffer, field);
                element(buffer, value);
                if let Some(at) = expire_at {
                    part(buffer, &at.to_le_bytes());
                }
            })
        })),
        Value::Set(members) => sum(members.iter().map(|member| of(&|buffer| element(buffer, member)))),
        Value::ZSet(members) => sum(members.iter().map(|(member, score)| {
            of(&|buffer| {
                element(buffer, member);
                // -0 equals 0.
                part(buffer, &(score + 0.0).to_bits().to_le_bytes());
            })
        })),
        Value::Stream(stream) => stream_hash(stream, buffer),
        Value::List(elements) => elements.iter().fold(0, |chain: u128, item| {
            of(&|buffer| {
                part(buffer, &chain.to_le_bytes());
                element(buffer, item);
            })
        }),
    }
}

fn entry_hash(key: &[u8], view: EntryView<'_>, expire_at: Option<i64>, buffer: &mut Vec<u8>) -> u128 {
    let (kind, content) = match view {
        EntryView::Str(bytes) => ("string", hash(bytes)),
        EntryView::Value(value) => (value.type_name(), value_hash(value, buffer)),
    };
    buffer.clear();
    part(buffer, key);
    part(buffer, kind.as_bytes());
    part(buffer, &content.to_le_bytes());
    part(buffer, &expire_at.unwrap_or(i64::MIN).to_le_bytes());
    hash(buffer)
}

impl Db<'_> {
    /// Returns the digest of a value without its key and expiry, or 0 if the key does not exist.
    pub fn value_digest(&self, key: &[u8]) -> u128 {
        self.peek(key)
            .map_or(0, |entry| entry_hash(b"", entry.view(), None, &mut Vec::new()))
    }
}

impl Keyspace {
    /// Returns the digest of the visible keys in a range of segments. On all peers, a segment contains the
    /// same keys.
    pub fn digest_of(&self, segments: std::ops::Range<usize>) -> u128 {
        let (mut digest, mut buffer) = (0u128, Vec::new());
        for segment in segments {
            let databases: Vec<_> = self.lock(segment).iter().map(|(database, _)| database).collect();
            for database in databases {
                self.walk(database, segment, |key, view, expire_at| {
                    let hash = entry_hash(key, view, expire_at, &mut buffer).rotate_left(database.into());
                    digest = digest.wrapping_add(hash);
                });
            }
        }
        digest
    }

    /// Returns the digest of all visible keys. It is only consistent if no other thread writes.
    pub fn digest(&self) -> u128 {
        self.digest_of(0..SEGMENTS)
    }
}

#[cfg(test)]
mod tests {
    use super::hash;
    use std::collections::HashSet;

    #[test]
    fn short_texts_differ_in_both_halves() {
        let texts = (0..20_000).flat_map(|n| [format!("{n}"), format!("k{n}")]);
        let hashes: Vec<u128> = texts.map(|text| hash(text.as_bytes())).collect();
        for half in [|hash: u128| hash as u64, |hash: u128| (hash >> 64) as u64] {
            let distinct: HashSet<u64> = hashes.iter().map(|hash| half(*hash)).collect();
            assert_eq!(distinct.len(), hashes.len());
        }
    }
}
