//! `XGROUP` and `XACK`.

use super::args::{id, id_or_end, ids, no_group};
use crate::command::args::{int, is_option};
use crate::command::row::*;
use crate::command::subcommand::{help, misused};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db, GROUP_BYTES, SLOT_BYTES};
use crate::lazy_free::drop_lazily;
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{EntryLog, Group, StreamId};

const HELP: [&str; 13] = [
    "XGROUP <subcommand> [<argument> ...]. Subcommands are:",
    "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
    "    Create a group that reads the entries after <id>. MKSTREAM creates a missing stream.",
    "SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
    "    Set the last delivered id of a group.",
    "DESTROY <key> <group>",
    "    Delete a group.",
    "CREATECONSUMER <key> <group> <consumer>",
    "    Create a consumer.",
    "DELCONSUMER <key> <group> <consumer>",
    "    Delete a consumer and its pending entries.",
    "HELP",
    "    Print this text.",
];

/// The subcommands of `XGROUP`.
#[rustfmt::skip]
pub const XGROUP: &[Spec] = &[
    grow("create", -5, SECOND, Builds, &[], create)
        .uses(&[RW_INSERT]).propagates(ByParent),
    write("setid", -5, SECOND, Plain, &[], set_id)
        .uses(&[RW_UPDATE]).propagates(ByParent),
    write("destroy", 4, SECOND, Plain, &[], destroy)
        .uses(&[RW_DELETE]).propagates(ByParent),
    grow("createconsumer", 5, SECOND, Builds, &[], create_consumer)
        .uses(&[RW_INSERT]).propagates(ByParent),
    write("delconsumer", 5, SECOND, Plain, &[], delete_consumer)
        .uses(&[RW_DELETE]).propagates(ByParent),
    read("help", 2, Keys::None, Plain, &[], |_, _| help(&HELP)),
];

const KEY_MISSING: Status = Status::Text(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM \
     option to create an empty stream automatically.",
);

/// The options of `CREATE` and `SETID`.
#[derive(Default)]
struct Options {
    mkstream: bool,
    entries_read: Option<u64>,
}

impl Options {
    /// Returns `ENTRIESREAD`. A group cannot have read more entries than were ever added.
    fn entries_read_of(&self, entries_added: u64) -> Option<u64> {
        self.entries_read.map(|read| read.min(entries_added))
    }

    fn parse(argv: Args<'_>, of_create: bool) -> Result<Options, Status> {
        let mut options = Options::default();
        let mut rest = &argv[5..];
        while let Some((option, tail)) = rest.split_first() {
            rest = tail;
            if of_create && is_option(option, "MKSTREAM") {
                options.mkstream = true;
            } else if let (true, [count, tail @ ..]) = (is_option(option, "ENTRIESREAD"), tail) {
                options.entries_read = match int(count)? {
                    -1 => None,
                    count => Some(
                        u64::try_from(count)
                            .map_err(|_| Status::Text("ERR value for ENTRIESREAD must be positive or -1"))?,
                    ),
                };
                rest = tail;
            } else {
                return Err(misused(argv, "XGROUP"));
            }
        }
        Ok(options)
    }
}

fn create(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    const ARGS_MAX: usize = 8;
    let (key, name) = (argv[2], argv[3]);
    let options = Options::parse(argv, true)?;
    let stream = db.get::<StreamValue>(key)?;
    if stream.is_none() && !options.mkstream {
        return Err(KEY_MISSING);
    }
    if argv.len() > ARGS_MAX {
        return Err(misused(argv, "XGROUP"));
    }
    let last_id = match argv[4] {
        b"$" => stream.map_or(StreamId::MIN, |stream| stream.log().last_id()),
        arg => id(arg, 0)?,
    };
    let entries_read = options.entries_read_of(stream.map_or(0, |stream| stream.log().entries_added()));
    let is_new = stream.is_none();
    db.charge(stream.map_or(0, |stream| stream.groups().len()))?;
    db.reserve(name.len() + GROUP_BYTES)?;
    let group = Group::new(name, last_id, entries_read);
    let added = db.upsert(key, |stream: &mut StreamValue| stream.add_group(group))?;
    if added {
        if is_new {
            db.notify(Class::Stream, "xgroup-create", key);
        } else {
            db.announce(Class::Stream, "xgroup-create", key);
        }
        Ok(Reply::OK)
    } else {
        Err(Status::Text("BUSYGROUP Consumer Group name already exists"))
    }
}

