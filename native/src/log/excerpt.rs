//! Copies a range of entries for the backup archive in one call. `src/cluster/backup/replay.ts` reads the result.
//!
//! Each entry is `u64 term, u32 length, payload`, in little-endian order. A configuration has no payload, because a
//! restored cluster has other members.

use super::{Entries, Index};
use crate::state_machine::PayloadHeader;

const ENTRY_HEADER_BYTES: usize = 12;

/// Consecutive entries of a log.
#[derive(Debug)]
pub struct Excerpt {
    /// The encoded entries.
    pub bytes: Vec<u8>,
    /// The index of the last entry.
    pub last: Index,
    /// The latest wall-clock time in the entries, or 0 if none has a payload.
    pub wall_ms: i64,
}

impl Excerpt {
    /// Copies the entries in `(after, until]`, stopping early after the entry that reaches `bytes_max`. Returns `None`
    /// unless the log has the whole range.
    pub fn of(entries: &Entries, after: Index, until: Index, bytes_max: usize) -> Option<Excerpt> {
        if after < entries.base().index || after > until || until > entries.last_index() {
            return None;
        }
        let all_bytes =
            entries.data_bytes(after, until) as usize + (until - after) as usize * ENTRY_HEADER_BYTES;
        let mut excerpt = Excerpt {
            // The last entry copied usually overshoots `bytes_max`. An extra eighth keeps the vector from doubling for
            // it.
            bytes: Vec::with_capacity(all_bytes.min(bytes_max + bytes_max / 8)),
            last: after,
            wall_ms: 0,
        };
        for entry in entries.between(after, until) {
            excerpt.push(entry.term, entry.payload().map_or(&[], |payload| payload));
            if excerpt.bytes.len() >= bytes_max {
                break;
            }
        }
        Some(excerpt)
    }

    fn push(&mut self, term: u64, payload: &[u8]) {
        self.bytes.extend_from_slice(&term.to_le_bytes());
        self.bytes
            .extend_from_slice(&(payload.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(payload);
        self.last += 1;
        if let Some(header) = PayloadHeader::peek(payload) {
            self.wall_ms = self.wall_ms.max(header.clocks.wall_ms);
        }
    }
}
