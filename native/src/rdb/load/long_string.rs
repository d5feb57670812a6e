//! Loads long strings piece by piece.

use super::batch::Key;
use crate::keyspace::{STRING_BYTES_MAX, StagingTable, StringBuilder};
use crate::rdb::cursor::Cursor;
use crate::rdb::format;
use crate::rdb::lzf::{self, Inflater, Output};

/// A long string that arrives in pieces. It is built in its final allocation, and its compressed form is
/// never complete in memory.
#[derive(Debug)]
pub struct LongString {
    builder: StringBuilder,
    /// For a compressed string.
    inflater: Option<Inflater>,
    /// Reported at the end of the string. If the file ends before, that error has priority.
    fault: Option<&'static str>,
}

impl Output for StringBuilder {
    fn reserve(&mut self, count: usize) -> bool {
        count <= self.left()
    }

    fn literals(&mut self, bytes: &[u8], count: usize) {
        self.append(&bytes[..count]);
    }

    fn repeat(&mut self, distance: usize, count: usize) -> bool {
        StringBuilder::repeat(self, distance, count)
    }
}

impl LongString {
    /// Creates a string from its first piece. Returns `None` if the general parser has to read the value.
    pub fn begin(
        staging_table: &StagingTable,
        key: &Key,
        name: &[u8],
        value: &[u8],
        file_bytes: u64,
    ) -> Option<Self> {
        let first = *value.first()?;
        if key.rdb_type != format::STRING || (first >> 6 == 3 && first != format::COMPRESSED) {
            return None;
        }
        let mut cursor = Cursor::new(value, key.value_offset);
        let (stored, compressed) = if first == format::COMPRESSED {
            cursor.take(1).ok()?;
            let (packed, length) = cursor.compressed_head().ok()?;
            (packed as u64, Some(length))
        } else {
            (cursor.text_head().ok()?, None)
        };
        if stored > file_bytes {
            return None;
        }
        let length = compressed.unwrap_or(stored as usize);
        if length > STRING_BYTES_MAX {
            return None;
        }
        let mut string = LongString {
            builder: staging_table.string_builder(name, length, key.expiry),
            inflater: compressed.map(|_| Inflater::default()),
            fault: None,
        };
        string.push(&value[cursor.read()..], false);
        Some(string)
    }

    /// Adds the next piece. `ends` marks the last one.
    pub fn push(&mut self, bytes: &[u8], ends: bool) {
        if self.fault.is_some() {
            return;
        }
        let pushed = match &mut self.inflater {
            Some(inflater) => inflater.push(bytes, ends, &mut self.builder),
            None if self.builder.append(bytes) => Ok(()),
            None => Err("value does not end where it should"),
        };
        self.fault = pushed.err();
    }

    /// Returns the string, or why it is invalid.
    pub fn finish(self) -> Result<StringBuilder, &'static str> {
        let short = match self.inflater {
            Some(_) => lzf::SHORTER,
            None => "value does not end where it should",
        };
        let is_short = self.builder.left() > 0;
        match self.fault.or(is_short.then_some(short)) {
            Some(reason) => Err(reason),
            None => Ok(self.builder),
        }
    }
}
