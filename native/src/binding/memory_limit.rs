//! The memory limit of keyspaces, and the access hints that guide their evictions. JavaScript has checked the options.
//! `keyspace/memory/hints.rs` has the format of the hints (rule D9).

use super::activity::find;
use super::runtime::guard::{self, Refused};
use crate::keyspace::{Budget, Keyspace, MemoryLimit, Policy};
use napi::bindgen_prelude::{Buffer, BufferSlice};
use napi_derive::napi;

/// The memory limit of a keyspace.
#[napi(object, js_name = "NativeMemoryLimit")]
pub struct MemoryLimitOptions {
    /// Bytes, 0 for no limit.
    pub bytes: f64,
    /// The name of a `maxmemory-policy` of Redis.
    #[napi(ts_type = "MaxMemoryPolicy")]
    pub policy: String,
    /// Number of keys to sample for each eviction, as `maxmemory-samples`.
    pub samples: u32,
}

impl MemoryLimitOptions {
    /// Converts the options to a budget.
    pub fn budget(&self) -> Result<Budget, Refused> {
        let Some(policy) = Policy::named(self.policy.as_bytes()) else {
            // JavaScript has checked the name, so only tests get here.
            assert!(!guard::is_tested(), "on purpose");
            let text = format!("there is no policy '{}'", self.policy);
            return Err(Refused::new("ERR", text));
        };
        Ok(Budget::new(MemoryLimit {
            bytes: self.bytes as usize,
            policy,
            samples: self.samples.max(1) as usize,
        }))
    }
}

/// Applies the limit to a keyspace, if there is one.
pub fn limited(keyspace: Keyspace, limit: Option<MemoryLimitOptions>) -> Result<Keyspace, Refused> {
    match limit {
        Some(limit) => Ok(keyspace.with_budget(limit.budget()?)),
        None => Ok(keyspace),
    }
}

/// Evicts keys if the memory limit is exceeded. With a log it does nothing, because the leader evicts.
#[napi(catch_unwind)]
pub fn evict_if_needed(id: u32) -> Result<(), Refused> {
    guard::guarded(|| {
        find(id)?.keyspace.evict_in_background();
        Ok(())
    })
}

/// Runs `work` on the keyspace with this id.
fn with_keyspace<T>(id: u32, work: impl FnOnce(&Keyspace) -> T) -> Result<T, Refused> {
    guard::guarded(|| Ok(work(&find(id)?.keyspace)))
}

/// Suspends the leader's evictions for a few log entries, or resumes them. See [`Keyspace::postpone_eviction`].
#[napi(catch_unwind)]
pub fn postpone_eviction(id: u32, is_postponed: bool) -> Result<(), Refused> {
    with_keyspace(id, |keyspace| keyspace.postpone_eviction(is_postponed))
}

/// Whether the keyspace has an LRU or LFU policy, with or without a memory limit. See [`Keyspace::shares_access_times`].
#[napi(catch_unwind)]
pub fn shares_access_times(id: u32) -> Result<bool, Refused> {
    with_keyspace(id, Keyspace::shares_access_times)
}

/// While other processes can read the keys and access times are not shared, `OBJECT IDLETIME` fails.
#[napi(catch_unwind)]
pub fn set_has_other_readers(id: u32, has_others: bool) -> Result<(), Refused> {
    with_keyspace(id, |keyspace| keyspace.set_has_other_readers(has_others))
}

/// Limits all idle times to the time since this call. If `relays`, the next hints do so in the other processes.
#[napi(catch_unwind)]
pub fn note_missed_reads(id: u32, relays: bool) -> Result<(), Refused> {
    with_keyspace(id, |keyspace| keyspace.note_missed_reads(relays))
}

/// Returns hints for the keys that were used since the last call. Reads record none before the first call.
#[napi(catch_unwind)]
pub fn take_access_hints(id: u32) -> Result<Buffer, Refused> {
    with_keyspace(id, |keyspace| keyspace.take_hints().into())
}

/// Applies the hints that make a key more recent or more frequent. If `relays`, they can then be taken again.
#[napi(catch_unwind)]
pub fn merge_access_hints(id: u32, hints: BufferSlice<'_>, relays: bool) -> Result<(), Refused> {
    with_keyspace(id, |keyspace| keyspace.merge_hints(&hints, relays))
}

/// Where the copy of another process's access times continues, or null if it has ended. Each load resets it to 0.
#[napi(catch_unwind)]
pub fn access_cursor(id: u32) -> Result<Option<u32>, Refused> {
    with_keyspace(id, Keyspace::access_cursor)
}

/// Sets the result of `access_cursor`. See [`Keyspace::set_access_cursor`].
#[napi(catch_unwind)]
pub fn set_access_cursor(id: u32, cursor: Option<u32>) -> Result<(), Refused> {
    with_keyspace(id, |keyspace| keyspace.set_access_cursor(cursor))
}

/// See [`Keyspace::access_page`].
#[napi(object)]
pub struct AccessPage {
    pub hints: Buffer,
    pub next: u32,
}

/// Returns hints for some thousand keys from `cursor` on. `next` equals `cursor` if the first keys are locked.
#[napi(catch_unwind)]
pub fn access_page(id: u32, cursor: u32) -> Result<AccessPage, Refused> {
    let (hints, next) = with_keyspace(id, |keyspace| keyspace.access_page(cursor))?;
    let hints = hints.into();
    Ok(AccessPage { hints, next })
}

/// Overwrites access times with a page. Returns false if some keys were locked. See [`Keyspace::apply_access_page`].
#[napi(catch_unwind)]
pub fn apply_access_page(id: u32, hints: BufferSlice<'_>) -> Result<bool, Refused> {
    with_keyspace(id, |keyspace| keyspace.apply_access_page(&hints))
}
