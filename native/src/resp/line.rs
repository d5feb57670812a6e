//! Lines, lengths and bulk strings, the elements of RESP.

use super::{Malformed, Progress};
use crate::heap;
use crate::number::int;
use std::fmt::NumBuffer;
use std::ops::RangeInclusive;

/// Maximum length of a line with a number, as in Redis.
const NUMBER_LINE_BYTES_MAX: usize = 64 * 1024;

/// Why a parser step has no result.
#[derive(Debug, PartialEq, Eq)]
pub enum Stop {
    /// The step needs at least this many bytes from the cursor on.
    NeedMore(usize),
    /// The data is invalid for this reason, whatever follows.
    Malformed(String),
}

/// The result of a parser step.
pub type Step<T> = Result<T, Stop>;

#[cold]
pub(super) fn malformed(reason: &str) -> Stop {
    Stop::Malformed(reason.into())
}

/// A position in data that may be incomplete. It only moves past complete lines and bulk strings.
pub struct Cursor<'a> {
    /// The data.
    pub bytes: &'a [u8],
    /// The position of the first unread byte.
    pub at: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn finish<T>(self, step: Step<T>) -> Result<Progress<T>, Malformed> {
        match step {
            Ok(value) => Ok(Progress::Done(value, self.at)),
            Err(Stop::NeedMore(_)) => Ok(Progress::NeedMore),
            Err(Stop::Malformed(reason)) => Err(Malformed(format!("Protocol error: {reason}"))),
        }
    }

    /// Returns the type byte of the next line, without moving past it.
    #[inline]
    pub(super) fn kind(&self) -> Step<u8> {
        self.bytes.get(self.at).copied().ok_or(Stop::NeedMore(1))
    }

    /// Returns the bytes between the type byte and the next CRLF. `bytes_max` includes the type byte.
    pub(super) fn line(&mut self, bytes_max: usize, too_big: &str) -> Step<&'a [u8]> {
        let rest = &self.bytes[self.at..];
        let end = memchr::memchr(b'\r', rest.get(..=bytes_max).unwrap_or(rest));
        match rest.split_at(end.unwrap_or(rest.len())) {
            ([_, line @ ..], [b'\r', b'\n', ..]) => {
                self.at += line.len() + 3;
                Ok(line)
            }
            (_, [_, _, ..]) => Err(malformed("expected CRLF at the end of a line")),
            _ if rest.len() > bytes_max => Err(malformed(too_big)),
            _ => Err(Stop::NeedMore(rest.len() + 1)),
        }
    }

    /// Parses a line with an integer in `range`. `too_big` and `invalid` are the reasons for its errors.
    #[inline(always)]
    pub(super) fn integer(&mut self, range: RangeInclusive<i64>, too_big: &str, invalid: &str) -> Step<i64> {
        // Most lengths have one or two digits.
        let number = match self.bytes[self.at..] {
            [_, ones @ b'0'..=b'9', b'\r', b'\n', ..] => {
                self.at += 4;
                Some(i64::from(ones - b'0'))
            }
            [_, tens @ b'1'..=b'9', ones @ b'0'..=b'9', b'\r', b'\n', ..] => {
                self.at += 5;
                Some(i64::from((tens - b'0') * 10 + (ones - b'0')))
            }
            _ => int(self.line(NUMBER_LINE_BYTES_MAX, too_big)?).ok(),
        };
        let number = number.filter(|number| range.contains(number));
        number.ok_or_else(|| malformed(invalid))
    }

    /// Returns `length` bytes, which a CRLF must follow.
    #[inline]
    pub(super) fn bulk(&mut self, length: usize) -> Step<&'a [u8]> {
        match self.bytes[self.at..].split_at_checked(length) {
            Some((bulk, [b'\r', b'\n', ..])) => {
                self.at += length + 2;
                Ok(bulk)
            }
            Some((_, [_, _, ..])) => Err(malformed("expected CRLF after a bulk")),
            _ => Err(Stop::NeedMore(length + 2)),
        }
    }
}

/// Appends a type byte, a number and a CRLF.
pub(super) fn push_header(out: &mut Vec<u8>, kind: u8, number: i64) {
    out.push(kind);
    out.extend_from_slice(number.format_into(&mut NumBuffer::new()).as_bytes());
    out.extend_from_slice(b"\r\n");
}

/// Appends a bulk string.
pub(super) fn push_bulk(out: &mut Vec<u8>, bytes: &[u8]) {
    push_header(out, b'$', bytes.len() as i64);
    heap::reserve(out, bytes.len() + 2);
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}
