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
}

impl Reserve {
    pub fn new(dir: &Path) -> Reserve {
        let path = dir.join("reserve");
        Reserve { path, is_used: false }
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
        let before = self.bytes();
        let shorten = |file: OpenFile| file.truncate(before.saturating_sub(RUN_BYTES));
        !std::mem::replace(&mut self.is_used, true)
            && before > 0
            && OpenFile::open(self.path.clone()).and_then(shorten).is_ok()
    }

    fn bytes(&self) -> u64 {
        fs::symlink_metadata(&self.path).map_or(0, |metadata| metadata.len())
    }
}
