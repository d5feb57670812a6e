//! A hash table that keeps the insertion order.
//!
//! The entries are in a vector without gaps, and hash tables contain their 32-bit positions. A removal moves
//! the last entry to the free position. So the order depends only on the history of operations, and not on
//! the secrets of the hash function, which prevent attacks with colliding keys (see [`use_secrets`]).
//!
//! An entry needs 4 bytes for the hash and 6 to 11 bytes in a table, in addition to its own size. The vector
//! consists of chunks, and there are many small tables that split one at a time. Therefore the longest
//! insertion does not depend on the size of the map. Stored hashes allow a split without reading keys. `get`,
//! `insert`, `swap_remove` and `at` are O(1).

use crate::structure::chunks::{Chunks, FrozenChunks, Iter};
use std::cell::Cell;
use std::hash::BuildHasher;
use std::sync::LazyLock;

mod cursor;
mod entry;
mod page;
mod positions;

pub use cursor::Cursor;
pub use entry::{Entry, Keyed, Member, Pair};
pub use page::Page;
use positions::Positions;
use rapidhash::v3::{RapidSecrets, rapidhash_v3_seeded};

/// Maximum number of entries, because positions have 32 bits.
pub const ENTRIES_MAX: usize = u32::MAX as usize;

/// A single table is rebuilt when it needs more bytes for each entry. A full table needs a tenth.
const SPARSE_BYTES_PER_ENTRY: usize = 96;

/// Tables for fewer entries are not rebuilt.
const UNSHRUNK_ENTRIES_MAX: usize = 64;

/// The secrets of maps that belong to no keyspace, such as those of the RDB tools.
static OWN_SECRETS: LazyLock<RapidSecrets> =
    LazyLock::new(|| RapidSecrets::seed(std::hash::RandomState::new().hash_one(0u64)));

thread_local! {
    static SECRETS: Cell<Option<&'static RapidSecrets>> = const { Cell::new(None) };
}

/// Sets the secrets of the maps that this thread creates from now on.
///
/// A scan cursor is a position in the order of hashes, and the caller may send it to any process of the store. So a map
/// needs the secrets of its keyspace, which all those processes share. A small collection has no room for them, and
/// can become a map in any write. Instead, each thread sets them before it works on a keyspace.
#[inline]
pub fn use_secrets(secrets: &'static RapidSecrets) {
    SECRETS.set(Some(secrets));
}

/// Entries by key, in insertion order. Fields needed for a look-up come first.
#[derive(Debug)]
#[repr(C)]
pub struct IndexMap<E> {
    secrets: &'static RapidSecrets,
    /// Contains each of the positions `0..entries.len()` once.
    positions: Positions,
    entries: Chunks<E>,
    /// `hashes[i]` is the hash of the key of `entries[i]`.
    hashes: Chunks<u32>,
    /// Sum of [`Entry::heap_bytes`].
    heap_bytes: usize,
}

impl<E: Entry> Default for IndexMap<E> {
    fn default() -> Self {
        IndexMap::with_capacity(0)
    }
}

impl<E: Entry> IndexMap<E> {
    /// An empty map.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a map with capacity for `entries`.
    pub fn with_capacity(entries: usize) -> Self {
        IndexMap {
            secrets: SECRETS.get().unwrap_or_else(|| &OWN_SECRETS),
            entries: Chunks::with_capacity(entries),
            hashes: Chunks::with_capacity(entries),
            positions: Positions::with_capacity(entries),
            heap_bytes: 0,
        }
    }

