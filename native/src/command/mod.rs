//! The command table. Dispatch, slot routing, the replicated log and the TypeScript code all read it, so each
//! fact about a command is in one place.
//!
//! A command is a deterministic function of the state, its arguments, the time and a seed. It reads no clock,
//! takes random numbers only from [`Db::rng`], and no result depends on the order of a hash table.

pub mod args;
mod cost;
mod database;
mod execute;
mod expiry;
pub mod families;
pub mod index_range;
#[cfg(test)]
#[path = "tests/limits.rs"]
mod limits;
pub mod numkeys;
pub mod permissions;
mod propagate;
pub mod route;
mod sample;
pub mod scan;
mod script;
mod subcommand;
#[cfg(test)]
pub mod testing;
mod transaction;
mod upstream;
mod watch;

pub use crate::keyspace::OUT_OF_MEMORY;
pub use cost::Cost;
pub use database::{origin_of, parse_database, split_database};
pub use execute::{
    KeyList, execute, execute_by, execute_now, execute_resolved, fast_key, find, grows, known, resolve,
    writes,
};
pub use families::rdb::reload;
pub use script::{kill_script, observe, wrap_for_client};
pub use transaction::{
    TRANSACTION_OUT_OF_MEMORY, execute_transaction, execute_transaction_by, execute_transaction_now,
};

use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;
use smallvec::SmallVec;

