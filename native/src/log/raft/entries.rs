//! The entries of a log, and how far they are durable, committed and applied.

use crate::heap;
use crate::log::breaks::Break;
use crate::log::frames::ReceivedEntry;
use crate::log::outline::ENTRY_BYTES;
use crate::log::{
    Damage, DiskQueue, Fault, Index, Outline, Read, Reads, Record, StoredEntry, Term, invariant,
};
use crate::state_machine::PayloadHeader;
use std::collections::VecDeque;
use std::collections::vec_deque::Iter;
use std::sync::Arc;

/// The index and term of an entry. Two logs that contain the same entry id are identical up to it (Log Matching).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EntryId {
    /// The position in the log.
    pub index: Index,
    /// The term of the leader that has created the entry.
    pub term: Term,
}

/// What the data of an entry contains. The numbers are those in messages and log files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A new leader's first entry, which contains only timestamps.
    Noop = 1,
    /// Requests for the state machine.
    Normal = 2,
    /// The membership, which only the driver decodes.
    Configuration = 3,
}

impl EntryKind {
    /// Returns the kind with this number.
    pub fn from_code(code: u8) -> Option<EntryKind> {
        let kinds = [EntryKind::Noop, EntryKind::Normal, EntryKind::Configuration];
        kinds.into_iter().find(|kind| *kind as u8 == code)
    }

    /// Whether `data` is for the state machine. Any other entry only advances the applied index.
    pub fn is_payload(self, data: &[u8]) -> bool {
        self != EntryKind::Configuration && !data.is_empty()
    }
}

/// A log entry.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The term of the leader that has created the entry.
    pub term: Term,
    /// What `data` contains.
    pub kind: EntryKind,
    /// The entry's content. Reference-counted so that another thread can execute a slow entry without copying it.
    pub data: Arc<[u8]>,
    /// The size of this entry and all before it, so that the size of any range is a subtraction. 0 if it was read back.
    end: u64,
}

impl From<StoredEntry> for Entry {
    fn from(StoredEntry { entry_id, kind, data }: StoredEntry) -> Entry {
        Entry {
            term: entry_id.term,
            kind,
            data,
            end: 0,
        }
    }
}

impl Entry {
    /// Returns the data if it is for the state machine.
    pub fn payload(&self) -> Option<&Arc<[u8]>> {
        self.kind.is_payload(&self.data).then_some(&self.data)
    }
}

/// A change of the configurations in the log, which the driver has to follow (rule C1).
#[derive(Debug)]
pub struct ConfigurationChange {
    /// The index of the new entry, or of the first removed one.
    pub index: Index,
    /// The new configuration. `None` for a truncation.
    pub data: Option<Arc<[u8]>>,
}

/// The entries after the last compaction.
///
/// ```text
/// base.index <= durable <= last_index
/// base.index <= applied <= commit <= last_index
/// ```
#[derive(Debug)]
pub struct Entries {
    /// The base, and the oldest entries, whose data is only on disk (rule R11).
    evicted: Outline,
    /// The entries after those.
    list: VecDeque<Entry>,
    /// Reads evicted entries back. Without it, all entries stay in memory.
    reads: Option<Arc<Reads>>,
    /// Receives each new entry. Without a queue, an entry counts as durable immediately.
    queue: Option<Arc<DiskQueue>>,
    /// For each entry after the durable index, the sequence number of the disk request that writes it.
    writes: VecDeque<u64>,
    commit: Index,
    applied: Index,
    /// Appended and truncated membership entries, in order, until the shard driver collects them.
    pub configuration_changes: Vec<ConfigurationChange>,
}

impl Entries {
    /// Creates an empty log that follows the already applied snapshot `base`.
    pub fn new(base: EntryId, queue: Option<Arc<DiskQueue>>) -> Entries {
        Entries {
            evicted: Outline::new(base, 0),
            reads: None,
            list: VecDeque::new(),
            queue,
            writes: VecDeque::new(),
            commit: base.index,
            applied: base.index,
            configuration_changes: Vec::new(),
        }
    }

