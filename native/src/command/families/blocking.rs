//! The blocking commands, without the blocking. If there is nothing to return, they return null at once, as
//! Redis does inside of `MULTI`. Callers that want to wait use [`crate::keyspace::blocking`]. The log never
//! waits.

#[cfg(test)]
mod tests;

use crate::command::numkeys::Pop;
use crate::command::row::*;
use crate::command::{Args, CommandResult, args, families::list, families::zset};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;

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

/// Checks a timeout: seconds with an optional fraction. 0 means no timeout.
fn check_timeout(arg: &[u8]) -> Result<(), Status> {
    let seconds = args::float(arg).map_err(|_| Status::Text("ERR timeout is not a float or out of range"))?;
    if seconds * 1000.0 >= i64::MAX as f64 {
        return Err(Status::Text("ERR timeout is out of range"));
    }
    if seconds < 0.0 {
        return Err(Status::Text("ERR timeout is negative"));
    }
    Ok(())
}

/// Parses the arguments of `BLPOP` and similar commands, which pop one element.
fn one_of<'w, 'a>(args: &'w [&'a [u8]], from_second: bool) -> Result<Pop<'w, 'a>, Status> {
    let (timeout, keys) = args[1..].split_last().ok_or(Status::Syntax)?;
    check_timeout(timeout)?;
    Ok(Pop {
        keys,
        from_second,
        count: 1,
    })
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
    list::op_pop_any(db, &one_of(argv, from_tail)?).map(flat)
}

fn zpop(db: &mut Db<'_>, argv: Args<'_>, from_end: bool) -> CommandResult {
    zset::op_pop_any(db, &one_of(argv, from_end)?).map(flat)
}

fn blmove(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    list::ends(argv)?;
    check_timeout(argv[5])?;
    list::lmove(db, &argv[..5])
}

fn brpoplpush(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    check_timeout(argv[3])?;
    list::rpoplpush(db, &argv[..3])
}

/// The timeout is checked last, as in Redis.
fn blmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let pop = Pop::parse(&argv[2..], list::ENDS)?;
    check_timeout(argv[1])?;
    list::op_pop_any(db, &pop)
}

fn bzmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let pop = Pop::parse(&argv[2..], zset::ENDS)?;
    check_timeout(argv[1])?;
    zset::op_pop_any(db, &pop)
}
