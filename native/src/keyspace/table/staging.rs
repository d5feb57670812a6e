//! Staging tables contain loaded keys before they replace the content of a keyspace, or are added to it.

use crate::keyspace::memory::access::Tracking;
use crate::keyspace::memory::usage::access_bits;
use crate::keyspace::table::segment::{Partitioning, Segment};
use crate::keyspace::{
    Database, Entry, Expiry, KeyHasher, KeyReceiver, Keyspace, LoadedKey, SEGMENTS, StringBuilder, Stripe,
    Usage, segment_of,
};
use crate::lazy_free::drop_lazily;
use crate::value::{LimitsRef, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The parameters of all staging tables for a keyspace.
#[derive(Clone, Copy, Debug)]
pub struct StagingPlan {
    hasher: KeyHasher,
    partitioning: Partitioning,
    tracking: Tracking,
    access_s: u32,
    limits: LimitsRef,
}

impl StagingPlan {
    /// The hash function of the keyspace.
    #[inline]
    pub fn hasher(&self) -> KeyHasher {
        self.hasher
    }

    /// The limits for compact encodings of collections.
    pub fn limits(&self) -> LimitsRef {
        self.limits
    }

    /// Number of staging tables.
    pub fn parts(&self) -> usize {
        self.partitioning.parts()
    }

    /// Returns the index of the staging table for a key with this hash.
    #[inline]
    pub fn part_of(&self, database: Database, hash: u64) -> usize {
        self.partitioning_of(database).part_of(hash)
    }

    /// Only database 0 reserves memory for the expected keys.
    #[inline]
    fn partitioning_of(&self, database: Database) -> Partitioning {
        match database {
            0 => self.partitioning,
            _ => Partitioning::new(self.parts(), 0),
        }
    }

    fn segments(&self, database: Database, part: usize) -> Vec<Segment> {
        let partitioning = self.partitioning_of(database);
        (0..SEGMENTS)
            .map(|_| Segment::part(self.hasher, &partitioning, part))
            .collect()
    }

    /// Changes the number of threads and the expected number of keys.
    pub fn with_partitions(self, parts: usize, keys: usize) -> StagingPlan {
        StagingPlan {
            partitioning: Partitioning::new(parts, keys),
            ..self
        }
    }

    /// Creates all staging tables.
    pub fn staging_tables(&self) -> Vec<StagingTable> {
        let staging_table = |part| StagingTable {
            plan: *self,
            part,
            database: 0,
            segments: self.segments(0, part),
            others: BTreeMap::new(),
            receiver: None,
        };
        (0..self.parts()).map(staging_table).collect()
    }
}

/// The loaded keys of one partition. One thread at a time fills the table, so it needs no locks. At the end
/// of the load, the tables of all partitions are joined.
pub struct StagingTable {
    plan: StagingPlan,
    part: usize,
    /// The selected database.
    database: Database,
    /// The partition of each of its segments.
    segments: Vec<Segment>,
    /// The same for the databases that were selected before.
    others: BTreeMap<Database, Vec<Segment>>,
    /// If it is set, it gets each key, and the table stays empty.
    receiver: Option<KeyReceiver>,
}

impl std::fmt::Debug for StagingTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StagingTable").field("plan", &self.plan).finish()
    }
}

impl StagingTable {
    /// Sets the function that gets each key instead of this table.
    pub fn set_receiver(&mut self, receiver: Option<KeyReceiver>) {
        self.receiver = receiver;
    }

    /// Selects the database of the next keys.
    #[inline]
    pub fn select(&mut self, database: Database) {
        if database != self.database {
            let segments = self
                .others
                .remove(&database)
                .unwrap_or_else(|| self.plan.segments(database, self.part));
            self.others
                .insert(self.database, std::mem::replace(&mut self.segments, segments));
            self.database = database;
        }
    }

    fn take(&mut self, database: Database) -> Vec<Segment> {
        self.select(database);
        std::mem::take(&mut self.segments)
    }

    /// The hash function of the keyspace.
    pub fn hasher(&self) -> KeyHasher {
        self.plan.hasher
    }

    /// The limits for compact encodings of collections.
    pub fn limits(&self) -> LimitsRef {
        self.plan.limits
    }

    /// Prefetches the page that [`StagingTable::prefetch_slot`] reads.
    #[inline]
    pub fn prefetch_page(&self, hash: u64) {
        self.segments[segment_of(hash)].prefetch_page(hash);
    }

    /// Prefetches the slot that a key with this hash will be inserted into.
    #[inline]
    pub fn prefetch_slot(&self, hash: u64) {
        self.segments[segment_of(hash)].prefetch_slot(hash);
    }

