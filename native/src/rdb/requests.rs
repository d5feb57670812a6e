//! Converts a file to `RESTORE` requests, one for each key. Values are checked and copied as they are, unless
//! the receiver does not support their encoding.

use super::event::{Event, KeyHead, Sink};
use super::filter::Filter;
use super::format::{self, HASH_METADATA_PRE_GA, Magic, type_name};
use super::load::database_of;
use super::payload::{self, seal};
use super::unsupported::NOT_SUPPORTED;
use super::{Feature, UnsupportedKeys};
use crate::keyspace::slot::slot_of;
use crate::keyspace::{DATABASE_PREFIX, Database};
use crate::resp::encode_request;
use std::fmt::NumBuffer;

/// The version in payloads from a `VALKEY` file: its types are those of version 11. The exception is a hash
/// with expiring fields, which needs the version of the file.
const SHARED_PAYLOAD_VERSION: u16 = 11;
/// Used instead of a slot if the record contains a key that cannot be sent, an error code and the reason.
pub const REFUSED: u16 = u16::MAX;
/// Used instead of a slot if the record contains `FUNCTION LOAD`, which is for all shards.
pub const LIBRARY: u16 = u16::MAX - 1;

/// Settings for the receiver.
#[derive(Clone, Debug, Default)]
pub struct RequestOptions {
    /// Keys that expire at or before this Unix millisecond are left out.
    pub now_ms: i64,
    /// Selects keys. Without a database in the filter, requests name their database unless it is 0.
    pub filter: Filter,
    /// Prefix for every key.
    pub prefix: Vec<u8>,
    /// The newest payload version that the receiver supports. `None` means all versions. Values of newer
    /// types are converted.
    pub version: Option<u32>,
    /// Whether a key that cannot be sent becomes a [`REFUSED`] record. Otherwise it is an error.
    pub names_refused: bool,
    /// Whether the receiver is Redis or Valkey, which may support values that a keyspace cannot store.
    pub is_redis: bool,
    /// Whether keys that a keyspace cannot store are left out and listed, for any receiver.
    pub skip_unsupported: bool,
    /// Whether function libraries become [`LIBRARY`] records.
    pub with_libraries: bool,
}

/// Number of keys by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestStats {
    /// Requests.
    pub keys: u64,
    /// Expired keys, left out.
    pub expired: u64,
    /// Empty collections, left out.
    pub empty: u64,
    /// Keys that the filter excludes.
    pub unwanted: u64,
    /// Keys that cannot be sent.
    pub refused: u64,
    /// Function libraries that are not sent.
    pub functions: u64,
    /// Module data outside of values, which is not sent.
    pub module_data: u64,
}

/// A sink that creates the requests. A record is `slot:u16 length:u32` in little endian, and `length` bytes
/// of RESP: `RESTORE key ttl payload ABSTTL REPLACE`, with `IDLETIME` or `FREQ` if the file has it. A
/// [`REFUSED`] record has the key, an error code and the reason instead.
#[derive(Debug)]
pub struct Requests {
    options: RequestOptions,
    version: u16,
    magic: Magic,
    database: Database,
    key: Vec<u8>,
    expire_at_ms: i64,
    usage: Option<(&'static [u8], u64)>,
    payload: Vec<u8>,
    /// Whether the current key is left out.
    skipped: bool,
    /// Whether the current value has elements.
    has_elements: bool,
    /// Why a keyspace could not store the current value, which is sent to Redis.
    feature: Option<Feature>,
    unsupported: UnsupportedKeys,
    out: Vec<u8>,
    stats: RequestStats,
}

impl Requests {
    /// Creates a sink for all keys that expire after `now_ms`.
    pub fn new(now_ms: i64) -> Self {
        Requests::with(RequestOptions {
            now_ms,
            ..RequestOptions::default()
        })
    }

    /// Creates a sink.
    pub fn with(options: RequestOptions) -> Self {
        Requests {
            unsupported: UnsupportedKeys::new(options.skip_unsupported),
            options,
            version: 0,
            magic: Magic::Redis,
            database: 0,
            key: Vec::new(),
            expire_at_ms: 0,
            usage: None,
            payload: Vec::new(),
            skipped: false,
            has_elements: false,
            feature: None,
            out: Vec::new(),
            stats: RequestStats::default(),
        }
    }

    /// Returns the complete records since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.out)
    }

    /// Number of requests.
    pub fn keys(&self) -> u64 {
        self.stats.keys
    }

    /// Returns the results.
    pub fn stats(&self) -> RequestStats {
        self.stats
    }

    /// The keys that were left out because a keyspace cannot store them.
    pub fn unsupported(&self) -> &UnsupportedKeys {
        &self.unsupported
    }

    fn begin_key(&mut self, head: &KeyHead<'_>) -> Result<(), String> {
        self.skipped = true;
        self.payload.clear();
        let filter = &self.options.filter;
        if !filter.wants(head)? {
            self.stats.unwanted += 1;
            return Ok(());
        }
        let database = match filter.db {
            Some(_) => Some(0),
            None => database_of(head, &mut self.unsupported),
        };
        let Some(database) = database else {
            return Ok(());
        };
        self.database = database;
        if head.expire_at_ms.is_some_and(|ms| ms <= self.options.now_ms) {
            self.stats.expired += 1;
            return Ok(());
        }
        self.key.clear();
        self.key.extend_from_slice(&self.options.prefix);
        self.key.extend_from_slice(head.key);
        self.feature = None;
        self.skipped = false;
        self.has_elements = matches!(type_name(head.rdb_type), Some("string" | "module" | "array"));
        self.expire_at_ms = head.expire_at_ms.unwrap_or(0);
        self.usage = usage_of(head);
        self.payload.push(head.rdb_type);
        Ok(())
    }

