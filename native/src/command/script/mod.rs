//! `EVAL` and `SCRIPT`. `function` has `FCALL` and `FUNCTION`, and `host` runs the commands of a script.
//! `caller` and `observed` bring what only the process of the caller knows to all peers.

mod caller;
mod cost;
mod function;
mod host;
mod info;
mod observed;
mod refusal;

pub use caller::wrap_for_client;
pub use host::kill_script;
pub use observed::observe;

use super::Cost::{self, Plain};
use super::args::{self, is_option};
use super::subcommand::{self, dispatch, help};
use super::{Args, CommandResult, Grows, Handler, Keys, Locks, Spec, read, write};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::script::{Call, Script, sha_of};
use crate::status::Status;
use caller::{Caller, WRAPPER_LENGTH};
use function::FUNCTION;
use host::Access::{self, Read, Write};
use std::sync::Arc;

/// The family's rows.
pub const COMMANDS: &[Spec] = &[
    runs_script("eval", Write, |db, argv| eval(db, argv, Write, Caller::default())),
    runs_script("eval_ro", Read, |db, argv| {
        eval(db, argv, Read, Caller::default())
    }),
    runs_script("evalsha", Write, |db, argv| {
        evalsha(db, argv, Write, Caller::default())
    }),
    runs_script("evalsha_ro", Read, |db, argv| {
        evalsha(db, argv, Read, Caller::default())
    }),
    runs_script("fcall", Write, |db, argv| {
        function::fcall(db, argv, Write, Caller::default())
    }),
    runs_script("fcall_ro", Read, |db, argv| {
        function::fcall(db, argv, Read, Caller::default())
    }),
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
    manages_scripts("script", |db, argv| dispatch(db, argv, SCRIPT))
        .with("noscript")
        .subcommands(SCRIPT),
    Spec {
        grows: Grows::Some(|argv| subcommand::grows(argv, FUNCTION)),
        ..manages_scripts("function", |db, argv| dispatch(db, argv, FUNCTION))
            .with("noscript")
            .subcommands(FUNCTION)
    },
];

const fn runs_script(name: &'static str, access: Access, handler: Handler) -> Spec {
    Spec {
        write: matches!(access, Write),
        locks: Locks::OnDemand,
        traits: match access {
            Read => "readonly noscript stale skip_monitor no_mandatory_keys",
            Write => "noscript stale skip_monitor no_mandatory_keys RW+access+update",
        },
        ..read(name, -3, Keys::Counted { at: 2 }, Cost::Script, handler)
    }
}

/// The command runs on every shard, because each one has its own catalog.
const fn manages_scripts(name: &'static str, handler: Handler) -> Spec {
    Spec {
        locks: Locks::Nothing,
        ..write(name, -2, Keys::All, Cost::Script, handler)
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

/// Compiles a script and adds it to the catalog. With a log, `EVAL_RO` does not add it, because only one peer
/// executes a read. A later `EVALSHA` would otherwise run on that peer, and fail with `NOSCRIPT` on the
/// others.
fn load(db: &Db<'_>, source: &[u8], access: Access) -> Result<Arc<Script>, Status> {
    let scripts = db.scripts();
    if let Some(known) = scripts.catalog().script(&sha_of(source)) {
        return Ok(known);
    }
    let script = Arc::new(Script::parse(source)?);
    host::agreed(db, access, scripts.engine.check(&script))?;
    if access == Write || !db.follows_log() {
        scripts.edit(|catalog| catalog.add_script(script.clone()));
    }
    Ok(script)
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
    let script = load(db, argv[1], access)?;
    run(db, &script, arguments, access, caller)
}

fn evalsha(db: &mut Db<'_>, argv: Args<'_>, access: Access, caller: Caller<'_>) -> CommandResult {
    let arguments = split_arguments(argv)?;
    let script = db.scripts().catalog().script(argv[1]).ok_or(NO_SCRIPT)?;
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

const SCRIPT: &[Spec] = &[
    write("load", 3, Keys::None, Plain, |db, argv| {
        Ok(Reply::bulk(&load(db, argv[2], Write)?.sha))
    })
    .with("stale all_nodes/all_succeeded"),
    read("exists", -3, Keys::None, Plain, exists).with("all_shards/agg_logical_and"),
    write("flush", -2, Keys::None, Plain, flush).with("all_nodes/all_succeeded"),
    read("kill", 2, Keys::None, Plain, host::kill).with("allow_busy all_shards/one_succeeded"),
    read("debug", 3, Keys::None, Plain, debug),
    read("help", 2, Keys::None, Plain, |_, _| help(SCRIPT_HELP)),
];

fn exists(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let catalog = db.scripts().catalog();
    let flags = argv[2..]
        .iter()
        .map(|sha| Reply::flag(catalog.script(sha).is_some()));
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
