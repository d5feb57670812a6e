//! Converts a file to JSON.
//!
//! The canonical format is for comparisons. It contains everything except the encodings of strings. Keys are
//! sorted by database and name, and members are sorted as well. Bytes are written as code points U+0000 to
//! U+00FF, and scores as the hexadecimal digits of their bits. Sorted keys are only available at the end of
//! the file, so a [`Sorter`] stores them, mostly in temporary files.
//!
//! The plain format is for people. It is written while the file is read: an array with an object for each
//! database.

mod text;
mod value;
mod writer;

use super::event::{ChecksumState, Event, KeyHead, Sink};
use super::format;
use super::tools::sorter::{Sorted, Sorter};
use std::io;
use std::path::PathBuf;
use value::Collected;
pub(super) use writer::Writer;

/// Approximate size of the output of [`Json::take`] in the canonical format.
pub const PIECE_BYTES: usize = 1 << 20;
/// The nesting depth of a key in the canonical format.
const KEY_DEPTH: usize = 2;

/// The kind of JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonFormat {
    /// Keys with their values.
    Plain,
    /// All details, comparable byte by byte.
    Canonical,
}

/// Information at the beginning of the canonical format. It is complete only after the whole file was read.
#[derive(Clone, Debug, Default)]
struct Summary {
    version: u32,
    functions: Vec<Vec<u8>>,
    checksum: Option<ChecksumState>,
}

impl Summary {
    fn event(&mut self, event: &Event<'_>) {
        match event {
            Event::Header { version, .. } => self.version = *version,
            Event::Function(source) => self.functions.push(source.to_vec()),
            Event::End(checksum) => self.checksum = Some(*checksum),
            _ => {}
        }
    }

    fn write(&self, writer: &mut Writer) {
        writer.name("rdb_version");
        writer.number(self.version);
        writer.name("crc");
        writer.text(match self.checksum {
            Some(ChecksumState::Right) | None => b"ok",
            Some(ChecksumState::Disabled) => b"zero(disabled)",
            Some(ChecksumState::None) => b"none(v<5)",
        });
        writer.name("functions");
        writer.open(b'[');
        for source in &self.functions {
            writer.item();
            writer.text(source);
        }
        writer.close(b']');
    }
}

/// A sink that produces JSON.
#[derive(Debug)]
pub struct Json {
    format: JsonFormat,
    writer: Writer,
    summary: Summary,
    /// Canonical format: the JSON of each finished key, and the sort key of the current one.
    rows: Option<Sorter>,
    sorted: Option<Sorted>,
    row_key: Vec<u8>,
    failure: Option<io::Error>,
    /// Plain format: the database with the open object.
    database: Option<u64>,
    rdb_type: u8,
    collected: Collected,
}

impl Json {
    /// Creates a sink with temporary files in the default folder of the system.
    pub fn new(format: JsonFormat) -> Self {
        Json::with_folder(format, std::env::temp_dir())
    }

    /// Creates a sink with temporary files in `folder`.
    pub fn with_folder(format: JsonFormat, folder: PathBuf) -> Self {
        Json {
            format,
            writer: Writer::new(format == JsonFormat::Canonical),
            summary: Summary::default(),
            rows: (format == JsonFormat::Canonical).then(|| Sorter::new(folder)),
            sorted: None,
            row_key: Vec::new(),
            failure: None,
            database: None,
            rdb_type: format::STRING,
            collected: Collected::default(),
        }
    }

    /// Returns the text since the last call. The canonical format is available after the end of the file, in
    /// pieces of about [`PIECE_BYTES`]. An empty piece marks its end.
    pub fn take(&mut self) -> Vec<u8> {
        if self.format == JsonFormat::Canonical && self.summary.checksum.is_none() {
            return Vec::new();
        }
        while self.writer.size() < PIECE_BYTES
            && let Some(sorted) = &mut self.sorted
        {
            match sorted.next() {
                Ok(Some((_, text))) => {
                    self.writer.item();
                    self.writer.raw(text);
                }
                Ok(None) => {
                    self.sorted = None;
                    self.end_canonical();
                }
                Err(error) => {
                    self.sorted = None;
                    self.failure = Some(error);
                }
            }
        }
        self.writer.take()
    }

