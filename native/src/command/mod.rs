//! The command table. Dispatch, slot routing, the replicated log and the TypeScript code all read it, so each
//! fact about a command is in one place. The rows are in [`families`], and [`row`] explains how to write one.
//!
//! A command is a deterministic function of the state, its arguments, the time and a seed. It reads no clock,
//! takes random numbers only from [`Db::rng`], and no result depends on the order of a hash table.

pub mod args;
pub mod claim;
mod cost;
mod database;
mod difference;
mod execute;
mod expiry;
pub mod families;
mod flags;
pub mod index_range;
mod inline;
mod key_use;
#[cfg(test)]
#[path = "tests/limits.rs"]
mod limits;
pub mod numkeys;
pub mod permissions;
mod propagate;
pub mod route;
pub mod row;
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
    KeyList, execute, execute_by, execute_now, execute_resolved, find, grows, known, pops_nothing, resolve,
    writes,
};
pub use families::blocking::{Wait, wait_of};
pub use families::rdb::{reload, restore_loaded};
pub use families::stream::blocked_read;
pub use inline::{is_inline, is_inline_script};
pub use script::{kill_script, observe, wrap_for_client};
pub use transaction::{
    TRANSACTION_OUT_OF_MEMORY, execute_transaction, execute_transaction_by, execute_transaction_now,
};
pub use upstream::check_read;

use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;
use flags::{Category, Flag, Tip};
use key_use::KeyUse;
use propagate::Propagation;
use row::Push;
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
    At(SmallVec<usize, 4>),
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
    /// The flags of the command. A subcommand also has those of its parent.
    pub flags: &'static [Flag],
    /// Finds the requests for which [`Flag::Inline`] or [`Flag::InlineAtEnds`] does not hold, such as `SET .. GET`.
    pub not_inline: Option<fn(Args<'_>) -> bool>,
    /// How the command uses its first key, its second key, and so on. The last item applies to all further keys.
    /// If there is none, a subcommand has the uses of its parent, and a read has [`key_use::RO_ACCESS`].
    pub uses: &'static [KeyUse],
    /// How a write reaches the Redis replicas.
    pub propagation: Propagation,
    /// The elements that a write can add for blocked clients.
    pub push: Option<Push>,
    /// The ACL categories, in addition to that of the family and those that follow from the flags.
    pub categories: &'static [Category],
    /// The hints for clients in `COMMAND INFO`.
    pub tips: &'static [Tip],
    /// The rows of the subcommands.
    pub subcommands: &'static [Spec],
    /// The first cluster version with this row. Until then, plain keyspaces and reads can use the command.
    pub since: u16,
    /// The last cluster version with this row. A published row never changes: another one replaces it.
    pub until: u16,
}

impl Spec {
    /// Whether the row lists a flag.
    #[inline]
    pub fn has(&self, flag: Flag) -> bool {
        self.flags.contains(&flag)
    }

    /// Whether this row belongs to a cluster version.
    pub const fn is_in(&self, version: u16) -> bool {
        self.since <= version && version <= self.until
    }
}

/// The command groups. Each has the ACL category of all its rows, and the constant `COMMANDS` of its module.
///
/// This must be a `static`, because pipelines identify a command by its address. The compiler may copy a `const` into
/// each codegen unit. No address would match then, and all requests would silently take the slow path.
static FAMILIES: &[(Option<Category>, &[Spec])] = &[
    (Some(Category::String), families::string::COMMANDS),
    (Some(Category::Bitmap), families::bitmap::COMMANDS),
    (Some(Category::HyperLogLog), families::hyperloglog::COMMANDS),
    (Some(Category::Geo), families::geo::COMMANDS),
    (Some(Category::Hash), families::hash::COMMANDS),
    (Some(Category::Hash), families::hash::expiry::COMMANDS),
    (Some(Category::List), families::list::COMMANDS),
    (Some(Category::Set), families::set::COMMANDS),
    (Some(Category::SortedSet), families::zset::COMMANDS),
    (None, families::blocking::COMMANDS),
    (Some(Category::Stream), families::stream::COMMANDS),
    (Some(Category::Keyspace), families::key::COMMANDS),
    (Some(Category::Keyspace), database::COMMANDS),
    (None, watch::COMMANDS),
    (None, families::sort::COMMANDS),
    (None, families::object::COMMANDS),
    (Some(Category::PubSub), families::pubsub::COMMANDS),
    (Some(Category::Keyspace), families::rdb::COMMANDS),
    (None, families::server::COMMANDS),
    (None, families::partial::COMMANDS),
    (Some(Category::Scripting), script::COMMANDS),
    (Some(Category::Admin), upstream::COMMANDS),
];

/// The commands of a cluster version.
pub fn table(version: u16) -> impl Iterator<Item = &'static Spec> {
    categorized(version).map(|(_, spec)| spec)
}

/// Like [`table`], with the ACL category of each command's group.
pub fn categorized(version: u16) -> impl Iterator<Item = (Option<Category>, &'static Spec)> {
    let rows = FAMILIES
        .iter()
        .flat_map(|&(category, rows)| rows.iter().map(move |row| (category, row)));
    rows.filter(move |(_, spec)| spec.is_in(version))
}
