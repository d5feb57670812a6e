//! HyperLogLog commands. [`crate::structure::hyperloglog`] implements the sketches, which are stored as
//! strings.
//!
//! `PFCOUNT` only reads. Redis stores the computed cardinality in the sketch. Here a read may run on any
//! peer, and all peers must have the same bytes.

use crate::command::args::is_option;
use crate::command::row::*;
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db, Expiry};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::hyperloglog::{self as sketch, Encoding, Fault, REGISTERS, Sketch};
use std::slice::from_ref;

/// Steps for a pass over the registers of a sketch.
const MERGE_STEPS: usize = 4000;
/// The size of a dense sketch, without its short header.
const DENSE_BYTES: usize = REGISTERS * 6 / 8;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("pfadd", -2, ONE, PerArgument(64), &[Fast], pfadd)
        .uses(&[RW_INSERT]).propagates(Verbatim),
    read("pfcount", -2, REST, PerArgument(MERGE_STEPS / 2), &[], pfcount),
    grow("pfmerge", -2, REST, Builds, &[], pfmerge)
        .uses(&[RW_ACCESS_INSERT, RO_ACCESS]).propagates(WholeValue),
    grow("pfdebug", 3, SECOND, Builds, &[Admin], pfdebug)
        .uses(&[RW_ACCESS]).propagates(Effect(|db, argv, _| propagate::value(db, argv[2]))),
    read("pfselftest", 1, Keys::None, PerArgument(500_000), &[Admin], pfselftest),
];

fn refused(fault: Fault) -> Status {
    Status::Text(match fault {
        Fault::Foreign => "WRONGTYPE Key is not a valid HyperLogLog string value.",
        Fault::Corrupt => "INVALIDOBJ Corrupted HLL object detected",
    })
}

fn pfadd(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (key, elements) = (argv[1], &argv[2..]);
    let held = db.string(key)?;
    let mut sketch = match held {
        None => Sketch::new(),
        Some(bytes) if sketch::encoding(bytes).map_err(refused)? == Encoding::Dense => {
            let (len, range) = (bytes.len(), 0..bytes.len());
            let changed = db.edit_string(key, len, from_ref(&range), |bytes| add_dense(bytes, elements))?;
            if changed {
                db.notify(Class::String, "pfadd", key);
            }
            return Ok(Reply::flag(changed));
        }
        Some(bytes) => Sketch::read(bytes).map_err(refused)?,
    };
    let mut changed = held.is_none();
    sketch = sketch.limited(db.limits().hll_sparse_bytes);
    for element in elements {
        changed |= sketch.add(element);
    }
    if changed {
        sketch.invalidate_cardinality();
        db.put_string(key, sketch.bytes(), Expiry::Keep);
        db.notify(Class::String, "pfadd", key);
    }
    Ok(Reply::flag(changed))
}

fn add_dense(bytes: &mut [u8], elements: &[&[u8]]) -> bool {
    let mut changed = false;
    for element in elements {
        let (register, value) = sketch::register_of(element);
        changed |= sketch::raise_dense(bytes, register, value);
    }
    if changed {
        sketch::invalidate_cardinality(bytes);
    }
    changed
}

fn pfcount(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    if let [_, key] = argv {
        let count = db.string(key)?.map_or(Ok(0), sketch::cardinality);
        return Ok(Reply::Int(count.map_err(refused)? as i64));
    }
    let mut registers = [0; REGISTERS];
    for key in &argv[1..] {
        if let Some(bytes) = db.string(key)? {
            sketch::join(&mut registers, bytes).map_err(refused)?;
        }
    }
    Ok(Reply::Int(sketch::cardinality_of(&registers) as i64))
}

/// Stores the count in the value, as `PFCOUNT` does in Redis.
pub fn cache_cardinality(db: &mut Db<'_>, key: &[u8]) -> CommandResult {
    if let Some(bytes) = db.string(key)? {
        let (len, count) = (bytes.len(), sketch::cardinality(bytes).map_err(refused)?);
        db.edit_string(key, len, from_ref(&(0..len)), |bytes| {
            sketch::set_cardinality(bytes, count)
        })?;
    }
    Ok(Reply::OK)
}

