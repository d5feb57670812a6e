//! The blocking commands, without the blocking. If there is nothing to return, they return null at once, as
//! Redis does inside of `MULTI`. Callers that want to wait use [`crate::keyspace::blocking`]. The log never
//! waits.

#[cfg(test)]
mod tests;

use crate::command::families::{list, stream, zset};
use crate::command::numkeys::Pop;
use crate::command::row::*;
use crate::command::{Args, CommandResult, args, resolve};
use crate::keyspace::Db;
use crate::keyspace::blocking::Kind;
use crate::reply::Reply;
use crate::status::Status;
use crate::version::LOCAL;
use std::ops::Range;

/// All arguments except the name and the timeout, which is the last one.
const ALL_BUT_LAST: Keys = Keys::Range {
    first: 1,
    last: -2,
    step: 1,
};

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    write("blpop", -3, ALL_BUT_LAST, Plain, &[Blocking, InlineAtEnds], |db, argv| pop(db, argv, false))
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_pop)).categories(&[Category::List]),
    write("brpop", -3, ALL_BUT_LAST, Plain, &[Blocking, InlineAtEnds], |db, argv| pop(db, argv, true))
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_pop)).categories(&[Category::List]),
    grow("blmove", 6, TWO, Plain, &[Blocking, InlineAtEnds], blmove)
        .uses(&[RW_ACCESS_DELETE, RW_INSERT]).propagates(Effect(propagate::blocking_move))
        .pushes(Push::One { key: 2 }).categories(&[Category::List]),
    grow("brpoplpush", 4, TWO, Plain, &[Blocking, InlineAtEnds], brpoplpush)
        .uses(&[RW_ACCESS_DELETE, RW_INSERT]).propagates(Effect(propagate::blocking_move))
        .pushes(Push::One { key: 2 }).categories(&[Category::List]),
    write("blmpop", -5, Keys::Counted { at: 2 }, Plain, &[Blocking], blmpop)
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_mpop)).categories(&[Category::List]),
    write("bzpopmin", -3, ALL_BUT_LAST, Plain, &[Blocking, Fast], |db, argv| zpop(db, argv, false))
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_pop))
        .categories(&[Category::SortedSet]),
    write("bzpopmax", -3, ALL_BUT_LAST, Plain, &[Blocking, Fast], |db, argv| zpop(db, argv, true))
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_pop))
        .categories(&[Category::SortedSet]),
    write("bzmpop", -5, Keys::Counted { at: 2 }, Plain, &[Blocking], bzmpop)
        .uses(&[RW_ACCESS_DELETE]).propagates(Effect(propagate::blocking_mpop))
        .categories(&[Category::SortedSet]),
];

/// What a blocking request waits for.
#[derive(Debug, PartialEq)]
pub struct Wait {
    /// The kind of its waiter.
    pub kind: Kind,
    /// The positions of the keys to wait for. The ids of streams follow them.
    pub keys: Range<usize>,
    /// 0 means no timeout.
    pub timeout_ms: f64,
    /// The position of the consumer group of `XREADGROUP`.
    pub group_at: Option<usize>,
    /// The idle time of `XREADGROUP CLAIM`.
    pub min_idle_ms: Option<i64>,
}

/// Parses a request with the functions that its command uses. Returns `None` if it does not block, or is invalid.
pub fn wait_of(argv: Args<'_>) -> Option<Wait> {
    let keys_at = |first: usize| move |(pop, ms): (Pop<'_, '_>, f64)| (first..first + pop.keys.len(), ms);
    let (kind, parsed) = match resolve(argv, LOCAL).ok()?.name {
        "blpop" | "brpop" => (Kind::List, one_of(argv, false).map(keys_at(1))),
        "bzpopmin" | "bzpopmax" => (Kind::ZSet, one_of(argv, false).map(keys_at(1))),
        "blmpop" => (Kind::List, many_of(argv, list::ENDS).map(keys_at(3))),
        "bzmpop" => (Kind::ZSet, many_of(argv, zset::ENDS).map(keys_at(3))),
        "blmove" => (Kind::List, move_timeout_ms(argv).map(|ms| (1..2, ms))),
        "brpoplpush" => (Kind::List, timeout_ms(argv[3]).map(|ms| (1..2, ms))),
        "xread" => return stream::wait_of(argv, Kind::Stream),
        "xreadgroup" => return stream::wait_of(argv, Kind::Group),
        _ => return None,
    };
    parsed.ok().map(|(keys, timeout_ms)| Wait {
        kind,
        keys,
        timeout_ms,
        group_at: None,
        min_idle_ms: None,
    })
}

/// Parses a timeout in seconds with an optional fraction, and rounds it up to milliseconds.
fn timeout_ms(arg: &[u8]) -> Result<f64, Status> {
    let seconds = args::float(arg).map_err(|_| Status::Text("ERR timeout is not a float or out of range"))?;
    if seconds * 1000.0 >= i64::MAX as f64 {
        return Err(Status::Text("ERR timeout is out of range"));
    }
    if seconds < 0.0 {
        return Err(Status::Text("ERR timeout is negative"));
    }
    Ok((seconds * 1000.0).ceil())
}

/// Parses the arguments and the timeout of `BLPOP` and similar commands, which pop one element.
fn one_of<'w, 'a>(args: &'w [&'a [u8]], from_second: bool) -> Result<(Pop<'w, 'a>, f64), Status> {
    let (timeout, keys) = args[1..].split_last().ok_or(Status::Syntax)?;
    let pop = Pop {
        keys,
        from_second,
        count: 1,
    };
    Ok((pop, timeout_ms(timeout)?))
}

/// The same for `BLMPOP` and `BZMPOP`. The timeout is checked last, as in Redis.
fn many_of<'w, 'a>(args: &'w [&'a [u8]], ends: [&str; 2]) -> Result<(Pop<'w, 'a>, f64), Status> {
    Ok((Pop::parse(&args[2..], ends)?, timeout_ms(args[1])?))
}

/// Checks the arguments of `BLMOVE`, and returns its timeout.
fn move_timeout_ms(argv: Args<'_>) -> Result<f64, Status> {
    list::ends(argv)?;
    timeout_ms(argv[5])
}

/// Flattens the reply: the key and the popped element in one array.
fn flat(reply: Reply) -> Reply {
    fn flatten(reply: Reply, out: &mut Vec<Reply>) {
        match reply {
            Reply::Array(items) => items.into_iter().for_each(|item| flatten(item, out)),
            other => out.push(other),
        }
    }
    match reply {
        Reply::Array(_) => {
            let mut items = Vec::with_capacity(3);
            flatten(reply, &mut items);
            Reply::Array(items)
        }
        other => other,
    }
}

fn pop(db: &mut Db<'_>, argv: Args<'_>, from_tail: bool) -> CommandResult {
    list::op_pop_any(db, &one_of(argv, from_tail)?.0).map(flat)
}

fn zpop(db: &mut Db<'_>, argv: Args<'_>, from_end: bool) -> CommandResult {
    zset::op_pop_any(db, &one_of(argv, from_end)?.0).map(flat)
}

fn blmove(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    move_timeout_ms(argv)?;
    list::lmove(db, &argv[..5])
}

fn brpoplpush(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    timeout_ms(argv[3])?;
    list::rpoplpush(db, &argv[..3])
}

fn blmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    list::op_pop_any(db, &many_of(argv, list::ENDS)?.0)
}

fn bzmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    zset::op_pop_any(db, &many_of(argv, zset::ENDS)?.0)
}
