//! Reads the value of a key, element by element.

use super::array::ArrayBody;
use super::emit;
use super::module::ModuleBody;
use super::stream::StreamBody;
use crate::rdb::blob::{Entries, Fault, Intset, Listpack, Ziplist, Zipmap};
use crate::rdb::cursor::{Cursor, Parsed, Stop, Text, bad_at};
use crate::rdb::event::{Event, Sink, StreamId};
use crate::rdb::format::{self, Magic};
use crate::rdb::{Feature, RdbError};
use crate::value::Element;
use crate::value::zset::parse_score;

/// Container types of quicklist nodes.
const NODE_PLAIN: u64 = 1;
const NODE_PACKED: u64 = 2;

#[derive(Debug)]
enum Stage {
    Start,
    /// Number of remaining elements or nodes. For a string that is skipped: number of remaining bytes.
    Items(u64),
    /// An error after elements that have been emitted. It is returned by the next step.
    Failed(RdbError),
    /// `left` fields remain. Their expiries are relative to `base`.
    ExpiringFields {
        base: u64,
        left: u64,
    },
    Stream(Box<StreamBody>),
    Module(ModuleBody),
    Array(ArrayBody),
}

/// The parser of a value.
#[derive(Debug)]
pub struct ValueBody {
    rdb_type: u8,
    magic: Magic,
    stage: Stage,
}

impl ValueBody {
    /// Starts at the first byte of a value. The type must be readable.
    #[inline]
    pub fn new(rdb_type: u8, magic: Magic) -> Self {
        let stage = match rdb_type {
            format::STREAM | format::STREAM_2 | format::STREAM_3 | format::STREAM_4 | format::STREAM_5 => {
                Stage::Stream(Box::new(StreamBody::new(rdb_type)))
            }
            format::MODULE_2 => Stage::Module(ModuleBody::begin()),
            format::ARRAY => Stage::Array(ArrayBody::default()),
            _ => Stage::Start,
        };
        ValueBody {
            rdb_type,
            magic,
            stage,
        }
    }

    pub fn rdb_type(&self) -> u8 {
        self.rdb_type
    }

    /// Returns why a keyspace cannot store the value, or `None` if it can. Call it at the end of the value.
    #[inline]
    pub fn unsupported(&self) -> Option<Feature> {
        match &self.stage {
            Stage::Stream(body) => body.unsupported(),
            Stage::Module(_) => Some(Feature::Module),
            Stage::Array(_) => Some(Feature::Array),
            _ => None,
        }
    }

    /// Reads the next record. Returns true at the end of the value.
    pub fn step<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<bool> {
        match &mut self.stage {
            Stage::Start => self.start(cursor, sink),
            Stage::Items(left) => match read_items(self.rdb_type, left, cursor, sink) {
                Err(fault) => {
                    self.stage = Stage::Failed(fault);
                    Ok(false)
                }
                Ok(parsed) => parsed,
            },
            Stage::Failed(fault) => Err(Stop::Bad(fault.clone())),
            Stage::ExpiringFields { base, left } => {
                read_expiring_field(*base, self.magic, cursor, sink)?;
                *left -= 1;
                Ok(*left == 0)
            }
            Stage::Stream(body) => body.step(cursor, sink),
            Stage::Module(body) => body.step(cursor, sink),
            Stage::Array(body) => body.step(cursor, sink),
        }
    }

    /// Finds the end of the value without decompressing its strings. Returns true if the cursor is there.
    pub fn skip(&mut self, cursor: &mut Cursor<'_>) -> Parsed<bool> {
        if self.rdb_type != format::STRING {
            return self.step(cursor, &mut Skip);
        }
        if let Stage::Start = self.stage {
            self.stage = Stage::Items(cursor.text_head()?);
        }
        let Stage::Items(left) = &mut self.stage else {
            return Ok(true);
        };
        *left -= cursor.skip_up_to(*left);
        match (*left, cursor.read()) {
            (0, _) => Ok(true),
            (_, 0) => Err(Stop::Need(1)),
            _ => Ok(false),
        }
    }

    fn start<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<bool> {
        match self.rdb_type {
            format::STRING => {
                let from = cursor.offset();
                let text = cursor.text()?;
                emit(sink, from, Event::String(text.element()))?;
                Ok(true)
            }
            format::LIST | format::SET | format::ZSET | format::HASH | format::ZSET_2 => {
                self.count(cursor, sink)
            }
            format::LIST_QUICKLIST | format::LIST_QUICKLIST_2 => self.count(cursor, sink),
            format::HASH_METADATA | format::HASH_METADATA_PRE_GA => {
                let base = if self.rdb_type == format::HASH_METADATA {
                    read_expiry_base(cursor)?
                } else {
                    1
                };
                let left = cursor.length()?;
                self.stage = Stage::ExpiringFields { base, left };
                Ok(left == 0)
            }
            _ => {
                if self.rdb_type == format::HASH_LISTPACK_EX {
                    read_expiry_base(cursor)?;
                }
                read_blob(self.rdb_type, cursor, sink)?;
                Ok(true)
            }
        }
    }

