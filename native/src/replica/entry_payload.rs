//! The payload of a log entry: a header with clocks and seed, and session runs.
//!
//! ```text
//! payload: version u16, kind u8, flags u8, clocks, seed u64, runs u32, run*
//!        version: the cluster version by whose rules all peers execute the entry (rule V1)
//!        kind 1: requests, 2: a comparison of digests, without runs
//!        flag 1: the requests that need memory are refused, 2: `Clocks::outage_pending`
//! clocks: group i64, wall i64, trusted i64, added i64      see `Clocks`
//! run:   session u64, first_seq u64, lowest_unacked u64, count u32, request*
//! request: length u32, RESP (one array, or MULTI, arrays, EXEC)
//! ```
//! Integers are little endian. The process that sends requests encodes them as a session run. The leader copies
//! it to the payload without decoding it.

use super::ApplyError;
use super::control::Control;
use super::request::Request;
use super::session::SessionId;
use crate::version;

const REQUESTS: u8 = 1;
const COMPARISON: u8 = 2;
const FULL: u8 = 1;
const OUTAGE_PENDING: u8 = 2;

/// The clocks of the leader that made an entry (rule D3), in Unix milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clocks {
    /// The group clock. Keys expire by it.
    pub group_ms: i64,
    /// The leader's wall clock. Absolute times refer to it.
    pub wall_ms: i64,
    /// The time of the last accepted wall clock, without outages since then. 0 if none was accepted yet.
    pub trusted_ms: i64,
    /// The sum of all times that were added to the group clock after outages.
    pub added_ms: i64,
    /// Whether the length of the last outage is still unknown, because no wall clock was accepted since.
    pub outage_pending: bool,
}

/// Why a payload is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MalformedPayload {
    /// Offset of the first invalid byte.
    pub offset: usize,
    /// What was expected at this offset.
    pub expected: &'static str,
}

/// The content of a log entry with requests. The requests refer to the bytes of the entry.
#[derive(Debug)]
pub struct EntryPayload<'a> {
    /// The cluster version of the entry, which this release supports.
    pub version: u16,
    /// The leader's clocks.
    pub clocks: Clocks,
    /// The seed of all random choices in the entry.
    pub seed: u64,
    /// Whether the leader had reached the memory limit. Then all peers refuse the requests that need memory.
    pub full: bool,
    /// Whether the peers compare digests at this entry (rule D6).
    pub is_comparison: bool,
    /// The session runs, in order.
    pub runs: Vec<SessionRun<'a>>,
}

/// Consecutive requests of a session.
#[derive(Debug)]
pub struct SessionRun<'a> {
    /// The session. 0 is the group itself, which has only [`SessionRun::control`].
    pub session: SessionId,
    /// Sequence number of the first request.
    pub first_seq: u64,
    /// The caller has the replies of all lower numbers, so they need not be remembered.
    pub lowest_unacked: u64,
    /// The requests, in order.
    pub requests: Vec<Request<'a>>,
    /// The requests of the group, in order.
    pub control: Vec<Control<'a>>,
}

/// Decodes numbers and strings. `expected` describes the missing data in errors.
pub(super) struct Cursor<'a> {
    pub bytes: &'a [u8],
    pub at: usize,
}

impl<'a> Cursor<'a> {
    pub fn error(&self, expected: &'static str) -> MalformedPayload {
        MalformedPayload {
            offset: self.at,
            expected,
        }
    }

