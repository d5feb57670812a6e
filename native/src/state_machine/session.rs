//! Sessions ensure that a repeated request takes effect only once (rules X1 to X5).
//!
//! A process opens a session and numbers its requests from 1. The table contains the number of the last
//! executed request, and the replies that the process may still request. It is part of the replicated state
//! and changes only with log entries.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use super::entry_payload::{Cursor, MalformedPayload};
use super::outcomes::Outcomes;
use super::request::Part;

/// The id of a session. 0 is the group itself.
pub type SessionId = u64;

/// A session without requests for this time of the group clock is deleted (rule X4).
pub const IDLE_MS: i64 = 10 * 60 * 1000;
/// Interval of the search for such sessions, by the group clock.
const SWEEP_MS: i64 = 60 * 1000;
/// Replies up to this length are always kept.
const SHORT_BYTES: usize = 1024;
/// Maximum total size of longer replies in a session. They matter because popped elements exist only in the
/// reply. For replies above this limit, the session only records that the request took effect.
const LONG_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Expired sessions leave an index in the bucket of their id. A process that was away for long must assume that its
/// new session has expired if another one of its bucket has. More buckets make this rarer, and snapshots larger.
const BUCKETS: u64 = 1024;

/// What a decoder expects if a number is missing.
const FIELD: &str = "a session's field";

/// What all peers remember of one session. `ClientSession` in `log/requests/` is the sending side.
#[derive(Debug, Default, PartialEq, Eq)]
struct SessionRecord {
    /// Number of the last executed request.
    last_seq: u64,
    /// Replies of the requests up to `last_seq`, the newest last. `None` if the reply was too long, or if the
    /// request only reads.
    replies: VecDeque<Option<Box<[u8]>>>,
    /// Total size of the long replies.
    long_bytes: usize,
    /// The first parts of a long request.
    received: Vec<u8>,
    touched_ms: i64,
    /// The last log entry with a run of this session.
    used_index: u64,
}

fn long_bytes(reply: &Option<Box<[u8]>>) -> usize {
    let length = reply.as_ref().map_or(0, |reply| reply.len());
    if length > SHORT_BYTES { length } else { 0 }
}

impl SessionRecord {
    fn oldest_remembered(&self) -> u64 {
        self.last_seq + 1 - self.replies.len() as u64
    }

    fn push(&mut self, reply: Option<Box<[u8]>>) {
        self.long_bytes += long_bytes(&reply);
        self.replies.push_back(reply);
    }

    fn forget_below(&mut self, lowest_unacked: u64) {
        while self.oldest_remembered() < lowest_unacked {
            let Some(reply) = self.replies.pop_front() else {
                break;
            };
            self.long_bytes -= long_bytes(&reply);
        }
    }
}

/// The sessions of a shard, in an order that is the same on all peers.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Sessions {
    table: BTreeMap<SessionId, SessionRecord>,
    swept_ms: i64,
    /// For each bucket of ids, the last log entry with a run of a session that has expired since.
    forgotten: BTreeMap<u64, u64>,
}

impl Sessions {
    /// Opens a session, unless it exists or may have existed (rule X4).
    ///
    /// A process sends this request again until it sees an outcome. One copy can open the session and execute a
    /// write, while another copy waits in a socket of a suspended machine. If the late copy opened the expired
    /// session again, the write would take effect twice. So the process states in `unused_index` up to which entry
    /// it knows that none of its requests was executed. A session that is missing now can only have run later
    /// requests if it expired with a higher `used_index`.
    pub fn open(&mut self, id: SessionId, unused_index: u64, now_ms: i64) {
        if self.may_have_expired(id, unused_index) {
            return;
        }
        self.table.entry(id).or_insert_with(|| SessionRecord {
            touched_ms: now_ms,
            ..SessionRecord::default()
        });
    }

    /// Whether the session can have executed a request in an entry after `index`, and have expired since.
    fn may_have_expired(&self, id: SessionId, index: u64) -> bool {
        self.forgotten
            .get(&(id % BUCKETS))
            .is_some_and(|&used| used > index)
    }

    /// Keeps a session alive.
    pub fn touch(&mut self, id: SessionId, now_ms: i64) {
        if let Some(session) = self.table.get_mut(&id) {
            session.touched_ms = now_ms;
        }
    }

    /// Deletes the sessions without requests for [`IDLE_MS`].
    pub fn expire(&mut self, now_ms: i64) {
        if now_ms.saturating_sub(self.swept_ms) < SWEEP_MS {
            return;
        }
        self.swept_ms = now_ms;
        for (id, session) in self.table.extract_if(.., |_, session| {
            now_ms.saturating_sub(session.touched_ms) >= IDLE_MS
        }) {
            let used = self.forgotten.entry(id % BUCKETS).or_default();
            *used = session.used_index.max(*used);
        }
    }

    /// Begins a session batch in the entry `index`. Deletes the replies below `lowest_unacked`. Returns false if there is no such
    /// session.
    pub fn begin(&mut self, id: SessionId, lowest_unacked: u64, index: u64, now_ms: i64) -> bool {
        let Some(session) = self.table.get_mut(&id) else {
            return false;
        };
        session.touched_ms = now_ms;
        session.used_index = index;
        session.forget_below(lowest_unacked);
        true
    }

    /// The number of the next request of a session.
    pub fn expected(&self, id: SessionId) -> u64 {
        self.table.get(&id).map_or(1, |session| session.last_seq + 1)
    }

