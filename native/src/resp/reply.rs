//! Replies.

use super::line::{Cursor, Step, malformed, push_bulk, push_header};
use super::{Malformed, Progress, REPLY_DEPTH_MAX};
use crate::number::float;
use crate::number::format_double;
use crate::reply::Reply;
use crate::status::Status;
use crate::value::STRING_BYTES_MAX;

/// The encoding of replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// For clients without `HELLO 3`.
    Resp2,
    /// For clients after `HELLO 3`.
    Resp3,
    /// RESP3, but without loss of types. The null array is `*-1`. Pairs are a push (`>`) with two items for
    /// each pair, pairs by key an attribute (`|`). [`decode_reply`] reads this encoding.
    Lossless,
}

/// The status replies of commands.
const SIMPLE_TEXTS: [&str; 11] = [
    "OK",
    "PONG",
    "QUEUED",
    "none",
    "string",
    "hash",
    "list",
    "set",
    "zset",
    "stream",
    "Background saving started",
];
const TOO_BIG: &str = "too big line";

/// Appends an encoded reply.
pub fn encode_reply(reply: &Reply, protocol: Protocol, out: &mut Vec<u8>) {
    let all =
        |items: &[Reply], out: &mut Vec<u8>| items.iter().for_each(|item| encode_reply(item, protocol, out));
    match reply {
        Reply::Simple(text) => push_line(out, b'+', text.as_bytes()),
        Reply::Line(text) => push_line(out, b'+', text.as_bytes()),
        Reply::Bool(value) if protocol == Protocol::Resp2 => push_header(out, b':', i64::from(*value)),
        Reply::Bool(value) => push_line(out, b'#', if *value { b"t" } else { b"f" }),
        Reply::Error(status) => push_line(out, b'-', &single_line(&status.text())),
        Reply::Bulk(bytes) => push_bulk(out, bytes),
        Reply::Int(n) => push_header(out, b':', *n),
        Reply::Double(value) => match protocol {
            Protocol::Resp2 => push_bulk(out, format_double(*value).as_bytes()),
            _ => push_line(out, b',', format_double(*value).as_bytes()),
        },
        Reply::Decimal(text) => match protocol {
            Protocol::Resp2 => push_bulk(out, text.as_bytes()),
            _ => push_line(out, b',', text.as_bytes()),
        },
        Reply::Null => out.extend_from_slice(if protocol == Protocol::Resp2 {
            b"$-1\r\n"
        } else {
            b"_\r\n"
        }),
        Reply::NullArray => out.extend_from_slice(if protocol == Protocol::Resp3 {
            b"_\r\n"
        } else {
            b"*-1\r\n"
        }),
        Reply::Array(items) => {
            push_header(out, b'*', items.len() as i64);
            all(items, out);
        }
        Reply::Set(items) => {
            push_header(
                out,
                if protocol == Protocol::Resp2 { b'*' } else { b'~' },
                items.len() as i64,
            );
            all(items, out);
        }
        Reply::Map(pairs) => match protocol {
            Protocol::Resp2 => encode_flat(b'*', 2, pairs, protocol, out),
            _ => encode_flat(b'%', 1, pairs, protocol, out),
        },
        Reply::Pairs(pairs) => match protocol {
            Protocol::Resp2 => encode_flat(b'*', 2, pairs, protocol, out),
            Protocol::Lossless => encode_flat(b'>', 2, pairs, protocol, out),
            Protocol::Resp3 => encode_nested(pairs, protocol, out),
        },
        Reply::ByKey(pairs) => match protocol {
            Protocol::Resp2 => encode_nested(pairs, protocol, out),
            Protocol::Lossless => encode_flat(b'|', 1, pairs, protocol, out),
            Protocol::Resp3 => encode_flat(b'%', 1, pairs, protocol, out),
        },
    }
}

fn encode_nested(pairs: &[(Reply, Reply)], protocol: Protocol, out: &mut Vec<u8>) {
    push_header(out, b'*', pairs.len() as i64);
    for pair in pairs {
        encode_flat(b'*', 2, std::slice::from_ref(pair), protocol, out);
    }
}

fn encode_flat(kind: u8, per_pair: usize, pairs: &[(Reply, Reply)], protocol: Protocol, out: &mut Vec<u8>) {
    push_header(out, kind, (pairs.len() * per_pair) as i64);
    for (first, second) in pairs {
        encode_reply(first, protocol, out);
        encode_reply(second, protocol, out);
    }
}

fn push_line(out: &mut Vec<u8>, kind: u8, text: &[u8]) {
    out.push(kind);
    out.extend_from_slice(text);
    out.extend_from_slice(b"\r\n");
}

/// Replaces line breaks, which may come from arguments that the error quotes.
fn single_line(text: &str) -> Vec<u8> {
    text.bytes()
        .map(|byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte })
        .collect()
}

/// Parses the reply at the start of `bytes`, which must have the encoding [`Protocol::Lossless`].
///
/// # Errors
/// [`Malformed`] if the data is invalid, whatever follows.
pub fn decode_reply(bytes: &[u8]) -> Result<Progress<Reply>, Malformed> {
    let mut cursor = Cursor { bytes, at: 0 };
    let reply = reply(&mut cursor, 0);
    cursor.finish(reply)
}

