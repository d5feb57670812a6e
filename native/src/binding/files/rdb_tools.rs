//! Tools for RDB files, which receive and return data in chunks. Only the thread that created an object uses it. Methods
//! throw the code `CORRUPT`, `NOT_SUPPORTED`, `IO` or `ERR`. If a file ends inside a chunk, `push` returns less than the
//! length of that chunk.

use crate::binding::files::rdb::{ERR, RdbUnsupported, Refused, field, unreadable};
use crate::binding::runtime::guard::finalize;
use crate::clock;
use crate::rdb::inspect::BIGGEST_KEYS_MAX;
use crate::rdb::json::JsonFormat;
use crate::rdb::tools::{
    Check, Compose, ComposeOptions, Convert, ConvertOptions, Diff, Facts, Failure, Side, Tool,
};
use crate::rdb::{Inspect, InspectOptions, Json, Options, RdbError, Reader, type_name, write};
use napi::bindgen_prelude::{Buffer, Either, Uint8Array};
use napi_derive::napi;
use std::io;
use std::path::PathBuf;

finalize!(
    RdbJson, RdbInspect, RdbCheck, RdbDiff, RdbConvert, RdbFacts, RdbCompose
);

const IO: &str = "IO";
const OUT_OF_RANGE: &str = "ERR_OUT_OF_RANGE";

/// A defect of a file.
#[napi(object)]
pub struct RdbFault {
    /// Offset in the file.
    pub offset: f64,
    /// A description without a full stop.
    pub reason: String,
}

impl From<&RdbError> for RdbFault {
    fn from(error: &RdbError) -> Self {
        RdbFault {
            offset: error.offset as f64,
            reason: error.reason.clone(),
        }
    }
}

fn io_failure(error: io::Error) -> Refused {
    Refused::new(IO, format!("temporary file: {error}"))
}

fn refused(reason: String) -> Refused {
    Refused::new(ERR, reason)
}

/// A reader, its sink, and the defect of the file, if any.
struct Feed<S> {
    reader: Reader,
    sink: S,
    fault: Option<RdbError>,
}

impl<S: Tool> Feed<S> {
    /// Creates a reader that accepts duplicate keys.
    fn new(sink: S) -> Self {
        Feed::with_options(
            sink,
            Options {
                refuse_duplicate_keys: false,
            },
        )
    }

    fn with_options(sink: S, options: Options) -> Self {
        Feed {
            reader: Reader::new(options),
            sink,
            fault: None,
        }
    }

    /// For tools that report or return the bytes after the file. All others refuse them.
    fn allowing_rest(mut self) -> Self {
        self.reader.allow_rest();
        self
    }

    /// Parses a chunk. Returns the number of bytes that belong to the file.
    fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        match self.reader.push(chunk, &mut self.sink) {
            Ok(taken) => Ok(taken as u32),
            Err(error) => Err(self.refusal(error)),
        }
    }

    fn finish(&mut self) -> Result<(), Refused> {
        self.reader.finish().map_err(|error| self.refusal(error))
    }

    fn refusal(&mut self, error: RdbError) -> Refused {
        match self.sink.failure() {
            Some(Failure::Io(error)) => io_failure(error),
            Some(Failure::Refused(reason)) => refused(reason),
            None => {
                self.fault = (!error.is_unsupported).then(|| error.clone());
                unreadable(error)
            }
        }
    }

    fn fault(&self) -> Option<RdbFault> {
        self.fault.as_ref().map(RdbFault::from)
    }
}

/// Converts a file to JSON.
#[napi(custom_finalize)]
pub struct RdbJson {
    feed: Feed<Json>,
}

#[napi]
impl RdbJson {
    /// Starts at the beginning of a file. Temporary files are created in `folder`.
    #[napi(constructor, catch_unwind)]
    pub fn new(canonical: bool, folder: Option<String>) -> Self {
        let format = if canonical {
            JsonFormat::Canonical
        } else {
            JsonFormat::Plain
        };
        let folder = folder.map_or_else(std::env::temp_dir, PathBuf::from);
        RdbJson {
            feed: Feed::with_options(Json::with_folder(format, folder), Options::default()),
        }
    }

