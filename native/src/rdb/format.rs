//! Constants of the format.

/// The metadata field of an exact snapshot with the position in the stream of a Redis server.
pub const UPSTREAM_FIELD: &[u8] = b"holdfast-upstream";

/// The family of servers that wrote the file. Some type bytes and opcodes have different meanings in the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Magic {
    /// `REDIS` and four digits.
    Redis,
    /// `VALKEY` and three digits.
    Valkey,
}

/// The first version with listpacks for hashes, lists and sorted sets.
pub const OLDEST_LISTPACK_VERSION: u32 = 10;
/// The first version with function libraries.
pub const OLDEST_FUNCTION_VERSION: u32 = 10;
/// The first version with listpacks for sets.
pub const OLDEST_SET_LISTPACK_VERSION: u32 = 11;
/// The first version with expiring hash fields.
pub const OLDEST_FIELD_EXPIRY_VERSION: u32 = 12;
/// The first version with a checksum of eight bytes after the end opcode.
pub const OLDEST_CHECKSUM_VERSION: u32 = 5;
/// The newest `REDIS` version that the reader supports.
pub const NEWEST_REDIS_VERSION: u32 = 14;
/// The newest `VALKEY` version that the reader supports.
pub const NEWEST_VALKEY_VERSION: u32 = 81;
/// The oldest `VALKEY` version.
pub const OLDEST_VALKEY_VERSION: u32 = 80;
/// The maximum length of a decompressed string. Redis has the same limit for a listpack.
pub const STRING_BYTES_MAX: u64 = 1 << 30;
/// The highest database number of Redis (a C int).
pub const DATABASE_MAX: u64 = i32::MAX as u64;
/// The latest expiry of a hash field, in Unix milliseconds.
pub const FIELD_EXPIRY_MAX: u64 = (1 << 48) - 1;

pub const EOF: u8 = 0xff;
/// The first byte of a compressed string.
pub const COMPRESSED: u8 = 0xc3;
pub const SELECT_DB: u8 = 0xfe;
pub const EXPIRE_S: u8 = 0xfd;
pub const EXPIRE_MS: u8 = 0xfc;
pub const RESIZE_DB: u8 = 0xfb;
pub const AUX: u8 = 0xfa;
pub const FREQ: u8 = 0xf9;
pub const IDLE: u8 = 0xf8;
pub const MODULE_AUX: u8 = 0xf7;
/// The position of module data: before the keys, or after them.
pub const MODULE_AUX_BEFORE_KEYS: u64 = 1;
pub const MODULE_AUX_AFTER_KEYS: u64 = 2;
pub const FUNCTION_PRE_GA: u8 = 0xf6;
pub const FUNCTION: u8 = 0xf5;
pub const SLOT_INFO: u8 = 0xf4;
/// Metadata of the next key (`REDIS`), or a running slot import (`VALKEY`).
pub const KEY_META_OR_SLOT_IMPORT: u8 = 0xf3;
/// Hash templates (`REDIS`), or an update (`VALKEY`).
pub const HASH_TEMPLATES_OR_UPDATE: u8 = 0xf2;
/// Opcodes of Redis Enterprise: the last use of a key, and its slot. A number follows each.
pub const ENTERPRISE_LRU: u8 = 0x6b;
pub const ENTERPRISE_SLOT: u8 = 0x79;

pub const STRING: u8 = 0;
pub const LIST: u8 = 1;
pub const SET: u8 = 2;
pub const ZSET: u8 = 3;
pub const HASH: u8 = 4;
pub const ZSET_2: u8 = 5;
pub const MODULE_PRE_GA: u8 = 6;
pub const MODULE_2: u8 = 7;
pub const HASH_ZIPMAP: u8 = 9;
pub const LIST_ZIPLIST: u8 = 10;
pub const SET_INTSET: u8 = 11;
pub const ZSET_ZIPLIST: u8 = 12;
pub const HASH_ZIPLIST: u8 = 13;
pub const LIST_QUICKLIST: u8 = 14;
pub const STREAM: u8 = 15;
pub const HASH_LISTPACK: u8 = 16;
pub const ZSET_LISTPACK: u8 = 17;
pub const LIST_QUICKLIST_2: u8 = 18;
pub const STREAM_2: u8 = 19;
pub const SET_LISTPACK: u8 = 20;
pub const STREAM_3: u8 = 21;
/// In release candidates of Redis 7.4. In `VALKEY` files: a hash with expiring fields (Valkey 9).
pub const HASH_METADATA_PRE_GA: u8 = 22;
pub const HASH_LISTPACK_EX_PRE_GA: u8 = 23;
pub const HASH_METADATA: u8 = 24;
pub const HASH_LISTPACK_EX: u8 = 25;
/// Redis 8.6: ends with the idempotent producers.
pub const STREAM_4: u8 = 26;
/// Redis 8.8: each group ends with the entries that `XNACK` has released.
pub const STREAM_5: u8 = 27;
/// Redis 8.8: a sparse array.
pub const ARRAY: u8 = 28;