    pub fn take(&mut self, n: usize, expected: &'static str) -> Result<&'a [u8], MalformedPayload> {
        let end = self.at.checked_add(n).filter(|end| *end <= self.bytes.len());
        let end = end.ok_or(self.error(expected))?;
        let taken = &self.bytes[self.at..end];
        self.at = end;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self, expected: &'static str) -> Result<[u8; N], MalformedPayload> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N, expected)?);
        Ok(array)
    }

    fn u16(&mut self, expected: &'static str) -> Result<u16, MalformedPayload> {
        Ok(u16::from_le_bytes(self.array(expected)?))
    }

    pub fn u32(&mut self, expected: &'static str) -> Result<u32, MalformedPayload> {
        Ok(u32::from_le_bytes(self.array(expected)?))
    }

    pub fn u64(&mut self, expected: &'static str) -> Result<u64, MalformedPayload> {
        Ok(u64::from_le_bytes(self.array(expected)?))
    }

    pub fn i64(&mut self, expected: &'static str) -> Result<i64, MalformedPayload> {
        Ok(i64::from_le_bytes(self.array(expected)?))
    }

    fn clocks(&mut self, outage_pending: bool) -> Result<Clocks, MalformedPayload> {
        Ok(Clocks {
            group_ms: self.i64("group clock")?,
            wall_ms: self.i64("wall clock")?,
            trusted_ms: self.i64("trusted wall clock")?,
            added_ms: self.i64("time added after outages")?,
            outage_pending,
        })
    }

    fn run(&mut self, version: u16) -> Result<SessionRun<'a>, ApplyError> {
        let mut run = SessionRun {
            session: self.u64("session")?,
            first_seq: self.u64("first sequence number")?,
            lowest_unacked: self.u64("lowest unacknowledged sequence number")?,
            requests: Vec::new(),
            control: Vec::new(),
        };
        for _ in 0..self.u32("number of requests")? {
            let length = self.u32("length of a request")?;
            let start = self.at;
            let bytes = self.take(length as usize, "request")?;
            if run.session == 0 {
                let unknown = ApplyError::Unsupported {
                    version,
                    unknown: "request",
                };
                run.control.push(Control::parse(bytes).ok_or(unknown)?);
                continue;
            }
            run.requests.push(Request::parse(bytes).ok_or(MalformedPayload {
                offset: start,
                expected: "valid request",
            })?);
        }
        Ok(run)
    }
}

impl<'a> EntryPayload<'a> {
    /// Parses the header and all requests.
    ///
    /// # Errors
    /// [`ApplyError::Unsupported`] for a version, kind, flag or request of the group that this release does not
    /// know. [`ApplyError::Malformed`] if the bytes are not a complete payload with valid requests, or if others
    /// follow.
    pub fn parse(bytes: &'a [u8]) -> Result<EntryPayload<'a>, ApplyError> {
        let mut cursor = Cursor { bytes, at: 0 };
        let version = cursor.u16("version")?;
        let unsupported = |unknown| Err(ApplyError::Unsupported { version, unknown });
        if !version::is_supported(version) {
            return unsupported("version");
        }
        let [kind, flags] = cursor.array("kind and flags")?;
        if !matches!(kind, REQUESTS | COMPARISON) || flags > FULL | OUTAGE_PENDING {
            return unsupported("kind");
        }
        let clocks = cursor.clocks(flags & OUTAGE_PENDING != 0)?;
        let seed = cursor.u64("seed")?;
        let count = cursor.u32("number of runs")?;
        let runs = (0..count)
            .map(|_| cursor.run(version))
            .collect::<Result<_, _>>()?;
        if cursor.at != bytes.len() {
            return Err(cursor.error("end").into());
        }
        Ok(EntryPayload {
            version,
            clocks,
            seed,
            full: flags & FULL != 0,
            is_comparison: kind == COMPARISON,
            runs,
        })
    }
}

/// Encodes a payload for tests. In production, `src/cluster/entry-payload.ts` does this.
#[cfg(test)]
pub fn encode(clocks: Clocks, seed: u64, runs: &[(SessionId, u64, u64, &[&[u8]])]) -> Vec<u8> {
    let mut out = version::NEWEST.to_le_bytes().to_vec();
    out.extend([REQUESTS, u8::from(clocks.outage_pending) * OUTAGE_PENDING]);
    for ms in [
        clocks.group_ms,
        clocks.wall_ms,
        clocks.trusted_ms,
        clocks.added_ms,
    ] {
        out.extend(ms.to_le_bytes());
    }
    out.extend(seed.to_le_bytes());
    out.extend((runs.len() as u32).to_le_bytes());
    for (session, first_seq, lowest_unacked, requests) in runs {
        out.extend(session.to_le_bytes());
        out.extend(first_seq.to_le_bytes());
        out.extend(lowest_unacked.to_le_bytes());
        out.extend((requests.len() as u32).to_le_bytes());
        for request in *requests {
            out.extend((request.len() as u32).to_le_bytes());
            out.extend(*request);
        }
    }
    out
}
