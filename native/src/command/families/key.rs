//! Key commands.
//!
//! Other generic commands are in [`crate::command::families::sort`] (`SORT`) and [`crate::command::families::rdb`] (`DUMP`, `RESTORE`).

use crate::command::args::{self, int, is_option};
use crate::command::database::{SAME_OBJECT, parse_database};
use crate::command::expiry::{self, Unit};
use crate::command::row::*;
use crate::command::scan::{self, Filter, ScanOptions};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db, EntryView, Expiry};
use crate::reply::Reply;
use crate::status::Status;
use smallvec::SmallVec;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    write("del", -2, REST, Plain, &[], del)
        .uses(&[RM_DELETE]).propagates(Verbatim).tips(&[MultiShard, AggSum]),
    write("unlink", -2, REST, Plain, &[Fast], del)
        .uses(&[RM_DELETE]).propagates(Verbatim).tips(&[MultiShard, AggSum]),
    read("exists", -2, REST, Plain, &[Fast], exists).uses(&[RO]).tips(&[MultiShard, AggSum]),
    read("touch", -2, REST, Plain, &[Fast], touch).uses(&[RO]).tips(&[MultiShard, AggSum]),
    read("type", 2, ONE, Plain, &[Fast], type_).uses(&[RO]),
    write("expire", -3, ONE, Plain, &[Fast, Inline], |db, argv| expire(db, argv, Unit::Seconds, "expire"))
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::expiry)),
    write("pexpire", -3, ONE, Plain, &[Fast, Inline],
        |db, argv| expire(db, argv, Unit::Milliseconds, "pexpire"))
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::expiry)),
    write("expireat", -3, ONE, Plain, &[Fast], |db, argv| expire(db, argv, Unit::UnixSeconds, "expireat"))
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::expiry)),
    write("pexpireat", -3, ONE, Plain, &[Fast],
        |db, argv| expire(db, argv, Unit::UnixMilliseconds, "pexpireat"))
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::expiry)),
    read("ttl", 2, ONE, Plain, &[Fast], ttl).tips(&[RandomOutput]),
    read("pttl", 2, ONE, Plain, &[Fast], pttl).tips(&[RandomOutput]),
    read("expiretime", 2, ONE, Plain, &[Fast], expiretime),
    read("pexpiretime", 2, ONE, Plain, &[Fast], pexpiretime),
    write("persist", 2, ONE, Plain, &[Fast, Inline], persist)
        .uses(&[RW_UPDATE]).propagates(Verbatim),
    write("rename", 3, TWO, Plain, &[], rename)
        .uses(&[RW_ACCESS_DELETE, OW_UPDATE]).propagates(Verbatim).pushes(Push::Many { key: 2 }),
    write("renamenx", 3, TWO, Plain, &[Fast], renamenx)
        .uses(&[RW_ACCESS_DELETE, OW_INSERT]).propagates(Verbatim).pushes(Push::Many { key: 2 }),
    grow("copy", -3, TWO, Builds, &[], copy)
        .uses(&[RO_ACCESS, OW_UPDATE]).propagates(Verbatim).pushes(Push::Many { key: 2 }),
    read("scan", -2, Keys::All, Reports, &[PerNode], scan)
        .tips(&[RandomOutput, SpecialRequest, SpecialResponse]),
    read("keys", 2, Keys::All, Reports, &[PerNode], keys)
        .categories(&[Category::Dangerous]).tips(&[AllShards, RandomOrder]),
    read("randomkey", 1, Keys::All, Plain, &[PerNode], randomkey)
        .tips(&[AllShards, SpecialResponse, RandomOutput]),
];

fn del(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::count(
        argv[1..].iter().filter(|key| db.delete(key)).count(),
    ))
}

fn exists(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::count(
        argv[1..].iter().filter(|key| db.exists(key)).count(),
    ))
}

fn touch(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::count(argv[1..].iter().filter(|key| db.touch(key)).count()))
}

fn type_(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::Simple(db.type_name(argv[1]).unwrap_or("none")))
}

/// The options `NX`, `XX`, `GT` and `LT` of `EXPIRE` and similar commands.
#[derive(Default)]
struct Condition {
    nx: bool,
    xx: bool,
    gt: bool,
    lt: bool,
}

impl Condition {
    fn parse(args: &[&[u8]]) -> Result<Condition, Status> {
        let mut condition = Condition::default();
        for arg in args {
            match arg {
                _ if is_option(arg, "NX") => condition.nx = true,
                _ if is_option(arg, "XX") => condition.xx = true,
                _ if is_option(arg, "GT") => condition.gt = true,
                _ if is_option(arg, "LT") => condition.lt = true,
                _ => {
                    let arg = args::quoted(arg);
                    return Err(Status::Owned(format!("ERR Unsupported option {arg}")));
                }
            }
        }
        if condition.nx && (condition.xx || condition.gt || condition.lt) {
            let text = "ERR NX and XX, GT or LT options at the same time are not compatible";
            return Err(Status::Text(text));
        }
        if condition.gt && condition.lt {
            return Err(Status::Text(
                "ERR GT and LT options at the same time are not compatible",
            ));
        }
        Ok(condition)
    }

    /// Whether the expiry may change from `current` to `new`. A key without an expiry counts as one that
    /// expires later than all others.
    fn allows(&self, current: Option<i64>, new: i64) -> bool {
        !(self.nx && current.is_some()
            || self.xx && current.is_none()
            || self.gt && current.is_none_or(|current| new <= current)
            || self.lt && current.is_some_and(|current| new >= current))
    }
}

