//! `XREAD` and `XREADGROUP`. Both return at once. Callers that want to wait use
//! [`crate::keyspace::blocking`].

use super::args::{claimed_reply, entry_reply, id, id_reply, no_key_or_group};
use super::claim::claim_idle;
use super::group::consume;
use crate::command::args::{int, is_option};
use crate::command::{Args, CommandResult, FoundKeys, Wait};
use crate::keyspace::blocking::{Kind, StreamRead};
use crate::keyspace::{Db, READ_BYTES_PER_STEP, SLOT_BYTES};
use crate::reply::Reply;
use crate::resp::encode_request;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{Entry, EntryLog, Group, Slot, StreamId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of arguments of an option, including its name.
fn option_len(arg: &[u8]) -> usize {
    let takes_one = ["COUNT", "BLOCK", "CLAIM"]
        .iter()
        .any(|name| is_option(arg, name));
    match arg {
        _ if takes_one => 2,
        _ if is_option(arg, "GROUP") => 3,
        _ => 1,
    }
}

/// The position of the first key, which follows `STREAMS`.
fn first_key(argv: Args<'_>) -> Option<usize> {
    let mut at = 1;
    while !is_option(argv.get(at)?, "STREAMS") {
        at += option_len(argv[at]);
    }
    Some(at + 1)
}

/// The keys are the first half of the arguments after `STREAMS`.
pub fn keys(argv: Args<'_>) -> FoundKeys {
    let Some(first) = first_key(argv) else {
        return FoundKeys::At(Default::default());
    };
    let count = argv.len().saturating_sub(first) / 2;
    FoundKeys::At((first..first + count).collect())
}

/// The parsed arguments of a request. The ids are parsed later.
#[derive(Default)]
pub struct Request<'a> {
    pub group: Option<(&'a [u8], &'a [u8])>,
    /// The position of the group's name.
    group_at: Option<usize>,
    /// `BLOCK`. 0 means no timeout.
    timeout_ms: Option<i64>,
    /// Maximum number of entries. 0 means no limit.
    count: usize,
    noack: bool,
    /// `CLAIM`: pending entries that have been idle for this time are delivered before new ones.
    min_idle_ms: Option<i64>,
    pub keys: &'a [&'a [u8]],
    ids: &'a [&'a [u8]],
}

impl<'a> Request<'a> {
    pub fn parse(argv: Args<'a>, of_group: bool) -> Result<Request<'a>, Status> {
        let mut request = Request::default();
        let mut at = 1;
        while let Some(&arg) = argv.get(at) {
            let values = &argv[at + 1..];
            match values {
                [value, ..] if is_option(arg, "BLOCK") => request.timeout_ms = Some(timeout_ms(value)?),
                [value, ..] if is_option(arg, "COUNT") => {
                    request.count = usize::try_from(int(value)?).unwrap_or(0);
                }
                [value, ..] if is_option(arg, "CLAIM") => {
                    only_of_group("CLAIM", of_group)?;
                    request.min_idle_ms = Some(min_idle_ms(value)?);
                }
                [_, ..] if is_option(arg, "STREAMS") => {
                    return request.with_streams(values, of_group);
                }
                [group, consumer, ..] if is_option(arg, "GROUP") => {
                    only_of_group("GROUP", of_group)?;
                    request.group = Some((*group, *consumer));
                    request.group_at = Some(at + 1);
                }
                _ if is_option(arg, "NOACK") => {
                    only_of_group("NOACK", of_group)?;
                    request.noack = true;
                }
                _ => return Err(Status::Syntax),
            }
            at += option_len(arg);
        }
        Err(Status::Syntax)
    }

    fn with_streams(mut self, streams: &'a [&'a [u8]], of_group: bool) -> Result<Self, Status> {
        if !streams.len().is_multiple_of(2) {
            let (name, symbol) = if of_group {
                ("xreadgroup", '>')
            } else {
                ("xread", '$')
            };
            return Err(Status::Owned(format!(
                "ERR Unbalanced '{name}' list of streams: for each stream key an ID or '{symbol}' must be specified."
            )));
        }
        if of_group && self.group.is_none() {
            return Err(Status::Text("ERR Missing GROUP option for XREADGROUP"));
        }
        (self.keys, self.ids) = streams.split_at(streams.len() / 2);
        Ok(self)
    }

    fn limit(&self) -> usize {
        limit_of(self.count)
    }
}

/// See [`crate::command::wait_of`].
pub fn wait_of(argv: Args<'_>, kind: Kind) -> Option<Wait> {
    let request = Request::parse(argv, kind == Kind::Group).ok()?;
    let first_id = argv.len() - request.ids.len();
    Some(Wait {
        kind,
        keys: first_id - request.keys.len()..first_id,
        timeout_ms: request.timeout_ms? as f64,
        group_at: request.group_at,
        min_idle_ms: request.min_idle_ms,
    })
}

fn limit_of(count: usize) -> usize {
    if count == 0 { usize::MAX } else { count }
}

