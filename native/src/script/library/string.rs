//! Replacements for the functions of `string` that can take long.

use super::pattern::Matcher;
use super::{Functions, return_string};
use crate::script::lua::{BOUND, DELEGATE, Error, Lua, REGISTRY, Result, Value, fail};
use std::ops::Range;

pub const FUNCTIONS: Functions = &[
    ("byte", byte),
    ("dump", |_| fail("unable to dump given function")),
    ("find", |lua| search(lua, true)),
    ("format", charge_arguments),
    ("gfind", gmatch),
    ("gmatch", gmatch),
    ("gsub", gsub),
    ("lower", charge_arguments),
    ("match", |lua| search(lua, false)),
    ("rep", rep),
    ("reverse", charge_arguments),
    ("sub", sub),
    ("upper", charge_arguments),
];

/// Code that reads a table with its metamethods, which can raise errors. The registry maps it to its function.
pub const INDEX: &[u8] = b"local table, key = ... return table[key]";

/// Counts a step for each byte of the arguments, and continues with the function of Lua.
pub fn charge_arguments(lua: Lua<'_>) -> Result<i32> {
    for index in 1..=lua.top() {
        if let Value::String(bytes) = lua.value(index) {
            lua.charge(bytes.len())?;
        }
    }
    Ok(DELEGATE)
}

fn rep(lua: Lua<'_>) -> Result<i32> {
    let (text, count) = (lua.string(1)?, lua.number(2)? as usize);
    let (length, mut out) = (text.len().saturating_mul(count), Vec::new());
    lua.charge(length)?;
    lua.grow(&mut out, length)?;
    out.extend_from_slice(&text[..text.len().min(length)]);
    while out.len() < length {
        out.extend_from_within(..out.len().min(length - out.len()));
    }
    return_string(lua, out)
}

/// Converts a position that counts from the end if it is negative. The first byte has the position 1.
fn absolute(position: i64, text: &[u8]) -> usize {
    let from_start = if position < 0 {
        position + text.len() as i64 + 1
    } else {
        position
    };
    from_start.max(0) as usize
}

fn byte(lua: Lua<'_>) -> Result<i32> {
    let (text, first) = (lua.string(1)?, lua.integer_or(2, 1)?);
    let last = absolute(lua.integer_or(3, first)?, text).min(text.len());
    lua.charge(last.saturating_sub(absolute(first, text)))
        .map(|()| DELEGATE)
}

fn sub(lua: Lua<'_>) -> Result<i32> {
    let text = lua.string(1)?;
    let start = absolute(lua.number(2)? as i64, text).saturating_sub(1);
    let end = absolute(lua.integer_or(3, -1)?, text).min(text.len());
    return_string(lua, text.get(start..end).unwrap_or_default())
}

/// `find`, which also returns the position, and `match`.
fn search(lua: Lua<'_>, is_find: bool) -> Result<i32> {
    let (text, pattern) = (lua.string(1)?, lua.string(2)?);
    let from = absolute(lua.integer_or(3, 1)?, text)
        .saturating_sub(1)
        .min(text.len());
    let mut matcher = Matcher::new(lua, text, pattern)?;
    let is_plain = || lua.value(4).is_true() || !pattern.iter().any(|byte| b"^$*+?.([%-".contains(byte));
    let found = if is_find && is_plain() {
        let offset = memchr::memmem::find(&text[from..], pattern);
        lua.charge_bytes(offset.unwrap_or(text.len() - from))?;
        offset.map(|offset| from + offset..from + offset + pattern.len())
    } else {
        let is_anchored = matcher.strip_anchor();
        matcher.find(from, is_anchored)?
    };
    let Some(found) = found else {
        lua.push_nil();
        return Ok(1);
    };
    if !is_find {
        return matcher.push_captures(&found);
    }
    lua.push_number((found.start + 1) as f64);
    lua.push_number(found.end as f64);
    Ok(2 + if matcher.captures() > 0 {
        matcher.push_captures(&found)?
    } else {
        0
    })
}

