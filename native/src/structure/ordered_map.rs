//! An ordered map for keys that mostly arrive in ascending order. It consists of sorted runs of entries.

#[cfg(test)]
mod tests;

use super::cow_part::{CowPart, box_bytes, is_last_owner};
use std::collections::VecDeque;

/// Maximum number of entries in a run.
const RUN_ENTRIES_MAX: usize = 64;
/// A smaller run is merged with a neighbour, if the result has space for more entries.
const RUN_ENTRIES_MIN: usize = RUN_ENTRIES_MAX / 4;

type Run<K, V> = Vec<(K, V)>;

/// A map that keeps its entries in the order of their keys, in runs. No run is empty.
///
/// Each run contains up to [`RUN_ENTRIES_MAX`] entries. Runs are full after ascending insertions, and at
/// least a quarter full otherwise. A search is O(log n), and access to both ends is O(1). An insertion or removal
/// moves at most one run of entries, and sometimes the pointers to all runs. Frozen copies share the runs.
#[derive(Debug)]
pub struct OrderedMap<K, V> {
    runs: VecDeque<CowPart<Run<K, V>>>,
    len: usize,
    /// Sum of the capacities of all runs, in entries.
    capacity: usize,
    /// Number of runs that are allocated for sharing.
    shared: usize,
}

/// Position of an entry. The position after the last entry is `(runs, 0)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    run: usize,
    at: usize,
}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        OrderedMap {
            runs: VecDeque::new(),
            len: 0,
            capacity: 0,
            shared: 0,
        }
    }
}

impl<K: Clone, V: Clone> Clone for OrderedMap<K, V> {
    /// Returns a copy without spare capacity.
    fn clone(&self) -> Self {
        let runs: VecDeque<CowPart<Run<K, V>>> = self.runs.iter().map(|run| Vec::clone(run).into()).collect();
        OrderedMap {
            len: self.len,
            capacity: runs.iter().map(|run| run.capacity()).sum(),
            shared: 0,
            runs,
        }
    }
}

impl<K: Copy, V: Clone> OrderedMap<K, V> {
    /// Copies the map without spare capacity. `copy` copies a value. O(n).
    pub fn copied(&mut self, mut copy: impl FnMut(&mut V) -> V) -> Self {
        let (mut capacity, count) = (0, self.runs.len());
        let copy_run = |run: usize| {
            let run = self.edit(run);
            capacity += run.len();
            let mut copied = Vec::with_capacity(run.len());
            copied.extend(run.iter_mut().map(|(key, value)| (*key, copy(value))));
            copied.into()
        };
        let runs = (0..count).map(copy_run).collect();
        OrderedMap {
            runs,
            len: self.len,
            capacity,
            shared: 0,
        }
    }

    /// Returns a copy that shares all runs until this map changes them. O(runs).
    pub fn freeze(&mut self) -> Self {
        self.shared = self.runs.len();
        OrderedMap {
            runs: self.runs.iter_mut().map(|run| run.share().into()).collect(),
            len: self.len,
            capacity: self.capacity,
            shared: self.shared,
        }
    }

    /// Returns a run for changes. Copies it if it is shared.
    fn edit(&mut self, run: usize) -> &mut Run<K, V> {
        let run = &mut self.runs[run];
        if run.is_shared() {
            self.shared -= 1;
            self.capacity -= run.capacity();
            self.capacity += run.edit().capacity();
        }
        run.edit()
    }
}

impl<K, V> OrderedMap<K, V> {
    /// Heap memory that is never shared. Constant while the map does not change. O(1).
    pub fn own_bytes(&self) -> usize {
        self.runs.capacity() * size_of::<CowPart<Run<K, V>>>()
    }

    /// Heap memory of a frozen copy, without shared runs and the memory of values. O(runs).
    pub fn unshared_memory(&self) -> usize {
        let alone = |run: &CowPart<Run<K, V>>| match run {
            CowPart::Shared(shared) if !is_last_owner(shared) => 0,
            run => run.box_bytes() + run.capacity() * size_of::<(K, V)>(),
        };
        self.own_bytes() + self.runs.iter().map(alone).sum::<usize>()
    }
}

impl<K: Copy + Ord, V: Clone> OrderedMap<K, V> {
    /// Number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Heap memory, without the memory of values. O(1).
    pub fn memory(&self) -> usize {
        self.own_bytes() + self.capacity * size_of::<(K, V)>() + self.shared * box_bytes::<Run<K, V>>()
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        let position = self.find(key)?;
        Some(&self.runs[position.run][position.at].1)
    }

