//! Decides which commands a script may call, and runs them.

use super::cost;
use crate::command::args::{QUOTED_BYTES_MAX, is_option, quoted_start};
use crate::command::permissions::{Denial, denial_of};
use crate::command::route::{Route, route};
use crate::command::{Args, CommandResult, Locks, OUT_OF_MEMORY, Spec, parse_database, resolve, scan};
use crate::keyspace::{Db, Scope};
use crate::reply::Reply;
use crate::script::{Call, Flags, Host, NO_SYSTEM_MEMORY};
use crate::status::Status;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;

/// Whether a command may write: `EVAL` may, `EVAL_RO` may not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    Read,
    Write,
}

/// Commands with replies that depend on the peer, or on how a value was loaded.
const PEER_DEPENDENT: &[&str] = &["dump", "memory", "object", "pubsub", "randomkey"];

// The phases of the script of a keyspace.
const IDLE: u8 = 0;
const KILLABLE: u8 = 1;
const WRITING: u8 = 2;
const KILLED: u8 = 3;
const REPLICATED: u8 = 4;

const NOT_BUSY: Status = Status::Text("NOTBUSY No scripts in execution right now.");
const NOT_ALLOWED: Status = Status::Text("ERR This Redis command is not allowed from script");
const OTHER_SHARD: Status = Status::Text(
    "CROSSSLOT Script attempted to access a key of another shard: pass a key in KEYS, and use a common {hash tag}",
);

/// Runs a script. `flags` is `None` for a script without `#!`, and `permissions` for an unrestricted caller.
pub fn run(
    db: &mut Db<'_>,
    call: &Call<'_>,
    flags: Option<Flags>,
    access: Access,
    permissions: Option<&[u8]>,
) -> CommandResult {
    let scripts = db.scripts();
    let has = |flag| flags.is_some_and(|flags| flags.has(flag));
    let shard = scripts.shard.get().copied().filter(|&(_, shards)| shards > 1);
    let is_full = !has(Flags::ALLOW_OOM) && db.is_full;
    if has(Flags::NO_CLUSTER) && shard.is_some() {
        return Err(Status::Text(
            "ERR Can not run script on cluster, 'no-cluster' flag is set.",
        ));
    }
    match (flags.is_some() && !has(Flags::NO_WRITES), access) {
        (true, Access::Read) => {
            return Err(Status::Text(
                "ERR Can not execute a script with write flag using *_ro command.",
            ));
        }
        (true, Access::Write) if is_full => return Err(OUT_OF_MEMORY),
        _ => {}
    }
    let may_write = access == Access::Write && !has(Flags::NO_WRITES);
    let seed = db.rng().next_u64();
    let phase = if db.is_replicated() { REPLICATED } else { KILLABLE };
    scripts.phase.store(phase, Relaxed);
    let result = scripts.engine.call(
        call,
        seed,
        &mut Commands {
            db,
            shard,
            permissions,
            may_write,
            is_full,
        },
    );
    scripts.phase.store(IDLE, Relaxed);
    agreed(db, access, result)
}

/// Returns `result`. Panics, which faults the peer, if only this peer lacked the memory for a log entry.
pub fn agreed<T>(db: &Db<'_>, access: Access, result: Result<T, Status>) -> Result<T, Status> {
    let differs =
        access == Access::Write && db.is_replicated() && result.as_ref().err() == Some(&NO_SYSTEM_MEMORY);
    assert!(!differs, "the system has no memory for a script of the log");
    result
}

/// `SCRIPT KILL`. In a log it follows the end of the script.
pub fn kill(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    if db.follows_log() {
        Err(NOT_BUSY)
    } else {
        kill_script(&db.scripts().phase)
    }
}

/// Stops the script of a keyspace in this process.
///
/// # Errors
/// `NOTBUSY`, `UNKILLABLE`.
pub fn kill_script(phase: &AtomicU8) -> CommandResult {
    match phase.compare_exchange(KILLABLE, KILLED, Relaxed, Relaxed) {
        Err(IDLE) => Err(NOT_BUSY),
        Err(WRITING) => Err(Status::Text(
            "UNKILLABLE the script has written; it ends at its limit of steps at the latest",
        )),
        Err(REPLICATED) => Err(Status::Text(
            "UNKILLABLE the script is in the log, so every peer must finish it; it ends at its limit of steps at the latest",
        )),
        _ => Ok(Reply::OK),
    }
}

struct Commands<'d, 'k> {
    db: &'d mut Db<'k>,
    /// The number of this shard and the number of shards, if there are several.
    shard: Option<(usize, usize)>,
    permissions: Option<&'d [u8]>,
    may_write: bool,
    /// Whether commands that need memory are refused. After its first write, a script may finish.
    is_full: bool,
}

impl Host for Commands<'_, '_> {
    fn call(&mut self, argv: Args<'_>) -> (Reply, usize) {
        let mut steps = 0;
        (self.execute(argv, &mut steps).unwrap_or_else(Reply::Error), steps)
    }

    fn permits(&self, argv: Args<'_>) -> Option<bool> {
        let is_known = is_option(argv[0], "SELECT") || resolve(argv, self.db.version).is_ok();
        is_known.then(|| self.check_permissions(argv).is_ok())
    }

