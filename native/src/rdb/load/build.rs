//! Builds a value from the events of the reader.

use super::stream::StreamBuilder;
use crate::keyspace::STRING_BYTES_MAX;
use crate::rdb::event::{Event, StreamId};
use crate::rdb::format;
use crate::rdb::reader::quoted;
use crate::structure::listpack::Listpack;
use crate::value::zset::ZSetBuilder;
use crate::value::{Collection, Element, HashValue, LimitsRef, ListValue, SetValue, Value, ZSetValue};
use smallvec::SmallVec;
use std::fmt::NumBuffer;

/// The minimum size of most elements in the file, to limit the memory reserved for a declared number of
/// elements.
const ELEMENT_BYTES_MIN: usize = 10;

/// How the encoding of a value is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fidelity {
    /// By its size and the limits of the keyspace.
    Limits,
    /// By its type byte.
    Exact,
}

/// A finished value.
#[derive(Debug)]
pub enum Built {
    /// A string.
    Str(Vec<u8>),
    /// A collection with elements.
    Value(Value),
    /// An empty collection, which Redis would delete.
    Nothing,
}

#[derive(Debug)]
enum PartialValue {
    Str(Vec<u8>),
    Hash(HashValue),
    List(ListValue),
    Set(SetValue),
    ZSet(ZSetValue),
    /// A sorted set that is built member by member.
    Members(ZSetBuilder),
    Stream(Box<StreamBuilder>),
    /// A type that a keyspace cannot store. Its events are ignored.
    Unsupported,
}

/// Builds a single value. After [`Event::Unsupported`] the value is incomplete, and the caller must drop the builder.
#[derive(Debug)]
pub struct Builder {
    partial: PartialValue,
    fidelity: Fidelity,
    limits: LimitsRef,
    names: PackedNames,
}

/// The sorted hashes of the names in a listpack that is being built. Searching the listpack itself for duplicates would
/// take quadratic time.
#[derive(Debug, Default)]
struct PackedNames(SmallVec<u32, 16>);

impl PackedNames {
    /// Returns true if the name is certainly new.
    fn insert(&mut self, name: &[u8]) -> bool {
        let hash = rapidhash::v3::rapidhash_v3(name) as u32;
        self.0
            .binary_search(&hash)
            .map_err(|at| self.0.insert(at, hash))
            .is_err()
    }

    /// Returns false if the field is a duplicate.
    fn add_field(
        &mut self,
        hash: &mut HashValue,
        field: &[u8],
        value: &[u8],
        expire_at: Option<i64>,
    ) -> bool {
        if hash.is_packed() && self.insert(field) && hash.append_packed(field, value, expire_at) {
            return true;
        }
        let is_new = hash.set(field, value);
        if expire_at.is_some() {
            hash.set_expiry(field, expire_at);
        }
        is_new
    }

    /// Returns false if the member is a duplicate.
    fn add_member(&mut self, set: &mut SetValue, member: &[u8]) -> bool {
        let Some(pack) = set.as_listpack() else {
            return set.add(member);
        };
        if self.0.is_empty() {
            // The set may have started as an intset.
            for earlier in pack.iter() {
                self.insert(&earlier.to_cow());
            }
        }
        if !self.insert(member) {
            return set.add(member);
        }
        set.append(member);
        true
    }
}

impl PartialValue {
    fn limited(self, limits: LimitsRef) -> PartialValue {
        match self {
            PartialValue::Str(text) => PartialValue::Str(text),
            PartialValue::Hash(hash) => PartialValue::Hash(hash.limited(limits)),
            PartialValue::List(list) => PartialValue::List(list.limited(limits)),
            PartialValue::Set(set) => PartialValue::Set(set.limited(limits)),
            PartialValue::ZSet(zset) => PartialValue::ZSet(zset.limited(limits)),
            PartialValue::Members(members) => PartialValue::Members(members),
            PartialValue::Stream(stream) => PartialValue::Stream(Box::new(stream.limited(limits))),
            PartialValue::Unsupported => PartialValue::Unsupported,
        }
    }
}

/// Checks the length of a key or a string value.
pub(super) fn check_length(text: &[u8]) -> Result<(), String> {
    if text.len() > STRING_BYTES_MAX {
        return Err(format!(
            "string of {} bytes, more than {STRING_BYTES_MAX}",
            text.len()
        ));
    }
    Ok(())
}

