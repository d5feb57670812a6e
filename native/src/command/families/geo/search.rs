//! Searches around a position. The shape overlaps at most nine geohash cells, and each cell is a range of
//! scores.

use super::query::{CommandKind, Order, Query};
use super::{distance_reply, position_reply};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::geohash::{self, Cell, Position};
use crate::value::zset::{Bounds, ScoreBound};
use crate::value::{Element, Value, ZSetValue};
use std::cmp::Ordering;

/// Steps for the distance of a member from the center, and for its share of sorting.
const DISTANCE_STEPS: usize = 16;

/// A member within the shape.
struct Match<'z> {
    member: Element<'z>,
    score: f64,
    at: Position,
    /// Distance from the center in meters.
    distance: f64,
    /// Number of matches that were found before this one.
    found_before: usize,
}

impl Match<'_> {
    /// Orders by distance. Matches at the same distance stay in the order in which they were found.
    fn compare(&self, other: &Match<'_>, order: Order) -> Ordering {
        let by_distance = self.distance.total_cmp(&other.distance);
        let by_distance = match order {
            Order::Ascending => by_distance,
            Order::Descending => by_distance.reverse(),
        };
        by_distance.then(self.found_before.cmp(&other.found_before))
    }
}

fn scores_of(cell: Cell) -> Bounds<'static> {
    let scores = cell.scores();
    let bound = |score: u64, open| ScoreBound {
        score: score as f64,
        open,
    };
    Bounds::Score(bound(scores.start, false), bound(scores.end, true))
}

/// Finds at most `limit` matches, cell by cell.
fn matches<'z>(db: &Db<'_>, source: &'z ZSetValue, query: &Query<'_>, limit: usize) -> Vec<Match<'z>> {
    let shape = query.shape();
    let cells = geohash::cells(shape, query.center).into_iter();
    let candidates = cells.flat_map(|cell| source.range(source.ranks(&scores_of(cell))));
    let inside = |(member, score)| {
        db.record_steps(DISTANCE_STEPS);
        let at = geohash::decode(score);
        let distance = shape.distance_within(query.center, at)?;
        Some(Match {
            member,
            score,
            at,
            distance,
            found_before: 0,
        })
    };
    let numbered = |(found_before, found)| Match {
        found_before,
        ..found
    };
    let found = candidates.filter_map(inside).take(limit);
    found.enumerate().map(numbered).collect()
}

/// Returns the matches in the order that the query specifies.
fn find<'z>(db: &Db<'_>, source: &'z ZSetValue, query: &Query<'_>) -> Vec<Match<'z>> {
    let count = query.count.unwrap_or(usize::MAX);
    let mut found = matches(db, source, query, if query.any { count } else { usize::MAX });
    // With `COUNT` and without `ANY`, the nearest matches are returned.
    let nearest = (query.count.is_some() && !query.any).then_some(Order::Ascending);
    if let Some(order) = query.order.or(nearest) {
        if count < found.len() {
            found.select_nth_unstable_by(count, |a, b| a.compare(b, order));
            found.truncate(count);
        }
        found.sort_unstable_by(|a, b| a.compare(b, order));
    }
    found
}

fn reply(found: Vec<Match<'_>>, query: &Query<'_>) -> Reply {
    let detailed = query.with_distance || query.with_hash || query.with_position;
    let one = |found: Match<'_>| {
        let member = Reply::from(found.member);
        if !detailed {
            return member;
        }
        let mut parts = vec![member];
        if query.with_distance {
            parts.push(distance_reply(found.distance / query.unit));
        }
        if query.with_hash {
            parts.push(Reply::Int(found.score as i64));
        }
        if query.with_position {
            parts.push(position_reply(found.at));
        }
        Reply::Array(parts)
    };
    Reply::Array(found.into_iter().map(one).collect())
}

/// Returns a sorted set of the matches.
fn stored(db: &Db<'_>, found: Vec<Match<'_>>, query: &Query<'_>) -> Result<ZSetValue, Status> {
    let mut zset: ZSetValue = db.create();
    for one in found {
        db.charge_insertion(one.member.byte_len(), zset.len(), true)?;
        let score = if query.store_distance {
            one.distance / query.unit
        } else {
            one.score
        };
        zset.insert(score, &one.member.to_cow());
    }
    Ok(zset)
}

fn run(db: &mut Db<'_>, argv: Args<'_>, key: &[u8], kind: CommandKind) -> CommandResult {
    let source = db.get::<ZSetValue>(key)?;
    let query = Query::parse(argv, kind, source)?;
    let found = source.map_or(Vec::new(), |source| find(db, source, &query));
    let Some(destination) = query.destination else {
        return Ok(reply(found, &query));
    };
    let zset = stored(db, found, &query)?;
    let count = zset.len();
    let event = match kind {
        CommandKind::SearchStore => "geosearchstore",
        _ => "georadiusstore",
    };
    db.store(Class::ZSet, event, destination, Value::ZSet(zset));
    Ok(Reply::count(count))
}

pub(super) fn geosearch(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[1], CommandKind::Search)
}

pub(super) fn geosearchstore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[2], CommandKind::SearchStore)
}

pub(super) fn georadius(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[1], CommandKind::Radius { stores: true })
}

pub(super) fn georadius_ro(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[1], CommandKind::Radius { stores: false })
}

pub(super) fn georadiusbymember(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[1], CommandKind::RadiusByMember { stores: true })
}

pub(super) fn georadiusbymember_ro(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    run(db, argv, argv[1], CommandKind::RadiusByMember { stores: false })
}