    /// Parses the next chunk. Returns the completed text.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<Buffer, Refused> {
        self.feed.push(chunk)?;
        Ok(self.feed.sink.take().into())
    }

    /// Checks that the file is complete. Returns the next chunk of the remaining text, or an empty one at the
    /// end.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<Buffer, Refused> {
        self.feed.finish()?;
        let text = self.feed.sink.take();
        match self.feed.sink.take_failure() {
            Some(error) => Err(io_failure(error)),
            None => Ok(text.into()),
        }
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// Options of an inspection.
#[napi(object)]
pub struct RdbInspectOptions {
    /// Number of the biggest keys to report.
    pub biggest: u32,
    /// Whether to count keys by slot.
    pub slots: bool,
}

/// Creates statistics of a file.
#[napi(custom_finalize)]
pub struct RdbInspect {
    feed: Feed<Inspect>,
}

#[napi]
impl RdbInspect {
    /// Starts at the beginning of a file.
    #[napi(constructor, catch_unwind)]
    pub fn new(options: RdbInspectOptions) -> Result<Self, Refused> {
        let biggest = options.biggest as usize;
        if biggest > BIGGEST_KEYS_MAX {
            let reason = format!("at most {BIGGEST_KEYS_MAX} of the biggest keys can be named");
            return Err(Refused::new(OUT_OF_RANGE, reason));
        }
        let inspect = Inspect::with_options(InspectOptions {
            now_ms: clock::wall_ms(),
            biggest,
            slots: options.slots,
        });
        Ok(RdbInspect {
            feed: Feed::new(inspect).allowing_rest(),
        })
    }

    /// Parses the next chunk. Returns the number of bytes that belong to the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        self.feed.push(chunk)
    }

    /// Checks that the file is complete. Returns the report as JSON.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<String, Refused> {
        self.feed.finish()?;
        Ok(String::from_utf8_lossy(&self.feed.sink.report()).into_owned())
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// The properties of a valid file.
#[napi(object)]
pub struct RdbChecked {
    /// The word with which the file begins.
    #[napi(ts_type = "'REDIS' | 'VALKEY'")]
    pub format: String,
    /// RDB version.
    pub version: u32,
    /// `disabled`: the file contains 0; `none`: its version has no checksum.
    #[napi(ts_type = "'right' | 'disabled' | 'none'")]
    pub checksum: String,
    /// Number of keys.
    pub keys: f64,
    /// Number of keys in other databases than 0.
    pub other_databases: f64,
    /// The highest number of a database with keys, or 0 without keys.
    pub last_database: f64,
    /// Number of function libraries.
    pub functions: f64,
    /// The keys that are intact, but that holdfast cannot store. They are included in `keys`.
    pub unsupported: RdbUnsupported,
}

/// Checks a file.
#[napi(custom_finalize)]
pub struct RdbCheck {
    feed: Feed<Check>,
}

#[napi]
impl RdbCheck {
    /// Starts at the beginning of a file. Temporary files are created in `folder`.
    #[napi(constructor, catch_unwind)]
    pub fn new(folder: String) -> Self {
        RdbCheck {
            feed: Feed::new(Check::new(PathBuf::from(folder))),
        }
    }

