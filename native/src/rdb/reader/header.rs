//! The first nine bytes of a file: the family of servers that wrote it, and the version.

use super::rest::{APPEND_ONLY_ADVICE, begins_with_command};
use crate::rdb::RdbError;
use crate::rdb::cursor::{Cursor, Parsed, Stop, bad_at};
use crate::rdb::format::{self, Magic};

/// Reads the header, and refuses other files and unknown versions.
pub(super) fn read_header(cursor: &mut Cursor<'_>) -> Parsed<(Magic, u32)> {
    let head = cursor.take(9)?;
    let (magic, digits) = match (head.strip_prefix(b"REDIS"), head.strip_prefix(b"VALKEY")) {
        (Some(digits), _) => (Magic::Redis, digits),
        (_, Some(digits)) => (Magic::Valkey, digits),
        _ => return bad_at(0, refusal_of_header(head)),
    };
    if !digits.iter().all(u8::is_ascii_digit) {
        return bad_at(0, format!("version '{}' is not a number", digits.escape_ascii()));
    }
    let version = digits.iter().fold(0, |n, digit| n * 10 + u32::from(digit - b'0'));
    if !is_known_version(magic, version) {
        return Err(Stop::Bad(refusal_of_version(magic, version)));
    }
    Ok((magic, version))
}

/// Returns the error for an unknown version. A later release of a server can write a higher version, but no server
/// writes one below the known range.
fn refusal_of_version(magic: Magic, version: u32) -> RdbError {
    let newest = match magic {
        Magic::Redis => format::NEWEST_REDIS_VERSION,
        Magic::Valkey => format::NEWEST_VALKEY_VERSION,
    };
    if version < newest {
        return RdbError::damaged(0, format!("RDB version {version} does not exist"));
    }
    let reason = format!(
        "RDB version {version} is not supported, because this release reads versions up to {newest}; \
         use a later release of holdfast"
    );
    RdbError::unsupported(0, reason)
}

/// Returns the reason for a file that begins with `head` instead of a header.
pub(super) fn refusal_of_header(head: &[u8]) -> String {
    if begins_with_command(head) {
        return format!("it is not an RDB file, but an append-only file ({APPEND_ONLY_ADVICE})");
    }
    "file does not begin with REDIS or VALKEY: it is not an RDB file".into()
}

/// Whether `bytes`, which are shorter than a header, can be the beginning of an RDB file.
pub(super) fn may_be_header(bytes: &[u8]) -> bool {
    [b"REDIS".as_slice(), b"VALKEY"]
        .iter()
        .any(|magic| magic.iter().zip(bytes).all(|(wanted, byte)| wanted == byte))
}

/// Whether the reader supports all records of this version.
pub(in crate::rdb) fn is_known_version(magic: Magic, version: u32) -> bool {
    match magic {
        Magic::Redis => (1..=format::NEWEST_REDIS_VERSION).contains(&version),
        Magic::Valkey => (format::OLDEST_VALKEY_VERSION..=format::NEWEST_VALKEY_VERSION).contains(&version),
    }
}