/// A reply without its elements. Strings are borrowed, so that the caller copies them only once.
pub enum Item<'a> {
    /// A reply of one line. A double is a [`Reply::Decimal`] whose digits are not checked yet.
    Scalar(Reply),
    /// A bulk string. A verbatim string keeps the prefix with its format.
    Bulk(&'a [u8]),
    /// The type byte of an aggregate, and the number of replies that follow. A pair counts as two.
    Aggregate(u8, usize),
}

/// Reads the next item of a reply, inside of `depth` aggregates.
///
/// # Errors
/// If the item is incomplete or invalid.
pub fn read_item<'a>(cursor: &mut Cursor<'a>, depth: usize) -> Step<Item<'a>> {
    if depth > REPLY_DEPTH_MAX {
        return Err(malformed("too deeply nested"));
    }
    let scalar = match cursor.kind()? {
        b'+' => simple(line(cursor)?),
        b'-' => Reply::Error(Status::Owned(text(line(cursor)?))),
        b':' => Reply::Int(cursor.integer(i64::MIN..=i64::MAX, TOO_BIG, "invalid integer")?),
        b',' => Reply::Decimal(text(line(cursor)?)),
        b'#' => match line(cursor)? {
            line @ (b"t" | b"f") => Reply::Bool(line == b"t"),
            _ => return Err(malformed("invalid boolean")),
        },
        b'_' if line(cursor)?.is_empty() => Reply::Null,
        b'_' => return Err(malformed("invalid null")),
        // The `DUMP` of a large collection can exceed the limit for strings.
        b'$' | b'=' => match cursor.integer(-1..=i64::MAX, TOO_BIG, "invalid bulk length")? {
            -1 => Reply::Null,
            length => return cursor.bulk(length as usize).map(Item::Bulk),
        },
        kind @ (b'*' | b'~' | b'%' | b'>' | b'|') => match (kind, read_count(cursor)?) {
            (_, None) => Reply::NullArray,
            (b'%' | b'|', Some(count)) => return Ok(Item::Aggregate(kind, 2 * count)),
            (b'>', Some(count)) if count % 2 == 1 => return Err(malformed("odd number of replies in pairs")),
            (_, Some(count)) => return Ok(Item::Aggregate(kind, count)),
        },
        other => return Err(malformed(&format!("unknown type of reply: byte {other}"))),
    };
    Ok(Item::Scalar(scalar))
}

/// Reads the header of an aggregate of any type. Returns its length, or `None` for the null array.
///
/// # Errors
/// If the header is incomplete or invalid.
pub fn read_count(cursor: &mut Cursor<'_>) -> Step<Option<usize>> {
    let min = if cursor.kind()? == b'*' { -1 } else { 0 };
    let count = cursor.integer(min..=u32::MAX.into(), TOO_BIG, "invalid aggregate length")?;
    Ok(usize::try_from(count).ok())
}

fn reply(cursor: &mut Cursor<'_>, depth: usize) -> Step<Reply> {
    match read_item(cursor, depth)? {
        Item::Scalar(Reply::Decimal(digits)) => double(digits),
        Item::Scalar(reply) => Ok(reply),
        Item::Bulk(bytes) => Ok(Reply::bulk(bytes)),
        Item::Aggregate(kind, count) => aggregate(cursor, kind, count, depth),
    }
}

fn line<'a>(cursor: &mut Cursor<'a>) -> Step<&'a [u8]> {
    cursor.line(STRING_BYTES_MAX, TOO_BIG)
}

/// A double. If [`format_double`] returns other digits, the reply keeps the original ones.
fn double(digits: String) -> Step<Reply> {
    match float(digits.as_bytes()) {
        Ok(value) if format_double(value).as_bytes() == digits.as_bytes() => Ok(Reply::Double(value)),
        Ok(_) => Ok(Reply::Decimal(digits)),
        Err(_) => Err(malformed("invalid double")),
    }
}

fn text(line: &[u8]) -> String {
    String::from_utf8_lossy(line).into_owned()
}

fn simple(line: &[u8]) -> Reply {
    match SIMPLE_TEXTS.into_iter().find(|text| text.as_bytes() == line) {
        Some(known) => Reply::Simple(known),
        None => Reply::Line(text(line)),
    }
}

fn aggregate(cursor: &mut Cursor<'_>, kind: u8, count: usize, depth: usize) -> Step<Reply> {
    // An element has at least three bytes, which limits the number of elements in the received data.
    let mut items = Vec::with_capacity(count.min((cursor.bytes.len() - cursor.at) / 3));
    for _ in 0..count {
        items.push(reply(cursor, depth + 1)?);
    }
    Ok(match kind {
        b'*' => Reply::Array(items),
        b'~' => Reply::Set(items),
        b'%' => Reply::Map(pairs(items)),
        b'|' => Reply::ByKey(pairs(items)),
        _ => Reply::Pairs(pairs(items)),
    })
}

fn pairs(items: Vec<Reply>) -> Vec<(Reply, Reply)> {
    let mut items = items.into_iter();
    std::iter::from_fn(|| items.next().zip(items.next())).collect()
}
