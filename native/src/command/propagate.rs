//! Translates each write to commands that have the same effect on a Redis replica.
//!
//! A replica has another clock, other random numbers and another implementation. So a rule replaces a command
//! that depends on them by its result. Rules use the commands of Redis 7.0, except for `HPEXPIREAT` and
//! `HPERSIST`, which only replicas with expiring hash fields receive.

use super::args::is_option;
use super::{Args, CommandResult, Locks, Spec, families::sort, families::stream, known};
use crate::keyspace::{Db, EntryView, Expiry};
use crate::rdb::payload;
use crate::rdb::scripts::dump_libraries;
use crate::rdb::write::replica_version;
use crate::reply::Reply;
use crate::value::{HashValue, Value};

/// Sends the effects of a successful request. It runs after the command, with its locks.
type Rule = fn(&Db<'_>, Args<'_>, &Reply);

/// Returns the rule of a write. A command without a rule causes a full resynchronization.
#[rustfmt::skip]
fn rule_of(name: &str) -> Option<Rule> {
    Some(match name {
        "append" | "setrange" | "incr" | "decr" | "incrby" | "decrby" | "mset" | "msetnx"
        | "setbit" | "bitop" | "bitfield" | "pfadd" | "hset" | "hmset" | "hsetnx" | "hdel"
        | "lpush" | "rpush" | "lpushx" | "rpushx" | "lpop" | "rpop" | "lmpop" | "lset" | "lrem" | "ltrim"
        | "linsert" | "lmove" | "rpoplpush"
        | "sadd" | "srem" | "smove" | "sunionstore" | "sinterstore" | "sdiffstore"
        | "zrem" | "zpopmin" | "zpopmax" | "zmpop" | "zdiffstore"
        | "xdel" | "xsetid" | "xgroup" | "xack"
        | "del" | "unlink" | "persist" | "rename" | "renamenx" | "copy" | "move"
        | "publish" | "spublish" => |db, argv, _| db.propagate(argv),
        "set" | "setnx" | "setex" | "psetex" | "getset" | "getdel" | "delifeq" | "incrbyfloat" | "pfmerge"
        | "restore" | "zunionstore" | "zinterstore" | "zrangestore" | "geosearchstore" => {
            |db, argv, _| value(db, argv[1])
        }
        "pfdebug" => |db, argv, _| value(db, argv[2]),
        "sort" => |db, argv, _| sort::destination(argv).into_iter().for_each(|key| value(db, key)),
        "georadius" | "georadiusbymember" => {
            |db, argv, _| known("georadius").keys_of(argv)[1..].iter().for_each(|key| value(db, key))
        }
        "expire" | "pexpire" | "expireat" | "pexpireat" | "getex" => expiry,
        "hincrby" | "hincrbyfloat" => field,
        "hexpire" | "hpexpire" | "hexpireat" | "hpexpireat" | "hpersist" => field_expiries,
        "zadd" | "zincrby" => |db, argv, _| scores(db, argv, 2),
        "geoadd" => |db, argv, _| scores(db, argv, 3),
        "spop" => popped_members,
        // The name without its first letter is that of the command that does not block.
        "blpop" | "brpop" | "bzpopmin" | "bzpopmax" => {
            |db, argv, reply| bulks(reply).take(1).for_each(|key| db.propagate(&[&argv[0][1..], key]))
        }
        "blmove" | "brpoplpush" => |db, argv, _| joined(db, &[&argv[0][1..]], &argv[1..argv.len() - 1]),
        "blmpop" | "bzmpop" => |db, argv, _| joined(db, &[&argv[0][1..]], &argv[2..]),
        "xadd" => stream::propagate::xadd,
        "xtrim" => stream::propagate::xtrim,
        "xreadgroup" => stream::propagate::xreadgroup,
        "xclaim" => stream::propagate::xclaim,
        "xautoclaim" => stream::propagate::xautoclaim,
        "swapdb" => swap,
        "function" => libraries,
        // The commands that they call are propagated.
        "eval" | "evalsha" | "fcall" | "holdfast.as" | "holdfast.follow"
        // Their functions propagate them, because that needs the state before the change.
        | "flushall" | "flushdb" | "zremrangebyrank" | "zremrangebyscore" | "zremrangebylex"
        // Redis does not replicate this state.
        | "script" | "holdfast.config" | "holdfast.watch" | "holdfast.unwatch" => |_, _, _| {},
        _ => return None,
    })
}

