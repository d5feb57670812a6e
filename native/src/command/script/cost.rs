//! The steps for the work of a command that neither its arguments nor its reply show.
//!
//! They depend only on lengths, which are equal on all peers. Removals are free, because each element was added
//! before.

use crate::command::args::{int, is_option};
use crate::command::{Args, CommandResult, Spec};
use crate::keyspace::Db;

/// Steps for a command that uses all segments.
const ALL_SEGMENTS_STEPS: usize = 2000;
/// Steps for a key or an element that is matched, sorted or copied.
const ELEMENT_STEPS: usize = 16;
/// Steps for merging the registers of a HyperLogLog.
const REGISTERS_STEPS: usize = 2000;
const SELF_TEST_STEPS: usize = 500_000;
/// Searches are cheap, because most of them end early.
const SEARCHED_ELEMENTS_PER_STEP: usize = 16;
const SEARCHED_BYTES_PER_STEP: usize = 256;
const WRITTEN_BYTES_PER_STEP: usize = 4;

/// Runs a command, and adds its cost to `steps`. The `keys` must be locked.
pub fn run(db: &mut Db<'_>, spec: &Spec, argv: Args<'_>, keys: Args<'_>, steps: &mut usize) -> CommandResult {
    // These lookups are no hits or misses.
    db.expect_reads(0);
    let created = |db: &Db<'_>| match spec.name {
        "setrange" | "setbit" | "bitfield" => copy_steps(db, argv[1]),
        _ => 0,
    };
    let before = created(db);
    *steps += input_steps(db, spec.name, argv, keys);
    *steps += usize::from(spec.needs_all(argv)) * ALL_SEGMENTS_STEPS;
    db.expect_reads(if spec.write { 0 } else { keys.len() });
    let reply = spec.run(db, argv)?;
    *steps += match spec.name {
        "zrangestore" | "geosearchstore" | "restore" => copy_steps(db, argv[1]),
        _ => created(db).saturating_sub(before),
    };
    Ok(reply)
}

fn copy_steps(db: &Db<'_>, key: &[u8]) -> usize {
    let (bytes, elements) = db.lengths(key);
    bytes / WRITTEN_BYTES_PER_STEP + elements * ELEMENT_STEPS
}

fn input_steps(db: &mut Db<'_>, name: &str, argv: Args<'_>, keys: Args<'_>) -> usize {
    let (name, sources) = match name.strip_suffix("store") {
        Some(name) => (name, keys.get(1..).unwrap_or_default()),
        None => (name, keys),
    };
    let mut copies = sources.iter().map(|key| copy_steps(db, key));
    match name {
        "keys" => ELEMENT_STEPS * db.len(),
        "scan" => ELEMENT_STEPS * count_of(&argv[2..]).min(db.len()),
        "hscan" | "sscan" | "zscan" => ELEMENT_STEPS * count_of(&argv[3..]).min(db.lengths(argv[1]).1),
        "copy" | "dump" | "sort" | "sort_ro" => {
            // A command that uses all segments declares no keys.
            db.hide_due_fields(&argv[1..2]);
            copy_steps(db, argv[1])
        }
        "bitop" | "sunion" | "zunion" => copies.sum(),
        "sdiff" | "zdiff" => copies.next().unwrap_or(0),
        "sinter" | "zinter" | "sintercard" | "zintercard" => copies.min().unwrap_or(0),
        "pfcount" | "pfmerge" if keys.len() > 1 => REGISTERS_STEPS * keys.len(),
        "pfdebug" => REGISTERS_STEPS,
        "pfselftest" => SELF_TEST_STEPS,
        "bitcount" | "bitpos" => db.lengths(argv[1]).0 / SEARCHED_BYTES_PER_STEP,
        "linsert" | "lpos" | "lrem" => db.lengths(argv[1]).1 / SEARCHED_ELEMENTS_PER_STEP,
        "lcs" => db.lengths(argv[1]).0 * db.lengths(argv[2]).0,
        _ if name == "geosearch" || name.starts_with("georadius") => {
            copies.next().unwrap_or(0) / ELEMENT_STEPS / SEARCHED_ELEMENTS_PER_STEP
        }
        _ => 0,
    }
}

/// Returns the last `COUNT` in the options of a scan, or 0.
fn count_of(options: Args<'_>) -> usize {
    let option = options.chunks_exact(2).rfind(|pair| is_option(pair[0], "COUNT"));
    option.map_or(0, |pair| int(pair[1]).unwrap_or(0).max(0) as usize)
}
