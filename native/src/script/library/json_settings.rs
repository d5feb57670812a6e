//! The functions of `cjson` that change how it encodes and decodes, such as `cjson.encode_sparse_array`.
//!
//! In Redis a setting of the global `cjson` lasts until the server stops, and affects the scripts of all clients.
//! Here it lasts for one call, because no result may depend on earlier scripts. An instance from `cjson.new()`
//! has its own settings in a table that is bound to each of its functions.

use super::{Functions, c_int_at};
use crate::script::lua::{BOUND, Error, Lua, Result, Value};
use crate::script::source::line_of;
use Setting::*;
use std::ops::Index;

pub const FUNCTIONS: Functions = &[
    ("decode_array_with_array_mt", |lua| configure(lua, &[MarkArrays])),
    ("decode_invalid_numbers", |lua| {
        configure(lua, &[DecodeInvalidNumbers])
    }),
    ("decode_max_depth", |lua| configure(lua, &[DecodeDepth])),
    ("encode_invalid_numbers", |lua| {
        configure(lua, &[EncodeInvalidNumbers])
    }),
    ("encode_keep_buffer", |lua| configure(lua, &[KeepBuffer])),
    ("encode_max_depth", |lua| configure(lua, &[EncodeDepth])),
    ("encode_number_precision", |lua| configure(lua, &[Precision])),
    ("encode_sparse_array", |lua| {
        configure(lua, &[ConvertSparse, SparseRatio, SparseSafe])
    }),
];

/// The values of a setting that is a choice. Each is its position in [`CHOICES`].
pub const OFF: i32 = 0;
pub const ON: i32 = 1;
pub const NULL: i32 = 2;
const CHOICES: [&str; 3] = ["off", "on", "null"];

#[derive(Clone, Copy)]
pub enum Setting {
    /// Whether an array with too many holes becomes an object. Otherwise it is an error.
    ConvertSparse,
    /// An array has too many holes if its highest index exceeds its items by this factor. 0 allows all holes.
    SparseRatio,
    /// Up to this index, an array may have any number of holes.
    SparseSafe,
    EncodeDepth,
    DecodeDepth,
    /// Whether NaN and infinity are an error, their names, or `null`.
    EncodeInvalidNumbers,
    /// Whether numbers that JSON does not have are accepted, such as `0x10` and `nan`.
    DecodeInvalidNumbers,
    /// The significant digits of numbers.
    Precision,
    /// Has no effect, because no buffer outlives a call.
    KeepBuffer,
    /// Whether decoded arrays get a metatable, so that an empty one is encoded as `[]` again.
    MarkArrays,
}

enum Values {
    /// The first ones of [`CHOICES`].
    Choices(usize),
    Between(i32, i32),
}

/// The default and the possible values of each [`Setting`], in its order.
const SETTINGS: [(i32, Values); 10] = [
    (OFF, Values::Choices(2)),
    (2, Values::Between(0, i32::MAX)),
    (10, Values::Between(0, i32::MAX)),
    (1000, Values::Between(1, i32::MAX)),
    (1000, Values::Between(1, i32::MAX)),
    (OFF, Values::Choices(3)),
    (ON, Values::Choices(2)),
    (14, Values::Between(1, 14)),
    (ON, Values::Choices(2)),
    (OFF, Values::Choices(2)),
];

/// The value of each [`Setting`].
#[derive(Clone, Copy)]
pub struct JsonSettings([i32; SETTINGS.len()]);

impl Default for JsonSettings {
    fn default() -> JsonSettings {
        JsonSettings(SETTINGS.map(|(default, _)| default))
    }
}

impl Index<Setting> for JsonSettings {
    type Output = i32;

    fn index(&self, setting: Setting) -> &i32 {
        &self.0[setting as usize]
    }
}

impl JsonSettings {
    /// Returns the settings of the instance of `cjson` that the running function belongs to.
    pub fn of_function(lua: Lua<'_>) -> Result<JsonSettings> {
        if lua.value(BOUND) != Value::Table {
            return lua.with_run(|run| Ok(run.variables.json));
        }
        let mut settings = JsonSettings::default();
        for (position, value) in (1..).zip(&mut settings.0) {
            if let Value::Number(changed) = lua.get_item(BOUND, position) {
                *value = changed as i32;
            }
            lua.pop();
        }
        Ok(settings)
    }
}

fn store(lua: Lua<'_>, setting: Setting, value: i32) -> Result<()> {
    if lua.value(BOUND) != Value::Table {
        return lua.with_run(|run| {
            run.variables.json.0[setting as usize] = value;
            Ok(())
        });
    }
    lua.push_number(value.into());
    lua.set_item(BOUND, setting as usize + 1);
    Ok(())
}

/// Changes `settings` to the arguments, except where an argument is nil. Returns the values of all of them.
fn configure(lua: Lua<'_>, settings: &[Setting]) -> Result<i32> {
    let count = settings.len() as i32;
    if lua.top() > count {
        return Err(Error::Argument(count + 1, "found too many arguments".into()));
    }
    lua.set_top(count);
    for (index, &setting) in (1..).zip(settings) {
        let (_, values) = &SETTINGS[setting as usize];
        if lua.value(index) != Value::Nil {
            store(lua, setting, argument(lua, index, values)?)?;
        }
        match (values, JsonSettings::of_function(lua)?[setting]) {
            (Values::Between(..), number) => lua.push_number(number.into()),
            (_, NULL) => lua.push_string("null"),
            (_, choice) => lua.push_bool(choice == ON),
        }
    }
    Ok(count)
}

fn argument(lua: Lua<'_>, index: i32, values: &Values) -> Result<i32> {
    match (values, lua.value(index)) {
        (Values::Choices(_), Value::Bool(is_on)) => Ok(if is_on { ON } else { OFF }),
        (&Values::Choices(count), _) => {
            let name = lua.string(index)?;
            match CHOICES[..count]
                .iter()
                .position(|choice| choice.as_bytes() == name)
            {
                Some(position) => Ok(position as i32),
                None => Err(Error::Argument(
                    index,
                    format!("invalid option '{}'", line_of(name)),
                )),
            }
        }
        (&Values::Between(low, high), _) => match c_int_at(lua, index)? {
            number if (low..=high).contains(&number) => Ok(number),
            // Redis names the first argument, whichever is wrong.
            _ => Err(Error::Argument(
                1,
                format!("expected integer between {low} and {high}"),
            )),
        },
    }
}
