//! Lines, lengths and bulk strings, the elements of RESP.

use super::{Malformed, Progress};
use crate::heap;
use crate::number::int;
use std::fmt::NumBuffer;

/// Maximum length of a line with a number: a sign, twenty digits, a fraction and an exponent.
const NUMBER_LINE_BYTES_MAX: usize = 64;

/// A position in data that may be incomplete.
pub(super) struct Cursor<'a> {
    bytes: &'a [u8],
    at: usize,
}

/// The result of a parser step. `Ok(None)` means that the data is incomplete.
pub(super) type Step<T> = Result<Option<T>, Malformed>;

impl<'a> Cursor<'a> {
    pub fn new(bytes: &'a [u8]) -> Cursor<'a> {
        Cursor { bytes, at: 0 }
    }

    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.at
    }

    pub fn finish<T>(self, step: Step<T>) -> Result<Progress<T>, Malformed> {
        Ok(step?.map_or(Progress::NeedMore, |value| Progress::Done(value, self.at)))
    }

    pub fn byte(&mut self) -> Option<u8> {
        let byte = self.bytes.get(self.at).copied()?;
        self.at += 1;
        Some(byte)
    }

    /// Returns the bytes before the next CRLF, at most `bytes_max`.
    pub fn line(&mut self, bytes_max: usize) -> Step<&'a [u8]> {
        let rest = &self.bytes[self.at..];
        let Some(end) = memchr::memchr2(b'\r', b'\n', &rest[..rest.len().min(bytes_max + 1)]) else {
            return if rest.len() > bytes_max {
                Err(Malformed::new("too big line"))
            } else {
                Ok(None)
            };
        };
        match &rest[end..] {
            [b'\r'] => Ok(None),
            [b'\r', b'\n', ..] => {
                self.at += end + 2;
                Ok(Some(&rest[..end]))
            }
            _ => Err(Malformed::new("expected CRLF at the end of a line")),
        }
    }

    pub fn number_line(&mut self) -> Step<&'a [u8]> {
        self.line(NUMBER_LINE_BYTES_MAX)
    }

    /// Parses a line with an integer from `min` to `max`.
    #[inline]
    pub fn length(&mut self, min: i64, max: i64, reason: &str) -> Step<i64> {
        // Most lengths have one or two digits.
        let (length, size) = match self.bytes[self.at..] {
            [ones @ b'0'..=b'9', b'\r', b'\n', ..] => (ones - b'0', 3),
            [tens @ b'1'..=b'9', ones @ b'0'..=b'9', b'\r', b'\n', ..] => {
                ((tens - b'0') * 10 + (ones - b'0'), 4)
            }
            _ => return self.any_length(min, max, reason),
        };
        if !(min..=max).contains(&length.into()) {
            return Err(Malformed::new(reason));
        }
        self.at += size;
        Ok(Some(length.into()))
    }

    fn any_length(&mut self, min: i64, max: i64, reason: &str) -> Step<i64> {
        let Some(line) = self.number_line()? else {
            return Ok(None);
        };
        match int(line) {
            Ok(length) if (min..=max).contains(&length) => Ok(Some(length)),
            _ => Err(Malformed::new(reason)),
        }
    }

    /// Returns `length` bytes, which a CRLF must follow.
    pub fn bulk(&mut self, length: usize) -> Step<&'a [u8]> {
        let rest = &self.bytes[self.at..];
        if rest.len() < length + 2 {
            let terminator_may_follow = rest.get(length).is_none_or(|&byte| byte == b'\r');
            return if terminator_may_follow {
                Ok(None)
            } else {
                Err(Malformed::new("expected CRLF after a bulk"))
            };
        }
        if &rest[length..length + 2] != b"\r\n" {
            return Err(Malformed::new("expected CRLF after a bulk"));
        }
        self.at += length + 2;
        Ok(Some(&rest[..length]))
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