/// Writes that have an effect without a change of a key.
const KEYLESS: &[&str] = &["publish", "spublish", "function"];

impl Spec {
    /// Calls the function of the command, and sends its effects to the Redis replicas.
    ///
    /// # Errors
    /// The error of the command.
    #[inline]
    pub fn run(&self, db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
        // Without a lock, a replica can take its snapshot while the command runs.
        if self.write && (db.backlog().is_active() || self.locks == Locks::Nothing) {
            return self.run_and_propagate(db, argv);
        }
        self.call_handler(db, argv)
    }

    #[cold]
    fn run_and_propagate(&self, db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
        if self.locks == Locks::Keys {
            self.keys_of(argv)
                .iter()
                .for_each(|key| db.remove_if_expired(key));
        }
        let writes = db.writes();
        let reply = self.call_handler(db, argv)?;
        if db.backlog().is_active() && (db.writes() > writes || KEYLESS.contains(&self.name)) {
            match rule_of(self.name) {
                Some(rule) => rule(db, argv, &reply),
                None => db.backlog().invalidate(),
            }
        }
        Ok(reply)
    }
}

/// Sends a command that consists of two parts.
pub(super) fn joined(db: &Db<'_>, head: Args<'_>, rest: Args<'_>) {
    db.propagate(&[head, rest].concat());
}

/// Returns the items of an array or a set. Any other reply is its own item.
pub(super) fn items(reply: &Reply) -> &[Reply] {
    match reply {
        Reply::Array(items) | Reply::Set(items) => items,
        other => std::slice::from_ref(other),
    }
}

/// Returns the [`items`] that are strings.
pub(super) fn bulks(reply: &Reply) -> impl Iterator<Item = &[u8]> {
    items(reply).iter().filter_map(|item| match item {
        Reply::Bulk(bytes) => Some(&bytes[..]),
        _ => None,
    })
}

/// Formats a time of the keyspace's clock as Unix milliseconds.
pub(super) fn wall_time(db: &Db<'_>, ms: i64) -> Vec<u8> {
    db.wall_offset().to_wall(ms).to_string().into()
}

fn expiry_time(db: &Db<'_>, key: &[u8]) -> Option<Vec<u8>> {
    match db.expire_at(key)? {
        Expiry::At(ms) => Some(wall_time(db, ms)),
        _ => None,
    }
}

/// Sends the whole value of a key, and its expiry.
fn value(db: &Db<'_>, key: &[u8]) {
    match (db.peek_view(key), expiry_time(db, key).as_deref()) {
        (None, _) => db.propagate(&[b"DEL", key]),
        (Some(EntryView::Str(text)), None) => db.propagate(&[b"SET", key, text]),
        (Some(EntryView::Str(text)), Some(at)) => db.propagate(&[b"SET", key, text, b"PXAT", at]),
        (Some(view), at) => {
            let payload = payload::dump_as(view, db.wall_offset(), replica_version(db.backlog()));
            db.propagate(&[
                b"RESTORE",
                key,
                at.unwrap_or(b"0"),
                &payload,
                b"REPLACE",
                b"ABSTTL",
            ]);
        }
    }
}

fn expiry(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    let key = argv[1];
    match expiry_time(db, key) {
        Some(at) => db.propagate(&[b"PEXPIREAT", key, &at]),
        None if db.exists(key) => db.propagate(&[b"PERSIST", key]),
        None => db.propagate(&[b"DEL", key]),
    }
}

