//! Commands for ranges of a sorted set, by rank, score or member.

use super::{member_reply, pair_reply};
use crate::command::{Args, CommandResult, args, index_range};
use crate::keyspace::{Class, Db};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::zset::{Bounds, LexBound, ScoreBound};
use crate::value::{Value, ZSetValue};
use std::ops::Range;

const NOT_A_SCORE: Status = Status::Text("ERR min or max is not a float");
const NOT_A_LEX_BOUND: Status = Status::Text("ERR min or max not valid string range item");
const LIMIT_BY_RANK: Status =
    Status::Text("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
const SCORES_BY_LEX: Status =
    Status::Text("ERR syntax error, WITHSCORES not supported in combination with BYLEX");

/// The meaning of the two ends of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Lex,
}

/// A parsed range.
#[derive(Clone, Copy, Debug)]
enum Selection<'a> {
    Ranks(i64, i64),
    Within(Bounds<'a>),
}

/// The arguments of `ZRANGE` and similar commands.
#[derive(Debug)]
struct Query<'a> {
    wanted: Selection<'a>,
    reverse: bool,
    with_scores: bool,
    /// Offset and count of `LIMIT`. A negative offset selects nothing, a negative count selects everything.
    limit: (i64, i64),
}

/// Parses a score. A `(` before it excludes the score itself.
fn score_bound(arg: &[u8]) -> Result<ScoreBound, Status> {
    let (open, number) = match arg {
        [b'(', number @ ..] => (true, number),
        number => (false, number),
    };
    match args::any_float(args::lenient(number)) {
        Some(score) if !score.is_nan() => Ok(ScoreBound { score, open }),
        _ => Err(NOT_A_SCORE),
    }
}

/// Parses `-`, `+`, or a member after `[` or `(`.
fn lex_bound(arg: &[u8]) -> Result<LexBound<'_>, Status> {
    match arg {
        [b'-'] => Ok(LexBound::Min),
        [b'+'] => Ok(LexBound::Max),
        [b'[', member @ ..] => Ok(LexBound::Closed(member)),
        [b'(', member @ ..] => Ok(LexBound::Open(member)),
        _ => Err(NOT_A_LEX_BOUND),
    }
}

fn parse_wanted<'a>(by: By, min: &'a [u8], max: &'a [u8]) -> Result<Selection<'a>, Status> {
    Ok(match by {
        By::Rank => {
            let (start, stop) = index_range::ends(min, max)?;
            Selection::Ranks(start, stop)
        }
        By::Score => Selection::Within(Bounds::Score(score_bound(min)?, score_bound(max)?)),
        By::Lex => Selection::Within(Bounds::Lex(lex_bound(min)?, lex_bound(max)?)),
    })
}

/// The options after the range. Values that the command implies are already set, and their options are
/// refused.
struct Options {
    by: Option<By>,
    reverse: Option<bool>,
    with_scores: bool,
    limit: Option<(i64, i64)>,
}

impl Options {
    fn parse(mut self, mut rest: &[&[u8]], scores_allowed: bool) -> Result<Options, Status> {
        while let [arg, tail @ ..] = rest {
            rest = tail;
            match *arg {
                arg if scores_allowed && args::is_option(arg, "WITHSCORES") => self.with_scores = true,
                arg if args::is_option(arg, "LIMIT") => {
                    let [offset, count, tail @ ..] = rest else {
                        return Err(Status::Syntax);
                    };
                    self.limit = Some(index_range::ends(offset, count)?);
                    rest = tail;
                }
                arg if self.reverse.is_none() && args::is_option(arg, "REV") => self.reverse = Some(true),
                arg if self.by.is_none() && args::is_option(arg, "BYSCORE") => self.by = Some(By::Score),
                arg if self.by.is_none() && args::is_option(arg, "BYLEX") => self.by = Some(By::Lex),
                _ => return Err(Status::Syntax),
            }
        }
        Ok(self)
    }
}

/// Parses the two ends of the range and the options.
fn parse<'a>(
    args: &[&'a [u8]],
    by: Option<By>,
    reverse: Option<bool>,
    scores_allowed: bool,
) -> Result<Query<'a>, Status> {
    let options = Options {
        by,
        reverse,
        with_scores: false,
        limit: None,
    };
    let options = options.parse(&args[2..], scores_allowed)?;
    let by = options.by.unwrap_or(By::Rank);
    let reverse = options.reverse.unwrap_or(false);
    let limit = options.limit.unwrap_or((0, -1));
    if by == By::Rank && limit.1 != -1 {
        return Err(LIMIT_BY_RANK);
    }
    if by == By::Lex && options.with_scores {
        return Err(SCORES_BY_LEX);
    }
    let (min, max) = if reverse && by != By::Rank {
        (args[1], args[0])
    } else {
        (args[0], args[1])
    };
    Ok(Query {
        wanted: parse_wanted(by, min, max)?,
        reverse,
        with_scores: options.with_scores,
        limit: if by == By::Rank { (0, -1) } else { limit },
    })
}

