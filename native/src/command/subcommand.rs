//! Commands with subcommands. The row of the command determines the locks, and whether it goes through the log.

use super::args;
use super::{Args, CommandResult, Spec};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;

/// Returns the row of the subcommand in the second argument.
pub fn find<'s>(argv: Args<'_>, rows: &'s [Spec]) -> Option<&'s Spec> {
    rows.iter()
        .find(|row| argv[1].eq_ignore_ascii_case(row.name.as_bytes()))
}

/// Runs the subcommand in the second argument.
///
/// # Errors
/// An error if the subcommand is unknown or has the wrong number of arguments, and the errors of the
/// subcommand.
pub fn dispatch(db: &mut Db<'_>, argv: Args<'_>, rows: &[Spec]) -> CommandResult {
    let command = || String::from_utf8_lossy(argv[0]);
    match find(argv, rows) {
        Some(row) if row.accepts(argv.len()) => (row.handler)(db, argv),
        Some(row) => Err(Status::Arity(format!(
            "{}|{}",
            command().to_lowercase(),
            row.name
        ))),
        None => Err(Status::Owned(format!(
            "ERR unknown subcommand '{}'. Try {} HELP.",
            args::quoted_start(argv[1], args::QUOTED_BYTES_MAX),
            command().to_uppercase()
        ))),
    }
}

/// Whether a request may need memory. False for a wrong number of arguments: these requests fail anyway.
pub fn grows(argv: Args<'_>, rows: &[Spec]) -> bool {
    find(argv, rows).is_some_and(|row| row.accepts(argv.len()) && row.grows(argv))
}

/// The error for wrong options of a subcommand.
pub fn misused(argv: Args<'_>, command: &str) -> Status {
    let arg = args::quoted_start(argv[1], args::QUOTED_BYTES_MAX);
    Status::Owned(format!(
        "ERR unknown subcommand or wrong number of arguments for '{arg}'. Try {command} HELP."
    ))
}

/// The reply of `HELP`.
pub fn help(lines: &[&'static str]) -> CommandResult {
    Ok(Reply::Array(lines.iter().copied().map(Reply::Simple).collect()))
}
