//! A vector that consists of chunks.

use crate::structure::cow_part::{CowPart, box_bytes, is_last_owner};
use crate::structure::prefetch;
use std::iter::{Chain, Flatten};
use std::slice;
use std::sync::Arc;

/// Number of elements in a chunk. Changing an element of a shared chunk copies the whole chunk, but the
/// elements can share their texts.
const CHUNK: usize = 512;

/// A processor can load this number of bytes while it continues with other work.
const FETCHED_BYTES_MAX: usize = 4 * prefetch::LINE_BYTES;

/// A vector that grows without long pauses, because growing moves at most one small chunk. Frozen copies
/// share the full chunks.
#[derive(Debug)]
pub struct Chunks<T> {
    /// Full if there are others. Never shared.
    first: Vec<T>,
    /// All full, except the last one, which is not empty. Shared chunks are full.
    others: Vec<CowPart<Vec<T>>>,
    /// Number of chunks that are allocated for sharing.
    shared: usize,
}

/// Iterates over the elements in order.
pub type Iter<'a, T> = Chain<slice::Iter<'a, T>, Flatten<slice::Iter<'a, CowPart<Vec<T>>>>>;

impl<T: Clone> Default for Chunks<T> {
    fn default() -> Self {
        Chunks::with_capacity(0)
    }
}

impl<T: Clone> Chunks<T> {
    /// Creates an empty vector with capacity for the chunk pointers of `elements`.
    pub fn with_capacity(elements: usize) -> Self {
        Chunks {
            first: Vec::new(),
            others: Vec::with_capacity(elements.div_ceil(CHUNK).saturating_sub(1)),
            shared: 0,
        }
    }

    /// Reserves capacity for `elements` in an empty vector. Chunks after the first are allocated when they
    /// are needed.
    pub fn reserve(&mut self, elements: usize) {
        self.first.reserve_exact(elements.min(CHUNK));
        self.others
            .reserve_exact(elements.div_ceil(CHUNK).saturating_sub(1));
    }

    /// Number of elements.
    pub fn len(&self) -> usize {
        match self.others.last() {
            None => self.first.len(),
            Some(last) => self.others.len() * CHUNK + last.len(),
        }
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    /// Heap memory, without the memory of the elements.
    pub fn memory(&self) -> usize {
        let others = match self.others.last() {
            None => 0,
            Some(last) => (self.others.len() - 1) * CHUNK + last.capacity(),
        };
        self.others.capacity() * size_of::<CowPart<Vec<T>>>()
            + (self.first.capacity() + others) * size_of::<T>()
            + self.shared * box_bytes::<Vec<T>>()
    }

    /// Prefetches the elements of a small vector, while the caller searches for a position.
    #[inline]
    pub fn prefetch(&self) {
        let bytes = size_of_val(&*self.first);
        if bytes <= FETCHED_BYTES_MAX {
            let start = self.first.as_ptr().cast::<u8>();
            (0..bytes)
                .step_by(prefetch::LINE_BYTES)
                .for_each(|line| prefetch::to_read(start.wrapping_add(line)));
        }
    }

    /// Returns the element at a position.
    pub fn get(&self, at: usize) -> Option<&T> {
        match at.checked_sub(CHUNK) {
            None => self.first.get(at),
            Some(offset) => self.others.get(offset / CHUNK)?.get(offset % CHUNK),
        }
    }

    /// Like [`Chunks::get`].
    pub fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        match at.checked_sub(CHUNK) {
            None => self.first.get_mut(at),
            Some(offset) => self.edit(offset / CHUNK)?.get_mut(offset % CHUNK),
        }
    }

    /// Returns a chunk for changes. Copies it if it is shared.
    fn edit(&mut self, other: usize) -> Option<&mut Vec<T>> {
        let piece = self.others.get_mut(other)?;
        self.shared -= usize::from(piece.is_shared());
        Some(piece.edit())
    }

    /// Appends an element.
    pub fn push(&mut self, element: T) {
        if self.first.len() < CHUNK {
            if self.first.len() == self.first.capacity() {
                let more = (self.first.len() / 2).max(4).min(CHUNK - self.first.len());
                self.first.reserve_exact(more);
            }
            self.first.push(element);
            return;
        }
        match self.others.last_mut() {
            // Not shared, because it is not full.
            Some(CowPart::Own(last)) if last.len() < CHUNK => last.push(element),
            _ => {
                let mut chunk = Vec::with_capacity(CHUNK);
                chunk.push(element);
                self.others.push(chunk.into());
            }
        }
    }

    /// Removes the element at `at`, which must exist. The last element takes its position.
    pub fn swap_remove(&mut self, at: usize) -> T {
        let removed = match self.others.len().checked_sub(1) {
            None => self.first.pop(),
            Some(last) => self.edit(last).and_then(Vec::pop),
        };
        let mut removed = removed.expect("an element is there to be removed");
        if self.others.last().is_some_and(|last| last.is_empty()) {
            self.others.pop();
        }
        if let Some(element) = self.get_mut(at) {
            std::mem::swap(element, &mut removed);
        }
        self.shrink();
        removed
    }

    fn shrink(&mut self) {
        if self.others.capacity() > 8 * self.others.len().max(8) {
            self.others.shrink_to(2 * self.others.len());
        }
        if self.first.capacity() > 8 * self.first.len().max(8) {
            self.first.shrink_to(2 * self.first.len());
        }
    }