/// Returns an iterator. A table with the text, the pattern and the next offset is bound to it.
fn gmatch(lua: Lua<'_>) -> Result<i32> {
    lua.string(1).and(lua.string(2))?;
    let table = lua.push_table(3);
    for index in [1, 2] {
        lua.push_copy(index);
        lua.set_item(table, index as usize);
    }
    lua.push_closure(next_match);
    Ok(1)
}

fn next_match(lua: Lua<'_>) -> Result<i32> {
    lua.set_top(0);
    for position in 1..=3 {
        lua.get_item(BOUND, position);
    }
    let mut matcher = Matcher::new(lua, lua.string(1)?, lua.string(2)?)?;
    let Some(found) = matcher.find(lua.integer_or(3, 0)? as usize, false)? else {
        return Ok(0);
    };
    // After an empty match, the search continues one byte later, or it would find the same match for ever.
    lua.push_number(found.end.max(found.start + 1) as f64);
    lua.set_item(BOUND, 3);
    matcher.push_captures(&found)
}

fn gsub(lua: Lua<'_>) -> Result<i32> {
    let text = lua.string(1)?;
    let mut matcher = Matcher::new(lua, text, lua.string(2)?)?;
    if !matches!(
        lua.value(3),
        Value::String(_) | Value::Number(_) | Value::Table | Value::Function
    ) {
        return Err(Error::Argument(3, "string/function/table expected".into()));
    }
    let is_anchored = matcher.strip_anchor();
    let limit = lua
        .integer_or(4, i64::MAX)?
        .min(if is_anchored { 1 } else { i64::MAX });
    let (mut out, mut copied, mut from, mut count) = (Vec::new(), 0, 0, 0);
    while count < limit
        && let Some(found) = matcher.find(from, is_anchored)?
    {
        lua.append(&mut out, &text[copied..found.start])?;
        match lua.value(3) {
            Value::Table | Value::Function => {
                let replacement = look_up(lua, &matcher, &found)?;
                lua.append(&mut out, replacement.unwrap_or(&text[found.clone()]))?;
            }
            _ => expand(lua, &matcher, &found, &mut out)?,
        }
        lua.set_top(3);
        (copied, from, count) = (found.end, found.end.max(found.start + 1), count + 1);
    }
    lua.append(&mut out, &text[copied..])?;
    lua.push_string(out);
    lua.push_number(count as f64);
    Ok(2)
}

/// Returns the replacement from the table or the function of `gsub`, or `None` to keep the match.
fn look_up<'a>(lua: Lua<'a>, matcher: &Matcher<'_>, found: &Range<usize>) -> Result<Option<&'a [u8]>> {
    let is_table = lua.value(3) == Value::Table;
    if is_table {
        lua.get_field(REGISTRY, INDEX);
    }
    lua.push_copy(3);
    lua.call(matcher.push_captures(found)? + i32::from(is_table), 1)?;
    if !lua.value(-1).is_true() {
        return Ok(None);
    }
    lua.string(-1)
        .map(Some)
        .or_else(|_| fail(format!("invalid replacement value (a {})", lua.type_name(-1))))
}

/// Appends the replacement string of `gsub`, with captures for `%0` to `%9`.
fn expand(lua: Lua<'_>, matcher: &Matcher<'_>, found: &Range<usize>, out: &mut Vec<u8>) -> Result<()> {
    let mut rest = lua.string(3)?;
    lua.charge(rest.len())?;
    while let Some(at) = memchr::memchr(b'%', rest) {
        lua.append(out, &rest[..at])?;
        match rest.get(at + 1).copied().unwrap_or(0) {
            b'0' => lua.append(out, &lua.string(1)?[found.clone()])?,
            digit @ b'1'..=b'9' => {
                matcher.push_capture(usize::from(digit - b'1'), found)?;
                lua.append(out, lua.string(-1)?)?;
                lua.pop();
            }
            other => lua.append(out, &[other])?,
        }
        rest = rest.get(at + 2..).unwrap_or_default();
    }
    lua.append(out, rest)
}
