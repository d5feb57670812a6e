//! A hash table of positions in a vector.
//!
//! It consists of many small tables. When their average load is high, one of them splits in two. When it is
//! low, two are merged (linear hashing). So a change moves at most a few thousand positions. The number of
//! tables determines the table of a hash, so no directory is necessary.

use crate::structure::chunks::Chunks;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use smallvec::SmallVec;

/// Average number of positions in a table above which a table splits. A table that is about to split can have
/// twice as many, which fit into 4096 buckets.
const PER_TABLE: usize = 1792;

/// Average number of positions in a table below which tables are merged.
const JOINED_BELOW: usize = PER_TABLE / 4;

/// The low bits of a hash determine the bucket in a table. The next bits select the table, and the highest
/// seven are the tag.
const PLACE_BITS: u32 = 13;

/// Positions by 32-bit hash. The owner has the hashes, at the same positions.
#[derive(Debug)]
pub(super) struct Positions {
    /// Never empty.
    tables: SmallVec<HashTable<u32>, 1>,
    len: usize,
    /// Total size of the tables.
    table_bytes: usize,
}

/// Returns the position of a hash in a scan. It begins with the bits that select the table, in reverse order.
/// Therefore a table contains a contiguous range, and still does after a split.
pub(super) fn rank_of(hash: u32) -> u32 {
    hash.rotate_right(PLACE_BITS).reverse_bits()
}

fn hash_at(rank: u32) -> u32 {
    rank.reverse_bits().rotate_left(PLACE_BITS)
}

