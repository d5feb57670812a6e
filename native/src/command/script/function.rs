//! `FCALL` and `FUNCTION`.

use super::caller::Caller;
use super::host::{self, Access};
use super::{is_flush_mode, split_arguments};
use crate::command::args::{self, is_option};
use crate::command::row::*;
use crate::command::subcommand::{self, help, misused};
use crate::command::{Args, CommandResult};
use crate::keyspace::Db;
use crate::rdb::scripts::{dump_libraries, parse_libraries};
use crate::reply::Reply;
use crate::script::{Call, Function, Libraries, Library, LibraryLoader};
use crate::status::Status;

const HELP: &[&str] = &[
    "FUNCTION <subcommand> [<argument> ...]. Subcommands are:",
    "LOAD [REPLACE] <code>",
    "    Load a library, and return its name.",
    "DELETE <library>",
    "    Remove a library.",
    "LIST [LIBRARYNAME <pattern>] [WITHCODE]",
    "    The libraries and their functions.",
    "STATS",
    "    The numbers of libraries and functions.",
    "KILL",
    "    Stop the running function, unless it has written.",
    "FLUSH [ASYNC|SYNC]",
    "    Remove all libraries.",
    "DUMP",
    "    All libraries as a payload for RESTORE.",
    "RESTORE <payload> [FLUSH|APPEND|REPLACE]",
    "    Load the libraries of a payload.",
    "HELP",
    "    Print this text.",
];

pub fn fcall(db: &mut Db<'_>, argv: Args<'_>, access: Access, caller: Caller<'_>) -> CommandResult {
    let found = db.scripts().find(|catalog| catalog.libraries.function(argv[1]));
    let (library, flags) = found.ok_or(Status::Text("ERR Function not found"))?;
    args::int(argv[2]).map_err(|_| Status::Text("ERR Bad number of keys provided"))?;
    let (keys, args) = split_arguments(argv)?;
    let call = Call {
        script: &library.script,
        function: Some(argv[1]),
        keys,
        args,
    };
    host::run(db, &call, Some(flags), access, caller)
}

/// The subcommands of `FUNCTION`.
#[rustfmt::skip]
pub const FUNCTION: &[Spec] = &[
    grow("load", -3, Keys::None, Plain, &[Flag::Write], load)
        .propagates(ByParent).tips(&[AllShards, AllSucceeded]),
    write("delete", 3, Keys::None, Plain, &[Flag::Write], delete)
        .propagates(ByParent).tips(&[AllShards, AllSucceeded]),
    write("flush", -2, Keys::None, Plain, &[Flag::Write], flush)
        .propagates(ByParent).tips(&[AllShards, AllSucceeded]),
    read("list", -2, Keys::None, Plain, &[], list).tips(&[RandomOrder]),
    read("stats", 2, Keys::None, Plain, &[AllowBusy], stats)
        .tips(&[RandomOutput, AllShards, SpecialResponse]),
    read("dump", 2, Keys::None, Plain, &[], dump),
    grow("restore", -3, Keys::None, Plain, &[Flag::Write], restore)
        .propagates(ByParent).tips(&[AllShards, AllSucceeded]),
    read("kill", 2, Keys::None, Plain, &[AllowBusy], host::kill).tips(&[AllShards, OneSucceeded]),
    read("help", 2, Keys::None, Plain, &[], |_, _| help(HELP)),
];

fn delete(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let name = String::from_utf8_lossy(argv[2]);
    let existed = db.scripts().edit(|catalog| catalog.libraries.remove(&name));
    existed
        .then_some(Reply::OK)
        .ok_or(Status::Text("ERR Library not found"))
}

