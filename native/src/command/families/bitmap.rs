//! Bitmap commands. `BITFIELD` is in [`crate::command::families::bitfield`].

use crate::command::args::{int, is_option, quoted};
use crate::command::row::*;
use crate::command::{Args, CommandResult, families::bitfield};
use crate::keyspace::{Class, Db, STRING_BYTES_MAX, WRITTEN_BYTES_PER_STEP};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::bits;
use std::ops::Range;
use std::slice::from_ref;

/// `BITOP operation destination source...`
const OPERATION_KEYS: Keys = Keys::Range {
    first: 2,
    last: -1,
    step: 1,
};

/// Counting, searching or combining this number of bytes is a step.
const BYTES_PER_STEP: usize = 64;

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("setbit", 4, ONE, Builds, &[], setbit)
        .uses(&[RW_ACCESS_UPDATE]).propagates(Verbatim),
    read("getbit", 3, ONE, Plain, &[Fast], getbit),
    read("bitcount", -2, ONE, Reports, &[], bitcount),
    read("bitpos", -3, ONE, Reports, &[], bitpos),
    grow("bitop", -4, OPERATION_KEYS, Builds, &[], bitop)
        .uses(&[OW_UPDATE, RO_ACCESS]).propagates(Effect(propagate_bitop)),
    grow("bitfield", -2, ONE, Builds, &[], bitfield::bitfield)
        .uses(&[RW_ACCESS_UPDATE.varies(bitfield::key_use)]).propagates(Verbatim),
    read("bitfield_ro", -2, ONE, Plain, &[Fast], bitfield::bitfield_ro),
];

pub(in crate::command) const BAD_OFFSET: Status =
    Status::Text("ERR bit offset is not an integer or out of range");
const BAD_BIT: Status = Status::Text("ERR bit is not an integer or out of range");

/// Checks that a bit offset is within the maximum length of a string.
pub(in crate::command) fn offset(number: i64) -> Result<usize, Status> {
    let offset = usize::try_from(number).map_err(|_| BAD_OFFSET)?;
    if offset / 8 < STRING_BYTES_MAX {
        Ok(offset)
    } else {
        Err(BAD_OFFSET)
    }
}

fn setbit(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let offset = offset(int(argv[2]).map_err(|_| BAD_OFFSET)?)?;
    let bit = match argv[3] {
        b"0" => false,
        b"1" => true,
        _ => return Err(BAD_BIT),
    };
    let byte = offset / 8;
    let range = byte..byte + 1;
    let grows = db.string(argv[1])?.is_none_or(|bytes| bytes.len() <= byte);
    let old = db.edit_string(argv[1], byte + 1, from_ref(&range), |bytes| {
        bits::set(bytes, offset, bit)
    })?;
    if grows || old != bit {
        db.notify(Class::String, "setbit", argv[1]);
    }
    Ok(Reply::flag(old))
}

fn getbit(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let offset = offset(int(argv[2]).map_err(|_| BAD_OFFSET)?)?;
    let bytes = db.string(argv[1])?.unwrap_or_default();
    Ok(Reply::flag(bits::get(bytes, offset)))
}

/// Parses the option `BYTE` or `BIT`. Returns whether the range is in bits.
fn in_bits(unit: Option<&&[u8]>) -> Result<bool, Status> {
    match unit {
        None => Ok(false),
        Some(arg) if is_option(arg, "BYTE") => Ok(false),
        Some(arg) if is_option(arg, "BIT") => Ok(true),
        Some(_) => Err(Status::Syntax),
    }
}

/// Converts an inclusive range of a string with `len` bytes to a range of bits. Negative indexes count from
/// the end of the string.
fn bit_range(start: i64, end: i64, len: usize, in_bits: bool) -> Range<usize> {
    let unit = if in_bits { 1 } else { 8 };
    let total = (len * 8 / unit) as i64;
    let from_end = |index: i64| if index < 0 { (total + index).max(0) } else { index };
    let (start, end) = (from_end(start), from_end(end).min(total - 1));
    if start > end {
        return 0..0;
    }
    start as usize * unit..(end as usize + 1) * unit
}

fn bitcount(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let bounds = match argv[2..] {
        [] => None,
        [start, end, ref unit @ ..] if unit.len() <= 1 => {
            Some((int(start)?, int(end)?, in_bits(unit.first())?))
        }
        _ => return Err(Status::Syntax),
    };
    let Some(bytes) = db.string(argv[1])? else {
        return Ok(Reply::Int(0));
    };
    let count = match bounds {
        None => {
            db.charge(bytes.len() / BYTES_PER_STEP)?;
            bits::count(bytes)
        }
        Some((start, end, _)) if start < 0 && end < 0 && start > end => 0,
        Some((start, end, in_bits)) => {
            let range = bit_range(start, end, bytes.len(), in_bits);
            db.charge(range.len() / 8 / BYTES_PER_STEP)?;
            bits::count_within(bytes, range)
        }
    };
    Ok(Reply::Int(count as i64))
}

fn bitpos(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let bit = match int(argv[2])? {
        0 => false,
        1 => true,
        _ => return Err(Status::Text("ERR The bit argument must be 1 or 0.")),
    };
    if argv.len() > 6 {
        return Err(Status::Syntax);
    }
    let start = argv.get(3).map_or(Ok(0), |arg| int(arg))?;
    let in_bits = in_bits(argv.get(5))?;
    let end = argv.get(4).map(|arg| int(arg)).transpose()?;
    let Some(bytes) = db.string(argv[1])? else {
        return Ok(Reply::Int(if bit { -1 } else { 0 }));
    };
    let range = bit_range(start, end.unwrap_or(-1), bytes.len(), in_bits);
    db.expect_work(|| range.len() / 8 / BYTES_PER_STEP);
    let found = bits::find_within(bytes, range.clone(), bit);
    db.charge(found.map_or(range.len(), |at| at - range.start) / 8 / BYTES_PER_STEP)?;
    // Without an end, the string continues with zero bits.
    let padding = !bit && end.is_none() && !range.is_empty();
    let found = found.or(padding.then_some(bytes.len() * 8));
    Ok(found.map_or(Reply::Int(-1), Reply::count))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    And,
    Or,
    Xor,
    Not,
    /// The bits of the first source that no other source has.
    Diff,
    /// The bits of the other sources that the first one lacks.
    Diff1,
    /// The bits of the first source that one of the others has.
    AndOr,
    /// The bits that exactly one source has.
    One,
}

