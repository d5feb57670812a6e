//! `XCLAIM`, `XAUTOCLAIM` and the option `CLAIM` of `XREADGROUP`: another consumer takes over pending entries.

use super::args::{claimed_reply, entry_reply, id, id_reply, interval_start, no_key_or_group};
use super::group::consume;
use crate::command::args::{self, int, is_option};
use crate::command::{Args, CommandResult};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{EntryLog, Group, Pending, Slot, StreamId};

/// Number of pending entries that `XAUTOCLAIM` visits for each entry it may return.
const ATTEMPTS_PER_ENTRY: usize = 10;
/// Maximum `COUNT` of `XAUTOCLAIM`, as in Redis.
const COUNT_MAX: i64 = i64::MAX / 16;
const COUNT_DEFAULT: usize = 100;
/// Steps for an entry that is considered. Finding it takes a walk through its node.
pub const ATTEMPT_STEPS: usize = 64;

/// Parses an integer. Returns `refusal` for other text.
fn int_or(arg: &[u8], refusal: &'static str) -> Result<i64, Status> {
    int(arg).map_err(|_| Status::Text(refusal))
}

/// The options that `XCLAIM` and `XAUTOCLAIM` share.
struct Terms {
    now_ms: i64,
    min_idle_ms: i64,
    delivered_at_ms: i64,
    /// The new delivery count. `None` increments it, or keeps it with `JUSTID`.
    deliveries: Option<u64>,
    only_ids: bool,
    force: bool,
}

impl Terms {
    fn new(now_ms: i64, min_idle_ms: i64) -> Terms {
        Terms {
            now_ms,
            min_idle_ms: min_idle_ms.max(0),
            delivered_at_ms: now_ms,
            deliveries: None,
            only_ids: false,
            force: false,
        }
    }

    fn is_idle(&self, pending: Pending) -> bool {
        self.min_idle_ms == 0 || self.now_ms.saturating_sub(pending.delivered_at_ms) >= self.min_idle_ms
    }

    /// Assigns an entry to a consumer. Returns the reply for it, or `None` if the entry was deleted.
    fn assign(
        &self,
        log: &EntryLog,
        group: &mut Group,
        slot: Slot,
        id: StreamId,
        before: u64,
    ) -> Option<Reply> {
        let entry = log.get(id)?;
        let counted = if self.only_ids {
            before
        } else {
            before.saturating_add(1)
        };
        group.assign(id, slot, self.delivered_at_ms, self.deliveries.unwrap_or(counted));
        group.touch_active(slot, Some(self.now_ms));
        Some(if self.only_ids {
            id_reply(id)
        } else {
            entry_reply(entry)
        })
    }
}

/// The ids and options of `XCLAIM`.
struct Claim {
    ids: Vec<StreamId>,
    terms: Terms,
    last_id: StreamId,
}

impl Claim {
    fn parse(argv: Args<'_>, db: &Db<'_>) -> Result<Claim, Status> {
        let now_ms = db.clock_ms();
        let min_idle_ms = int_or(argv[4], "ERR Invalid min-idle-time argument for XCLAIM")?;
        let ids: Vec<_> = argv[5..].iter().map_while(|arg| id(arg, 0).ok()).collect();
        let mut rest = &argv[5 + ids.len()..];
        let mut claim = Claim {
            ids,
            terms: Terms::new(now_ms, min_idle_ms),
            last_id: StreamId::MIN,
        };
        let mut delivered_at_ms = None;
        while let Some((option, tail)) = rest.split_first() {
            rest = tail;
            let terms = &mut claim.terms;
            if is_option(option, "FORCE") {
                terms.force = true;
                continue;
            }
            if is_option(option, "JUSTID") {
                terms.only_ids = true;
                continue;
            }
            let Some((value, tail)) = tail.split_first() else {
                return Err(unrecognized(option));
            };
            if is_option(option, "IDLE") {
                let idle_ms = int_or(value, "ERR Invalid IDLE option argument for XCLAIM")?;
                delivered_at_ms = Some(now_ms.saturating_sub(idle_ms));
            } else if is_option(option, "TIME") {
                let wall_ms = int_or(value, "ERR Invalid TIME option argument for XCLAIM")?;
                delivered_at_ms = Some(db.wall_offset().to_keyspace(wall_ms));
            } else if is_option(option, "RETRYCOUNT") {
                let count = int_or(value, "ERR Invalid RETRYCOUNT option argument for XCLAIM")?;
                terms.deliveries = u64::try_from(count).ok();
            } else if is_option(option, "LASTID") {
                claim.last_id = id(value, 0)?;
            } else {
                return Err(unrecognized(option));
            }
            rest = tail;
        }
        // An impossible time is replaced by the present time: clients compute it from their own clocks.
        let sensible = delivered_at_ms.filter(|at| (0..=now_ms).contains(at) || db.upstream().is_followed());
        claim.terms.delivered_at_ms = sensible.unwrap_or(now_ms);
        Ok(claim)
    }

