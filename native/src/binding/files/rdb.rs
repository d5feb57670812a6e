//! Readers of RDB files, which receive the file in chunks. Only the thread that created an object uses it,
//! but its keyspace may belong to another thread.

pub(in crate::binding) use crate::binding::runtime::guard::Refused;
use crate::binding::runtime::guard::{finalize, panicked};
use crate::clock;
use crate::keyspace::registry::{self, Registered};
use crate::rdb::unsupported::{NOT_SUPPORTED, UnsupportedKeys};
use crate::rdb::{Filter, JoinOptions, Joiner, Magic, RdbError, Reader, RequestOptions, Requests};
use napi::bindgen_prelude::{Buffer, Either, Uint8Array};
use napi_derive::napi;
use std::sync::Arc;

finalize!(RdbRequests, RdbJoin);

pub(in crate::binding) const CORRUPT: &str = "CORRUPT";
pub(in crate::binding) const ERR: &str = "ERR";
const CLOSED: &str = "CLOSED";

/// Gives an error of the reader its code.
pub(in crate::binding) fn unreadable(error: RdbError) -> Refused {
    let code = if error.is_unsupported {
        NOT_SUPPORTED
    } else {
        CORRUPT
    };
    Refused::new(code, error.to_string())
}

pub(in crate::binding) fn closed(what: &str) -> Refused {
    Refused::new(CLOSED, what.to_string())
}

pub(in crate::binding) fn keyspace_of(id: u32) -> Result<Arc<Registered>, Refused> {
    registry::in_use(id).ok_or_else(|| closed("the keyspace was closed"))
}

/// As [`keyspace_of`], for work on all keys. The keys of a faulted keyspace may be half changed, so a save must not
/// replace the last good file by them.
pub(in crate::binding) fn intact_keyspace(id: u32) -> Result<Arc<Registered>, Refused> {
    let registered = keyspace_of(id)?;
    if registered.keyspace.is_faulted() {
        return Err(panicked());
    }
    Ok(registered)
}

pub(in crate::binding) fn field((key, value): (String, Either<String, Uint8Array>)) -> (Vec<u8>, Vec<u8>) {
    (key.into_bytes(), bytes_of(value))
}

fn bytes_of(value: Either<String, Uint8Array>) -> Vec<u8> {
    match value {
        Either::A(text) => text.into_bytes(),
        Either::B(bytes) => bytes.to_vec(),
    }
}

/// Selects keys of a file. All conditions must hold.
#[napi(object, js_name = "NativeRdbFilter")]
#[derive(Default)]
pub struct RdbFilter {
    /// A glob pattern, as in `SCAN ... MATCH`.
    pub pattern: Option<Either<String, Uint8Array>>,
    /// The types, as `TYPE` returns them.
    pub types: Option<Vec<String>>,
    /// The database.
    pub db: Option<u32>,
}

impl From<RdbFilter> for Filter {
    fn from(wanted: RdbFilter) -> Filter {
        Filter {
            pattern: wanted.pattern.map(bytes_of),
            types: wanted.types.unwrap_or_default(),
            db: wanted.db.map(u64::from),
        }
    }
}

/// A key that holdfast cannot store.
#[napi(object, js_name = "UnsupportedKey")]
#[derive(Clone)]
pub struct RdbUnsupportedKey {
    /// The number of its database in the file.
    pub db: f64,
    /// The first 256 bytes of the key as UTF-8. Invalid bytes are replaced.
    pub key: String,
    /// What the value is, such as `an array`.
    pub reason: String,
}

/// The keys of an RDB file that holdfast cannot store.
#[napi(object, js_name = "UnsupportedKeys")]
#[derive(Clone)]
pub struct RdbUnsupported {
    /// Number of all such keys.
    pub count: f64,
    /// The first 100 of them, in file order.
    pub keys: Vec<RdbUnsupportedKey>,
}

impl From<&UnsupportedKeys> for RdbUnsupported {
    fn from(unsupported: &UnsupportedKeys) -> Self {
        let keys = unsupported.listed().iter().map(|listed| RdbUnsupportedKey {
            db: listed.db as f64,
            key: String::from_utf8_lossy(&listed.key).into_owned(),
            reason: listed.feature.description().into(),
        });
        RdbUnsupported {
            count: unsupported.count() as f64,
            keys: keys.collect(),
        }
    }
}

/// Options for requests. See `RequestOptions`.
#[napi(object, js_name = "NativeRdbRequestOptions")]
#[derive(Default)]
pub struct RdbRequestOptions {
    /// Selects keys.
    pub filter: Option<RdbFilter>,
    /// Prefix for all keys.
    pub prefix: Option<Either<String, Uint8Array>>,
    /// The newest RDB version that the receiver can read. Newer values are converted.
    pub version: Option<u32>,
    /// Return a record with slot 65535 for each key that cannot be sent. Its content is the key, a code and the reason.
    /// Default: false, such a key is an error.
    pub names_refused: Option<bool>,
    /// Whether the receiver is Redis or Valkey, which may support more values than holdfast.
    pub is_redis: Option<bool>,
    /// Whether keys that a keyspace cannot store are skipped.
    #[napi(ts_type = "boolean | undefined")]
    pub skip_unsupported: Option<bool>,
    /// Whether function libraries become records with the slot `LIBRARY_SLOT`.
    pub with_libraries: Option<bool>,
    /// Keys that have expired at this Unix time in milliseconds are skipped, so 0 skips none. Default: the wall clock.
    pub now_ms: Option<f64>,
}

