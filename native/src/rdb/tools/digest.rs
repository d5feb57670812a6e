//! A 128-bit digest of a value. It does not depend on the encoding of the value, nor on the order of
//! unordered members. It does not protect against deliberate collisions.

use crate::rdb::event::{Event, ModuleEvent, StreamEvent, StreamId};
use crate::value::Element;
use rapidhash::v3::{RapidSecrets, rapidhash_v3_seeded};
use std::fmt::NumBuffer;

const LOW: RapidSecrets = RapidSecrets::seed(0x7661_6c75_6573);
const HIGH: RapidSecrets = RapidSecrets::seed(0x6469_6666_6572);

/// Returns the digest of `bytes`.
pub fn of(bytes: &[u8]) -> u128 {
    let low = rapidhash_v3_seeded(bytes, &LOW);
    let high = rapidhash_v3_seeded(bytes, &HIGH);
    u128::from(high) << 64 | u128::from(low)
}

/// Returns the digest of an element. Integers and their decimal text have the same.
pub fn of_element(element: Element<'_>) -> u128 {
    of(element.as_bytes(&mut NumBuffer::new()))
}

/// Returns the digest of a key, which also depends on the database.
pub fn of_key(db: u64, key: &[u8]) -> u128 {
    of(key) ^ u128::from(db).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
}

/// Combines digests. `kind` distinguishes different events.
fn of_parts<const N: usize>(kind: u8, parts: [u128; N]) -> u128 {
    let mut bytes = [0; 1 + 16 * 5];
    bytes[0] = kind;
    for (bytes, part) in bytes[1..].as_chunks_mut().0.iter_mut().zip(parts) {
        *bytes = part.to_le_bytes();
    }
    of(&bytes[..1 + 16 * N])
}

fn of_id(id: StreamId) -> u128 {
    u128::from(id.ms) << 64 | u128::from(id.seq)
}

fn of_signed(n: i64) -> u128 {
    u128::from(n as u64)
}

/// Computes the digest of a value. Digests of unordered elements are added, those of ordered elements are
/// chained.
#[derive(Clone, Debug, Default)]
pub struct ValueDigest {
    /// For ordered elements.
    chain: u128,
    /// For unordered elements.
    sum: u128,
    /// Whether elements have an order.
    is_ordered: bool,
    /// Number of elements and other events.
    facts: u64,
    /// The current group, consumer and producer.
    group: u128,
    consumer: u128,
    producer: u128,
    /// The number of entries, because old files do not contain the counters of a stream.
    length: u64,
}

impl ValueDigest {
    /// Starts a value. `type_name` is the result of `TYPE`.
    pub fn begin(type_name: &str) -> Self {
        ValueDigest {
            is_ordered: matches!(type_name, "list" | "stream" | "module"),
            ..ValueDigest::default()
        }
    }

    /// Whether the value has no elements.
    pub fn is_empty(&self) -> bool {
        self.facts == 0
    }

    /// Returns the digest.
    pub fn finish(&self) -> u128 {
        of_parts(0, [self.chain, self.sum])
    }

    /// Adds an event.
    pub fn event(&mut self, event: Event<'_>) {
        let fact = match event {
            Event::String(text) => of_element(text),
            Event::Element(element) => of_parts(1, [of_element(element)]),
            Event::Pair(field, value) => of_pair(field, value, 0),
            Event::ExpiringPair {
                field,
                value,
                expire_at_ms,
            } => of_pair(field, value, expire_at_ms),
            // Redis keeps the sign of zero only in some encodings.
            Event::Scored(member, score) => {
                of_parts(3, [of_element(member), u128::from((score + 0.0).to_bits())])
            }
            Event::Stream(event) => return self.stream(event),
            Event::Module(event) => of_piece(event),
            Event::ArrayHead { insert_index } => of_parts(17, [insert_index.map_or(u128::MAX, u128::from)]),
            Event::Indexed(index, element) => of_parts(18, [u128::from(index), of_element(element)]),
            _ => return,
        };
        self.take(fact);
    }

    fn take(&mut self, fact: u128) {
        if self.is_ordered {
            self.chain = of_parts(4, [self.chain, fact]);
        } else {
            self.sum = self.sum.wrapping_add(fact);
        }
        self.facts += 1;
    }

