//! Joins several files. Values are checked and copied byte for byte. Function libraries and module data that
//! several files contain are written once.

use super::checksum::Checksum;
use super::cursor::{Cursor, Parsed};
use super::event::{Event, KeyHead, Sink};
use super::filter::Filter;
use super::format::{self, Magic};
use super::reader::quoted;
use super::write::{EncodeOptions, Encoder};
use std::collections::{HashMap, HashSet};

/// The header of the joined file, and a filter for its keys.
#[derive(Clone, Debug)]
pub struct JoinOptions {
    /// The family of all files.
    pub magic: Magic,
    /// The newest version among the files.
    pub version: u32,
    /// Metadata for the new file. The metadata of the joined files is dropped.
    pub aux: Vec<(Vec<u8>, Vec<u8>)>,
    /// Selects the keys.
    pub filter: Filter,
    /// Whether the function libraries of all files but the first are dropped. Each shard of a store receives a
    /// library at its own time, and a deployment that replaces one during a save must not make the save fail.
    pub only_first_libraries: bool,
}

/// A sink that receives the events of each file in turn. [`Joiner::take`] returns the output.
pub struct Joiner {
    options: JoinOptions,
    encoder: Encoder,
    checksum: Checksum,
    /// The database of the current record.
    db: Option<u64>,
    skipped: bool,
    /// Sources of the written function libraries, by name. All masters of a cluster have the same libraries.
    functions: HashMap<Vec<u8>, Vec<u8>>,
    conflict: Option<String>,
    /// Module metadata of the next key.
    metadata: Vec<u8>,
    /// The current record of module data that belongs to no key.
    aux_record: Vec<u8>,
    written_aux: HashSet<Vec<u8>>,
    /// Module data that has to follow all keys.
    after_keys: Vec<u8>,
    keys: u64,
    /// Number of files that have begun.
    files: u64,
}

impl std::fmt::Debug for Joiner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Joiner").field("keys", &self.keys).finish()
    }
}

impl Joiner {
    /// Creates a joiner, and writes the header.
    pub fn new(options: JoinOptions) -> Self {
        let mut encoder = Encoder::new(EncodeOptions {
            version: options.version,
            exact: false,
            compress: true,
        });
        let header = match options.magic {
            Magic::Redis => format!("REDIS{:04}", options.version),
            Magic::Valkey => format!("VALKEY{:03}", options.version),
        };
        encoder.out.extend_from_slice(header.as_bytes());
        for (key, value) in &options.aux {
            encoder.out.push(format::AUX);
            encoder.text(key);
            encoder.text(value);
        }
        Joiner {
            options,
            encoder,
            checksum: Checksum::default(),
            db: None,
            skipped: false,
            functions: HashMap::new(),
            conflict: None,
            metadata: Vec::new(),
            aux_record: Vec::new(),
            written_aux: HashSet::new(),
            after_keys: Vec::new(),
            keys: 0,
            files: 0,
        }
    }

    /// Number of written keys.
    pub fn keys(&self) -> u64 {
        self.keys
    }

    /// Returns the output since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        let out = std::mem::take(&mut self.encoder.out);
        self.checksum.update(&out);
        out
    }

    /// Returns the end of the file.
    pub fn finish(&mut self) -> Vec<u8> {
        self.encoder.out.append(&mut self.after_keys);
        self.encoder.out.push(format::EOF);
        let mut out = self.take();
        if self.options.version >= format::OLDEST_CHECKSUM_VERSION {
            out.extend_from_slice(&self.checksum.value().to_le_bytes());
        }
        out
    }

    fn header(&mut self, magic: Magic, version: u32) -> Result<(), String> {
        self.files += 1;
        if magic != self.options.magic {
            return Err("files of Redis and of Valkey cannot be joined".into());
        }
        if version > self.options.version {
            let wanted = self.options.version;
            return Err(format!(
                "data of RDB version {version} cannot be written to a file of version {wanted}"
            ));
        }
        Ok(())
    }

    /// Returns the reason if the last error was a conflict between files, not a damaged file.
    pub fn take_conflict(&mut self) -> Option<String> {
        self.conflict.take()
    }

    /// Writes a function library. A server refuses to start if two libraries have the same name.
    fn function(&mut self, source: &[u8]) -> Result<(), String> {
        if self.options.only_first_libraries && self.files > 1 {
            return Ok(());
        }
        let name = format::library_name(source);
        match self.functions.get(name) {
            Some(written) if written == source => return Ok(()),
            Some(_) => {
                let reason = format!(
                    "the function library {} differs between the masters; load the same version on all of them",
                    quoted(name)
                );
                self.conflict = Some(reason.clone());
                return Err(reason);
            }
            None => {}
        }
        self.functions.insert(name.to_vec(), source.to_vec());
        self.encoder.out.push(format::FUNCTION);
        self.encoder.text(source);
        Ok(())
    }

    /// Writes the current record of module data, unless an earlier file had the same.
    fn end_module_aux(&mut self) {
        let record = std::mem::take(&mut self.aux_record);
        if record.is_empty() || self.written_aux.contains(&record) {
            return;
        }
        if is_after_keys(&record) {
            self.after_keys.extend_from_slice(&record);
        } else {
            self.encoder.out.extend_from_slice(&record);
        }
        self.written_aux.insert(record);
    }

    fn key(&mut self, head: &KeyHead<'_>) {
        let metadata = std::mem::take(&mut self.metadata);
        if self.skipped {
            return;
        }
        self.keys += 1;
        let encoder = &mut self.encoder;
        if self.db != Some(head.db) {
            self.db = Some(head.db);
            encoder.out.push(format::SELECT_DB);
            encoder.length(head.db);
        }
        if let Some(ms) = head.expire_at_ms {
            encoder.out.push(format::EXPIRE_MS);
            encoder.out.extend_from_slice(&ms.to_le_bytes());
        }
        if let Some(seconds) = head.idle_s {
            encoder.out.push(format::IDLE);
            encoder.length(seconds);
        }
        if let Some(count) = head.freq {
            encoder.out.extend_from_slice(&[format::FREQ, count]);
        }
        encoder.out.extend_from_slice(&metadata);
        encoder.out.push(head.rdb_type);
        encoder.text(head.key);
    }
}

impl Sink for Joiner {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        self.end_module_aux();
        match event {
            Event::Header { magic, version } => self.header(magic, version)?,
            Event::Function(source) => self.function(source)?,
            Event::Key(head) => {
                self.skipped = !self.options.filter.wants(&head)?;
                self.key(&head);
            }
            _ => {}
        }
        Ok(())
    }

    fn raw(&mut self, bytes: &[u8]) {
        if !self.skipped {
            self.encoder.out.extend_from_slice(bytes);
        }
    }

    fn module_aux(&mut self, bytes: &[u8]) {
        self.aux_record.extend_from_slice(bytes);
    }

    fn metadata(&mut self, bytes: &[u8]) {
        self.metadata.extend_from_slice(bytes);
    }
}

/// Whether the module expects this data after all keys.
fn is_after_keys(record: &[u8]) -> bool {
    let mut cursor = Cursor::new(record, 0);
    matches!(read_position(&mut cursor), Ok(format::MODULE_AUX_AFTER_KEYS))
}

/// Reads the position that a module requested. The record consists of the opcode, the module, the tag of a
/// number, and the number.
fn read_position(cursor: &mut Cursor<'_>) -> Parsed<u64> {
    cursor.u8()?;
    cursor.length()?;
    cursor.length()?;
    cursor.length()
}
