//! Sorted set commands: members and scores here, ranges in [`range`].
//!
//! Scores are [`Reply::Double`]. Members with scores are [`Reply::Pairs`], which is a flat array in RESP2 and
//! an array of pairs in RESP3. `ZPOPMIN` without a count returns a flat array in both. `ZSCAN` returns scores
//! as strings in both, as Redis does.

mod combine;
mod range;
#[cfg(test)]
mod tests;

use crate::command::numkeys::Pop;
use crate::command::row::*;
use crate::command::{Args, CommandResult, args, index_range, sample, scan};
use crate::keyspace::{Class, Db};
use crate::number::{format_17_digits, format_double};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::{Element, ZSetValue};
use combine::Operation::{Diff, Inter, Union};
use combine::{reply, store};
use smallvec::SmallVec;

const NUMKEYS: Keys = Keys::Counted { at: 1 };
const POP_EVENTS: [&str; 2] = ["zpopmin", "zpopmax"];

/// The destination, and the counted keys.
const STORE_KEYS: Keys = Keys::Found(combine::keys_after_destination);

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("zadd", -4, ONE, Plain, &[Fast, Inline], zadd)
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::scores::<2>)).pushes(Push::Arguments { step: 2 }),
    grow("zincrby", 4, ONE, Plain, &[Fast, Inline], zincrby)
        .uses(&[RW_ACCESS_UPDATE]).propagates(Effect(propagate::scores::<2>)).pushes(Push::One { key: 1 }),
    write("zrem", -3, ONE, Plain, &[Fast, Inline], zrem)
        .uses(&[RW_DELETE]).propagates(Verbatim),
    read("zscore", 3, ONE, Plain, &[Fast], zscore),
    read("zmscore", -3, ONE, Plain, &[Fast], zmscore),
    read("zcard", 2, ONE, Plain, &[Fast], zcard).uses(&[RO]),
    read("zrank", -3, ONE, Plain, &[Fast], |db, argv| rank(db, argv, "zrank", false)),
    read("zrevrank", -3, ONE, Plain, &[Fast], |db, argv| rank(db, argv, "zrevrank", true)),
    write("zpopmin", -2, ONE, Plain, &[Fast], |db, argv| pop(db, argv, false))
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim),
    write("zpopmax", -2, ONE, Plain, &[Fast], |db, argv| pop(db, argv, true))
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim),
    write("zmpop", -4, NUMKEYS, Plain, &[], zmpop)
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim),
    read("zrandmember", -2, ONE, Reports, &[], zrandmember).tips(&[RandomOutput]),
    read("zscan", -3, ONE, Reports, &[], zscan).tips(&[RandomOutput]),
    read("zcount", 4, ONE, Plain, &[Fast], range::zcount),
    read("zlexcount", 4, ONE, Plain, &[Fast], range::zlexcount),
    read("zrange", -4, ONE, Plain, &[ReturnsRange], range::zrange),
    read("zrangebyscore", -4, ONE, Plain, &[], range::zrangebyscore),
    read("zrevrange", -4, ONE, Plain, &[ReturnsRange], range::zrevrange),
    read("zrevrangebyscore", -4, ONE, Plain, &[], range::zrevrangebyscore),
    read("zrangebylex", -4, ONE, Plain, &[], range::zrangebylex),
    read("zrevrangebylex", -4, ONE, Plain, &[], range::zrevrangebylex),
    grow("zrangestore", -5, TWO, Builds, &[], range::zrangestore)
        .uses(&[OW_UPDATE, RO_ACCESS]).propagates(WholeValue).pushes(Push::Many { key: 1 }),
    read("zunion", -3, NUMKEYS, Reports, &[], |db, argv| reply(db, argv, Union)),
    read("zinter", -3, NUMKEYS, Reports, &[], |db, argv| reply(db, argv, Inter)),
    read("zdiff", -3, NUMKEYS, Reports, &[], |db, argv| reply(db, argv, Diff)),
    read("zintercard", -3, NUMKEYS, Reports, &[], combine::zintercard),
    grow("zunionstore", -4, STORE_KEYS, Builds, &[], |db, argv| store(db, argv, Union))
        .uses(&[OW_UPDATE.found(At(1)), RO_ACCESS.found(CountedAt(2))]).propagates(WholeValue)
        .pushes(Push::Many { key: 1 }),
    grow("zinterstore", -4, STORE_KEYS, Builds, &[], |db, argv| store(db, argv, Inter))
        .uses(&[OW_UPDATE.found(At(1)), RO_ACCESS.found(CountedAt(2))]).propagates(WholeValue)
        .pushes(Push::Many { key: 1 }),
    grow("zdiffstore", -4, STORE_KEYS, Builds, &[], |db, argv| store(db, argv, Diff))
        .uses(&[OW_UPDATE.found(At(1)), RO_ACCESS.found(CountedAt(2))]).propagates(Verbatim)
        .pushes(Push::Many { key: 1 }),
    write("zremrangebyrank", 4, ONE, Plain, &[], range::zremrangebyrank)
        .uses(&[RW_DELETE]).propagates(ByHandler),
    write("zremrangebyscore", 4, ONE, Plain, &[], range::zremrangebyscore)
        .uses(&[RW_DELETE]).propagates(ByHandler),
    write("zremrangebylex", 4, ONE, Plain, &[], range::zremrangebylex)
        .uses(&[RW_DELETE]).propagates(ByHandler),
];

