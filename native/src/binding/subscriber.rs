//! Subscribers to messages and changed keys.

use super::calls::blocked_clients::socket_by_id;
use super::calls::handle::keyspaces;
use super::runtime::guard::{Refused, finalize};
use crate::command;
use crate::keyspace::Classes;
use crate::keyspace::changes::broker::{Broker, Inbox, Topic};
use crate::keyspace::changes::history::{self, ReadError};
use crate::keyspace::registry::{self, Registered};
use crate::resp::encode_request;
use crate::version::LOCAL;
use napi::Env;
use napi::bindgen_prelude::Buffer;
use napi_derive::napi;
use std::sync::Arc;

finalize!(Subscriber);

fn closed() -> Refused {
    Refused::new("CLOSED", "the store is closed".to_string())
}

fn topic_of(number: u32) -> Topic {
    Topic::ALL[number as usize]
}

/// An inbox and its subscriptions. They end with `close`, or with the thread. Any thread adds messages, and wakes the
/// owner if the inbox was empty.
#[napi(custom_finalize)]
pub struct Subscriber {
    /// Empty after `close`.
    shards: Vec<Arc<Registered>>,
    broker: Arc<Broker>,
    inbox: Arc<Inbox>,
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        self.close();
    }
}

#[napi]
impl Subscriber {
    /// The id that the wake-up socket reports.
    #[napi(getter, catch_unwind)]
    pub fn id(&self) -> f64 {
        self.inbox.id() as f64
    }

    /// The memory of the messages in the inbox. See [`Inbox::bytes`].
    #[napi(getter, catch_unwind)]
    pub fn unread_bytes(&self) -> f64 {
        self.inbox.bytes() as f64
    }

    /// The number of the oldest message. The messages of all inboxes are numbered in the order of their arrival. An
    /// empty inbox has the lowest number that its next message can have. See [`Inbox::next_number`].
    #[napi(getter, catch_unwind)]
    pub fn next_number(&self) -> f64 {
        self.inbox.next_number() as f64
    }

    /// Whether messages were lost because this process has skipped log entries (rule S13), rather than in an overflow.
    #[napi(getter, catch_unwind)]
    pub fn has_skipped(&self) -> bool {
        self.inbox.has_skipped()
    }

    /// Sets the memory above which the inbox overflows. Default: 32 MiB. Infinity removes the limit.
    #[napi(catch_unwind)]
    pub fn set_limit(&self, bytes: f64) {
        self.inbox.set_limit(bytes as usize);
    }

    /// Returns false if the subscriptions need too much memory. See [`Broker::subscribe`].
    #[napi(catch_unwind)]
    pub fn subscribe(&self, #[napi(ts_arg_type = "Topic")] topic: u32, name: &[u8]) -> bool {
        !self.shards.is_empty() && self.broker.subscribe(&self.inbox, topic_of(topic), name)
    }

    /// Subscribes to the next change of each key of a request. Returns false like `subscribe`.
    #[napi(catch_unwind)]
    pub fn track(&self, argv: Vec<Buffer>) -> bool {
        let argv: Vec<&[u8]> = argv.iter().map(|arg| &**arg).collect();
        let keys = command::resolve(&argv, LOCAL).map(|spec| spec.tracked_keys(&argv));
        keys.iter()
            .flatten()
            .all(|key| self.subscribe(Topic::Key as u32, key))
    }

    /// See [`Broker::unsubscribe`].
    #[napi(catch_unwind)]
    pub fn unsubscribe(&self, #[napi(ts_arg_type = "Topic")] topic: u32, name: &[u8]) {
        self.broker.unsubscribe(&self.inbox, topic_of(topic), name);
    }

    /// Sets whether the writes of this thread cause no invalidations. See [`Inbox::mute`].
    #[napi(catch_unwind)]
    pub fn mute(&self, is_muted: bool) {
        Inbox::mute(is_muted.then(|| self.inbox.id()));
    }

    /// Removes about 64 KiB of messages, as RESP arrays or pushes. With `before`, only messages with a lower number are
    /// removed. Returns `null` after an overflow.
    #[napi(catch_unwind)]
    pub fn take(&self, as_push: bool, before: Option<f64>) -> Option<Buffer> {
        let before = before.map_or(u64::MAX, |number| number as u64);
        self.inbox
            .take(if as_push { b'>' } else { b'*' }, before)
            .map(Buffer::from)
    }

    /// Returns a RESP array with `[position, key]` for each change, and with the `[position]` of the next page. Without
    /// `after`, the page is empty. With partial replication, the last position is followed by the numbers of the shards
    /// for which only `HOLDFAST.PAGE` on the leader returns further changes. Throws `POSITION_LOST`.
    #[napi(catch_unwind)]
    pub fn read_changes(&self, pattern: &[u8], after: Option<String>) -> Result<Buffer, Refused> {
        let page =
            history::read(&keyspaces(&self.shards), pattern, after.as_deref(), &self.inbox).map_err(lost)?;
        let mut resp = format!("*{}\r\n", page.changes.len() + 1).into_bytes();
        for change in &page.changes {
            match &change.key {
                Some(key) => encode_request(&[change.position.as_bytes(), key], &mut resp),
                None => encode_request(&[change.position.as_bytes()], &mut resp),
            }
        }
        let end = page.end();
        let last: Vec<_> = end.iter().map(String::as_bytes).collect();
        encode_request(&last, &mut resp);
        Ok(resp.into())
    }