/// The numbers of converted and skipped keys. See `RequestStats`.
#[napi(object, js_name = "NativeRdbRequestStats")]
pub struct RdbRequestStats {
    /// Requests.
    pub keys: f64,
    /// Expired keys.
    pub expired: f64,
    /// Empty collections.
    pub empty: f64,
    /// Keys that the filter excludes.
    pub unwanted: f64,
    /// Keys that cannot be sent.
    pub refused: f64,
    /// Function libraries, which are not sent.
    pub functions: f64,
    /// Records of module data, which are not sent.
    pub module_data: f64,
    /// Keys that a keyspace cannot store, and which are not sent.
    pub unsupported: RdbUnsupported,
}

/// Converts an RDB file to `RESTORE` requests. Each record consists of `slot:u16 length:u32` (little endian) and
/// `length` bytes of RESP.
#[napi(custom_finalize)]
pub struct RdbRequests {
    reader: Reader,
    requests: Requests,
}

#[napi]
impl RdbRequests {
    /// Starts at the beginning of a file.
    #[napi(constructor, catch_unwind)]
    pub fn new(options: Option<RdbRequestOptions>) -> Self {
        let options = options.unwrap_or_default();
        RdbRequests {
            reader: Reader::default(),
            requests: Requests::with(RequestOptions {
                now_ms: options.now_ms.map_or_else(clock::wall_ms, |ms| ms as i64),
                filter: options.filter.unwrap_or_default().into(),
                prefix: options.prefix.map(bytes_of).unwrap_or_default(),
                version: options.version,
                names_refused: options.names_refused.unwrap_or(false),
                is_redis: options.is_redis.unwrap_or(false),
                skip_unsupported: options.skip_unsupported.unwrap_or(false),
                with_libraries: options.with_libraries.unwrap_or(false),
            }),
        }
    }

    /// Parses the next chunk. Returns the completed records.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<Buffer, Refused> {
        self.reader.push(chunk, &mut self.requests).map_err(unreadable)?;
        Ok(self.requests.take().into())
    }

    /// The numbers until now.
    #[napi(catch_unwind)]
    pub fn stats(&self) -> RdbRequestStats {
        let stats = self.requests.stats();
        RdbRequestStats {
            keys: stats.keys as f64,
            expired: stats.expired as f64,
            empty: stats.empty as f64,
            unwanted: stats.unwanted as f64,
            refused: stats.refused as f64,
            functions: stats.functions as f64,
            module_data: stats.module_data as f64,
            unsupported: self.requests.unsupported().into(),
        }
    }

    /// Checks that the file is complete. Returns the numbers of keys.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<RdbRequestStats, Refused> {
        self.reader.finish().map_err(unreadable)?;
        Ok(self.stats())
    }
}

/// Options for joined files. See `JoinOptions`.
#[napi(object)]
pub struct RdbJoinOptions {
    /// Whether the files have the format of Valkey.
    pub is_valkey: bool,
    /// The newest RDB version of the files.
    pub version: u32,
    /// Auxiliary fields.
    pub aux: Vec<(String, Either<String, Uint8Array>)>,
    /// Selects keys.
    pub filter: Option<RdbFilter>,
    /// Whether the function libraries of all files but the first are dropped.
    pub only_first_libraries: bool,
}

/// Joins several files.
#[napi(custom_finalize)]
pub struct RdbJoin {
    reader: Reader,
    joiner: Joiner,
}

#[napi]
impl RdbJoin {
    /// Starts before the first file.
    #[napi(constructor, catch_unwind)]
    pub fn new(options: RdbJoinOptions) -> Self {
        let magic = if options.is_valkey {
            Magic::Valkey
        } else {
            Magic::Redis
        };
        RdbJoin {
            reader: Reader::default(),
            joiner: Joiner::new(JoinOptions {
                magic,
                version: options.version,
                aux: options.aux.into_iter().map(field).collect(),
                filter: options.filter.unwrap_or_default().into(),
                only_first_libraries: options.only_first_libraries,
            }),
        }
    }

    /// Parses the next chunk of the current file. Returns the completed bytes of the joined file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<Buffer, Refused> {
        let pushed = self.reader.push(chunk, &mut self.joiner);
        pushed.map_err(|error| match self.joiner.take_conflict() {
            Some(reason) => Refused::new(ERR, reason),
            None => unreadable(error),
        })?;
        Ok(self.joiner.take().into())
    }

    /// Checks that the current file is complete. The next chunk starts another file.
    #[napi(catch_unwind)]
    pub fn next_file(&mut self) -> Result<(), Refused> {
        self.reader.finish().map_err(unreadable)?;
        self.reader = Reader::default();
        Ok(())
    }

    /// Returns the last bytes of the joined file.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Buffer {
        self.joiner.finish().into()
    }

    /// Number of written keys.
    #[napi(getter, catch_unwind)]
    pub fn keys(&self) -> f64 {
        self.joiner.keys() as f64
    }
}
