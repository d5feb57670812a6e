//! The requests of session 0, which is the group itself. They exist only in the log, not in the command table.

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

/// A request of the group.
#[derive(Debug, PartialEq, Eq)]
pub enum Control<'a> {
    /// Opens a session.
    Open(SessionId),
    /// Keeps a session open.
    Touch(SessionId),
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
    /// Parses a request. Returns `None` if this release does not know it.
    pub fn parse(bytes: &'a [u8]) -> Option<Control<'a>> {
        let Ok(Progress::Done(argv, consumed)) = resp::parse_request(bytes) else {
            return None;
        };
        let id = |text| std::str::from_utf8(text).ok()?.parse().ok();
        match &argv[..] {
            _ if consumed < bytes.len() => None,
            [SESSION, b"OPEN", text] => id(text).map(Control::Open),
            [SESSION, b"TOUCH", text] => id(text).map(Control::Touch),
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