    /// Returns the error if a temporary file caused the last failure.
    pub fn take_failure(&mut self) -> Option<io::Error> {
        self.failure.take()
    }

    fn begin_key(&mut self, head: &KeyHead<'_>) {
        self.rdb_type = head.rdb_type;
        if self.format == JsonFormat::Plain {
            self.open_database(head.db);
            self.writer.name_bytes(head.key);
        } else {
            self.row_key.clear();
            self.row_key.extend_from_slice(&head.db.to_be_bytes());
            self.row_key.extend_from_slice(head.key);
            self.canonical_head(head);
        }
        self.collected.begin(head.rdb_type, &mut self.writer);
    }

    fn canonical_head(&mut self, head: &KeyHead<'_>) {
        let writer = &mut self.writer;
        writer.open(b'{');
        writer.name("db");
        writer.number(head.db);
        writer.name("key");
        writer.text(head.key);
        writer.name("type");
        writer.text(format::type_name(head.rdb_type).unwrap_or_default().as_bytes());
        writer.name("rdb_type");
        writer.number(head.rdb_type);
        if let Some(ms) = head.expire_at_ms {
            writer.name("expire_at_ms");
            writer.number(ms);
        }
        if let Some(seconds) = head.idle_s {
            writer.name("idle_s");
            writer.number(seconds);
        }
        if let Some(freq) = head.freq {
            writer.name("freq");
            writer.number(freq);
        }
        writer.name("value");
    }

    fn end_key(&mut self) -> Result<(), String> {
        self.collected.end(self.rdb_type, self.format, &mut self.writer)?;
        let Some(rows) = &mut self.rows else {
            return Ok(());
        };
        self.writer.close(b'}');
        let text = self.writer.take();
        // Every key is written as the first one. Commas are added later.
        self.writer.set_depth(KEY_DEPTH);
        rows.push(&self.row_key, &text).map_err(|error| {
            let reason = format!("temporary file: {error}");
            self.failure = Some(error);
            reason
        })
    }

    fn open_database(&mut self, db: u64) {
        match self.database.replace(db) {
            Some(open) if open == db => return,
            Some(_) => self.writer.close(b'}'),
            None => {}
        }
        self.writer.item();
        self.writer.open(b'{');
    }

    fn begin(&mut self) {
        match self.format {
            JsonFormat::Plain => self.writer.open(b'['),
            // The keys are written before the enclosing brackets.
            JsonFormat::Canonical => self.writer.set_depth(KEY_DEPTH),
        }
    }

    fn end(&mut self) -> Result<(), String> {
        if self.format == JsonFormat::Plain {
            if self.database.is_some() {
                self.writer.close(b'}');
            }
            self.writer.close(b']');
            self.writer.end();
            return Ok(());
        }
        self.writer.set_depth(0);
        self.writer.open(b'{');
        self.summary.write(&mut self.writer);
        self.writer.name("keys");
        self.writer.open(b'[');
        match self.rows.take().map(Sorter::finish).transpose() {
            Ok(sorted) => {
                self.sorted = sorted;
                Ok(())
            }
            Err(error) => {
                let reason = format!("temporary file: {error}");
                self.failure = Some(error);
                Err(reason)
            }
        }
    }

    fn end_canonical(&mut self) {
        self.writer.close(b']');
        self.writer.close(b'}');
        self.writer.end();
    }
}

impl Sink for Json {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        self.summary.event(&event);
        match event {
            Event::Header { .. } => self.begin(),
            Event::SelectDb(db) if self.format == JsonFormat::Plain => self.open_database(db),
            Event::Key(head) => self.begin_key(&head),
            Event::EndKey => self.end_key()?,
            Event::End(_) => self.end()?,
            other => self.collected.take(other, &mut self.writer),
        }
        Ok(())
    }
}