    /// Like [`OrderedMap::get`].
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let position = self.find(key)?;
        Some(&mut self.edit(position.run)[position.at].1)
    }

    /// Returns the entry with the lowest key.
    pub fn first(&self) -> Option<(K, &V)> {
        let (key, value) = self.runs.front()?.first()?;
        Some((*key, value))
    }

    /// Returns the entry with the highest key.
    pub fn last(&self) -> Option<(K, &V)> {
        let (key, value) = self.runs.back()?.last()?;
        Some((*key, value))
    }

    /// Like [`OrderedMap::last`].
    pub fn last_mut(&mut self) -> Option<(K, &mut V)> {
        let last = self.runs.len().checked_sub(1)?;
        let (key, value) = self.edit(last).last_mut()?;
        Some((*key, value))
    }

    /// Returns the entry with the highest key that is not above `key`.
    pub fn floor(&self, key: &K) -> Option<(K, &V)> {
        let run = self.runs.partition_point(|run| run[0].0 <= *key).checked_sub(1)?;
        let run = &self.runs[run];
        let at = run.partition_point(|(other, _)| other <= key).checked_sub(1)?;
        Some((run[at].0, &run[at].1))
    }

    /// Returns the number of keys that are not above `key`. Reads only the lengths of most runs.
    pub fn count_until(&self, key: &K) -> usize {
        let begun = self.runs.partition_point(|run| run[0].0 <= *key);
        let Some(last) = begun.checked_sub(1) else {
            return 0;
        };
        let whole: usize = self.runs.range(..last).map(|run| run.len()).sum();
        whole + self.runs[last].partition_point(|(other, _)| other <= key)
    }

    /// Returns the key selected by a random number. All keys have about the same probability.
    pub fn sample(&self, random: u64) -> Option<K> {
        let pick = |count: usize, random: u64| ((random * count as u64) >> 32) as usize;
        let run = self.runs.get(pick(self.runs.len(), random >> 32))?;
        let (key, _) = run.get(pick(run.len(), random & 0xffff_ffff))?;
        Some(*key)
    }

    /// Sets the value of a key. Returns the old value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let position = self.lower_bound(&key);
        if self.entry(position).is_some_and(|(other, _)| *other == key) {
            let old = &mut self.edit(position.run)[position.at].1;
            return Some(std::mem::replace(old, value));
        }
        self.len += 1;
        let position = self.reserve_entry(position);
        self.change(position.run, |run| run.insert(position.at, (key, value)));
        None
    }

    /// Removes a key. Returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let position = self.find(key)?;
        Some(self.take(position).1)
    }

    /// Removes entries from the lowest key on while `is_removed` returns true. Returns their values. Before
    /// each run, `prefetch` is called for all of its values.
    pub fn pop_first_while(
        &mut self,
        prefetch: impl Fn(&V),
        mut is_removed: impl FnMut(K, &V) -> bool,
    ) -> Vec<V> {
        let mut removed = Vec::new();
        while let Some(run) = self.runs.front() {
            run.iter().for_each(|(_, value)| prefetch(value));
            let count = run
                .iter()
                .take_while(|(key, value)| is_removed(*key, value))
                .count();
            let is_whole = count == run.len();
            self.len -= count;
            if is_whole {
                removed.extend(self.remove_run(0).into_iter().map(|(_, value)| value));
                continue;
            }
            if count > 0 {
                self.change(0, |run| {
                    removed.extend(run.drain(..count).map(|(_, value)| value))
                });
                self.shrink_run(0);
            }
            break;
        }
        removed
    }

    /// Iterates in the order of the keys.
    pub fn iter(&self) -> Range<'_, K, V> {
        Range {
            runs: &self.runs,
            front: Position { run: 0, at: 0 },
            back: self.end(),
        }
    }

    /// Iterates over the keys from `from` to `to`, including both.
    pub fn range(&self, from: &K, to: &K) -> Range<'_, K, V> {
        let mut back = self.lower_bound(to);
        if self.entry(back).is_some_and(|(other, _)| other == to) {
            back.at += 1;
            back = self.normalize(back);
        }
        Range {
            runs: &self.runs,
            front: self.lower_bound(from),
            back,
        }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        assert!(
            self.runs
                .iter()
                .all(|run| (1..=RUN_ENTRIES_MAX).contains(&run.len()))
        );
        let sum = |of: fn(&Run<K, V>) -> usize| self.runs.iter().map(|run| of(run)).sum::<usize>();
        assert_eq!((sum(Vec::len), sum(Vec::capacity)), (self.len, self.capacity));
        let shared = self.runs.iter().filter(|run| run.is_shared()).count();
        assert_eq!(shared, self.shared);
        assert!(self.iter().map(|(key, _)| key).is_sorted_by(|a, b| a < b));
    }

    fn end(&self) -> Position {
        Position {
            run: self.runs.len(),
            at: 0,
        }
    }

    fn normalize(&self, position: Position) -> Position {
        match self.runs.get(position.run) {
            Some(run) if position.at >= run.len() => Position {
                run: position.run + 1,
                at: 0,
            },
            _ => position,
        }
    }

    /// Returns the position of the first key that is not below `key`.
    fn lower_bound(&self, key: &K) -> Position {
        let run = self
            .runs
            .partition_point(|run| run.last().is_some_and(|(last, _)| last < key));
        let at = self
            .runs
            .get(run)
            .map_or(0, |run| run.partition_point(|(other, _)| other < key));
        Position { run, at }
    }

    fn find(&self, key: &K) -> Option<Position> {
        let position = self.lower_bound(key);
        self.entry(position)
            .is_some_and(|(other, _)| other == key)
            .then_some(position)
    }

    fn entry(&self, position: Position) -> Option<&(K, V)> {
        self.runs.get(position.run)?.get(position.at)
    }

    /// Changes a run and updates the total capacity.
    fn change<R>(&mut self, run: usize, change: impl FnOnce(&mut Run<K, V>) -> R) -> R {
        let run = self.edit(run);
        let before = run.capacity();
        let result = change(run);
        let after = run.capacity();
        self.capacity = self.capacity - before + after;
        result
    }

    /// Makes space for an entry at `position`, and returns its new position.
    fn reserve_entry(&mut self, position: Position) -> Position {
        let Position { run, at } = position;
        if run == self.runs.len() {
            let last = run
                .checked_sub(1)
                .filter(|&last| self.runs[last].len() < RUN_ENTRIES_MAX);
            if let Some(last) = last {
                return Position {
                    run: last,
                    at: self.runs[last].len(),
                };
            }
            self.runs.push_back(CowPart::default());
            return position;
        }
        if self.runs[run].len() < RUN_ENTRIES_MAX {
            return position;
        }
        const HALF: usize = RUN_ENTRIES_MAX / 2;
        let upper = self.change(run, |run| {
            let upper = run.split_off(HALF);
            run.shrink_to_fit();
            upper
        });
        self.capacity += upper.capacity();
        self.runs.insert(run + 1, upper.into());
        if at <= HALF {
            position
        } else {
            Position {
                run: run + 1,
                at: at - HALF,
            }
        }
    }

    fn take(&mut self, position: Position) -> (K, V) {
        self.len -= 1;
        let entry = self.change(position.run, |run| run.remove(position.at));
        self.shrink_run(position.run);
        entry
    }

    /// Reduces the memory of a run after a removal.
    fn shrink_run(&mut self, run: usize) {
        let left = self.runs[run].len();
        if left == 0 {
            self.remove_run(run);
            return;
        }
        if left * 4 <= self.runs[run].capacity() {
            self.change(run, |run| run.shrink_to(left * 2));
        }
        if left < RUN_ENTRIES_MIN {
            self.merge_small(run);
        }
    }

    fn remove_run(&mut self, run: usize) -> Run<K, V> {
        let removed = std::mem::take(self.edit(run));
        self.runs.remove(run);
        self.capacity -= removed.capacity();
        if self.runs.len() * 4 <= self.runs.capacity() {
            self.runs.shrink_to(self.runs.len() * 2);
        }
        removed
    }

    /// Merges a small run with the next one, or with the previous one.
    fn merge_small(&mut self, run: usize) {
        let left = if run + 1 < self.runs.len() {
            run
        } else {
            match run.checked_sub(1) {
                Some(before) => before,
                None => return,
            }
        };
        if self.runs[left].len() + self.runs[left + 1].len() <= RUN_ENTRIES_MAX / 2 {
            let right = self.remove_run(left + 1);
            self.change(left, |run| run.extend(right));
        }
    }
}

/// Iterates in the order of the keys, from both ends.
#[derive(Debug)]
pub struct Range<'a, K, V> {
    runs: &'a VecDeque<CowPart<Run<K, V>>>,
    front: Position,
    /// The position after the last entry.
    back: Position,
}

impl<'a, K: Copy, V> Iterator for Range<'a, K, V> {
    type Item = (K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        let run = self.runs.get(self.front.run)?;
        let (key, value) = run.get(self.front.at)?;
        self.front.at += 1;
        if self.front.at == run.len() {
            self.front = Position {
                run: self.front.run + 1,
                at: 0,
            };
        }
        Some((*key, value))
    }
}

impl<K: Copy, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        if self.back.at == 0 {
            let run = self.back.run.checked_sub(1)?;
            self.back = Position {
                run,
                at: self.runs.get(run)?.len(),
            };
        }
        self.back.at -= 1;
        let (key, value) = self.runs.get(self.back.run)?.get(self.back.at)?;
        Some((*key, value))
    }
}
