//! `bit`: operations on signed 32-bit integers.

use super::{Functions, canonical, return_number, return_string};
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

/// Converts an argument to 32 bits, with the results of Lua BitOp, which Redis uses.
///
/// Adding `BIAS` rounds a number below 2^51 and leaves its low bits at the end of the mantissa. For a larger number,
/// other bits end up there, and hash functions in Lua depend on them. IEEE 754 defines the sum on every platform,
/// except for the bits of NaN.
fn bits(lua: Lua<'_>, index: i32) -> Result<i32> {
    const BIAS: f64 = (3u64 << 51) as f64;
    Ok(canonical(lua.number(index)? + BIAS).to_bits() as i32)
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
    let value = bits(lua, 1)?;
    let digits = if lua.top() < 2 { 8 } else { bits(lua, 2)? };
    let text = if digits < 0 {
        format!("{value:08X}")
    } else {
        format!("{value:08x}")
    };
    return_string(lua, &text[8 - digits.unsigned_abs().min(8) as usize..])
}
