//! Creates or replaces a file atomically: it has a temporary name until it is complete.
//!
//! A process that is killed meanwhile leaves its temporary file. So each writer locks its file, and the kernel ends
//! this lock with the process. The next writer of the same path removes the temporary files without a lock.

use crate::lazy_free::drop_lazily;
use crate::platform::{self, Folder};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// Maximum number of links in a path, as in Linux.
const LINKS_MAX: usize = 40;
/// Length of the random part in the temporary name.
const NAME_LETTERS: usize = 36;
const SUFFIX: &str = ".tmp";

/// A file with a temporary name. Dropping it deletes the file.
pub struct NewFile {
    file: NamedTempFile,
    target: PathBuf,
    /// The file that will be replaced.
    old: Option<Metadata>,
}

impl NewFile {
    /// Creates a temporary file in the folder of `path`. If `path` is a symbolic link, its target will be
    /// replaced. If there is a file already, the new one has its permissions in the end, and no other user
    /// can read it before.
    ///
    /// # Errors
    /// Those of the system, or if `path` is not a regular file.
    pub fn create(path: &Path) -> io::Result<NewFile> {
        let old = fs::metadata(path).ok();
        if let Some(old) = old.as_ref().filter(|old| !old.is_file()) {
            let what = if old.is_dir() {
                "a directory"
            } else {
                "not a regular file"
            };
            return Err(io::Error::other(format!("it is {what}")));
        }
        let target = resolve_links(path)?;
        let mut name = target.file_name().unwrap_or_default().to_os_string();
        name.push(".");
        remove_abandoned(folder_of(&target), &name);
        let file = tempfile::Builder::new()
            .prefix(&name)
            .rand_bytes(NAME_LETTERS)
            .suffix(SUFFIX)
            // The default function wraps errors of the system, which hides their code.
            .make_in(folder_of(&target), create_locked)?;
        Ok(NewFile { file, target, old })
    }

    /// The temporary path.
    pub fn temporary(&self) -> &Path {
        self.file.path()
    }

    /// The file to write to.
    pub fn file(&self) -> &File {
        self.file.as_file()
    }

    /// Renames the file to its final path and syncs the folder.
    ///
    /// # Errors
    /// Those of the system.
    pub fn commit(mut self) -> io::Result<()> {
        if let Some(old) = &self.old {
            platform::copy_permissions(&self.target, old, self.temporary());
        }
        // Opened first, so that a lack of descriptors leaves the old file in place.
        let folder = Folder::open(folder_of(&self.target))?;
        let replaced = platform::hold_replaced(&self.target);
        platform::rename(self.temporary(), &self.target)?;
        self.file.disable_cleanup(true);
        let synced = folder.sync_rename(self.file());
        drop_lazily(replaced, self.old.map_or(0, |old| old.len() as usize));
        synced
    }
}

/// Creates a temporary file, and locks it. On a file system without locks, it stays unlocked, and is never removed.
fn create_locked(path: &Path) -> io::Result<File> {
    let file = platform::create_private(path)?;
    // Before the lock, another writer can take the new file for an abandoned one, and remove it. With this error,
    // `tempfile` tries another name.
    if matches!(platform::try_lock(&file), Err(TryLockError::WouldBlock)) || !path.try_exists()? {
        return Err(ErrorKind::AlreadyExists.into());
    }
    Ok(file)
}

/// Removes the temporary files that begin with `prefix` and have no writer. Ignores errors: the next writer tries
/// again.
fn remove_abandoned(folder: &Path, prefix: &OsStr) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let Some(owner) = temporary_of(&name, prefix) else {
            continue;
        };
        let opened = platform::open_without_following(&folder.join(owner));
        // `opened` keeps its lock until the file is removed, which `create_locked` relies on.
        let is_abandoned = match &opened {
            Ok(file) => platform::try_lock_shared(file).is_ok(),
            Err(error) => error.kind() == ErrorKind::NotFound,
        };
        if is_abandoned {
            drop(fs::remove_file(entry.path()));
        }
    }
}

/// Returns the name of the temporary file that `name` belongs to, or `None` for any other file. It is `name` itself,
/// except for the parts of the file of a Redis Cluster, which append a dot and a number.
fn temporary_of<'n>(name: &'n OsStr, prefix: &OsStr) -> Option<&'n OsStr> {
    let (letters, end) = name
        .as_encoded_bytes()
        .strip_prefix(prefix.as_encoded_bytes())?
        .split_at_checked(NAME_LETTERS)?;
    let owner = match end.strip_prefix(SUFFIX.as_bytes())? {
        [] => name,
        [b'.', number @ ..] if !number.is_empty() && number.iter().all(u8::is_ascii_digit) => {
            Path::new(name).file_stem()?
        }
        _ => return None,
    };
    letters.iter().all(u8::is_ascii_alphanumeric).then_some(owner)
}

pub(super) fn folder_of(path: &Path) -> &Path {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    folder.unwrap_or(Path::new("."))
}

/// Follows symbolic links. The target does not have to exist.
fn resolve_links(path: &Path) -> io::Result<PathBuf> {
    let mut target = path.to_path_buf();
    for _ in 0..=LINKS_MAX {
        let Ok(next) = fs::read_link(&target) else {
            return Ok(target);
        };
        // A relative link starts at its own folder, which may be a link as well.
        target = fs::canonicalize(folder_of(&target))?.join(next);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}
