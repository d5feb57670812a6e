//! The commands that connect the log of a shard with the entries in its files (rule R11).

use super::super::disk::{LogEntries, LogQueue};
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::super::state_machine::{FAULTED, encoded};
use super::copied;
use super::raft::ShardLog;
use crate::log::{Damage, EntryId, Excerpt, Read, Reads, Record, StoredEntry};
use napi::Env;
use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;
use std::sync::Arc;

finalize!(LogRead);

/// Consecutive entries. `native/src/log/excerpt.rs` describes their layout.
#[napi(object, js_name = "NativeExcerpt", object_from_js = false)]
pub struct LogExcerpt<'env> {
    pub bytes: BufferSlice<'env>,
    pub last_index: f64,
    /// The CRC-32 of the last entry's data.
    pub last_crc: u32,
    /// The latest wall clock in the entries, or 0 if they are all configurations.
    pub wall_ms: f64,
}

fn excerpt_of(env: &Env, found: Option<Excerpt>) -> Result<Option<LogExcerpt<'_>>, Refused> {
    let Some(excerpt) = found else { return Ok(None) };
    Ok(encoded(env, excerpt.bytes)?.map(|bytes| LogExcerpt {
        bytes,
        last_index: excerpt.last as f64,
        last_crc: excerpt.last_crc,
        wall_ms: excerpt.wall_ms as f64,
    }))
}

#[napi(object)]
pub struct LogDamage {
    pub index: f64,
    pub until: f64,
    pub code: String,
    pub message: String,
}

/// A request to the disk thread for an excerpt. See [`Read`].
#[napi(custom_finalize)]
pub struct LogRead {
    /// `None` once the result is taken, so that the entries do not wait for the garbage collector.
    read: Option<Arc<Read>>,
}

#[napi]
impl LogRead {
    /// Returns null until the read has finished, and then the result once. Throws if the log file cannot be read.
    #[napi(catch_unwind)]
    pub fn take<'env>(&mut self, env: &'env Env) -> Result<Option<LogExcerpt<'env>>, Refused> {
        let Some(read) = self.read.take_if(|read| read.result.get().is_some()) else {
            return Ok(None);
        };
        let entries = read.result.wait().as_ref().map_err(Clone::clone)?;
        guarded(|| {
            excerpt_of(
                env,
                Excerpt::of(entries.iter(), read.range.start() - 1, read.bytes_min),
            )
        })
    }
}

#[napi]
impl ShardLog {
    /// Takes over those entries on disk that continue this empty log.
    #[napi(catch_unwind)]
    pub fn recover_stored(&self, stored: &LogEntries) -> Result<(), Refused> {
        self.run(|log| log.entries.recover(stored.outline.clone(), stored.reads.clone()))
    }

    /// W5: queues this log's applied entries after `after` for another log's disk, and replaces the end of `stored` by
    /// them.
    #[napi(catch_unwind)]
    pub fn store_applied(
        &self,
        after: f64,
        stored: &mut LogEntries,
        queue: &LogQueue,
    ) -> Result<(), Refused> {
        let after = after as u64;
        let is_stored = self.read(|log| {
            let applied = log.entries.between(after, log.entries.applied())?;
            stored.outline.keep_until(after);
            for (index, entry) in (after + 1..).zip(applied) {
                let (term, kind, data) = (entry.term, entry.kind, entry.data.clone());
                stored.outline.push(term, kind, &data);
                let entry_id = EntryId { index, term };
                queue
                    .queue
                    .add_record(Record::Entry(StoredEntry { entry_id, kind, data }));
            }
            queue.queue.wake();
            Some(())
        })?;
        is_stored.ok_or_else(|| Refused::new(FAULTED, "only entries in memory are stored".to_string()))
    }

    /// Returns the header of the newest payload, which is empty if the log has none.
    #[napi(catch_unwind)]
    pub fn newest_header<'env>(&self, env: &'env Env) -> Result<BufferSlice<'env>, Refused> {
        self.read(|log| copied(env, log.entries.newest_header()))?
    }

    /// Copies the entries after `after` up to `until` for the archive, and ends early with the entry that reaches
    /// `bytes_max`. Returns null if the range is empty, or if a part of it is not in memory.
    #[napi(catch_unwind)]
    pub fn excerpt<'env>(
        &self,
        env: &'env Env,
        after: f64,
        until: f64,
        bytes_max: u32,
    ) -> Result<Option<LogExcerpt<'env>>, Refused> {
        let (after, until) = (after as u64, until as u64);
        let found =
            self.read(|log| Excerpt::of(log.entries.between(after, until)?, after, bytes_max as usize))?;
        excerpt_of(env, found)
    }

    /// Like `excerpt`, for committed entries on disk. Returns null unless the first of them is evicted (rule R11).
    #[napi(catch_unwind)]
    pub fn read_back(&self, after: f64, until: f64, bytes_max: u32) -> Result<Option<LogRead>, Refused> {
        let read = self.read(|log| {
            let until = log.entries.commit().min(until as u64);
            log.entries.read_back(after as u64, until, bytes_max as usize)
        })?;
        Ok(read.map(|read| LogRead { read: Some(read) }))
    }

    /// S10: asks the disk thread to check the log files now, ahead of any waiting writes.
    #[napi(catch_unwind)]
    pub fn inspect_files(&self) -> Result<(), Refused> {
        self.read(|log| log.entries.reads().map_or((), Reads::inspect))
    }

    /// Whether `damage` does not have the result of that check yet.
    #[napi(catch_unwind)]
    pub fn is_inspecting_files(&self) -> Result<bool, Refused> {
        self.read(|log| log.entries.reads().is_some_and(Reads::is_inspecting))
    }

    /// S9: whether the disk thread has found the snapshot file missing or changed since the last call.
    #[napi(catch_unwind)]
    pub fn take_snapshot_change(&self) -> Result<bool, Refused> {
        self.read(|log| log.entries.reads().is_some_and(Reads::take_snapshot_change))
    }

    /// Describes a damaged file, which a compaction up to `until` removes. `index` is an entry that a reader needs, or
    /// 0.
    #[napi(catch_unwind)]
    pub fn damage(&self) -> Result<Option<LogDamage>, Refused> {
        let damage = self.read(|log| log.entries.damage())?;
        Ok(damage.map(|Damage { index, until, fault }| LogDamage {
            index: index as f64,
            code: fault.code.into(),
            until: until as f64,
            message: fault.message,
        }))
    }
}