    /// Whether the key exists.
    #[inline]
    pub fn contains(&self, hash: u64, key: &[u8]) -> bool {
        self.segments[segment_of(hash)].find(hash, key).is_some()
    }

    /// Inserts a string. The key must not exist. Neither may be longer than [`crate::keyspace::STRING_BYTES_MAX`].
    #[inline]
    pub fn put_string(&mut self, hash: u64, key: &[u8], text: &[u8], expiry: Expiry, usage: Option<Usage>) {
        self.put(hash, Entry::string(key, text, expire_at(expiry)), usage);
    }

    /// Creates a builder for a long string, for [`StagingTable::put_built`]. The key must not exist.
    pub fn string_builder(&self, key: &[u8], len: usize, expiry: Expiry) -> StringBuilder {
        StringBuilder::new(key, len, expire_at(expiry))
    }

    /// Inserts a string from a builder. Returns false if the string is incomplete.
    pub fn put_built(&mut self, hash: u64, filled: StringBuilder, usage: Option<Usage>) -> bool {
        let entry = filled.finish();
        let is_whole = entry.is_some();
        entry.into_iter().for_each(|entry| self.put(hash, entry, usage));
        is_whole
    }

    /// Inserts a collection, which must not be empty. The key must not exist.
    pub fn put_value(&mut self, hash: u64, key: &[u8], value: Value, expiry: Expiry, usage: Option<Usage>) {
        let entry = Entry::collection(key, value, expire_at(expiry));
        self.put(hash, entry, usage);
    }

    fn put(&mut self, hash: u64, entry: Entry, usage: Option<Usage>) {
        debug_assert_eq!(self.plan.hasher.hash(entry.key()), hash);
        let StagingPlan {
            tracking, access_s, ..
        } = self.plan;
        let used = usage.and_then(|usage| access_bits(tracking, usage, access_s));
        entry.set_access(used.unwrap_or_else(|| tracking.fresh(access_s)));
        let database = self.database;
        match &self.receiver {
            Some(KeyReceiver(receive)) => receive(LoadedKey { database, entry }),
            None => self.segments[segment_of(hash)].insert(hash, entry),
        }
    }
}

impl Drop for StagingTable {
    fn drop(&mut self) {
        let mut segments = std::mem::take(&mut self.segments);
        self.others
            .values_mut()
            .for_each(|others| segments.append(others));
        let bytes = segments.iter().map(Segment::used).sum();
        drop_lazily(segments, bytes);
    }
}

fn expire_at(expiry: Expiry) -> Option<i64> {
    match expiry {
        Expiry::At(at) => Some(at),
        Expiry::Never | Expiry::Keep => None,
    }
}

impl Keyspace {
    /// Plans staging tables for `parts` threads. `keys` is the expected number of keys.
    pub fn plan_staging(&self, parts: usize, keys: usize) -> StagingPlan {
        StagingPlan {
            hasher: self.hasher(),
            partitioning: Partitioning::new(parts, keys),
            tracking: self.tracking(),
            access_s: self.access_s(),
            limits: self.limits(),
        }
    }

    /// Replaces the content by that of all staging tables of a plan, which must be in their order.
    pub fn replace_with_staging(&self, staging_tables: Vec<StagingTable>) {
        let stripes = self.join_staging(staging_tables);
        self.replace_segments(self.lock_all(), stripes);
    }

    /// Joins all staging tables of a plan, which must be in their order, to one stripe for each segment.
    pub(super) fn join_staging(&self, mut staging_tables: Vec<StagingTable>) -> Vec<Stripe> {
        let plan = staging_tables.first().expect("a plan has a table").plan;
        assert_eq!(self.hasher(), plan.hasher);
        let databases: BTreeSet<Database> = staging_tables
            .iter()
            .flat_map(|table| table.others.keys().copied().chain([table.database]))
            .collect();
        let mut stripes: Vec<Stripe> = (0..SEGMENTS).map(|_| Stripe::default()).collect();
        for database in databases {
            let mut parts: Vec<_> = staging_tables
                .iter_mut()
                .map(|table| table.take(database).into_iter())
                .collect();
            for stripe in &mut stripes {
                let of_one = parts.iter_mut().filter_map(Iterator::next).collect();
                *stripe.get_mut(database) =
                    Segment::join_partitions(plan.hasher, of_one, &plan.partitioning_of(database));
            }
        }
        stripes
    }
}

#[cfg(test)]
#[path = "tests/staging.rs"]
mod tests;
