//! `redis`: commands, replies, and the registration of functions.

use super::{CALLBACKS, Functions, return_string};
use crate::number::format_double;
use crate::script::convert::push_wrapped;
use crate::script::lua::{Error, Lua, REGISTRY, Result, Value};
use crate::script::source::{Flags, Function, INVALID_NAME, line_of, sha_of, valid_name};
use smallvec::SmallVec;

pub const FUNCTIONS: Functions = &[
    ("acl_check_cmd", acl_check_cmd),
    ("breakpoint", |lua| return_bool(lua, false)),
    ("call", |lua| command(lua)?.then_some(1).ok_or(Error::Value)),
    ("debug", |_| Ok(0)),
    ("error_reply", error_reply),
    ("log", log),
    ("pcall", |lua| command(lua).map(|_| 1)),
    ("register_function", register_function),
    ("replicate_commands", |lua| return_bool(lua, true)),
    ("set_repl", set_repl),
    ("setresp", setresp),
    ("sha1hex", sha1hex),
    ("status_reply", status_reply),
];

const CONSTANTS: &[(&str, u32)] = &[
    ("LOG_DEBUG", 0),
    ("LOG_VERBOSE", 1),
    ("LOG_NOTICE", 2),
    ("LOG_WARNING", 3),
    ("REPL_NONE", 0),
    ("REPL_AOF", 1),
    ("REPL_SLAVE", 2),
    ("REPL_REPLICA", 2),
    ("REPL_ALL", 3),
    ("REDIS_VERSION_NUM", 0x08_08_00),
];

/// Steps for a command, in addition to one for each byte of its arguments.
const STEPS_PER_COMMAND: usize = 50;

const WRONG_ARGUMENTS: &str = "ERR wrong number or type of arguments";

pub fn add_constants(lua: Lua<'_>, table: i32) {
    for (name, value) in CONSTANTS {
        lua.push_number(f64::from(*value));
        lua.set_field(table, name);
    }
    lua.push_string(crate::script::REDIS_VERSION);
    lua.set_field(table, "REDIS_VERSION");
}

fn return_bool(lua: Lua<'_>, value: bool) -> Result<i32> {
    lua.push_bool(value);
    Ok(1)
}

/// Raises `{ err = text }`.
fn raise<T>(lua: Lua<'_>, text: &str) -> Result<T> {
    push_wrapped(lua, "err", text);
    Err(Error::Value)
}

/// Runs the arguments as a command, and pushes the reply. Returns whether it has succeeded.
fn command(lua: Lua<'_>) -> Result<bool> {
    with_request(lua, |argv| lua.with_run(|run| run.call(lua, argv)))
}

fn acl_check_cmd(lua: Lua<'_>) -> Result<i32> {
    let check = |argv: &[&[u8]]| match lua.with_run(|run| Ok(run.permits(argv)))? {
        Some(is_permitted) => return_bool(lua, is_permitted).map(|_| true),
        None => raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()"),
    };
    with_request(lua, check)?.then_some(1).ok_or(Error::Value)
}

/// Calls `run` with the arguments as a request. If they are invalid, pushes an error and returns false.
fn with_request(lua: Lua<'_>, run: impl FnOnce(&[&[u8]]) -> Result<bool>) -> Result<bool> {
    let refuse = |text: &str| {
        push_wrapped(lua, "err", text);
        Ok(false)
    };
    let mut argv: SmallVec<&[u8], 16> = SmallVec::new();
    for index in 1..=lua.top() {
        argv.push(match lua.value(index) {
            Value::String(bytes) => bytes,
            Value::Number(number) => {
                lua.push_string(if number.is_nan() {
                    "nan".into()
                } else {
                    // Adding 0 turns -0 into 0. Otherwise `INCRBY` would refuse `-cost` for a cost of 0.
                    format_double(number + 0.0)
                });
                lua.replace(index);
                lua.string(index)?
            }
            _ => return refuse("ERR Lua redis lib command arguments must be strings or integers"),
        });
    }
    if argv.is_empty() {
        return refuse("ERR Please specify at least one argument for this redis lib call");
    }
    lua.charge(STEPS_PER_COMMAND + argv.iter().map(|arg| 1 + arg.len()).sum::<usize>())?;
    run(&argv)
}

/// The first word of an error is its code. A single word gets the code `ERR`.
fn error_reply(lua: Lua<'_>) -> Result<i32> {
    let text = match lua.value(1) {
        Value::String(text) if lua.top() == 1 => line_of(text.strip_prefix(b"-").unwrap_or(text)),
        _ => WRONG_ARGUMENTS.into(),
    };
    push_wrapped(
        lua,
        "err",
        if text.contains(' ') {
            text
        } else {
            format!("ERR {text}")
        },
    );
    Ok(1)
}