const NOT_A_NUMBER: Status = Status::Text("ERR resulting score is not a number (NaN)");

fn member_reply(member: Element<'_>) -> Reply {
    Reply::Bulk(member.to_vec())
}

fn pair_reply((member, score): (Element<'_>, f64)) -> (Reply, Reply) {
    (member_reply(member), Reply::Double(score))
}

/// The options `NX`, `XX`, `GT` and `LT` of `ZADD`.
#[derive(Clone, Copy, Debug, Default)]
struct Conditions {
    only_new: bool,
    only_old: bool,
    greater: bool,
    less: bool,
}

impl Conditions {
    /// Returns the new score, or `None` if the member stays unchanged.
    fn decide(self, old: Option<f64>, increment: bool, given: f64) -> Result<Option<f64>, Status> {
        let Some(old) = old else {
            return Ok((!self.only_old).then_some(given));
        };
        if self.only_new {
            return Ok(None);
        }
        let new = if increment { old + given } else { given };
        if new.is_nan() {
            return Err(NOT_A_NUMBER);
        }
        let kept = (self.greater && new <= old) || (self.less && new >= old);
        Ok((!kept).then_some(new))
    }
}

/// The options of `ZADD`.
#[derive(Debug, Default)]
struct AddOptions {
    conditions: Conditions,
    /// `CH`: the reply also counts changed scores.
    changed: bool,
    increment: bool,
}

/// Parses the options. Returns them and the arguments after them.
fn parse_add<'w, 'a>(args: &'w [&'a [u8]]) -> Result<(AddOptions, &'w [&'a [u8]]), Status> {
    let mut options = AddOptions::default();
    let conditions = &mut options.conditions;
    let mut rest = args;
    while let [arg, tail @ ..] = rest {
        match *arg {
            arg if args::is_option(arg, "NX") => conditions.only_new = true,
            arg if args::is_option(arg, "XX") => conditions.only_old = true,
            arg if args::is_option(arg, "GT") => conditions.greater = true,
            arg if args::is_option(arg, "LT") => conditions.less = true,
            arg if args::is_option(arg, "CH") => options.changed = true,
            arg if args::is_option(arg, "INCR") => options.increment = true,
            _ => break,
        }
        rest = tail;
    }
    let Conditions {
        only_new,
        only_old,
        greater,
        less,
    } = options.conditions;
    if rest.is_empty() || !rest.len().is_multiple_of(2) {
        return Err(Status::Syntax);
    }
    if only_new && only_old {
        return Err(Status::Text(
            "ERR XX and NX options at the same time are not compatible",
        ));
    }
    if (greater && less) || (only_new && (greater || less)) {
        return Err(Status::Text(
            "ERR GT, LT, and/or NX options at the same time are not compatible",
        ));
    }
    if options.increment && rest.len() > 2 {
        return Err(Status::Text(
            "ERR INCR option supports a single increment-element pair",
        ));
    }
    Ok((options, rest))
}

/// Most requests have one pair and need no allocation.
type Pairs<'a> = SmallVec<(f64, &'a [u8]), 2>;

fn parse_pairs<'a>(args: &[&'a [u8]]) -> Result<Pairs<'a>, Status> {
    let pair = |&[score, member]: &[&'a [u8]; 2]| Ok((args::float(score)?, member));
    args.as_chunks().0.iter().map(pair).collect()
}