impl Builder {
    /// Creates a builder for a value of this type.
    pub fn new(rdb_type: u8, fidelity: Fidelity, limits: LimitsRef) -> Self {
        let partial = match fidelity {
            Fidelity::Exact => exact_encoding(rdb_type, LimitsRef::MAX),
            Fidelity::Limits => None,
        };
        // The value may be older than the limits.
        let limits = if partial.is_some() { LimitsRef::MAX } else { limits };
        let partial = partial.unwrap_or_else(|| match format::type_name(rdb_type) {
            Some("hash") => PartialValue::Hash(HashValue::default()),
            Some("list") => PartialValue::List(ListValue::default()),
            Some("set") => PartialValue::Set(SetValue::default()),
            Some("zset") if matches!(rdb_type, format::ZSET | format::ZSET_2) => {
                PartialValue::Members(ZSetBuilder::new(limits))
            }
            Some("zset") => PartialValue::ZSet(ZSetValue::default()),
            Some("stream") => PartialValue::Stream(Box::new(StreamBuilder::new(rdb_type))),
            Some("module" | "array") => PartialValue::Unsupported,
            _ => PartialValue::Str(Vec::new()),
        });
        Builder {
            partial: partial.limited(limits),
            fidelity,
            limits,
            names: PackedNames::default(),
        }
    }

    /// Prepares an empty value for `elements`, as far as `bytes` bytes can contain them.
    pub fn count(&mut self, elements: u64, bytes: usize) {
        let certain = elements.min((bytes / ELEMENT_BYTES_MIN) as u64) as usize;
        let limits = self.limits;
        match &mut self.partial {
            PartialValue::Members(members) => members.reserve(certain),
            // A listpack would be searched for each element before it becomes a table.
            PartialValue::Hash(hash) if certain > limits.hash_entries => {
                *hash = HashValue::table().limited(limits);
            }
            PartialValue::Set(set) if certain > limits.set_entries.max(limits.intset_entries) => {
                *set = SetValue::table().limited(limits);
            }
            _ => {}
        }
    }

    /// Adds the elements of an event.
    ///
    /// # Errors
    /// If an element is a duplicate or too long.
    pub fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        let mut buffers = [NumBuffer::new(), NumBuffer::new()];
        let [first, second] = &mut buffers;
        check_elements(event)?;
        let is_new = match (&mut self.partial, event) {
            (PartialValue::Str(content), Event::String(text)) => {
                content.extend_from_slice(text.as_bytes(first));
                true
            }
            (PartialValue::List(list), Event::Element(element)) => {
                list.push_back(element.as_bytes(first));
                true
            }
            (PartialValue::Set(set), Event::Element(member)) => {
                self.names.add_member(set, member.as_bytes(first))
            }
            (PartialValue::Hash(hash), Event::Pair(field, value)) => {
                self.names
                    .add_field(hash, field.as_bytes(first), value.as_bytes(second), None)
            }
            (
                PartialValue::Hash(hash),
                Event::ExpiringPair {
                    field,
                    value,
                    expire_at_ms,
                },
            ) => {
                let expire_at = i64::try_from(expire_at_ms).ok().filter(|&at| at != 0);
                self.names
                    .add_field(hash, field.as_bytes(first), value.as_bytes(second), expire_at)
            }
            (PartialValue::ZSet(zset), Event::Scored(member, score)) => {
                zset.insert(score, member.as_bytes(first)).is_none()
            }
            (PartialValue::Members(members), Event::Scored(member, score)) => {
                members.add(score, member.as_bytes(first))
            }
            (PartialValue::Stream(stream), event) => return stream.event(event),
            (PartialValue::Unsupported, _) => true,
            _ => return Err("element of another type".into()),
        };
        if is_new {
            Ok(())
        } else {
            Err(duplicate_error(event))
        }
    }

    /// Stores a listpack without a conversion. Returns false if its elements have to be added one by one.
    pub fn pack(&mut self, rdb_type: u8, blob: &[u8]) -> bool {
        let adopted = match (&self.partial, rdb_type) {
            (PartialValue::List(_), format::LIST_QUICKLIST_2) => {
                let is_exact = self.fidelity == Fidelity::Exact;
                let pack = if is_exact || blob.len() <= self.limits.list_node_bytes() {
                    let entries_max = self.limits.list_node_entries();
                    Listpack::from_bytes(blob).filter(|pack| is_exact || pack.len() <= entries_max)
                } else {
                    None
                };
                let (PartialValue::List(list), Some(pack)) = (&mut self.partial, pack) else {
                    return false;
                };
                list.push_pack(pack);
                return true;
            }
            _ => adopt(rdb_type, blob, self.limits),
        };
        self.partial = match adopted {
            Some(Value::Hash(hash)) => PartialValue::Hash(hash),
            Some(Value::ZSet(zset)) => PartialValue::ZSet(zset),
            _ => return false,
        };
        true
    }

    /// Stores a node of a stream without a conversion. Returns false if its entries have to be added one by
    /// one.
    pub fn stream_node(&mut self, master: StreamId, blob: &[u8]) -> bool {
        match &mut self.partial {
            PartialValue::Stream(stream) => stream.node(master, blob),
            _ => false,
        }
    }

    /// Returns the complete value.
    pub fn finish(self) -> Built {
        let value = match self.partial {
            PartialValue::Str(text) => return Built::Str(text),
            PartialValue::Hash(hash) if !hash.is_empty() => Value::Hash(hash),
            PartialValue::List(list) if !list.is_empty() => Value::List(list),
            PartialValue::Set(set) if !set.is_empty() => Value::Set(set),
            PartialValue::ZSet(zset) if !zset.is_empty() => Value::ZSet(zset),
            PartialValue::Members(members) if !members.is_empty() => Value::ZSet(members.finish()),
            PartialValue::Stream(stream) => Value::Stream(Box::new(stream.finish())),
            _ => return Built::Nothing,
        };
        Built::Value(value)
    }
}

