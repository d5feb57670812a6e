//! Requests: arrays of bulk strings. Clients and the log share this grammar, and differ in their [`Limits`].

use super::line::{Cursor, Step, Stop, malformed, push_bulk, push_header};
use super::{Malformed, Progress, REQUEST_ARGS_MAX};
use crate::value::STRING_BYTES_MAX;
use smallvec::SmallVec;

/// The arguments of a request, borrowed from its bytes.
pub type Argv<'a> = SmallVec<&'a [u8], 8>;

/// Appends an encoded request.
pub fn encode_request(args: &[&[u8]], out: &mut Vec<u8>) {
    out.reserve(16 + args.iter().map(|arg| arg.len() + 16).sum::<usize>());
    push_header(out, b'*', args.len() as i64);
    for arg in args {
        push_bulk(out, arg);
    }
}

/// What a [`RequestParser`] accepts.
pub struct Limits {
    /// The lowest number of arguments in a header. A request with fewer than one is empty.
    pub count_min: i64,
    /// The size of an argument.
    pub bulk_bytes_max: i64,
    /// The size of all arguments.
    pub request_bytes_max: usize,
    /// The number of arguments, if the client has not authenticated.
    pub anonymous_count_max: i64,
    /// The size of an argument, if the client has not authenticated.
    pub anonymous_bulk_bytes_max: i64,
}

/// All releases must accept the same requests in the log (rule V2).
const LOG_LIMITS: Limits = Limits {
    count_min: 1,
    bulk_bytes_max: STRING_BYTES_MAX as i64,
    request_bytes_max: usize::MAX,
    anonymous_count_max: i64::MAX,
    anonymous_bulk_bytes_max: i64::MAX,
};

/// Parses the request at the start of `bytes`, with the limits of the log.
///
/// # Errors
/// [`Malformed`] if the data is invalid, whatever follows.
pub fn parse_request(bytes: &[u8]) -> Result<Progress<Argv<'_>>, Malformed> {
    let (mut cursor, mut argv) = (Cursor { bytes, at: 0 }, Argv::new());
    let step = RequestParser::default().read(&mut cursor, &LOG_LIMITS, usize::MAX, |_, arg| argv.push(arg));
    cursor.finish(step.map(|()| argv))
}

/// The progress in a request, so that one that arrives in pieces is parsed only once.
#[derive(Default)]
pub struct RequestParser {
    /// The number of arguments that are still missing. 0 between requests.
    pub missing: usize,
    /// The sum of the lengths so far.
    pub request_bytes: usize,
    /// The length of the next argument, if its header has been read.
    pub bulk_bytes: Option<usize>,
}

impl RequestParser {
    /// Reads to the end of the request, but at most `args_max` arguments. Calls `accept` with the position and the
    /// bytes of each one.
    ///
    /// # Errors
    /// The reasons of Redis. After [`Stop::NeedMore`], call again with the bytes from the cursor on.
    #[inline(always)]
    pub fn read<'a>(
        &mut self,
        cursor: &mut Cursor<'a>,
        limits: &Limits,
        args_max: usize,
        mut accept: impl FnMut(usize, &'a [u8]),
    ) -> Step<()> {
        if self.missing == 0 {
            (self.missing, self.request_bytes) = (count(cursor, limits)?, 0);
        }
        for _ in 0..self.missing.min(args_max) {
            let length = self.length(cursor, limits)?;
            accept(cursor.at, cursor.bulk(length)?);
            self.bulk_bytes = None;
            self.missing -= 1;
        }
        Ok(())
    }

    #[inline(always)]
    fn length(&mut self, cursor: &mut Cursor<'_>, limits: &Limits) -> Step<usize> {
        if let Some(length) = self.bulk_bytes {
            return Ok(length);
        }
        check_kind(cursor.kind()?, b'$')?;
        let range = 0..=limits.bulk_bytes_max;
        let length = cursor.integer(range, "too big bulk count string", "invalid bulk length")?;
        if length > limits.anonymous_bulk_bytes_max {
            return Err(malformed("unauthenticated bulk length"));
        }
        self.request_bytes += length as usize;
        if self.request_bytes > limits.request_bytes_max {
            return Err(malformed("too big request"));
        }
        Ok(*self.bulk_bytes.insert(length as usize))
    }
}

#[inline(always)]
fn count(cursor: &mut Cursor<'_>, limits: &Limits) -> Step<usize> {
    check_kind(cursor.kind()?, b'*')?;
    let range = limits.count_min..=REQUEST_ARGS_MAX as i64;
    let count = cursor.integer(range, "too big mbulk count string", "invalid multibulk length")?;
    if count > limits.anonymous_count_max {
        return Err(malformed("unauthenticated multibulk length"));
    }
    Ok(count.max(0) as usize)
}

#[inline(always)]
fn check_kind(kind: u8, wanted: u8) -> Step<()> {
    if kind == wanted {
        return Ok(());
    }
    let shown = if kind.is_ascii_graphic() { kind } else { b' ' };
    let reason = format!("expected '{}', got '{}'", wanted as char, shown as char);
    Err(Stop::Malformed(reason))
}
