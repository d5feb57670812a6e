//! `XINFO`.

use super::args::{elapsed_ms, entry_reply, id_reply, no_group};
use crate::command::args::{int, is_option};
use crate::command::row::*;
use crate::command::subcommand::{help, misused};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Db, WallOffset};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{Consumer, Group, StreamId};

/// Number of entries that `FULL` returns without `COUNT`.
const COUNT_DEFAULT: usize = 10;

const HELP: [&str; 9] = [
    "XINFO <subcommand> [<argument> ...]. Subcommands are:",
    "STREAM <key> [FULL [COUNT <count>]]",
    "    Show a stream. FULL adds its first entries, its groups and their pending entries.",
    "GROUPS <key>",
    "    List the groups of a stream.",
    "CONSUMERS <key> <group>",
    "    List the consumers of a group.",
    "HELP",
    "    Print this text.",
];

type Rows = Vec<(Reply, Reply)>;

fn row(name: &str, value: Reply) -> (Reply, Reply) {
    (Reply::bulk(name.as_bytes()), value)
}

fn counted(n: u64) -> Reply {
    Reply::Int(n as i64)
}

fn optional(n: Option<i64>) -> Reply {
    n.map_or(Reply::Null, Reply::Int)
}

/// The subcommands of `XINFO`.
#[rustfmt::skip]
pub const XINFO: &[Spec] = &[
    read("stream", -3, SECOND, Reports, &[], stream),
    read("groups", 3, SECOND, Plain, &[], groups),
    read("consumers", 4, SECOND, Plain, &[], consumers).tips(&[RandomOutput]),
    read("help", 2, Keys::None, Plain, &[], |_, _| help(&HELP)),
];

fn find<'db>(db: &'db Db<'_>, key: &[u8]) -> Result<&'db StreamValue, Status> {
    db.get::<StreamValue>(key)?.ok_or(Status::NoSuchKey)
}

fn stream(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let stream = find(db, argv[2])?;
    let (mut rows, offset) = (counters(stream), db.wall_offset());
    let count = match argv[3..] {
        [] => {
            rows.extend(edges(stream));
            return Ok(Reply::Map(rows));
        }
        [full] if is_option(full, "FULL") => COUNT_DEFAULT,
        [full, count, n] if is_option(full, "FULL") && is_option(count, "COUNT") => match int(n)? {
            0 => usize::MAX,
            n => usize::try_from(n).unwrap_or(COUNT_DEFAULT),
        },
        _ => return Err(misused(argv, "XINFO")),
    };
    // Each pending entry repeats the name of its consumer.
    db.check_reply(stream.groups().iter().flat_map(|group| {
        let pending = group.pending_between(StreamId::MIN, StreamId::MAX).take(count);
        pending.map(|(_, pending)| group.consumer(pending.consumer()).name().len())
    }))?;
    rows.extend(everything(stream, offset, count));
    Ok(Reply::Map(rows))
}

/// There is no radix tree here. The reply reports the nodes of the stream as its keys, and one node more.
fn counters(stream: &StreamValue) -> Rows {
    let log = stream.log();
    vec![
        row("length", Reply::count(log.length())),
        row("radix-tree-keys", Reply::count(log.node_count())),
        row("radix-tree-nodes", Reply::count(log.node_count() + 1)),
        row("last-generated-id", id_reply(log.last_id())),
        row("max-deleted-entry-id", id_reply(log.max_deleted_id())),
        row("entries-added", counted(log.entries_added())),
        row("recorded-first-entry-id", id_reply(log.first_id())),
    ]
}

fn edges(stream: &StreamValue) -> Rows {
    let mut entries = stream.log().range(StreamId::MIN, StreamId::MAX);
    let last = stream.log().range(StreamId::MIN, StreamId::MAX).next_back();
    vec![
        row("groups", Reply::count(stream.groups().len())),
        row("first-entry", entries.next().map_or(Reply::Null, entry_reply)),
        row("last-entry", last.map_or(Reply::Null, entry_reply)),
    ]
}

