//! Converts a file to another version, and can select and rename keys.
//!
//! Values are copied as they are if the new version supports their type. Others are rebuilt in memory, one at
//! a time.

use super::file::FileWriter;
use super::{Failure, Tool};
use crate::rdb::event::{Event, KeyHead, Sink, StreamId};
use crate::rdb::filter::fits;
use crate::rdb::format;
use crate::rdb::load::{Builder, Fidelity};
use crate::rdb::write::EXACT_FIELD;
use crate::rdb::{Feature, UnsupportedKeys};
use crate::value::LimitsRef;

/// Settings of the conversion.
#[derive(Clone, Debug)]
pub struct ConvertOptions {
    /// Version, one of [`crate::rdb::write::VERSIONS`].
    pub version: u32,
    /// Whether to compress strings in rebuilt values.
    pub compress: bool,
    /// A glob pattern for keys.
    pub pattern: Option<Vec<u8>>,
    /// The accepted types, with the names that `TYPE` returns; `module` for all module values. Empty accepts
    /// all.
    pub types: Vec<String>,
    /// The number of the database.
    pub db: Option<u64>,
    /// Prefix for every key.
    pub prefix: Vec<u8>,
    /// Whether to remove expiries of keys and fields.
    pub strip_ttl: bool,
    /// Whether to remove function libraries.
    pub drop_functions: bool,
    /// Whether keys that a keyspace cannot store are left out and listed. Otherwise values of modules are copied,
    /// and the other keys of this kind refuse the file.
    pub skip_unsupported: bool,
}

impl ConvertOptions {
    /// Creates options for a complete conversion to `version`.
    pub fn all(version: u32) -> Self {
        ConvertOptions {
            version,
            compress: true,
            pattern: None,
            types: Vec::new(),
            db: None,
            prefix: Vec::new(),
            strip_ttl: false,
            drop_functions: false,
            skip_unsupported: false,
        }
    }
}

/// The state of the current key.
#[derive(Debug)]
enum Current {
    /// Left out.
    Skipped,
    /// Copied. `begin` is the position of its record in the output, as long as the value has no elements.
    Copied { begin: Option<usize> },
    /// Rebuilt.
    Built(Builder),
}

/// The attributes of the converted key.
#[derive(Debug, Default)]
struct Head {
    key: Vec<u8>,
    db: u64,
    expire_at_ms: Option<i64>,
    idle_s: Option<u64>,
    freq: Option<u8>,
    rdb_type: u8,
}

impl Head {
    fn view(&self) -> KeyHead<'_> {
        KeyHead {
            db: self.db,
            key: &self.key,
            rdb_type: self.rdb_type,
            expire_at_ms: self.expire_at_ms,
            idle_s: self.idle_s,
            freq: self.freq,
            offset: 0,
        }
    }
}

/// A sink that writes the converted file.
#[derive(Debug)]
pub struct Convert {
    options: ConvertOptions,
    file: FileWriter,
    head: Head,
    current: Current,
    keys: u64,
    skipped: u64,
    /// Whether a module has metadata for the next key. The versions that can be written have no form for it.
    has_metadata: bool,
    unsupported: UnsupportedKeys,
    refusal: Option<String>,
}

impl Convert {
    /// Creates a sink.
    pub fn new(options: ConvertOptions) -> Self {
        Convert {
            file: FileWriter::new(options.version, options.compress),
            has_metadata: false,
            unsupported: UnsupportedKeys::new(options.skip_unsupported),
            options,
            head: Head::default(),
            current: Current::Skipped,
            keys: 0,
            skipped: 0,
            refusal: None,
        }
    }

    /// Number of written keys, removed keys and written bytes.
    pub fn counts(&self) -> [u64; 3] {
        [self.keys, self.skipped, self.file.bytes()]
    }

    /// The keys that were left out because a keyspace cannot store them.
    pub fn unsupported(&self) -> &UnsupportedKeys {
        &self.unsupported
    }

    /// Replaces the content of `taken` with the output since the last call.
    pub fn take_into(&mut self, taken: &mut Vec<u8>) {
        let kept = match &self.current {
            // If the collection turns out to be empty, its record must be removed.
            Current::Copied { begin: Some(begin) } => self.file.encoder.out.len() - begin,
            _ => 0,
        };
        if let Current::Copied { begin: Some(begin) } = &mut self.current {
            *begin = 0;
        }
        self.file.take_into(taken, kept);
    }

