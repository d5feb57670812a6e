//! Collects the effects of a command, a transaction or a script for the [`Backlog`].
//!
//! They enter the backlog together, before the [`Db`] releases its locks. So the stream has the order of the
//! changes of each key, and a snapshot never divides a transaction. The buffer belongs to the thread, because
//! segments report expired keys without access to the `Db`.

use crate::keyspace::changes::backlog::{Backlog, encode_select};
use crate::keyspace::{Database, Db, Entry, EntryView, Keyspace, SEGMENTS};
use crate::resp::encode_request;
use std::cell::RefCell;

/// A shard with more keys causes a full resynchronization when it is flushed.
const UNLINKED_KEYS_MAX: usize = 100_000;
/// A larger buffer is not reused.
const REUSED_BYTES_MAX: usize = 64 * 1024;

#[derive(Default)]
struct Effects {
    bytes: Vec<u8>,
    commands: usize,
    /// The databases of the first and the last command.
    databases: Option<(Database, Database)>,
}

thread_local! {
    static PENDING: RefCell<Effects> = RefCell::default();
}

impl Effects {
    fn add(&mut self, backlog: &Backlog, database: Database, argv: &[&[u8]]) {
        if self.bytes.len() + argv.iter().map(|arg| arg.len()).sum::<usize>() > backlog.capacity() {
            return backlog.invalidate();
        }
        let (_, last) = self.databases.get_or_insert((database, database));
        if std::mem::replace(last, database) != database {
            encode_select(database, &mut self.bytes);
        }
        encode_request(argv, &mut self.bytes);
        self.commands += 1;
    }

    fn commit(&mut self, backlog: &Backlog) {
        let parts: &[&[u8]] = match std::mem::take(&mut self.commands) {
            0 | 1 => &[&self.bytes],
            _ => &[b"*1\r\n$5\r\nMULTI\r\n", &self.bytes, b"*1\r\n$4\r\nEXEC\r\n"],
        };
        backlog.append(self.databases.take(), parts);
        self.bytes.clear();
        self.bytes.shrink_to(REUSED_BYTES_MAX);
    }
}

/// Sends an expiry or an eviction. It follows the earlier effects of the running command, if there are any.
#[cold]
pub(in crate::keyspace) fn propagate_removal(backlog: &Backlog, database: Database, argv: &[&[u8]]) {
    PENDING.with_borrow_mut(|effects| {
        let is_alone = effects.commands == 0;
        effects.add(backlog, database, argv);
        if is_alone {
            effects.commit(backlog);
        }
    });
}

impl<'k> Db<'k> {
    /// The backlog of the store.
    #[inline]
    pub fn backlog(&self) -> &'k Backlog {
        &self.keyspace.listeners.backlog
    }

    /// Sends a command in the selected database to the Redis replicas, if there are any.
    #[inline]
    pub fn propagate(&self, argv: &[&[u8]]) {
        if self.backlog().is_active() {
            self.add_effect(argv);
        }
    }

    #[cold]
    fn add_effect(&self, argv: &[&[u8]]) {
        self.has_effects.set(true);
        PENDING.with_borrow_mut(|effects| effects.add(self.backlog(), self.database, argv));
    }

    #[cold]
    pub(in crate::keyspace) fn commit_effects(&self) {
        if std::thread::panicking() {
            self.backlog().invalidate();
        }
        PENDING.with_borrow_mut(|effects| effects.commit(self.backlog()));
    }

    /// A number that rises with each access for writing.
    pub fn writes(&self) -> usize {
        self.writes
    }

    /// Like [`Db::view`], without an update of the access time.
    pub fn peek_view(&self, key: &[u8]) -> Option<EntryView<'_>> {
        self.peek(key).map(Entry::view)
    }

    /// Removes the key if it has expired. For the commands of its master, a replica still has such a key.
    pub fn remove_if_expired(&mut self, key: &[u8]) {
        let hash = self.hash_of(key);
        let entry = self.segment(hash).and_then(|segment| segment.find(hash, key));
        if entry.is_some_and(|entry| !self.is_alive(entry)) {
            self.prepare_write(hash, key);
        }
    }

    /// Must be called before a flush. Each shard flushes at its own time, so it may only remove its own keys.
    pub(in crate::keyspace) fn propagate_flush(&mut self, only: Option<Database>) {
        if self.scripts().shard.get().is_none_or(|&(_, shards)| shards == 1) {
            return self.propagate(&[if only.is_some() { b"FLUSHDB" } else { b"FLUSHALL" }, b"ASYNC"]);
        }
        let mut keys = 0;
        for database in only.map_or(0..crate::keyspace::DATABASES, |only| only..only + 1) {
            self.in_database(database, |db| {
                for number in (0..SEGMENTS).take_while(|_| db.backlog().is_active()) {
                    db.in_segment(number, |segment| {
                        keys += segment.len();
                        if keys > UNLINKED_KEYS_MAX {
                            db.backlog().invalidate();
                        } else if segment.len() > 0 {
                            let mut argv: Vec<&[u8]> = vec![b"UNLINK"];
                            argv.extend(segment.iter().map(Entry::key));
                            db.propagate(&argv);
                        }
                    });
                }
            });
        }
    }
}

impl Keyspace {
    /// Returns a hash with a field that will expire, or has expired but was not removed yet.
    pub fn key_with_expiring_field(&self) -> Option<Vec<u8>> {
        (0..SEGMENTS).find_map(|number| {
            let stripe = self.lock(number);
            let key = stripe
                .iter()
                .find_map(|(_, segment)| segment.expiring_field(i64::MIN));
            key.map(<[u8]>::to_vec)
        })
    }
}