    /// Creates a map with the secrets of this one, and with capacity for `entries`.
    pub fn empty_like(&self, entries: usize) -> Self {
        IndexMap {
            secrets: self.secrets,
            ..IndexMap::with_capacity(entries)
        }
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> u32 {
        (rapidhash_v3_seeded(key, self.secrets) >> 32) as u32
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Heap memory.
    pub fn memory(&self) -> usize {
        self.entries.memory() + self.hashes.memory() + self.positions.memory() + self.heap_bytes
    }

    /// Returns the position of a key.
    pub fn position(&self, key: &[u8]) -> Option<usize> {
        self.find(self.hash(key), key)
    }

    #[inline]
    fn find(&self, hash: u32, key: &[u8]) -> Option<usize> {
        self.entries.prefetch();
        self.positions.find(hash, |at| self.entries[at].has_key(key))
    }

    /// Returns the entry of a key.
    pub fn get(&self, key: &[u8]) -> Option<&E> {
        self.position(key).map(|at| &self.entries[at])
    }

    /// Whether the map contains a key.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.position(key).is_some()
    }

    /// Returns the entry at a position.
    pub fn at(&self, position: usize) -> Option<&E> {
        self.entries.get(position)
    }

    /// Changes the entry at a position below [`IndexMap::len`]. The key must stay the same.
    pub fn edit_at<R>(&mut self, position: usize, change: impl FnOnce(&mut E) -> R) -> R {
        let entry = self
            .entries
            .get_mut(position)
            .expect("the position is below the length");
        let before = entry.heap_bytes();
        let result = change(entry);
        self.heap_bytes = self.heap_bytes - before + entry.heap_bytes();
        debug_assert_eq!(self.hash(self.entries[position].key()), self.hashes[position]);
        result
    }

    /// Appends the entry that `make` returns, if the map does not contain `key`. Otherwise returns the
    /// position of the existing entry.
    pub fn insert_with(&mut self, key: &[u8], make: impl FnOnce() -> E) -> Result<(), usize> {
        let (hash, at) = (self.hash(key), self.entries.len());
        assert!(at < ENTRIES_MAX, "too many entries in one collection");
        let entries = &self.entries;
        entries.prefetch();
        let is_it = |at: usize| entries[at].has_key(key);
        if let Some(found) = self
            .positions
            .find_or_insert(hash, at as u32, &self.hashes, is_it)
        {
            return Err(found);
        }
        self.push(hash, make());
        Ok(())
    }

    /// Reserves capacity for `entries` in an empty map.
    pub fn reserve(&mut self, entries: usize) {
        if self.is_empty() {
            self.entries.reserve(entries);
            self.hashes.reserve(entries);
            self.positions.reserve(entries);
        }
    }

    /// Appends an entry. Replaces and returns an existing entry with the same key.
    pub fn insert(&mut self, entry: E) -> Option<E> {
        let hash = self.hash(entry.key());
        let Some(at) = self.find(hash, entry.key()) else {
            self.append(hash, entry);
            return None;
        };
        self.heap_bytes += entry.heap_bytes();
        let old = self.entries.get_mut(at).map(|old| std::mem::replace(old, entry));
        self.heap_bytes -= old.as_ref().map_or(0, Entry::heap_bytes);
        old
    }

    fn append(&mut self, hash: u32, entry: E) {
        let at = self.entries.len();
        assert!(at < ENTRIES_MAX, "too many entries in one collection");
        self.push(hash, entry);
        self.positions.insert(at as u32, &self.hashes);
    }

    /// Appends an entry without adding its position to [`IndexMap::positions`].
    fn push(&mut self, hash: u32, entry: E) {
        debug_assert_eq!(hash, self.hash(entry.key()));
        self.heap_bytes += entry.heap_bytes();
        self.entries.push(entry);
        self.hashes.push(hash);
    }

    /// Removes a key. The last entry takes its position.
    pub fn swap_remove(&mut self, key: &[u8]) -> Option<E> {
        self.position(key).map(|at| self.swap_remove_at(at))
    }

    /// Removes the entry at a position below [`IndexMap::len`]. The last entry takes its position.
    pub fn swap_remove_at(&mut self, position: usize) -> E {
        let last = self.entries.len() - 1;
        self.positions.remove(position as u32, &self.hashes);
        if position != last {
            self.positions
                .change(last as u32, position as u32, self.hashes[last]);
        }
        self.hashes.swap_remove(position);
        let entry = self.entries.swap_remove(position);
        self.heap_bytes -= entry.heap_bytes();
        self.shrink_if_sparse();
        entry
    }

    fn shrink_if_sparse(&mut self) {
        if self.positions.memory() > SPARSE_BYTES_PER_ENTRY * self.len().max(UNSHRUNK_ENTRIES_MAX) {
            self.positions = Positions::of(&self.hashes);
        }
    }

    /// Iterates over the entries in order.
    pub fn iter(&self) -> Iter<'_, E> {
        self.entries.iter()
    }

