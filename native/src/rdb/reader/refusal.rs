//! Error messages for unsupported files and types.

use super::{Magic, RdbError, format};

/// Maximum length of a key or member in an error message.
const QUOTED_BYTES_MAX: usize = 64;

/// The version in the files of Dragonfly, and the first version of Valkey 9.2.
const DRAGONFLY_VERSION: u32 = 9;
const VALKEY_9_2_VERSION: u32 = 81;
/// The version of Redis 4.0 and its release candidates.
const REDIS_4_VERSION: u32 = 8;

/// The auxiliary field in which Dragonfly names its release.
pub(super) const DRAGONFLY_FIELD: &[u8] = b"df-ver";

/// Whether the reader knows the layout of values with this type byte.
#[inline]
pub(in crate::rdb) fn is_readable(magic: Magic, rdb_type: u8) -> bool {
    let has_other_meaning = matches!(rdb_type, format::HASH_LISTPACK_EX_PRE_GA | format::ARRAY);
    format::type_name(rdb_type).is_some() && !(magic == Magic::Valkey && has_other_meaning)
}

/// Returns the error for a type byte or opcode at `offset` that the reader cannot parse.
///
/// A record has no length, so the reader can neither skip it nor reach the checksum. The byte counts as unsupported
/// if a server is known to write it into files of this version, and otherwise as damage. Redis 5 and 6 write the same
/// version as Dragonfly, and one changed bit turns their types into those of Dragonfly. So these also need
/// `may_be_dragonfly`: the file has [`DRAGONFLY_FIELD`], or a checksum has excluded damage.
pub(in crate::rdb) fn refusal_of_type(
    (magic, version): (Magic, u32),
    may_be_dragonfly: bool,
    byte: u8,
    offset: u64,
) -> RdbError {
    let what = match (magic, version, byte) {
        (Magic::Redis, REDIS_4_VERSION, format::MODULE_PRE_GA) => "a module of a Redis 4.0 release candidate",
        (Magic::Redis, DRAGONFLY_VERSION, 30..=37 | 200..=224) if may_be_dragonfly => "a record of Dragonfly",
        (Magic::Valkey, VALKEY_9_2_VERSION, format::HASH_LISTPACK_EX_PRE_GA) => {
            "a hash of paths, of Valkey 9.2"
        }
        (Magic::Valkey, VALKEY_9_2_VERSION, format::HASH_TEMPLATES_OR_UPDATE) => "an update, of Valkey 9.2",
        _ => return RdbError::damaged(offset, format!("unknown opcode or type {byte}")),
    };
    let reason = format!(
        "type {byte} ({what}) at offset {offset} can be neither read nor skipped; \
         remove such data on the server, and save the file again"
    );
    RdbError::unsupported(offset, reason)
}

/// Describes a key in an error message.
pub(in crate::rdb) fn key_and_type(key: &[u8], rdb_type: u8) -> String {
    let name = format::type_name(rdb_type).unwrap_or("unknown");
    format!("key {} ({name}, type {rdb_type})", quoted(key))
}

/// Quotes bytes in an error message, and shortens them.
pub(in crate::rdb) fn quoted(bytes: &[u8]) -> String {
    let shown = &bytes[..bytes.len().min(QUOTED_BYTES_MAX)];
    let dots = if shown.len() < bytes.len() { "..." } else { "" };
    format!("'{}{dots}'", shown.escape_ascii())
}
