//! The requests that implement `WATCH`. Their arguments are the number of the watcher, and keys. Watches are
//! replicated state, so all of them count as writes.

use super::args::int;
use super::row::*;
use super::{Args, CommandResult};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;

/// The request that ends watches. At the start of a transaction, it is a condition for the others.
pub const UNWATCH: &str = "holdfast.unwatch";

const CONFLICT: Status = Status::Text("CONFLICT a watched key has changed");

const WATCHED: Keys = Keys::Range {
    first: 2,
    last: -1,
    step: 1,
};

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    write("holdfast.watch", -3, WATCHED, Plain, &[], watch)
        .uses(&[RW_UPDATE]).propagates(Never),
    write(UNWATCH, -3, WATCHED, Plain, &[], unwatch)
        .uses(&[RW_UPDATE]).propagates(Never),
];

fn watch(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let watcher = int(argv[1])?;
    argv[2..].iter().for_each(|key| db.watch(watcher, key));
    Ok(Reply::OK)
}

/// Ends all named watches, and returns [`CONFLICT`] if one of the keys has changed.
fn unwatch(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let watcher = int(argv[1])?;
    let changed = argv[2..].iter().filter(|key| !db.unwatch(watcher, key)).count();
    if changed == 0 {
        Ok(Reply::OK)
    } else {
        Err(CONFLICT)
    }
}
