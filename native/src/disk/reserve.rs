//! The file `reserve` of a log, which keeps disk space for a start on a full disk.
//!
//! A store can only serve reads after an election, which writes a vote and a no-op entry. Without any space, a restarted
//! store could not even be read. So each run can free a part of this file, and the rest remains for later runs. The log
//! works without the file, so errors are ignored.

use super::device::{OpenFile, SystemDevice};
use super::segment::random_seed;
use crate::random::Rng;
use std::fs;
use std::path::{Path, PathBuf};

/// The size of a full reserve, which is enough for 16 runs.
const RESERVE_BYTES: u64 = 128 * 1024;
/// The part of the file that one run can free. It is enough for the records of several elections.
const RUN_BYTES: u64 = 8 * 1024;

/// The reserve during one run.
pub struct Reserve {
    path: PathBuf,
    is_used: bool,
    /// Whether space was freed for an election record that is still not written. If another program takes all freed space,
    /// the retries must not empty the file.
    pub awaits_election: bool,
}

impl Reserve {
    pub fn new(dir: &Path) -> Reserve {
        let path = dir.join("reserve");
        Reserve {
            path,
            is_used: false,
            awaits_election: false,
        }
    }

    /// Restores the size of the file, if the disk has enough space.
    pub fn fill(&self) {
        let before = self.bytes();
        let Ok(file) = OpenFile::open_or_create(self.path.clone()) else {
            return;
        };
        // Zeros would take no space on a file system with compression, so the bytes are random.
        let mut random = Rng::new(random_seed());
        let bytes: Vec<u8> = (before..RESERVE_BYTES).map(|_| random.next_u64() as u8).collect();
        if file.write_all(&mut SystemDevice, &bytes, before).is_err() {
            // A partial write has taken the last free space, which the log needs now.
            drop(file.truncate(before));
        }
    }

    /// Frees the part of this run. Returns false if it was used before, or if the file is empty.
    pub fn release(&mut self) -> bool {
        !std::mem::replace(&mut self.is_used, true) && self.shorten(RUN_BYTES)
    }

    /// Frees space for an election after commands have used up the part of this run. The log is written in order, so the
    /// `backlog_bytes` before the vote must fit too. At least half of the file stays, for this peer's own restart.
    pub fn release_for_election(&mut self, backlog_bytes: u64) -> bool {
        let bytes = (backlog_bytes + RUN_BYTES / 2).next_multiple_of(RUN_BYTES);
        bytes <= self.bytes() / 2
            && !std::mem::replace(&mut self.awaits_election, true)
            && self.shorten(bytes)
    }

    fn shorten(&self, bytes: u64) -> bool {
        let before = self.bytes();
        let truncate = |file: OpenFile| file.truncate(before.saturating_sub(bytes));
        before > 0 && OpenFile::open(self.path.clone()).and_then(truncate).is_ok()
    }

    fn bytes(&self) -> u64 {
        fs::symlink_metadata(&self.path).map_or(0, |metadata| metadata.len())
    }
}
