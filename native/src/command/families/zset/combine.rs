//! Unions, intersections and differences of sorted sets. Inputs may also be sets: all their members have the
//! score 1.
//!
//! As in Redis, unions and intersections start with the smallest input, because sums of doubles depend on the
//! order.

use super::{member_reply, pair_reply};
use crate::command::numkeys::{self, ArgSlice, Miscount};
use crate::command::{Args, CommandResult, FoundKeys, args, difference};
use crate::keyspace::{Class, Db, EntryView};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::index_map::{Entry as _, IndexMap, Keyed};
use crate::value::zset::ZSetBuilder;
use crate::value::{Element, SetValue, Value, ZSetValue};
use std::fmt::NumBuffer;

/// How to combine the inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Union,
    Inter,
    Diff,
}

/// The option `AGGREGATE`: how to combine the scores of a member.
#[derive(Clone, Copy, Debug)]
enum Aggregate {
    Sum,
    Min,
    Max,
    /// The sum of the weights of the inputs that have the member.
    Count,
}

impl Aggregate {
    fn parse(arg: &[u8]) -> Result<Aggregate, Status> {
        match arg {
            _ if args::is_option(arg, "SUM") => Ok(Aggregate::Sum),
            _ if args::is_option(arg, "MIN") => Ok(Aggregate::Min),
            _ if args::is_option(arg, "MAX") => Ok(Aggregate::Max),
            _ if args::is_option(arg, "COUNT") => Ok(Aggregate::Count),
            _ => Err(Status::Syntax),
        }
    }

    /// The contribution of one input to the score of a member.
    fn weigh(self, score: f64, weight: f64) -> f64 {
        match self {
            Aggregate::Count => weight,
            _ => score * weight,
        }
    }

    /// `score` and the result are never NaN: opposite infinities add up to 0. `other` may be NaN if a weight
    /// is 0.
    fn join(self, score: f64, other: f64) -> f64 {
        match self {
            Aggregate::Sum | Aggregate::Count => number_or_zero(score + other),
            // `f64::min` may return either of 0 and -0, depending on the processor.
            Aggregate::Min if other < score => other,
            Aggregate::Max if other > score => other,
            Aggregate::Min | Aggregate::Max => score,
        }
    }
}

