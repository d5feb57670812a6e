//! `EVAL` and `SCRIPT`. `function` has `FCALL` and `FUNCTION`, and `host` runs the commands of a script.
//! `caller` and `observed` bring what only the process of the caller knows to all peers.

mod caller;
mod cost;
mod function;
mod host;
mod info;
mod observed;
pub(super) mod prediction;
mod refusal;

pub use caller::wrap_for_client;
pub use host::kill_script;
pub use observed::observe;

use super::args::{self, is_option};
use super::row::*;
use super::subcommand::{self, dispatch, help};
use super::{Args, CommandResult, Grows, Handler, Locks};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::script::{Call, Origin, SOURCE_BYTES_MAX, Script, sha_of};
use crate::status::Status;
use caller::{Caller, WRAPPER_LENGTH};
use function::FUNCTION;
use host::Access::{self, Read, Write};
use std::sync::Arc;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    runs_script("eval", Write, |db, argv| eval(db, argv, Write, Caller::default())),
    runs_script("eval_ro", Read, |db, argv| eval(db, argv, Read, Caller::default())),
    runs_script("evalsha", Write, |db, argv| evalsha(db, argv, Write, Caller::default())),
    runs_script("evalsha_ro", Read, |db, argv| evalsha(db, argv, Read, Caller::default())),
    runs_script("fcall", Write, |db, argv| function::fcall(db, argv, Write, Caller::default())),
    runs_script("fcall_ro", Read, |db, argv| function::fcall(db, argv, Read, Caller::default())),
    Spec {
        arity: -7,
        keys: Keys::Counted { at: 6 },
        ..runs_script("holdfast.as", Write, |db, argv| run_as(db, argv, Write))
    },
    Spec {
        arity: -7,
        keys: Keys::Counted { at: 6 },
        ..runs_script("holdfast.as_ro", Read, |db, argv| run_as(db, argv, Read))
    },
    // These run on every shard, because each shard has its own catalog.
    Spec {
        locks: Locks::Nothing,
        ..write("holdfast.cache", 2, Keys::All, Cost::Script, &[NoScript],
            |db, argv| load_command(db, argv[1], Origin::Evaluated))
            .propagates(Never)
    },
    Spec {
        locks: Locks::Nothing,
        ..write("script", -2, Keys::All, Cost::Script, &[NoScript], |db, argv| dispatch(db, argv, SCRIPT))
            .propagates(Never).subcommands(SCRIPT)
    },
    Spec {
        locks: Locks::Nothing,
        grows: Grows::Some(|argv| subcommand::grows(argv, FUNCTION)),
        ..write("function", -2, Keys::All, Cost::Script, &[NoScript, PerNode],
            |db, argv| dispatch(db, argv, FUNCTION))
            .propagates(Always(function::propagate_libraries)).subcommands(FUNCTION)
    },
];

const fn runs_script(name: &'static str, access: Access, handler: Handler) -> Spec {
    const WRITING: &[Flag] = &[NoScript, Stale, SkipMonitor, NoMandatoryKeys];
    const READING: &[Flag] = &[ReadOnly, NoScript, Stale, SkipMonitor, NoMandatoryKeys];
    let keys = Keys::Counted { at: 2 };
    let row = match access {
        Read => read(name, -3, keys, Cost::Script, READING, handler),
        Write => write(name, -3, keys, Cost::Script, WRITING, handler)
            .uses(&[RW_ACCESS_UPDATE])
            .propagates(ByHandler),
    };
    Spec {
        locks: Locks::OnDemand,
        ..row
    }
}

const NO_SCRIPT: Status = Status::Text("NOSCRIPT No matching script. Please use EVAL.");

/// Returns the keys and the other arguments of a script.
fn split_arguments(argv: Args<'_>) -> Result<(Args<'_>, Args<'_>), Status> {
    let keys = usize::try_from(args::int(argv[2])?)
        .map_err(|_| Status::Text("ERR Number of keys can't be negative"))?;
    argv[3..].split_at_checked(keys).ok_or(Status::Text(
        "ERR Number of keys can't be greater than number of args",
    ))
}

/// Whether a command may add a script to the catalog, or record its use. With a log, only one peer executes a read.
/// If the read changed which scripts that peer keeps, a later `EVALSHA` would run on some peers, and fail with
/// `NOSCRIPT` on the others.
fn may_change_catalog(db: &Db<'_>, access: Access) -> bool {
    access == Write || !db.follows_log()
}

fn cached(db: &Db<'_>, sha: &[u8], access: Access, origin: Origin) -> Option<Arc<Script>> {
    match may_change_catalog(db, access) {
        true => db.scripts().edit(|catalog| catalog.use_script(sha, origin)),
        false => db.scripts().find(|catalog| catalog.script(sha)),
    }
}

