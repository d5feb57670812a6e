//! Replacements for the functions of `math` that depend on the C library of a peer, and the random numbers of Redis.

use super::{Functions, c_int_at, return_number};
use crate::script::lua::{Error, Lua, Result, fail};
use crate::script::power::pow;

pub const FUNCTIONS: Functions = &[
    ("acos", |lua| return_number(lua, libm::acos(lua.number(1)?))),
    ("asin", |lua| return_number(lua, libm::asin(lua.number(1)?))),
    ("atan", |lua| return_number(lua, libm::atan(lua.number(1)?))),
    ("cos", |lua| return_number(lua, libm::cos(lua.number(1)?))),
    ("cosh", |lua| return_number(lua, libm::cosh(lua.number(1)?))),
    ("exp", |lua| return_number(lua, libm::exp(lua.number(1)?))),
    ("log", |lua| return_number(lua, libm::log(lua.number(1)?))),
    ("log10", |lua| return_number(lua, libm::log10(lua.number(1)?))),
    ("sin", |lua| return_number(lua, libm::sin(lua.number(1)?))),
    ("sinh", |lua| return_number(lua, libm::sinh(lua.number(1)?))),
    ("tan", |lua| return_number(lua, libm::tan(lua.number(1)?))),
    ("tanh", |lua| return_number(lua, libm::tanh(lua.number(1)?))),
    ("atan2", |lua| binary(lua, libm::atan2)),
    ("pow", |lua| binary(lua, pow)),
    ("random", random),
    ("randomseed", randomseed),
];

fn binary(lua: Lua<'_>, function: fn(f64, f64) -> f64) -> Result<i32> {
    // If both arguments are invalid, the error of Redis names the second one.
    let second = lua.number(2)?;
    return_number(lua, function(lua.number(1)?, second))
}

/// The generator that POSIX specifies for `lrand48`. Redis uses it on every platform, so a script that calls
/// `math.randomseed` to draw a sample or a bucket gets the same numbers here.
#[derive(Default)]
pub struct Rand48(u64);

impl Rand48 {
    /// Starts from the low 48 bits of `bits`. A script that sets no seed gets them from its log entry.
    pub fn from_bits(bits: u64) -> Rand48 {
        Rand48(bits)
    }

    /// Starts as after `srand48`.
    fn from_seed(seed: i32) -> Rand48 {
        Rand48(u64::from(seed as u32) << 16 | 0x330e)
    }

    /// Returns a number from 0 to below 1.
    fn fraction(&mut self) -> f64 {
        self.0 = self.0.wrapping_mul(0x5_deec_e66d).wrapping_add(11) & ((1 << 48) - 1);
        f64::from((self.0 >> 17) as i32 % i32::MAX) / f64::from(i32::MAX)
    }
}

fn random(lua: Lua<'_>) -> Result<i32> {
    let fraction = lua.with_run(|run| Ok(run.variables.rng.fraction()))?;
    let (low, high) = match lua.top() {
        0 => return return_number(lua, fraction),
        1 => (1, c_int_at(lua, 1)?),
        2 => (c_int_at(lua, 1)?, c_int_at(lua, 2)?),
        _ => return fail("wrong number of arguments"),
    };
    if low > high {
        return Err(Error::Argument(lua.top(), "interval is empty".into()));
    }
    let count = high.wrapping_sub(low).wrapping_add(1);
    return_number(lua, (fraction * f64::from(count)).floor() + f64::from(low))
}

fn randomseed(lua: Lua<'_>) -> Result<i32> {
    let rng = Rand48::from_seed(c_int_at(lua, 1)?);
    lua.with_run(|run| {
        run.variables.rng = rng;
        Ok(0)
    })
}