/// In an exact snapshot: a hash table with expiring fields.
pub const EXACT_TIMED_TABLE: u8 = HASH_METADATA;
/// In an exact snapshot: a packed hash with expiring fields. The regular type sorts the listpack by expiry
/// and loses the order of the fields.
pub const EXACT_TIMED_PACK: u8 = HASH_METADATA_PRE_GA;

/// Whether servers that read `version` (9 or later) know the type byte. Released servers do not know the
/// types of release candidates.
pub fn is_known_to(rdb_type: u8, version: u32) -> bool {
    match rdb_type {
        HASH_METADATA_PRE_GA | HASH_LISTPACK_EX_PRE_GA => false,
        STREAM_4 | STREAM_5 | ARRAY => version >= oldest_version(rdb_type),
        HASH_METADATA | HASH_LISTPACK_EX => version >= OLDEST_FIELD_EXPIRY_VERSION,
        SET_LISTPACK | STREAM_3 => version >= OLDEST_SET_LISTPACK_VERSION,
        HASH_LISTPACK | ZSET_LISTPACK | LIST_QUICKLIST_2 | STREAM_2 => version >= OLDEST_LISTPACK_VERSION,
        _ => type_name(rdb_type).is_some(),
    }
}

/// Returns the result of `TYPE` for a value with this type byte.
pub fn type_name(rdb_type: u8) -> Option<&'static str> {
    Some(match rdb_type {
        STRING => "string",
        LIST | LIST_ZIPLIST | LIST_QUICKLIST | LIST_QUICKLIST_2 => "list",
        SET | SET_INTSET | SET_LISTPACK => "set",
        ZSET | ZSET_2 | ZSET_ZIPLIST | ZSET_LISTPACK => "zset",
        HASH | HASH_ZIPMAP | HASH_ZIPLIST | HASH_LISTPACK | HASH_METADATA_PRE_GA..=HASH_LISTPACK_EX => "hash",
        STREAM | STREAM_2 | STREAM_3 | STREAM_4 | STREAM_5 => "stream",
        ARRAY => "array",
        MODULE_2 => "module",
        _ => return None,
    })
}

/// Returns the first version with this type byte, but at least 9. Types of release candidates must not be
/// written.
pub fn oldest_version(rdb_type: u8) -> u32 {
    match rdb_type {
        STRING..=STREAM => 9,
        HASH_LISTPACK..=STREAM_2 => OLDEST_LISTPACK_VERSION,
        SET_LISTPACK | STREAM_3 => OLDEST_SET_LISTPACK_VERSION,
        HASH_METADATA | HASH_LISTPACK_EX => OLDEST_FIELD_EXPIRY_VERSION,
        STREAM_4 => 13,
        STREAM_5 | ARRAY => 14,
        _ => u32::MAX,
    }
}

/// Returns the encoding of a type byte in words, for reports.
pub fn layout_name(rdb_type: u8) -> &'static str {
    match rdb_type {
        STRING => "plain",
        LIST | SET | HASH | ARRAY => "plain",
        ZSET => "plain, scores as text",
        ZSET_2 => "plain, scores in binary",
        HASH_ZIPMAP => "zipmap",
        LIST_ZIPLIST | ZSET_ZIPLIST | HASH_ZIPLIST => "ziplist",
        SET_INTSET => "intset",
        LIST_QUICKLIST => "quicklist of ziplists",
        LIST_QUICKLIST_2 => "quicklist of listpacks",
        HASH_LISTPACK | ZSET_LISTPACK | SET_LISTPACK => "listpack",
        STREAM | STREAM_2 | STREAM_3 | STREAM_4 | STREAM_5 => "listpacks",
        HASH_METADATA_PRE_GA | HASH_METADATA => "plain, with field expiry",
        HASH_LISTPACK_EX_PRE_GA | HASH_LISTPACK_EX => "listpack, with field expiry",
        MODULE_2 => "module",
        _ => "unknown",
    }
}

/// Returns the name in the first line of a library, `#!lua name=NAME`. Returns the whole line if it has no
/// name.
pub fn library_name(source: &[u8]) -> &[u8] {
    let line = source.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let words = line.split(u8::is_ascii_whitespace);
    let name = words.skip(1).find_map(|word| word.strip_prefix(b"name="));
    name.unwrap_or(line)
}