fn pfmerge(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    db.charge(MERGE_STEPS * argv.len())?;
    let mut registers = [0; REGISTERS];
    let mut dense = false;
    for key in &argv[1..] {
        if let Some(bytes) = db.string(key)? {
            dense |= sketch::join(&mut registers, bytes).map_err(refused)? == Encoding::Dense;
        }
    }
    let destination = argv[1];
    let mut merged = db
        .string(destination)?
        .map_or_else(|| Ok(Sketch::new()), Sketch::read)
        .map_err(refused)?
        .limited(db.limits().hll_sparse_bytes);
    if dense {
        merged.make_dense();
    }
    for (register, &value) in registers.iter().enumerate().filter(|(_, value)| **value > 0) {
        merged.raise(register, value);
    }
    merged.invalidate_cardinality();
    db.reserve(merged.bytes().len().saturating_sub(db.lengths(destination).0))?;
    db.put_string(destination, merged.bytes(), Expiry::Keep);
    db.notify(Class::String, "pfadd", destination);
    Ok(Reply::OK)
}

fn pfdebug(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (subcommand, key) = (argv[1], argv[2]);
    let bytes = db
        .string(key)?
        .ok_or(Status::Text("ERR The specified key does not exist"))?;
    db.charge(MERGE_STEPS)?;
    let mut sketch = Sketch::read(bytes).map_err(refused)?;
    let was_sparse = sketch.is_sparse();
    let reply = if is_option(subcommand, "ENCODING") {
        return Ok(Reply::Simple(if was_sparse { "sparse" } else { "dense" }));
    } else if is_option(subcommand, "DECODE") {
        let runs = sketch
            .describe_runs()
            .ok_or(Status::Text("ERR HLL encoding is not sparse"))?;
        return Ok(Reply::Bulk(runs.into_bytes()));
    } else if is_option(subcommand, "GETREG") {
        let mut registers = [0; REGISTERS];
        sketch::join(&mut registers, bytes).map_err(refused)?;
        Reply::Array(registers.iter().map(|&value| Reply::Int(value.into())).collect())
    } else if is_option(subcommand, "TODENSE") {
        Reply::flag(was_sparse)
    } else {
        let name =
            String::from_utf8_lossy(&subcommand[..subcommand.len().min(128)]).replace(['\r', '\n'], " ");
        return Err(Status::Owned(format!("ERR Unknown PFDEBUG subcommand '{name}'")));
    };
    // As in Redis, GETREG converts the sketch too. Unlike Redis, it reports the changed bytes.
    if was_sparse {
        db.reserve(DENSE_BYTES)?;
        sketch.make_dense();
        db.put_string(key, sketch.bytes(), Expiry::Keep);
        db.notify(Class::String, "pfadd", key);
    }
    Ok(reply)
}

/// Checks that both encodings have the same estimate, with an error of at most 5 %.
fn pfselftest(_: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    let (mut sparse, mut dense) = (Sketch::new(), Sketch::new());
    dense.make_dense();
    dense.invalidate_cardinality();
    for count in 1..=REGISTERS as u64 {
        sparse.add(&count.to_le_bytes());
        dense.add(&count.to_le_bytes());
        if count.is_power_of_two() {
            let estimate = sketch::cardinality(dense.bytes()).map_err(refused)?;
            if sketch::cardinality(sparse.bytes()) != Ok(estimate) || estimate.abs_diff(count) > count / 20 {
                return Err(Status::Owned(format!(
                    "TESTFAILED wrong estimate for {count} elements"
                )));
            }
        }
    }
    Ok(Reply::OK)
}

#[cfg(test)]
#[path = "tests/hyperloglog.rs"]
mod tests;
