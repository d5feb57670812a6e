//! How a leader shares the log between evictions and requests (rule D4).
//!
//! Requests wait for the eviction of what earlier requests have added, which bounds the memory. Any other excess, as after
//! `maxmemory` was lowered, is a *backlog* that can take seconds to evict, so requests continue meanwhile.
//!
//! To tell the two apart, the leader keeps a *ceiling*: the memory that the shard may use when requests run. Each eviction
//! lowers the ceiling by half of what it frees. So requests can refill only the other half, and the backlog shrinks under
//! any write load.

use crate::keyspace::{DatabaseKey, Keyspace, Pressure};

/// The shard may exceed its ceiling by this fraction of the backlog. Segments report their memory in steps, so the first
/// megabytes of evictions seem to free nothing.
const SLACK_DIVISOR: usize = 16;

/// The memory decisions for one log entry.
#[derive(Debug)]
pub struct EvictionPlan {
    /// The keys to evict.
    pub victims: Vec<DatabaseKey>,
    /// Whether requests that need memory are rejected.
    pub is_full: bool,
    /// Whether a later entry has to evict further keys.
    pub needs_more: bool,
    /// Whether requests must wait for a later entry.
    pub holds_requests: bool,
    /// The bytes that requests may add. The backlog does not use up their margin.
    pub room: usize,
}

impl Keyspace {
    /// Plans the next log entry, or returns `None` if there is no limit. The previous plan's victims must have been evicted.
    pub fn plan_eviction(&self) -> Option<EvictionPlan> {
        let mut stored = self.ceiling.lock();
        let previous = stored.take();
        let budget = self.budget()?;
        let (used, excess) = (budget.own(), budget.excess());
        let (victims, pressure, freed) = self.choose_victims();
        let is_tight = pressure == Pressure::Tight;
        // A slow read can hide the remaining keys. Requests need not wait for it, but what they add is not forgotten.
        let is_blocked = pressure == Pressure::Fits && freed < excess && self.pool.lock().skipped;
        let needs_more = is_tight || is_blocked;
        let ceiling = previous.map_or(used, |ceiling| ceiling.min(used));
        let grown = used - ceiling;
        let backlog = if needs_more {
            excess.saturating_sub(grown)
        } else {
            0
        };
        *stored = Some(match needs_more {
            true => ceiling.saturating_sub(freed / 2),
            false => used.saturating_sub(freed),
        });
        Some(EvictionPlan {
            victims,
            is_full: pressure == Pressure::Full,
            needs_more,
            holds_requests: is_tight && grown > freed / 2 + backlog / SLACK_DIVISOR,
            room: self.room_without(budget.scale_to_all(backlog))?,
        })
    }

    /// Makes the whole excess a backlog, after a change of the leader or of the limit.
    pub fn forget_ceiling(&self) {
        *self.ceiling.lock() = None;
    }
}