fn number_or_zero(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

/// An input.
#[derive(Clone, Copy, Debug)]
enum Source<'d> {
    Missing,
    Set(&'d SetValue),
    ZSet(&'d ZSetValue),
}

impl<'d> Source<'d> {
    fn find(db: &'d Db<'_>, key: &[u8]) -> Result<Source<'d>, Status> {
        match db.view(key) {
            None => Ok(Source::Missing),
            Some(EntryView::Value(Value::Set(set))) => Ok(Source::Set(set)),
            Some(EntryView::Value(Value::ZSet(zset))) => Ok(Source::ZSet(zset)),
            Some(_) => Err(Status::WrongType),
        }
    }

    fn len(self) -> usize {
        match self {
            Source::Missing => 0,
            Source::Set(set) => set.len(),
            Source::ZSet(zset) => zset.len(),
        }
    }

    /// Whether both inputs are the same existing key.
    fn is_same(self, other: Source<'_>) -> bool {
        match (self, other) {
            (Source::Set(a), Source::Set(b)) => std::ptr::eq(a, b),
            (Source::ZSet(a), Source::ZSet(b)) => std::ptr::eq(a, b),
            _ => false,
        }
    }

    fn score(self, member: &[u8]) -> Option<f64> {
        match self {
            Source::Missing => None,
            Source::Set(set) => set.contains(member).then_some(1.0),
            Source::ZSet(zset) => zset.score(member),
        }
    }

    fn iter(self) -> Box<dyn Iterator<Item = (Element<'d>, f64)> + 'd> {
        match self {
            Source::Missing => Box::new(std::iter::empty()),
            Source::Set(set) => Box::new(set.iter().map(|member| (member, 1.0))),
            Source::ZSet(zset) => Box::new(zset.iter()),
        }
    }
}

/// The inputs with their weights.
struct Inputs<'d, 'k> {
    db: &'d Db<'k>,
    sources: Vec<(Source<'d>, f64)>,
    aggregate: Aggregate,
    /// Whether the command stores the result, which then needs room below the memory limit.
    stores: bool,
}

impl Inputs<'_, '_> {
    /// Looks a member up in an input, and counts the work.
    fn score(&self, source: Source<'_>, member: &[u8]) -> Result<Option<f64>, Status> {
        self.db.charge_lookup(member.len())?;
        Ok(source.score(member))
    }

    /// Returns an empty result. That of a reply is never packed, because a listpack would turn the score -0 into 0.
    fn builder(&self) -> ZSetBuilder {
        if self.stores {
            ZSetBuilder::new(self.db.limits())
        } else {
            ZSetBuilder::tree(self.db.limits())
        }
    }

    fn insert(&self, result: &mut ZSetBuilder, score: f64, member: &[u8]) -> Result<(), Status> {
        self.db
            .charge_insertion(member.len(), result.len(), self.stores)?;
        result.add(score, member);
        Ok(())
    }

    /// Calls `visit` with the members that are in all inputs, until it returns false.
    fn intersect(&self, mut visit: impl FnMut(&[u8], f64) -> Result<bool, Status>) -> Result<(), Status> {
        let Some(((smallest, weight), others)) = self.sources.split_first() else {
            return Ok(());
        };
        let mut buffer = NumBuffer::new();
        'members: for (member, score) in smallest.iter() {
            self.db.charge(1)?;
            let member = member.as_bytes(&mut buffer);
            let mut joined = number_or_zero(self.aggregate.weigh(score, *weight));
            for (source, weight) in others {
                let found = if source.is_same(*smallest) {
                    self.db.charge(1)?;
                    Some(score)
                } else {
                    self.score(*source, member)?
                };
                let Some(score) = found else {
                    continue 'members;
                };
                joined = self.aggregate.join(joined, self.aggregate.weigh(score, *weight));
            }
            if !visit(member, joined)? {
                break;
            }
        }
        Ok(())
    }

    fn unite(&self) -> Result<ZSetValue, Status> {
        let mut scores: IndexMap<Keyed<f64>> = IndexMap::new();
        let mut buffer = NumBuffer::new();
        for (source, weight) in &self.sources {
            for (member, score) in source.iter() {
                let member = member.as_bytes(&mut buffer);
                let score = number_or_zero(self.aggregate.weigh(score, *weight));
                self.db.charge_lookup(member.len())?;
                match scores.insert_with(member, || Keyed::new(member, score)) {
                    // The member is counted here, so that `scores` does not outgrow the limit either.
                    Ok(_) => self
                        .db
                        .charge_insertion(member.len(), scores.len() - 1, self.stores)?,
                    Err(there) => {
                        scores.edit_at(there, |entry| {
                            entry.payload = self.aggregate.join(entry.payload, score);
                        });
                    }
                }
            }
        }
        let mut result = self.builder();
        for entry in scores.iter() {
            result.add(entry.payload, entry.key());
        }
        Ok(result.finish())
    }

    /// The members of the first input that are in no other input, with their scores.
    fn subtract(&self) -> Result<ZSetValue, Status> {
        let mut result = self.builder();
        let Some(((first, _), others)) = self.sources.split_first() else {
            return Ok(result.finish());
        };
        let mut others: Vec<_> = others.iter().map(|(source, _)| *source).collect();
        if others.iter().any(|other| first.is_same(*other)) {
            return Ok(result.finish());
        }
        let excluded;
        if difference::prefers_one_pass(first.len(), others.iter().map(|source| source.len())) {
            let members = others
                .iter()
                .flat_map(|source| source.iter())
                .map(|(member, _)| member);
            excluded = difference::excluded(self.db, members, |member| first.score(member).is_some())?;
            others = vec![Source::Set(&excluded)];
        }
        // The largest input is the most likely to contain the member.
        others.sort_by_key(|source| std::cmp::Reverse(source.len()));
        let mut buffer = NumBuffer::new();
        'members: for (member, score) in first.iter() {
            let member = member.as_bytes(&mut buffer);
            for source in &others {
                if self.score(*source, member)?.is_some() {
                    continue 'members;
                }
            }
            self.insert(&mut result, score, member)?;
        }
        Ok(result.finish())
    }

    fn combine(&self, operation: Operation) -> Result<ZSetValue, Status> {
        match operation {
            Operation::Union => self.unite(),
            Operation::Diff => self.subtract(),
            Operation::Inter => {
                let mut result = self.builder();
                self.intersect(|member, score| self.insert(&mut result, score, member).map(|()| true))?;
                Ok(result.finish())
            }
        }
    }
}

/// Splits the arguments from `numkeys`, at position `count`, into the keys and the options.
fn split<'w, 'a>(
    args: ArgSlice<'w, 'a>,
    count: usize,
) -> Result<(ArgSlice<'w, 'a>, ArgSlice<'w, 'a>), Status> {
    numkeys::split(&args[count..]).map_err(|miscount| match miscount {
        Miscount::NotInteger => Status::NotInteger,
        Miscount::NotPositive => Status::Owned(format!(
            "ERR at least 1 input key is needed for '{}' command",
            String::from_utf8_lossy(args[0]).to_lowercase()
        )),
        Miscount::TooMany => Status::Syntax,
    })
}

/// The options after the keys.
struct Options {
    weights: Option<Vec<f64>>,
    aggregate: Aggregate,
    with_scores: bool,
}

impl Options {
    fn parse(
        mut rest: Args<'_>,
        keys: usize,
        operation: Operation,
        scores_allowed: bool,
    ) -> Result<Options, Status> {
        let mut options = Options {
            weights: None,
            aggregate: Aggregate::Sum,
            with_scores: false,
        };
        let joins = operation != Operation::Diff;
        while let [arg, tail @ ..] = rest {
            rest = tail;
            if joins && tail.len() >= keys && args::is_option(arg, "WEIGHTS") {
                let (weights, tail) = tail.split_at(keys);
                options.weights = Some(parse_weights(weights)?);
                rest = tail;
            } else if joins && args::is_option(arg, "AGGREGATE") {
                let (aggregate, tail) = tail.split_first().ok_or(Status::Syntax)?;
                options.aggregate = Aggregate::parse(aggregate)?;
                rest = tail;
            } else if scores_allowed && args::is_option(arg, "WITHSCORES") {
                options.with_scores = true;
            } else {
                return Err(Status::Syntax);
            }
        }
        Ok(options)
    }
}

fn parse_weights(argv: Args<'_>) -> Result<Vec<f64>, Status> {
    let weight = |arg: &&[u8]| args::float(arg).map_err(|_| Status::Text("ERR weight value is not a float"));
    argv.iter().map(weight).collect()
}

/// Combines the keys after `numkeys`, which is at position `count`. Returns the result and whether
/// `WITHSCORES` is set.
fn op_combine(
    db: &Db<'_>,
    argv: Args<'_>,
    count: usize,
    operation: Operation,
    stores: bool,
) -> Result<(ZSetValue, bool), Status> {
    let (keys, rest) = split(argv, count)?;
    let sources: Vec<Source<'_>> = keys
        .iter()
        .map(|key| Source::find(db, key))
        .collect::<Result<_, _>>()?;
    let options = Options::parse(rest, keys.len(), operation, !stores)?;
    let weights = options.weights.unwrap_or_else(|| vec![1.0; keys.len()]);
    let mut sources: Vec<_> = sources.into_iter().zip(weights).collect();
    if operation != Operation::Diff {
        sources.sort_by_key(|(source, _)| source.len());
    }
    let inputs = Inputs {
        sources,
        aggregate: options.aggregate,
        db,
        stores,
    };
    Ok((inputs.combine(operation)?, options.with_scores))
}

pub(super) fn reply(db: &mut Db<'_>, argv: Args<'_>, operation: Operation) -> CommandResult {
    let (result, with_scores) = op_combine(db, argv, 1, operation, false)?;
    let found = result.iter();
    Ok(if with_scores {
        Reply::Pairs(found.map(pair_reply).collect())
    } else {
        Reply::Array(found.map(|(member, _)| member_reply(member)).collect())
    })
}

pub(super) fn store(db: &mut Db<'_>, argv: Args<'_>, operation: Operation) -> CommandResult {
    let (result, _) = op_combine(db, argv, 2, operation, true)?;
    let count = result.len();
    let event = match operation {
        Operation::Union => "zunionstore",
        Operation::Inter => "zinterstore",
        Operation::Diff => "zdiffstore",
    };
    db.store(Class::ZSet, event, argv[1], Value::ZSet(result));
    Ok(Reply::count(count))
}

/// The keys of `ZUNIONSTORE destination numkeys key [key ...]` and similar commands.
pub(super) fn keys_after_destination(argv: Args<'_>) -> FoundKeys {
    let count = argv.get(2).and_then(|arg| args::int(arg).ok()).unwrap_or(0);
    let end = usize::try_from(count)
        .unwrap_or(0)
        .saturating_add(3)
        .min(argv.len());
    FoundKeys::At(std::iter::once(1).chain(3..end).collect())
}

pub(super) fn zintercard(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (keys, options) = split(argv, 1)?;
    let source = |key: &&[u8]| Ok((Source::find(db, key)?, 1.0));
    let mut sources: Vec<_> = keys.iter().map(source).collect::<Result<_, Status>>()?;
    sources.sort_by_key(|(source, _)| source.len());
    let limit = numkeys::limit(options)?;
    let inputs = Inputs {
        sources,
        aggregate: Aggregate::Max,
        db,
        stores: false,
    };
    let mut count = 0;
    inputs.intersect(|_, _| {
        count += 1;
        Ok(count < limit)
    })?;
    Ok(Reply::count(count))
}

#[cfg(test)]
mod tests;
