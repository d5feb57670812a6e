//! Requests: arrays of bulk strings.

use super::line::{Cursor, Step, push_bulk, push_header};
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

/// Parses the request at the start of `bytes`.
///
/// # Errors
/// [`Malformed`] if the data is invalid, whatever follows.
pub fn parse_request(bytes: &[u8]) -> Result<Progress<Argv<'_>>, Malformed> {
    let mut cursor = Cursor::new(bytes);
    let argv = argv(&mut cursor);
    cursor.finish(argv)
}

fn argv<'a>(cursor: &mut Cursor<'a>) -> Step<Argv<'a>> {
    match cursor.byte() {
        None => return Ok(None),
        Some(b'*') => {}
        Some(other) => return Err(unexpected('*', other)),
    }
    let Some(count) = cursor.length(1, REQUEST_ARGS_MAX as i64, "invalid multibulk length")? else {
        return Ok(None);
    };
    let mut args = Argv::new();
    for _ in 0..count {
        match cursor.byte() {
            None => return Ok(None),
            Some(b'$') => {}
            Some(other) => return Err(unexpected('$', other)),
        }
        let Some(length) = cursor.length(0, STRING_BYTES_MAX as i64, "invalid bulk length")? else {
            return Ok(None);
        };
        let Some(arg) = cursor.bulk(length as usize)? else {
            return Ok(None);
        };
        args.push(arg);
    }
    Ok(Some(args))
}

fn unexpected(wanted: char, got: u8) -> Malformed {
    Malformed::new(&format!("expected '{wanted}', got '{}'", got.escape_ascii()))
}
