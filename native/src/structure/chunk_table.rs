//! A hash table that mostly reads a single cache line before the entry itself.

use crate::structure::prefetch;
use std::mem::MaybeUninit;

/// Number of entries in a chunk.
const SLOTS: usize = 7;
/// Number of chunks that an iteration prefetches entries for.
const PREFETCHED_CHUNKS: usize = 2;
/// The highest bit of every tag, which is set for used slots.
const USED: u64 = 0x0080_8080_8080_8080;
/// The lowest bit of every tag.
const ONES: u64 = 0x0001_0101_0101_0101;
/// Position of the overflow count.
const OVERFLOW_SHIFT: u32 = 56;
/// A saturated overflow count is never decremented, because its true value is unknown.
const OVERFLOW_MAX: u64 = 255;

#[repr(C, align(64))]
struct Chunk<T> {
    /// Seven tags from the lowest byte on, with 0 for a free slot. The highest byte is the overflow count.
    control: u64,
    /// A slot is initialised if its tag is not 0.
    slots: [MaybeUninit<T>; SLOTS],
}

/// Iterates over the slots of the set bits in a mask.
#[derive(Clone, Copy)]
struct Slots(u64);

impl Iterator for Slots {
    type Item = usize;

    #[inline]
    fn next(&mut self) -> Option<usize> {
        if self.0 == 0 {
            return None;
        }
        let slot = self.0.trailing_zeros() as usize / 8;
        self.0 &= self.0 - 1;
        Some(slot)
    }
}

impl<T> Chunk<T> {
    fn empty() -> Chunk<T> {
        Chunk {
            control: 0,
            slots: [const { MaybeUninit::uninit() }; SLOTS],
        }
    }

    #[inline]
    fn used(&self) -> Slots {
        Slots(self.control & USED)
    }

    #[inline]
    fn is_used(&self, slot: usize) -> bool {
        self.control & 0x80 << (8 * slot) != 0
    }

    /// Returns the slots with this tag, and possibly other used slots.
    #[inline]
    fn tagged(&self, tag: u64) -> Slots {
        let differences = (self.control ^ (tag * ONES)) & (USED | (USED - ONES));
        Slots(differences.wrapping_sub(ONES) & !differences & self.control & USED)
    }

    #[inline]
    fn has_overflow(&self) -> bool {
        self.control >> OVERFLOW_SHIFT != 0
    }

    fn increment_overflow(&mut self) {
        if self.control >> OVERFLOW_SHIFT < OVERFLOW_MAX {
            self.control += 1 << OVERFLOW_SHIFT;
        }
    }

    fn decrement_overflow(&mut self) {
        let overflow = self.control >> OVERFLOW_SHIFT;
        debug_assert!(overflow > 0);
        if overflow < OVERFLOW_MAX {
            self.control -= 1 << OVERFLOW_SHIFT;
        }
    }

    #[inline]
    fn entry(&self, slot: usize) -> &T {
        assert!(self.is_used(slot), "the slot is taken");
        // SAFETY: a slot with a tag is initialized.
        unsafe { self.slots[slot].assume_init_ref() }
    }

    #[inline]
    fn entry_mut(&mut self, slot: usize) -> &mut T {
        assert!(self.is_used(slot), "the slot is taken");
        // SAFETY: a slot with a tag is initialized.
        unsafe { self.slots[slot].assume_init_mut() }
    }

    fn put(&mut self, tag: u64, entry: T) -> Result<(), T> {
        let Some(slot) = Slots(!self.control & USED).next() else {
            return Err(entry);
        };
        self.slots[slot].write(entry);
        self.control |= tag << (8 * slot);
        Ok(())
    }

    fn take(&mut self, slot: usize) -> T {
        assert!(self.is_used(slot), "the slot is taken");
        self.control &= !(0xff << (8 * slot));
        // SAFETY: the slot had a tag, so it is initialized. Now it has none, so it is never read again.
        unsafe { self.slots[slot].assume_init_read() }
    }
}

impl<T> Drop for Chunk<T> {
    fn drop(&mut self) {
        for slot in self.used() {
            // SAFETY: a slot with a tag is initialized, and it is not read after this.
            unsafe { self.slots[slot].assume_init_drop() };
        }
    }
}