    /// Entries are ordered. Groups, consumers and pending entries are identified by names and ids.
    fn stream(&mut self, event: StreamEvent<'_>) {
        let fact = match event {
            StreamEvent::Entry(id) => {
                self.length += 1;
                return self.take(of_id(id));
            }
            StreamEvent::EndEntry => return self.take(5),
            StreamEvent::Head(head) => {
                let (max_deleted, added) = match head.counters {
                    Some(counters) => (counters.max_deleted_id, counters.entries_added),
                    None => (StreamId::MIN, self.length),
                };
                of_parts(6, [of_id(head.last_id), of_id(max_deleted), u128::from(added)])
            }
            StreamEvent::Group {
                name,
                last_id,
                entries_read,
            } => {
                self.group = of_element(name);
                of_parts(
                    7,
                    [self.group, of_id(last_id), of_signed(entries_read.unwrap_or(-1))],
                )
            }
            StreamEvent::Pending {
                id,
                delivered_at_ms,
                deliveries,
            } => of_parts(
                8,
                [
                    self.group,
                    of_id(id),
                    of_signed(delivered_at_ms),
                    u128::from(deliveries),
                ],
            ),
            // The idle times of a consumer differ between a master and its replicas.
            StreamEvent::Consumer { name, .. } => {
                self.consumer = of_element(name);
                of_parts(9, [self.group, self.consumer])
            }
            StreamEvent::Owned(id) => of_parts(10, [self.group, self.consumer, of_id(id)]),
            StreamEvent::Released(id) => of_parts(19, [self.group, of_id(id)]),
            StreamEvent::Producer(name) => {
                self.producer = of_element(name);
                of_parts(20, [self.producer])
            }
            StreamEvent::Produced(request, id) => {
                of_parts(21, [self.producer, of_element(request), of_id(id)])
            }
        };
        self.sum = self.sum.wrapping_add(fact);
        self.facts += 1;
    }
}

fn of_pair(field: Element<'_>, value: Element<'_>, expire_at_ms: u64) -> u128 {
    of_parts(
        2,
        [of_element(field), of_element(value), u128::from(expire_at_ms)],
    )
}

fn of_piece(piece: ModuleEvent<'_>) -> u128 {
    match piece {
        ModuleEvent::Begin { name, version } => of_parts(11, [of(name.as_bytes()), u128::from(version)]),
        ModuleEvent::Int(n) => of_parts(12, [of_signed(n)]),
        ModuleEvent::Uint(n) => of_parts(13, [u128::from(n)]),
        ModuleEvent::Float(n) => of_parts(14, [u128::from(n.to_bits())]),
        ModuleEvent::Double(n) => of_parts(15, [u128::from(n.to_bits())]),
        ModuleEvent::Text(text) => of_parts(16, [of_element(text)]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(type_name: &str, events: &[Event<'_>]) -> u128 {
        let mut digest = ValueDigest::begin(type_name);
        events.iter().for_each(|event| digest.event(*event));
        digest.finish()
    }

    fn bytes(text: &str) -> Element<'_> {
        Element::Bytes(text.as_bytes())
    }

    #[test]
    fn order_counts_in_lists_only() {
        let (a, b) = (Event::Element(bytes("a")), Event::Element(bytes("b")));
        assert_eq!(digest("set", &[a, b]), digest("set", &[b, a]));
        assert_ne!(digest("list", &[a, b]), digest("list", &[b, a]));
        assert_ne!(digest("set", &[a]), digest("set", &[a, b]));
        assert_ne!(digest("set", &[a, a]), digest("set", &[b, b]));
    }

    #[test]
    fn encodings_do_not_count() {
        let texts = Event::Pair(bytes("1"), bytes("-2"));
        let numbers = Event::Pair(Element::Int(1), Element::Int(-2));
        let timed = |expire_at_ms| Event::ExpiringPair {
            field: bytes("1"),
            value: Element::Int(-2),
            expire_at_ms,
        };
        assert_eq!(digest("hash", &[texts]), digest("hash", &[numbers]));
        assert_eq!(digest("hash", &[texts]), digest("hash", &[timed(0)]));
        assert_ne!(digest("hash", &[texts]), digest("hash", &[timed(1)]));
        let zero = |score| digest("zset", &[Event::Scored(bytes("m"), score)]);
        assert_eq!(zero(0.0), zero(-0.0));
        assert_ne!(zero(0.0), zero(f64::MIN_POSITIVE));
    }

    #[test]
    fn fields_and_values_are_distinguished() {
        let pair = |a, b| digest("hash", &[Event::Pair(bytes(a), bytes(b))]);
        assert_ne!(pair("a", "b"), pair("b", "a"));
        assert_ne!(pair("ab", ""), pair("a", "b"));
    }
}
