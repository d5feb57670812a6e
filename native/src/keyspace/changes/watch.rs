//! Watched keys, for `WATCH` and optimistic transactions (rule D5 in `docs/consensus.md`).
//!
//! A watch is the statement that a key has not changed since a watcher asked. A change deletes the watches of
//! the key, and a missing watch means a conflict. So keys need no version, and deleted keys leave nothing.
//!
//! Peers remove expired keys at different times. So a watch contains the expiry of its key, and ends with it.

use crate::keyspace::{Database, Db, Keyspace, SEGMENTS, segment_of};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

/// A watch ends after this time, because its watcher may have died.
const LIFETIME_MS: i64 = 60 * 60 * 1000;
/// Minimum interval of the search for ended watches in a stripe.
const SWEEP_MS: i64 = 60 * 1000;
/// Maximum number of watches in a stripe.
const WATCHES_MAX: usize = 4096;

/// A watch of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The hash of the key. A collision can cause a needless conflict.
    pub hash: u64,
    /// The database of the key.
    pub database: Database,
    /// A random number that identifies the watcher.
    pub watcher: i64,
    /// When the key or one of its fields expires, or else the end of the watch's lifetime.
    pub until_ms: i64,
    /// Whether the key exists.
    pub exists: bool,
}

#[derive(Default)]
struct WatchTable {
    by_key: BTreeMap<(u64, Database, i64), Watch>,
    swept_ms: i64,
}

impl WatchTable {
    /// Deletes the quarter of the watches that would end first.
    #[cold]
    fn end_earliest(&mut self) {
        let mut ends: Vec<_> = self
            .by_key
            .iter()
            .map(|(&key, watch)| (watch.until_ms, key))
            .collect();
        for (_, key) in ends.select_nth_unstable(WATCHES_MAX / 4).0 {
            self.by_key.remove(key);
        }
    }
}

/// The watches of a stripe. A null pointer if there are none.
#[derive(Default)]
pub struct Watches(Option<Box<WatchTable>>);

impl Watches {
    fn add(&mut self, watch: Watch, now_ms: i64) {
        let table = self.0.get_or_insert_default();
        if now_ms.saturating_sub(table.swept_ms) >= SWEEP_MS || table.by_key.len() >= WATCHES_MAX {
            table.swept_ms = now_ms;
            table.by_key.retain(|_, watch| watch.until_ms > now_ms);
        }
        // Peers keep ended watches for different times, so only the number after a sweep is the same on all.
        if table.by_key.len() >= WATCHES_MAX {
            table.end_earliest();
        }
        table
            .by_key
            .insert((watch.hash, watch.database, watch.watcher), watch);
    }

    fn take(&mut self, hash: u64, database: Database, watcher: i64) -> Option<Watch> {
        let watch = self.0.as_mut()?.by_key.remove(&(hash, database, watcher));
        self.0.take_if(|table| table.by_key.is_empty());
        watch
    }

    /// Deletes the watches that `ends` accepts, among those with hashes from `first` to `last`.
    #[cold]
    fn end(&mut self, first: u64, last: u64, ends: impl Fn(&Watch) -> bool) {
        let Some(table) = &mut self.0 else { return };
        let range = (first, 0, i64::MIN)..=(last, Database::MAX, i64::MAX);
        table
            .by_key
            .extract_if(range, |_, watch| ends(watch))
            .for_each(drop);
        self.0.take_if(|table| table.by_key.is_empty());
    }

    /// Ends the watches of an evicted key. Watches that began after its expiry continue.
    pub(in crate::keyspace) fn evict(&mut self, database: Database, hash: u64) {
        self.end(hash, hash, |watch| watch.exists && watch.database == database);
    }

    /// Ends the watches of all keys that exist in one database, or in any for `None`.
    pub(in crate::keyspace) fn flush(&mut self, only: Option<Database>) {
        self.end(0, u64::MAX, |watch| {
            watch.exists && only.is_none_or(|only| only == watch.database)
        });
    }
}