/// `offset` converts times of the keyspace to wall clock times.
fn everything(stream: &StreamValue, offset: WallOffset, count: usize) -> Rows {
    let entries = stream.log().range(StreamId::MIN, StreamId::MAX);
    let entries = entries.take(count).map(entry_reply).collect();
    let groups = stream.groups().iter();
    let groups = groups
        .map(|group| full_group(stream, group, offset, count))
        .collect();
    vec![
        row("entries", Reply::Array(entries)),
        row("groups", Reply::Array(groups)),
    ]
}

fn entries_read(group: &Group) -> Reply {
    optional(group.entries_read.map(|read| read as i64))
}

fn full_group(stream: &StreamValue, group: &Group, offset: WallOffset, count: usize) -> Reply {
    let pending = group.pending_between(StreamId::MIN, StreamId::MAX).take(count);
    let pending = pending.map(|(id, pending)| {
        Reply::Array(vec![
            id_reply(id),
            Reply::bulk(group.consumer(pending.consumer()).name()),
            Reply::Int(offset.to_wall(pending.delivered_at_ms)),
            counted(pending.deliveries),
        ])
    });
    let consumers = group.consumers();
    let consumers = consumers.map(|(_, consumer)| full_consumer(group, consumer, offset, count));
    Reply::Map(vec![
        row("name", Reply::bulk(group.name())),
        row("last-delivered-id", id_reply(group.last_id)),
        row("entries-read", entries_read(group)),
        row("lag", optional(stream.lag(group))),
        row("pel-count", Reply::count(group.pending_count())),
        row("pending", Reply::Array(pending.collect())),
        row("consumers", Reply::Array(consumers.collect())),
    ])
}

fn full_consumer(group: &Group, consumer: &Consumer, offset: WallOffset, count: usize) -> Reply {
    let active_at_ms = consumer.active_at_ms.map_or(-1, |ms| offset.to_wall(ms));
    let owned = consumer.owned(StreamId::MIN, StreamId::MAX).take(count);
    let owned = owned.filter_map(|id| {
        let pending = group.pending(id)?;
        Some(Reply::Array(vec![
            id_reply(id),
            Reply::Int(offset.to_wall(pending.delivered_at_ms)),
            counted(pending.deliveries),
        ]))
    });
    Reply::Map(vec![
        row("name", Reply::bulk(consumer.name())),
        row("seen-time", Reply::Int(offset.to_wall(consumer.seen_at_ms))),
        row("active-time", Reply::Int(active_at_ms)),
        row("pel-count", Reply::count(consumer.pending_count())),
        row("pending", Reply::Array(owned.collect())),
    ])
}

fn groups(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let stream = find(db, argv[2])?;
    let summary = |group: &Group| {
        Reply::Map(vec![
            row("name", Reply::bulk(group.name())),
            row("consumers", Reply::count(group.consumer_count())),
            row("pending", Reply::count(group.pending_count())),
            row("last-delivered-id", id_reply(group.last_id)),
            row("entries-read", entries_read(group)),
            row("lag", optional(stream.lag(group))),
        ])
    };
    Ok(Reply::Array(stream.groups().iter().map(summary).collect()))
}

fn consumers(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let group = find(db, argv[2])?.group(argv[3]);
    let group = group.ok_or_else(|| no_group(argv[2], argv[3]))?;
    let summary = |consumer: &Consumer| {
        let inactive_ms = consumer.active_at_ms.map_or(-1, |at| elapsed_ms(db, at));
        Reply::Map(vec![
            row("name", Reply::bulk(consumer.name())),
            row("pending", Reply::count(consumer.pending_count())),
            row("idle", Reply::Int(elapsed_ms(db, consumer.seen_at_ms))),
            row("inactive", Reply::Int(inactive_ms)),
        ])
    };
    let all = group.consumers().map(|(_, consumer)| summary(consumer));
    Ok(Reply::Array(all.collect()))
}