    /// Iterates over the elements in order.
    pub fn iter(&self) -> Iter<'_, T> {
        self.first.iter().chain(self.others.iter().flatten())
    }

    /// Returns a copy that shares all full chunks except the first. O(chunks).
    pub fn freeze(&mut self) -> FrozenChunks<T> {
        let is_last_full = self.others.last().is_none_or(|last| last.len() == CHUNK);
        let full = self.others.len() - usize::from(!is_last_full);
        let (shared, last) = self.others.split_at_mut(full);
        self.shared = full;
        FrozenChunks {
            first: self.first.clone(),
            full: shared.iter_mut().map(CowPart::share).collect(),
            last: last.first().map_or_else(Vec::new, |last| Vec::clone(last)),
        }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        assert!(self.first.len() <= CHUNK);
        assert!(self.others.is_empty() || self.first.len() == CHUNK);
        let full = |piece: &CowPart<Vec<T>>| piece.len() == CHUNK && piece.capacity() == CHUNK;
        if let Some((last, before)) = self.others.split_last() {
            assert!(before.iter().all(full) && !last.is_empty());
            assert!(full(last) || !last.is_shared());
        }
        let shared = self.others.iter().filter(|piece| piece.is_shared()).count();
        assert_eq!(shared, self.shared);
    }
}

/// An unchanging copy of the elements.
#[derive(Debug)]
pub struct FrozenChunks<T> {
    first: Vec<T>,
    full: Vec<Arc<Vec<T>>>,
    last: Vec<T>,
}

impl<T> FrozenChunks<T> {
    /// Number of elements.
    pub fn len(&self) -> usize {
        self.first.len() + self.full.len() * CHUNK + self.last.len()
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    /// The elements in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        let full = self.full.iter().flat_map(|piece| piece.iter());
        self.first.iter().chain(full).chain(&self.last)
    }

    /// Heap memory that was never shared, without the memory of the elements. O(1).
    pub fn own_bytes(&self) -> usize {
        let copied = self.first.capacity() + self.last.capacity();
        self.full.capacity() * size_of::<Arc<Vec<T>>>() + copied * size_of::<T>()
    }

    /// Heap memory that the original does not count. `owned` returns the memory that an element does not
    /// share. O(elements).
    pub fn memory(&self, owned: impl Fn(&T) -> usize) -> usize {
        let content =
            |piece: &Vec<T>| piece.capacity() * size_of::<T>() + piece.iter().map(&owned).sum::<usize>();
        let unshared = self.full.iter().filter(|piece| is_last_owner(piece));
        self.full.capacity() * size_of::<Arc<Vec<T>>>()
            + content(&self.first)
            + content(&self.last)
            + unshared
                .map(|piece| box_bytes::<Vec<T>>() + content(piece))
                .sum::<usize>()
    }
}

impl<T> std::ops::Index<usize> for Chunks<T> {
    type Output = T;

    #[inline]
    fn index(&self, at: usize) -> &T {
        match at.checked_sub(CHUNK) {
            None => &self.first[at],
            Some(offset) => &self.others[offset / CHUNK][offset % CHUNK],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;

    #[test]
    fn behaves_like_a_vector_across_pieces() {
        let (mut chunks, mut model, mut rng) = (Chunks::with_capacity(0), Vec::new(), Rng::new(3));
        for target in [CHUNK, CHUNK + 1, 3 * CHUNK + 5, 2 * CHUNK, CHUNK - 1, 5000, 1, 0] {
            while model.len() < target {
                let n = rng.next_u64();
                chunks.push(n);
                model.push(n);
            }
            while model.len() > target {
                let at = rng.below(model.len());
                assert_eq!(chunks.swap_remove(at), model.swap_remove(at));
            }
            chunks.verify();
            assert_eq!(chunks.len(), model.len());
            assert!(chunks.iter().eq(model.iter()));
            assert!((0..target).all(|at| chunks[at] == model[at] && chunks.get(at) == Some(&model[at])));
            assert_eq!(chunks.get(target), None);
            let held =
                chunks.first.capacity() + chunks.others.iter().map(|piece| piece.capacity()).sum::<usize>();
            assert_eq!(chunks.memory(), held * 8 + chunks.others.capacity() * 24);
        }
        assert!(chunks.memory() < 64 * 24);
    }

    #[test]
    fn frozen_elements_do_not_change() {
        let (mut chunks, mut rng) = (Chunks::with_capacity(0), Rng::new(4));
        let mut frozen: Vec<(FrozenChunks<u64>, Vec<u64>)> = Vec::new();
        for step in 0..30_000 {
            let len = chunks.len();
            match rng.below(4) {
                0 if len > 0 => drop(chunks.swap_remove(rng.below(len))),
                1 if len > 0 => *chunks.get_mut(rng.below(len)).expect("below the length") = step,
                _ => chunks.push(step),
            }
            if step % 700 == 0 {
                frozen.push((chunks.freeze(), chunks.iter().copied().collect()));
                if frozen.len() > 3 {
                    drop(frozen.swap_remove(rng.below(3)));
                }
                chunks.verify();
                for (frozen, model) in &frozen {
                    assert!(frozen.iter().eq(model) && frozen.len() == model.len());
                }
            }
        }
    }
}
