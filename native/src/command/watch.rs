//! The requests that implement `WATCH`. Their arguments are the number of the watcher, and keys. Watches are
//! replicated state, so all of them count as writes.
//!
//! As in Redis, a change of a consumer group ends no watch. `MIGRATE` must not lose such a change, so it has two
//! further requests, which compare the groups before and after the transfer. A third one reserves the key, so that
//! two transfers do not overlap.

use super::args::int;
use super::row::*;
use super::{Args, CommandResult, known, upstream};
use crate::keyspace::{Db, ELEMENT_STEPS, Reservation, groups_digest};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;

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
    read("holdfast.groupstate", 2, ONE, Reports, &[], |db, argv| Ok(Reply::Bulk(group_state(db, argv[1])))),
    write("holdfast.delmoved", 3, ONE, Plain, &[], delete_moved)
        .uses(&[RM_DELETE]).propagates(WholeValue),
    write("holdfast.reserve", 4, ONE, Plain, &[], reserve)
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

/// `HOLDFAST.RESERVE key owner milliseconds` returns the previous state: `FREE`, `OWN` or `TAKEN`.
fn reserve(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    Ok(Reply::bulk(
        match db.reserve_name(int(argv[2])?, argv[1], int(argv[3])?) {
            Reservation::Free => b"FREE",
            Reservation::Own => b"OWN",
            Reservation::Taken => b"TAKEN",
        },
    ))
}

/// Returns a digest of the parts of a stream that a watch ignores, or `0` if the key holds no stream.
fn group_state(db: &Db<'_>, key: &[u8]) -> Vec<u8> {
    let digest = db.get::<StreamValue>(key).ok().flatten().map_or(0, |stream| {
        let sizes = stream
            .groups()
            .iter()
            .map(|group| group.pending_count() + group.consumer_count());
        db.record_steps(sizes.sum::<usize>() * ELEMENT_STEPS);
        groups_digest(stream)
    });
    format!("{digest:x}").into_bytes()
}

/// Deletes a key if it still has this [`group_state`], and returns whether it has done so.
fn delete_moved(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    // Internal commands may run while the keyspace follows a server, but this one changes a key.
    upstream::check_write(db, known("del"), argv)?;
    Ok(Reply::flag(
        group_state(db, argv[1]) == argv[2] && db.delete(argv[1]),
    ))
}