    /// Parses the next chunk. Returns the number of bytes that belong to the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        self.feed.push(chunk)
    }

    /// Checks that the file is complete.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<(), Refused> {
        self.feed.finish()
    }

    /// The numbers until now.
    #[napi(getter, catch_unwind)]
    pub fn counts(&self) -> RdbChecked {
        let counts = self.feed.sink.counts();
        RdbChecked {
            format: crate::rdb::inspect::magic_name(counts.magic).into(),
            version: counts.version,
            checksum: crate::rdb::inspect::checksum_name(counts.checksum).into(),
            keys: counts.keys as f64,
            other_databases: counts.other_databases as f64,
            last_database: counts.last_database as f64,
            functions: counts.functions as f64,
            unsupported: self.feed.sink.unsupported().into(),
        }
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// Compares two files: reads one, then the other, then returns the differences.
#[napi(custom_finalize)]
pub struct RdbDiff {
    folder: PathBuf,
    feed: Feed<Side>,
    before: Option<Side>,
    diff: Option<Diff>,
}

#[napi]
impl RdbDiff {
    /// Starts at the beginning of the first file. Temporary files are created in `folder`.
    #[napi(constructor, catch_unwind)]
    pub fn new(folder: String) -> Self {
        let folder = PathBuf::from(folder);
        RdbDiff {
            feed: Feed::new(Side::new(folder.clone())),
            folder,
            before: None,
            diff: None,
        }
    }

    /// Parses the next chunk. Returns the number of bytes that belong to the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        self.feed.push(chunk)
    }

    /// Ends a file. The next chunk belongs to the second file. After the second file, `next` returns the
    /// differences.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<(), Refused> {
        self.feed.finish()?;
        let next = Feed::new(Side::new(self.folder.clone()));
        let side = std::mem::replace(&mut self.feed, next).sink;
        match self.before.take() {
            None => self.before = Some(side),
            Some(before) => self.diff = Some(Diff::new(before, side).map_err(io_failure)?),
        }
        Ok(())
    }

    /// Returns the next differences, about `bytes_wanted` bytes, or an empty Buffer at the end.
    #[napi(catch_unwind)]
    pub fn next(&mut self, bytes_wanted: u32) -> Result<Buffer, Refused> {
        let batch = match &mut self.diff {
            Some(diff) => diff.next_batch(bytes_wanted as usize).map_err(io_failure)?,
            None => Vec::new(),
        };
        Ok(batch.into())
    }

    /// Keys added, removed, changed, equal.
    #[napi(getter, catch_unwind)]
    pub fn counts(&self) -> Vec<f64> {
        let counts = self.diff.as_ref().map_or([0; 4], Diff::counts);
        counts.map(|count| count as f64).to_vec()
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// Options of a conversion.
#[napi(object, js_name = "NativeRdbConvertOptions")]
pub struct RdbConvertOptions {
    /// Version, 9 to 12.
    pub version: u32,
    /// Whether strings are compressed.
    pub compress: bool,
    /// A glob pattern for keys.
    pub pattern: Option<Uint8Array>,
    /// The types of keys to write.
    pub types: Vec<String>,
    /// The database to write.
    pub db: Option<f64>,
    /// Prefix for all keys.
    pub prefix: Option<Uint8Array>,
    /// Whether to remove expiry times.
    pub strip_ttl: bool,
    /// Whether to remove function libraries.
    pub drop_functions: bool,
    /// Whether keys that a keyspace cannot store are skipped.
    pub skip_unsupported: bool,
}

fn check_version(version: u32) -> Result<(), Refused> {
    if write::VERSIONS.contains(&version) {
        return Ok(());
    }
    let reason = format!("RDB version {version} cannot be written");
    Err(Refused::new(OUT_OF_RANGE, reason))
}

/// Converts a file to another version or content.
#[napi(custom_finalize)]
pub struct RdbConvert {
    feed: Feed<Convert>,
    /// Output for `read`, and the number of bytes that it has already returned.
    written: Vec<u8>,
    read: usize,
}

#[napi]
impl RdbConvert {
    /// Starts at the beginning of a file.
    #[napi(constructor, catch_unwind)]
    pub fn new(options: RdbConvertOptions) -> Result<Self, Refused> {
        check_version(options.version)?;
        let convert = Convert::new(ConvertOptions {
            version: options.version,
            compress: options.compress,
            pattern: options.pattern.map(|pattern| pattern.to_vec()),
            types: options.types,
            db: options.db.map(|db| db as u64),
            prefix: options.prefix.map(|prefix| prefix.to_vec()).unwrap_or_default(),
            strip_ttl: options.strip_ttl,
            drop_functions: options.drop_functions,
            skip_unsupported: options.skip_unsupported,
        });
        Ok(RdbConvert {
            feed: Feed::with_options(convert, Options::default()),
            written: Vec::new(),
            read: 0,
        })
    }

    /// Parses the next chunk. Returns the number of bytes that belong to the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        self.feed.push(chunk)
    }

    /// Copies the next output bytes to `target`. Returns their number, 0 at the end.
    #[napi(catch_unwind)]
    pub fn read(&mut self, mut target: Uint8Array) -> u32 {
        if self.read == self.written.len() {
            self.feed.sink.take_into(&mut self.written);
            self.read = 0;
        }
        // SAFETY: the bytes belong to the caller, which reads them after this call.
        let target = unsafe { target.as_mut() };
        let rest = &self.written[self.read..];
        let count = rest.len().min(target.len());
        target[..count].copy_from_slice(&rest[..count]);
        self.read += count;
        count as u32
    }

    /// Checks that the file is complete. Returns the end of the new file.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<Buffer, Refused> {
        self.feed.finish()?;
        Ok(self.feed.sink.finish().into())
    }

    /// The skipped keys that a keyspace cannot store.
    #[napi(getter, catch_unwind)]
    pub fn unsupported(&self) -> RdbUnsupported {
        self.feed.sink.unsupported().into()
    }

    /// Written keys, skipped keys, written bytes.
    #[napi(getter, catch_unwind)]
    pub fn counts(&self) -> Vec<f64> {
        self.feed.sink.counts().map(|count| count as f64).to_vec()
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// Converts an RDB file to the facts that `rdb/facts.ts` parses.
#[napi(custom_finalize)]
pub struct RdbFacts {
    feed: Feed<Facts>,
}

#[napi]
impl RdbFacts {
    /// Starts at the beginning of a file. Module values of more than `module_bytes_max` bytes are skipped.
    #[napi(constructor, catch_unwind)]
    pub fn new(module_bytes_max: f64, skip_unsupported: bool) -> Self {
        let facts = Facts::new(module_bytes_max as u64).skipping_unsupported(skip_unsupported);
        RdbFacts {
            feed: Feed::with_options(facts, Options::default()).allowing_rest(),
        }
    }

    /// Parses the next chunk. Returns the number of bytes that belong to the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<u32, Refused> {
        self.feed.push(chunk)
    }

    /// The skipped keys that a keyspace cannot store.
    #[napi(getter, catch_unwind)]
    pub fn unsupported(&self) -> RdbUnsupported {
        self.feed.sink.unsupported().into()
    }

    /// Returns the facts since the last call.
    #[napi(catch_unwind)]
    pub fn take(&mut self) -> Buffer {
        self.feed.sink.take().into()
    }

    /// Checks that the file is complete.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<(), Refused> {
        self.feed.finish()
    }

    /// The defect of the file, if it is the reason for a failed call.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        self.feed.fault()
    }
}