fn flush(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if argv.len() > 3 {
        return Err(misused(argv, "FUNCTION"));
    }
    if !is_flush_mode(&argv[2..]) {
        return Err(Status::Text("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
    }
    db.scripts()
        .edit(|catalog| catalog.libraries = Libraries::default());
    Ok(Reply::OK)
}

fn dump(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    Ok(Reply::Bulk(dump_libraries(&db.scripts().catalog().libraries)))
}

fn compile(db: &Db<'_>, loader: &mut LibraryLoader, source: &[u8]) -> Result<Library, Status> {
    host::agreed(db, Access::Write, loader.load(source))
}

fn unknown(message: &str, option: &[u8]) -> CommandResult {
    Err(Status::Owned(format!(
        "ERR {message} {}",
        args::quoted_start(option, args::QUOTED_BYTES_MAX)
    )))
}

fn load(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (options, source) = (&argv[2..argv.len() - 1], argv[argv.len() - 1]);
    if let Some(option) = options.iter().find(|option| !is_option(option, "REPLACE")) {
        return unknown("Unknown option given:", option);
    }
    let library = compile(db, &mut LibraryLoader::default(), source)?;
    let name = text(&library.name);
    db.scripts()
        .edit(|catalog| catalog.libraries.add(library, !options.is_empty()))?;
    Ok(name)
}

/// Loads all libraries of the payload, or none. They are compiled first, and added to a copy of the
/// libraries, which replaces the original only after the last one was accepted.
fn restore(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let policy = match argv[3..] {
        [] => b"APPEND",
        [policy] => policy,
        _ => return Err(misused(argv, "FUNCTION")),
    };
    let [flush, append, replace] = ["FLUSH", "APPEND", "REPLACE"].map(|name| is_option(policy, name));
    if !(flush || append || replace) {
        return Err(Status::Text(
            "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
        ));
    }
    let sources = parse_libraries(argv[2])?;
    let mut loader = LibraryLoader::default();
    let restored: Vec<_> = sources
        .iter()
        .map(|source| compile(db, &mut loader, source))
        .collect::<Result<_, _>>()?;
    db.scripts().edit(|catalog| {
        let mut libraries = if flush {
            Libraries::default()
        } else {
            catalog.libraries.clone()
        };
        // All old versions are removed before any new one is added. Otherwise a function that has moved to
        // another library of the payload would collide with its old version.
        for library in &restored {
            if libraries.remove(&library.name) && append {
                return Err(Status::Owned(format!(
                    "ERR Library {} already exists",
                    library.name
                )));
            }
        }
        restored
            .into_iter()
            .try_for_each(|library| libraries.add(library, false))?;
        catalog.libraries = libraries;
        Ok(Reply::OK)
    })
}

fn text(text: &str) -> Reply {
    Reply::bulk(text.as_bytes())
}

fn map(fields: impl IntoIterator<Item = (&'static str, Reply)>) -> Reply {
    Reply::Map(
        fields
            .into_iter()
            .map(|(name, value)| (text(name), value))
            .collect(),
    )
}

fn list(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let libraries = &db.scripts().catalog().libraries;
    let (mut options, mut with_code, mut pattern) = (argv[2..].iter(), false, None);
    while let Some(option) = options.next() {
        if is_option(option, "WITHCODE") && !with_code {
            with_code = true;
        } else if is_option(option, "LIBRARYNAME") && pattern.is_none() {
            let given = options
                .next()
                .ok_or(Status::Text("ERR library name argument was not given"))?;
            pattern = Some(given.to_ascii_lowercase());
        } else {
            return unknown("Unknown argument", option);
        }
    }
    let pattern = pattern.as_deref().unwrap_or(b"*");
    let matching = args::matching(pattern, libraries.iter(), |it| {
        it.name.as_bytes().to_ascii_lowercase()
    })?;
    let described = matching.into_iter().map(|library| {
        let functions = Reply::Array(library.functions.iter().map(describe).collect());
        let code = with_code.then(|| ("library_code", Reply::bulk(&library.script.source)));
        let fields = [
            ("library_name", text(&library.name)),
            ("engine", text("LUA")),
            ("functions", functions),
        ];
        map(fields.into_iter().chain(code))
    });
    Ok(Reply::Array(described.collect()))
}

fn describe(function: &Function) -> Reply {
    map([
        ("name", text(&function.name)),
        (
            "description",
            function.description.clone().map_or(Reply::Null, Reply::Bulk),
        ),
        (
            "flags",
            Reply::Set(function.flags.names().map(Reply::Simple).collect()),
        ),
    ])
}

fn stats(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    let libraries = &db.scripts().catalog().libraries;
    let functions = libraries.iter().map(|library| library.functions.len()).sum();
    let counts = map([
        ("libraries_count", Reply::count(libraries.iter().len())),
        ("functions_count", Reply::count(functions)),
    ]);
    Ok(map([
        ("running_script", Reply::Null),
        ("engines", map([("LUA", counts)])),
    ]))
}

/// Sends all libraries of the first shard to the Redis replicas, because their snapshot may already contain the
/// change. The lock of the catalog orders the changes of several threads.
pub fn propagate_libraries(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    let changes = subcommand::find(argv, FUNCTION).is_some_and(|row| row.write);
    if changes && db.scripts().shard.get().is_none_or(|&(shard, _)| shard == 0) {
        db.scripts().edit(|catalog| {
            let payload = dump_libraries(&catalog.libraries);
            db.backlog().send(&[b"FUNCTION", b"RESTORE", &payload, b"FLUSH"]);
        });
    }
}