    /// Returns the numbers of this process's subscribers that have changed. The next change wakes the thread. The first
    /// call returns all local counts, and clears the remote ones.
    #[napi(catch_unwind)]
    pub fn take_counts(&self) -> Vec<SubscriberCount> {
        self.broker.trim_departures(&keyspaces(&self.shards));
        let counts = self.broker.take_unreported(&self.inbox).into_iter();
        let counts = counts.map(|(topic, name, count)| SubscriberCount {
            topic: topic as u32,
            name: name.to_vec().into(),
            count: count as u32,
        });
        counts.collect()
    }

    /// Sets the number of subscribers on all other peers. See [`Broker::set_remote`].
    #[napi(catch_unwind)]
    pub fn set_remote_count(&self, #[napi(ts_arg_type = "Topic")] topic: u32, name: &[u8], count: u32) {
        self.broker.set_remote(topic_of(topic), name, count as usize);
    }

    /// Like `set_remote_count`, but those that have left still count for the entries up to `indexes`, one for each
    /// shard. See [`Broker::lower_remote`].
    #[napi(catch_unwind)]
    pub fn lower_remote_count(
        &self,
        #[napi(ts_arg_type = "Topic")] topic: u32,
        name: &[u8],
        count: u32,
        indexes: Vec<f64>,
    ) {
        let indexes = indexes.into_iter().map(|index| index as u64).collect();
        self.broker
            .lower_remote(topic_of(topic), name, count as usize, indexes);
    }

    /// Returns for each shard the last entry whose messages can have reached a subscriber in this process.
    #[napi(catch_unwind)]
    pub fn delivered_indexes(&self) -> Vec<f64> {
        let indexes = self.broker.delivered_indexes(&keyspaces(&self.shards));
        indexes.into_iter().map(|index| index as f64).collect()
    }

    /// Ends all subscriptions, and frees the unread messages.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.broker.leave_lazily(&self.inbox);
        self.inbox.clear();
        for shard in self.shards.drain(..) {
            shard.keyspace.listeners().history.leave(&self.inbox);
        }
    }
}

fn lost(error: ReadError) -> Refused {
    let (code, text) = error.describe();
    Refused::new(code, text)
}

/// The number of subscribers to a name in this process.
#[napi(object)]
pub struct SubscriberCount {
    /// The number of a [`Topic`].
    #[napi(ts_type = "Topic")]
    pub topic: u32,
    /// The channel or pattern.
    pub name: Buffer,
    /// The number of subscribers.
    pub count: u32,
}

/// Creates a subscriber for the store with these keyspaces. It wakes this thread through `socket`. Throws `CLOSED`.
#[napi(catch_unwind)]
pub fn subscriber_open(env: Env, ids: Vec<u32>, socket: i64) -> Result<Subscriber, Refused> {
    let shards: Option<Vec<_>> = ids.into_iter().map(registry::in_use).collect();
    let shards = shards.unwrap_or_default();
    let broker = shards
        .first()
        .ok_or_else(closed)?
        .keyspace
        .listeners()
        .broker
        .clone();
    let inbox = Inbox::new(socket_by_id(env.raw(), socket).map_err(|_| closed())?);
    Ok(Subscriber {
        shards,
        broker,
        inbox,
    })
}

/// Returns the number of names with a subscriber on any peer. See [`Broker::name_count`].
#[napi(catch_unwind)]
pub fn subscribed_names(id: u32, #[napi(ts_arg_type = "Topic")] topic: u32) -> u32 {
    registry::in_use(id).map_or(0, |shard| {
        shard.keyspace.listeners().broker.name_count(topic_of(topic)) as u32
    })
}

/// Sets `notify-keyspace-events`. JavaScript has checked the letters.
#[napi(catch_unwind)]
pub fn set_keyspace_events(id: u32, letters: String) {
    if let (Some(shard), Some(classes)) = (registry::get(id), Classes::parse(letters.as_bytes())) {
        shard.keyspace.listeners().set_classes(classes);
    }
}

/// Frees the changes of the log entries up to `index`.
#[napi(catch_unwind)]
pub fn compact_changes(id: u32, index: f64) {
    if let Some(shard) = registry::get(id) {
        shard.keyspace.listeners().history.compact(index as u64);
    }
}

/// Whether a feed has ever read the changes of this keyspace.
#[napi(catch_unwind)]
pub fn has_change_readers(id: u32) -> bool {
    registry::get(id).is_some_and(|shard| shard.keyspace.listeners().history.has_readers())
}
