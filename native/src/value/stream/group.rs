//! A consumer group: its last delivered entry, its consumers, and their pending entries.

use super::{EntryLog, StreamId};
use crate::structure::ordered_map::OrderedMap;

/// Index of a consumer in its group. It does not change while the consumer exists.
pub type Slot = u32;

/// A set of pending entries, each with the time of its last delivery before its id.
type TimeIndex = OrderedMap<(i64, StreamId), ()>;

/// A consumer group.
#[derive(Debug)]
pub struct Group {
    name: Box<[u8]>,
    /// Id of the last delivered entry.
    pub last_id: StreamId,
    /// Number of entries up to `last_id`, if it is known.
    pub entries_read: Option<u64>,
    /// Delivered entries without an acknowledgement. Each is also in the `owned` map of its consumer.
    pending: OrderedMap<StreamId, Pending>,
    /// The pending entries by time of delivery, for [`Group::longest_idle`], which builds it on its first call
    /// because few groups need it. It may lack entries that were deleted from the stream. A peer that has loaded a
    /// snapshot has no index yet, so neither replies nor counted steps may depend on it.
    by_time: Option<TimeIndex>,
    /// By slot. New consumers reuse free slots, starting with the last one.
    consumers: Vec<Option<Consumer>>,
    /// Used slots, sorted by the names of the consumers.
    by_name: Vec<Slot>,
    free: Vec<Slot>,
    /// Heap memory of the names and `owned` maps of all consumers.
    consumer_bytes: usize,
}

/// A delivered entry without an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Time of the last delivery, Unix milliseconds.
    pub delivered_at_ms: i64,
    /// Number of deliveries.
    pub deliveries: u64,
    /// The slot of the consumer that received it.
    consumer: Slot,
}

impl Pending {
    /// Returns the slot of the consumer.
    pub fn consumer(&self) -> Slot {
        self.consumer
    }
}

/// A consumer.
#[derive(Clone, Debug)]
pub struct Consumer {
    name: Box<[u8]>,
    /// Last attempt to read or claim, Unix milliseconds.
    pub seen_at_ms: i64,
    /// Last successful attempt, Unix milliseconds.
    pub active_at_ms: Option<i64>,
    owned: OrderedMap<StreamId, ()>,
}

impl Consumer {
    /// Returns the name.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    fn memory(&self) -> usize {
        self.name.len() + self.owned.memory()
    }

    /// Returns an unchanging copy that shares the pending entries.
    fn freeze(&mut self) -> Consumer {
        Consumer {
            name: self.name.clone(),
            owned: self.owned.freeze(),
            ..*self
        }
    }

    /// Number of pending entries.
    pub fn pending_count(&self) -> usize {
        self.owned.len()
    }

    /// Iterates over the pending entries from `from` to `to`, including both.
    pub fn owned(&self, from: StreamId, to: StreamId) -> impl DoubleEndedIterator<Item = StreamId> {
        self.owned.range(&from, &to).map(|(id, ())| id)
    }
}

/// A consumer that was removed from its group. Dropping it can take long.
#[derive(Debug)]
pub struct RemovedConsumer {
    consumer: Consumer,
    /// The old map of the group's pending entries, if it was replaced.
    group_index: OrderedMap<StreamId, Pending>,
    /// The index by time that belonged to `group_index`.
    by_time: Option<TimeIndex>,
}

impl RemovedConsumer {
    /// Number of pending entries.
    pub fn pending_count(&self) -> usize {
        self.consumer.pending_count()
    }

    /// Bytes on the heap. O(1).
    pub fn memory(&self) -> usize {
        self.consumer.memory()
            + self.group_index.memory()
            + self.by_time.as_ref().map_or(0, OrderedMap::memory)
    }
}

