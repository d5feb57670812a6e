//! What a command costs. The size of a request does not bound its work: `COPY a b` can need gigabytes, and a
//! script can repeat it. So each row of the table declares how its work is counted.

use super::{Args, CommandResult, Spec};
use crate::keyspace::Db;

/// How the work and the memory of a command are counted, in addition to the bytes of its arguments and its reply.
///
/// All peers have to count the same, so a count depends only on lengths and on the arguments, never on the
/// capacity of a table. Removing elements is free, because each of them was added before.
/// `test/native/script/costs.test.ts` runs each command on large values, and fails if a step takes too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cost {
    /// The work is proportional to the arguments and the reply, and the reply contains no part of the data twice.
    /// The command stores no more than its arguments. An option that reads more of the value, such as `IFDEQ` of
    /// `SET`, reports that work as with [`Cost::Reports`]. It must still be short if the value is small.
    Plain,
    /// As [`Cost::Plain`], with this number of steps for each argument, including the name.
    PerArgument(usize),
    /// The work depends on the data, so the function reports it with [`Db::charge`]. If the reply can repeat
    /// data, the function first calls [`Db::check_reply`]. The command stores no more than its arguments.
    Reports,
    /// As [`Cost::Reports`], and the command can store more than its arguments. The function asks for this memory
    /// with [`Db::reserve`] before it changes a key.
    Builds,
    /// The command runs Lua code, which has its own limits, and counts each command that it calls.
    Script,
}

impl Spec {
    /// Calls the function of the command.
    #[inline]
    pub(super) fn call_handler(&self, db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
        match self.cost {
            Cost::Builds | Cost::Script => self.call_with_memory(db, argv),
            Cost::PerArgument(steps) => {
                db.expect_work(|| steps * argv.len());
                (self.handler)(db, argv)
            }
            Cost::Plain | Cost::Reports => (self.handler)(db, argv),
        }
    }

    fn call_with_memory(&self, db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
        db.exempt(bytes_of(argv));
        let reserved = db.grown_bytes();
        let result = (self.handler)(db, argv);
        // A failed command has stored nothing, whereas the writes of a failed script remain.
        if result.is_err() && self.cost == Cost::Builds {
            db.release(db.grown_bytes().saturating_sub(reserved));
        }
        result
    }

    /// The steps that the row declares for a request. The function of the command can report further ones.
    pub(super) fn declared_steps(&self, argv: Args<'_>) -> usize {
        /// Steps for a command that visits all segments.
        const ALL_SEGMENTS_STEPS: usize = 2000;
        self.argument_steps() * argv.len() + usize::from(self.needs_all(argv)) * ALL_SEGMENTS_STEPS
    }

    /// The steps that the row declares for each argument, including the name.
    pub(super) fn argument_steps(&self) -> usize {
        /// Most arguments are looked up in a table, or searched in a compact collection.
        const ARGUMENT_STEPS: usize = 4;
        match self.cost {
            Cost::PerArgument(steps) => steps,
            _ => ARGUMENT_STEPS,
        }
    }
}

/// The total length of `args`.
pub(super) fn bytes_of(args: Args<'_>) -> usize {
    args.iter().map(|arg| arg.len()).sum()
}

#[cfg(test)]
#[path = "tests/growth.rs"]
mod tests;
