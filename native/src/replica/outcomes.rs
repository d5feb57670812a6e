//! The outcomes of this process's requests, encoded for a single transfer to the thread of the caller.
//!
//! ```text
//! outcome: kind u8, seq u64, length u32, bytes     (little endian)
//! ```

const REPLY: u8 = 0;
const GONE: u8 = 1;
const GAP: u8 = 2;
const EXPIRED: u8 = 3;
const FORGOTTEN: u8 = 4;

/// A growing list of outcomes.
#[derive(Debug, Default)]
pub struct Outcomes(Vec<u8>);

impl Outcomes {
    /// The request took effect, and this is its reply, in [`Protocol::Lossless`](crate::resp::Protocol::Lossless).
    pub fn reply(&mut self, seq: u64, resp: &[u8]) {
        self.push(REPLY, seq, resp);
    }

    /// The request took effect, but its reply is not remembered.
    pub fn gone(&mut self, seq: u64) {
        self.push(GONE, seq, &[]);
    }

    /// The requests arrived too early and had no effect. All requests from `expected` on have to be sent
    /// again, in order.
    pub fn gap(&mut self, expected: u64) {
        self.push(GAP, expected, &[]);
    }

    /// The session does not exist or has expired. This copy of the requests from `seq` on had no effect, but an
    /// earlier copy may have had one.
    pub fn expired(&mut self, seq: u64) {
        self.push(EXPIRED, seq, &[]);
    }

    /// The session is missing in a snapshot, and may have expired in the entries that the snapshot replaces. It is
    /// unknown whether the requests from `seq` on took effect.
    pub fn forgotten(&mut self, seq: u64) {
        self.push(FORGOTTEN, seq, &[]);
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

    fn push(&mut self, kind: u8, seq: u64, bytes: &[u8]) {
        self.0.push(kind);
        self.0.extend(seq.to_le_bytes());
        self.0.extend((bytes.len() as u32).to_le_bytes());
        self.0.extend(bytes);
    }
}
