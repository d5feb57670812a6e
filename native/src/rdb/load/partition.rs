//! Builds the values of one partition, and adds them to its staging table ([`StagingTable`]).

use super::batch::{Batch, Key, Task};
use super::build::{self, Builder, Built};
use super::long_string::LongString;
use crate::keyspace::StagingTable;
use crate::rdb::RdbError;
use crate::rdb::event::{Event, Sink, StreamId};
use crate::rdb::format;
use crate::rdb::reader::{Reader, key_and_type};
use crate::value::{LimitsRef, Value};
use std::fmt::NumBuffer;

/// Number of table slots that are prefetched together.
const TASKS_TOGETHER: usize = 16;

/// Number of keys by result.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub keys: u64,
    /// Empty collections, which are left out.
    pub empty: u64,
}

/// Decodes the values of one partition of a load, and adds them to its [`StagingTable`]. It keeps only the
/// first error.
#[derive(Debug)]
pub struct PartitionBuilder {
    reader: Reader,
    sink: ValueSink,
    /// The first error, and the offset of its key. Later tasks are ignored.
    fault: Option<(u64, RdbError)>,
}

/// The event sink of the reader.
#[derive(Debug)]
struct ValueSink {
    staging_table: StagingTable,
    counts: Counts,
    /// The name of the current key.
    name: Vec<u8>,
    key: Option<Key>,
    builder: Option<Builder>,
    /// A long string that arrives in pieces.
    long: Option<LongString>,
    /// File size, the upper limit for strings.
    file_bytes: u64,
}

impl PartitionBuilder {
    /// Creates a builder that fills `staging_table`. `file_bytes` limits the size of strings; 0 if it is unknown.
    pub fn new(staging_table: StagingTable, file_bytes: u64) -> Self {
        PartitionBuilder {
            reader: Reader::for_values(),
            sink: ValueSink {
                staging_table,
                counts: Counts::default(),
                name: Vec::new(),
                key: None,
                builder: None,
                long: None,
                file_bytes,
            },
            fault: None,
        }
    }

    /// The first error, and the offset of its key.
    pub fn fault(&self) -> Option<&(u64, RdbError)> {
        self.fault.as_ref()
    }

    /// Number of built keys.
    pub fn counts(&self) -> Counts {
        self.sink.counts
    }

    /// Returns the staging table.
    pub fn into_staging_table(self) -> StagingTable {
        self.sink.staging_table
    }

    /// Processes a batch, up to the first error.
    pub fn process(&mut self, batch: &Batch) {
        self.sink.staging_table.hasher().use_for_collections();
        for (number, task) in batch.tasks().enumerate() {
            if self.fault.is_some() {
                return;
            }
            if number.is_multiple_of(TASKS_TOGETHER) {
                self.prefetch(batch, number + TASKS_TOGETHER);
            }
            if let Err(error) = self.run(&task) {
                let offset = task.key.or(self.sink.key).map_or(0, |key| key.offset);
                self.fault = Some((offset, error));
            }
        }
    }

    /// Prefetches the table slots for the next keys, and the pages for the keys after them.
    fn prefetch(&self, batch: &Batch, from: usize) {
        let staging_table = &self.sink.staging_table;
        let next = batch.hashes(from + TASKS_TOGETHER, TASKS_TOGETHER);
        next.for_each(|hash| staging_table.prefetch_page(hash));
        let these = batch.hashes(from, TASKS_TOGETHER);
        these.for_each(|hash| staging_table.prefetch_slot(hash));
    }

    fn run(&mut self, task: &Task<'_>) -> Result<(), RdbError> {
        let mut value = task.bytes;
        if let Some(key) = task.key {
            let (name, rest) = value.split_at(key.bytes);
            value = rest;
            let at_key = |reason: String| RdbError::damaged(key.offset, reason);
            self.sink.staging_table.select(key.database);
            self.sink.check(&key, name).map_err(at_key)?;
            self.sink.key = Some(key);
            if !task.ends {
                let ValueSink {
                    staging_table,
                    file_bytes,
                    ..
                } = &self.sink;
                self.sink.long = LongString::begin(staging_table, &key, name, value, *file_bytes);
                if self.sink.long.is_some() {
                    self.sink.keep_name(name);
                    return Ok(());
                }
            }
            self.sink.begin(&key, name);
            let offsets = [key.offset, key.value_offset];
            self.reader.begin_value(name, key.rdb_type, key.magic, offsets);
        }
        if self.sink.long.is_some() {
            return self.sink.continue_string(value, task.ends);
        }
        self.reader.push(value, &mut self.sink)?;
        if task.ends && !self.reader.is_after_value() {
            // The declared lengths do not match the value.
            let (offset, reason) = (self.reader.offset(), "value does not end where it should".into());
            return Err(RdbError::damaged(offset, reason));
        }
        Ok(())
    }
}

