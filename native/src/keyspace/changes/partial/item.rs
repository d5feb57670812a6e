//! The format of the journal, and of the requests and events between a non-host and the leader.
//!
//! ```text
//! items: (tag u8, number u64, count u8, (length u32, bytes){count})*     (little endian)
//! ```

use crate::keyspace::blocking::Found;
use crate::keyspace::changes::broker::Topic;
use crate::keyspace::{DATABASES, Database};

/// The bytes are no valid items, or an item does not belong there.
#[derive(Debug, PartialEq, Eq)]
pub struct Malformed;

/// A record of the journal, a part of a non-host's request, or a part of the events that it receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item<'a> {
    /// Journal and events: a key has changed in any database.
    Changed(&'a [u8]),
    /// Journal: the consumer groups of a stream have changed, which concerns only blocked clients.
    Touched(&'a [u8]),
    /// Journal and events: all keys may have changed.
    Flushed,
    /// Journal and events: a message. In events, `name` is the pattern if that is the topic, and otherwise empty.
    Message {
        topic: Topic,
        name: &'a [u8],
        channel: &'a [u8],
        message: &'a [u8],
    },
    /// Request: the non-host needs the matching records of the entries after the index in the number.
    Subscribe(Topic, &'a [u8]),
    /// Request: like `Subscribe`, for a subscription that has received the messages up to that index from another source.
    Resume(Topic, &'a [u8]),
    /// Request: the end of a subscription.
    Unsubscribe(Topic, &'a [u8]),
    /// Request: blocked clients wait for a key.
    Await(Database, &'a [u8]),
    /// Request: they no longer do.
    Release(Database, &'a [u8]),
    /// Request: a feed reads the changed keys, and has to learn of each new entry.
    Follow,
    /// Events: the content of an awaited key.
    State(Database, &'a [u8], Found),
    /// Events: this subscription may have missed a message.
    Dropped(Topic, &'a [u8]),
    /// Events, first item: the number counts the requests that the outlet has handled.
    Begin,
    /// Events, last item: the number is the index up to which the non-host has all events.
    End,
}

impl<'a> Item<'a> {
    /// Appends the item. In the journal, `number` is the index of the newest log entry that had begun.
    pub fn write(self, number: u64, out: &mut Vec<u8>) {
        let mut put = |tag: u8, parts: &[&[u8]]| {
            out.push(tag);
            out.extend_from_slice(&number.to_le_bytes());
            out.push(parts.len() as u8);
            for part in parts {
                out.extend_from_slice(&(part.len() as u32).to_le_bytes());
                out.extend_from_slice(part);
            }
        };
        match self {
            Item::Changed(key) => put(0, &[key]),
            Item::Touched(key) => put(1, &[key]),
            Item::Flushed => put(2, &[]),
            Item::Message {
                topic,
                name,
                channel,
                message,
            } => put(3, &[&[topic as u8], name, channel, message]),
            Item::Subscribe(topic, name) => put(4, &[&[topic as u8], name]),
            Item::Unsubscribe(topic, name) => put(5, &[&[topic as u8], name]),
            Item::Await(database, key) => put(6, &[&[database], key]),
            Item::Release(database, key) => put(7, &[&[database], key]),
            Item::State(database, key, found) => put(8, &[&[database], key, &found.encode()]),
            Item::Begin => put(9, &[]),
            Item::End => put(10, &[]),
            Item::Follow => put(11, &[]),
            Item::Dropped(topic, name) => put(12, &[&[topic as u8], name]),
            Item::Resume(topic, name) => put(13, &[&[topic as u8], name]),
        }
    }

    /// Removes the first item from `bytes`, and returns it after its number.
    pub fn read(bytes: &mut &'a [u8]) -> Option<(u64, Item<'a>)> {
        let tag = *bytes.split_off_first()?;
        let number = u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?);
        let mut parts = [&[][..]; 4];
        let parts = parts.get_mut(..usize::from(*bytes.split_off_first()?))?;
        for part in parts.iter_mut() {
            let length = u32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?);
            *part = bytes.split_off(..length as usize)?;
        }
        let topic = |number: u8| Topic::ALL.get(usize::from(number)).copied();
        let database = |number: u8| (number < DATABASES).then_some(number);
        let item = match (tag, &*parts) {
            (0, &[key]) => Item::Changed(key),
            (1, &[key]) => Item::Touched(key),
            (2, []) => Item::Flushed,
            (3, &[&[number], name, channel, message]) => Item::Message {
                topic: topic(number).filter(|topic| topic.has_messages())?,
                name,
                channel,
                message,
            },
            (4, &[&[number], name]) => Item::Subscribe(topic(number)?, name),
            (5, &[&[number], name]) => Item::Unsubscribe(topic(number)?, name),
            (6, &[&[number], key]) => Item::Await(database(number)?, key),
            (7, &[&[number], key]) => Item::Release(database(number)?, key),
            (8, &[&[number], key, found]) => Item::State(database(number)?, key, Found::decode(found)?),
            (9, []) => Item::Begin,
            (10, []) => Item::End,
            (11, []) => Item::Follow,
            (12, &[&[number], name]) => Item::Dropped(topic(number)?, name),
            (13, &[&[number], name]) => Item::Resume(topic(number)?, name),
            _ => return None,
        };
        Some((number, item))
    }

    /// Parses the bytes of another process.
    ///
    /// # Errors
    /// [`Malformed`].
    pub fn read_all(mut bytes: &'a [u8]) -> Result<Vec<(u64, Item<'a>)>, Malformed> {
        let mut items = Vec::new();
        while !bytes.is_empty() {
            items.push(Item::read(&mut bytes).ok_or(Malformed)?);
        }
        Ok(items)
    }
}
