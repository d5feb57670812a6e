//! Copies a range of entries for the backup archive in one call. `src/cluster/backup/replay.ts` reads the result.
//!
//! Each entry is `u64 term, u32 length, payload`, in little-endian order. A configuration has no payload, because a
//! restored cluster has other members.

use super::{Entry, Index};
use crate::state_machine::PayloadHeader;
use crc_fast::CrcAlgorithm;
use std::collections::vec_deque::Iter;

const ENTRY_HEADER_BYTES: usize = 12;

/// Consecutive entries of a log.
#[derive(Debug)]
pub struct Excerpt {
    /// The encoded entries.
    pub bytes: Vec<u8>,
    /// The index of the last entry.
    pub last: Index,
    /// The CRC-32 of that entry's data.
    pub last_crc: u32,
    /// The latest wall-clock time in the entries, or 0 if none has a payload.
    pub wall_ms: i64,
}

impl Excerpt {
    /// Copies `entries`, which follow the index `after`, stopping early after the entry that reaches `bytes_max`. Returns
    /// `None` if there are none.
    pub fn of(entries: Iter<'_, Entry>, after: Index, bytes_max: usize) -> Option<Excerpt> {
        let mut bytes = 0;
        let fitting = entries.clone().take_while(|entry| {
            let has_room = bytes < bytes_max;
            bytes += ENTRY_HEADER_BYTES + entry.payload().map_or(0, |payload| payload.len());
            has_room
        });
        let (at, last) = fitting.enumerate().last()?;
        let mut excerpt = Excerpt {
            bytes: Vec::with_capacity(bytes),
            last: after,
            last_crc: crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, &last.data) as u32,
            wall_ms: 0,
        };
        for entry in entries.take(at + 1) {
            excerpt.push(entry.term, entry.payload().map_or(&[], |payload| payload));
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
