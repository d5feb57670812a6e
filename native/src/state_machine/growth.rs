//! Shares the free memory among the log entries that are in flight at the same time.
//!
//! The leader measures its free memory when it appends an entry. Earlier entries may not be applied yet, and each
//! of them was given the same memory. If four scripts in four entries could each fill it, the peers would need
//! four times the limit. So each peer subtracts what the entries after the measurement have added.

use super::entry_payload::{Cursor, MalformedPayload};
use crate::keyspace::ROOM_BYTES_MIN;
use std::collections::VecDeque;

/// The number of entries that are remembered. It exceeds the number of entries with requests that a leader
/// has in flight.
const ENTRIES_MAX: usize = 8;

/// What the decoder expects if a number is missing.
const FIELD: &str = "the growth of an entry";

/// The estimated bytes that the latest entries have added, with their indexes. This is replicated state.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct RecentGrowth(VecDeque<(u64, u64)>);

impl RecentGrowth {
    /// Returns the room of the next entry. The leader had `bytes` after it had applied the entry `measured_at`.
    pub fn room(&self, bytes: u64, measured_at: u64) -> usize {
        let later = self.0.iter().filter(|&&(index, _)| index > measured_at);
        let left = later.fold(bytes, |left, &(_, grown)| left.saturating_sub(grown));
        left.max(bytes.min(ROOM_BYTES_MIN as u64)) as usize
    }

    /// Records that the entry `index` has added `bytes`.
    pub fn record(&mut self, index: u64, bytes: usize) {
        if bytes > 0 {
            self.0.push_back((index, bytes as u64));
        }
        if self.0.len() > ENTRIES_MAX {
            self.0.pop_front();
        }
    }

    /// Encodes the state for the end of a snapshot's sessions. It is empty in a store without a memory limit.
    pub fn save(&self) -> Vec<u8> {
        let numbers = self.0.iter().flat_map(|&(index, bytes)| [index, bytes]);
        numbers.flat_map(u64::to_le_bytes).collect()
    }

    /// Decodes all of `bytes`.
    pub fn load(bytes: &[u8]) -> Result<RecentGrowth, MalformedPayload> {
        let (mut cursor, mut entries) = (Cursor { bytes, at: 0 }, VecDeque::new());
        while cursor.at < bytes.len() {
            if entries.len() == ENTRIES_MAX {
                return Err(cursor.error("end of the sessions"));
            }
            entries.push_back((cursor.u64(FIELD)?, cursor.u64(FIELD)?));
        }
        Ok(RecentGrowth(entries))
    }
}