    /// Takes over the entries that are on disk at startup. If a snapshot has been stored since they were read, only those
    /// that continue it remain, as in the files (rule S3).
    pub fn recover(&mut self, mut stored: Outline, reads: Option<Arc<Reads>>) {
        let base = self.base();
        assert_eq!(self.last_index(), base.index, "recovered entries come first");
        stored.start_after(base, stored.term(base.index) == Some(base.term));
        for span in stored
            .spans()
            .iter()
            .filter(|span| span.kind == EntryKind::Configuration)
        {
            let (index, data) = (span.first.index, Some(span.sample[..].into()));
            self.configuration_changes
                .push(ConfigurationChange { index, data });
        }
        (self.evicted, self.reads) = (stored, reads);
    }

    /// The log starts after this entry. A snapshot covers all entries up to it.
    pub fn base(&self) -> EntryId {
        self.evicted.base()
    }

    /// The index of the last entry. In an empty log, that of the last compacted entry.
    pub fn last_index(&self) -> Index {
        self.evicted.last().index + self.list.len() as u64
    }

    /// The highest index on the disk (rule R7).
    pub fn durable(&self) -> Index {
        self.last_index() - self.writes.len() as u64
    }

    /// The highest index that is known to be committed.
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// The last entry that the state machine has finished. This, and not the commit index, is announced to other peers
    /// (rule R6). Otherwise a follower could acknowledge a write that the next leased read on the leader misses.
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// Returns `None` unless the entry is in memory.
    pub fn get(&self, index: Index) -> Option<&Entry> {
        self.list
            .get(index.checked_sub(self.evicted.last().index + 1)? as usize)
    }

    /// Returns `None` if `index` is outside the log. The last compacted entry (`base`) still has a known term.
    pub fn term(&self, index: Index) -> Option<Term> {
        self.get(index)
            .map(|entry| entry.term)
            .or_else(|| self.evicted.term(index))
    }