    fn count<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<bool> {
        let left = cursor.length()?;
        sink.count(left, cursor.left());
        self.stage = Stage::Items(left);
        Ok(left == 0)
    }
}

/// Passes the next part of a value to a sink that wants it unparsed. Returns true at the end of the value.
pub(super) fn pass_value<S: Sink + ?Sized>(
    body: &mut ValueBody,
    passed: &mut usize,
    cursor: &mut Cursor<'_>,
    sink: &mut S,
) -> Parsed<bool> {
    let from = cursor.offset();
    let skipped = body.skip(cursor);
    // All bytes of an incomplete record belong to the value. In a damaged record, the sink finds the first defect.
    let (bytes, next) = match skipped {
        Ok(_) => (cursor.consumed(), 0),
        Err(_) => (cursor.arrived(), cursor.arrived().len()),
    };
    sink.unparsed(from + *passed as u64, &bytes[*passed..]);
    *passed = next;
    skipped
}

/// Accepts values without their content.
struct Skip;

impl Sink for Skip {
    fn event(&mut self, _event: Event<'_>) -> Result<(), String> {
        Ok(())
    }

    fn wants_unparsed(&mut self) -> bool {
        true
    }

    fn pack(&mut self, _rdb_type: u8, _blob: &[u8]) -> bool {
        true
    }

    fn stream_node(&mut self, _master: StreamId, _blob: &[u8]) -> bool {
        true
    }
}

/// Reads a string. If the sink wants no content, a compressed string stays compressed.
#[inline]
pub(super) fn read_text<'a, S: Sink + ?Sized>(cursor: &mut Cursor<'a>, sink: &mut S) -> Parsed<Text<'a>> {
    if sink.wants_unparsed() {
        cursor.stored_text()
    } else {
        cursor.text()
    }
}

/// Reads all complete elements. Returns true after the last one. An error after other elements is returned
/// separately, so that the caller counts them first.
fn read_items<S: Sink + ?Sized>(
    rdb_type: u8,
    left: &mut u64,
    cursor: &mut Cursor<'_>,
    sink: &mut S,
) -> Result<Parsed<bool>, RdbError> {
    let mut mark = cursor.read();
    loop {
        match read_item(rdb_type, cursor, sink) {
            Ok(()) => *left -= 1,
            Err(stop) if mark == 0 => return Ok(Err(stop)),
            Err(stop) => {
                cursor.rewind(mark);
                return match stop {
                    Stop::Need(_) => Ok(Ok(false)),
                    Stop::Bad(fault) => Err(fault),
                };
            }
        }
        if *left == 0 {
            return Ok(Ok(true));
        }
        mark = cursor.read();
    }
}

#[inline]
fn read_item<S: Sink + ?Sized>(rdb_type: u8, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
    let from = cursor.offset();
    match rdb_type {
        format::LIST | format::SET => {
            let text = read_text(cursor, sink)?;
            emit(sink, from, Event::Element(text.element()))
        }
        format::HASH => {
            let (field, value) = (read_text(cursor, sink)?, read_text(cursor, sink)?);
            emit(sink, from, Event::Pair(field.element(), value.element()))
        }
        format::ZSET => {
            let (member, score) = (read_text(cursor, sink)?, read_text_score(cursor)?);
            emit(sink, from, Event::Scored(member.element(), score))
        }
        format::ZSET_2 => {
            let (member, score) = (read_text(cursor, sink)?, cursor.f64()?);
            if score.is_nan() {
                return bad_at(from, "score is not a number");
            }
            emit(sink, from, Event::Scored(member.element(), score))
        }
        format::LIST_QUICKLIST_2 => read_node(cursor, sink),
        _ => read_blob(rdb_type, cursor, sink),
    }
}

/// Reads a quicklist node.
fn read_node<S: Sink + ?Sized>(cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
    let from = cursor.offset();
    match cursor.length()? {
        NODE_PLAIN => {
            let text = read_text(cursor, sink)?;
            if text.size() == 0 {
                return bad_at(from, "list node without bytes");
            }
            emit(sink, from, Event::Element(text.element()))
        }
        NODE_PACKED => read_blob(format::LIST_QUICKLIST_2, cursor, sink),
        other => bad_at(from, format!("unknown kind {other} of a list node")),
    }
}

/// Reads a score in decimal, after its length.
fn read_text_score(cursor: &mut Cursor<'_>) -> Parsed<f64> {
    let from = cursor.offset();
    match cursor.u8()? {
        253 => bad_at(from, "score is not a number"),
        254 => Ok(f64::INFINITY),
        255 => Ok(f64::NEG_INFINITY),
        length => match parse_score(cursor.take(usize::from(length))?) {
            Some(score) => Ok(score),
            None => bad_at(from, "score is not a number"),
        },
    }
}

fn score_of(element: Element<'_>, at: usize) -> Result<f64, Fault> {
    match element {
        Element::Int(n) => Ok(n as f64),
        Element::Bytes(text) => match parse_score(text) {
            Some(score) => Ok(score),
            None => Fault::new(at, "score is not a number"),
        },
    }
}

