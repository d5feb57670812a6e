//! The requests of session 0, which is the group itself. They exist only in the log, not in the command table.

use super::BatchHeader;
use super::session::SessionId;
use crate::keyspace::{DATABASES, Database};
use crate::resp::{self, Progress};

/// The name of the request that opens sessions and keeps them open.
const SESSION: &[u8] = b"HOLDFAST.SESSION";
/// The name of the request that evicts keys. The first argument has a byte with the database of each key.
pub const EVICT: &[u8] = b"HOLDFAST.EVICT";
/// As [`EVICT`], for keys that must still have an expiry when the entry is applied. Earlier requests may have
/// removed it.
pub const EVICT_EXPIRING: &[u8] = b"HOLDFAST.EVICT-EXPIRING";

/// The name of the request that limits the memory which the rest of the entry may add. Only a leader with a memory
/// limit writes it.
const ROOM: &[u8] = b"HOLDFAST.ROOM";

/// A request of the group.
#[derive(Debug, PartialEq, Eq)]
pub enum Control<'a> {
    /// Opens a session.
    Open {
        /// The session.
        id: SessionId,
        /// The last entry of which the process knows that it had executed no request of the session.
        unused_index: u64,
    },
    /// Keeps a session open.
    Touch(SessionId),
    /// Limits the memory that the following requests of the entry may add.
    Room {
        /// The leader's free memory plus the margin.
        bytes: u64,
        /// The last entry that the leader had applied at that time.
        measured_at: u64,
    },
    /// Evicts keys.
    Evict {
        /// The database of each key.
        databases: &'a [Database],
        /// The keys.
        keys: Vec<&'a [u8]>,
        /// Whether keys without an expiry remain.
        only_expiring: bool,
    },
}

impl<'a> Control<'a> {
    /// Returns a session batch with only this request.
    pub fn to_batch(&self) -> Vec<u8> {
        let (mut request, text) = (Vec::new(), |number: &u64| number.to_string().into_bytes());
        let mut encode = |argv: &[&[u8]]| resp::encode_request(argv, &mut request);
        match self {
            Control::Open { id, unused_index } => encode(&[SESSION, b"OPEN", &text(id), &text(unused_index)]),
            Control::Touch(id) => encode(&[SESSION, b"TOUCH", &text(id)]),
            Control::Room { bytes, measured_at } => encode(&[ROOM, &text(bytes), &text(measured_at)]),
            Control::Evict {
                databases,
                keys,
                only_expiring,
            } => {
                let name = if *only_expiring { EVICT_EXPIRING } else { EVICT };
                encode(&[&[name, databases], &keys[..]].concat());
            }
        }
        BatchHeader::default().with_requests(&[&request])
    }

    /// Parses a request. Returns `None` if this release does not know it.
    pub fn parse(bytes: &'a [u8]) -> Option<Control<'a>> {
        let Ok(Progress::Done(argv, consumed)) = resp::parse_request(bytes) else {
            return None;
        };
        let number = |text| std::str::from_utf8(text).ok()?.parse().ok();
        match &argv[..] {
            _ if consumed < bytes.len() => None,
            [SESSION, b"OPEN", id, index] => Some(Control::Open {
                id: number(id)?,
                unused_index: number(index)?,
            }),
            [SESSION, b"TOUCH", text] => number(text).map(Control::Touch),
            [ROOM, bytes, index] => Some(Control::Room {
                bytes: number(bytes).filter(|&bytes| bytes < 1 << 60)?,
                measured_at: number(index)?,
            }),
            [name @ (EVICT | EVICT_EXPIRING), databases, keys @ ..]
                if databases.len() == keys.len() && databases.iter().all(|&n| n < DATABASES) =>
            {
                Some(Control::Evict {
                    databases,
                    keys: keys.to_vec(),
                    only_expiring: *name == EVICT_EXPIRING,
                })
            }
            _ => None,
        }
    }
}