impl ValueSink {
    fn check(&self, key: &Key, name: &[u8]) -> Result<(), String> {
        if self.staging_table.contains(key.hash, name) {
            return Err("key occurs twice".into());
        }
        build::check_length(name)
    }

    /// Adds a piece to a long string, and stores the string if this is the last piece.
    fn continue_string(&mut self, bytes: &[u8], ends: bool) -> Result<(), RdbError> {
        if let Some(long) = &mut self.long {
            long.push(bytes, ends);
        }
        let (true, Some(key)) = (ends, self.key) else {
            return Ok(());
        };
        let Some(filled) = self.long.take() else {
            return Ok(());
        };
        let filled = filled.finish().map_err(|reason| {
            let context = key_and_type(&self.name, key.rdb_type);
            RdbError::damaged(key.value_offset, format!("{context}: {reason}"))
        })?;
        self.staging_table.put_built(key.hash, filled, key.usage);
        self.counts.keys += 1;
        Ok(())
    }

    fn put_value(&mut self, key: &Key, name: &[u8], value: Value) {
        self.staging_table
            .put_value(key.hash, name, value, key.expiry, key.usage);
        self.counts.keys += 1;
    }

    fn put_string(&mut self, key: &Key, name: &[u8], text: &[u8]) -> Result<(), String> {
        build::check_length(text)?;
        self.staging_table
            .put_string(key.hash, name, text, key.expiry, key.usage);
        self.counts.keys += 1;
        Ok(())
    }

    fn keep_name(&mut self, name: &[u8]) {
        self.name.clear();
        self.name.extend_from_slice(name);
    }

    fn begin(&mut self, key: &Key, name: &[u8]) {
        self.keep_name(name);
        self.builder = None;
        if key.rdb_type != format::STRING {
            self.builder = Some(Builder::new(key.rdb_type, key.fidelity, self.limits()));
        }
    }

    fn limits(&self) -> LimitsRef {
        self.staging_table.limits()
    }

    fn end(&mut self) {
        let (Some(key), Some(builder)) = (self.key, self.builder.take()) else {
            return;
        };
        match builder.finish() {
            Built::Value(value) => {
                let name = std::mem::take(&mut self.name);
                self.put_value(&key, &name, value);
                self.name = name;
            }
            Built::Str(_) | Built::Nothing => self.counts.empty += 1,
        }
    }
}

impl Sink for ValueSink {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match (event, &mut self.builder) {
            (Event::EndKey, _) => self.end(),
            // The loader receives the same event from its own reader, and lists the key.
            (Event::Unsupported { .. }, _) => self.builder = None,
            (other, Some(builder)) => builder.event(other)?,
            (Event::String(text), None) => {
                let (Some(key), name) = (self.key, std::mem::take(&mut self.name)) else {
                    return Ok(());
                };
                let mut buffer = NumBuffer::new();
                let put = self.put_string(&key, &name, text.as_bytes(&mut buffer));
                self.name = name;
                put?;
            }
            (_, None) => return Err("element of another type".into()),
        }
        Ok(())
    }

    fn count(&mut self, elements: u64, bytes: usize) {
        if let Some(builder) = &mut self.builder {
            builder.count(elements, bytes);
        }
    }

    fn pack(&mut self, rdb_type: u8, blob: &[u8]) -> bool {
        let builder = self.builder.as_mut();
        builder.is_some_and(|builder| builder.pack(rdb_type, blob))
    }

    fn stream_node(&mut self, master: StreamId, blob: &[u8]) -> bool {
        let builder = self.builder.as_mut();
        builder.is_some_and(|builder| builder.stream_node(master, blob))
    }
}