/// Compiles a script, and adds it to the catalog if the command may do so.
fn load(db: &Db<'_>, source: &[u8], access: Access, origin: Origin) -> Result<Arc<Script>, Status> {
    // A longer source is never cached, and hashing it would only delay its refusal.
    if source.len() <= SOURCE_BYTES_MAX
        && let Some(known) = cached(db, &sha_of(source), access, origin)
    {
        return Ok(known);
    }
    let scripts = db.scripts();
    let script = Arc::new(Script::parse(source)?);
    host::agreed(db, access, scripts.engine.check(&script))?;
    if may_change_catalog(db, access) {
        scripts.edit(|catalog| catalog.add_script(script.clone(), origin));
    }
    Ok(script)
}

fn load_command(db: &Db<'_>, source: &[u8], origin: Origin) -> CommandResult {
    Ok(Reply::bulk(&load(db, source, Write, origin)?.sha))
}

/// `HOLDFAST.AS`, which [`caller`] describes.
fn run_as(db: &mut Db<'_>, argv: Args<'_>, access: Access) -> CommandResult {
    let (caller, argv) = (Caller::begin(db, argv), &argv[WRAPPER_LENGTH..]);
    match argv[0] {
        b"eval" | b"eval_ro" => eval(db, argv, access, caller),
        b"evalsha" | b"evalsha_ro" => evalsha(db, argv, access, caller),
        b"fcall" | b"fcall_ro" => function::fcall(db, argv, access, caller),
        _ => Err(Status::Syntax),
    }
}

fn eval(db: &mut Db<'_>, argv: Args<'_>, access: Access, caller: Caller<'_>) -> CommandResult {
    let arguments = split_arguments(argv)?;
    let script = load(db, argv[1], access, Origin::Evaluated)?;
    run(db, &script, arguments, access, caller)
}

fn evalsha(db: &mut Db<'_>, argv: Args<'_>, access: Access, caller: Caller<'_>) -> CommandResult {
    let arguments = split_arguments(argv)?;
    let script = cached(db, argv[1], access, Origin::Evaluated).ok_or(NO_SCRIPT)?;
    run(db, &script, arguments, access, caller)
}

fn run(
    db: &mut Db<'_>,
    script: &Script,
    (keys, args): (Args<'_>, Args<'_>),
    access: Access,
    caller: Caller<'_>,
) -> CommandResult {
    host::run(
        db,
        &Call {
            script,
            function: None,
            keys,
            args,
        },
        script.flags,
        access,
        caller,
    )
}

const SCRIPT_HELP: &[&str] = &[
    "SCRIPT <subcommand> [<argument> ...]. Subcommands are:",
    "EXISTS <sha1> [<sha1> ...]",
    "    Whether each of the scripts is loaded.",
    "FLUSH [ASYNC|SYNC]",
    "    Remove all scripts.",
    "KILL",
    "    Stop the running script, unless it has written.",
    "LOAD <script>",
    "    Load a script for EVALSHA, and return its digest.",
    "HELP",
    "    Print this text.",
];

#[rustfmt::skip]
const SCRIPT: &[Spec] = &[
    write("load", 3, Keys::None, Plain, &[Stale], |db, argv| load_command(db, argv[2], Origin::Loaded))
        .propagates(ByParent).tips(&[AllNodes, AllSucceeded]),
    read("exists", -3, Keys::None, Plain, &[], exists).tips(&[AllShards, AggLogicalAnd]),
    write("flush", -2, Keys::None, Plain, &[], flush)
        .propagates(ByParent).tips(&[AllNodes, AllSucceeded]),
    read("kill", 2, Keys::None, Plain, &[AllowBusy], host::kill).tips(&[AllShards, OneSucceeded]),
    read("debug", 3, Keys::None, Plain, &[], debug),
    read("help", 2, Keys::None, Plain, &[], |_, _| help(SCRIPT_HELP)),
];

fn exists(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let flags = argv[2..]
        .iter()
        .map(|sha| Reply::flag(db.scripts().find(|catalog| catalog.script(sha)).is_some()));
    Ok(Reply::Array(flags.collect()))
}

fn flush(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if !is_flush_mode(&argv[2..]) {
        return Err(Status::Text("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    }
    db.scripts().edit(|catalog| catalog.flush_scripts());
    Ok(Reply::OK)
}

fn debug(_: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    is_option(argv[2], "NO").then_some(Reply::OK).ok_or(Status::Text(
        "ERR only SCRIPT DEBUG NO is supported: a debugger would fork or stop the process; debug the script on a redis-server",
    ))
}

fn is_flush_mode(options: Args<'_>) -> bool {
    options.len() <= 1
        && options
            .iter()
            .all(|mode| is_option(mode, "SYNC") || is_option(mode, "ASYNC"))
}
