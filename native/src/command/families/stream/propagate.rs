//! The rules of [`crate::command::propagate`] for streams.

use super::references::Removal;
use super::{args, read};
use crate::command::Args;
use crate::command::propagate::{bulks, items, joined, wall_time};
use crate::keyspace::{Db, EntryView};
use crate::reply::Reply;
use crate::value::stream::StreamId;
use crate::value::{StreamValue, Value};

fn stream_at<'d>(db: &'d Db<'_>, key: &[u8]) -> Option<&'d StreamValue> {
    match db.peek_view(key)? {
        EntryView::Value(Value::Stream(stream)) => Some(stream),
        _ => None,
    }
}

fn text(value: impl ToString) -> Vec<u8> {
    value.to_string().into()
}

/// The length to which a replica trims. Approximate trimming depends on the sizes of the nodes, so the replica cannot
/// use the threshold of the request. It deletes the entries of [`Removal::by_id`] afterwards.
fn length(db: &Db<'_>, key: &[u8], trimmed: &Removal) -> Vec<u8> {
    text(db.lengths(key).1 + trimmed.by_id.len())
}

pub fn xadd(db: &Db<'_>, key: &[u8], id: StreamId, fields: Args<'_>, trimmed: Option<&Removal>) {
    if !db.backlog().is_active() {
        return;
    }
    let id = text(id);
    let Some(trimmed) = trimmed else {
        return joined(db, &[b"XADD", key, &id], fields);
    };
    joined(
        db,
        &[b"XADD", key, b"MAXLEN", &length(db, key, trimmed), &id],
        fields,
    );
    removal(db, key, trimmed);
}

pub fn xtrim(db: &Db<'_>, key: &[u8], trimmed: &Removal) {
    if db.backlog().is_active() && trimmed.entries > 0 {
        db.propagate(&[b"XTRIM", key, b"MAXLEN", &length(db, key, trimmed)]);
        removal(db, key, trimmed);
    }
}

/// Sends the pending entries that were released, and the deletions that trimming cannot express.
pub fn removal(db: &Db<'_>, key: &[u8], removal: &Removal) {
    if !db.backlog().is_active() {
        return;
    }
    let groups = stream_at(db, key).map_or(&[][..], StreamValue::groups);
    let mut released = removal.released.clone();
    released.sort_unstable();
    for of_group in released.chunk_by(|one, next| one.0 == next.0) {
        let name = groups[of_group[0].0].name();
        let ids: Vec<_> = of_group.iter().map(|&(_, id)| id).collect();
        with_ids(db, &[b"XACK", key, name], &ids);
    }
    with_ids(db, &[b"XDEL", key], &removal.by_id);
}

/// Sends `head` with all ids, in commands of a moderate length. Sends nothing if there are none.
fn with_ids(db: &Db<'_>, head: Args<'_>, ids: &[StreamId]) {
    const IDS_MAX: usize = 1024;
    for chunk in ids.chunks(IDS_MAX) {
        let texts: Vec<_> = chunk.iter().map(text).collect();
        joined(db, head, &texts.iter().map(Vec::as_slice).collect::<Vec<_>>());
    }
}

pub fn xreadgroup(db: &Db<'_>, argv: Args<'_>, reply: &Reply) {
    let Ok(read::Request {
        group: Some((group, consumer)),
        keys,
        ..
    }) = read::Request::parse(argv, true)
    else {
        unreachable!("the command has parsed its arguments")
    };
    let served = match reply {
        Reply::ByKey(served) => &served[..],
        _ => &[],
    };
    for &key in keys {
        let of_key = served.iter().filter(|(name, _)| bulks(name).eq([key]));
        deliveries(
            db,
            [key, group, consumer],
            of_key.flat_map(|(_, entries)| ids_of(entries)),
        );
    }
}

pub fn xclaim(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    let ids = argv[5..].iter().map_while(|arg| args::id(arg, 0).ok());
    deliveries(db, [argv[1], argv[2], argv[3]], ids);
}

/// The claimed and the deleted entries follow the cursor in the reply.
pub fn xautoclaim(db: &Db<'_>, argv: Args<'_>, reply: &Reply) {
    deliveries(
        db,
        [argv[1], argv[2], argv[3]],
        items(reply)[1..].iter().flat_map(ids_of),
    );
}

/// Returns the ids of an array of entries or ids.
fn ids_of(entries: &Reply) -> impl Iterator<Item = StreamId> {
    items(entries)
        .iter()
        .filter_map(|entry| args::id(bulks(entry).next()?, 0).ok())
}

/// Sends the consumer, the state of these entries in its group, and the position of the group.
fn deliveries(db: &Db<'_>, [key, name, consumer]: [&[u8]; 3], ids: impl Iterator<Item = StreamId>) {
    let Some((log, group)) = stream_at(db, key).and_then(|stream| Some((stream.log(), stream.group(name)?)))
    else {
        return;
    };
    db.propagate(&[b"XGROUP", b"CREATECONSUMER", key, name, consumer]);
    for id in ids {
        match group.pending(id) {
            None => db.propagate(&[b"XACK", key, name, &text(id)]),
            // `XCLAIM` would release a deleted entry, which a read of the history leaves pending.
            Some(_) if !log.contains(id) => {}
            Some(pending) => {
                let owner = group.consumer(pending.consumer()).name();
                let (time, count) = (wall_time(db, pending.delivered_at_ms), text(pending.deliveries));
                let options: Args<'_> = &[b"TIME", &time, b"RETRYCOUNT", &count, b"FORCE", b"JUSTID"];
                joined(db, &[b"XCLAIM", key, name, owner, b"0", &text(id)], options);
            }
        }
    }
    let read = group.entries_read.and_then(|read| i64::try_from(read).ok());
    let position: Args<'_> = &[&text(group.last_id), b"ENTRIESREAD", &text(read.unwrap_or(-1))];
    joined(db, &[b"XGROUP", b"SETID", key, name], position);
}
