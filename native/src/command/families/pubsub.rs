//! `PUBLISH`, `SPUBLISH` and `PUBSUB`. A message is a write, so that the log brings it to all peers in order.

use crate::command::args;
use crate::command::row::*;
use crate::command::subcommand::{dispatch, help, misused};
use crate::command::{Args, CommandResult};
use crate::keyspace::Db;
use crate::keyspace::changes::broker::Topic::{self, Channel, Pattern, ShardChannel};
use crate::reply::Reply;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    write("publish", 3, Keys::None, Plain, &[PubSub, Loading, Stale, Fast, Inline],
        |db, argv| publish(db, argv, Channel))
        .propagates(Always(|db, argv, _| db.propagate(argv))),
    write("spublish", 3, ONE, Plain, &[PubSub, Loading, Stale, Fast, Inline],
        |db, argv| publish(db, argv, ShardChannel))
        .uses(&[NOT_KEY]).propagates(Always(|db, argv, _| db.propagate(argv))),
    read("pubsub", -2, Keys::None, Plain, &[PubSub, Loading, Stale], |db, argv| dispatch(db, argv, PUBSUB))
        .subcommands(PUBSUB),
];

const HELP: &[&str] = &[
    "PUBSUB <subcommand> [<argument> ...]. Subcommands are:",
    "CHANNELS [<pattern>]",
    "    List the channels that have a subscriber on any peer.",
    "NUMSUB [<channel> ...]",
    "    Count the subscribers of each channel on all peers, without patterns.",
    "NUMPAT",
    "    Count the patterns that have a subscriber on any peer.",
    "SHARDCHANNELS [<pattern>]",
    "    Like CHANNELS, for SSUBSCRIBE.",
    "SHARDNUMSUB [<channel> ...]",
    "    Like NUMSUB, for SSUBSCRIBE.",
    "HELP",
    "    Print this text.",
];

fn publish(db: &mut Db<'_>, argv: Args<'_>, topic: Topic) -> CommandResult {
    Ok(Reply::count(db.publish(topic, argv[1], argv[2])))
}

#[rustfmt::skip]
const PUBSUB: &[Spec] = &[
    read("channels", -2, Keys::None, Plain, &[], |db, argv| channels(db, argv, Channel)),
    read("numsub", -2, Keys::None, Plain, &[], |db, argv| counts(db, argv, Channel)),
    read("shardchannels", -2, Keys::None, Plain, &[], |db, argv| channels(db, argv, ShardChannel)),
    read("shardnumsub", -2, Keys::None, Plain, &[], |db, argv| counts(db, argv, ShardChannel)),
    read("numpat", 2, Keys::None, Plain, &[], |db, _| Ok(Reply::count(db.broker().name_count(Pattern)))),
    read("help", 2, Keys::None, Plain, &[], |_, _| help(HELP)),
];

fn channels(db: &mut Db<'_>, argv: Args<'_>, topic: Topic) -> CommandResult {
    let pattern = match argv[2..] {
        [] => b"*",
        [pattern] => pattern,
        _ => return Err(misused(argv, "PUBSUB")),
    };
    db.expect_work(|| db.broker().name_count(topic) * (crate::keyspace::ELEMENT_STEPS + pattern.len()));
    let names = db.broker().names(topic);
    let matching = args::matching(pattern, &names, |name| name.to_vec())?;
    Ok(Reply::Array(
        matching.into_iter().map(|name| Reply::bulk(name)).collect(),
    ))
}

fn counts(db: &mut Db<'_>, argv: Args<'_>, topic: Topic) -> CommandResult {
    let counted = |name: &&[u8]| [Reply::bulk(name), Reply::count(db.broker().count(topic, name))];
    Ok(Reply::Array(argv[2..].iter().flat_map(counted).collect()))
}
