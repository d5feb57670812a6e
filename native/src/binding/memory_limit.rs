//! The memory limit of keyspaces. JavaScript has checked the options.

use super::activity::find;
use super::runtime::guard::{self, Refused};
use crate::keyspace::{Budget, Keyspace, MemoryLimit, Policy};
use napi_derive::napi;

/// The memory limit of a keyspace.
#[napi(object)]
pub struct MemoryLimitOptions {
    /// Bytes, 0 for no limit.
    pub bytes: f64,
    /// The name of a `maxmemory-policy` of Redis.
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
