//! Reads the sparse arrays of Redis 8.8: a header, and then each element with its index and a tag for its encoding.

use super::emit;
use super::value::read_text;
use crate::rdb::cursor::{Cursor, Parsed, Text, bad_at};
use crate::rdb::event::{Event, Sink};
use std::borrow::Cow;

const TAG_STRING: u64 = 0;
const TAG_INT: u64 = 1;
const TAG_DOUBLE: u64 = 2;
const TAG_SHORT_STRING: u64 = 3;

/// The parser of an array.
#[derive(Debug, Default)]
pub struct ArrayBody {
    /// Number of remaining elements, or `None` before the header.
    left: Option<u64>,
}

impl ArrayBody {
    /// Reads the header or the next element. Returns true at the end of the array.
    pub fn step<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<bool> {
        let left = match self.left {
            None => read_head(cursor, sink)?,
            Some(left) => read_element(cursor, sink).map(|()| left - 1)?,
        };
        self.left = Some(left);
        Ok(left == 0)
    }
}

/// Returns the declared number of elements.
fn read_head<S: Sink + ?Sized>(cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<u64> {
    let from = cursor.offset();
    let elements = cursor.length()?;
    let insert_index = match cursor.length()? {
        0 => None,
        1 => Some(cursor.length()?),
        other => return bad_at(from, format!("unknown flag {other} of an array")),
    };
    emit(sink, from, Event::ArrayHead { insert_index })?;
    Ok(elements)
}

fn read_element<S: Sink + ?Sized>(cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
    let from = cursor.offset();
    let index = cursor.length()?;
    let text = match cursor.length()? {
        TAG_STRING | TAG_SHORT_STRING => read_text(cursor, sink)?,
        TAG_INT => Text::Int(cursor.i64()?),
        TAG_DOUBLE => Text::Bytes(Cow::Owned(format!("{:?}", cursor.f64()?).into_bytes())),
        other => return bad_at(from, format!("unknown tag {other} of an array element")),
    };
    emit(sink, from, Event::Indexed(index, text.element()))
}