    /// Returns a copy of the entries that does not change. It shares the chunks of 512 entries until the map
    /// changes them. O(chunks).
    pub fn freeze(&mut self) -> FrozenEntries<E> {
        FrozenEntries(self.entries.freeze())
    }

    /// Visits about `count` entries. Returns the next cursor, or 0 after the last entry. A scan starts with
    /// 0. See [`Cursor`].
    pub fn scan(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(&E)) -> u64 {
        self.scan_positions(cursor, count, &mut |at| visit(&self.entries[at]))
    }

    /// Like [`IndexMap::scan`], but visits positions.
    pub fn scan_positions(&self, cursor: u64, count: usize, visit: &mut dyn FnMut(usize)) -> u64 {
        if let Cursor::Below(end) = Cursor::decode(cursor) {
            let end = self.len().min(end as usize);
            let start = end.saturating_sub(count.max(1));
            (start..end).for_each(visit);
            return Cursor::Below(start as u32).encode();
        }
        let mut page = Page::new(cursor, count);
        page.collect(self, 0, |_| true);
        let next = page.finish();
        page.positions().for_each(|(_, at)| visit(at));
        next
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant is broken.
    pub fn verify(&self) {
        self.entries.verify();
        self.hashes.verify();
        assert_eq!(self.hashes.len(), self.entries.len());
        self.positions.verify(&self.hashes);
        for (at, entry) in self.entries.iter().enumerate() {
            assert_eq!(self.hashes[at], self.hash(entry.key()));
            assert_eq!(self.position(entry.key()), Some(at));
        }
        let heap_bytes: usize = self.entries.iter().map(Entry::heap_bytes).sum();
        assert_eq!(self.heap_bytes, heap_bytes);
    }
}

/// An unchanging copy of the entries.
#[derive(Debug)]
pub struct FrozenEntries<E>(FrozenChunks<E>);

impl<E: Entry> FrozenEntries<E> {
    /// Number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entries in order.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.0.iter()
    }

    /// Heap memory that was never shared, without the memory of the entries. O(1).
    pub fn own_bytes(&self) -> usize {
        self.0.own_bytes()
    }

    /// Heap memory that the map does not count: removed chunks, and texts in them without another owner.
    /// O(entries).
    pub fn memory(&self) -> usize {
        self.0.memory(Entry::unshared_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::heap::counting::live_bytes;
    use proptest::prelude::*;
    use std::collections::{BTreeSet, VecDeque};
    use std::thread;

    #[derive(Clone, Debug)]
    enum Op {
        Insert(Vec<u8>, Vec<u8>),
        Remove(Vec<u8>),
        RemoveAt(usize),
        Edit(usize, Vec<u8>),
        /// Inserts this number of keys.
        InsertRun(u16),
        Freeze,
        Thaw,
    }

    fn key() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            proptest::collection::vec(b'a'..b'd', 0..4),
            proptest::collection::vec(any::<u8>(), 0..80)
        ]
    }

    fn op() -> impl Strategy<Value = Op> {
        prop_oneof![
            4 => (key(), key()).prop_map(|(k, v)| Op::Insert(k, v)),
            2 => key().prop_map(Op::Remove),
            1 => any::<usize>().prop_map(Op::RemoveAt),
            1 => (any::<usize>(), key()).prop_map(|(i, v)| Op::Edit(i, v)),
            1 => (0u16..700).prop_map(Op::InsertRun),
            1 => Just(Op::Freeze),
            1 => Just(Op::Thaw),
        ]
    }

