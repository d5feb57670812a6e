//! Reads for the console. They read the memory of this process, and change no access time. `id` is the keyspace of a
//! shard.

use super::activity::find;
use super::runtime::guard::{Refused, guarded};
use crate::command::permissions::allows_name;
use crate::glob::{self, Matcher};
use crate::keyspace::browse::{KeyFacts, Row, Window};
use crate::keyspace::{DATABASES, SCAN_CURSOR_BITS};
use crate::value::stream::StreamId;
use napi::bindgen_prelude::{Buffer, Float64Array};
use napi_derive::napi;

/// The position of a page has only the high bits of a cursor of `SCAN`, so a JavaScript number can hold it.
const POSITION_SHIFT: u32 = u64::BITS - SCAN_CURSOR_BITS;

/// Selects keys.
#[napi(object)]
pub struct KeyQuery {
    pub database: u8,
    pub prefix: Buffer,
    /// A glob pattern for the whole name.
    pub pattern: Option<Buffer>,
    /// Glob patterns of which one must match, from the ACL. Default: all keys are allowed.
    pub allowed: Option<Vec<Buffer>>,
    /// The results of `TYPE` that are wanted.
    pub types: Vec<String>,
    /// The approximate number of keys to look at, including those that do not match.
    pub count: u32,
    /// Longer names are cut.
    pub name_bytes_max: u32,
}

/// Some keys. They are packed, because an object for each key would take longer than reading it.
#[napi(object)]
pub struct KeyBatch {
    /// The names, without separators.
    pub names: Buffer,
    /// Four numbers for each key: the whole length of its name, its index in `types`, its memory, and its `PTTL`.
    pub facts: Float64Array,
    /// The cursor for the next call, or 0 after the last key.
    pub cursor: f64,
    /// The part of the shard that has been read, from 0 to 1.
    pub done: f64,
}

/// Selects a part of a value. Hashes and sets are in the order of insertion. See [`Window`].
#[napi(object)]
pub struct ValueWindow {
    /// For a stream, the smallest id, such as `0-0`.
    pub from_id: String,
    /// The number of elements to skip.
    pub skip: f64,
    /// The greatest number of elements. There are fewer if their cells are long.
    pub rows: u32,
    /// The first byte of each cell, and the greatest number of its bytes.
    pub offset: f64,
    pub cell_bytes: u32,
}

/// An element, such as a field and its value. A string has one row with one cell. See [`Row`].
#[napi(object)]
pub struct ValueRow {
    #[napi(ts_type = "Array<[selected: Buffer, wholeLength: number]>")]
    pub cells: Vec<(Buffer, f64)>,
    /// The number of further cells of a stream entry.
    pub omitted: f64,
}

/// A key with a part of its value.
#[napi(object)]
pub struct ValuePart {
    pub type_name: String,
    pub encoding: String,
    pub memory: f64,
    /// -1 without an expiry.
    pub ttl_ms: f64,
    /// The bytes of a string, or the number of elements.
    pub length: f64,
    pub rows: Vec<ValueRow>,
    pub has_more: bool,
}

impl KeyQuery {
    /// Returns `None` if the pattern needs too many steps.
    fn selects(&self, key: &[u8], matcher: Option<&mut Matcher<'_>>) -> Option<bool> {
        let is_allowed = |patterns: &Vec<Buffer>| patterns.iter().any(|pattern| allows_name(pattern, key));
        if !key.starts_with(&self.prefix) || !self.allowed.as_ref().is_none_or(is_allowed) {
            return Some(false);
        }
        matcher.map_or(Some(true), |matcher| matcher.matches(key))
    }
}

fn ttl_of(facts: KeyFacts) -> f64 {
    facts.ttl_ms.map_or(-1.0, |ms| ms as f64)
}

/// Returns the next keys of a shard that match `query`. The first cursor is 0. Throws `ERR` if the pattern needs too
/// many steps.
#[napi(catch_unwind)]
pub fn browse_keys(id: u32, cursor: f64, query: KeyQuery) -> Result<KeyBatch, Refused> {
    guarded(|| {
        let (mut names, mut numbers, mut is_too_slow) = (Vec::new(), Vec::new(), false);
        let mut matcher = query.pattern.as_deref().map(Matcher::new);
        let visit = |key: &[u8], facts: KeyFacts| {
            let Some(kind) = query.types.iter().position(|name| name == facts.type_name) else {
                return;
            };
            let is_selected = if is_too_slow {
                None
            } else {
                query.selects(key, matcher.as_mut())
            };
            is_too_slow = is_selected.is_none();
            if is_selected == Some(true) {
                names.extend_from_slice(&key[..key.len().min(query.name_bytes_max as usize)]);
                numbers.extend([key.len() as f64, kind as f64, facts.memory as f64, ttl_of(facts)]);
            }
        };
        let (database, position) = (query.database % DATABASES, (cursor as u64) << POSITION_SHIFT);
        let found = find(id)?;
        let next = found
            .keyspace
            .browse_keys(database, position, query.count as usize, visit);
        if is_too_slow {
            return Err(Refused::new("ERR", glob::TOO_SLOW.to_string()));
        }
        Ok(KeyBatch {
            names: names.into(),
            facts: numbers.into(),
            cursor: next.map_or(0.0, |position| (position >> POSITION_SHIFT) as f64),
            done: next.map_or(1.0, |position| position as f64 / u64::MAX as f64),
        })
    })
}

fn stream_id(text: &str) -> Option<StreamId> {
    let (ms, seq) = text.split_once('-')?;
    Some(StreamId {
        ms: ms.parse().ok()?,
        seq: seq.parse().ok()?,
    })
}

impl From<Row> for ValueRow {
    fn from(row: Row) -> ValueRow {
        let cell = |(bytes, length): (Vec<u8>, usize)| (bytes.into(), length as f64);
        ValueRow {
            cells: row.cells.into_iter().map(cell).collect(),
            omitted: row.omitted as f64,
        }
    }
}

/// Returns `null` if the shard does not have the key.
#[napi(catch_unwind)]
pub fn browse_value(
    id: u32,
    database: u8,
    key: Buffer,
    window: ValueWindow,
) -> Result<Option<ValuePart>, Refused> {
    let window = Window {
        from_id: stream_id(&window.from_id).unwrap_or(StreamId::MAX),
        skip: window.skip as usize,
        rows: window.rows as usize,
        offset: window.offset as usize,
        cell_bytes: window.cell_bytes as usize,
    };
    guarded(|| {
        let part = find(id)?
            .keyspace
            .browse_value(database % DATABASES, &key, &window);
        Ok(part.map(|part| ValuePart {
            type_name: part.facts.type_name.into(),
            encoding: part.encoding.into(),
            memory: part.facts.memory as f64,
            ttl_ms: ttl_of(part.facts),
            length: part.length as f64,
            rows: part.rows.into_iter().map(ValueRow::from).collect(),
            has_more: part.has_more,
        }))
    })
}
