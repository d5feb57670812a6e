//! The errors for commands that a script cannot call.

use crate::command::Args;
use crate::command::args::is_option;
use crate::status::Status;

/// The commands that `src/resp-server/` implements, so that they have no row in the command table.
/// `test/native/script/commands.test.ts` compares the list with `COMMAND LIST`.
const OF_SERVER: &str = "acl asking auth bgrewriteaof bgsave client cluster command config debug discard exec hello \
    holdfast.waitreplicas lastsave latency lolwut module monitor multi psubscribe psync punsubscribe quit \
    readonly readwrite replconf replicaof reset role save sentinel shutdown slaveof slowlog ssubscribe subscribe \
    sunsubscribe sync unsubscribe unwatch wait waitaof watch";
/// The same for the subcommands of `MEMORY`. Its row only has `USAGE`.
const MEMORY_OF_SERVER: &str = "doctor help malloc-stats purge stats";

fn find_in(names: &'static str, arg: &[u8]) -> Option<&'static str> {
    names.split(' ').find(|name| is_option(arg, name))
}

fn of_server(name: &str) -> Status {
    Status::Owned(format!(
        "ERR This Redis command is not allowed from script: '{name}' belongs to a connection or to one process, \
         but a script must have the same result on every peer; call it outside of the script"
    ))
}

/// Converts the error for a request that the command table does not accept.
pub fn unresolved(argv: Args<'_>, status: Status) -> Status {
    match status {
        Status::Arity(_) => Status::Text("ERR Wrong number of args calling Redis command from script"),
        Status::UnknownCommand(_) => find_in(OF_SERVER, argv[0]).map_or(
            Status::Text("ERR Unknown Redis command called from script"),
            of_server,
        ),
        other => other,
    }
}

/// Checks the subcommand of `MEMORY`.
///
/// # Errors
/// If the subcommand describes the process instead of a key.
pub fn check_memory(subcommand: &[u8]) -> Result<(), Status> {
    find_in(MEMORY_OF_SERVER, subcommand).map_or(Ok(()), |name| Err(of_server(&format!("memory|{name}"))))
}