    /// Returns the output since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        let mut taken = Vec::new();
        self.take_into(&mut taken);
        taken
    }

    /// Returns the end of the file.
    pub fn finish(&mut self) -> Vec<u8> {
        self.file.finish()
    }

    fn selects_all(&self) -> bool {
        let options = &self.options;
        options.pattern.is_none() && options.types.is_empty() && options.db.is_none()
    }

    fn selects(&self, head: &KeyHead<'_>) -> Result<bool, String> {
        let options = &self.options;
        let type_name = format::type_name(head.rdb_type).unwrap_or_default();
        Ok(options.db.is_none_or(|db| db == head.db)
            && (options.types.is_empty() || options.types.iter().any(|wanted| wanted == type_name))
            && fits(options.pattern.as_deref(), head.key)?)
    }

    /// Whether the encoded value can be copied.
    fn is_copied(&self, rdb_type: u8) -> bool {
        let is_timed = (format::HASH_METADATA_PRE_GA..=format::HASH_LISTPACK_EX).contains(&rdb_type);
        let is_left_out = rdb_type == format::MODULE_2 && self.options.skip_unsupported;
        format::is_known_to(rdb_type, self.options.version)
            && !(is_timed && self.options.strip_ttl)
            && !is_left_out
    }

    fn begin_key(&mut self, head: &KeyHead<'_>) -> Result<(), String> {
        let has_metadata = std::mem::take(&mut self.has_metadata);
        self.current = Current::Skipped;
        if !self.selects(head)? {
            self.skipped += 1;
            return Ok(());
        }
        if has_metadata {
            self.unsupported.add(head.db, head.key, Feature::Metadata);
            return Ok(());
        }
        self.head.key.clear();
        self.head.key.extend_from_slice(&self.options.prefix);
        self.head.key.extend_from_slice(head.key);
        self.head = Head {
            key: std::mem::take(&mut self.head.key),
            db: head.db,
            expire_at_ms: head.expire_at_ms.filter(|_| !self.options.strip_ttl),
            idle_s: head.idle_s,
            freq: head.freq,
            rdb_type: head.rdb_type,
        };
        self.file.select(head.db);
        if !self.is_copied(head.rdb_type) {
            let builder = Builder::new(head.rdb_type, Fidelity::Limits, LimitsRef::default());
            self.current = Current::Built(builder);
            return Ok(());
        }
        let begin = self.file.encoder.out.len();
        self.file.attributes(&self.head.view());
        self.file.encoder.out.push(head.rdb_type);
        self.file.encoder.text(&self.head.key);
        let may_be_empty = !matches!(
            format::type_name(head.rdb_type),
            Some("string" | "stream" | "module")
        );
        self.current = Current::Copied {
            begin: may_be_empty.then_some(begin),
        };
        Ok(())
    }

    fn element(&mut self, event: Event<'_>) -> Result<(), String> {
        match &mut self.current {
            Current::Skipped => Ok(()),
            Current::Copied { begin } => {
                *begin = None;
                Ok(())
            }
            Current::Built(builder) => match event {
                Event::ExpiringPair { field, value, .. } if self.options.strip_ttl => {
                    builder.event(Event::Pair(field, value))
                }
                event => builder.event(event),
            },
        }
    }

    fn end_key(&mut self) -> Result<(), String> {
        let is_written = match std::mem::replace(&mut self.current, Current::Skipped) {
            Current::Skipped => return Ok(()),
            Current::Copied { begin: Some(begin) } => {
                self.file.encoder.out.truncate(begin);
                false
            }
            Current::Copied { begin: None } => true,
            Current::Built(builder) => {
                let written = self.file.value(&self.head.view(), &builder.finish());
                self.refusable(written)?
            }
        };
        self.keys += u64::from(is_written);
        self.skipped += u64::from(!is_written);
        Ok(())
    }

    fn refusable<T>(&mut self, result: Result<T, String>) -> Result<T, String> {
        if let Err(reason) = &result {
            self.refusal = Some(reason.clone());
        }
        result
    }

    fn function(&mut self, source: &[u8]) -> Result<(), String> {
        if self.options.drop_functions {
            return Ok(());
        }
        let written = self.file.function(source);
        self.refusable(written)
    }
}

impl Sink for Convert {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            // The converted file uses regular type bytes, so it is no exact snapshot.
            Event::Aux { key, .. } if key == EXACT_FIELD => {}
            Event::Aux { key, value } => self.file.aux(key, value),
            Event::Function(source) => self.function(source)?,
            Event::ResizeDb { keys, expires } if self.selects_all() => self.file.resize(keys, expires),
            Event::SelectDb(db) if self.selects_all() => self.file.select(db),
            Event::KeyMetadata => self.has_metadata = true,
            Event::Unsupported { db, key, feature } if matches!(self.current, Current::Built(_)) => {
                self.unsupported.add(db, key, feature);
                self.current = Current::Skipped;
            }
            Event::Key(head) => self.begin_key(&head)?,
            Event::EndKey => self.end_key()?,
            Event::ResizeDb { .. } | Event::SelectDb(_) | Event::ModuleAux { .. } => {}
            Event::Header { .. } | Event::End(_) => {}
            element => self.element(element)?,
        }
        Ok(())
    }

    fn refusal(&self) -> Option<String> {
        self.unsupported.refusal()
    }

    fn raw(&mut self, bytes: &[u8]) {
        if let Current::Copied { .. } = self.current {
            self.file.encoder.out.extend_from_slice(bytes);
        }
    }

    fn module_aux(&mut self, bytes: &[u8]) {
        self.file.encoder.out.extend_from_slice(bytes);
    }

    fn pack(&mut self, rdb_type: u8, blob: &[u8]) -> bool {
        match &mut self.current {
            Current::Built(builder) => builder.pack(rdb_type, blob),
            _ => false,
        }
    }

    fn stream_node(&mut self, master: StreamId, blob: &[u8]) -> bool {
        match &mut self.current {
            Current::Built(builder) => builder.stream_node(master, blob),
            _ => false,
        }
    }
}

impl Tool for Convert {
    fn failure(&mut self) -> Option<Failure> {
        self.refusal.take().map(Failure::Refused)
    }
}