/// Reads the base for the expiries of a hash.
fn read_expiry_base(cursor: &mut Cursor<'_>) -> Parsed<u64> {
    let from = cursor.offset();
    let least = cursor.u64()?;
    if least > format::FIELD_EXPIRY_MAX + 1 {
        return bad_at(from, format!("least field expiry {least} is out of range"));
    }
    Ok(least)
}

/// Reads a field with its expiry. 0 means no expiry, and other values are relative to `base - 1`. In Valkey
/// files the expiry is absolute, and -1 means none.
fn read_expiring_field<S: Sink + ?Sized>(
    base: u64,
    magic: Magic,
    cursor: &mut Cursor<'_>,
    sink: &mut S,
) -> Parsed<()> {
    let from = cursor.offset();
    let relative = if magic == Magic::Redis {
        cursor.length()?
    } else {
        0
    };
    let (field, value) = (read_text(cursor, sink)?, read_text(cursor, sink)?);
    let expiry = match magic {
        Magic::Redis if relative == 0 => Some(0),
        Magic::Redis => base.checked_add(relative - 1),
        Magic::Valkey => match cursor.i64()? {
            -1 => Some(0),
            ms => u64::try_from(ms).ok(),
        },
    };
    let Some(expire_at_ms) = expiry.filter(|ms| *ms <= format::FIELD_EXPIRY_MAX) else {
        return bad_at(from, "field expiry is out of range");
    };
    let (field, value) = (field.element(), value.element());
    emit(
        sink,
        from,
        Event::ExpiringPair {
            field,
            value,
            expire_at_ms,
        },
    )
}

/// Reads a listpack, ziplist, intset or zipmap, which is stored as a string.
fn read_blob<S: Sink + ?Sized>(rdb_type: u8, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
    let from = cursor.offset();
    let text = read_text(cursor, sink)?;
    let text = text.to_bytes();
    if sink.pack(rdb_type, &text) {
        return Ok(());
    }
    let (name, result) = match rdb_type {
        format::LIST_ZIPLIST | format::ZSET_ZIPLIST | format::HASH_ZIPLIST | format::LIST_QUICKLIST => (
            "ziplist",
            Ziplist::new(&text).and_then(|list| emit_entries(rdb_type, list, sink)),
        ),
        format::SET_INTSET => (
            "intset",
            Intset::new(&text).and_then(|set| emit_entries(rdb_type, set, sink)),
        ),
        format::HASH_ZIPMAP => (
            "zipmap",
            Zipmap::new(&text).and_then(|map| emit_entries(rdb_type, map, sink)),
        ),
        _ => (
            "listpack",
            Listpack::new(&text).and_then(|list| emit_entries(rdb_type, list, sink)),
        ),
    };
    result.or_else(|fault| bad_at(from, format!("{name}: {} (at {})", fault.reason, fault.at)))
}

/// Emits the elements of a collection.
fn emit_entries<'a, S: Sink + ?Sized>(
    rdb_type: u8,
    mut entries: impl Entries<'a>,
    sink: &mut S,
) -> Result<(), Fault> {
    let mut last_expiry = 0;
    while let Some(first) = entries.next_entry()? {
        let event = match rdb_type {
            format::HASH_ZIPMAP | format::HASH_ZIPLIST | format::HASH_LISTPACK => {
                Event::Pair(first, partner(&mut entries)?)
            }
            format::ZSET_ZIPLIST | format::ZSET_LISTPACK => {
                Event::Scored(first, score_of(partner(&mut entries)?, entries.at())?)
            }
            format::HASH_LISTPACK_EX | format::HASH_LISTPACK_EX_PRE_GA => {
                let value = partner(&mut entries)?;
                let expire_at_ms = expiry_of(partner(&mut entries)?, &mut last_expiry, entries.at())?;
                Event::ExpiringPair {
                    field: first,
                    value,
                    expire_at_ms,
                }
            }
            _ => Event::Element(first),
        };
        sink.event(event)
            .or_else(|reason| Fault::new(entries.at(), reason))?;
    }
    Ok(())
}

/// Returns the next entry, which must exist because entries form pairs or triples.
fn partner<'a>(entries: &mut impl Entries<'a>) -> Result<Element<'a>, Fault> {
    match entries.next_entry()? {
        Some(entry) => Ok(entry),
        None => Fault::new(entries.at(), "last field or member has no value"),
    }
}

/// Checks an expiry in a listpack. Expiries must be ascending, with 0 (none) at the end.
fn expiry_of(element: Element<'_>, last: &mut u64, at: usize) -> Result<u64, Fault> {
    let expiry = match element {
        Element::Int(n) => u64::try_from(n).ok().filter(|ms| *ms <= format::FIELD_EXPIRY_MAX),
        Element::Bytes(_) => None,
    };
    let Some(expiry) = expiry else {
        return Fault::new(at, "field expiry is out of range");
    };
    let rank = if expiry == 0 { u64::MAX } else { expiry };
    if rank < *last {
        return Fault::new(at, "field expiries are not ascending");
    }
    *last = rank;
    Ok(expiry)
}