impl Db<'_> {
    /// Begins to watch a key.
    pub fn watch(&mut self, watcher: i64, key: &[u8]) {
        let (hash, now_ms, entry) = (self.hash_of(key), self.clock_ms(), self.peek(key));
        let expiries = entry.map_or([None; 2], |entry| [entry.expire_at(), entry.next_due_field()]);
        let watch = Watch {
            hash,
            database: self.database(),
            watcher,
            until_ms: expiries
                .into_iter()
                .flatten()
                .fold(now_ms.saturating_add(LIFETIME_MS), i64::min),
            exists: entry.is_some(),
        };
        self.keyspace.has_watched.store(true, Ordering::Relaxed);
        self.stripe_mut(hash).watches.add(watch, now_ms);
    }

    /// Ends a watch. Returns whether the key is unchanged since [`Db::watch`].
    pub fn unwatch(&mut self, watcher: i64, key: &[u8]) -> bool {
        let (hash, database) = (self.hash_of(key), self.database());
        let watch = self.stripe_mut(hash).watches.take(hash, database, watcher);
        watch.is_some_and(|watch| watch.until_ms > self.clock_ms())
    }

    /// Ends the watches of a key that the command has changed.
    #[inline]
    pub(in crate::keyspace) fn end_watches(&mut self, key: &[u8]) {
        // The lock of the key orders this after an earlier watch.
        if !self.keyspace.has_watched.load(Ordering::Relaxed) {
            return;
        }
        let (hash, database) = (self.hash_of(key), self.database());
        let watches = &mut self.stripe_mut(hash).watches;
        if watches.0.is_some() {
            watches.end(hash, hash, |watch| watch.database == database);
        }
    }

    /// Ends the watches in two databases of the keys that exist in either, for `SWAPDB`.
    pub(in crate::keyspace) fn end_watches_in(&mut self, databases: [Database; 2]) {
        let now_ms = self.now_ms();
        for stripe in self.all() {
            let mut watches = std::mem::take(&mut stripe.watches);
            watches.end(0, u64::MAX, |watch| {
                let mut segments = databases.iter().filter_map(|&database| stripe.get(database));
                databases.contains(&watch.database)
                    && segments.any(|segment| segment.has_hash(watch.hash, now_ms))
            });
            stripe.watches = watches;
        }
    }
}

impl Keyspace {
    /// Returns the watches that have not ended, for a snapshot.
    pub fn watches(&self) -> Vec<Watch> {
        let (now_ms, mut all) = (self.clock_ms(), Vec::new());
        for segment in 0..SEGMENTS {
            if let Some(table) = &self.lock(segment).watches.0 {
                all.extend(table.by_key.values().filter(|watch| watch.until_ms > now_ms));
            }
        }
        all
    }

    /// Replaces all watches by those of a snapshot.
    pub fn restore_watches(&self, watches: &[Watch]) {
        let mut guards = self.lock_all();
        guards
            .iter_mut()
            .for_each(|guard| guard.watches = Watches::default());
        for watch in watches {
            self.has_watched.store(true, Ordering::Relaxed);
            guards[segment_of(watch.hash)]
                .watches
                .add(*watch, self.clock_ms());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keyspace::Expiry;

    #[test]
    fn abandoned_watches_end_and_are_freed() {
        let keyspace = Keyspace::with_log_clock(0);
        (1..=3).for_each(|watcher| keyspace.db_for(b"k").watch(watcher, b"k"));
        keyspace.set_log_ms(LIFETIME_MS - 1);
        assert!(keyspace.db_for(b"k").unwatch(1, b"k"));
        keyspace.set_log_ms(LIFETIME_MS);
        assert!(!keyspace.db_for(b"k").unwatch(2, b"k"));
        keyspace.db_for(b"k").watch(4, b"k");
        assert!(keyspace.db_for(b"k").unwatch(4, b"k"));
        assert!(
            keyspace
                .lock_all()
                .iter()
                .all(|stripe| stripe.watches.0.is_none())
        );
    }

    #[test]
    fn the_result_does_not_depend_on_the_removal_of_an_expired_key() {
        for limit in [0, 1] {
            let keyspace = Keyspace::with_log_clock(0);
            keyspace.db_for(b"k").put_string(b"k", b"v", Expiry::At(5));
            keyspace.db_for(b"k").watch(1, b"k");
            keyspace.set_log_ms(5);
            keyspace.db_for(b"k").watch(2, b"k");
            keyspace.reclaim(limit);
            keyspace.evict_key(0, b"k", false);
            assert_eq!(
                [1, 2].map(|watcher| keyspace.db_for(b"k").unwatch(watcher, b"k")),
                [false, true]
            );
        }
    }
}