fn zadd(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (options, rest) = parse_add(&argv[2..])?;
    if options.increment {
        let score = op_increment(db, argv[1], args::float(rest[0])?, rest[1], options.conditions)?;
        return Ok(score.map_or(Reply::Null, Reply::Double));
    }
    let pairs = parse_pairs(rest)?;
    let (added, changed) = op_add(db, argv[1], &pairs, options.conditions)?;
    Ok(Reply::count(if options.changed {
        added + changed
    } else {
        added
    }))
}

/// Adds members. Returns the number of new members and the number of changed scores.
fn op_add(
    db: &mut Db<'_>,
    key: &[u8],
    pairs: &[(f64, &[u8])],
    conditions: Conditions,
) -> Result<(usize, usize), Status> {
    let counts = db.upsert(key, |zset: &mut ZSetValue| {
        zset.prepare(pairs.len());
        let (mut added, mut changed) = (0, 0);
        for &(score, member) in pairs {
            zset.update(member, |old| {
                // `decide` fails only for increments.
                let new = conditions.decide(old, false, score).ok().flatten()?;
                match old {
                    None => added += 1,
                    Some(old) => changed += usize::from(old != new),
                }
                Some(new)
            });
        }
        (added, changed)
    })?;
    if counts != (0, 0) {
        db.notify(Class::ZSet, "zadd", key);
    }
    Ok(counts)
}

/// Adds `by` to a score. Returns the new score, or `None` if the conditions are not met.
fn op_increment(
    db: &mut Db<'_>,
    key: &[u8],
    by: f64,
    member: &[u8],
    conditions: Conditions,
) -> Result<Option<f64>, Status> {
    let mut before = None;
    let score = db.upsert(key, |zset: &mut ZSetValue| {
        let mut decided = Ok(None);
        zset.update(member, |old| {
            before = old;
            decided = conditions.decide(old, true, by);
            decided.as_ref().ok().copied().flatten()
        });
        decided
    })??;
    if score.is_some() && score != before {
        db.notify(Class::ZSet, "zincr", key);
    }
    Ok(score)
}

/// Adds `by` to the score of a member, which starts at 0. Returns the new score.
///
/// # Errors
/// [`Status::WrongType`], and an error if the new score is not a number.
pub fn increment(db: &mut Db<'_>, key: &[u8], by: f64, member: &[u8]) -> Result<f64, Status> {
    let score = op_increment(db, key, by, member, Conditions::default())?;
    Ok(score.unwrap_or(by))
}

fn zincrby(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    increment(db, argv[1], args::float(argv[2])?, argv[3]).map(Reply::Double)
}

fn zrem(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let removed = db.edit(argv[1], |zset: &mut ZSetValue| {
        argv[2..]
            .iter()
            .filter(|member| zset.remove(member).is_some())
            .count()
    })?;
    db.notify_removal(Class::ZSet, "zrem", argv[1], removed.unwrap_or(0));
    Ok(Reply::count(removed.unwrap_or(0)))
}

fn zscore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let score = db.get::<ZSetValue>(argv[1])?.and_then(|zset| zset.score(argv[2]));
    Ok(score.map_or(Reply::Null, Reply::Double))
}

fn zmscore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let zset = db.get::<ZSetValue>(argv[1])?;
    let score = |member: &&[u8]| zset.and_then(|zset| zset.score(member));
    let replies = argv[2..]
        .iter()
        .map(|member| score(member).map_or(Reply::Null, Reply::Double));
    Ok(Reply::Array(replies.collect()))
}

fn zcard(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let zset = db.get::<ZSetValue>(argv[1])?;
    Ok(Reply::count(zset.map_or(0, ZSetValue::len)))
}

fn rank(db: &mut Db<'_>, argv: Args<'_>, name: &str, reverse: bool) -> CommandResult {
    let with_score = match argv[3..] {
        [] => false,
        [arg] if args::is_option(arg, "WITHSCORE") => true,
        [_] => return Err(Status::Syntax),
        _ => return Err(Status::Arity(name.into())),
    };
    let absent = if with_score { Reply::NullArray } else { Reply::Null };
    let Some(zset) = db.get::<ZSetValue>(argv[1])? else {
        return Ok(absent);
    };
    let Some(rank) = zset.rank(argv[2]) else {
        return Ok(absent);
    };
    let rank = if reverse { zset.len() - 1 - rank } else { rank };
    Ok(match zset.score(argv[2]) {
        Some(score) if with_score => Reply::Array(vec![Reply::count(rank), Reply::Double(score)]),
        _ => Reply::count(rank),
    })
}

