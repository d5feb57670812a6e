//! The content of a file as events, independent of the encoding in the file.

use super::RdbError;
use super::format::Magic;
use super::unsupported::Feature;
use crate::value::Element;
pub use crate::value::stream::StreamId;

/// A key, before its value.
#[derive(Clone, Copy, Debug)]
pub struct KeyHead<'a> {
    /// Database number.
    pub db: u64,
    /// The key.
    pub key: &'a [u8],
    /// Type byte of the value, which also determines its encoding.
    pub rdb_type: u8,
    /// Unix milliseconds.
    pub expire_at_ms: Option<i64>,
    /// Seconds since the last access.
    pub idle_s: Option<u64>,
    /// Counter of accesses (LFU).
    pub freq: Option<u8>,
    /// Offset of the key's type byte in the file.
    pub offset: u64,
}

/// The counters after the entries of a stream.
#[derive(Clone, Copy, Debug)]
pub struct StreamHead {
    /// Number of live entries.
    pub length: u64,
    /// Greatest id ever used.
    pub last_id: StreamId,
    /// Since Redis 7.0.
    pub counters: Option<StreamCounters>,
}

/// Counters that streams have since Redis 7.0.
#[derive(Clone, Copy, Debug)]
pub struct StreamCounters {
    /// First live entry.
    pub first_id: StreamId,
    /// Greatest deleted id.
    pub max_deleted_id: StreamId,
    /// Entries ever added.
    pub entries_added: u64,
}

/// A part of a stream. The order is: entries with their fields, head, groups, producers.
#[derive(Clone, Copy, Debug)]
pub enum StreamEvent<'a> {
    /// A live entry; its fields follow as [`Event::Pair`].
    Entry(StreamId),
    /// End of the entry.
    EndEntry,
    /// Follows all entries.
    Head(StreamHead),
    /// A consumer group; its pending entries follow, then its consumers.
    Group {
        /// Name of the group.
        name: Element<'a>,
        /// Last delivered id.
        last_id: StreamId,
        /// Since Redis 7.0; -1 is unknown.
        entries_read: Option<i64>,
    },
    /// A pending entry of the group.
    Pending {
        /// The entry.
        id: StreamId,
        /// Unix milliseconds.
        delivered_at_ms: i64,
        /// Number of deliveries.
        deliveries: u64,
    },
    /// A consumer of the group; its pending entries follow as [`StreamEvent::Owned`].
    Consumer {
        /// Name of the consumer.
        name: Element<'a>,
        /// Last attempt to read, Unix milliseconds.
        seen_at_ms: i64,
        /// Last successful read, Unix milliseconds; -1 is never. Since Redis 7.2.
        active_at_ms: Option<i64>,
    },
    /// A pending entry that belongs to the consumer.
    Owned(StreamId),
    /// A pending entry that `XNACK` has released, so it belongs to no consumer. Follows the consumers of its group.
    Released(StreamId),
    /// The name of an idempotent producer; its requests follow as [`StreamEvent::Produced`].
    Producer(Element<'a>),
    /// The id that the producer gave to a request, and the entry that this request has added.
    Produced(Element<'a>, StreamId),
}

/// A part of a module's value.
#[derive(Clone, Copy, Debug)]
pub enum ModuleEvent<'a> {
    /// The module that wrote the value. The parts follow.
    Begin {
        /// Nine characters.
        name: &'a str,
        /// Version of the module's encoding.
        version: u16,
    },
    /// A signed number.
    Int(i64),
    /// An unsigned number.
    Uint(u64),
    /// A float.
    Float(f32),
    /// A double.
    Double(f64),
    /// A string.
    Text(Element<'a>),
}

/// The state of the checksum in a valid file. A wrong checksum is an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChecksumState {
    /// The checksum matches.
    Right,
    /// Written as 0, because the writer had disabled checksums.
    Disabled,
    /// The version of the file has no checksum.
    None,
}