    /// Adds a part to the long request that the session receives. Returns the request when it is complete.
    /// `None` means that the next request is not a part, so the process has given up the long request.
    pub fn receive(&mut self, id: SessionId, part: Option<Part<'_>>) -> Option<Vec<u8>> {
        let received = &mut self.table.get_mut(&id)?.received;
        let Some(part) = part.filter(|part| part.offset == 0 || part.offset == received.len()) else {
            *received = Vec::new();
            return None;
        };
        if part.offset == 0 {
            *received = Vec::with_capacity(part.total);
        }
        received.extend(part.bytes);
        (received.len() == part.total).then(|| std::mem::take(received))
    }

    /// Total size of the long requests that are still incomplete.
    pub fn received_bytes(&self) -> usize {
        self.table.values().map(|session| session.received.len()).sum()
    }

    /// Records that the next request of the session was executed. `reply` is its reply, if the process may
    /// request it again.
    pub fn remember(&mut self, id: SessionId, reply: Option<Vec<u8>>) {
        if let Some(session) = self.table.get_mut(&id) {
            session.last_seq += 1;
            let kept = reply.filter(|reply| {
                reply.len() <= SHORT_BYTES || session.long_bytes + reply.len() <= LONG_BYTES_MAX
            });
            session.push(kept.map(Vec::into_boxed_slice));
        }
    }

    /// Adds the outcomes of the executed requests from `seq` on. The process has seen the outcomes of all entries
    /// up to `seen_index`, and a snapshot has replaced the later ones.
    pub fn remembered(&self, id: SessionId, seq: u64, seen_index: u64, outcomes: &mut Outcomes) {
        if self.contains(id) {
            self.repeat(id, seq..u64::MAX, outcomes);
        } else if self.may_have_expired(id, seen_index) {
            outcomes.forgotten(seq);
        } else {
            outcomes.expired(seq);
        }
    }

    /// Whether the session is open.
    pub fn contains(&self, id: SessionId) -> bool {
        self.table.contains_key(&id)
    }

    /// Adds the outcomes of the requests with these numbers, as far as they were executed and are not acknowledged.
    pub fn repeat(&self, id: SessionId, numbers: Range<u64>, outcomes: &mut Outcomes) {
        let Some(session) = self.table.get(&id) else {
            return;
        };
        let oldest = session.oldest_remembered();
        for n in numbers.start.max(oldest)..numbers.end.min(session.last_seq + 1) {
            match &session.replies[(n - oldest) as usize] {
                Some(bytes) => outcomes.reply(n, bytes),
                None => outcomes.gone(n),
            }
        }
    }

    /// Encodes the sessions for a snapshot.
    pub fn save(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.extend(self.swept_ms.to_le_bytes());
        out.extend((self.forgotten.len() as u32).to_le_bytes());
        for (bucket, index) in &self.forgotten {
            out.extend(bucket.to_le_bytes());
            out.extend(index.to_le_bytes());
        }
        out.extend((self.table.len() as u32).to_le_bytes());
        for (id, session) in &self.table {
            out.extend(id.to_le_bytes());
            out.extend(session.last_seq.to_le_bytes());
            out.extend(session.touched_ms.to_le_bytes());
            out.extend(session.used_index.to_le_bytes());
            out.extend((session.replies.len() as u32).to_le_bytes());
            for reply in &session.replies {
                let length = reply.as_ref().map_or(u32::MAX, |bytes| bytes.len() as u32);
                out.extend(length.to_le_bytes());
                out.extend(reply.iter().flatten());
            }
            out.extend((session.received.len() as u32).to_le_bytes());
            out.extend(&session.received);
        }
        out
    }

    /// Decodes the sessions of a snapshot. Also returns the remaining bytes.
    ///
    /// # Errors
    /// If the bytes do not begin with a table of sessions.
    pub fn load(bytes: &[u8]) -> Result<(Sessions, &[u8]), MalformedPayload> {
        let mut cursor = Cursor { bytes, at: 0 };
        let mut sessions = Sessions {
            swept_ms: cursor.i64(FIELD)?,
            ..Sessions::default()
        };
        for _ in 0..cursor.u32(FIELD)? {
            sessions.forgotten.insert(cursor.u64(FIELD)?, cursor.u64(FIELD)?);
        }
        for _ in 0..cursor.u32(FIELD)? {
            let id = cursor.u64(FIELD)?;
            let mut session = SessionRecord {
                last_seq: cursor.u64(FIELD)?,
                touched_ms: cursor.i64(FIELD)?,
                used_index: cursor.u64(FIELD)?,
                ..SessionRecord::default()
            };
            for _ in 0..cursor.u32(FIELD)? {
                session.push(decode_reply(&mut cursor)?);
            }
            session.received = decode_reply(&mut cursor)?.unwrap_or_default().into_vec();
            if session.replies.len() as u64 > session.last_seq {
                return Err(cursor.error("no more replies than requests"));
            }
            sessions.table.insert(id, session);
        }
        Ok((sessions, &bytes[cursor.at..]))
    }
}

/// Decodes a remembered reply, or the received parts of a long request.
fn decode_reply(cursor: &mut Cursor<'_>) -> Result<Option<Box<[u8]>>, MalformedPayload> {
    Ok(match cursor.u32(FIELD)? {
        u32::MAX => None,
        length => Some(cursor.take(length as usize, "a remembered reply")?.into()),
    })
}