impl Clone for Group {
    fn clone(&self) -> Self {
        let consumers = self.consumers.clone();
        Group {
            name: self.name.clone(),
            pending: self.pending.clone(),
            by_time: None,
            // The copies have no spare capacity.
            consumer_bytes: consumers.iter().flatten().map(Consumer::memory).sum(),
            consumers,
            by_name: self.by_name.clone(),
            free: self.free.clone(),
            ..*self
        }
    }
}

impl Group {
    /// Creates a group without consumers.
    pub fn new(name: &[u8], last_id: StreamId, entries_read: Option<u64>) -> Group {
        Group {
            name: name.into(),
            last_id,
            entries_read,
            pending: OrderedMap::default(),
            by_time: None,
            consumers: Vec::new(),
            by_name: Vec::new(),
            free: Vec::new(),
            consumer_bytes: 0,
        }
    }

    /// Returns an unchanging copy that shares the pending entries. O(pending / 64 + consumers).
    pub fn freeze(&mut self) -> Group {
        let freeze = |consumer: &mut Option<Consumer>| consumer.as_mut().map(Consumer::freeze);
        let consumers: Vec<_> = self.consumers.iter_mut().map(freeze).collect();
        self.consumer_bytes = self.consumers.iter().flatten().map(Consumer::memory).sum();
        Group {
            name: self.name.clone(),
            pending: self.pending.freeze(),
            by_time: None,
            consumer_bytes: consumers.iter().flatten().map(Consumer::memory).sum(),
            consumers,
            by_name: self.by_name.clone(),
            free: self.free.clone(),
            ..*self
        }
    }

    /// Returns the name.
    pub fn name(&self) -> &[u8] {
        &self.name
    }

    /// Bytes on the heap. O(1).
    pub fn memory(&self) -> usize {
        self.fixed_bytes()
            + self.pending.memory()
            + self.by_time.as_ref().map_or(0, OrderedMap::memory)
            + self.consumer_bytes
    }

    fn fixed_bytes(&self) -> usize {
        let slots = self.by_name.capacity() + self.free.capacity();
        self.name.len()
            + self.consumers.capacity() * size_of::<Option<Consumer>>()
            + slots * size_of::<Slot>()
    }

    fn with_maps(
        &self,
        of_pending: fn(&OrderedMap<StreamId, Pending>) -> usize,
        of_owned: fn(&OrderedMap<StreamId, ()>) -> usize,
    ) -> usize {
        let consumers = self.consumers.iter().flatten();
        let consumers = consumers.map(|consumer| consumer.name.len() + of_owned(&consumer.owned));
        self.fixed_bytes() + of_pending(&self.pending) + consumers.sum::<usize>()
    }

    /// Heap memory of a frozen group that was never shared. O(consumers).
    pub fn own_bytes(&self) -> usize {
        self.with_maps(OrderedMap::own_bytes, OrderedMap::own_bytes)
    }

    /// Heap memory of a frozen group, without shared parts. O(pending / 64 + consumers).
    pub fn unshared_memory(&self) -> usize {
        self.with_maps(OrderedMap::unshared_memory, OrderedMap::unshared_memory)
    }

    /// Number of pending entries.
    pub fn pending_count(&self) -> usize {
        self.pending.len()
    }

    /// Returns a pending entry.
    pub fn pending(&self, id: StreamId) -> Option<Pending> {
        self.pending.get(&id).copied()
    }

    /// Iterates over the pending entries from `from` to `to`, including both.
    pub fn pending_between(
        &self,
        from: StreamId,
        to: StreamId,
    ) -> impl DoubleEndedIterator<Item = (StreamId, Pending)> {
        self.pending.range(&from, &to).map(|(id, pending)| (id, *pending))
    }

    /// Number of consumers.
    pub fn consumer_count(&self) -> usize {
        self.by_name.len()
    }

    /// Iterates over the consumers, sorted by name.
    pub fn consumers(&self) -> impl ExactSizeIterator<Item = (Slot, &Consumer)> {
        self.by_name.iter().map(|&slot| (slot, self.consumer(slot)))
    }

