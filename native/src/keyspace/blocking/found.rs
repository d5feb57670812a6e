//! The content of a key, as far as it matters for waiters.

use super::{Kind, TRYING_MAX};
use crate::keyspace::EntryView;
use crate::value::Value;
use crate::value::stream::StreamId;

/// The state of a stream. Attempts without a result do not change it. Otherwise two waiters could wake each
/// other forever.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    last_id: StreamId,
    groups: usize,
}

/// The content of a key, as far as it matters for waiters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// The key does not exist.
    Nothing,
    /// A list with this number of elements.
    List(usize),
    /// A sorted set with this number of members.
    ZSet(usize),
    /// A stream.
    Stream(Mark),
    /// A value for which no command waits.
    Other,
}

impl Found {
    pub(super) fn of(view: EntryView<'_>) -> Found {
        match view {
            EntryView::Value(Value::List(list)) => Found::List(list.len()),
            EntryView::Value(Value::ZSet(zset)) => Found::ZSet(zset.len()),
            EntryView::Value(Value::Stream(stream)) => Found::Stream(Mark {
                last_id: stream.log().last_id(),
                groups: stream.groups().len(),
            }),
            _ => Found::Other,
        }
    }

    /// Returns the number of waiters that may make attempts.
    pub(super) fn ready_count(self, kind: Kind) -> usize {
        match (kind, self) {
            (Kind::List, Found::List(n)) | (Kind::ZSet, Found::ZSet(n)) => n.min(TRYING_MAX),
            (Kind::Stream | Kind::Group, Found::Stream(_)) => usize::MAX,
            // The group was deleted.
            (Kind::Group, _) => usize::MAX,
            _ => 0,
        }
    }

    /// Returns the bytes for a guest: the type and three numbers, each as `u64` in little endian.
    pub(in crate::keyspace) fn encode(self) -> Vec<u8> {
        let numbers = match self {
            Found::Nothing => [0; 4],
            Found::List(length) => [1, length as u64, 0, 0],
            Found::ZSet(length) => [2, length as u64, 0, 0],
            Found::Stream(Mark { last_id, groups }) => [3, groups as u64, last_id.ms, last_id.seq],
            Found::Other => [4, 0, 0, 0],
        };
        numbers.map(u64::to_le_bytes).concat()
    }

    /// The inverse of [`Found::encode`].
    pub(in crate::keyspace) fn decode(bytes: &[u8]) -> Option<Found> {
        let (&[kind, count, ms, seq], []) = bytes.as_chunks() else {
            return None;
        };
        let [kind, count, ms, seq] = [kind, count, ms, seq].map(u64::from_le_bytes);
        match kind {
            0 => Some(Found::Nothing),
            1 => Some(Found::List(count as usize)),
            2 => Some(Found::ZSet(count as usize)),
            3 => Some(Found::Stream(Mark {
                last_id: StreamId { ms, seq },
                groups: count as usize,
            })),
            4 => Some(Found::Other),
            _ => None,
        }
    }
}