    /// An id can be repeated, so the reply has a limit. The entries after `bytes_max` are not claimed.
    fn run(&self, log: &EntryLog, group: &mut Group, consumer: &[u8], bytes_max: usize) -> Vec<Reply> {
        let terms = &self.terms;
        group.last_id = group.last_id.max(self.last_id);
        let (slot, _) = group.create_consumer(consumer, terms.now_ms);
        group.touch_seen(slot, terms.now_ms);
        let (mut claimed, mut bytes) = (Vec::new(), 0);
        for &id in &self.ids {
            if bytes > bytes_max {
                break;
            }
            if !log.contains(id) {
                group.release(id);
                continue;
            }
            let before = match group.pending(id) {
                Some(pending) if terms.is_idle(pending) => pending.deliveries,
                None if terms.force => 1,
                _ => continue,
            };
            let reply = terms.assign(log, group, slot, id, before);
            bytes += reply.as_ref().map_or(0, Reply::bytes);
            claimed.extend(reply);
        }
        claimed
    }
}

fn unrecognized(option: &[u8]) -> Status {
    let option = args::quoted(option);
    Status::Owned(format!("ERR Unrecognized XCLAIM option '{option}'"))
}

/// # Errors
/// An error if the key or the group does not exist, or if the key has another type. `OOM` if the request has
/// no room left for a consumer.
fn check_group(db: &Db<'_>, argv: Args<'_>) -> Result<(), Status> {
    db.check_room(0)?;
    let stream = db.get::<StreamValue>(argv[1])?;
    let group = stream.and_then(|stream| stream.group(argv[2]));
    group
        .map(|_| ())
        .ok_or_else(|| no_key_or_group(argv[1], argv[2], ""))
}

pub fn xclaim(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    check_group(db, argv)?;
    let claim = Claim::parse(argv, db)?;
    db.charge(claim.ids.len() * ATTEMPT_STEPS)?;
    let bytes_max = db.reply_bytes_max();
    let claimed = consume(db, argv[1], argv[2], argv[3], |log, group| {
        claim.run(log, group, argv[3], bytes_max)
    })?;
    Ok(Reply::Array(claimed.unwrap_or_default()))
}

/// The arguments of `XAUTOCLAIM`.
struct AutoClaim {
    from: StreamId,
    count: usize,
    terms: Terms,
}

/// The result of `XAUTOCLAIM`.
#[derive(Default)]
struct AutoClaimed {
    /// The id to continue with, 0-0 at the end.
    next: StreamId,
    claimed: Vec<Reply>,
    deleted: Vec<Reply>,
    /// Number of pending entries that were considered.
    attempts: usize,
}