fn only_of_group(option: &str, of_group: bool) -> Result<(), Status> {
    if of_group {
        return Ok(());
    }
    Err(Status::Owned(format!(
        "ERR The {option} option is only supported by XREADGROUP. You called XREAD instead."
    )))
}

fn timeout_ms(arg: &[u8]) -> Result<i64, Status> {
    match int(arg) {
        Ok(ms @ 0..) => Ok(ms),
        Ok(_) => Err(Status::Text("ERR timeout is negative")),
        Err(_) => Err(Status::Text("ERR timeout is not an integer or out of range")),
    }
}

fn min_idle_ms(arg: &[u8]) -> Result<i64, Status> {
    match int(arg) {
        Ok(ms @ 0..) => Ok(ms),
        Ok(_) => Err(Status::Text("ERR min-idle-time must be a positive integer")),
        Err(_) => Err(Status::Text(
            "ERR min-idle-time is not an integer or out of range",
        )),
    }
}

fn reply(found: Vec<(Reply, Reply)>) -> Reply {
    if found.is_empty() {
        Reply::NullArray
    } else {
        Reply::ByKey(found)
    }
}

pub fn xread(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let request = Request::parse(argv, false)?;
    let streams = request.keys.iter().zip(request.ids);
    let after: Result<Vec<_>, Status> = streams
        .map(|(key, arg)| after(db.get::<StreamValue>(key)?, arg))
        .collect();
    let (mut found, mut bytes) = (Vec::new(), 0);
    for (key, after) in request.keys.iter().zip(after?) {
        // A key can be repeated.
        db.check_reply([bytes])?;
        let Some(stream) = db.get::<StreamValue>(key)? else {
            continue;
        };
        let Some(from) = after.next() else { continue };
        let entries = stream.log().range(from, StreamId::MAX);
        let entries: Vec<_> = entries.take(request.limit()).map(entry_reply).collect();
        let entry_bytes: usize = entries.iter().map(Reply::bytes).sum();
        db.charge(entry_bytes / READ_BYTES_PER_STEP)?;
        bytes += entry_bytes;
        if !entries.is_empty() {
            found.push((Reply::bulk(key), Reply::Array(entries)));
        }
    }
    Ok(reply(found))
}

/// An `XREAD` that waits.
#[derive(Debug)]
struct BlockedRead {
    ids: Vec<Box<[u8]>>,
    /// 0 means no limit.
    count: usize,
}

impl StreamRead for BlockedRead {
    fn range(&self, position: usize, stream: Option<&StreamValue>) -> Option<(StreamId, usize)> {
        let after = after(stream, self.ids.get(position)?).ok()?;
        Some((after.next()?, limit_of(self.count)))
    }

    fn entry_reply(&self, entry: Entry<'_>) -> Reply {
        entry_reply(entry)
    }

    fn encode(&self, keys: &[&[u8]]) -> Vec<u8> {
        let (count, mut out) = (self.count.to_string(), Vec::new());
        let mut argv: Vec<&[u8]> = vec![b"XREAD", b"COUNT", count.as_bytes(), b"STREAMS"];
        argv.extend_from_slice(keys);
        argv.extend(self.ids.iter().map(|id| &**id));
        encode_request(&argv, &mut out);
        out
    }

