//! Commands for several databases, and the way in which a request names its database.
//!
//! `SELECT` belongs to a connection. Each request contains its database, so that sessions and the log have no
//! such state.

use super::args::int;
use super::row::*;
use super::{Args, CommandResult};
use crate::keyspace::{Class, DATABASE_PREFIX, DATABASES, Database, Db};
use crate::reply::Reply;
use crate::status::Status;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    write("move", 3, ONE, Plain, &[Fast], move_)
        .uses(&[RW_ACCESS_UPDATE]).propagates(Verbatim).pushes(Push::Many { key: 1 }),
    write("swapdb", 3, Keys::All, PerArgument(2_000), &[Fast], swapdb)
        .propagates(Effect(propagate::swap)).categories(&[Category::Dangerous]),
];

pub(super) const SAME_OBJECT: Status = Status::Text("ERR source and destination objects are the same");

/// A prefix before that of the database, with the id of an inbox that the request does not invalidate.
const ORIGIN_PREFIX: &[u8] = b"HOLDFAST.FROM";

/// Returns the inbox of a client with `CLIENT TRACKING NOLOOP`. The id is only valid in the sending process.
pub fn origin_of(argv: Args<'_>) -> Option<u64> {
    match argv {
        [ORIGIN_PREFIX, id, ..] => int(id).ok()?.try_into().ok(),
        _ => None,
    }
}

/// Returns the database of a request, and the request without its prefixes. An invalid prefix remains, and is an
/// unknown command.
#[inline]
pub fn split_database(argv: Args<'_>) -> (Database, Args<'_>) {
    let ([ORIGIN_PREFIX, _, argv @ ..] | argv) = argv;
    match argv {
        [DATABASE_PREFIX, number, rest @ ..] => parse_database(number).map_or((0, argv), |n| (n, rest)),
        _ => (0, argv),
    }
}

/// Parses the number of a database.
///
/// # Errors
/// The errors of `SELECT`.
pub fn parse_database(arg: &[u8]) -> Result<Database, Status> {
    let database = Database::try_from(int32(arg)?).ok();
    let known = database.filter(|&database| database < DATABASES);
    known.ok_or(Status::Text("ERR DB index is out of range"))
}

fn int32(arg: &[u8]) -> Result<i32, Status> {
    const TOO_LARGE: &str = "ERR value is out of range, value must between -2147483648 and 2147483647";
    i32::try_from(int(arg)?).map_err(|_| Status::Text(TOO_LARGE))
}

fn move_(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (key, target) = (argv[1], parse_database(argv[2])?);
    if target == db.database() {
        return Err(SAME_OBJECT);
    }
    let moves = db.exists(key) && !db.in_database(target, |db| db.exists(key));
    if moves {
        db.move_to(key, target, key);
        db.notify(Class::Generic, "move_from", key);
        db.in_database(target, |db| db.notify(Class::Generic, "move_to", key));
    }
    Ok(Reply::flag(moves))
}

fn swapdb(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    int32(argv[1]).map_err(|_| Status::Text("ERR invalid first DB index"))?;
    int32(argv[2]).map_err(|_| Status::Text("ERR invalid second DB index"))?;
    db.swap(parse_database(argv[1])?, parse_database(argv[2])?);
    Ok(Reply::OK)
}
