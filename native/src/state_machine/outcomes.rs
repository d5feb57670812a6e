//! The outcomes of this process's requests, encoded for a single transfer to the thread of the caller.
//!
//! ```text
//! outcome: kind u8, seq u64, length u32, bytes     (little endian)
//! ```

use super::{Cursor, MalformedPayload};
use OutcomeKind::{Expired, Forgotten, Gap, Gone, Reply};

const HEADER_BYTES: usize = 13;

/// What has become of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutcomeKind {
    /// See [`Outcomes::reply`].
    Reply,
    /// See [`Outcomes::gone`].
    Gone,
    /// See [`Outcomes::gap`].
    Gap,
    /// See [`Outcomes::expired`].
    Expired,
    /// See [`Outcomes::forgotten`].
    Forgotten,
}

/// The outcome of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outcome<'a> {
    /// What has become of the request.
    pub kind: OutcomeKind,
    /// The sequence number of the request.
    pub seq: u64,
    /// Empty unless `kind` is `Reply`.
    pub reply: &'a [u8],
}

impl<'a> Outcome<'a> {
    /// Decodes a list of outcomes. The caller must stop at the first error.
    pub fn all_in(bytes: &'a [u8]) -> impl Iterator<Item = Result<Outcome<'a>, MalformedPayload>> {
        let mut cursor = Cursor { bytes, at: 0 };
        std::iter::from_fn(move || (cursor.at < bytes.len()).then(|| Outcome::read(&mut cursor)))
    }

    fn read(cursor: &mut Cursor<'a>) -> Result<Outcome<'a>, MalformedPayload> {
        let code = usize::from(cursor.take(1, "an outcome")?[0]);
        let kind = [Reply, Gone, Gap, Expired, Forgotten].get(code).copied();
        Ok(Outcome {
            kind: kind.ok_or(cursor.error("a kind of outcome"))?,
            seq: cursor.u64("a sequence number")?,
            reply: cursor.sized("a reply")?,
        })
    }

    /// Appends the encoded outcome to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        crate::heap::reserve(out, HEADER_BYTES + self.reply.len());
        out.push(self.kind as u8);
        out.extend(self.seq.to_le_bytes());
        out.extend((self.reply.len() as u32).to_le_bytes());
        out.extend_from_slice(self.reply);
    }
}

/// A growing list of outcomes.
#[derive(Debug, Default)]
pub struct Outcomes(Vec<u8>);

impl Outcomes {
    /// The request took effect, and this is its reply, in [`Protocol::Lossless`](crate::resp::Protocol::Lossless).
    pub fn reply(&mut self, seq: u64, resp: &[u8]) {
        self.push(Reply, seq, resp);
    }

    /// The request took effect, but its reply is not remembered.
    pub fn gone(&mut self, seq: u64) {
        self.push(Gone, seq, &[]);
    }

    /// The requests arrived too early and had no effect. All requests from `expected` on have to be sent
    /// again, in order.
    pub fn gap(&mut self, expected: u64) {
        self.push(Gap, expected, &[]);
    }

    /// The session does not exist or has expired. This copy of the requests from `seq` on had no effect, but an
    /// earlier copy may have had one.
    pub fn expired(&mut self, seq: u64) {
        self.push(Expired, seq, &[]);
    }

    /// The session is missing in a snapshot, and may have expired in the entries that the snapshot replaces. It is
    /// unknown whether the requests from `seq` on took effect.
    pub fn forgotten(&mut self, seq: u64) {
        self.push(Forgotten, seq, &[]);
    }

    /// The bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// The number of bytes.
    pub fn size(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn push(&mut self, kind: OutcomeKind, seq: u64, reply: &[u8]) {
        Outcome { kind, seq, reply }.write(&mut self.0);
    }
}