/// Changes a group. Returns an error if the group does not exist.
fn edit<R>(
    db: &mut Db<'_>,
    argv: Args<'_>,
    change: impl FnOnce(&EntryLog, &mut Group) -> R,
) -> Result<R, Status> {
    let (key, name) = (argv[2], argv[3]);
    let edited = db.edit(key, |stream: &mut StreamValue| stream.edit_group(name, change))?;
    edited.ok_or(KEY_MISSING)?.ok_or_else(|| no_group(key, name))
}

/// The steps to insert or remove a consumer, which moves the slots of the following ones.
fn shift_steps(group: &Group) -> usize {
    group.consumer_count() / 64
}

/// Changes a group for a command that may create `consumer` and pending entries, and records their memory. Returns
/// `None` if the group does not exist.
///
/// # Errors
/// [`Status::WrongType`] if the key has another type.
pub fn consume<R>(
    db: &mut Db<'_>,
    key: &[u8],
    name: &[u8],
    consumer: &[u8],
    change: impl FnOnce(&EntryLog, &mut Group) -> R,
) -> Result<Option<R>, Status> {
    let (mut created, mut added, mut steps) = (false, 0, 0);
    let result = db.edit(key, |stream: &mut StreamValue| {
        stream.edit_group(name, |log, group| {
            let (consumers, pending) = (group.consumer_count(), group.pending_count());
            let result = change(log, group);
            created = group.consumer_count() > consumers;
            added = group.pending_count().saturating_sub(pending);
            steps = shift_steps(group);
            result
        })
    })?;
    db.record_growth(added * SLOT_BYTES);
    if created {
        db.record_growth(consumer.len() + GROUP_BYTES);
        db.record_steps(steps);
        db.announce(Class::Stream, "xgroup-createconsumer", key);
    }
    Ok(result.flatten())
}

fn set_id(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let options = Options::parse(argv, false)?;
    edit(db, argv, |_, _| ())?;
    if !matches!(argv.len(), 5 | 7) {
        return Err(misused(argv, "XGROUP"));
    }
    let given = match argv[4] {
        b"$" => None,
        arg => Some(id_or_end(arg, 0)?),
    };
    edit(db, argv, |log, group| {
        group.last_id = given.unwrap_or(log.last_id());
        group.entries_read = options.entries_read_of(log.entries_added());
    })?;
    db.announce(Class::Stream, "xgroup-setid", argv[2]);
    Ok(Reply::OK)
}

fn destroy(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let removed = db.edit(argv[2], |stream: &mut StreamValue| stream.remove_group(argv[3]))?;
    match removed.ok_or(KEY_MISSING)? {
        Some(group) => {
            let bytes = group.memory();
            drop_lazily(group, bytes);
            db.announce(Class::Stream, "xgroup-destroy", argv[2]);
            Ok(Reply::Int(1))
        }
        None => Ok(Reply::Int(0)),
    }
}

fn create_consumer(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let now_ms = db.clock_ms();
    db.check_room(argv[4].len() + GROUP_BYTES)?;
    let create =
        |_: &EntryLog, group: &mut Group| (group.create_consumer(argv[4], now_ms).1, shift_steps(group));
    let (created, steps) = edit(db, argv, create)?;
    if created {
        db.record_growth(argv[4].len() + GROUP_BYTES);
        db.record_steps(steps);
        db.announce(Class::Stream, "xgroup-createconsumer", argv[2]);
    }
    Ok(Reply::flag(created))
}

fn delete_consumer(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let Some(removed) = edit(db, argv, |_, group| group.remove_consumer(argv[4]))? else {
        return Ok(Reply::Int(0));
    };
    let (count, bytes) = (removed.pending_count(), removed.memory());
    drop_lazily(removed, bytes);
    db.announce(Class::Stream, "xgroup-delconsumer", argv[2]);
    Ok(Reply::count(count))
}

pub fn xack(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (key, name) = (argv[1], argv[2]);
    let stream = db.get::<StreamValue>(key)?;
    if stream.and_then(|stream| stream.group(name)).is_none() {
        return Ok(Reply::Int(0));
    }
    let ids = ids(&argv[3..])?;
    let released = db.edit(key, |stream: &mut StreamValue| {
        stream.edit_group(name, |_, group| {
            ids.into_iter().filter(|&id| group.release(id)).count()
        })
    })?;
    Ok(Reply::count(released.flatten().unwrap_or(0)))
}