/// An entry of the table.
pub trait Element {
    /// Prefetches the memory that the entry refers to.
    fn prefetch(&self) {}
}

/// A hash table of small entries, in chunks of one cache line.
///
/// A chunk of 64 bytes contains seven entries of eight bytes, a tag byte for each, and an overflow count. If a
/// chunk is full, its entries go to a later one, and all chunks that they pass count them. A search ends at a
/// chunk without overflow. A removal decrements the counts that the insertion has incremented, so no tombstones
/// are necessary (as in F14). The upper half of the low 32 bits of a hash selects the chunk. The lowest seven
/// bits are the tag.
///
/// An entry of eight bytes needs 9.1 bytes in a full table, and 10.7 at the maximum load. Every operation is
/// O(1). The table grows by a half or a third at a time, which moves every entry.
pub struct ChunkTable<T> {
    chunks: Box<[Chunk<T>]>,
    len: usize,
}

impl<T: Element> Default for ChunkTable<T> {
    fn default() -> Self {
        ChunkTable::with_capacity(0)
    }
}

/// Maximum number of entries: all slots of a single chunk, or six of seven.
const fn capacity_of(chunks: usize) -> usize {
    if chunks <= 1 {
        chunks * SLOTS
    } else {
        chunks * (SLOTS - 1)
    }
}

/// Returns the smallest number of chunks for `entries`. It is a power of two, or one and a half times a power
/// of two.
fn chunks_for(entries: usize) -> usize {
    let mut chunks = 0;
    while capacity_of(chunks) < entries {
        chunks = match chunks {
            0 => 1,
            power if power.is_power_of_two() => power + power.div_ceil(2),
            between => between / 3 * 4,
        };
    }
    chunks
}

#[inline]
fn tag_of(hash: u64) -> u64 {
    hash & 0x7f | 0x80
}

