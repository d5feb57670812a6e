//! Stream commands.
//!
//! Reading order: `args` (ids and options), the commands for entries (this file), `read` (`XREAD`,
//! `XREADGROUP`), `group` (`XGROUP`, `XACK`), `pending` (`XPENDING`), `claim` (`XCLAIM`, `XAUTOCLAIM`),
//! `info` (`XINFO`). `references` has `XDELEX`, `XACKDEL`, and trimming with regard to the groups.

mod args;
mod claim;
mod group;
mod info;
mod pending;
mod propagate;
mod read;
mod references;
#[cfg(test)]
mod tests;

pub use read::{blocked_read, wait_of};

use crate::command::args::{int, is_option};
use crate::command::row::*;
use crate::command::subcommand::{self, dispatch};
use crate::command::{Args, CommandResult, Grows};
use crate::keyspace::{Class, Db};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::StreamId;
use args::{Options, entry_reply, id_reply, interval_end, interval_start};
use group::XGROUP;
use info::XINFO;
use references::Policy;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("xadd", -5, ONE, Plain, &[Fast, Inline], xadd)
        .uses(&[RW_UPDATE]).propagates(ByHandler).tips(&[RandomOutput]).not_inline(may_trim_much),
    read("xlen", 2, ONE, Plain, &[Fast], xlen).uses(&[RO]),
    read("xrange", -4, ONE, Plain, &[], |db, argv| range(db, argv, argv[2], argv[3], false)),
    read("xrevrange", -4, ONE, Plain, &[], |db, argv| range(db, argv, argv[3], argv[2], true)),
    write("xdel", -3, ONE, PerArgument(32), &[Fast], xdel)
        .uses(&[RW_DELETE]).propagates(Verbatim),
    write("xdelex", -5, ONE, PerArgument(32), &[Fast], references::xdelex)
        .uses(&[RW_DELETE]).propagates(ByHandler),
    write("xackdel", -6, ONE, PerArgument(32), &[Fast], references::xackdel)
        .uses(&[RW_UPDATE_DELETE]).propagates(ByHandler),
    write("xtrim", -4, ONE, Plain, &[], xtrim)
        .uses(&[RW_DELETE]).propagates(ByHandler).tips(&[RandomOutput]),
    grow("xsetid", -3, ONE, Plain, &[Fast], xsetid)
        .uses(&[RW_UPDATE]).propagates(Verbatim),
    read("xread", -4, Keys::Found(read::keys), Reports, &[Blocking], read::xread)
        .uses(&[RO_ACCESS.found(After("STREAMS", 1))]),
    write("xreadgroup", -7, Keys::Found(read::keys), Builds, &[Blocking], read::xreadgroup)
        .uses(&[RO_ACCESS.found(After("STREAMS", 4))]).propagates(Effect(propagate::xreadgroup)),
    Spec {
        grows: Grows::Some(|argv| subcommand::grows(argv, XGROUP)),
        ..write("xgroup", -2, SECOND, Builds, &[], |db, argv| dispatch(db, argv, XGROUP))
            .uses(&[RW_UPDATE]).propagates(Verbatim).subcommands(XGROUP)
    },
    write("xack", -4, ONE, Plain, &[Fast], group::xack)
        .uses(&[RW_UPDATE]).propagates(Verbatim),
    read("xpending", -3, ONE, Reports, &[], pending::xpending).tips(&[RandomOutput]),
    write("xclaim", -6, ONE, Builds, &[Fast], claim::xclaim)
        .uses(&[RW_UPDATE]).propagates(Effect(propagate::xclaim)).tips(&[RandomOutput]),
    write("xautoclaim", -6, ONE, Builds, &[Fast], claim::xautoclaim)
        .uses(&[RW_DELETE]).propagates(Effect(propagate::xautoclaim)).tips(&[RandomOutput]),
    read("xinfo", -2, SECOND, Reports, &[], |db, argv| dispatch(db, argv, XINFO)).subcommands(XINFO),
];

/// Maximum size of the fields and values of an entry.
const ENTRY_BYTES_MAX: usize = 1 << 30;