/// Sets the expiry, or deletes the key if `at` has passed. Returns false if there is no key or the condition
/// is not met.
fn op_expire(db: &mut Db<'_>, key: &[u8], at: i64, condition: &Condition) -> bool {
    let current = match db.expire_at(key) {
        None => return false,
        Some(Expiry::At(current)) => Some(current),
        Some(_) => None,
    };
    if !condition.allows(current, at) {
        return false;
    }
    if at <= db.now_ms() {
        db.delete(key);
    } else {
        db.set_expiry(key, Expiry::At(at));
        db.notify(Class::Generic, "expire", key);
    }
    true
}

fn expire(db: &mut Db<'_>, argv: Args<'_>, unit: Unit, command: &'static str) -> CommandResult {
    let condition = Condition::parse(&argv[3..])?;
    let at = expiry::absolute(int(argv[2])?, unit, db, command)?;
    Ok(Reply::flag(op_expire(db, argv[1], at, &condition)))
}

/// The reply of `TTL` and similar commands: -2 without a key, -1 without an expiry, else the result of `of`.
/// `of` receives the expiry and the present time.
fn expiry_number(db: &Db<'_>, key: &[u8], of: impl FnOnce(i64, i64) -> i64) -> i64 {
    match db.expire_at(key) {
        None => -2,
        Some(Expiry::At(at)) => of(at, db.reading_ms()),
        Some(_) => -1,
    }
}

/// The reply of `PTTL`: milliseconds until the key expires.
pub fn remaining_ms(at: i64, now_ms: i64) -> i64 {
    at.saturating_sub(now_ms).max(0)
}

/// Rounds to the nearest second.
fn seconds(ms: i64) -> i64 {
    ms.saturating_add(500) / 1000
}

fn ttl(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let number = expiry_number(db, argv[1], |at, now_ms| seconds(remaining_ms(at, now_ms)));
    Ok(Reply::Int(number))
}

fn pttl(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::Int(expiry_number(db, argv[1], remaining_ms)))
}

fn expiretime(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let offset = db.wall_offset();
    let number = expiry_number(db, argv[1], |at, _| seconds(offset.to_wall(at)));
    Ok(Reply::Int(number))
}

fn pexpiretime(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let offset = db.wall_offset();
    Ok(Reply::Int(expiry_number(db, argv[1], |at, _| offset.to_wall(at))))
}

fn persist(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let expires = matches!(db.expire_at(argv[1]), Some(Expiry::At(_)));
    if expires {
        db.set_expiry(argv[1], Expiry::Never);
        db.notify(Class::Generic, "persist", argv[1]);
    }
    Ok(Reply::flag(expires))
}

fn rename(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if !db.exists(argv[1]) {
        return Err(Status::NoSuchKey);
    }
    db.rename(argv[1], argv[2]);
    Ok(Reply::OK)
}

fn renamenx(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if !db.exists(argv[1]) {
        return Err(Status::NoSuchKey);
    }
    let free = !db.exists(argv[2]);
    if free {
        db.rename(argv[1], argv[2]);
    }
    Ok(Reply::flag(free))
}

fn copy(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (mut replace, mut target) = (false, db.database());
    let mut rest = argv[3..].iter();
    while let Some(arg) = rest.next() {
        if is_option(arg, "REPLACE") {
            replace = true;
        } else if is_option(arg, "DB") {
            target = parse_database(rest.next().ok_or(Status::Syntax)?)?;
        } else {
            return Err(Status::Syntax);
        }
    }
    if argv[1] == argv[2] && target == db.database() {
        return Err(SAME_OBJECT);
    }
    if !db.exists(argv[1]) || (db.in_database(target, |db| db.exists(argv[2])) && !replace) {
        return Ok(Reply::Int(0));
    }
    db.charge_copy(argv[1], true)?;
    if target != db.database() {
        // A script measures only the names in its selected database.
        db.record_growth(argv[2].len());
    }
    db.copy(argv[1], target, argv[2]);
    db.in_database(target, |db| db.notify(Class::Generic, "copy_to", argv[2]));
    Ok(Reply::Int(1))
}

fn type_of(view: EntryView<'_>) -> &'static str {
    match view {
        EntryView::Str(_) => "string",
        EntryView::Value(value) => value.type_name(),
    }
}

fn scan(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let cursor = scan::cursor(argv[1])?;
    let mut type_name = None;
    let mut rest: SmallVec<&[u8], 4> = SmallVec::new();
    for option in argv[2..].chunks(2) {
        match option {
            [arg, name] if is_option(arg, "TYPE") => type_name = Some(*name),
            others => rest.extend_from_slice_copy(others),
        }
    }
    let options = ScanOptions::parse(&rest)?;
    let mut filter = options.filter(db);
    let mut found = Vec::new();
    let next = db.scan(cursor, options.count, |key, view| {
        let fits = type_name.is_none_or(|name| name.eq_ignore_ascii_case(type_of(view).as_bytes()));
        if filter.wants(key) && fits {
            found.push(Reply::bulk(key));
        }
    });
    filter.finish(db)?;
    scan::reply(next, found)
}

fn keys(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let mut found = Vec::new();
    let mut filter = Filter::new(db, Some(argv[1]));
    db.scan(0, usize::MAX, |key, _| {
        if filter.wants(key) {
            found.push(Reply::bulk(key));
        }
    });
    filter.finish(db)?;
    Ok(Reply::Array(found))
}

fn randomkey(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    Ok(db.random_key().map_or(Reply::Null, Reply::Bulk))
}

#[cfg(test)]
#[path = "tests/key.rs"]
mod tests;
