//! Decides whether a request of the log is short enough for the thread that sends the heartbeats (rule G4).
//!
//! Any other request runs on the apply thread, which costs each peer two changes of thread. The decision may
//! differ between peers, because it depends on locks and on real sizes in memory. So it must change nothing,
//! not even the access time of a key or the visibility of an expired field.

use super::cost::bytes_of;
use super::script::prediction::{known_script, uses_only_keys};
use super::{Args, Cost, Flag, Keys, Locks, Spec, find, resolve, split_database};
use crate::keyspace::{Database, Extent, Keyspace};
use crate::version::LOCAL;

/// Maximum size of the arguments of a request.
const ARGUMENT_BYTES_MAX: usize = 64 * 1024;
/// Maximum size of the values that the commands without [`Flag::Inline`] can work on.
const VALUE_BYTES_MAX: usize = 16 * 1024;
/// Maximum declared steps of these commands. Each of their arguments may be searched in the whole value.
const STEPS_MAX: usize = 2048;
/// The least steps of such a command. It can also work on the data that earlier commands of its transaction have
/// added or moved, which no size includes. So a transaction has few of them.
const COMMAND_STEPS_MIN: usize = 128;
/// Maximum size of the request of a script, of its code, and of the values that its commands can work on. A script
/// can repeat these bytes in each argument of its commands, so their number has a limit too.
const SCRIPT_BYTES_MAX: usize = 4 * 1024;
const SCRIPT_ARGUMENTS_MAX: usize = 48;
/// Maximum size of the shared Lua state, because any script may have to collect its garbage.
const ENGINE_BYTES_MAX: usize = 2 << 20;

/// Whether the commands of a request take microseconds, if they run now. There are several in a transaction.
pub fn is_inline<'a>(keyspace: &Keyspace, commands: impl ExactSizeIterator<Item = Args<'a>>) -> bool {
    let mut totals = Totals {
        is_alone: commands.len() == 1,
        ..Totals::default()
    };
    commands
        .map(split_database)
        .all(|(database, argv)| totals.add(keyspace, database, argv).is_some() && totals.is_short())
}

/// Whether a request runs a script that takes microseconds, if it runs now. A script that has begun cannot change
/// threads, so this must follow from its code: earlier runs say nothing about other arguments and values.
pub fn is_inline_script(keyspace: &Keyspace, request: Args<'_>) -> bool {
    script_value_bytes(keyspace, request).is_some_and(|bytes| bytes <= SCRIPT_BYTES_MAX)
        && keyspace.scripts().engine.bytes() <= ENGINE_BYTES_MAX
}

/// Returns the size of the values on which the work of a script depends. `None` as for [`Totals::add`].
fn script_value_bytes(keyspace: &Keyspace, request: Args<'_>) -> Option<usize> {
    let (database, argv) = split_database(request);
    let spec = resolve(argv, LOCAL).ok()?;
    if spec.locks != Locks::OnDemand || argv.len() + bytes_of(argv) > SCRIPT_BYTES_MAX {
        return None;
    }
    let script =
        known_script(keyspace, spec, argv).filter(|script| script.source.len() <= SCRIPT_BYTES_MAX)?;
    let (mut arguments, mut steps, mut depends_on_values) = (0, 0, false);
    for call in &script.outline().filter(|outline| outline.is_short)?.calls {
        let called = find(&call.name, LOCAL).filter(|called| uses_only_keys(called, call))?;
        let is_always_short =
            (called.has(Flag::Inline) && called.not_inline.is_none()) || called.name == "time";
        let is_bounded = is_bounded_by_values(called) && !matches!(called.keys, Keys::None);
        arguments += 1 + call.is_key.len();
        steps += (1 + call.is_key.len()) * called.argument_steps();
        let is_long = arguments > SCRIPT_ARGUMENTS_MAX || steps > STEPS_MAX;
        // With `GET` and `APPEND` in turn, a script could double a string several times.
        if !(is_always_short || is_bounded) || called.name == "append" || is_long {
            return None;
        }
        depends_on_values |= !is_always_short;
    }
    let extents = spec
        .keys_of(argv)
        .into_iter()
        .map(|key| keyspace.extent_unless_locked(database, key));
    extents
        .map(|extent| Some(extent?.bytes * usize::from(depends_on_values)))
        .sum()
}

/// The work of the commands of a request.
#[derive(Default)]
struct Totals {
    /// Whether the request has a single command. After another command, a list may have other elements at its ends.
    is_alone: bool,
    argument_bytes: usize,
    value_bytes: usize,
    steps: usize,
}

impl Totals {
    fn is_short(&self) -> bool {
        self.argument_bytes <= ARGUMENT_BYTES_MAX
            && self.value_bytes <= VALUE_BYTES_MAX
            && self.steps <= STEPS_MAX
    }

    /// Adds a command. Returns `None` if its work has no known bound, or if it would wait for a lock.
    fn add(&mut self, keyspace: &Keyspace, database: Database, argv: Args<'_>) -> Option<()> {
        let spec = resolve(argv, LOCAL).ok()?;
        self.argument_bytes += bytes_of(argv);
        let keys = spec.keys_of(argv);
        let has = |flag| spec.has(flag) && !spec.not_inline.is_some_and(|applies| applies(argv));
        if has(Flag::Inline) {
            return (!keys.iter().any(|key| keyspace.is_locked(key))).then_some(());
        }
        self.steps += spec.declared_steps(argv).max(COMMAND_STEPS_MIN);
        if keys.is_empty() || !is_bounded_by_values(spec) || !self.is_short() {
            return None;
        }
        let uses_only_ends = self.is_alone && has(Flag::InlineAtEnds);
        for key in keys {
            let Extent { bytes, end_bytes } = keyspace.extent_unless_locked(database, key)?;
            self.value_bytes += if uses_only_ends { end_bytes } else { bytes };
        }
        Some(())
    }
}

/// Whether small values and few arguments make the command short. That follows from its [`Cost`]: a reply that
/// repeats no data is no larger than the values, and only these can be removed.
fn is_bounded_by_values(spec: &Spec) -> bool {
    matches!(spec.cost, Cost::Plain | Cost::PerArgument(_))
        && spec.locks == Locks::Keys
        && spec.subcommands.is_empty()
}
