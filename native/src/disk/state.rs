//! The state that results from the records of a log.

use super::block::Change;
use crate::log::breaks::Break;
use crate::log::{EntryId, HardState, Index, Record, Span, StoredEntry};

/// What the records of a log amount to, without the data of its entries. Both recovery and the writer apply each record to
/// it, so a log never contains a record that recovery would refuse.
#[derive(Clone, Debug, Default)]
pub struct LogState {
    pub hard_state: HardState,
    /// The newest snapshot.
    pub base: EntryId,
    /// At least the index of the base.
    pub last_index: Index,
    /// The first entry of each term, in ascending order. The terms of earlier entries are unknown.
    terms: Vec<EntryId>,
}

impl LogState {
    pub fn new(hard_state: HardState, base: EntryId, last_index: Index) -> LogState {
        let terms = Vec::new();
        LogState {
            hard_state,
            base,
            last_index,
            terms,
        }
    }

    /// Adds the terms of the entries, for a state that was not built from their records.
    pub fn with_terms_of(mut self, spans: &[Span]) -> LogState {
        self.terms = spans.iter().map(|span| span.first).collect();
        self.terms.dedup_by_key(|first| first.term);
        self
    }

    /// Whether a segment header would contain the same for both states.
    pub fn has_same_header(&self, other: &LogState) -> bool {
        (self.hard_state, self.base, self.last_index) == (other.hard_state, other.base, other.last_index)
    }

    /// Applies a record, or returns why it cannot follow the previous ones.
    pub fn apply(&mut self, change: &Change) -> Result<(), String> {
        match *change {
            Change::Raft(Record::Entry(StoredEntry { entry_id, .. })) => self.append(entry_id),
            Change::Raft(Record::HardState(next)) if next.term < self.hard_state.term => Err(format!(
                "term {} follows term {}",
                next.term, self.hard_state.term
            )),
            Change::Raft(Record::HardState(next)) => {
                self.hard_state = next;
                Ok(())
            }
            Change::Snapshot { entry_id, keeps_log } => self.set_base(entry_id, keeps_log),
        }
    }

    /// Adds an entry, and removes all entries from its index on (rule R1).
    fn append(&mut self, entry: EntryId) -> Result<(), String> {
        let index = entry.index;
        if index > self.last_index + 1 {
            return Err(format!("entry {index} follows entry {}", self.last_index));
        }
        if index <= self.base.index {
            return Err(format!(
                "entry {index} is in the snapshot up to {}",
                self.base.index
            ));
        }
        while self.terms.pop_if(|first| first.index >= index).is_some() {}
        if self.terms.last().is_none_or(|first| first.term != entry.term) {
            self.terms.push(entry);
        }
        self.last_index = index;
        Ok(())
    }

    /// Whether the log contains the last entry of a snapshot, so that later entries stay (rule S3).
    pub fn contains(&self, entry_id: EntryId) -> bool {
        if entry_id.index > self.last_index {
            return false;
        }
        let first = self.terms.iter().rfind(|first| first.index <= entry_id.index);
        let known = if entry_id.index == self.base.index {
            Some(&self.base)
        } else {
            first
        };
        known.is_some_and(|known| known.term == entry_id.term) || Break::BaseKeepsConflict.is_on()
    }

    fn set_base(&mut self, entry_id: EntryId, keeps_log: bool) -> Result<(), String> {
        let index = entry_id.index;
        if index < self.base.index {
            return Err(format!(
                "a snapshot at {index} follows one at {}",
                self.base.index
            ));
        }
        if keeps_log && index > self.last_index {
            return Err(format!("a snapshot at {index} keeps no entries"));
        }
        self.base = entry_id;
        if keeps_log {
            let covered = self.terms.partition_point(|first| first.index <= index);
            self.terms.drain(..covered.saturating_sub(1));
        } else {
            self.terms.clear();
            self.last_index = index;
        }
        Ok(())
    }
}

/// Adds an entry to a list of consecutive ones. A follower never rewrites its file when a new leader replaces entries. It
/// appends the new ones, so an entry with an earlier index removes all entries from that index on (rule R1).
pub fn replace_from(entries: &mut Vec<StoredEntry>, entry: StoredEntry) {
    let first = entries.first().map_or(0, |first| first.entry_id.index);
    entries.truncate(entry.entry_id.index.saturating_sub(first) as usize);
    crate::heap::reserve(entries, 1);
    entries.push(entry);
}