/// The arguments of a request (`argv`). The first one is the name of the command.
pub type Args<'a> = &'a [&'a [u8]];

/// The result of a command.
pub type CommandResult = Result<Reply, Status>;

/// The function of a command. Before the call, the number of arguments was checked against [`Spec::arity`],
/// and the segments of all keys in [`Spec::keys`] were locked in the [`Db`].
pub type Handler = fn(&mut Db<'_>, Args<'_>) -> CommandResult;

/// The positions of the keys in `argv`.
#[derive(Clone, Copy, Debug)]
pub enum Keys {
    /// The command has no keys.
    None,
    /// The command may access any key. `FLUSHALL` locks all segments. Commands that only read, such as
    /// `KEYS`, lock one segment at a time, except in a transaction or in the log.
    All,
    /// Every `step`th argument from `first` to `last`. A negative `last` counts from the end: -1 is the last
    /// argument.
    Range {
        /// Position of the first key.
        first: usize,
        /// Position of the last key.
        last: isize,
        /// Distance between keys.
        step: usize,
    },
    /// An argument with the number of keys that follow it, such as `numkeys` in `SINTERCARD`.
    Counted {
        /// Position of `numkeys`.
        at: usize,
    },
    /// The positions depend on other arguments. The function never fails: the command itself refuses wrong
    /// arguments.
    Found(fn(Args<'_>) -> FoundKeys),
}

/// The result of [`Keys::Found`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FoundKeys {
    /// The request may access any key.
    All,
    /// The positions of the keys in `argv`.
    At(SmallVec<[usize; 4]>),
}

/// One key, directly after the name.
pub const ONE: Keys = Keys::Range {
    first: 1,
    last: 1,
    step: 1,
};
/// The argument after a subcommand is the key.
pub const SECOND: Keys = Keys::Range {
    first: 2,
    last: 2,
    step: 1,
};
/// Two keys, directly after the name.
pub const TWO: Keys = Keys::Range {
    first: 1,
    last: 2,
    step: 1,
};
/// All arguments after the name are keys.
pub const REST: Keys = Keys::Range {
    first: 1,
    last: -1,
    step: 1,
};

/// Whether a command may need memory (flag `denyoom` of Redis).
#[derive(Clone, Copy, Debug)]
pub enum Grows {
    /// Never.
    Never,
    /// Always.
    Always,
    /// Depends on the subcommand.
    Some(fn(Args<'_>) -> bool),
}

/// The segments that are locked for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locks {
    /// Those of [`Spec::keys`].
    Keys,
    /// The command runs a script, which locks the segments that it uses. Its keys only select the shard.
    OnDemand,
    /// None, so that the command can run during a script.
    Nothing,
}

/// A row of the command table.
#[derive(Clone, Copy, Debug)]
pub struct Spec {
    /// Name in lower case.
    pub name: &'static str,
    /// Number of arguments including the name. A negative number is a minimum, as in Redis.
    pub arity: i32,
    /// Whether the command may change the keyspace, and therefore goes through the log.
    pub write: bool,
    /// Whether the command may need memory, and is refused with `OOM` when the limit is reached.
    pub grows: Grows,
    /// The positions of the keys.
    pub keys: Keys,
    /// The segments that are locked.
    pub locks: Locks,
    /// How the work and the memory of the command are counted.
    pub cost: Cost,
    /// The function of the command. Callers use [`Spec::run`].
    pub(crate) handler: Handler,
    /// What `COMMAND` and ACLs need in addition to the other fields: flags, categories, tips, and the use of
    /// each key. `src/resp/reference/traits.ts` describes the words.
    pub traits: &'static str,
    /// The rows of the subcommands.
    pub subcommands: &'static [Spec],
    /// The first cluster version with this row. Until then, plain keyspaces and reads can use the command.
    pub since: u16,
    /// The last cluster version with this row. A published row never changes: another one replaces it.
    pub until: u16,
}

impl Spec {
    /// Sets [`Spec::traits`].
    pub const fn with(self, traits: &'static str) -> Spec {
        Spec { traits, ..self }
    }

    /// Sets the rows of the subcommands.
    pub const fn subcommands(self, subcommands: &'static [Spec]) -> Spec {
        Spec { subcommands, ..self }
    }

    /// Sets the first cluster version with this row.
    pub const fn since(self, since: u16) -> Spec {
        Spec { since, ..self }
    }

    /// Sets the last cluster version with this row.
    pub const fn until(self, until: u16) -> Spec {
        Spec { until, ..self }
    }

    /// Whether this row belongs to a cluster version.
    pub const fn is_in(&self, version: u16) -> bool {
        self.since <= version && version <= self.until
    }
}

/// A row for a command that only reads.
pub const fn read(name: &'static str, arity: i32, keys: Keys, cost: Cost, handler: Handler) -> Spec {
    Spec {
        name,
        arity,
        write: false,
        grows: Grows::Never,
        keys,
        locks: Locks::Keys,
        cost,
        handler,
        traits: "",
        subcommands: &[],
        since: 1,
        until: u16::MAX,
    }
}

/// A row for a command that may write, but needs no memory.
pub const fn write(name: &'static str, arity: i32, keys: Keys, cost: Cost, handler: Handler) -> Spec {
    Spec {
        write: true,
        ..read(name, arity, keys, cost, handler)
    }
}

/// A row for a command that may write and need memory.
pub const fn grow(name: &'static str, arity: i32, keys: Keys, cost: Cost, handler: Handler) -> Spec {
    Spec {
        grows: Grows::Always,
        ..write(name, arity, keys, cost, handler)
    }
}

/// The command groups. Each has the ACL category of all its rows, and the constant `COMMANDS` of its module.
///
/// This must be a `static`, because pipelines identify a command by its address. The compiler may copy a `const` into
/// each codegen unit. No address would match then, and all requests would silently take the slow path.
static FAMILIES: &[(&str, &[Spec])] = &[
    ("@string", families::string::COMMANDS),
    ("@bitmap", families::bitmap::COMMANDS),
    ("@hyperloglog", families::hyperloglog::COMMANDS),
    ("@geo", families::geo::COMMANDS),
    ("@hash", families::hash::COMMANDS),
    ("@hash", families::hash::expiry::COMMANDS),
    ("@list", families::list::COMMANDS),
    ("@set", families::set::COMMANDS),
    ("@sortedset", families::zset::COMMANDS),
    ("", families::blocking::COMMANDS),
    ("@stream", families::stream::COMMANDS),
    ("@keyspace", families::key::COMMANDS),
    ("@keyspace", database::COMMANDS),
    ("", watch::COMMANDS),
    ("", families::sort::COMMANDS),
    ("", families::object::COMMANDS),
    ("@pubsub", families::pubsub::COMMANDS),
    ("@keyspace", families::rdb::COMMANDS),
    ("", families::server::COMMANDS),
    ("@scripting", script::COMMANDS),
    ("@admin", upstream::COMMANDS),
];

/// The commands of a cluster version.
pub fn table(version: u16) -> impl Iterator<Item = &'static Spec> {
    categorized(version).map(|(_, spec)| spec)
}

/// Like [`table`], with the ACL category of each command's group.
pub fn categorized(version: u16) -> impl Iterator<Item = (&'static str, &'static Spec)> {
    let rows = FAMILIES
        .iter()
        .flat_map(|&(category, rows)| rows.iter().map(move |row| (category, row)));
    rows.filter(move |(_, spec)| spec.is_in(version))
}