    /// Also applies the operation to a vector of pairs.
    fn apply(op: Op, map: &mut IndexMap<Pair>, model: &mut Model) {
        let len = model.len();
        match op {
            Op::InsertRun(count) => (0..count).for_each(|n| {
                apply(Op::Insert(n.to_string().into(), b"v".to_vec()), map, model);
            }),
            Op::Insert(key, value) => {
                let old = map.insert(Pair::new(&key, &value));
                match model.iter_mut().find(|(k, _)| *k == key) {
                    Some(pair) => assert_eq!(
                        old.unwrap().value(),
                        std::mem::replace(&mut pair.1, value).as_slice()
                    ),
                    None => {
                        assert!(old.is_none());
                        model.push((key, value));
                    }
                }
            }
            Op::Remove(key) => {
                let at = model.iter().position(|(k, _)| *k == key);
                let removed = map.swap_remove(&key);
                assert_eq!(removed.is_some(), at.is_some());
                at.map(|at| model.swap_remove(at));
            }
            Op::RemoveAt(i) if len > 0 => {
                let removed = map.swap_remove_at(i % len);
                assert_eq!(removed.key(), model.swap_remove(i % len).0);
            }
            Op::Edit(i, value) if len > 0 => {
                map.edit_at(i % len, |pair| pair.set_value(&value));
                model[i % len].1 = value;
            }
            Op::RemoveAt(_) | Op::Edit(..) | Op::Freeze | Op::Thaw => {}
        }
    }

    type Model = Vec<(Vec<u8>, Vec<u8>)>;

