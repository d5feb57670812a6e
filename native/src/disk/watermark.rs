//! The file `watermark` of a log, with the position up to which the log is durable. Recovery refuses a log that ends before
//! that position, because acknowledged data is missing (section 2.12).
//!
//! ```text
//! version u16, zero u16, CRC of the last block u32, sequence u64, offset u64, boot id 16 bytes, CRC u32
//! ```
//!
//! The file fits into one disk sector, so a crash during a write leaves either the old or the new content.

use super::block::{Fields, crc32, put_counts};
use super::device::{Device, OpenFile, change_directory, read_file};
use super::error::{Context, Error, Result};
use super::{Id, Position};
use crate::platform;
use std::fs::TryLockError;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

const VERSION: u16 = 1;
/// A writer waits half a second for the lock, because [`is_log_open`] in another process takes it for a moment.
const LOCK_ATTEMPTS: u32 = 100;
const LOCK_PAUSE: Duration = Duration::from_millis(5);

/// The content of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermark {
    /// The log is durable at least up to here.
    pub position: Position,
    /// With `everysec`, the start of the operating system in which the log was written. After a reboot, acknowledged
    /// writes after `position` can be missing. `None` if all acknowledged writes are durable.
    pub unsynced_boot: Option<Id>,
}

impl Watermark {
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(64);
        out.extend(u32::from(VERSION).to_le_bytes());
        out.extend(self.position.crc.to_le_bytes());
        put_counts(&mut out, &[self.position.sequence, self.position.bytes]);
        out.extend(self.unsynced_boot.unwrap_or_default());
        out.extend(crc32(0, &out).to_le_bytes());
        out
    }

    fn decode(path: &Path, file: &[u8]) -> Result<Watermark> {
        let checked = file
            .split_last_chunk()
            .filter(|(content, crc)| crc32(0, content).to_le_bytes() == **crc);
        let (content, _) = checked.ok_or_else(|| Error::corrupt(path, 0, "the checksum is wrong"))?;
        let mut fields = Fields(content);
        if let Some(version) = fields.u16().filter(|version| *version != VERSION) {
            return Err(Error::NewerFormat(path.into(), version));
        }
        Watermark::of(fields).ok_or_else(|| Error::corrupt(path, 0, "the file is malformed"))
    }

    fn of(mut fields: Fields<'_>) -> Option<Watermark> {
        let (_, crc, sequence, bytes) = (fields.u16()?, fields.u32()?, fields.count()?, fields.count()?);
        let unsynced_boot = Some(fields.array()?).filter(|boot| *boot != Id::default());
        // The writer overwrites the file in place, so further bytes would stay and invalidate the next checksum.
        fields.0.is_empty().then_some(Watermark {
            position: Position { sequence, bytes, crc },
            unsynced_boot,
        })
    }
}

pub fn path_in(dir: &Path) -> PathBuf {
    dir.join("watermark")
}

/// Reads the watermark of the log in `dir`. A missing one counts as damage.
pub fn read_watermark(dir: &Path) -> Result<Watermark> {
    let path = path_in(dir);
    match read_file(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(Error::corrupt(&path, 0, "the file is missing"))
        }
        result => Watermark::decode(&path, &result.trying_to("read", &path)?),
    }
}

/// Whether a writer has the log in `dir` open. Each writer locks the watermark, so this needs no lock file (rule I8).
pub fn is_log_open(dir: &Path) -> bool {
    // After an error, there is no log yet, or the caller will get the same error when it opens the log.
    platform::open_for_writing(&path_in(dir)).is_ok_and(|file| !lock_unless_taken(&file))
}

/// Returns false only if another handle has the lock, and so true on a file system without locks.
fn lock_unless_taken(file: &std::fs::File) -> bool {
    !matches!(platform::try_lock(file), Err(TryLockError::WouldBlock))
}

/// The locked watermark of an open log. The lock ensures that the log has only one writer (rule I8).
pub struct WatermarkFile {
    file: Arc<OpenFile>,
    /// What this run has written last.
    written: Option<Watermark>,
    is_synced: bool,
}

impl WatermarkFile {
    /// Opens and locks the existing file in `dir`.
    pub fn open(dir: &Path) -> Result<WatermarkFile> {
        WatermarkFile::lock(dir, OpenFile::open(path_in(dir))?)
    }

    /// Replaces the content of the file in `dir`, which may be missing or damaged, and syncs it.
    pub fn replace(device: &mut dyn Device, dir: &Path, watermark: Watermark) -> Result<WatermarkFile> {
        let mut locked = WatermarkFile::lock(dir, OpenFile::open_or_create(path_in(dir))?)?;
        locked.file.truncate(0)?;
        locked.write(device, watermark)?;
        locked.sync(device)?;
        Ok(locked)
    }

    fn lock(dir: &Path, file: OpenFile) -> Result<WatermarkFile> {
        for _ in 0..LOCK_ATTEMPTS {
            if lock_unless_taken(&file.file) {
                return Ok(WatermarkFile {
                    file: Arc::new(file),
                    written: None,
                    is_synced: true,
                });
            }
            thread::sleep(LOCK_PAUSE);
        }
        Err(Error::InUse(dir.into()))
    }

    /// Writes a position up to which the log is already durable. Without [`WatermarkFile::sync`], a power failure can
    /// bring back an earlier position. That is harmless, because recovery also reads the blocks after the watermark.
    pub fn write(&mut self, device: &mut dyn Device, watermark: Watermark) -> Result<()> {
        if self.written != Some(watermark) {
            self.is_synced = false;
            self.file.write_all(device, &watermark.encode(), 0)?;
            self.written = Some(watermark);
        }
        Ok(())
    }

    /// The file that this run has locked, which may no longer be at its path.
    pub fn file(&self) -> &OpenFile {
        &self.file
    }

    /// Whether another program has deleted, replaced or changed the file. A failed lookup or read proves nothing.
    pub fn is_damaged(&self, dir: &Path) -> bool {
        match read_watermark(dir) {
            Ok(found) => Some(found) != self.written || matches!(self.file.is_in_place(), Ok(false)),
            Err(error) => matches!(error, Error::Corrupt { .. }),
        }
    }

    /// If another program has deleted, replaced or damaged the file, makes the next write start it anew.
    pub fn restore(&mut self, dir: &Path) -> Result<()> {
        if !self.file.is_in_place()? {
            *self = WatermarkFile::lock(dir, OpenFile::open_or_create(path_in(dir))?)?;
            change_directory(dir, &self.file.file, || Ok(()))?;
        }
        match read_watermark(dir) {
            Ok(found) => self.written = self.written.filter(|written| *written == found),
            Err(Error::Corrupt { .. }) => {
                self.written = None;
                self.file.truncate(0)?;
            }
            Err(_) => {}
        }
        Ok(())
    }

    /// Whether a sync has begun since the last write.
    pub fn is_synced(&self) -> bool {
        self.is_synced
    }

    /// Returns the file, which the caller must sync.
    pub fn begin_sync(&mut self) -> Arc<OpenFile> {
        self.is_synced = true;
        self.file.clone()
    }

    /// Makes the last write durable.
    pub fn sync(&mut self, device: &mut dyn Device) -> Result<()> {
        if !self.is_synced {
            self.file.sync(device)?;
            self.is_synced = true;
        }
        Ok(())
    }
}