fn status_reply(lua: Lua<'_>) -> Result<i32> {
    match lua.value(1) {
        Value::String(text) if lua.top() == 1 => push_wrapped(lua, "ok", text),
        _ => push_wrapped(lua, "err", WRONG_ARGUMENTS),
    }
    Ok(1)
}

/// Only checks the arguments: a library must not write to the output of its host process.
fn log(lua: Lua<'_>) -> Result<i32> {
    match lua.number(1) {
        _ if lua.top() < 2 => raise(lua, "ERR redis.log() requires two arguments or more."),
        Ok(0.0..4.0) => Ok(0),
        Ok(_) => raise(lua, "ERR Invalid debug level."),
        Err(_) => raise(lua, "ERR First argument must be a number (log level)."),
    }
}

/// Only checks the arguments: all peers run the whole script.
fn set_repl(lua: Lua<'_>) -> Result<i32> {
    match lua.number(1) {
        Ok(0.0..4.0) => Ok(0),
        _ => raise(
            lua,
            "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
        ),
    }
}

fn setresp(lua: Lua<'_>) -> Result<i32> {
    match lua.number(1) {
        _ if lua.top() != 1 => raise(lua, "ERR redis.setresp() requires one argument."),
        Ok(version @ (2.0 | 3.0)) => lua.with_run(|run| {
            run.variables.is_resp3 = version == 3.0;
            Ok(0)
        }),
        _ => raise(lua, "ERR RESP version must be 2 or 3."),
    }
}

fn sha1hex(lua: Lua<'_>) -> Result<i32> {
    if lua.top() != 1 {
        return raise(lua, "ERR wrong number of arguments");
    }
    let bytes = lua.string(1).unwrap_or_default();
    lua.charge(64 + bytes.len())?;
    return_string(lua, sha_of(bytes))
}

fn register_function(lua: Lua<'_>) -> Result<i32> {
    if lua.with_run(|run| Ok(run.variables.functions.is_none()))? {
        return raise(
            lua,
            "ERR redis.register_function can only be called on FUNCTION LOAD command",
        );
    }
    match (lua.top(), lua.value(1)) {
        (1, Value::Table) => spread_named_arguments(lua)?,
        (2, _) => lua.set_top(4),
        _ => return raise(lua, "ERR wrong number of arguments to redis.register_function"),
    }
    let (Ok(name), Value::Function) = (lua.string(-4), lua.value(-3)) else {
        return raise(
            lua,
            "ERR redis.register_function must get a function name and a callback",
        );
    };
    let description = lua.string(-1).ok();
    if description.is_none() && lua.value(-1) != Value::Nil {
        return raise(
            lua,
            "ERR description argument given to redis.register_function must be a string",
        );
    }
    lua.charge(256 + name.len() + description.map_or(0, <[u8]>::len))?;
    let Some(name) = valid_name(name) else {
        return raise(lua, INVALID_NAME);
    };
    let (callback, flags) = (lua.top() - 2, flags_at(lua, lua.top() - 1)?);
    lua.get_field(REGISTRY, CALLBACKS);
    let (callbacks, key) = (lua.top(), name.to_ascii_lowercase());
    if lua.get_field(callbacks, &key) != Value::Nil {
        return raise(lua, "ERR Function already exists in the library");
    }
    lua.push_copy(callback);
    lua.set_field(callbacks, key);
    let function = Function {
        name,
        description: description.map(<[u8]>::to_vec),
        flags,
    };
    lua.with_run(|run| {
        run.variables.functions.get_or_insert_default().push(function);
        Ok(0)
    })
}

/// Pushes the fields of the table that `register_function` accepts.
fn spread_named_arguments(lua: Lua<'_>) -> Result<()> {
    let fields = ["function_name", "callback", "flags", "description"].map(|name| lua.get_field(1, name));
    if lua.count_pairs(1)? > fields.iter().filter(|&&field| field != Value::Nil).count() {
        return raise(lua, "ERR unknown argument given to redis.register_function");
    }
    Ok(())
}

fn flags_at(lua: Lua<'_>, index: i32) -> Result<Flags> {
    let mut flags = Flags::default();
    if lua.value(index) != Value::Nil {
        lua.table(index)?;
        lua.for_each(index, |_, name| {
            let added = flags.with(lua.string(name)?);
            flags = added.map_or_else(|| raise(lua, "ERR unknown flag given"), Ok)?;
            Ok(())
        })?;
    }
    Ok(flags)
}