fn hash_at<'d>(db: &'d Db<'_>, key: &[u8]) -> Option<&'d HashValue> {
    match db.peek_view(key)? {
        EntryView::Value(Value::Hash(hash)) => Some(hash),
        _ => None,
    }
}

/// Sends the value of a field. `HSET` removes its expiry, so that follows.
fn field(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    let (key, field) = (argv[1], argv[2]);
    if let Some(hash) = hash_at(db, key)
        && let Some(value) = hash.get(field)
    {
        db.propagate(&[b"HSET", key, field, &value.to_cow()]);
        if hash.expiry(field).flatten().is_some() {
            field_expiry(db, key, field);
        }
    }
}

/// The reply has an item for each field, and the fields are the last arguments.
fn field_expiries(db: &Db<'_>, argv: Args<'_>, reply: &Reply) {
    for field in &argv[argv.len() - items(reply).len()..] {
        field_expiry(db, argv[1], field);
    }
}

fn field_expiry(db: &Db<'_>, key: &[u8], field: &[u8]) {
    match hash_at(db, key).and_then(|hash| hash.expiry(field)) {
        None => db.propagate(&[b"HDEL", key, field]),
        Some(_) if !db.backlog().has_field_expiries() => {}
        Some(None) => db.propagate(&[b"HPERSIST", key, b"FIELDS", b"1", field]),
        Some(Some(ms)) => db.propagate(&[b"HPEXPIREAT", key, &wall_time(db, ms), b"FIELDS", b"1", field]),
    }
}

/// Sends the resulting scores, because Valkey accepts fewer notations of numbers. Every `step`th argument from the
/// end is a member. If an option is also the name of a member, its unchanged score is sent.
fn scores(db: &Db<'_>, argv: Args<'_>, step: usize) {
    let Some(EntryView::Value(Value::ZSet(zset))) = db.peek_view(argv[1]) else {
        return;
    };
    let members = argv[2..].iter().rev().step_by(step);
    let scored: Vec<_> = members
        .filter_map(|&member| Some((format!("{:e}", zset.score(member)?), member)))
        .collect();
    let pairs: Vec<_> = scored
        .iter()
        .flat_map(|(score, member)| [score.as_bytes(), member])
        .collect();
    if !pairs.is_empty() {
        joined(db, &[b"ZADD", argv[1]], &pairs);
    }
}

fn popped_members(db: &Db<'_>, argv: Args<'_>, reply: &Reply) {
    let members: Vec<_> = bulks(reply).collect();
    if !members.is_empty() {
        joined(db, &[b"SREM", argv[1]], &members);
    }
}

/// Each of several shards swaps only its own keys, which no command can express.
fn swap(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    match db.scripts().shard.get() {
        Some((_, 2..)) => db.backlog().invalidate(),
        _ => db.propagate(argv),
    }
}

/// Sends all libraries of the first shard, which a snapshot may already contain. The lock of the catalog orders
/// the changes of several threads.
fn libraries(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    let changes = ["LOAD", "DELETE", "FLUSH", "RESTORE"]
        .iter()
        .any(|name| is_option(argv[1], name));
    if changes && db.scripts().shard.get().is_none_or(|&(shard, _)| shard == 0) {
        db.scripts().edit(|catalog| {
            let payload = dump_libraries(&catalog.libraries);
            db.backlog().send(&[b"FUNCTION", b"RESTORE", &payload, b"FLUSH"]);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::rule_of;
    use crate::command::table;
    use crate::version::LOCAL;

    #[test]
    fn every_write_has_a_rule() {
        let missing = table(LOCAL).filter(|spec| spec.write && rule_of(spec.name).is_none());
        let names: Vec<_> = missing.map(|spec| spec.name).collect();
        assert!(names.is_empty(), "add {names:?} to `rule_of`");
    }
}
