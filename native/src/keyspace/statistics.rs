//! The counters of all segments together.

use super::{DATABASES, Database, Segment, Stripe};
use crate::value::TYPES;

/// Number of keys and memory of a keyspace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// Number of keys, including expired ones that were not removed yet.
    pub keys: usize,
    /// Number of keys with an expiry.
    pub expires: usize,
    /// Both numbers for each database.
    pub databases: [(usize, usize); DATABASES as usize],
    /// Heap size of entries by type: string, hash, list, set, sorted set, stream.
    pub memory_by_type: [usize; TYPES],
    /// Heap size of the table: pages, directories, expiry indexes.
    pub table_bytes: usize,
    /// Number of keys that expired and were removed.
    pub expired: u64,
    /// Number of keys that were evicted because of the memory limit.
    pub evicted: u64,
    /// Keys that a read has found.
    pub hits: u64,
    /// Keys that a read has not found.
    pub misses: u64,
    /// Changes of keys.
    pub changes: u64,
}

impl Statistics {
    pub(super) fn add(&mut self, stripe: &Stripe) {
        self.table_bytes += stripe.own_bytes();
        self.hits += stripe.counters.hits.get();
        self.misses += stripe.counters.misses.get();
        self.changes += stripe.counters.changes.get();
        for (database, segment) in stripe.iter() {
            self.add_segment(database, segment);
        }
    }

    fn add_segment(&mut self, database: Database, segment: &Segment) {
        let (by_type, table) = segment.memory();
        let (keys, expires) = &mut self.databases[usize::from(database)];
        *keys += segment.len();
        *expires += segment.expires();
        self.keys += segment.len();
        self.expires += segment.expires();
        self.expired += segment.expired();
        self.table_bytes += table;
        for (total, bytes) in self.memory_by_type.iter_mut().zip(by_type) {
            *total += bytes;
        }
    }

    /// Returns the total size on the heap.
    pub fn memory(&self) -> usize {
        self.memory_by_type.iter().sum::<usize>() + self.table_bytes
    }
}