/// Options of a new file.
#[napi(object)]
pub struct RdbComposeOptions {
    /// Version, 9 to 12.
    pub version: u32,
    /// Whether strings are compressed.
    pub compress: bool,
    /// Metadata.
    pub aux: Vec<(String, Either<String, Uint8Array>)>,
    /// Folder for temporary files.
    pub folder: String,
}

/// Writes an RDB file from the facts of `rdb/facts.ts`.
#[napi(custom_finalize)]
pub struct RdbCompose {
    compose: Compose,
}

#[napi]
impl RdbCompose {
    /// Starts a file without keys.
    #[napi(constructor, catch_unwind)]
    pub fn new(options: RdbComposeOptions) -> Result<Self, Refused> {
        check_version(options.version)?;
        Ok(RdbCompose {
            compose: Compose::new(ComposeOptions {
                version: options.version,
                compress: options.compress,
                aux: options.aux.into_iter().map(field).collect(),
                folder: PathBuf::from(options.folder),
            }),
        })
    }

    /// Adds complete facts. Returns the completed bytes of the file.
    #[napi(catch_unwind)]
    pub fn push(&mut self, facts: &[u8]) -> Result<Buffer, Refused> {
        self.compose.push(facts).map(Buffer::from).map_err(refused)
    }

    /// Returns the end of the file.
    #[napi(catch_unwind)]
    pub fn finish(&mut self) -> Result<Buffer, Refused> {
        self.compose.finish().map(Buffer::from).map_err(refused)
    }

    /// Written keys and bytes.
    #[napi(getter, catch_unwind)]
    pub fn counts(&self) -> Vec<f64> {
        self.compose.counts().map(|count| count as f64).to_vec()
    }
}

/// The result of `TYPE` for an RDB type byte, null for an unknown one.
#[napi(catch_unwind)]
pub fn rdb_type_name(rdb_type: u8) -> Option<String> {
    type_name(rdb_type).map(str::to_string)
}
