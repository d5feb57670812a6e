//! `XPENDING`.

use super::args::{elapsed_ms, id_reply, interval_end, interval_start, no_key_or_group};
use crate::command::args::{int, is_option};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Db, ELEMENT_STEPS};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{Group, Pending, StreamId};

/// The arguments that select pending entries.
struct Query<'a> {
    min_idle_ms: i64,
    from: StreamId,
    to: StreamId,
    count: usize,
    consumer: Option<&'a [u8]>,
}

impl<'a> Query<'a> {
    /// Returns `None` if the request asks for a summary.
    fn parse(argv: Args<'a>) -> Result<Option<Query<'a>>, Status> {
        let mut rest = &argv[3..];
        if rest.is_empty() {
            return Ok(None);
        }
        if !(3..=6).contains(&rest.len()) {
            return Err(Status::Syntax);
        }
        let mut min_idle_ms = 0;
        if is_option(rest[0], "IDLE") {
            min_idle_ms = int(rest[1])?;
            rest = &rest[2..];
        }
        let (from, to, count, consumer) = match rest {
            [from, to, count] => (from, to, count, None),
            // Redis ignores arguments after the consumer.
            [from, to, count, consumer, ..] => (from, to, count, Some(*consumer)),
            _ => return Err(Status::Syntax),
        };
        let count = usize::try_from(int(count)?).unwrap_or(0);
        Ok(Some(Query {
            min_idle_ms,
            from: interval_start(from)?,
            to: interval_end(to)?,
            count,
            consumer,
        }))
    }
}

pub fn xpending(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let query = Query::parse(argv)?;
    let stream = db.get::<StreamValue>(argv[1])?;
    let group = stream.and_then(|stream| stream.group(argv[2]));
    let group = group.ok_or_else(|| no_key_or_group(argv[1], argv[2], ""))?;
    Ok(match query {
        Some(query) => Reply::Array(list(db, group, &query)?),
        None => {
            db.charge(group.consumer_count())?;
            summary(group)
        }
    })
}

fn summary(group: &Group) -> Reply {
    let mut ids = group.pending_between(StreamId::MIN, StreamId::MAX);
    let Some((first, _)) = ids.next() else {
        return Reply::Array(vec![Reply::Int(0), Reply::Null, Reply::Null, Reply::NullArray]);
    };
    let last = ids.next_back().map_or(first, |(id, _)| id);
    let owners = group
        .consumers()
        .filter(|(_, consumer)| consumer.pending_count() > 0);
    let owners = owners.map(|(_, consumer)| {
        let count = consumer.pending_count().to_string();
        Reply::Array(vec![
            Reply::bulk(consumer.name()),
            Reply::Bulk(count.into_bytes()),
        ])
    });
    Reply::Array(vec![
        Reply::count(group.pending_count()),
        id_reply(first),
        id_reply(last),
        Reply::Array(owners.collect()),
    ])
}

fn list(db: &Db<'_>, group: &Group, query: &Query<'_>) -> Result<Vec<Reply>, Status> {
    // With `IDLE`, the command can visit all pending entries and return none.
    let is_idle = |(_, pending): &(StreamId, Pending)| {
        db.record_steps(if query.consumer.is_some() {
            ELEMENT_STEPS
        } else {
            2
        });
        query.min_idle_ms == 0 || elapsed_ms(db, pending.delivered_at_ms) >= query.min_idle_ms
    };
    let found: Vec<_> = match query.consumer.map(|name| group.find_consumer(name)) {
        None => {
            let all = group.pending_between(query.from, query.to);
            all.filter(is_idle).take(query.count).collect()
        }
        Some(None) => Vec::new(),
        Some(Some(slot)) => {
            let owned = group.consumer(slot).owned(query.from, query.to);
            let owned = owned.filter_map(|id| group.pending(id).map(|pending| (id, pending)));
            owned.filter(is_idle).take(query.count).collect()
        }
    };
    let owner = |pending: &Pending| group.consumer(pending.consumer()).name();
    db.check_reply(found.iter().map(|(_, pending)| owner(pending).len()))?;
    let row = |(id, pending): (StreamId, Pending)| {
        Reply::Array(vec![
            id_reply(id),
            Reply::bulk(owner(&pending)),
            Reply::Int(elapsed_ms(db, pending.delivered_at_ms)),
            Reply::Int(pending.deliveries as i64),
        ])
    };
    Ok(found.into_iter().map(row).collect())
}