impl Query<'_> {
    /// The ranks of the selected members, where 0 is the lowest score.
    fn ranks(&self, zset: &ZSetValue) -> Range<usize> {
        let found = match self.wanted {
            Selection::Within(bounds) => zset.ranks(&bounds),
            Selection::Ranks(start, stop) => {
                let ranks = index_range::indexes((start, stop), zset.len());
                if self.reverse {
                    zset.len() - ranks.end..zset.len() - ranks.start
                } else {
                    ranks
                }
            }
        };
        let (offset, count) = self.limit;
        let offset = usize::try_from(offset).unwrap_or(usize::MAX).min(found.len());
        let count = usize::try_from(count)
            .unwrap_or(usize::MAX)
            .min(found.len() - offset);
        if self.reverse {
            let end = found.end - offset;
            end - count..end
        } else {
            let start = found.start + offset;
            start..start + count
        }
    }

    fn reply(&self, zset: &ZSetValue) -> Reply {
        let found = zset.range(self.ranks(zset));
        match (self.with_scores, self.reverse) {
            (true, false) => Reply::Pairs(found.map(pair_reply).collect()),
            (true, true) => Reply::Pairs(found.rev().map(pair_reply).collect()),
            (false, false) => Reply::Array(found.map(|(member, _)| member_reply(member)).collect()),
            (false, true) => Reply::Array(found.rev().map(|(member, _)| member_reply(member)).collect()),
        }
    }
}

fn range_reply(db: &mut Db<'_>, argv: Args<'_>, by: Option<By>, reverse: Option<bool>) -> CommandResult {
    let query = parse(&argv[2..], by, reverse, true)?;
    let zset = db.get::<ZSetValue>(argv[1])?;
    Ok(zset.map_or(Reply::Array(Vec::new()), |zset| query.reply(zset)))
}

pub(super) fn zrange(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, None, None)
}

pub(super) fn zrevrange(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, Some(By::Rank), Some(true))
}

pub(super) fn zrangebyscore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, Some(By::Score), Some(false))
}

pub(super) fn zrevrangebyscore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, Some(By::Score), Some(true))
}

pub(super) fn zrangebylex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, Some(By::Lex), Some(false))
}

pub(super) fn zrevrangebylex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    range_reply(db, argv, Some(By::Lex), Some(true))
}

pub(super) fn zrangestore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let query = parse(&argv[3..], None, None, false)?;
    let mut stored: ZSetValue = db.create();
    if let Some(zset) = db.get::<ZSetValue>(argv[2])? {
        for (member, score) in zset.range(query.ranks(zset)) {
            db.charge_insertion(member.byte_len(), stored.len(), true)?;
            stored.insert(score, &member.to_cow());
        }
    }
    let count = stored.len();
    db.store(Class::ZSet, "zrangestore", argv[1], Value::ZSet(stored));
    Ok(Reply::count(count))
}

fn count(db: &mut Db<'_>, argv: Args<'_>, by: By) -> CommandResult {
    let Selection::Within(bounds) = parse_wanted(by, argv[2], argv[3])? else {
        return Err(Status::Syntax);
    };
    let zset = db.get::<ZSetValue>(argv[1])?;
    Ok(Reply::count(zset.map_or(0, |zset| zset.count(&bounds))))
}

pub(super) fn zcount(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    count(db, argv, By::Score)
}

pub(super) fn zlexcount(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    count(db, argv, By::Lex)
}

fn remove(db: &mut Db<'_>, argv: Args<'_>, by: By) -> CommandResult {
    let wanted = parse_wanted(by, argv[2], argv[3])?;
    let removed = db.edit(argv[1], |zset: &mut ZSetValue| {
        let ranks = match wanted {
            Selection::Within(bounds) => zset.ranks(&bounds),
            Selection::Ranks(start, stop) => index_range::indexes((start, stop), zset.len()),
        };
        (ranks.start, zset.remove_range(ranks))
    })?;
    let (first, removed) = removed.unwrap_or_default();
    if removed > 0 && db.backlog().is_active() {
        let [first, last] = [first, first + removed - 1].map(|rank| rank.to_string());
        db.propagate(&[b"ZREMRANGEBYRANK", argv[1], first.as_bytes(), last.as_bytes()]);
    }
    let event = match by {
        By::Rank => "zremrangebyrank",
        By::Score => "zremrangebyscore",
        By::Lex => "zremrangebylex",
    };
    db.notify_removal(Class::ZSet, event, argv[1], removed);
    Ok(Reply::count(removed))
}

pub(super) fn zremrangebyrank(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    remove(db, argv, By::Rank)
}

pub(super) fn zremrangebyscore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    remove(db, argv, By::Score)
}

pub(super) fn zremrangebylex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    remove(db, argv, By::Lex)
}
