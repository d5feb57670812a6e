//! The parser of requests for JavaScript, which buffers the input: see `src/resp/codec/request-parser.ts`.

use crate::resp::{Cursor, Limits, RequestParser, Stop};
use napi::bindgen_prelude::Float64ArraySlice;
use napi_derive::napi;

/// As in Redis, a client may send a negative number of arguments for an empty request.
const COUNT_MIN: i64 = -9_999_999_999;

/// Continues to parse an array of bulk strings at position `at`. Returns the reason if it is invalid, or exceeds a limit.
///
/// `limits` has the fields of [`Limits`] after `count_min`, in their order.
///
/// `scan` begins with the parser's state, which the call updates: the number of missing arguments, the bytes of the
/// request so far, and the length of the next argument or -1. The results follow: the position after the parsed input,
/// the bytes that the next call needs from there, the number of new arguments, and the start and end of each one.
#[napi(catch_unwind)]
pub fn scan_request(bytes: &[u8], at: f64, limits: &[f64], mut scan: Float64ArraySlice) -> Option<String> {
    let limits = Limits {
        count_min: COUNT_MIN,
        bulk_bytes_max: limits[0] as i64,
        request_bytes_max: limits[1] as usize,
        anonymous_count_max: limits[2] as i64,
        anonymous_bulk_bytes_max: limits[3] as i64,
    };
    // SAFETY: no JavaScript runs during this call, and `scan` shares its memory with no other argument.
    let (head, bounds) = unsafe { scan.as_mut() }.split_at_mut(6);
    let (bounds, mut count) = (bounds.as_chunks_mut::<2>().0, 0);
    let mut parser = RequestParser {
        missing: head[0] as usize,
        request_bytes: head[1] as usize,
        bulk_bytes: (head[2] >= 0.0).then_some(head[2] as usize),
    };
    let at = at as usize;
    let mut cursor = Cursor { bytes, at };
    let step = parser.read(&mut cursor, &limits, bounds.len(), |start, arg| {
        bounds[count] = [start as f64, (start + arg.len()) as f64];
        count += 1;
    });
    let min_bytes = match step {
        Ok(()) => 1,
        Err(Stop::NeedMore(bytes)) => bytes,
        Err(Stop::Malformed(reason)) => return Some(reason),
    };
    head[0] = parser.missing as f64;
    head[1] = parser.request_bytes as f64;
    head[2] = parser.bulk_bytes.map_or(-1.0, |length| length as f64);
    head[3..].copy_from_slice(&[cursor.at as f64, min_bytes as f64, count as f64]);
    None
}
