//! `EVAL` and `SCRIPT`. `function` has `FCALL` and `FUNCTION`, and `host` runs the commands of a script.

mod cost;
mod function;
mod host;

use super::args::{self, is_option};
use super::{Args, CommandResult, Handler, Keys, Locks, Spec, read, write};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::script::{Call, Script, sha_of};
use crate::status::Status;
use host::Access::{self, Read, Write};
use std::sync::Arc;

/// The family's rows.
pub const COMMANDS: &[Spec] = &[
    runs_script("eval", Write, |db, argv| eval(db, argv, Write)),
    runs_script("eval_ro", Read, |db, argv| eval(db, argv, Read)),
    runs_script("evalsha", Write, |db, argv| evalsha(db, argv, Write)),
    runs_script("evalsha_ro", Read, |db, argv| evalsha(db, argv, Read)),
    runs_script("fcall", Write, |db, argv| function::fcall(db, argv, Write)),
    runs_script("fcall_ro", Read, |db, argv| function::fcall(db, argv, Read)),
    manages_scripts("script", script),
    manages_scripts("function", function::function),
];

const fn runs_script(name: &'static str, access: Access, handler: Handler) -> Spec {
    Spec {
        write: matches!(access, Write),
        locks: Locks::OnDemand,
        ..read(name, -3, Keys::Counted { at: 2 }, handler)
    }
}

/// The command runs on every shard, because each one has its own catalog.
const fn manages_scripts(name: &'static str, handler: Handler) -> Spec {
    Spec {
        locks: Locks::Nothing,
        ..write(name, -2, Keys::All, handler)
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

/// Compiles a script and adds it to the catalog. A read does not change a replicated catalog.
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

fn eval(db: &mut Db<'_>, argv: Args<'_>, access: Access) -> CommandResult {
    let arguments = split_arguments(argv)?;
    let script = load(db, argv[1], access)?;
    run(db, &script, arguments, access)
}

fn evalsha(db: &mut Db<'_>, argv: Args<'_>, access: Access) -> CommandResult {
    let arguments = split_arguments(argv)?;
    let script = db.scripts().catalog().script(argv[1]).ok_or(NO_SCRIPT)?;
    run(db, &script, arguments, access)
}

fn run(
    db: &mut Db<'_>,
    script: &Script,
    (keys, args): (Args<'_>, Args<'_>),
    access: Access,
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

fn script(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    match (&*subcommand(argv), &argv[2..]) {
        ("load", [source]) => Ok(Reply::bulk(&load(db, source, Write)?.sha)),
        ("exists", shas @ [_, ..]) => {
            let catalog = db.scripts().catalog();
            Ok(Reply::Array(
                shas.iter()
                    .map(|sha| Reply::flag(catalog.script(sha).is_some()))
                    .collect(),
            ))
        }
        ("flush", mode) if is_flush_mode(mode) => {
            db.scripts().edit(|catalog| catalog.flush_scripts());
            Ok(Reply::OK)
        }
        ("flush", _) => Err(Status::Text("ERR SCRIPT FLUSH only support SYNC|ASYNC option")),
        ("kill", []) => host::kill(db),
        ("help", []) => help(SCRIPT_HELP),
        (name @ ("load" | "exists" | "kill" | "help"), _) => Err(Status::Arity(format!("script|{name}"))),
        _ => Err(super::object::unknown_subcommand(argv[1], "SCRIPT")),
    }
}

fn subcommand(argv: Args<'_>) -> String {
    args::quoted_start(argv[1], args::QUOTED_BYTES_MAX).to_ascii_lowercase()
}

fn is_flush_mode(options: Args<'_>) -> bool {
    options.len() <= 1
        && options
            .iter()
            .all(|mode| is_option(mode, "SYNC") || is_option(mode, "ASYNC"))
}

fn help(lines: &[&'static str]) -> CommandResult {
    Ok(Reply::Array(lines.iter().copied().map(Reply::Simple).collect()))
}
