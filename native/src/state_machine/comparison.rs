//! The entries at which peers compare digests (rule D6).

use super::entry_payload::{Cursor, MalformedPayload};
use super::{StateMachine, Thread};
use crate::keyspace::ComparisonCursor;

/// The result of the last comparison.
#[derive(Debug, Default)]
pub struct Comparison {
    /// It is reported right after its entry, so snapshots omit it.
    digest: u64,
    next: ComparisonCursor,
}

impl Comparison {
    /// Encodes the cursor for a snapshot.
    pub fn save(&self) -> Vec<u8> {
        self.next.to_numbers().map(u64::to_le_bytes).concat()
    }

    /// Decodes the start of `bytes`, and returns the rest.
    pub fn load(bytes: &[u8]) -> Result<(Comparison, &[u8]), MalformedPayload> {
        let (mut cursor, mut numbers) = (Cursor { bytes, at: 0 }, [0; _]);
        for number in &mut numbers {
            *number = cursor.u64("the cursor of comparisons")?;
        }
        let next = ComparisonCursor::from_numbers(numbers);
        Ok((Comparison { digest: 0, next }, &bytes[cursor.at..]))
    }
}

impl StateMachine {
    /// The digest of the last applied comparison.
    pub fn compared_digest(&self) -> u64 {
        self.comparison.digest
    }

    /// Computes the digest of the next part of the keys. Returns false if `thread` has to leave that to the other one.
    pub(super) fn compare(&mut self, thread: Thread) -> bool {
        let until_ns = match thread {
            Thread::Worker { until_ns } => Some(until_ns),
            Thread::Apply => None,
        };
        let keyspace = &self.registered.keyspace;
        let Some((digest, next)) = keyspace.compare_from(self.comparison.next, until_ns) else {
            return false;
        };
        self.comparison = Comparison { digest, next };
        true
    }
}
