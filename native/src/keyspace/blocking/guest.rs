//! Waiters for the keys of a shard that this process lacks. See [`crate::keyspace::changes::forwarding`].
//!
//! The leader sends the content of each awaited key, and the waiters use it as a follower uses its lagging keyspace.
//! A key is requested when an attempt has found nothing, so a queue that is never empty causes no requests.

use super::{Found, Queue, WaiterId, Waiters};
use crate::keyspace::changes::forwarding::item::Item;
use crate::keyspace::changes::forwarding::{Place, REQUEST_BYTES};
use crate::keyspace::{DatabaseKey, Keyspace, segment_of};
use std::sync::atomic::Ordering;

impl Waiters {
    fn queue_mut(&mut self, key: &DatabaseKey) -> Option<&mut Queue> {
        self.queues.get_mut(&self.hasher.hash(&key.1))?.get_mut(key)
    }

    /// Returns the content of a key that the leader has sent last.
    pub(super) fn forwarded_state(&mut self, key: &DatabaseKey) -> Found {
        let found = self.queue_mut(key).and_then(|queue| queue.forwarded);
        found.unwrap_or(Found::Nothing)
    }

    /// Requests the keys of a waiter from the leader, unless that was done before.
    pub(super) fn request_keys(&mut self, id: WaiterId, place: &Place) {
        let keys = self.waiters.get(&id).map(|waiter| waiter.keys.clone());
        for key in keys.unwrap_or_default() {
            if let Some(queue) = self.queue_mut(&key).filter(|queue| queue.forwarded.is_none()) {
                queue.forwarded = Some(Found::Nothing);
                self.unsent.insert(key);
                place.worker.wake();
            }
        }
    }
}

impl Keyspace {
    /// Returns the place of the shard if its leader sends events to this process.
    pub(super) fn connected_place(&self) -> Option<&Place> {
        let place = self.listeners.journal().place()?;
        place.is_connected.load(Ordering::Acquire).then_some(place)
    }

    /// Lets the next requests contain all awaited keys.
    pub(in crate::keyspace) fn await_again(&self) {
        let Waiters { queues, unsent, .. } = &mut *self.blocked_clients.table.lock();
        unsent.clear();
        for (key, queue) in queues.values_mut().flatten() {
            queue.forwarded.get_or_insert(Found::Nothing);
            unsent.insert(key.clone());
        }
    }

    /// Adds the keys that have become awaited, or no longer are, to a request.
    pub(in crate::keyspace) fn write_awaited(&self, request: &mut Vec<u8>) {
        let mut table = self.blocked_clients.table.lock();
        while request.len() < REQUEST_BYTES
            && let Some(key) = table.unsent.pop_first()
        {
            let is_awaited = table
                .queue_mut(&key)
                .is_some_and(|queue| queue.forwarded.is_some());
            let item = if is_awaited { Item::Await } else { Item::Release };
            item(key.0, &key.1).write(0, request);
        }
    }

    /// The leader has sent the content of a key. Wakes its next waiters.
    pub(in crate::keyspace) fn set_forwarded_state(&self, key: &DatabaseKey, found: Found) {
        let mut table = self.blocked_clients.table.lock();
        // A queue without a state is newer than the request for this one, and makes its own request.
        if let Some(state) = table.queue_mut(key).and_then(|queue| queue.forwarded.as_mut()) {
            *state = found;
            for id in table.next(key, found) {
                table.wake(id);
            }
        }
    }

    /// Returns the content of a key in this keyspace, or `None` if another thread has locked it.
    pub(in crate::keyspace) fn find_unless_locked(&self, (database, key): &DatabaseKey) -> Option<Found> {
        let hash = self.hash_of(key);
        let stripe = self.segments[segment_of(hash)].0.try_lock()?;
        let entry = stripe.get(*database).and_then(|segment| segment.find(hash, key));
        let visible = entry.filter(|entry| entry.due_at().is_none_or(|at| at > self.now_ms()));
        Some(visible.map_or(Found::Nothing, |entry| Found::of(entry.view())))
    }
}
