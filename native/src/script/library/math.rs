//! Replacements for the functions of `math` that depend on the C library of a peer.

use super::{Functions, return_number};
use crate::random::Rng;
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
    return_number(lua, function(lua.number(1)?, lua.number(2)?))
}

fn random(lua: Lua<'_>) -> Result<i32> {
    let bits = lua.with_run(|run| Ok(run.variables.rng.next_u64() >> 11))?;
    let fraction = bits as f64 / (1u64 << 53) as f64;
    let (low, high) = match lua.top() {
        0 => return return_number(lua, fraction),
        1 => (1.0, lua.number(1)?.trunc()),
        2 => (lua.number(1)?.trunc(), lua.number(2)?.trunc()),
        _ => return fail("wrong number of arguments"),
    };
    if low > high {
        return Err(Error::Argument(lua.top(), "interval is empty".into()));
    }
    return_number(lua, (fraction * (high - low + 1.0)).floor() + low)
}

fn randomseed(lua: Lua<'_>) -> Result<i32> {
    lua.with_run(|run| {
        run.variables.rng = Rng::new(lua.number(1)? as i64 as u64);
        Ok(0)
    })
}
