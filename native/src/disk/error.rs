//! Why a log cannot be read or written. `src/disk/disk-errors.ts` turns these facts into the messages for users.

use crate::platform;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The result of an operation on log files.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure of a log.
#[derive(Clone, Debug)]
pub enum Error {
    /// A file is damaged or missing, so acknowledged data may be lost.
    Corrupt {
        /// The file.
        path: PathBuf,
        /// Where the damage begins.
        offset: u64,
        /// What is wrong there.
        reason: String,
    },
    /// A file has a correct checksum and this unknown format version (rule V7).
    NewerFormat(PathBuf, u16),
    /// A file belongs to another cluster or shard, which the string names.
    Foreign(PathBuf, String),
    /// A system call has failed. The string is a verb, such as `write`.
    Io(&'static str, PathBuf, Arc<io::Error>),
    /// An open file was removed, moved or replaced.
    Moved(PathBuf),
    /// Another writer has the log in this directory open (rule I8).
    InUse(PathBuf),
    /// The caller has asked for a change that recovery would refuse.
    Invalid(PathBuf, String),
}

/// What the process or the machine is out of for the moment. `shortageOf` in `src/base/shortage.ts` is the counterpart for
/// the files that JavaScript writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// Disk space or quota.
    Space,
    /// File descriptors.
    Descriptors,
    /// Kernel memory.
    Memory,
}

/// The verb of a failed sync.
pub const SYNC: &str = "sync";

impl Error {
    pub(super) fn corrupt(path: &Path, offset: u64, reason: impl Into<String>) -> Error {
        let (path, reason) = (path.into(), reason.into());
        Error::Corrupt { path, offset, reason }
    }

    /// Returns the shortage that has caused this error. The operation has then lost nothing, and can be retried.
    ///
    /// A failed sync is never a shortage, whatever its code is. The kernel may have dropped the data, and would report
    /// success for a second sync.
    pub fn shortage(&self) -> Option<Shortage> {
        match self {
            Error::Io(verb, _, error) if *verb != SYNC => match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Some(Shortage::Space),
                _ if platform::is_out_of_memory(error) => Some(Shortage::Memory),
                _ => platform::is_out_of_descriptors(error).then_some(Shortage::Descriptors),
            },
            _ => None,
        }
    }
}

/// Adds the operation and the file to a system error.
pub trait Context<T> {
    /// `verb` completes the sentence "cannot ... `path`".
    fn trying_to(self, verb: &'static str, path: &Path) -> Result<T>;
}

impl<T> Context<T> for io::Result<T> {
    fn trying_to(self, verb: &'static str, path: &Path) -> Result<T> {
        self.map_err(|error| Error::Io(verb, path.into(), Arc::new(error)))
    }
}

/// Returns `None` instead of [`Error::Corrupt`].
pub fn unless_corrupt<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(Error::Corrupt { .. }) => Ok(None),
        other => other.map(Some),
    }
}