fn partial(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

impl Positions {
    /// Creates a table with capacity for `positions`.
    pub(super) fn with_capacity(positions: usize) -> Self {
        let first = HashTable::with_capacity(positions.min(PER_TABLE));
        Positions {
            table_bytes: first.allocation_size(),
            tables: SmallVec::inline([first]),
            len: 0,
        }
    }

    /// Reserves capacity for `positions`. The table must be empty.
    pub(super) fn reserve(&mut self, positions: usize) {
        debug_assert_eq!(self.len, 0);
        let count = positions.div_ceil(PER_TABLE).max(1);
        let whole = count.next_power_of_two();
        // Tables that have not split yet get twice as many.
        let unsplit = count - whole / 2..whole / 2;
        let capacity = |number| positions.div_ceil(whole) << u32::from(unsplit.contains(&number));
        self.tables = (0..count)
            .map(|number| HashTable::with_capacity(capacity(number)))
            .collect();
        self.table_bytes = self.tables.iter().map(HashTable::allocation_size).sum();
    }

    /// Creates a table with the positions `0..hashes.len()`.
    pub(super) fn of(hashes: &Chunks<u32>) -> Self {
        let mut positions = Positions::with_capacity(hashes.len());
        (0..hashes.len()).for_each(|at| positions.insert(at as u32, hashes));
        positions
    }

    /// Heap memory.
    pub(super) fn memory(&self) -> usize {
        let spilled = if self.tables.spilled() {
            self.tables.capacity()
        } else {
            0
        };
        self.table_bytes + spilled * size_of::<HashTable<u32>>()
    }

    /// Returns the table of a hash.
    fn table(&self, hash: u32) -> usize {
        let mask = self.tables.len().next_power_of_two() - 1;
        let chosen = (hash >> PLACE_BITS) as usize & mask;
        if chosen < self.tables.len() {
            chosen
        } else {
            chosen & (mask >> 1)
        }
    }

    /// Returns the positions in the table that contains `rank`, unordered, and the last rank of the table.
    pub(super) fn table_at(&self, rank: u32) -> (impl Iterator<Item = u32>, u32) {
        let chosen = self.table(hash_at(rank));
        let whole = self.tables.len().next_power_of_two();
        let is_unsplit = chosen < whole / 2 && chosen + whole / 2 >= self.tables.len();
        let choosing_bits = whole.trailing_zeros() - u32::from(is_unsplit);
        (
            self.tables[chosen].iter().copied(),
            rank | u32::MAX >> choosing_bits,
        )
    }

    /// Returns the position with this hash for which `is_it` returns true.
    pub(super) fn find(&self, hash: u32, mut is_it: impl FnMut(usize) -> bool) -> Option<usize> {
        let table = &self.tables[self.table(hash)];
        table
            .find(partial(hash), |&at| is_it(at as usize))
            .map(|&at| at as usize)
    }

    /// Returns the position with this hash for which `is_it` returns true. If there is none, inserts `at`,
    /// and the caller must append the hash.
    pub(super) fn find_or_insert(
        &mut self,
        hash: u32,
        at: u32,
        hashes: &Chunks<u32>,
        mut is_it: impl FnMut(usize) -> bool,
    ) -> Option<usize> {
        let table = &self.tables[self.table(hash)];
        let is_full = self.len >= self.tables.len() * PER_TABLE || table.len() == table.capacity();
        if is_full {
            if let Some(found) = self.find(hash, is_it) {
                return Some(found);
            }
            self.insert_hash(hash, at, hashes);
            return None;
        }
        let hash_of = |&at: &u32| partial(hashes[at as usize]);
        let chosen = self.table(hash);
        match self.tables[chosen].entry(partial(hash), |&at| is_it(at as usize), hash_of) {
            Entry::Occupied(found) => return Some(*found.get() as usize),
            Entry::Vacant(slot) => slot.insert(at),
        };
        self.len += 1;
        None
    }

    /// Inserts a new position.
    pub(super) fn insert(&mut self, at: u32, hashes: &Chunks<u32>) {
        self.insert_hash(hashes[at as usize], at, hashes);
    }

    fn insert_hash(&mut self, hash: u32, at: u32, hashes: &Chunks<u32>) {
        if self.len >= self.tables.len() * PER_TABLE {
            self.split_next(hashes);
        }
        self.len += 1;
        self.put(hash, at, hashes);
    }

    fn put(&mut self, hash: u32, at: u32, hashes: &Chunks<u32>) {
        let hash_of = |&at: &u32| partial(hashes[at as usize]);
        let chosen = self.table(hash);
        let table = &mut self.tables[chosen];
        let before = table.allocation_size();
        table.insert_unique(partial(hash), at, hash_of);
        self.table_bytes = self.table_bytes - before + table.allocation_size();
    }

    /// Adds a table, and moves positions to it from the table that they share bits with.
    fn split_next(&mut self, hashes: &Chunks<u32>) {
        let new = self.tables.len();
        let mask = (new + 1).next_power_of_two() - 1;
        let old = std::mem::take(&mut self.tables[new & (mask >> 1)]);
        self.table_bytes -= old.allocation_size();
        self.tables.push(HashTable::new());
        old.into_iter()
            .for_each(|at| self.put(hashes[at as usize], at, hashes));
    }

    /// Removes a position, which must exist.
    pub(super) fn remove(&mut self, at: u32, hashes: &Chunks<u32>) {
        let hash = hashes[at as usize];
        let chosen = self.table(hash);
        let slot = self.tables[chosen].find_entry(partial(hash), |&candidate| candidate == at);
        slot.expect("every position is in its table").remove();
        self.len -= 1;
        if self.tables.len() > 1 && self.len < self.tables.len() * JOINED_BELOW {
            self.join_last(hashes);
        }
    }

    /// Removes the last table, and moves its positions back to the table it was split from.
    fn join_last(&mut self, hashes: &Chunks<u32>) {
        if let Some(last) = self.tables.pop() {
            self.table_bytes -= last.allocation_size();
            last.into_iter()
                .for_each(|at| self.put(hashes[at as usize], at, hashes));
        }
    }

    /// Replaces a position, which must exist with this hash.
    pub(super) fn change(&mut self, from: u32, to: u32, hash: u32) {
        let chosen = self.table(hash);
        let slot = self.tables[chosen].find_mut(partial(hash), |&candidate| candidate == from);
        *slot.expect("every position is in its table") = to;
    }

    /// Panics if an invariant is broken.
    pub(super) fn verify(&self, hashes: &Chunks<u32>) {
        assert_eq!(self.len, hashes.len());
        assert_eq!(self.tables.iter().map(HashTable::len).sum::<usize>(), self.len);
        let table_bytes: usize = self.tables.iter().map(HashTable::allocation_size).sum();
        assert_eq!(self.table_bytes, table_bytes);
        for (at, &hash) in hashes.iter().enumerate() {
            assert_eq!(self.find(hash, |candidate| candidate == at), Some(at));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;

    #[test]
    fn tables_split_one_at_a_time() {
        let mut rng = Rng::new(5);
        let mut hashes = Chunks::with_capacity(0);
        let mut positions = Positions::with_capacity(0);
        for at in 0..20 * PER_TABLE {
            let tables = positions.tables.len();
            hashes.push(rng.next_u64() as u32);
            positions.insert(at as u32, &hashes);
            assert!(positions.tables.len() <= tables + 1);
            if (at + 1).is_multiple_of(PER_TABLE) {
                positions.verify(&hashes);
            }
        }
        assert_eq!(positions.tables.len(), 20);
        assert!(positions.tables.iter().all(|table| table.len() < 3 * PER_TABLE));
        for at in (0..20 * PER_TABLE).rev() {
            let tables = positions.tables.len();
            positions.remove(at as u32, &hashes);
            hashes.swap_remove(at);
            assert!(positions.tables.len() + 1 >= tables);
            if at.is_multiple_of(PER_TABLE) {
                positions.verify(&hashes);
            }
        }
        assert_eq!(positions.tables.len(), 1);
        positions.verify(&hashes);
    }

    #[test]
    fn reserved_memory_is_close_to_the_necessary_memory() {
        let mut rng = Rng::new(6);
        for count in [1, PER_TABLE, PER_TABLE + 1, 5 * PER_TABLE, 10_000, 16 * PER_TABLE] {
            let mut hashes = Chunks::with_capacity(0);
            let (mut reserved, mut grown) = (Positions::with_capacity(0), Positions::with_capacity(0));
            reserved.reserve(count);
            for at in 0..count {
                let hash = rng.next_u64() as u32;
                assert_eq!(reserved.find_or_insert(hash, at as u32, &hashes, |_| false), None);
                hashes.push(hash);
                grown.insert(at as u32, &hashes);
            }
            reserved.verify(&hashes);
            assert_eq!(reserved.tables.len(), grown.tables.len());
            assert!(reserved.memory() <= 2 * grown.memory());
            assert_eq!(
                reserved.find_or_insert(hashes[0], 0, &hashes, |at| at == 0),
                Some(0)
            );
        }
    }

    #[test]
    fn supports_equal_hashes() {
        let mut hashes = Chunks::with_capacity(0);
        (0..PER_TABLE + 100).for_each(|_| hashes.push(0xdead_beef));
        let mut positions = Positions::of(&hashes);
        positions.verify(&hashes);
        let last = hashes.len() - 1;
        positions.remove(7, &hashes);
        positions.change(last as u32, 7, hashes[last]);
        hashes.swap_remove(7);
        positions.verify(&hashes);
    }
}