/// Whether `XADD` can delete any number of entries. Only trimming with `~` and the default `LIMIT` has a bound, and
/// only if it ignores the groups. A field with the name of an option also counts, which merely costs a change of threads.
fn may_trim_much(argv: Args<'_>) -> bool {
    argv[2..].windows(2).any(|pair| {
        let is = |option| is_option(pair[0], option);
        let reads_groups = Policy::of_option(pair[0]).is_some_and(|policy| policy != Policy::KeepRef);
        reads_groups || is("LIMIT") || ((is("MAXLEN") || is("MINID")) && pair[1] != b"~")
    })
}

fn xadd(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let options = args::options(&argv[2..], true)?;
    let fields = options.fields;
    if fields.len() < 2 || !fields.len().is_multiple_of(2) {
        return Err(Status::Arity("xadd".into()));
    }
    if options.id == args::NewId::Exactly(StreamId::MIN) {
        return Err(Status::Text(
            "ERR The ID specified in XADD must be greater than 0-0",
        ));
    }
    if fields.iter().map(|text| text.len()).sum::<usize>() > ENTRY_BYTES_MAX {
        return Err(Status::Text("ERR Elements are too large to be stored"));
    }
    if options.no_mkstream && !db.exists(argv[1]) {
        return Ok(Reply::Null);
    }
    op_add(db, argv[1], &options)
}

/// For a missing stream, `resolve` never fails, so an error does not leave an empty stream.
fn op_add(db: &mut Db<'_>, key: &[u8], options: &Options<'_>) -> CommandResult {
    let wall_ms = db.wall_offset().to_wall(db.clock_ms());
    let (pairs, _) = options.fields.as_chunks();
    let pairs: Vec<_> = pairs.iter().map(|&[field, value]| (field, value)).collect();
    let added = db.upsert(key, |stream: &mut StreamValue| {
        let id = options.id.resolve(stream.log(), wall_ms)?;
        stream.log_mut().append(id, &pairs);
        let trimmed = options
            .trimming
            .map(|trimming| references::trim(stream, &trimming));
        Ok((id, trimmed))
    })?;
    let (id, trimmed) = added?;
    db.note_stream_entry(key, id);
    db.notify(Class::Stream, "xadd", key);
    if let Some(trimmed) = &trimmed {
        db.record_steps(trimmed.steps);
        if trimmed.entries > 0 {
            db.announce(Class::Stream, "xtrim", key);
        }
    }
    propagate::xadd(db, key, id, options.fields, trimmed.as_ref());
    Ok(id_reply(id))
}

fn xlen(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let stream = db.get::<StreamValue>(argv[1])?;
    Ok(Reply::count(stream.map_or(0, StreamValue::length)))
}

fn range(db: &mut Db<'_>, argv: Args<'_>, from: &[u8], to: &[u8], backwards: bool) -> CommandResult {
    let (from, to) = (interval_start(from)?, interval_end(to)?);
    let mut count = None;
    let mut rest = &argv[4..];
    while let Some((option, tail)) = rest.split_first() {
        let [value, tail @ ..] = tail else {
            return Err(Status::Syntax);
        };
        if !is_option(option, "COUNT") {
            return Err(Status::Syntax);
        }
        count = Some(usize::try_from(int(value)?).unwrap_or(0));
        rest = tail;
    }
    let Some(stream) = db.get::<StreamValue>(argv[1])? else {
        return Ok(Reply::Array(Vec::new()));
    };
    if count == Some(0) {
        return Ok(Reply::NullArray);
    }
    let (entries, limit) = (stream.log().range(from, to), count.unwrap_or(usize::MAX));
    Ok(Reply::Array(if backwards {
        entries.rev().take(limit).map(entry_reply).collect()
    } else {
        entries.take(limit).map(entry_reply).collect()
    }))
}