fn exact_encoding(rdb_type: u8, limits: LimitsRef) -> Option<PartialValue> {
    Some(match rdb_type {
        format::HASH => PartialValue::Hash(HashValue::table()),
        format::HASH_LISTPACK => PartialValue::Hash(HashValue::packed()),
        format::EXACT_TIMED_TABLE => PartialValue::Hash(HashValue::with_expiries(false)),
        format::EXACT_TIMED_PACK => PartialValue::Hash(HashValue::with_expiries(true)),
        format::SET => PartialValue::Set(SetValue::table()),
        format::SET_LISTPACK => PartialValue::Set(SetValue::packed()),
        format::SET_INTSET => PartialValue::Set(SetValue::intset()),
        format::ZSET_2 => PartialValue::Members(ZSetBuilder::tree(limits)),
        format::ZSET_LISTPACK => PartialValue::ZSet(ZSetValue::packed()),
        _ => return None,
    })
}

/// Converts a listpack to a collection without looking at each element. Returns `None` if the collection is
/// empty, or its elements have to be added one by one.
pub fn adopt(rdb_type: u8, blob: &[u8], limits: LimitsRef) -> Option<Value> {
    match rdb_type {
        format::HASH_LISTPACK => non_empty(HashValue::from_blob(blob, limits)?),
        format::ZSET_LISTPACK => non_empty(adopt_zset(blob, limits)?),
        _ => None,
    }
}

fn non_empty(collection: impl Collection) -> Option<Value> {
    (!collection.is_empty()).then(|| collection.into_value())
}

/// Returns a sorted set if the listpack is valid, sorted and within the limits.
fn adopt_zset(blob: &[u8], limits: LimitsRef) -> Option<ZSetValue> {
    let pack = Listpack::from_bytes(blob)?;
    let fits =
        |element: Element<'_>| !matches!(element, Element::Bytes(text) if text.len() > limits.zset_bytes);
    if pack.len() > 2 * limits.zset_entries || !pack.iter().all(fits) {
        return None;
    }
    ZSetValue::from_pack(pack).map(|zset| zset.limited(limits))
}

fn check_elements(event: Event<'_>) -> Result<(), String> {
    let check = |element| match element {
        Element::Bytes(text) => check_length(text),
        Element::Int(_) => Ok(()),
    };
    match event {
        Event::String(text) | Event::Element(text) | Event::Scored(text, _) => check(text),
        Event::Pair(field, value) | Event::ExpiringPair { field, value, .. } => {
            check(field).and_then(|()| check(value))
        }
        _ => Ok(()),
    }
}

fn duplicate_error(event: Event<'_>) -> String {
    let (what, element) = match event {
        Event::Pair(field, _) | Event::ExpiringPair { field, .. } => ("field", field),
        Event::Element(member) | Event::Scored(member, _) => ("member", member),
        _ => return "element occurs twice".into(),
    };
    format!("{what} {} occurs twice", quoted(&element.to_cow()))
}