/// A part of a file.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The first bytes of the file.
    Header {
        /// Family.
        magic: Magic,
        /// Version.
        version: u32,
    },
    /// A metadata field.
    Aux {
        /// Its name.
        key: &'a [u8],
        /// Its value.
        value: &'a [u8],
    },
    /// The source of a function library.
    Function(&'a [u8]),
    /// The keys that follow belong to this database.
    SelectDb(u64),
    /// The expected number of keys. It can be wrong.
    ResizeDb {
        /// Keys.
        keys: u64,
        /// Keys with an expiry.
        expires: u64,
    },
    /// Module data that belongs to no key, for [`Sink::module_aux`].
    ModuleAux {
        /// Nine characters.
        name: &'a str,
        /// Version of the module's encoding.
        version: u16,
    },
    /// The next key has module metadata, for [`Sink::metadata`].
    KeyMetadata,
    /// A key begins.
    Key(KeyHead<'a>),
    /// The value of a string.
    String(Element<'a>),
    /// An element of a list, or a member of a set.
    Element(Element<'a>),
    /// A field of a hash (or of a stream's entry), and its value.
    Pair(Element<'a>, Element<'a>),
    /// A field of a hash with expiring fields.
    ExpiringPair {
        /// Field.
        field: Element<'a>,
        /// Its value.
        value: Element<'a>,
        /// Unix milliseconds; 0 is never.
        expire_at_ms: u64,
    },
    /// A member of a sorted set. The score is not NaN.
    Scored(Element<'a>, f64),
    /// A part of a stream.
    Stream(StreamEvent<'a>),
    /// A part of a module's value.
    Module(ModuleEvent<'a>),
    /// The beginning of an array. Its elements follow as [`Event::Indexed`].
    ArrayHead {
        /// The position of the last `ARINSERT`, if there was one.
        insert_index: Option<u64>,
    },
    /// An element of an array, after its index.
    Indexed(u64, Element<'a>),
    /// The value is complete and valid, but a keyspace cannot store it. This comes directly before [`Event::EndKey`],
    /// because the features of a stream are only known at its end. Sinks also receive it for unparsed values.
    Unsupported {
        /// Database number.
        db: u64,
        /// The key.
        key: &'a [u8],
        /// Why the value cannot be stored.
        feature: Feature,
    },
    /// End of the value. Redis drops a collection without elements, except a stream.
    EndKey,
    /// End of the file, with a valid checksum.
    End(ChecksumState),
}

impl Event<'_> {
    /// Converts the times in the event: field expiries, and times of consumers and pending entries.
    pub fn with_times(mut self, convert: impl Fn(i64) -> i64) -> Self {
        match &mut self {
            Event::ExpiringPair { expire_at_ms, .. } if *expire_at_ms > 0 => {
                // An expiry that does not fit into `i64` means no expiry.
                if let Ok(ms) = i64::try_from(*expire_at_ms) {
                    *expire_at_ms = convert(ms).max(1) as u64;
                }
            }
            Event::Stream(StreamEvent::Pending { delivered_at_ms, .. }) => {
                *delivered_at_ms = convert(*delivered_at_ms);
            }
            Event::Stream(StreamEvent::Consumer {
                seen_at_ms,
                active_at_ms,
                ..
            }) => {
                *seen_at_ms = convert(*seen_at_ms);
                *active_at_ms = active_at_ms.map(|ms| if ms == -1 { ms } else { convert(ms) });
            }
            _ => {}
        }
        self
    }
}

/// Receives the events of a [`super::Reader`]. An error stops the reader, which adds the offset of the
/// current record.
pub trait Sink {
    /// Receives an event.
    fn event(&mut self, event: Event<'_>) -> Result<(), String>;

    /// Receives the declared number of elements after [`Event::Key`]. It can be wrong: only as many elements
    /// as fit into `bytes` are certain.
    fn count(&mut self, _elements: u64, _bytes: usize) {}

    /// Receives the encoded value in pieces, between [`Event::Key`] and [`Event::EndKey`], in addition to its
    /// events.
    fn raw(&mut self, _bytes: &[u8]) {}

    /// Whether the sink wants the encoded value by [`Sink::unparsed`] instead of events. Must
    /// not change inside of a value. [`Event::EndKey`] still follows.
    fn wants_unparsed(&mut self) -> bool {
        false
    }

    /// Receives a piece of an unparsed value, and the file offset of the piece.
    fn unparsed(&mut self, _offset: u64, _bytes: &[u8]) {}

    /// Returns a fault in an unparsed value. The reader calls it when it finds a fault itself, to report the
    /// first fault of the file. The sink has then received the bytes after the last complete record.
    fn earlier_fault(&mut self) -> Option<RdbError> {
        None
    }

    /// Returns why the sink refuses the file although it is valid. The reader asks after it has verified the
    /// checksum, and then fails instead of emitting [`Event::End`].
    fn refusal(&self) -> Option<String> {
        None
    }

    /// Receives module data that belongs to no key, in pieces and with its opcode.
    fn module_aux(&mut self, _bytes: &[u8]) {}

    /// Receives the module metadata of a key, in pieces and with its opcode, before [`Event::Key`].
    fn metadata(&mut self, _bytes: &[u8]) {}

    /// Offers a listpack, ziplist or intset before the reader parses it. Returns true if the sink has checked
    /// and stored it: then no events follow for its elements.
    fn pack(&mut self, _rdb_type: u8, _blob: &[u8]) -> bool {
        false
    }

    /// Offers a node of a stream, like [`Sink::pack`].
    fn stream_node(&mut self, _master: StreamId, _blob: &[u8]) -> bool {
        false
    }
}

/// Ignores all events.
#[derive(Debug)]
pub struct Ignore;

impl Sink for Ignore {
    fn event(&mut self, _event: Event<'_>) -> Result<(), String> {
        Ok(())
    }
}
