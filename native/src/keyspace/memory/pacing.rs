//! How a leader shares the log between evictions and requests (rule D4).
//!
//! Requests wait for the eviction of what earlier requests have added, which bounds the memory. Any other excess, as after
//! `maxmemory` was lowered, is a *backlog* that can take seconds to evict, so requests continue meanwhile.
//!
//! To tell the two apart, the leader keeps a *ceiling*: the memory that the shard may use when requests run. Each eviction
//! lowers the ceiling by half of what it frees. So requests can refill only the other half, and the backlog shrinks under
//! any write load.
//!
//! With several shards, the keys to evict may belong to another one (see `shares.rs`). Requests then also wait for that
//! shard's leader, once the memory of all shards has grown by more than the *shared slack*.

use crate::clock::boottime_ns;
use crate::keyspace::{Budget, DatabaseKey, Keyspace, Pressure};

/// The shard may exceed its ceiling by this fraction of the backlog. Segments report their memory in steps, so the first
/// megabytes of evictions seem to free nothing.
const SLACK_DIVISOR: usize = 16;

/// The shared slack is this fraction of the limit, and at least the size of a full log entry.
const SHARED_SLACK_DIVISOR: usize = 32;
const SHARED_SLACK_BYTES_MIN: usize = 256 * 1024;
/// Slightly less than the interval at which an idle shard checks the limit (`log/proposing.rs`).
const TURN_NS: u64 = 18_000_000;
/// If the memory does not fall for this long, another shard has no leader, or one of an earlier release, which evicts only
/// for its own writes. This shard then relies on its own keys for [`ALONE_NS`].
const PATIENCE_NS: u64 = 1_000_000_000;
const ALONE_NS: u64 = 10_000_000_000;

/// What a leader remembers between its plans.
#[derive(Debug, Default)]
pub(in crate::keyspace) struct Pacing {
    ceiling: Option<usize>,
    /// The lowest excess of all shards. It is their backlog, because requests have added the rest.
    lowest_excess: Option<usize>,
    /// While requests wait for other shards: the excess at the last plan, and when it last fell.
    wait: Option<(usize, u64)>,
    alone_until_ns: u64,
    /// When this shard may next take its turn at a small excess.
    turn_at_ns: u64,
    /// What the last eviction has freed beyond this shard's share, because keys are evicted whole.
    surplus: usize,
}

impl Pacing {
    /// Returns how much of its `share` of a small excess the shard evicts now. A busy shard plans with each entry, and would
    /// otherwise evict its share of the same excess again and again, before an idle shard has had its turn.
    fn due_part(&mut self, share: usize, now_ns: u64) -> usize {
        if now_ns < self.turn_at_ns {
            return 0;
        }
        self.turn_at_ns = now_ns + TURN_NS;
        let prepaid = share.min(self.surplus);
        self.surplus -= prepaid;
        share - prepaid
    }

    /// Returns whether requests must wait for other shards, if `excess` remains after this shard's evictions.
    fn awaits_siblings(&mut self, excess: usize, slack: usize, now_ns: u64) -> bool {
        let previous = self.wait.take();
        if excess <= self.lowest_excess.unwrap_or(0) + slack {
            return false;
        }
        let stalled = previous.filter(|&(before, _)| excess >= before);
        let since_ns = stalled.map_or(now_ns, |(_, since_ns)| since_ns);
        match now_ns - since_ns < PATIENCE_NS {
            true => self.wait = Some((excess, since_ns)),
            false => self.alone_until_ns = now_ns + ALONE_NS,
        }
        true
    }
}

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
        let mut pacing = self.pacing.lock();
        let previous = pacing.ceiling.take();
        let budget = self.budget()?;
        let (used, total_excess) = (budget.own(), budget.total_excess());
        let lowest_excess = pacing
            .lowest_excess
            .map_or(total_excess, |lowest| lowest.min(total_excess));
        pacing.lowest_excess = Some(lowest_excess);
        let now_ns = if total_excess > 0 { boottime_ns() } else { 0 };
        let share = (now_ns >= pacing.alone_until_ns)
            .then(|| self.share_of_excess(budget))
            .flatten();
        let excess = match share {
            Some(share) if !self.is_urgent(total_excess) => pacing.due_part(share, now_ns),
            _ => share.unwrap_or_else(|| budget.excess()),
        };
        let (victims, pressure, freed) = self.choose_victims(excess);
        if freed > 0 {
            pacing.surplus = freed.saturating_sub(excess);
        }
        let is_full = pressure == Pressure::Full && !(share.is_some() && self.may_siblings_evict(budget));
        let awaits_siblings = match share.filter(|_| !is_full) {
            Some(_) => {
                let left = total_excess.saturating_sub(freed.max(excess));
                pacing.awaits_siblings(left, shared_slack(budget), now_ns)
            }
            None => {
                pacing.wait = None;
                false
            }
        };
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
        pacing.ceiling = Some(match needs_more {
            true => ceiling.saturating_sub(freed / 2),
            false => used.saturating_sub(freed),
        });
        let total_backlog = match share {
            Some(_) => lowest_excess,
            None => (backlog as u128 * total_excess as u128 / excess.max(1) as u128) as usize,
        };
        Some(EvictionPlan {
            victims,
            is_full,
            needs_more,
            holds_requests: awaits_siblings || (is_tight && grown > freed / 2 + backlog / SLACK_DIVISOR),
            room: self.room_without(total_backlog)?,
        })
    }

    /// Makes the whole excess a backlog, after a change of the leader or of the limit.
    pub fn forget_ceiling(&self) {
        *self.pacing.lock() = Pacing::default();
    }

    /// Whether the requests of some shard may soon wait for the eviction of this `excess` of all shards.
    pub fn is_urgent(&self, excess: usize) -> bool {
        excess > shared_slack(&self.budget) / 2
    }
}

fn shared_slack(budget: &Budget) -> usize {
    (budget.bytes().unwrap_or(0) / SHARED_SLACK_DIVISOR).max(SHARED_SLACK_BYTES_MIN)
}
