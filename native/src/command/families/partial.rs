//! Commands for the option `copies`. A process asks the leader of a shard for what it otherwise finds in its own memory.

use crate::command::row::*;
use crate::command::{Args, CommandResult};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    read("holdfast.page", 3, Keys::None, Reports, &[], page),
    read("holdfast.applied", 1, Keys::None, Plain, &[], |db, _| Ok(Reply::Int(db.applied_index() as i64))),
    read("holdfast.sizes", 1, Keys::All, PerArgument(20_000), &[], sizes),
    read("holdfast.digestvalue", 2, ONE, Reports, &[], digest_value),
];

/// `HOLDFAST.PAGE pattern position` returns the next changes of this shard, in the format of `HOLDFAST.CHANGES`.
fn page(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let page = db.changes_after(argv[1], argv[2]).map_err(|error| {
        let (code, text) = error.describe();
        Status::Owned(if text.starts_with(code) {
            text
        } else {
            format!("{code} {text}")
        })
    })?;
    let changes = page
        .changes
        .into_iter()
        .map(|change| (change.position, change.key));
    let rows = changes.chain([(page.position, None)]).map(|(position, key)| {
        Reply::Array(
            [position.into_bytes()]
                .into_iter()
                .chain(key)
                .map(Reply::Bulk)
                .collect(),
        )
    });
    Ok(Reply::Array(rows.collect()))
}

fn sizes(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    let reply = |sizes: [usize; 3]| Reply::Array(sizes.map(Reply::count).into());
    Ok(Reply::Array(db.database_sizes().into_iter().map(reply).collect()))
}

/// The digest of a value in hexadecimal digits, for `DEBUG DIGEST-VALUE`.
fn digest_value(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    db.charge_copy(argv[1], false)?;
    Ok(Reply::Bulk(format!("{:x}", db.value_digest(argv[1])).into()))
}
