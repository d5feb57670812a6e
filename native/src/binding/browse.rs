//! Reads for the console. `src/native/addon-browse.ts` describes the functions.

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
    pub pattern: Option<Buffer>,
    pub allowed: Option<Vec<Buffer>>,
    pub types: Vec<String>,
    pub count: u32,
    pub name_bytes_max: u32,
}

/// Some keys with their facts.
#[napi(object)]
pub struct KeyBatch {
    pub names: Buffer,
    pub facts: Float64Array,
    pub cursor: f64,
    pub done: f64,
}

/// See [`Window`].
#[napi(object)]
pub struct ValueWindow {
    pub from_id: String,
    pub skip: f64,
    pub rows: u32,
    pub offset: f64,
    pub cell_bytes: u32,
}

/// See [`Row`].
#[napi(object)]
pub struct ValueRow {
    pub cells: Vec<(Buffer, f64)>,
    pub omitted: f64,
}

/// A key with a part of its value.
#[napi(object)]
pub struct ValuePart {
    pub type_name: String,
    pub encoding: String,
    pub memory: f64,
    pub ttl_ms: f64,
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

/// Returns the next keys of a shard that match `query`.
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

/// Returns a part of the value of a key, or `None` if the shard does not have the key.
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