    fn keys<'a>(&self, argv: &'a [&'a [u8]]) -> &'a [&'a [u8]] {
        let streams = self.ids.len();
        &argv[argv.len() - 2 * streams..][..streams]
    }
}

/// Parses an `XREAD` for its waiter. Returns `None` if the command is going to fail.
pub fn blocked_read(argv: Args<'_>) -> Option<Arc<dyn StreamRead>> {
    let request = Request::parse(argv, false).ok()?;
    let ids = request
        .ids
        .iter()
        .map(|&arg| after(None, arg).ok().map(|_| arg.into()));
    let (ids, count) = (ids.collect::<Option<_>>()?, request.count);
    Some(Arc::new(BlockedRead { ids, count }))
}

/// Parses an id of `XREAD`, which returns the entries after it.
fn after(stream: Option<&StreamValue>, arg: &[u8]) -> Result<StreamId, Status> {
    let log = stream.map(StreamValue::log);
    match arg {
        b"$" => Ok(log.map_or(StreamId::MIN, EntryLog::last_id)),
        b"+" => {
            let before_last = |log: &EntryLog| match log.last_live_id() {
                Some(last) => last.previous().unwrap_or(StreamId::MIN),
                None => log.last_id(),
            };
            Ok(log.map_or(StreamId::MIN, before_last))
        }
        b">" => Err(Status::Text(
            "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
        )),
        _ => id(arg, 0),
    }
}

/// The entries that a consumer requests.
#[derive(Clone, Copy)]
enum From {
    /// `>`: entries that the group has not delivered yet.
    New,
    /// Pending entries of this consumer after this id.
    History(StreamId),
}

impl From {
    fn parse(arg: &[u8]) -> Result<From, Status> {
        let meaningless = |symbol: &str| {
            Status::Owned(format!(
                "ERR The {symbol} ID is meaningless in the context of XREADGROUP: you want to read the history of \
                 this consumer by specifying a proper ID, or use the > ID to get new messages. The {symbol} ID would \
                 just return an empty result set."
            ))
        };
        match arg {
            b"$" => Err(meaningless("$")),
            b"+" => Err(meaningless("+")),
            b">" => Ok(From::New),
            _ => id(arg, 0).map(From::History),
        }
    }
}

pub fn xreadgroup(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let request = Request::parse(argv, true)?;
    let Some((group, consumer)) = request.group else {
        return Err(Status::Syntax);
    };
    let mut asked = Vec::with_capacity(request.keys.len());
    for (key, arg) in request.keys.iter().zip(request.ids) {
        let stream = db.get::<StreamValue>(key)?;
        if stream.and_then(|stream| stream.group(group)).is_none() {
            return Err(no_key_or_group(key, group, " in XREADGROUP with GROUP option"));
        }
        asked.push(From::parse(arg)?);
    }
    let now_ms = db.clock_ms();
    db.check_room(SLOT_BYTES)?;
    let (mut found, mut bytes, mut steps) = (Vec::new(), 0, 0);
    let mut searched = BTreeSet::new();
    for (key, from) in request.keys.iter().zip(asked) {
        // A key can be repeated. An error would hide the entries that earlier keys have delivered, so at a limit
        // the command returns fewer entries, as with a lower `COUNT`.
        if bytes > db.reply_bytes_max() {
            break;
        }
        let room = db.room().filter(|_| !request.noack);
        let count = request
            .limit()
            .min(room.map_or(usize::MAX, |room| room / SLOT_BYTES));
        // With an idle time of 0, a request that repeats a key would claim the same entries again and again.
        let min_idle_ms = request.min_idle_ms.filter(|_| searched.insert(key));
        let served = consume(db, key, group, consumer, |log, group| {
            let (slot, _) = group.create_consumer(consumer, now_ms);
            group.touch_seen(slot, now_ms);
            match from {
                From::New => {
                    let mut entries = min_idle_ms.map_or_else(Vec::new, |ms| {
                        claim_idle(log, group, slot, (now_ms, ms), request.limit(), &mut steps)
                    });
                    let count = count.min(request.limit() - entries.len());
                    entries.extend(deliver(log, group, slot, count, &request, now_ms));
                    Some(entries).filter(|entries| !entries.is_empty())
                }
                From::History(after) => Some(deliver_again(log, group, slot, after, request.limit(), now_ms)),
            }
        })?;
        if let Some(entries) = served.flatten() {
            bytes += entries.iter().map(Reply::bytes).sum::<usize>();
            found.push((Reply::bulk(key), Reply::Array(entries)));
        }
    }
    db.record_steps(steps);
    Ok(reply(found))
}

/// Delivers new entries to a consumer.
fn deliver(
    log: &EntryLog,
    group: &mut Group,
    slot: Slot,
    count: usize,
    request: &Request<'_>,
    now_ms: i64,
) -> Vec<Reply> {
    let Some(from) = group.last_id.next() else {
        return Vec::new();
    };
    let mut entries = Vec::new();
    for entry in log.range(from, StreamId::MAX).take(count) {
        let id = entry.id;
        // Counting on is only right if no entry between the previous delivery and this one has been removed.
        let is_next = group.last_id >= log.first_id() && !log.has_tombstones_from(group.last_id);
        match group.entries_read {
            Some(read) if is_next => group.entries_read = Some(read + 1),
            _ if log.entries_added() > 0 => group.entries_read = log.entries_up_to(id),
            _ => {}
        }
        group.last_id = id;
        if !request.noack {
            group.assign(id, slot, now_ms, 1);
            group.touch_active(slot, Some(now_ms));
        }
        entries.push(match request.min_idle_ms {
            Some(_) => claimed_reply(entry, 0, 0),
            None => entry_reply(entry),
        });
    }
    entries
}

/// Delivers the pending entries of a consumer again. A deleted entry has no fields.
fn deliver_again(
    log: &EntryLog,
    group: &mut Group,
    slot: Slot,
    after: StreamId,
    limit: usize,
    now_ms: i64,
) -> Vec<Reply> {
    let Some(from) = after.next() else {
        return Vec::new();
    };
    let owned = group.consumer(slot).owned(from, StreamId::MAX);
    let ids: Vec<_> = owned.take(limit).collect();
    let again = ids.into_iter().map(|id| match log.get(id) {
        Some(entry) => {
            let deliveries = group.pending(id).map_or(0, |pending| pending.deliveries);
            group.assign(id, slot, now_ms, deliveries.saturating_add(1));
            entry_reply(entry)
        }
        None => Reply::Array(vec![id_reply(id), Reply::NullArray]),
    });
    again.collect()
}
