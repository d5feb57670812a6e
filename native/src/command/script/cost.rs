//! Counts the steps and the memory of a command that a script calls.
//!
//! Outside of scripts, a command that stores only its arguments needs no count: the size of the request bounds
//! it. A script makes up its arguments, so here the growth of all commands counts.

use crate::command::cost::bytes_of;
use crate::command::{Args, CommandResult, Cost, Flag, KeyList, Spec};
use crate::keyspace::{Caller, Db, Footprint};

/// Runs a command, and adds its cost to `steps`. The `keys` must be locked.
pub fn run(
    db: &mut Db<'_>,
    spec: &Spec,
    argv: Args<'_>,
    keys: Args<'_>,
    steps: &mut usize,
    steps_max: usize,
) -> CommandResult {
    // The size of a reply is counted only after the reply is built, and that is too late to give up.
    if !spec.has(Flag::Fast) || spec.has(Flag::ReturnsValue) {
        keys.iter().for_each(|key| db.expect_pass(key));
    }
    db.expect_reads(if spec.write { 0 } else { keys.len() });
    db.set_caller(Caller::Script(steps_max));
    let result = if spec.write && db.room().is_some() {
        run_and_measure(db, spec, argv, keys)
    } else {
        spec.run(db, argv)
    };
    db.set_caller(Caller::Client);
    *steps = steps.saturating_add(db.take_steps().saturating_add(spec.declared_steps(argv)));
    result
}

/// Runs a write, and records how much its keys have grown.
fn run_and_measure(db: &mut Db<'_>, spec: &Spec, argv: Args<'_>, keys: Args<'_>) -> CommandResult {
    let value_bytes = bytes_of(&argv[1..]).saturating_sub(bytes_of(keys));
    let grows = spec.grows(argv);
    if grows {
        db.check_room(value_bytes)?;
    }
    let mut keys = KeyList::from(keys);
    // A key can occur twice, as in `MSET a 1 a 2`, and must not be measured twice.
    keys.sort_unstable();
    keys.dedup();
    let before = db.footprint(&keys);
    let reply = spec.run(db, argv)?;
    let after = db.footprint(&keys);
    let total = |footprint: Footprint| footprint.key_bytes + footprint.value_bytes;
    if spec.cost == Cost::Builds || !grows {
        // The command has reserved the memory of its values, or can only make a name longer, as `RENAME` does.
        db.record_growth(after.key_bytes.saturating_sub(before.key_bytes));
    } else if after.has_collection {
        // A collection does not know the total length of its elements, so a replaced element counts as a new one.
        db.record_growth(value_bytes + total(after).saturating_sub(total(before)));
    } else {
        db.record_growth(total(after));
        db.release(total(before));
    }
    Ok(reply)
}