impl AutoClaim {
    fn parse(argv: Args<'_>, now_ms: i64) -> Result<AutoClaim, Status> {
        let min_idle_ms = int_or(argv[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM")?;
        let mut claim = AutoClaim {
            from: interval_start(argv[5])?,
            count: COUNT_DEFAULT,
            terms: Terms::new(now_ms, min_idle_ms),
        };
        let mut rest = &argv[6..];
        while let Some((option, tail)) = rest.split_first() {
            rest = tail;
            if is_option(option, "JUSTID") {
                claim.terms.only_ids = true;
            } else if let (true, [count, tail @ ..]) = (is_option(option, "COUNT"), tail) {
                let count = int(count).ok().filter(|count| (1..=COUNT_MAX).contains(count));
                let count = count.ok_or(Status::Text("ERR COUNT must be > 0"))?;
                claim.count = usize::try_from(count).unwrap_or(usize::MAX);
                rest = tail;
            } else {
                return Err(Status::Syntax);
            }
        }
        Ok(claim)
    }

    fn run(&self, log: &EntryLog, group: &mut Group, consumer: &[u8]) -> AutoClaimed {
        let terms = &self.terms;
        let (slot, _) = group.create_consumer(consumer, terms.now_ms);
        group.touch_seen(slot, terms.now_ms);
        let (mut result, mut next) = (AutoClaimed::default(), Some(self.from));
        let attempts_max = self.count.saturating_mul(ATTEMPTS_PER_ENTRY);
        while let Some((id, pending)) = next_pending(group, next) {
            if result.attempts == attempts_max || result.claimed.len() + result.deleted.len() == self.count {
                result.next = id;
                break;
            }
            result.attempts += 1;
            next = id.next();
            if !log.contains(id) {
                group.release(id);
                result.deleted.push(id_reply(id));
            } else if terms.is_idle(pending) {
                result
                    .claimed
                    .extend(terms.assign(log, group, slot, id, pending.deliveries));
            }
        }
        result
    }
}

fn next_pending(group: &Group, from: Option<StreamId>) -> Option<(StreamId, Pending)> {
    group.pending_between(from?, StreamId::MAX).next()
}

pub fn xautoclaim(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let claim = AutoClaim::parse(argv, db.clock_ms())?;
    check_group(db, argv)?;
    let result = consume(db, argv[1], argv[2], argv[3], |log, group| {
        claim.run(log, group, argv[3])
    })?;
    let AutoClaimed {
        next,
        claimed,
        deleted,
        attempts,
    } = result.unwrap_or_default();
    db.record_steps(attempts * ATTEMPT_STEPS);
    Ok(Reply::Array(vec![
        id_reply(next),
        Reply::Array(claimed),
        Reply::Array(deleted),
    ]))
}

/// Assigns at most `count` entries that have been idle for `min_idle_ms` to a consumer, the longest idle first.
/// As in Redis, a deleted entry is skipped and stays pending. Adds its work to `steps`.
pub fn claim_idle(
    log: &EntryLog,
    group: &mut Group,
    slot: Slot,
    (now_ms, min_idle_ms): (i64, i64),
    count: usize,
    steps: &mut usize,
) -> Vec<Reply> {
    let until_ms = if min_idle_ms == 0 {
        i64::MAX
    } else {
        now_ms.saturating_sub(min_idle_ms)
    };
    let idle = group.longest_idle(log, until_ms, count);
    // After `XSETID`, pending ids can be above the last id. The search may have to skip these in every call.
    let above = log
        .last_id()
        .next()
        .map_or(0, |from| group.pending_between(from, StreamId::MAX).count());
    *steps += (idle.len() + above) * ATTEMPT_STEPS;
    let mut claimed = Vec::new();
    for id in idle {
        let Some((entry, pending)) = log.get(id).zip(group.pending(id)) else {
            continue;
        };
        let (idle_ms, deliveries) = (
            now_ms.saturating_sub(pending.delivered_at_ms).max(0),
            pending.deliveries,
        );
        group.assign(id, slot, now_ms, deliveries.saturating_add(1));
        group.touch_active(slot, Some(now_ms));
        claimed.push(claimed_reply(entry, idle_ms, deliveries));
    }
    claimed
}
