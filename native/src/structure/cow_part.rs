//! A part of a large structure that frozen copies can share until it changes (copy-on-write).

use std::ops::Deref;
use std::sync::Arc;

/// A `T` that is either owned, or shared with frozen copies.
///
/// Freezing shares all parts, and the first change of a part copies it. A part that was never shared needs no
/// additional memory. Sharing moves only the header of the content to a reference-counted allocation.
///
/// The live structure counts the memory of shared parts ([`CowPart::box_bytes`]). When it has replaced or
/// removed a part, the frozen copy counts it ([`is_last_owner`]).
#[derive(Debug)]
pub enum CowPart<T> {
    /// Not shared.
    Own(T),
    /// Possibly shared with frozen copies.
    Shared(Arc<T>),
}

/// Heap memory of a reference-counted allocation: two counts, and the header of the content.
pub const fn box_bytes<T>() -> usize {
    2 * size_of::<usize>() + size_of::<T>()
}

/// Whether the frozen copy is the only owner.
pub fn is_last_owner<T>(piece: &Arc<T>) -> bool {
    Arc::strong_count(piece) == 1
}

impl<T> CowPart<T> {
    /// Heap memory that results from sharing.
    pub fn box_bytes(&self) -> usize {
        if self.is_shared() { box_bytes::<T>() } else { 0 }
    }

    /// Whether it may have to be copied before it changes.
    #[inline]
    pub fn is_shared(&self) -> bool {
        matches!(self, CowPart::Shared(_))
    }
}

impl<T: Clone + Default> CowPart<T> {
    /// Returns the content for changes. Copies it if it is shared.
    #[inline]
    pub fn edit(&mut self) -> &mut T {
        if self.is_shared() {
            self.unshare();
        }
        match self {
            CowPart::Own(content) => content,
            CowPart::Shared(_) => unreachable!("it has just parted from the others"),
        }
    }

    #[cold]
    fn unshare(&mut self) {
        if let CowPart::Shared(shared) = std::mem::replace(self, CowPart::Own(T::default())) {
            // The last owner does not need a copy.
            *self = CowPart::Own(Arc::try_unwrap(shared).unwrap_or_else(|shared| T::clone(&shared)));
        }
    }

    /// Shares the content.
    pub fn share(&mut self) -> Arc<T> {
        if let CowPart::Own(content) = self {
            *self = CowPart::Shared(Arc::new(std::mem::take(content)));
        }
        match self {
            CowPart::Shared(shared) => shared.clone(),
            CowPart::Own(_) => unreachable!("it has just been put into a box"),
        }
    }
}

impl<T> Deref for CowPart<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        match self {
            CowPart::Own(content) => content,
            CowPart::Shared(shared) => shared,
        }
    }
}

impl<T> From<T> for CowPart<T> {
    fn from(content: T) -> Self {
        CowPart::Own(content)
    }
}

impl<T> From<Arc<T>> for CowPart<T> {
    fn from(shared: Arc<T>) -> Self {
        CowPart::Shared(shared)
    }
}

impl<T: Default> Default for CowPart<T> {
    fn default() -> Self {
        CowPart::Own(T::default())
    }
}

impl<'a, T> IntoIterator for &'a CowPart<Vec<T>> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_do_not_affect_other_owners() {
        let mut piece = CowPart::from(vec![1, 2]);
        let (first, second) = (piece.share(), piece.share());
        assert!(piece.is_shared() && !is_last_owner(&first));
        piece.edit().push(3);
        assert_eq!(
            (&*piece, &*first, &*second),
            (&vec![1, 2, 3], &vec![1, 2], &vec![1, 2])
        );
        assert!(!piece.is_shared());
        drop(second);
        assert!(is_last_owner(&first));
    }

    #[test]
    fn the_last_owner_does_not_copy() {
        let mut piece = CowPart::from(vec![1, 2]);
        let address = piece.as_ptr();
        drop(piece.share());
        assert_eq!(piece.box_bytes(), 40);
        assert_eq!(piece.edit().as_ptr(), address);
        assert_eq!(piece.box_bytes(), 0);
    }
}