    /// Returns the entries in `(index, last]`, or `None` unless all of them are in memory.
    pub fn between(&self, index: Index, last: Index) -> Option<Iter<'_, Entry>> {
        let start = index.checked_sub(self.evicted.last().index)? as usize;
        let end = start + last.checked_sub(index)? as usize;
        (end <= self.list.len()).then(|| self.list.range(start..end))
    }

    /// Asks the disk for the durable entries in `(index, last]`. Returns `None` unless the first of them is evicted.
    pub fn read_back(&self, index: Index, last: Index, bytes_min: usize) -> Option<Arc<Read>> {
        let is_evicted = (self.base().index..self.evicted.last().index.min(last)).contains(&index);
        let reads = self.reads.as_ref().filter(|_| is_evicted)?;
        Some(reads.request(index + 1..=last.min(self.durable()), bytes_min))
    }

    /// Returns whether a read has finished since the last call.
    pub fn take_finished_reads(&self) -> bool {
        self.reads.as_ref().is_some_and(|reads| reads.take_news())
    }

    /// Returns what is wrong with the files, until the damaged one has been removed.
    pub fn damage(&self) -> Option<Damage> {
        self.reads()?.damage(self.base().index)
    }

    /// `None` without a directory.
    pub fn reads(&self) -> Option<&Reads> {
        self.reads.as_deref()
    }

    /// The size of the entries in memory.
    pub fn memory_bytes(&self) -> u64 {
        self.list
            .back()
            .map_or(0, |entry| entry.end - self.evicted.last().end)
    }

    /// Frees the oldest durable, committed entries while more than `bytes_max` are in memory (rule R11).
    pub fn evict(&mut self, bytes_max: u64) {
        while self.reads.is_some()
            && self.memory_bytes() > bytes_max
            && self.evicted.last().index < self.commit.min(self.durable())
            && let Some(entry) = self.list.pop_front()
        {
            self.evicted.push(entry.term, entry.kind, &entry.data);
        }
    }

    /// Returns the header of the newest payload, with its clocks. It is empty if the log has no payload.
    pub fn newest_header(&self) -> &[u8] {
        let evicted = self
            .evicted
            .spans()
            .iter()
            .map(|span| (span.kind, &span.sample[..]));
        let mut all = evicted.chain(self.list.iter().map(|entry| (entry.kind, &*entry.data)));
        let newest = all.rfind(|(kind, data)| kind.is_payload(data));
        newest.map_or(&[], |(_, data)| PayloadHeader::bytes_of(data))
    }

    /// Adds an entry, queues it for the disk, and returns its index.
    pub fn append(&mut self, term: Term, kind: EntryKind, data: &[u8]) -> Index {
        let data = self.push(term, kind, data);
        let index = self.last_index();
        if let Some(queue) = &self.queue {
            let entry_id = EntryId { index, term };
            let record = Record::Entry(StoredEntry { entry_id, kind, data });
            self.writes.push_back(queue.add_record(record));
        }
        index
    }

    /// For a test that acts as the disk: adds a durable entry. Must precede any [`Entries::append`].
    pub fn append_recovered(&mut self, term: Term, kind: EntryKind, data: &[u8]) {
        assert!(self.writes.is_empty(), "recovered entries come first");
        self.push(term, kind, data);
    }

    fn push(&mut self, term: Term, kind: EntryKind, data: &[u8]) -> Arc<[u8]> {
        // On allocation failure, the standard library would abort the whole process. Unwinding fails only this store.
        heap::check();
        if self.list.try_reserve(1).is_err() {
            heap::unwind_out_of_memory();
        }
        let (index, bytes) = (self.last_index() + 1, ENTRY_BYTES + data.len() as u64);
        let (end, data) = (self.end_of(index - 1) + bytes, Arc::<[u8]>::from(data));
        if kind == EntryKind::Configuration {
            let data = Some(data.clone());
            self.configuration_changes
                .push(ConfigurationChange { index, data });
        }
        self.list.push_back(Entry {
            term,
            kind,
            data: data.clone(),
            end,
        });
        data
    }

    /// Takes over the applied index from `previous`, an earlier log of this process whose entries the state machine
    /// already has. This log must contain the last applied entry, unless it starts from a newer snapshot (rule W5).
    pub fn continue_after(&mut self, previous: &Entries) -> Result<(), Fault> {
        let index = previous.applied;
        if index < self.base().index {
            return Ok(());
        }
        let is_stored = self.term(index) == previous.term(index);
        invariant(is_stored, "W5: the log contains the last applied entry")?;
        self.applied = index;
        self.commit_to(index)
    }

    /// Adds an entry from the leader that follows a matching entry (rule R1), and returns whether it is new. An
    /// identical entry is kept, so a delayed or duplicated message removes nothing. Only a conflict truncates the log.
    pub fn merge(
        &mut self,
        ReceivedEntry { entry_id, kind, data }: ReceivedEntry<'_>,
    ) -> Result<bool, Fault> {
        self.check_committed(entry_id)?;
        let is_broken = Break::TruncateWithoutCompare.is_on() && entry_id.index > self.commit;
        if entry_id.index <= self.base().index || (self.contains(entry_id) && !is_broken) {
            return Ok(false);
        }
        if entry_id.index <= self.last_index() {
            invariant(
                entry_id.index > self.commit,
                "R1: a committed entry is never replaced",
            )?;
            self.truncate(entry_id.index);
        }
        invariant(
            entry_id.index == self.last_index() + 1,
            "R1: entries are appended in order",
        )?;
        self.append(entry_id.term, kind, data);
        Ok(true)
    }

    /// Whether this entry is in the log, or is the last compacted entry.
    pub fn contains(&self, entry_id: EntryId) -> bool {
        self.term(entry_id.index) == Some(entry_id.term)
    }

    /// Fails if an entry of the leader contradicts the committed part of this log (rule P4). This happens if a majority
    /// has lost entries in a power failure, and this peer has already applied them. The terms of compacted entries are
    /// unknown, but none of them can be higher than that of `base`, the last compacted entry.
    pub fn check_committed(&self, entry_id: EntryId) -> Result<(), Fault> {
        let may_be_compacted = entry_id.index < self.base().index && entry_id.term <= self.base().term;
        if entry_id.index > self.commit || may_be_compacted || self.contains(entry_id) {
            return Ok(());
        }
        Err(Fault::lost_commit("R1: a committed entry is never replaced"))
    }

    /// Removes the entries from `index` on, and forgets their pending writes (rule R7). Suppose entry 7 is being
    /// written when a new leader replaces it. The completion of that write must not make index 7 count as durable,
    /// because the disk has the old entry.
    fn truncate(&mut self, index: Index) {
        let last = index - 1;
        self.writes.truncate(last.saturating_sub(self.durable()) as usize);
        self.evicted.keep_until(last);
        self.list.truncate((last - self.evicted.last().index) as usize);
        self.configuration_changes
            .push(ConfigurationChange { index, data: None });
    }

    /// Returns the last entry at or before `other` whose term is not higher, or else the last compacted entry
    /// (rule R2). Terms never decrease within a log, so the skipped entries cannot match a log that contains `other`,
    /// and need no probes.
    pub fn last_that_may_match(&self, other: EntryId) -> EntryId {
        let higher = self.first_index_where(|index| self.term(index) > Some(other.term));
        let index = other.index.min(higher.saturating_sub(1));
        self.term(index)
            .map_or(self.base(), |term| EntryId { index, term })
    }

    /// Returns the index from which on `holds` is true, between the base and the index after the last entry.
    fn first_index_where(&self, holds: impl Fn(Index) -> bool) -> Index {
        let (mut low, mut high) = (self.base().index, self.last_index() + 1);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if holds(middle) {
                (low, middle)
            } else {
                (middle + 1, high)
            };
        }
        low
    }

    /// The disk queue, or `None` if this log is only in memory.
    pub fn queue(&self) -> Option<&DiskQueue> {
        self.queue.as_deref()
    }

    /// Advances the durable index, now that the disk has completed all requests up to sequence number `finished`.
    pub fn count_finished(&mut self, finished: u64) {
        while self.writes.pop_front_if(|write| *write <= finished).is_some() {}
    }

    /// Raises the commit index. A lower `index` has no effect.
    pub fn commit_to(&mut self, index: Index) -> Result<(), Fault> {
        invariant(index <= self.last_index(), "commit stays within the log")?;
        self.commit = self.commit.max(index);
        Ok(())
    }

    /// Advances [`Entries::applied`] by one, once the state machine has finished the next entry.
    pub fn count_applied(&mut self) {
        self.applied += 1;
    }

    fn end_of(&self, index: Index) -> u64 {
        let entry = self.get(index.min(self.last_index()));
        entry.map_or_else(|| self.evicted.end_of(index), |entry| entry.end)
    }

    /// Returns the size of all entries after `index`, in memory or not.
    pub fn bytes_after(&self, index: Index) -> u64 {
        self.end_of(self.last_index()) - self.end_of(index)
    }

    /// Returns the data size of the entries in `(index, last]`. Each bound must be in the log, or be its base.
    pub fn data_bytes(&self, index: Index, last: Index) -> u64 {
        self.end_of(last) - self.end_of(index) - (last - index) * ENTRY_BYTES
    }

    /// The size of the data in uncommitted entries (rule R8).
    pub fn uncommitted_bytes(&self) -> u64 {
        self.data_bytes(self.commit, self.last_index())
    }

    /// Returns how far to compact the log so that the remaining entries up to `index` total at most `bytes`.
    pub fn lowest_index_within(&self, index: Index, bytes: u64) -> Index {
        let start = self.end_of(index).saturating_sub(bytes);
        self.first_index_where(|index| self.end_of(index) >= start)
    }

    /// Removes the entries up to `index`, which a snapshot covers. Returns them for the caller to drop, because freeing
    /// many entries is slow.
    pub fn compact(&mut self, index: Index) -> Result<VecDeque<Entry>, Fault> {
        invariant(index <= self.applied, "compaction stops at the applied index")?;
        let Some(&Entry { term, end, .. }) = self.get(index) else {
            if let Some(term) = self.evicted.term(index) {
                self.evicted.start_after(EntryId { index, term }, true);
            }
            return Ok(VecDeque::new());
        };
        let kept = self.list.split_off((index - self.evicted.last().index) as usize);
        self.evicted = Outline::new(EntryId { index, term }, end);
        // The snapshot makes the removed entries durable, even if the writes of some are still in flight.
        self.writes.drain(..self.writes.len().saturating_sub(kept.len()));
        Ok(std::mem::replace(&mut self.list, kept))
    }

    /// Starts the log after an installed snapshot (rule S3). Later entries stay if the log contains the last entry of
    /// the snapshot. Returns the removed entries.
    pub fn restore(&mut self, entry_id: EntryId) -> Result<VecDeque<Entry>, Fault> {
        invariant(
            entry_id.index >= self.applied,
            "S3: the applied index never falls",
        )?;
        self.applied = entry_id.index;
        if self.contains(entry_id) {
            self.commit_to(entry_id.index)?;
            return self.compact(entry_id.index);
        }
        invariant(
            entry_id.index >= self.commit,
            "S3: a committed entry is never dropped",
        )?;
        (self.evicted, self.commit) = (Outline::new(entry_id, 0), entry_id.index);
        self.writes.clear();
        Ok(std::mem::take(&mut self.list))
    }
}