    fn content<'a>(pairs: impl Iterator<Item = &'a Pair>) -> Model {
        pairs.map(|p| (p.key().to_vec(), p.value().to_vec())).collect()
    }

    proptest! {
        #[test]
        fn behaves_like_a_vector_of_pairs(ops in proptest::collection::vec(op(), 0..200)) {
            let mut map = IndexMap::new();
            let mut model = Model::new();
            let mut frozen: VecDeque<(FrozenEntries<Pair>, Model)> = VecDeque::new();
            for op in ops {
                match op {
                    Op::Freeze => frozen.push_back((map.freeze(), model.clone())),
                    Op::Thaw => drop(frozen.pop_front()),
                    op => apply(op, &mut map, &mut model),
                }
                map.verify();
                prop_assert_eq!(&content(map.iter()), &model);
                for (frozen, model) in &frozen {
                    prop_assert_eq!(&content(frozen.iter()), model);
                }
            }
        }

        #[test]
        fn a_scan_visits_all_remaining_entries(
            start in 1u32..200,
            count in 1usize..20,
            changes in proptest::collection::vec((any::<bool>(), any::<u32>()), 0..400),
        ) {
            let mut map = IndexMap::new();
            for n in 0..start {
                map.insert(Keyed::new(&n.to_le_bytes(), n));
            }
            let mut staying: BTreeSet<u32> = (0..start).collect();
            let mut seen = BTreeSet::new();
            let mut changes = changes.into_iter();
            let mut cursor = 0;
            loop {
                cursor = map.scan(cursor, count, &mut |entry: &Keyed<u32>| {
                    seen.insert(entry.payload);
                });
                if cursor == 0 {
                    break;
                }
                for (insert, n) in changes.by_ref().take(5) {
                    if insert {
                        map.insert(Keyed::new(&(1000 + n % 500).to_le_bytes(), 1000 + n % 500));
                    } else if map.len() > 1 {
                        let removed = map.swap_remove_at(n as usize % map.len());
                        staying.remove(&removed.payload);
                    }
                }
            }
            prop_assert!(staying.is_subset(&seen));
        }
    }

    /// Scans with these counts in turn, and calls `change` between the steps. Returns how often each key was
    /// visited.
    fn scanned(
        map: &mut IndexMap<Member>,
        counts: &[usize],
        change: impl Fn(&mut IndexMap<Member>),
    ) -> Vec<usize> {
        let (mut seen, mut cursor) = (vec![0; map.len()], 0);
        for &count in counts.iter().cycle() {
            cursor = map.scan(cursor, count, &mut |entry| {
                let number = entry.key().try_into().expect("a number");
                seen[u32::from_le_bytes(number) as usize] += 1;
            });
            if cursor == 0 {
                break;
            }
            change(map);
        }
        seen
    }

    fn numbers(range: std::ops::Range<u32>) -> IndexMap<Member> {
        let mut map = IndexMap::new();
        for n in range {
            map.insert(Member::new(&n.to_le_bytes(), ()));
        }
        map
    }

    #[test]
    fn a_scan_without_changes_visits_each_entry_once() {
        for len in [0, 1, 10, 1_791, 1_793, 5_000, 30_000] {
            for counts in [&[0, 1, 7][..], &[10], &[1_000, 3], &[usize::MAX]] {
                let seen = scanned(&mut numbers(0..len), counts, |_| {});
                assert!(seen.iter().all(|&times| times == 1), "{len} by {counts:?}");
            }
        }
    }

    #[test]
    fn a_scan_visits_entries_that_are_inserted_again() {
        let change = |map: &mut IndexMap<Member>| {
            // This changes the order of the other entries.
            for n in (0..3_000u32).filter(|n| n % 7 == 3) {
                let member = map.swap_remove(&n.to_le_bytes()).expect("a member");
                map.insert(member);
            }
        };
        let seen = scanned(&mut numbers(0..3_000), &[100, 5], change);
        assert!(seen.iter().all(|&times| times == 1));
    }

    #[test]
    fn a_scan_does_not_stop_between_equal_hashes() {
        let mut by_hash = std::collections::HashMap::new();
        let mut map = IndexMap::new();
        let equal = (0u32..).find_map(|n| Some((by_hash.insert(map.hash(&n.to_le_bytes()), n)?, n)));
        let (first, second) = equal.expect("among 2^32 there are some");
        for n in [first, second] {
            map.insert(Member::new(&n.to_le_bytes(), ()));
        }
        let mut seen = 0;
        let cursor = map.scan(0, 1, &mut |_| seen += 1);
        assert_eq!(seen, 2);
        assert_eq!(map.scan(cursor, 1, &mut |_| seen += 1), 0);
        assert_eq!(map.scan(u64::MAX, 1, &mut |_| seen += 1), 0);
        assert_eq!(seen, 2);
    }

    #[test]
    fn insert_with_creates_no_duplicates() {
        let mut map = IndexMap::new();
        assert_eq!(map.insert_with(b"a", || Keyed::new(b"a", 1)), Ok(()));
        assert_eq!(map.insert_with(b"a", || unreachable!()), Err(0));
        assert_eq!(map.get(b"a").map(|entry| entry.payload), Some(1));
    }

    #[test]
    fn memory_of_frozen_entries_is_counted_once() {
        let mut map = IndexMap::new();
        let base = live_bytes();
        let check = |map: &IndexMap<Pair>, frozen: &[FrozenEntries<Pair>]| {
            let said = map.memory() + frozen.iter().map(FrozenEntries::memory).sum::<usize>();
            assert_eq!(said as isize, live_bytes() - base);
        };
        for n in 0..5000u32 {
            map.insert(Pair::new(&n.to_le_bytes(), b"value"));
        }
        check(&map, &[]);
        let frozen = [map.freeze()];
        check(&map, &frozen);
        for n in 0..700u32 {
            map.swap_remove(&(n * 7).to_le_bytes());
            map.insert(Pair::new(&(n * 5).to_le_bytes(), b"another value"));
            check(&map, &frozen);
        }
        drop(frozen);
        check(&map, &[]);
        for n in 0..5000u32 {
            map.swap_remove(&n.to_le_bytes());
        }
        check(&map, &[]);
    }

    #[test]
    fn another_thread_reads_frozen_entries() {
        let mut map = IndexMap::new();
        for n in 0..20_000u32 {
            map.insert(Keyed::new(&n.to_le_bytes(), n));
        }
        for round in 0..5 {
            let frozen = map.freeze();
            let before: u64 = map.iter().map(|entry| u64::from(entry.payload)).sum();
            thread::scope(|scope| {
                scope.spawn(move || {
                    let sum: u64 = frozen.iter().map(|entry| u64::from(entry.payload)).sum();
                    assert_eq!((frozen.len(), sum), (20_000, before));
                });
                for n in 0..20_000u32 {
                    map.edit_at(n as usize, |entry| {
                        entry.payload = entry.payload.rotate_left(round + 1)
                    });
                    if n % 3 == 0 {
                        let removed = map.swap_remove_at(n as usize);
                        map.insert(removed);
                    }
                }
            });
            map.verify();
        }
    }

    #[test]
    fn removals_free_memory() {
        let mut map = IndexMap::new();
        for n in 0..10_000u32 {
            map.insert(Member::new(&n.to_le_bytes(), ()));
        }
        let full = map.memory();
        for n in 0..9_990u32 {
            map.swap_remove(&n.to_le_bytes()).unwrap();
        }
        map.verify();
        assert!(map.memory() < full / 30, "{} of {full}", map.memory());
    }
}
