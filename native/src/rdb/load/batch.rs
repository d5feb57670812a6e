//! Batches of encoded values, which the reader passes to the partition builders.

use super::build::Fidelity;
use crate::keyspace::{Database, Expiry, Usage};
use crate::rdb::format::Magic;

/// The header of a key.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    pub database: Database,
    pub hash: u64,
    /// Length of the key, which precedes the value.
    pub bytes: usize,
    pub rdb_type: u8,
    pub magic: Magic,
    pub fidelity: Fidelity,
    pub expiry: Expiry,
    pub usage: Option<Usage>,
    /// File offset of the type byte.
    pub offset: u64,
    /// File offset of the value.
    pub value_offset: u64,
}

/// Optional fields that few keys have.
#[derive(Clone, Copy, Debug)]
struct Extras {
    expiry: Expiry,
    usage: Option<Usage>,
}

/// A [`Key`] in a compact form. Batches contain one for each key, and small values are no larger than a
/// `Key`.
#[derive(Clone, Copy, Debug)]
struct PackedKey {
    hash: u64,
    offset: u64,
    /// Below 2^32, like the key's distance to its value.
    bytes: u32,
    value_distance: u32,
    database: Database,
    rdb_type: u8,
    magic: Magic,
    fidelity: Fidelity,
    has_extras: bool,
}

impl PackedKey {
    fn unpack(self, extras: Option<&Extras>) -> Key {
        Key {
            database: self.database,
            hash: self.hash,
            bytes: self.bytes as usize,
            rdb_type: self.rdb_type,
            magic: self.magic,
            fidelity: self.fidelity,
            expiry: extras.map_or(Expiry::Never, |extras| extras.expiry),
            usage: extras.and_then(|extras| extras.usage),
            offset: self.offset,
            value_offset: self.offset + u64::from(self.value_distance),
        }
    }
}

/// A key with the beginning of its value, or the continuation of the previous value.
#[derive(Clone, Copy, Debug)]
struct PackedTask {
    key: Option<PackedKey>,
    /// Number of bytes in the batch, including the key.
    bytes: u32,
    /// Whether this is the end of the value.
    ends: bool,
}

/// A [`PackedTask`] with its bytes. The key comes first.
#[derive(Clone, Copy, Debug)]
pub struct Task<'a> {
    pub key: Option<Key>,
    pub bytes: &'a [u8],
    /// Whether this is the end of the value.
    pub ends: bool,
}

/// Consecutive tasks of one partition.
#[derive(Debug, Default)]
pub struct Batch {
    tasks: Vec<PackedTask>,
    /// One for each key with `has_extras`, in their order.
    extras: Vec<Extras>,
    /// The bytes of all tasks, in their order.
    bytes: Vec<u8>,
}

impl Batch {
    /// Creates an empty batch. The system provides memory only for the part that is used.
    pub fn with_capacity(bytes: usize) -> Self {
        Batch {
            bytes: Vec::with_capacity(bytes),
            ..Batch::default()
        }
    }

    /// Creates a batch with a wrong length, which causes a panic.
    #[cfg(test)]
    pub fn truncated() -> Self {
        let mut batch = Batch::default();
        batch.continue_value();
        batch.add(0, b"more");
        batch.bytes.clear();
        batch
    }

    /// Number of bytes in keys and values.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the batch has no tasks.
    pub fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Removes all tasks, but keeps the memory.
    pub fn clear(&mut self) {
        self.tasks.clear();
        self.extras.clear();
        self.bytes.clear();
    }

    /// Starts a task for a key. Its value follows.
    #[inline]
    pub fn begin(&mut self, key: Key, name: &[u8]) {
        let has_extras = key.expiry != Expiry::Never || key.usage.is_some();
        if has_extras {
            let Key { expiry, usage, .. } = key;
            self.extras.push(Extras { expiry, usage });
        }
        self.bytes.extend_from_slice(name);
        let packed = PackedKey {
            database: key.database,
            hash: key.hash,
            offset: key.offset,
            bytes: name.len() as u32,
            value_distance: 0,
            rdb_type: key.rdb_type,
            magic: key.magic,
            fidelity: key.fidelity,
            has_extras,
        };
        self.push(Some(packed), name.len());
    }

    /// Starts a task that continues a value from the previous batch.
    pub fn continue_value(&mut self) {
        self.push(None, 0);
    }

    #[inline]
    fn push(&mut self, key: Option<PackedKey>, bytes: usize) {
        self.tasks.push(PackedTask {
            key,
            bytes: bytes as u32,
            ends: false,
        });
    }

    /// Adds bytes to the current value. `offset` is their position in the file.
    #[inline]
    pub fn add(&mut self, offset: u64, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        if let Some(task) = self.tasks.last_mut() {
            if let Some(key) = task.key.as_mut().filter(|key| key.bytes == task.bytes) {
                key.value_distance = (offset - key.offset) as u32;
            }
            task.bytes += bytes.len() as u32;
        }
    }

    /// Ends the current value.
    #[inline]
    pub fn end(&mut self) {
        if let Some(task) = self.tasks.last_mut() {
            task.ends = true;
        }
    }

    /// Returns the tasks in their order.
    pub fn tasks(&self) -> impl Iterator<Item = Task<'_>> {
        let (mut rest, mut extras) = (&self.bytes[..], self.extras.iter());
        self.tasks.iter().map(move |task| {
            let (bytes, following) = rest.split_at(task.bytes as usize);
            rest = following;
            let unpack = |key: PackedKey| key.unpack(if key.has_extras { extras.next() } else { None });
            Task {
                key: task.key.map(unpack),
                bytes,
                ends: task.ends,
            }
        })
    }

    /// Returns the key hashes of `count` tasks, starting at the index `from`.
    #[inline]
    pub fn hashes(&self, from: usize, count: usize) -> impl Iterator<Item = u64> {
        let tasks = self.tasks.iter().skip(from).take(count);
        tasks.filter_map(|task| task.key).map(|key| key.hash)
    }
}