impl<T: Element> ChunkTable<T> {
    /// Creates a table with capacity for `entries`.
    pub fn with_capacity(entries: usize) -> Self {
        ChunkTable {
            chunks: (0..chunks_for(entries)).map(|_| Chunk::empty()).collect(),
            len: 0,
        }
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Number of entries that fit before the table has to grow.
    pub fn capacity(&self) -> usize {
        capacity_of(self.chunks.len())
    }

    /// Heap memory, without the memory of the entries.
    pub fn memory(&self) -> usize {
        size_of_val(&*self.chunks)
    }

    /// Number of slots, used or free.
    pub fn slots(&self) -> usize {
        self.chunks.len() * SLOTS
    }

    /// Returns the entry in a slot, or `None` if the slot is free or does not exist.
    pub fn at(&self, slot_number: usize) -> Option<&T> {
        let (chunk, slot) = (self.chunks.get(slot_number / SLOTS)?, slot_number % SLOTS);
        chunk.is_used(slot).then(|| chunk.entry(slot))
    }

    /// Like [`ChunkTable::at`]. The hash of the entry must not change.
    pub fn at_mut(&mut self, slot_number: usize) -> Option<&mut T> {
        let (chunk, slot) = (&mut self.chunks[slot_number / SLOTS], slot_number % SLOTS);
        chunk.is_used(slot).then(|| chunk.entry_mut(slot))
    }

    /// Returns the chunk that entries with this hash belong to. The table must have chunks.
    #[inline]
    fn home(&self, hash: u64) -> usize {
        (((hash & 0xffff_ffff) * self.chunks.len() as u64) >> 32) as usize
    }

    /// Prefetches the chunk that an entry with this hash will probably be inserted into.
    #[inline]
    pub fn prefetch_slot(&self, hash: u64) {
        if let Some(chunk) = self.chunks.get(self.home(hash)) {
            prefetch::to_write(chunk);
        }
    }

    #[inline]
    fn next(&self, chunk: usize) -> usize {
        if chunk + 1 == self.chunks.len() {
            0
        } else {
            chunk + 1
        }
    }

    /// Returns chunk and slot of the entry with this hash for which `is_it` returns true.
    #[inline]
    fn position(&self, hash: u64, mut is_it: impl FnMut(&T) -> bool) -> Option<(usize, usize)> {
        if self.chunks.is_empty() {
            return None;
        }
        let mut number = self.home(hash);
        for _ in 0..self.chunks.len() {
            let chunk = &self.chunks[number];
            let found = chunk.tagged(tag_of(hash)).find(|&slot| is_it(chunk.entry(slot)));
            if let Some(slot) = found {
                return Some((number, slot));
            }
            if !chunk.has_overflow() {
                return None;
            }
            number = self.next(number);
        }
        None
    }

    /// Returns the entry with this hash for which `is_it` returns true.
    #[inline]
    pub fn find(&self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<&T> {
        let (number, slot) = self.position(hash, is_it)?;
        Some(self.chunks[number].entry(slot))
    }

    /// Like [`ChunkTable::find`]. The hash of the entry must not change.
    #[inline]
    pub fn find_mut(&mut self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<&mut T> {
        let (number, slot) = self.position(hash, is_it)?;
        Some(self.chunks[number].entry_mut(slot))
    }

    /// Inserts an entry without a search for duplicates. `hash_of` is called if the table has to grow.
    pub fn insert(&mut self, hash: u64, entry: T, hash_of: impl Fn(&T) -> u64) {
        if self.len == self.capacity() {
            self.resize(chunks_for(self.len + 1), hash_of);
        }
        self.put(hash, entry);
    }

    /// Inserts an entry. There must be a free slot.
    fn put(&mut self, hash: u64, mut entry: T) {
        let mut number = self.home(hash);
        while let Err(back) = self.chunks[number].put(tag_of(hash), entry) {
            entry = back;
            self.chunks[number].increment_overflow();
            number = self.next(number);
        }
        self.len += 1;
    }

    /// Removes the entry with this hash for which `is_it` returns true.
    pub fn remove(&mut self, hash: u64, is_it: impl FnMut(&T) -> bool) -> Option<T> {
        let (number, slot) = self.position(hash, is_it)?;
        let mut overflow = self.home(hash);
        while overflow != number {
            self.chunks[overflow].decrement_overflow();
            overflow = self.next(overflow);
        }
        self.len -= 1;
        Some(self.chunks[number].take(slot))
    }

    /// Reduces the capacity to `entries`, or to the current number of entries.
    pub fn shrink_to(&mut self, entries: usize, hash_of: impl Fn(&T) -> u64) {
        let wanted = chunks_for(entries.max(self.len));
        if wanted < self.chunks.len() {
            self.resize(wanted, hash_of);
        }
    }

    fn resize(&mut self, chunks: usize, hash_of: impl Fn(&T) -> u64) {
        let mut fresh = ChunkTable {
            chunks: (0..chunks).map(|_| Chunk::empty()).collect(),
            len: 0,
        };
        self.drain_with(hash_of, |hash, entry| fresh.put(hash, entry));
        *self = fresh;
    }

    /// Removes all entries, and calls `take` with the hash of each.
    ///
    /// Entries are scattered in memory, so those of the next chunks are prefetched.
    pub fn drain_with(&mut self, hash_of: impl Fn(&T) -> u64, mut take: impl FnMut(u64, T)) {
        self.len = 0;
        let mut chunks = std::mem::take(&mut self.chunks);
        let announce = |chunk: &Chunk<T>| chunk.used().for_each(|slot| chunk.entry(slot).prefetch());
        chunks.iter().take(PREFETCHED_CHUNKS).for_each(announce);
        for number in 0..chunks.len() {
            chunks
                .get(number + PREFETCHED_CHUNKS)
                .into_iter()
                .for_each(announce);
            let chunk = &mut chunks[number];
            let (mut hashes, used) = ([0; SLOTS], chunk.used());
            for slot in used {
                hashes[slot] = hash_of(chunk.entry(slot));
            }
            for slot in used {
                take(hashes[slot], chunk.take(slot));
            }
        }
    }

    /// Iterates over all entries.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        let entries = |chunk: &'_ Chunk<T>| chunk.used();
        self.chunks
            .iter()
            .flat_map(move |chunk| entries(chunk).map(|slot| chunk.entry(slot)))
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self, hash_of: impl Fn(&T) -> u64) {
        assert_eq!(self.iter().count(), self.len);
        assert!(self.len <= self.capacity());
        let mut overflow = vec![0; self.chunks.len()];
        for (number, chunk) in self.chunks.iter().enumerate() {
            for slot in chunk.used() {
                let hash = hash_of(chunk.entry(slot));
                assert_eq!(chunk.control >> (8 * slot) & 0xff, tag_of(hash));
                let mut earlier = self.home(hash);
                while earlier != number {
                    overflow[earlier] += 1;
                    earlier = self.next(earlier);
                }
            }
        }
        for (chunk, overflow) in self.chunks.iter().zip(overflow) {
            let counted = chunk.control >> OVERFLOW_SHIFT;
            assert!(counted == overflow || (counted == OVERFLOW_MAX && overflow < counted));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;
    use std::collections::BTreeMap;
    use std::rc::Rc;

    impl<V> Element for (u64, V) {}
    impl Element for usize {}

    fn good(n: &u64) -> u64 {
        rapidhash::v3::rapidhash_v3(&n.to_le_bytes())
    }

    /// A poor hash function, with few chunks and tags.
    fn poor(n: &u64) -> u64 {
        ((n % 3) << 30) | (n % 2)
    }

    fn run(hash_of: fn(&u64) -> u64, values: usize, steps: usize) {
        let (mut table, mut model, mut rng) = (ChunkTable::default(), BTreeMap::new(), Rng::new(9));
        for step in 0..steps {
            let n = rng.below(values) as u64;
            let is_it = |&(other, _): &(u64, usize)| other == n;
            let hash = |&(n, _): &(u64, usize)| hash_of(&n);
            assert_eq!(
                table.find(hash_of(&n), is_it).copied(),
                model.get(&n).map(|&value| (n, value))
            );
            match rng.below(5) {
                0 | 1 => {
                    let removed = table.remove(hash_of(&n), is_it);
                    assert_eq!(removed, model.remove(&n).map(|value| (n, value)));
                }
                2 if rng.below(20) == 0 => table.shrink_to(rng.below(values), hash),
                _ => match table.find_mut(hash_of(&n), is_it) {
                    Some(entry) => {
                        entry.1 = step;
                        model.insert(n, step);
                    }
                    None => {
                        table.insert(hash_of(&n), (n, step), hash);
                        model.insert(n, step);
                    }
                },
            }
            if step % 101 == 0 {
                table.verify(hash);
                let mut all: Vec<_> = table.iter().copied().collect();
                all.sort_unstable();
                assert!(all.into_iter().eq(model.iter().map(|(&n, &value)| (n, value))));
                let found = (0..table.slots()).filter_map(|slot_number| table.at(slot_number));
                assert_eq!(found.count(), model.len());
            }
        }
    }

    #[test]
    fn behaves_like_a_map() {
        for values in [1, 7, 30, 400, 2_000] {
            run(good, values, 20_000);
        }
    }

    #[test]
    fn supports_equal_hashes() {
        run(poor, 40, 5_000);
        run(poor, 600, 10_000);
    }

    #[test]
    fn grows_by_a_half_or_a_third() {
        let sizes: Vec<usize> = (1..=12)
            .scan(0, |chunks, _| {
                *chunks = chunks_for(capacity_of(*chunks) + 1);
                Some(*chunks)
            })
            .collect();
        assert_eq!(sizes, [1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64]);
    }

    #[test]
    fn drops_every_entry_once() {
        let value = Rc::new(());
        let mut table = ChunkTable::default();
        for n in 0..1_000u64 {
            table.insert(good(&n), (n, value.clone()), |(n, _)| good(n));
        }
        for n in 0..500 {
            drop(table.remove(good(&n), |(other, _)| *other == n));
        }
        assert_eq!(Rc::strong_count(&value), 501);
        let mut rest = 0;
        table.drain_with(|(n, _)| good(n), |_, _| rest += 1);
        assert_eq!((rest, table.len(), Rc::strong_count(&value)), (500, 0, 1));
        table.insert(1, (1, value.clone()), |(n, _)| good(n));
        drop(table);
        assert_eq!(Rc::strong_count(&value), 1);
    }

    #[test]
    fn a_chunk_of_pointers_is_a_cache_line() {
        assert_eq!(size_of::<Chunk<usize>>(), 64);
        assert_eq!(ChunkTable::<usize>::with_capacity(768).memory(), 128 * 64);
    }
}