fn pop(db: &mut Db<'_>, argv: Args<'_>, from_end: bool) -> CommandResult {
    let count = match argv[2..] {
        [] => None,
        [count] => Some(index_range::count(count)?),
        _ => return Err(Status::Syntax),
    };
    let taken = db.edit(argv[1], |zset: &mut ZSetValue| {
        op_pop(zset, count.unwrap_or(1), from_end)
    })?;
    let taken = taken.unwrap_or_default();
    db.notify_removal(
        Class::ZSet,
        POP_EVENTS[usize::from(from_end)],
        argv[1],
        taken.len(),
    );
    Ok(match count {
        Some(_) => Reply::Pairs(taken),
        None => Reply::Array(
            taken
                .into_iter()
                .flat_map(|(member, score)| [member, score])
                .collect(),
        ),
    })
}

fn op_pop(zset: &mut ZSetValue, count: usize, from_end: bool) -> Vec<(Reply, Reply)> {
    let len = zset.len();
    let count = count.min(len);
    let ranks = if from_end { len - count..len } else { 0..count };
    let found = zset.range(ranks.clone());
    let taken = if from_end {
        found.rev().map(pair_reply).collect()
    } else {
        found.map(pair_reply).collect()
    };
    zset.remove_range(ranks);
    taken
}

/// The names of the two ends in `ZMPOP`.
pub(in crate::command) const ENDS: [&str; 2] = ["MIN", "MAX"];

fn zmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    op_pop_any(db, &Pop::parse(&argv[1..], ENDS)?)
}

/// Pops from the first sorted set that exists. As in Redis, the types of the keys after it are not checked.
pub(in crate::command) fn op_pop_any(db: &mut Db<'_>, pop: &Pop<'_, '_>) -> CommandResult {
    for key in pop.keys {
        let taken = db.edit(key, |zset: &mut ZSetValue| {
            op_pop(zset, pop.count, pop.from_second)
        })?;
        if let Some(taken) = taken {
            db.notify_removal(
                Class::ZSet,
                POP_EVENTS[usize::from(pop.from_second)],
                key,
                taken.len(),
            );
            // Here pairs are nested in both protocols.
            let pairs = taken
                .into_iter()
                .map(|(member, score)| Reply::Array(vec![member, score]));
            return Ok(Reply::Array(vec![
                Reply::bulk(key),
                Reply::Array(pairs.collect()),
            ]));
        }
    }
    Ok(Reply::NullArray)
}

fn zrandmember(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (count, with_scores) = sample::count_and_option(&argv[2..], "WITHSCORES")?;
    let len = db.get::<ZSetValue>(argv[1])?.map_or(0, ZSetValue::len);
    let positions = sample::choose(db, len, count.unwrap_or(1))?;
    let zset = db.get::<ZSetValue>(argv[1])?;
    let packed = zset
        .filter(|zset| zset.as_pack().is_some())
        .map(|zset| (zset.len(), zset.iter()));
    let mut chosen = sample::elements(
        db,
        positions,
        packed,
        |rank| zset?.nth(rank),
        |(member, _)| member.byte_len(),
    )?;
    Ok(match count {
        None => chosen
            .next()
            .map_or(Reply::Null, |(member, _)| member_reply(member)),
        Some(_) if with_scores => Reply::Pairs(chosen.map(pair_reply).collect()),
        Some(_) => Reply::Array(chosen.map(|(member, _)| member_reply(member)).collect()),
    })
}

fn zscan(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let cursor = scan::cursor(argv[2])?;
    let Some(zset) = db.get::<ZSetValue>(argv[1])? else {
        return scan::reply(0, Vec::new());
    };
    let options = scan::ScanOptions::parse(&argv[3..])?;
    let mut filter = options.filter_of_collection(db, zset.len());
    let mut found = Vec::new();
    // Redis prints the scores of a large sorted set in another way here than in all other replies.
    let format = if zset.as_pack().is_some() {
        format_double
    } else {
        format_17_digits
    };
    let next = zset.scan(cursor, options.count, &mut |member, score| {
        if filter.wants(&member.to_cow()) {
            found.push(member_reply(member));
            found.push(Reply::Bulk(format(score).into_bytes()));
        }
    });
    filter.finish(db)?;
    scan::reply(next, found)
}