    /// Returns the consumer in a slot. Panics if the slot is free.
    pub fn consumer(&self, slot: Slot) -> &Consumer {
        match self.consumers.get(slot as usize) {
            Some(Some(consumer)) => consumer,
            _ => unreachable!("slot {slot} of a consumer is free"),
        }
    }

    fn consumer_mut(&mut self, slot: Slot) -> &mut Consumer {
        match self.consumers.get_mut(slot as usize) {
            Some(Some(consumer)) => consumer,
            _ => unreachable!("slot {slot} of a consumer is free"),
        }
    }

    fn search(&self, name: &[u8]) -> Result<usize, usize> {
        self.by_name
            .binary_search_by(|&slot| self.consumer(slot).name().cmp(name))
    }

    /// Returns the slot of a consumer.
    pub fn find_consumer(&self, name: &[u8]) -> Option<Slot> {
        self.search(name).ok().map(|at| self.by_name[at])
    }

    /// Creates a consumer if it does not exist. Returns its slot, and whether it is new.
    pub fn create_consumer(&mut self, name: &[u8], now_ms: i64) -> (Slot, bool) {
        let at = match self.search(name) {
            Ok(at) => return (self.by_name[at], false),
            Err(at) => at,
        };
        let consumer = Consumer {
            name: name.into(),
            seen_at_ms: now_ms,
            active_at_ms: None,
            owned: OrderedMap::default(),
        };
        self.consumer_bytes += name.len();
        let slot = match self.free.pop() {
            Some(slot) => {
                self.consumers[slot as usize] = Some(consumer);
                slot
            }
            None => {
                self.consumers.push(Some(consumer));
                (self.consumers.len() - 1) as Slot
            }
        };
        self.by_name.insert(at, slot);
        (slot, true)
    }

    /// Sets the time of a consumer's last attempt to read or claim.
    pub fn touch_seen(&mut self, slot: Slot, now_ms: i64) {
        self.consumer_mut(slot).seen_at_ms = now_ms;
    }

    /// Sets the time of a consumer's last successful attempt. Files may contain `None`, which means never.
    pub fn touch_active(&mut self, slot: Slot, now_ms: Option<i64>) {
        self.consumer_mut(slot).active_at_ms = now_ms;
    }

    /// Removes a consumer and its pending entries. The caller should drop the result on a background thread.
    ///
    /// O(1) if all pending entries of the group belong to the consumer. Otherwise they are mixed with those
    /// of other consumers, in the order of ids that XPENDING and XAUTOCLAIM need. The function removes the
    /// consumer's entries if they are few, and copies the others if they are many.
    pub fn remove_consumer(&mut self, name: &[u8]) -> Option<RemovedConsumer> {
        const FEW: usize = 8;
        let at = self.search(name).ok()?;
        let slot = self.by_name.remove(at);
        let consumer = self.consumers[slot as usize].take()?;
        self.free.push(slot);
        self.consumer_bytes -= consumer.memory();
        let (mut group_index, mut by_time) = (OrderedMap::default(), None);
        if consumer.owned.len() * FEW < self.pending.len() {
            for (id, ()) in consumer.owned.iter() {
                self.remove_pending(id);
            }
        } else {
            by_time = self.by_time.take();
            group_index = std::mem::take(&mut self.pending);
            if group_index.len() > consumer.owned.len() {
                for (id, pending) in group_index.iter().filter(|(_, pending)| pending.consumer != slot) {
                    self.pending.insert(id, *pending);
                }
            }
        }
        Some(RemovedConsumer {
            consumer,
            group_index,
            by_time,
        })
    }

    fn change_owned<R>(&mut self, slot: Slot, change: impl FnOnce(&mut OrderedMap<StreamId, ()>) -> R) -> R {
        let owned = &mut self.consumer_mut(slot).owned;
        let before = owned.memory();
        let result = change(owned);
        let after = owned.memory();
        self.consumer_bytes = self.consumer_bytes - before + after;
        result
    }

