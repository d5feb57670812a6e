//! Selects the shard of a request.
//!
//! The slot of a key is the CRC16 of its hash tag, as in Redis Cluster. A shard is a contiguous range of
//! slots. Slots are computed only in stores with several shards.

use super::args::is_option;
use super::execute::{execute_resolved, resolve};
use super::transaction::execute_transaction_now;
use super::{Args, CommandResult, KeyList, Keys, Spec, families::sort, scan, split_database};
use crate::glob;
use crate::keyspace::slot::hash_tag;
pub use crate::keyspace::slot::shard_of;
use crate::keyspace::{Database, Keyspace, SCAN_CURSOR_BITS};
use crate::random::Rng;
use crate::reply::Reply;
use crate::status::Status;
use crate::version::LOCAL;
use std::fmt::NumBuffer;

/// Bits of a SCAN cursor that contain the number of the shard. The whole cursor is an exact double.
const SHARD_BITS: u32 = f64::MANTISSA_DIGITS - SCAN_CURSOR_BITS;

/// The highest number of shards in a store.
pub const SHARDS_MAX: usize = 1 << SHARD_BITS;

/// The error for keys of several shards.
pub const CROSS_SLOT: Status = Status::Text("CROSSSLOT Keys in request don't hash to the same slot");

/// `SORT` with a pattern that has no hash tag. Redis Cluster refuses it, too.
const ANY_SLOT: Status = Status::Text("CROSSSLOT A pattern in request may name keys of any slot");

/// The shards that have to run a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// This shard.
    One(usize),
    /// Any shard, because the request has no keys.
    Any,
    /// All shards.
    Every,
}

/// Returns strings that have the slots of the keys of a request, or `None` if it can use keys of any slot.
pub fn slot_keys<'a>(spec: &Spec, argv: Args<'a>) -> Option<KeyList<'a>> {
    match spec.name {
        _ if !spec.needs_all(argv) => Some(spec.keys_of(argv)),
        "sort" | "sort_ro" => sort::slot_keys(argv, spec.write),
        _ => None,
    }
}

/// The shards that have to run a request.
///
/// # Errors
/// `CROSSSLOT` if the keys belong to several shards, or are unknown.
pub fn route(spec: &Spec, argv: Args<'_>, shards: usize) -> Result<Route, Status> {
    if matches!(spec.keys, Keys::All) {
        return Ok(Route::Every);
    }
    if shards == 1 {
        return Ok(Route::One(0));
    }
    let keys = slot_keys(spec, argv).ok_or(ANY_SLOT)?;
    let Some(first) = keys.first() else {
        return Ok(Route::Any);
    };
    let shard = shard_of(first, shards);
    if keys.iter().any(|key| shard_of(key, shards) != shard) {
        Err(CROSS_SLOT)
    } else {
        Ok(Route::One(shard))
    }
}

/// For a read with [`Route::Every`], returns the only shard in which it can find keys, if its pattern selects one.
pub fn shard_of_matches(spec: &Spec, argv: Args<'_>, shards: usize) -> Option<usize> {
    let pattern = match spec.name {
        "keys" => argv[1],
        "scan" => {
            let (options, _) = argv[2..].as_chunks::<2>();
            options.iter().rfind(|[name, _]| is_option(name, "MATCH"))?[1]
        }
        _ => return None,
    };
    let (prefix, is_whole_key) = glob::literal_prefix(pattern);
    (is_whole_key || hash_tag(&prefix).len() < prefix.len()).then(|| shard_of(&prefix, shards))
}