    fn is_killed(&self) -> bool {
        self.db.scripts().phase.load(Relaxed) == KILLED
    }
}

impl Commands<'_, '_> {
    fn execute(&mut self, argv: Args<'_>, steps: &mut usize) -> CommandResult {
        self.check_permissions(argv)?;
        if let [name, database] = argv
            && is_option(name, "SELECT")
        {
            self.db.select(parse_database(database)?);
            return Ok(Reply::OK);
        }
        let spec = resolve(argv, self.db.version).map_err(|status| match status {
            Status::Arity(_) => Status::Text("ERR Wrong number of args calling Redis command from script"),
            Status::UnknownCommand(_) => Status::Text("ERR Unknown Redis command called from script"),
            other => other,
        })?;
        self.check(spec, argv)?;
        if spec.write {
            self.begin_write(spec, argv)?;
        }
        if spec.needs_all(argv) {
            self.db.lock_more(Scope::All);
        }
        let keys = spec.keys_of(argv);
        self.db.lock_more(Scope::Keys(&keys));
        match spec.name {
            "hscan" | "sscan" | "zscan" if self.must_agree() => self.scan_at_once(spec, argv, steps),
            // The number of subscribers is no replicated state.
            "publish" | "spublish" if self.must_agree() => {
                cost::run(self.db, spec, argv, &keys, steps).and(Ok(Reply::Int(0)))
            }
            _ => cost::run(self.db, spec, argv, &keys, steps),
        }
    }

    /// Whether all peers have to receive the same replies.
    fn must_agree(&self) -> bool {
        self.may_write && self.db.is_replicated()
    }

    /// Returns a whole collection as one sorted page. Its order and its cursors depend on a secret of the process.
    fn scan_at_once(&mut self, spec: &Spec, argv: Args<'_>, steps: &mut usize) -> CommandResult {
        scan::cursor(argv[2])?;
        let mut whole = argv.to_vec();
        whole[2] = b"0";
        whole.extend(["COUNT", "4294967295"].map(str::as_bytes));
        let Reply::Array(mut page) = cost::run(self.db, spec, &whole, &argv[1..2], steps)? else {
            unreachable!("a scan returns an array")
        };
        if let Some(Reply::Array(items)) = page.last_mut() {
            let mut elements: Vec<_> = items.chunks(if spec.name == "sscan" { 1 } else { 2 }).collect();
            elements.sort_unstable_by_key(|&element| match &element[0] {
                Reply::Bulk(name) => Some(name),
                _ => None,
            });
            *items = elements.concat();
        }
        Ok(Reply::Array(page))
    }

    fn check_permissions(&self, argv: Args<'_>) -> Result<(), Status> {
        let denial = self
            .permissions
            .and_then(|permissions| denial_of(permissions, argv, self.db.version));
        let quoted = |name| quoted_start(name, QUOTED_BYTES_MAX).replace(['\r', '\n'], " ");
        let action = match denial {
            None => return Ok(()),
            Some(Denial::Command) => format!("run the '{}' command", quoted(argv[0]).to_ascii_lowercase()),
            Some(Denial::Key(_, key)) => format!("access the '{}' key", quoted(key)),
            Some(Denial::Channel(_, channel)) => format!("access the '{}' channel", quoted(channel)),
            Some(Denial::Lookup(option)) => format!("access the '*' keys for the {option} option of SORT"),
        };
        Err(Status::Owned(format!(
            "ERR ACL failure in script: No permissions to {action}"
        )))
    }

    fn check(&self, spec: &Spec, argv: Args<'_>) -> Result<(), Status> {
        if spec.locks != Locks::Keys || spec.name.starts_with("holdfast.") {
            return Err(NOT_ALLOWED);
        }
        if self.must_agree() && PEER_DEPENDENT.contains(&spec.name) {
            return Err(Status::Owned(format!(
                "ERR the reply of '{}' differs between peers, so only read-only scripts may call it",
                spec.name
            )));
        }
        let Some((own, shards)) = self.shard.filter(|_| spec.name != "publish") else {
            return Ok(());
        };
        match route(spec, argv, shards)? {
            Route::One(shard) if shard != own => Err(OTHER_SHARD),
            Route::Every if spec.write => Err(OTHER_SHARD),
            _ => Ok(()),
        }
    }

    fn begin_write(&mut self, spec: &Spec, argv: Args<'_>) -> Result<(), Status> {
        if !self.may_write {
            return Err(Status::Text(
                "ERR Write commands are not allowed from read-only scripts.",
            ));
        }
        crate::command::upstream::check_write(self.db, spec, argv)?;
        if self.is_full && spec.grows(argv) {
            return Err(OUT_OF_MEMORY);
        }
        self.is_full = false;
        match self
            .db
            .scripts()
            .phase
            .compare_exchange(KILLABLE, WRITING, Relaxed, Relaxed)
        {
            Err(KILLED) => Err(Status::Text("ERR Script killed by user with SCRIPT KILL...")),
            _ => Ok(()),
        }
    }
}