    /// Assigns a pending entry to a consumer, and removes it from the previous one.
    pub fn assign(&mut self, id: StreamId, slot: Slot, delivered_at_ms: i64, deliveries: u64) {
        let pending = Pending {
            delivered_at_ms,
            deliveries,
            consumer: slot,
        };
        let old = self.pending.insert(id, pending);
        if let Some(by_time) = &mut self.by_time {
            if let Some(old) = old {
                by_time.remove(&(old.delivered_at_ms, id));
            }
            by_time.insert((delivered_at_ms, id), ());
        }
        match old {
            Some(old) if old.consumer == slot => return,
            Some(old) => {
                self.change_owned(old.consumer, |owned| owned.remove(&id));
            }
            None => {}
        }
        self.change_owned(slot, |owned| owned.insert(id, ()));
    }

    /// Returns up to `count` pending entries of `log` that were delivered at or before `until_ms`, the earliest
    /// first. Amortized O(`count` × log pending).
    pub fn longest_idle(&mut self, log: &EntryLog, until_ms: i64, count: usize) -> Vec<StreamId> {
        let by_time = self.by_time.get_or_insert_with(|| {
            let mut keys: Vec<_> = self
                .pending
                .iter()
                .map(|(id, pending)| (pending.delivered_at_ms, id))
                .collect();
            keys.sort_unstable();
            let mut by_time = TimeIndex::default();
            for key in keys {
                by_time.insert(key, ());
            }
            by_time
        });
        let (mut found, mut deleted) = (Vec::new(), Vec::new());
        for ((at_ms, id), ()) in by_time.iter() {
            if at_ms > until_ms || found.len() == count {
                break;
            }
            if log.contains(id) {
                found.push(id);
            } else if id <= log.last_id() {
                deleted.push((at_ms, id));
            }
        }
        // Trimmed entries stay pending, and are the oldest. Each later call would have to skip them again.
        for key in &deleted {
            by_time.remove(key);
        }
        found
    }

    /// Must be called when the last id of the stream is lowered. The ids of deleted entries can then be used again,
    /// and [`Group::longest_idle`] may have dropped them from its index.
    pub fn forget_time_index(&mut self) {
        self.by_time = None;
    }

    /// Removes a pending entry from the maps of the group, but not from that of its consumer.
    fn remove_pending(&mut self, id: StreamId) -> Option<Pending> {
        let pending = self.pending.remove(&id)?;
        if let Some(by_time) = &mut self.by_time {
            by_time.remove(&(pending.delivered_at_ms, id));
        }
        Some(pending)
    }

    /// Removes a pending entry. Returns false if it does not exist.
    pub fn release(&mut self, id: StreamId) -> bool {
        let Some(pending) = self.remove_pending(id) else {
            return false;
        };
        self.change_owned(pending.consumer, |owned| owned.remove(&id));
        true
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        self.pending.verify();
        for ((at_ms, id), ()) in self.by_time.iter().flat_map(OrderedMap::iter) {
            assert_eq!(
                self.pending(id).map(|pending| pending.delivered_at_ms),
                Some(at_ms)
            );
        }
        assert!(
            self.by_name
                .iter()
                .map(|&slot| self.consumer(slot).name())
                .is_sorted_by(|a, b| a < b)
        );
        let in_use = self.consumers.iter().flatten().count();
        assert_eq!(in_use, self.by_name.len());
        assert_eq!(in_use + self.free.len(), self.consumers.len());
        let (mut bytes, mut owned) = (0, 0);
        for (slot, consumer) in self.consumers() {
            consumer.owned.verify();
            bytes += consumer.memory();
            owned += consumer.owned.len();
            let is_mine = |id: StreamId| self.pending(id).is_some_and(|pending| pending.consumer == slot);
            assert!(consumer.owned.iter().all(|(id, ())| is_mine(id)));
        }
        assert_eq!((bytes, owned), (self.consumer_bytes, self.pending.len()));
    }
}
