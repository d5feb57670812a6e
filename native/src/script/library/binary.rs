//! `struct`: converts values to binary records and back. Sizes and byte order are those of x86-64 on every peer.

use super::{Functions, canonical, return_number, return_string};
use crate::script::lua::{Error, Lua, Result, Value, fail};

pub const FUNCTIONS: Functions = &[("pack", pack), ("size", size), ("unpack", unpack)];

const INTEGER_BYTES_MAX: usize = 32;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Signed,
    Unsigned,
    Float,
    /// `x`: a zero byte.
    Filler,
    /// `c`: a string with the size of the field. With size 0, the string determines the size.
    Characters,
    /// `s`: a string that ends with a zero byte.
    Terminated,
}

struct Field {
    kind: Kind,
    /// Number of bytes before the field that align it.
    padding: usize,
    size: usize,
}

/// The format in the first argument.
struct Format<'a> {
    rest: &'a [u8],
    is_big_endian: bool,
    alignment: usize,
}

fn refuse<T>(index: i32, message: &str) -> Result<T> {
    Err(Error::Argument(index, message.into()))
}

impl<'a> Format<'a> {
    fn new(lua: Lua<'a>) -> Result<Format<'a>> {
        let rest = lua.string(1)?;
        lua.charge(rest.len())?;
        Ok(Format {
            rest,
            is_big_endian: false,
            alignment: 1,
        })
    }

    fn number_or(&mut self, default: usize) -> Result<usize> {
        let digits = self.rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        match String::from_utf8_lossy(self.rest.split_off(..digits).unwrap_or_default()).parse::<i32>() {
            Ok(number) => Ok(number as usize),
            Err(_) if digits == 0 => Ok(default),
            Err(_) => fail("integral size overflow"),
        }
    }

    /// Returns the next field. The one before it ends at `offset`.
    fn field(&mut self, offset: usize) -> Result<Option<Field>> {
        while let Some(&option @ 1..) = self.rest.split_off_first() {
            let integer = if option.is_ascii_lowercase() {
                Kind::Signed
            } else {
                Kind::Unsigned
            };
            let (kind, size) = match option {
                b'b' | b'B' => (integer, 1),
                b'h' | b'H' => (integer, 2),
                b'l' | b'L' | b'T' => (integer, 8),
                b'i' | b'I' => (integer, self.number_or(4)?),
                b'f' => (Kind::Float, 4),
                b'd' => (Kind::Float, 8),
                b'x' => (Kind::Filler, 1),
                b'c' => (Kind::Characters, self.number_or(1)?),
                b's' => (Kind::Terminated, 0),
                _ => {
                    self.setting(option)?;
                    continue;
                }
            };
            if kind == integer && size > INTEGER_BYTES_MAX {
                return fail(format!(
                    "integral size {size} is larger than limit of {INTEGER_BYTES_MAX}"
                ));
            }
            let unit = if kind == Kind::Characters {
                1
            } else {
                size.clamp(1, self.alignment)
            };
            let padding = (unit - (offset & (unit - 1))) & (unit - 1);
            return Ok(Some(Field { kind, padding, size }));
        }
        Ok(None)
    }

    fn setting(&mut self, option: u8) -> Result<()> {
        match option {
            b' ' => {}
            b'<' | b'>' => self.is_big_endian = option == b'>',
            b'!' => self.alignment = self.number_or(8)?,
            _ => return refuse(1, &format!("invalid format option '{}'", char::from(option))),
        }
        if !self.alignment.is_power_of_two() {
            return fail(format!("alignment {} is not a power of 2", self.alignment));
        }
        Ok(())
    }

    fn encode(&self, field: &Field, number: f64) -> Vec<u8> {
        let bits = match (field.kind, field.size) {
            (Kind::Float, 4) => (number as f32).to_bits().into(),
            (Kind::Float, _) => number.to_bits(),
            _ => number as i128 as u64,
        };
        let mut bytes = bits.to_le_bytes().to_vec();
        bytes.resize(field.size, 0);
        if self.is_big_endian {
            bytes.reverse();
        }
        bytes
    }

    fn decode(&self, field: &Field, bytes: &[u8]) -> f64 {
        let add = |bits: u64, &byte: &u8| bits << 8 | u64::from(byte);
        let bits = if self.is_big_endian {
            bytes.iter().fold(0, add)
        } else {
            bytes.iter().rfold(0, add)
        };
        let unused = 64 - 8 * field.size.clamp(1, 8);
        match (field.kind, field.size) {
            (Kind::Float, 4) => f32::from_bits(bits as u32).into(),
            (Kind::Float, _) => f64::from_bits(bits),
            (Kind::Signed, _) => ((bits << unused) as i64 >> unused) as f64,
            _ => bits as f64,
        }
    }
}

fn pack(lua: Lua<'_>) -> Result<i32> {
    let (mut format, mut out, mut index) = (Format::new(lua)?, Vec::new(), 1);
    while let Some(field) = format.field(out.len())? {
        lua.append(&mut out, &[0; INTEGER_BYTES_MAX][..field.padding])?;
        index += i32::from(field.kind != Kind::Filler);
        match field.kind {
            Kind::Filler => {}
            Kind::Characters | Kind::Terminated => match lua.string(index)? {
                text if field.size == 0 => lua.append(&mut out, text)?,
                text if field.size <= text.len() => lua.append(&mut out, &text[..field.size])?,
                _ => return refuse(index + 1, "string too short"),
            },
            _ => lua.append(&mut out, &format.encode(&field, canonical(lua.number(index)?)))?,
        }
        if matches!(field.kind, Kind::Filler | Kind::Terminated) {
            lua.append(&mut out, &[0])?;
        }
    }
    return_string(lua, out)
}

/// Returns the values, and the position after them.
fn unpack(lua: Lua<'_>) -> Result<i32> {
    let (mut format, data) = (Format::new(lua)?, lua.string(2)?);
    let mut offset = match lua.integer_or(3, 1)? {
        position @ 1.. => position as usize - 1,
        _ => return refuse(3, "offset must be 1 or greater"),
    };
    lua.set_top(2);
    while let Some(field) = format.field(offset)? {
        lua.reserve()?;
        offset += field.padding;
        let Some(rest) = data.get(offset..) else {
            return refuse(2, "data string too short");
        };
        let size = match (field.kind, field.size, lua.value(-1)) {
            (Kind::Terminated, ..) => {
                let end = memchr::memchr(0, rest);
                lua.charge_bytes(end.unwrap_or(rest.len()))?;
                end.map_or_else(|| fail("unfinished string in data"), Ok)?
            }
            (Kind::Characters, 0, Value::Number(previous)) => {
                lua.pop();
                previous as usize
            }
            (Kind::Characters, 0, _) => return fail("format 'c0' needs a previous size"),
            (_, size, _) => size,
        };
        match (field.kind, rest.get(..size)) {
            (_, None) => return refuse(2, "data string too short"),
            (Kind::Filler, _) => {}
            (Kind::Characters | Kind::Terminated, Some(bytes)) => lua.push_string(bytes),
            (_, Some(bytes)) => lua.push_number(format.decode(&field, bytes)),
        }
        offset += size + usize::from(field.kind == Kind::Terminated);
    }
    lua.push_number((offset + 1) as f64);
    Ok(lua.top() - 2)
}

fn size(lua: Lua<'_>) -> Result<i32> {
    let (mut format, mut size) = (Format::new(lua)?, 0);
    while let Some(field) = format.field(size)? {
        size += match (field.kind, field.size) {
            (Kind::Terminated, _) => return refuse(1, "option 's' has no fixed size"),
            (Kind::Characters, 0) => return refuse(1, "option 'c0' has no fixed size"),
            _ => field.padding + field.size,
        };
    }
    return_number(lua, size as f64)
}
