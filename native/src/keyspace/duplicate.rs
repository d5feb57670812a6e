//! Copies of values. A copied collection has the same encoding and the same order of elements.

use super::snapshot::RemovedEntry;
use super::{Database, Db, Entry, EntryView, drop_entry};
use crate::status::Status;
use crate::value::Value;

impl<'k> Db<'k> {
    /// Copies the value and the expiry of `from` to `to` in `database`, and replaces any value there.
    pub fn copy(&mut self, from: &[u8], database: Database, to: &[u8]) {
        let Some(entry) = self.entry(from) else { return };
        let expire_at = entry.expire_at();
        let raw = entry.is_raw();
        let mut copy = match entry.view() {
            EntryView::Str(bytes) => Entry::string(to, bytes, expire_at),
            EntryView::Value(value) => Entry::collection(to, duplicate(value), expire_at),
        };
        if raw {
            copy.set_raw();
        }
        self.in_database(database, |db| {
            db.remove(to);
            db.insert(db.hash_of(to), copy);
        });
    }

    /// Copies the string at `from`, extends it with zeros to at least `len` bytes, and calls `change` with
    /// it. Stores the result at `to`, and replaces any value there. A long string is copied only once.
    ///
    /// # Errors
    /// [`Status::WrongType`] if `from` has another type, or the error of `change`. Nothing is changed in these cases.
    pub fn put_changed_copy(
        &mut self,
        from: &[u8],
        to: &[u8],
        len: usize,
        change: impl FnOnce(&Db<'k>, &mut [u8]) -> Result<(), Status>,
    ) -> Result<(), Status> {
        let source = self.string(from)?.unwrap_or_default();
        let entry = Entry::changed_string(to, source, len, |bytes| change(self, bytes))?;
        let hash = self.hash_of(to);
        if !self.prepare_write(hash, to) {
            self.insert(hash, entry);
            return Ok(());
        }
        self.release_key(to);
        let segment = self.segment_mut(hash);
        if segment.must_replace(hash, to) {
            segment
                .replace_entry(hash, entry)
                .into_iter()
                .for_each(RemovedEntry::drop_lazily);
            return Ok(());
        }
        let replaced = segment.update(hash, to, |old| {
            entry.set_access(old.access());
            std::mem::replace(old, entry)
        });
        if let Some(replaced) = replaced {
            drop_entry(replaced);
        }
        Ok(())
    }
}

/// Copies a collection. Listpacks are copied as bytes, because inserting each element would search them each time.
pub(super) fn duplicate(value: &Value) -> Value {
    match value {
        Value::Hash(hash) => Value::Hash(hash.duplicate()),
        Value::List(list) => Value::List(list.duplicate()),
        Value::Set(set) => Value::Set(set.duplicate()),
        Value::ZSet(zset) => Value::ZSet(zset.duplicate()),
        Value::Stream(stream) => Value::Stream(stream.clone()),
    }
}
