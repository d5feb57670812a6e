//! `bit`: operations on signed 32-bit integers.

use super::{Functions, return_number, return_string};
use crate::script::lua::{Lua, Result};

pub const FUNCTIONS: Functions = &[
    ("arshift", |lua| shift(lua, i32::wrapping_shr)),
    ("band", |lua| fold(lua, |a, b| a & b)),
    ("bnot", |lua| return_number(lua, !bits(lua, 1)?)),
    ("bor", |lua| fold(lua, |a, b| a | b)),
    ("bswap", |lua| return_number(lua, bits(lua, 1)?.swap_bytes())),
    ("bxor", |lua| fold(lua, |a, b| a ^ b)),
    ("lshift", |lua| shift(lua, i32::wrapping_shl)),
    ("rol", |lua| shift(lua, i32::rotate_left)),
    ("ror", |lua| shift(lua, i32::rotate_right)),
    ("rshift", |lua| shift(lua, |a, by| (a as u32 >> by) as i32)),
    ("tobit", |lua| return_number(lua, bits(lua, 1)?)),
    ("tohex", tohex),
];

/// Rounds an argument, and returns its low 32 bits.
fn bits(lua: Lua<'_>, index: i32) -> Result<i32> {
    Ok(lua.number(index)?.round_ties_even() as i64 as i32)
}

fn fold(lua: Lua<'_>, combine: fn(i32, i32) -> i32) -> Result<i32> {
    let result = (2..=lua.top()).try_fold(bits(lua, 1)?, |sum, index| Ok(combine(sum, bits(lua, index)?)))?;
    return_number(lua, result)
}

fn shift(lua: Lua<'_>, shifted: fn(i32, u32) -> i32) -> Result<i32> {
    return_number(lua, shifted(bits(lua, 1)?, bits(lua, 2)? as u32 & 31))
}

/// A negative number of digits selects upper case.
fn tohex(lua: Lua<'_>) -> Result<i32> {
    let (value, digits) = (bits(lua, 1)?, lua.integer_or(2, 8)?);
    let text = if digits < 0 {
        format!("{value:08X}")
    } else {
        format!("{value:08x}")
    };
    return_string(lua, &text[8 - digits.unsigned_abs().min(8) as usize..])
}
