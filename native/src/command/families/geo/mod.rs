//! Geo commands. Positions are scores of a sorted set. [`search`] implements the searches.
//!
//! Distances are strings with four decimals. Coordinates are doubles.

mod query;
mod search;
#[cfg(test)]
mod tests;

use crate::command::row::*;
use crate::command::{Args, CommandResult, FoundKeys, args, known};
use crate::keyspace::{Class, Db};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::geohash::{self, LATITUDE, LONGITUDE, Position};
use crate::value::ZSetValue;
use smallvec::SmallVec;

/// The source, and the destination of `STORE` or `STOREDIST`.
const STORING: Keys = Keys::Found(storing_keys);

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("geoadd", -5, ONE, Plain, &[], geoadd)
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::scores::<3>)).pushes(Push::Arguments { step: 3 }),
    read("geopos", -2, ONE, PerArgument(32), &[], geopos),
    read("geodist", -4, ONE, Plain, &[], geodist),
    read("geohash", -2, ONE, PerArgument(16), &[], geohash),
    read("geosearch", -7, ONE, Reports, &[], search::geosearch),
    grow("geosearchstore", -8, TWO, Builds, &[], search::geosearchstore)
        .uses(&[OW_UPDATE, RO_ACCESS]).propagates(WholeValue).pushes(Push::Many { key: 1 }),
    grow("georadius", -6, STORING, Builds, &[], search::georadius)
        .uses(&storing_uses(6)).propagates(Effect(propagate_stored)).pushes(Push::Stored),
    read("georadius_ro", -6, ONE, Reports, &[], search::georadius_ro),
    grow("georadiusbymember", -5, STORING, Builds, &[], search::georadiusbymember)
        .uses(&storing_uses(5)).propagates(Effect(propagate_stored)).pushes(Push::Stored),
    read("georadiusbymember_ro", -5, ONE, Reports, &[], search::georadiusbymember_ro),
];

/// If there are several destinations, the last one applies.
fn storing_keys(argv: Args<'_>) -> FoundKeys {
    let mut keys = SmallVec::inline([1]);
    let mut at = 5;
    while at + 1 < argv.len() {
        if args::is_option(argv[at], "STORE") || args::is_option(argv[at], "STOREDIST") {
            keys.truncate(1);
            keys.push(at + 1);
            at += 1;
        }
        at += 1;
    }
    FoundKeys::At(keys)
}

/// Parses a longitude and a latitude.
fn position(longitude: &[u8], latitude: &[u8]) -> Result<Position, Status> {
    let (longitude, latitude) = (args::float(longitude)?, args::float(latitude)?);
    let inside = |degrees: f64, (min, max): (f64, f64)| (min..=max).contains(&degrees);
    if inside(longitude, LONGITUDE) && inside(latitude, LATITUDE) {
        Ok(Position { longitude, latitude })
    } else {
        let text = format!("ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}");
        Err(Status::Owned(text))
    }
}

/// Parses a unit. Returns its length in meters.
fn unit(arg: &[u8]) -> Result<f64, Status> {
    match arg {
        _ if args::is_option(arg, "M") => Ok(1.0),
        _ if args::is_option(arg, "KM") => Ok(1000.0),
        _ if args::is_option(arg, "FT") => Ok(0.3048),
        _ if args::is_option(arg, "MI") => Ok(1609.34),
        _ => Err(Status::Text(
            "ERR unsupported unit provided. please use M, KM, FT, MI",
        )),
    }
}

fn distance_reply(distance: f64) -> Reply {
    Reply::Bulk(format!("{distance:.4}").into_bytes())
}

fn position_reply(at: Position) -> Reply {
    Reply::Array(vec![Reply::Double(at.longitude), Reply::Double(at.latitude)])
}

fn geoadd(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let is_flag = |arg: &&&[u8]| ["NX", "XX", "CH"].iter().any(|flag| args::is_option(arg, flag));
    let flags = argv[2..].iter().take_while(is_flag).count();
    let (flags, triples) = argv[2..].split_at(flags);
    let has = |name| flags.iter().any(|flag| args::is_option(flag, name));
    if triples.is_empty() || !triples.len().is_multiple_of(3) || (has("NX") && has("XX")) {
        return Err(Status::Syntax);
    }
    let (triples, _) = triples.as_chunks();
    let scored = |&[lon, lat, _]: &[&[u8]; 3]| Ok(geohash::encode(position(lon, lat)?) as f64);
    let scores: Vec<f64> = triples.iter().map(scored).collect::<Result<_, _>>()?;
    let members = triples.iter().map(|&[_, _, member]| member);
    let (only_new, only_old) = (has("NX"), has("XX"));
    let (added, changed) = db.upsert(argv[1], |zset: &mut ZSetValue| {
        let (mut added, mut changed) = (0, 0);
        for (member, &score) in members.zip(&scores) {
            zset.update(member, |old| match old {
                None if only_old => None,
                None => {
                    added += 1;
                    Some(score)
                }
                Some(_) if only_new => None,
                Some(old) => {
                    changed += usize::from(old != score);
                    Some(score)
                }
            });
        }
        (added, changed)
    })?;
    if added + changed > 0 {
        db.notify(Class::ZSet, "zadd", argv[1]);
    }
    Ok(Reply::count(if has("CH") { added + changed } else { added }))
}

/// Returns an array with the reply for each member's position, which is `None` if the member does not exist.
fn each_position(db: &Db<'_>, argv: Args<'_>, reply: impl Fn(Option<Position>) -> Reply) -> CommandResult {
    let zset = db.get::<ZSetValue>(argv[1])?;
    let position_of = |member: &&[u8]| zset.and_then(|zset| zset.score(member)).map(geohash::decode);
    Ok(Reply::Array(
        argv[2..]
            .iter()
            .map(|member| reply(position_of(member)))
            .collect(),
    ))
}

fn geopos(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    each_position(db, argv, |at| at.map_or(Reply::NullArray, position_reply))
}

fn geohash(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    each_position(db, argv, |at| {
        at.map_or(Reply::Null, |at| Reply::bulk(&geohash::text(at)))
    })
}

fn geodist(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let meters = match argv[4..] {
        [] => 1.0,
        [name] => unit(name)?,
        _ => return Err(Status::Syntax),
    };
    let Some(zset) = db.get::<ZSetValue>(argv[1])? else {
        return Ok(Reply::Null);
    };
    let position_of = |member| zset.score(member).map(geohash::decode);
    Ok(match (position_of(argv[2]), position_of(argv[3])) {
        (Some(a), Some(b)) => distance_reply(geohash::distance(a, b) / meters),
        _ => Reply::Null,
    })
}

/// The uses of the keys of `GEORADIUS` and `GEORADIUSBYMEMBER`. `options` is the position of the first option.
const fn storing_uses(options: usize) -> [KeyUse; 3] {
    [
        RO_ACCESS.found(At(1)),
        OW_UPDATE.found(After("STORE", options)),
        OW_UPDATE.found(After("STOREDIST", options)),
    ]
}

/// Sends the sorted set that `STORE` or `STOREDIST` has written to the Redis replicas.
fn propagate_stored(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    for key in &known("georadius").keys_of(argv)[1..] {
        propagate::value(db, key);
    }
}