impl Operation {
    fn parse(arg: &[u8]) -> Result<Operation, Status> {
        match arg {
            _ if is_option(arg, "AND") => Ok(Operation::And),
            _ if is_option(arg, "OR") => Ok(Operation::Or),
            _ if is_option(arg, "XOR") => Ok(Operation::Xor),
            _ if is_option(arg, "NOT") => Ok(Operation::Not),
            _ if is_option(arg, "DIFF") => Ok(Operation::Diff),
            _ if is_option(arg, "DIFF1") => Ok(Operation::Diff1),
            _ if is_option(arg, "ANDOR") => Ok(Operation::AndOr),
            _ if is_option(arg, "ONE") => Ok(Operation::One),
            _ => Err(Status::Syntax),
        }
    }

    fn check_sources(self, name: &[u8], count: usize) -> Result<(), Status> {
        match self {
            Operation::Not if count != 1 => Err(Status::Text(
                "ERR BITOP NOT must be called with a single source key.",
            )),
            Operation::Diff | Operation::Diff1 | Operation::AndOr if count < 2 => {
                Err(Status::Owned(format!(
                    "ERR BITOP {} must be called with at least two source keys.",
                    quoted(name).to_uppercase()
                )))
            }
            _ => Ok(()),
        }
    }

    /// Combines `others` into `result`, which contains the first source and is at least as long as each of them.
    /// Bytes missing in a source count as zeros.
    fn apply(self, result: &mut [u8], others: &[&[u8]]) {
        match self {
            Operation::Not => result.iter_mut().for_each(|byte| *byte = !*byte),
            Operation::And => {
                for source in others {
                    join(result, source, |byte, other| byte & other);
                    result[source.len()..].fill(0);
                }
            }
            Operation::Or => others
                .iter()
                .for_each(|source| join(result, source, |a, b| a | b)),
            Operation::Xor => others
                .iter()
                .for_each(|source| join(result, source, |a, b| a ^ b)),
            Operation::Diff => others
                .iter()
                .for_each(|source| join(result, source, |a, b| a & !b)),
            Operation::Diff1 => join_counted(result, others, |first, any, _| !first & any),
            Operation::AndOr => join_counted(result, others, |first, any, _| first & any),
            Operation::One => join_counted(result, others, |first, any, several| (first ^ any) & !several),
        }
    }
}

fn join(result: &mut [u8], source: &[u8], combine: impl Fn(u8, u8) -> u8) {
    for (byte, other) in result.iter_mut().zip(source) {
        *byte = combine(*byte, *other);
    }
}

/// Replaces each byte of `result` with the result of `combine`. It receives this byte, the bits that any of `others`
/// has, and the bits that several of them have. Working in blocks avoids two further strings of the full length.
fn join_counted(result: &mut [u8], others: &[&[u8]], combine: impl Fn(u8, u8, u8) -> u8) {
    const BLOCK_BYTES: usize = 1024;
    for (number, block) in result.chunks_mut(BLOCK_BYTES).enumerate() {
        let (mut any, mut several) = ([0u8; BLOCK_BYTES], [0u8; BLOCK_BYTES]);
        for source in others {
            let part = source.get(number * BLOCK_BYTES..).unwrap_or_default();
            for ((any, several), byte) in any.iter_mut().zip(&mut several).zip(part) {
                *several |= *any & *byte;
                *any |= *byte;
            }
        }
        for ((byte, any), several) in block.iter_mut().zip(any).zip(several) {
            *byte = combine(*byte, any, several);
        }
    }
}

/// Redis 7.0 lacks the operations of Redis 8.2, so a replica receives their result.
fn propagate_bitop(db: &Db<'_>, argv: Args<'_>, _: &Reply) {
    match Operation::parse(argv[1]) {
        Ok(Operation::And | Operation::Or | Operation::Xor | Operation::Not) => db.propagate(argv),
        _ => propagate::value(db, argv[2]),
    }
}

fn bitop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let operation = Operation::parse(argv[1])?;
    let (destination, sources) = (argv[2], &argv[3..]);
    operation.check_sources(argv[1], sources.len())?;
    let mut len = 0;
    for source in sources {
        len = len.max(db.string(source)?.map_or(0, <[u8]>::len));
    }
    if len == 0 {
        db.delete(destination);
        return Ok(Reply::Int(0));
    }
    db.charge(len / WRITTEN_BYTES_PER_STEP + sources.len() * (len / BYTES_PER_STEP))?;
    db.reserve(len)?;
    let (first, others) = sources.split_first().ok_or(Status::Syntax)?;
    db.put_changed_copy(first, destination, len, |db, result| {
        let others = others
            .iter()
            .map(|source| Ok(db.string(source)?.unwrap_or_default()));
        operation.apply(result, &others.collect::<Result<Vec<_>, Status>>()?);
        Ok(())
    })?;
    db.notify(Class::String, "set", destination);
    Ok(Reply::count(len))
}

#[cfg(test)]
#[path = "tests/bitmap.rs"]
mod tests;
