//! Error messages for unsupported files and types.

use super::{Magic, format};

/// Maximum length of a key or member in an error message.
const QUOTED_BYTES_MAX: usize = 64;

/// Returns why a type byte is not supported, or `None` if it is.
pub(in crate::rdb) fn refusal_of_type(magic: Magic, rdb_type: u8) -> Option<String> {
    let what = match rdb_type {
        format::HASH_LISTPACK_EX_PRE_GA if magic == Magic::Valkey => "a hash of paths, of Valkey 9.2",
        known if format::type_name(known).is_some() => return None,
        format::MODULE_PRE_GA => "a module of a Redis 4.0 release candidate",
        28 => "an array of Redis 8.8",
        200..=224 => "a record of Dragonfly",
        29.. => {
            return Some(format!(
                "unknown opcode or type {rdb_type}: the file may be newer than this reader"
            ));
        }
        _ => return Some(format!("unknown type {rdb_type}")),
    };
    Some(format!("type {rdb_type} ({what}) cannot be read"))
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