    /// Decides about a value that a keyspace cannot store. `key` has no prefix.
    fn end_unsupported(&mut self, db: u64, key: &[u8], feature: Feature) -> Result<(), String> {
        let options = &self.options;
        if options.is_redis && !options.skip_unsupported {
            self.feature = Some(feature);
            return Ok(());
        }
        self.skipped = true;
        if options.names_refused && !options.skip_unsupported {
            return self.refuse(NOT_SUPPORTED, feature.refusal());
        }
        self.unsupported.add(db, key, feature);
        Ok(())
    }

    fn refuse(&mut self, code: &str, reason: String) -> Result<(), String> {
        if !self.options.names_refused {
            return Err(reason);
        }
        self.stats.refused += 1;
        let args: [&[u8]; 3] = [&self.key, code.as_bytes(), reason.as_bytes()];
        put_record(&mut self.out, REFUSED, &args);
        Ok(())
    }

    fn end_key(&mut self) -> Result<(), String> {
        if self.skipped {
            return Ok(());
        }
        if !self.has_elements {
            self.stats.empty += 1;
            return Ok(());
        }
        let body = std::mem::take(&mut self.payload);
        let payload = match (self.payload_of(body), self.feature) {
            (Ok(payload), _) => payload,
            (Err(_), Some(feature)) => {
                let reason = format!("the server cannot store {}", feature.description());
                return self.refuse(NOT_SUPPORTED, reason);
            }
            (Err(reason), None) => return self.refuse("ERR", reason),
        };
        let (mut ttl, mut usage) = (NumBuffer::new(), NumBuffer::new());
        let mut args: Vec<&[u8]> = vec![
            b"RESTORE",
            &self.key,
            self.expire_at_ms.format_into(&mut ttl).as_bytes(),
            &payload,
            b"ABSTTL",
            b"REPLACE",
        ];
        if let Some((name, amount)) = self.usage {
            args.extend([name, amount.format_into(&mut usage).as_bytes()]);
        }
        let mut number = NumBuffer::new();
        if self.database != 0 {
            args.splice(
                ..0,
                [DATABASE_PREFIX, self.database.format_into(&mut number).as_bytes()],
            );
        }
        put_record(&mut self.out, slot_of(&self.key), &args);
        self.stats.keys += 1;
        Ok(())
    }

    /// Adds the version and the checksum for the receiver. Converts the value if the receiver does not
    /// support its type.
    fn payload_of(&self, body: Vec<u8>) -> Result<Vec<u8>, String> {
        let rdb_type = body.first().copied().unwrap_or_default();
        let needs_file_version = self.magic == Magic::Valkey && rdb_type == HASH_METADATA_PRE_GA;
        let written = if self.magic == Magic::Redis || needs_file_version {
            self.version
        } else {
            SHARED_PAYLOAD_VERSION
        };
        let readable = match self.options.version {
            None => return Ok(seal(body, written)),
            Some(version @ format::OLDEST_VALKEY_VERSION..=format::NEWEST_VALKEY_VERSION)
                if self.magic == Magic::Valkey =>
            {
                return Ok(seal(body, written.min(version as u16)));
            }
            Some(format::OLDEST_VALKEY_VERSION..=format::NEWEST_VALKEY_VERSION) => {
                u32::from(SHARED_PAYLOAD_VERSION)
            }
            Some(version) => version,
        };
        if !needs_file_version && format::oldest_version(rdb_type) <= readable {
            return Ok(seal(body, written.min(readable as u16)));
        }
        // The encoder has no forms that are newer than those of expiring fields.
        payload::rewrite(
            &body,
            self.magic,
            readable.min(format::OLDEST_FIELD_EXPIRY_VERSION),
        )
    }
}

impl Sink for Requests {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Header { magic, version } => {
                self.magic = magic;
                self.version = version as u16;
            }
            Event::Function(source) if self.options.with_libraries => {
                put_record(
                    &mut self.out,
                    LIBRARY,
                    &[b"FUNCTION", b"LOAD", b"REPLACE", source],
                );
            }
            Event::Function(_) => self.stats.functions += 1,
            Event::ModuleAux { .. } | Event::KeyMetadata => self.stats.module_data += 1,
            Event::Key(head) => self.begin_key(&head)?,
            // A stream may be empty.
            Event::Element(_)
            | Event::Pair(..)
            | Event::ExpiringPair { .. }
            | Event::Scored(..)
            | Event::Stream(_) => {
                self.has_elements = true;
            }
            Event::Unsupported { db, key, feature } if !self.skipped => {
                self.end_unsupported(db, key, feature)?
            }
            Event::EndKey => self.end_key()?,
            _ => {}
        }
        Ok(())
    }

    fn refusal(&self) -> Option<String> {
        self.unsupported.refusal()
    }

    fn raw(&mut self, bytes: &[u8]) {
        if !self.skipped {
            self.payload.extend_from_slice(bytes);
        }
    }
}

/// Returns one of the two, because `RESTORE` accepts no more.
fn usage_of(head: &KeyHead<'_>) -> Option<(&'static [u8], u64)> {
    let idle = head
        .idle_s
        .map(|seconds| (b"IDLETIME".as_slice(), seconds.min(i64::MAX as u64)));
    idle.or_else(|| head.freq.map(|count| (b"FREQ".as_slice(), u64::from(count))))
}

fn put_record(out: &mut Vec<u8>, slot: u16, args: &[&[u8]]) {
    out.extend_from_slice(&slot.to_le_bytes());
    let length_at = out.len();
    out.extend_from_slice(&[0; 4]);
    encode_request(args, out);
    let length = (out.len() - length_at - 4) as u32;
    out[length_at..length_at + 4].copy_from_slice(&length.to_le_bytes());
}