fn xdel(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if db.get::<StreamValue>(argv[1])?.is_none() {
        return Ok(Reply::Int(0));
    }
    let ids = args::ids(&argv[2..])?;
    let deleted = db.edit(argv[1], |stream: &mut StreamValue| {
        let log = stream.log_mut();
        ids.into_iter().filter(|&id| log.delete(id)).count()
    })?;
    db.notify_removal(Class::Stream, "xdel", argv[1], deleted.unwrap_or(0));
    Ok(Reply::count(deleted.unwrap_or(0)))
}

fn xtrim(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let Some(trimming) = args::options(&argv[2..], false)?.trimming else {
        return Err(Status::Syntax);
    };
    let trimmed = db.edit(argv[1], |stream: &mut StreamValue| {
        references::trim(stream, &trimming)
    })?;
    let Some(trimmed) = trimmed else {
        return Ok(Reply::Int(0));
    };
    db.record_steps(trimmed.steps);
    db.notify_removal(Class::Stream, "xtrim", argv[1], trimmed.entries);
    propagate::xtrim(db, argv[1], &trimmed);
    Ok(Reply::count(trimmed.entries))
}

/// The arguments of `XSETID`.
struct Counters {
    last_id: StreamId,
    entries_added: Option<u64>,
    max_deleted_id: Option<StreamId>,
}

impl Counters {
    fn parse(args: &[&[u8]]) -> Result<Counters, Status> {
        let mut counters = Counters {
            last_id: args::id(args[0], 0)?,
            entries_added: None,
            max_deleted_id: None,
        };
        let mut rest = &args[1..];
        while let Some((option, tail)) = rest.split_first() {
            let [value, tail @ ..] = tail else {
                return Err(Status::Syntax);
            };
            if is_option(option, "ENTRIESADDED") {
                let negative = Status::Text("ERR entries_added must be positive");
                counters.entries_added = Some(u64::try_from(int(value)?).map_err(|_| negative)?);
            } else if is_option(option, "MAXDELETEDID") {
                let id = args::id(value, 0)?;
                if counters.last_id < id {
                    return Err(Status::Text(
                        "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                    ));
                }
                counters.max_deleted_id = Some(id).filter(|id| *id != StreamId::MIN);
            } else {
                return Err(Status::Syntax);
            }
            rest = tail;
        }
        Ok(counters)
    }

    fn check(&self, stream: &StreamValue) -> Result<(), Status> {
        let log = stream.log();
        if self.last_id < log.max_deleted_id() {
            return Err(Status::Text(
                "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id",
            ));
        }
        let Some(top) = log.last_live_id() else {
            return Ok(());
        };
        if self.last_id < top {
            return Err(Status::Text(
                "ERR The ID specified in XSETID is smaller than the target stream top item",
            ));
        }
        if self
            .entries_added
            .is_some_and(|added| added < log.length() as u64)
        {
            return Err(Status::Text(
                "ERR The entries_added specified in XSETID is smaller than the target stream length",
            ));
        }
        Ok(())
    }
}

fn xsetid(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let counters = Counters::parse(&argv[2..])?;
    let Some(stream) = db.get::<StreamValue>(argv[1])? else {
        return Err(Status::NoSuchKey);
    };
    counters.check(stream)?;
    let is_lowered = counters.last_id < stream.log().last_id();
    if is_lowered {
        // This pays for the indexes that the next `XREADGROUP ... CLAIM` has to build again.
        let sizes = stream.groups().iter().map(|group| 1 + group.pending_count());
        db.record_steps(sizes.sum::<usize>() * claim::ATTEMPT_STEPS);
    }
    db.edit(argv[1], |stream: &mut StreamValue| {
        if is_lowered {
            for at in 0..stream.groups().len() {
                stream.edit_group_at(at, |_, group| group.forget_time_index());
            }
        }
        let log = stream.log_mut();
        let entries_added = counters.entries_added.unwrap_or(log.entries_added());
        let max_deleted_id = counters.max_deleted_id.unwrap_or(log.max_deleted_id());
        log.set_counters(counters.last_id, max_deleted_id, entries_added);
    })?;
    db.announce(Class::Stream, "xsetid", argv[1]);
    Ok(Reply::OK)
}
