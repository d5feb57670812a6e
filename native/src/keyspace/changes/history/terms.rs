//! The terms of the applied entries, also of those that the log has compacted.

use std::sync::Arc;

/// The number of terms that are kept. Each snapshot contains them.
const TERMS_MAX: usize = 1024;

/// The first entry of a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TermStart {
    /// The index of the entry.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// The CRC-32 of its data, which has the clocks of its leader, or 0 if unknown. Two copies of one directory use the
    /// same terms and indexes, but this differs between them (rule B4).
    pub crc: u32,
}

/// The starts of the newest terms in a log, in ascending order. Clones share the list.
///
/// An index alone does not identify an entry. If a majority loses the end of the log, the next leader writes other
/// entries at the same indexes. But it does so in another term, so index and term together are unique (rule P5).
#[derive(Clone, Debug, Default)]
pub struct Terms(Arc<[TermStart]>);

impl Terms {
    /// Takes the list from a snapshot.
    pub fn new(starts: impl IntoIterator<Item = TermStart>) -> Terms {
        Terms(starts.into_iter().collect())
    }

    /// Returns the list for a snapshot.
    pub fn starts(&self) -> &[TermStart] {
        &self.0
    }

    /// Adds a term, unless it is known. The first entry after a snapshot usually continues the term of the snapshot.
    pub(super) fn add(&mut self, start: TermStart) {
        if self.0.last().is_none_or(|last| last.term < start.term) {
            let kept = &self.0[self.0.len().saturating_sub(TERMS_MAX - 1)..];
            *self = Terms::new(kept.iter().copied().chain([start]));
        }
    }

    /// Returns the term of the entry at `index`, or 0 if it is older than the list. For an entry that is not applied
    /// yet, the result is the lowest term that it can have.
    pub(super) fn at(&self, index: u64) -> u64 {
        let count = self.0.partition_point(|start| start.index <= index);
        self.0[..count].last().map_or(0, |start| start.term)
    }

    /// Whether this log, which is applied up to `applied`, neither has nor will have the entry with `index` and `term`.
    /// Terms never fall within a log, so a higher one proves that before the log has reached `index`. Returns false if
    /// one of the terms is unknown.
    pub(super) fn excludes(&self, index: u64, term: u64, applied: u64) -> bool {
        let own = self.at(index);
        own != 0 && term != 0 && (own > term || (own < term && index <= applied))
    }
}