/// Selects the shard of a transaction.
///
/// # Errors
/// `CROSSSLOT` if the keys belong to several shards, or if a command needs all shards of several. Invalid
/// requests are ignored here: running the transaction returns their error.
pub fn route_transaction(requests: &[Args<'_>], shards: usize) -> Result<usize, Status> {
    let mut chosen = None;
    for request in requests {
        let (_, argv) = split_database(request);
        let Ok(spec) = resolve(argv, LOCAL) else { continue };
        match route(spec, argv, shards)? {
            Route::Any => {}
            Route::Every if shards > 1 => return Err(CROSS_SLOT),
            Route::Every => chosen = Some(0),
            Route::One(shard) if chosen.is_none_or(|chosen| chosen == shard) => chosen = Some(shard),
            Route::One(_) => return Err(CROSS_SLOT),
        }
    }
    Ok(chosen.unwrap_or(0))
}

/// Runs a request on the keyspaces of a store's shards, each at its present time.
///
/// # Errors
/// The error of the command, or `CROSSSLOT`.
pub fn execute_over(shards: &[&Keyspace], argv: Args<'_>) -> CommandResult {
    let (database, argv) = split_database(argv);
    let spec = resolve(argv, LOCAL)?;
    match route(spec, argv, shards.len())? {
        Route::One(shard) => execute_resolved(spec, shards[shard], database, argv),
        Route::Any => execute_resolved(spec, shards[0], database, argv),
        Route::Every if shards.len() == 1 => execute_resolved(spec, shards[0], database, argv),
        Route::Every if spec.name == "scan" => scan_over(spec, shards, database, argv),
        Route::Every if spec.name == "randomkey" => random_over(spec, shards, database, argv),
        Route::Every => {
            let replies: Result<Vec<_>, _> = shards
                .iter()
                .map(|shard| execute_resolved(spec, shard, database, argv))
                .collect();
            Ok(merge(replies?))
        }
    }
}

/// Runs a transaction on the keyspaces of a store's shards. All its keys must belong to the same shard.
///
/// # Errors
/// `EXECABORT` or `CROSSSLOT`.
pub fn execute_transaction_over(shards: &[&Keyspace], requests: &[Args<'_>]) -> CommandResult {
    execute_transaction_now(shards[route_transaction(requests, shards.len())?], requests)
}

/// Merges the replies of all shards: adds counts and concatenates arrays. For other replies, returns the
/// first one.
fn merge(replies: Vec<Reply>) -> Reply {
    let mut replies = replies.into_iter();
    let first = replies.next().unwrap_or(Reply::Null);
    replies.fold(first, |merged, reply| match (merged, reply) {
        (Reply::Int(a), Reply::Int(b)) => Reply::Int(a + b),
        (Reply::Array(mut a), Reply::Array(b)) => {
            a.extend(b);
            Reply::Array(a)
        }
        (first, _) => first,
    })
}

/// Returns the shard of a store's `SCAN` cursor, which is in the low bits, and the cursor for the keyspace of that shard.
///
/// # Errors
/// The error of `SCAN` for an invalid cursor.
pub fn split_cursor(text: &[u8]) -> Result<(usize, u64), Status> {
    let cursor = scan::cursor(text)?;
    Ok(((cursor as usize) % SHARDS_MAX, cursor >> SHARD_BITS))
}

/// The reverse of [`split_cursor`].
pub fn join_cursor(shard: usize, position: u64) -> u64 {
    position << SHARD_BITS | shard as u64
}

/// SCAN over all shards, one after the other.
fn scan_over(spec: &Spec, shards: &[&Keyspace], database: Database, argv: Args<'_>) -> CommandResult {
    let (shard, position) = split_cursor(argv[1])?;
    let Some(keyspace) = shards.get(shard) else {
        return scan::reply(0, Vec::new());
    };
    let mut buffer = NumBuffer::new();
    let mut inner = argv.to_vec();
    inner[1] = position.format_into(&mut buffer).as_bytes();
    let Reply::Array(mut parts) = execute_resolved(spec, keyspace, database, &inner)? else {
        return Ok(Reply::Null);
    };
    let next = match parts.first() {
        Some(Reply::Bulk(text)) => scan::cursor(text)?,
        _ => 0,
    };
    let next = match next {
        0 if shard + 1 == shards.len() => 0,
        0 => join_cursor(shard + 1, 0),
        position => join_cursor(shard, position),
    };
    parts[0] = Reply::bulk(next.format_into(&mut NumBuffer::new()).as_bytes());
    Ok(Reply::Array(parts))
}

/// A random key. The size of a shard determines the probability of its selection. If it has no visible key,
/// the next shards are tried.
fn random_over(spec: &Spec, shards: &[&Keyspace], database: Database, argv: Args<'_>) -> CommandResult {
    let sizes: Vec<usize> = shards
        .iter()
        .map(|shard| shard.statistics().databases[usize::from(database)].0)
        .collect();
    let total: usize = sizes.iter().sum();
    let mut n = if total == 0 {
        0
    } else {
        Rng::new(shards[0].draw_seed()).below(total)
    };
    let chosen = sizes.iter().position(|&size| {
        let here = n < size;
        n -= if here { 0 } else { size };
        here
    });
    let first = chosen.unwrap_or(0);
    for shard in (first..shards.len()).chain(0..first) {
        let reply = execute_resolved(spec, shards[shard], database, argv)?;
        if reply != Reply::Null {
            return Ok(reply);
        }
    }
    Ok(Reply::Null)
}

#[cfg(test)]
#[path = "tests/route.rs"]
mod tests;
