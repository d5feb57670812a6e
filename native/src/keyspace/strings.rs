//! The interface between commands and strings.

use super::db::check_length;
use super::snapshot::RemovedEntry;
use super::{Db, Entry, Expiry, STRING_BYTES_MAX, WRITTEN_BYTES_PER_STEP, drop_entry};
use crate::heap;
use crate::status::Status;
use crate::structure::listpack::canonical_int;
use crate::value::claim::is_claim;
use std::hint::black_box;
use std::ops::Range;
use std::slice::from_ref;

impl Db<'_> {
    /// Returns the string at `key`.
    ///
    /// # Errors
    /// [`Status::WrongType`] if the key holds a collection.
    pub fn string(&self, key: &[u8]) -> Result<Option<&[u8]>, Status> {
        let Some(entry) = self.entry(key) else {
            return Ok(None);
        };
        entry.bytes().map(Some).ok_or(Status::WrongType)
    }

    /// Whether `key` holds a claim of `getOrCompute`. Does not count as an access.
    pub fn holds_claim(&self, key: &[u8]) -> bool {
        self.peek(key).and_then(Entry::bytes).is_some_and(is_claim)
    }

    /// Like [`Db::string`]. Also returns whether the string is known to be ASCII.
    ///
    /// # Errors
    /// [`Status::WrongType`] if the key holds a collection.
    #[inline]
    pub fn text(&self, key: &[u8]) -> Result<Option<(&[u8], bool)>, Status> {
        let Some(entry) = self.entry(key) else {
            return Ok(None);
        };
        entry
            .bytes()
            .map(|bytes| Some((bytes, entry.is_ascii())))
            .ok_or(Status::WrongType)
    }

    /// Stores a string at `key`, and replaces any value. Neither may be longer than [`STRING_BYTES_MAX`].
    #[inline]
    pub fn put_string(&mut self, key: &[u8], value: &[u8], expiry: Expiry) {
        let hash = self.hash_of(key);
        let exists = self.prepare_write(hash, key);
        let segment = self.segment_mut(hash);
        if exists {
            let resolve = |entry: &Entry| match expiry {
                Expiry::At(at) => Some(at),
                Expiry::Never => None,
                Expiry::Keep => entry.expire_at(),
            };
            if segment.must_replace(hash, key) {
                let expire_at = segment.find(hash, key).and_then(resolve);
                let removed = segment.replace_entry(hash, Entry::string(key, value, expire_at));
                return removed.into_iter().for_each(RemovedEntry::drop_lazily);
            }
            let replaced = segment.update(hash, key, |entry| entry.overwrite(value, resolve(entry)));
            if let Some(replaced) = replaced.flatten() {
                drop_entry(replaced);
            }
        } else {
            let expire_at = if let Expiry::At(at) = expiry {
                Some(at)
            } else {
                None
            };
            self.insert(hash, Entry::string(key, value, expire_at));
        }
    }

    /// Writes `patch` at `offset` of the string, or at its end if `offset` is `None`. Creates the string if
    /// necessary, and fills a gap with zeros. Returns the new length.
    ///
    /// # Errors
    /// [`Status::WrongType`] if the key has another type, or [`Status::StringTooLong`] if the result would be too long.
    pub fn patch_string(&mut self, key: &[u8], offset: Option<usize>, patch: &[u8]) -> Result<usize, Status> {
        let len = self.string(key)?.map(<[u8]>::len);
        let appends = offset.is_none();
        let offset = offset.unwrap_or(len.unwrap_or(0));
        if offset
            .checked_add(patch.len())
            .is_none_or(|end| end > STRING_BYTES_MAX)
        {
            return Err(Status::StringTooLong);
        }
        self.check_growth(len.unwrap_or(0), offset + patch.len())?;
        if !appends {
            self.reserve_extension(len.unwrap_or(0), offset + patch.len())?;
        }
        let hash = self.ensure_string(key)?;
        let range = offset..offset + patch.len();
        let patched = self
            .segment_mut(hash)
            .update_string(hash, key, from_ref(&range), |entry| entry.patch(offset, patch));
        Ok(patched.unwrap_or(0))
    }

    /// Calls `change` with the string at `key`. Before that, extends it with zeros to at least `len` bytes,
    /// and creates it if necessary. `change` may only write to `ranges` and to new bytes. Repeated extensions
    /// cost amortized O(1), because the allocation grows by a fraction of its size.
    ///
    /// # Errors
    /// [`Status::WrongType`] if the key has another type, or [`Status::StringTooLong`] if `len` is too large.
    pub fn edit_string<R>(
        &mut self,
        key: &[u8],
        len: usize,
        ranges: &[Range<usize>],
        change: impl FnOnce(&mut [u8]) -> R,
    ) -> Result<R, Status> {
        let old_len = self.string(key)?.map_or(0, <[u8]>::len);
        if len > STRING_BYTES_MAX {
            return Err(Status::StringTooLong);
        }
        self.check_growth(old_len, len)?;
        self.reserve_extension(old_len, len)?;
        let hash = self.ensure_string(key)?;
        let edited = self
            .segment_mut(hash)
            .update_string(hash, key, ranges, |entry| entry.edit(len, change));
        match edited {
            Some(result) => Ok(result),
            None => unreachable!("the key was found, or created just before"),
        }
    }

    /// Returns an error if the system has no memory to extend a string from `old` to `new` bytes. Entries of
    /// a log cannot be refused, because all peers must execute them. If an allocation fails exists, the
    /// keyspace is faulted.
    fn check_growth(&self, old: usize, new: usize) -> Result<(), Status> {
        if new.saturating_sub(old) < LARGE_BYTES || self.keyspace.follows_log() {
            return Ok(());
        }
        check_memory(new)
    }

    /// Counts the extension of a string from `old` to `new` bytes. A short offset in a request can cause 512 MiB.
    fn reserve_extension(&self, old: usize, new: usize) -> Result<(), Status> {
        if new <= old {
            return Ok(());
        }
        self.reserve(new - old)?;
        self.charge((new - old) / WRITTEN_BYTES_PER_STEP)
    }

    /// Creates an empty string unless the key exists. Returns the hash of the key.
    fn ensure_string(&mut self, key: &[u8]) -> Result<u64, Status> {
        let hash = self.hash_of(key);
        if !self.prepare_write(hash, key) {
            check_length(key)?;
            self.insert(hash, Entry::string(key, b"", None));
        }
        Ok(hash)
    }
}

/// Smaller allocations are not checked in advance.
const LARGE_BYTES: usize = 1 << 20;

/// The error for a failed allocation.
pub const NO_MEMORY: Status = Status::Text(heap::OUT_OF_MEMORY);

/// # Errors
/// [`NO_MEMORY`] if the system has no memory for a string of `bytes`.
pub fn check_memory(bytes: usize) -> Result<(), Status> {
    // The compiler removes an allocation without any use.
    let fits = || black_box(&mut Vec::<u8>::new()).try_reserve_exact(bytes).is_ok();
    if bytes < LARGE_BYTES || fits() {
        return Ok(());
    }
    Err(NO_MEMORY)
}

/// Returns the name of the encoding that Redis would use for this string.
pub(super) fn string_encoding(bytes: &[u8], raw: bool) -> &'static str {
    const EMBEDDED_BYTES_MAX: usize = 44;
    if raw {
        return "raw";
    }
    if bytes.len() <= 20 && canonical_int(bytes).is_some() {
        return "int";
    }
    if bytes.len() <= EMBEDDED_BYTES_MAX {
        "embstr"
    } else {
        "raw"
    }
}
