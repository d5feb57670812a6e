//! What a log publishes in the shard's commit page, if it has one (rules F10 and F12).

use super::breaks::Break;
use super::{Index, Machine, ShardLog};
use crate::keyspace::PageView;
use crate::state_machine::{mark_entry_for_page, resolve_intents};
use std::sync::Arc;

impl<M: Machine> ShardLog<M> {
    /// The commit page that this process has opened or attached to.
    pub(super) fn page(&self) -> Option<Arc<PageView>> {
        self.machine.registered()?.machine.page()
    }

    /// Tells the reads that wait for the intents of a new entry which index to wait for.
    pub(super) fn publish_append(&self, index: Index, payload: &[u8]) {
        if let Some(shard) = self.machine.registered()
            && let Some(page) = shard.machine.page()
        {
            resolve_intents(&shard.keyspace, &page, index, payload);
        }
    }

    /// On the voter, marks the keys of a committed entry in the page. Must be called before the entry is applied.
    /// Otherwise a leased read could return its write, and a later read on a standby the previous value.
    ///
    /// A script marks the keys outside its `KEYS` as it runs. BullMQ's scripts compute their key names, so a prediction
    /// would cover all keys, and every read on a standby would wait for the queue's backlog of entries.
    pub(super) fn publish_commit(&self, index: Index, payload: Option<&Arc<[u8]>>) {
        if let Some(payload) = payload
            && let Some(shard) = self.machine.registered()
            && let Some(page) = shard.machine.page()
            && let Some(dirty_keys) = page.dirty_keys()
        {
            mark_entry_for_page(&shard.keyspace, dirty_keys, index, payload);
            // A `Break` is an injected bug, which only the simulator enables.
            if !Break::ScriptsMarkNothing.is_on() {
                shard.keyspace.listeners().script_page.begin_entry(&page, index);
            }
        }
    }
}
