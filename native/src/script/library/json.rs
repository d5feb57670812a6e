//! `cjson`, with the results and the error messages of the library in Redis.

use super::json_settings::{self, JsonSettings, NULL, OFF, ON, Setting};
use super::{Functions, add_identity, array_shape, return_string};
use crate::number::any_float;
use crate::number::printf::with_general;
use crate::script::lua::{Error, Lua, Result, Value, fail};
use crate::script::meter::STEPS_PER_PRINTED_NUMBER;

const FUNCTIONS: Functions = &[("decode", decode), ("encode", encode), ("new", new)];

/// The settings cannot allow more nesting than this, because each level needs a part of the thread's stack.
const DEPTH_MAX: i32 = 1000;
/// The field of a metatable that makes its table an array.
const ARRAY_MARK: &str = "__is_cjson_array";
/// Bytes with a short escape sequence, and the letter after the backslash.
const ESCAPES: [(u8, u8); 8] = [
    (b'"', b'"'),
    (b'\\', b'\\'),
    (b'/', b'/'),
    (8, b'b'),
    (12, b'f'),
    (b'\n', b'n'),
    (b'\r', b'r'),
    (b'\t', b't'),
];

/// Makes `table` an instance of `cjson`. Pops the table for its settings, which is nil for the global instance.
pub fn fill(lua: Lua<'_>, table: i32) {
    for (name, function) in FUNCTIONS.iter().chain(json_settings::FUNCTIONS) {
        lua.push_copy(-1);
        lua.push_closure(*function);
        lua.set_field(table, name);
    }
    lua.pop();
    lua.push_null();
    lua.set_field(table, "null");
    add_identity(lua, table, "cjson", "2.1.0");
}

fn new(lua: Lua<'_>) -> Result<i32> {
    let table = lua.push_table(0);
    lua.push_table(0);
    fill(lua, table);
    Ok(1)
}

fn is_too_deep(depth: usize, setting: i32) -> bool {
    depth > setting.min(DEPTH_MAX) as usize
}

fn check_one_argument(lua: Lua<'_>) -> Result<()> {
    match lua.top() {
        1 => Ok(()),
        _ => Err(Error::Argument(1, "expected 1 argument".into())),
    }
}

fn encode(lua: Lua<'_>) -> Result<i32> {
    check_one_argument(lua)?;
    let mut encoder = Encoder {
        lua,
        settings: JsonSettings::of_function(lua)?,
        out: Vec::with_capacity(128),
    };
    encoder.value(1, 1)?;
    return_string(lua, encoder.out)
}

struct Encoder<'a> {
    lua: Lua<'a>,
    settings: JsonSettings,
    out: Vec<u8>,
}

impl Encoder<'_> {
    fn put(&mut self, bytes: &[u8]) -> Result<()> {
        self.lua.append(&mut self.out, bytes)
    }

    fn refuse(&self, index: i32, reason: &str) -> Result<()> {
        fail(format!(
            "Cannot serialise {}: {reason}",
            self.lua.type_name(index)
        ))
    }

    fn value(&mut self, index: i32, depth: usize) -> Result<()> {
        match self.lua.value(index) {
            Value::Nil | Value::Null => self.put(b"null"),
            Value::Bool(value) => self.put(if value { b"true" } else { b"false" }),
            Value::Number(number) => self.number(index, number),
            Value::String(bytes) => self.string(bytes),
            Value::Table if is_too_deep(depth, self.settings[Setting::EncodeDepth]) => {
                fail(format!("Cannot serialise, excessive nesting ({depth})"))
            }
            Value::Table => self.table(index, depth + 1),
            Value::Function | Value::Coroutine => self.refuse(index, "type not supported"),
        }
    }

    fn number(&mut self, index: i32, number: f64) -> Result<()> {
        if !number.is_finite() {
            return match self.settings[Setting::EncodeInvalidNumbers] {
                OFF => self.refuse(index, "must not be NaN or Inf"),
                NULL => self.put(b"null"),
                _ if number.is_nan() => self.put(b"nan"),
                _ => self.put(if number > 0.0 { b"inf" } else { b"-inf" }),
            };
        }
        let digits = self.settings[Setting::Precision] as u32;
        // A whole number that needs no rounding is printed as fast as a string.
        if number.is_sign_negative() || number.fract() != 0.0 || number as u64 >= 10u64.pow(digits) {
            self.lua.charge(STEPS_PER_PRINTED_NUMBER)?;
        }
        with_general(number, digits, |text| self.put(text))
    }

    fn string(&mut self, mut rest: &[u8]) -> Result<()> {
        self.put(b"\"")?;
        while let Some(at) = rest
            .iter()
            .position(|byte| matches!(byte, 0..32 | 127 | b'"' | b'\\' | b'/'))
        {
            self.put(&rest[..at])?;
            match ESCAPES.iter().find(|(byte, _)| *byte == rest[at]) {
                Some(&(_, letter)) => self.put(&[b'\\', letter])?,
                None => self.put(format!("\\u{:04x}", rest[at]).as_bytes())?,
            }
            rest = &rest[at + 1..];
        }
        self.put(rest)?;
        self.put(b"\"")
    }

    fn table(&mut self, table: i32, depth: usize) -> Result<()> {
        let lua = self.lua;
        lua.reserve()?;
        if is_marked_as_array(lua, table) {
            return self.array(table, lua.table(table)?, depth);
        }
        let (count, Some(length @ 1..)) = array_shape(lua, table)? else {
            return self.object(table, depth);
        };
        let [ratio, safe] = [Setting::SparseRatio, Setting::SparseSafe].map(|it| self.settings[it] as usize);
        if ratio == 0 || length <= safe.max(ratio * count) {
            self.array(table, length, depth)
        } else if self.settings[Setting::ConvertSparse] == ON {
            self.object(table, depth)
        } else {
            self.refuse(table, "excessively sparse array")
        }
    }

    fn array(&mut self, table: i32, length: usize, depth: usize) -> Result<()> {
        let lua = self.lua;
        self.put(b"[")?;
        for position in 1..=length {
            self.put(if position == 1 { b"" } else { b"," })?;
            lua.get_item(table, position);
            self.value(lua.top(), depth)?;
            lua.pop();
        }
        self.put(b"]")
    }

    fn object(&mut self, table: i32, depth: usize) -> Result<()> {
        let (lua, mut separator) = (self.lua, &b""[..]);
        self.put(b"{")?;
        lua.for_each(table, |key, value| {
            self.put(std::mem::replace(&mut separator, b","))?;
            self.key(key)?;
            self.value(value, depth)
        })?;
        self.put(b"}")
    }

    fn key(&mut self, key: i32) -> Result<()> {
        match self.lua.value(key) {
            Value::String(bytes) => self.string(bytes)?,
            Value::Number(number) => {
                self.put(b"\"")?;
                self.number(key, number)?;
                self.put(b"\"")?;
            }
            _ => return self.refuse(key, "table key must be a number or string"),
        }
        self.put(b":")
    }
}

fn is_marked_as_array(lua: Lua<'_>, table: i32) -> bool {
    let top = lua.top();
    let is_marked = lua.get_metatable(table) && lua.get_field(top + 1, ARRAY_MARK).is_true();
    lua.set_top(top);
    is_marked
}

fn decode(lua: Lua<'_>) -> Result<i32> {
    check_one_argument(lua)?;
    let text = lua.string(1)?;
    lua.charge(text.len())?;
    if matches!(text, [0, _, ..] | [_, 0, ..]) {
        return fail("JSON parser does not support UTF-16 or UTF-32");
    }
    let mut decoder = Decoder {
        lua,
        text,
        at: 0,
        start: 0,
        settings: JsonSettings::of_function(lua)?,
        buffer: Vec::new(),
    };
    // No decoded string is longer than the text.
    lua.grow(&mut decoder.buffer, text.len())?;
    let first = decoder.token();
    decoder.value(first, 1)?;
    match decoder.token() {
        Token::End => Ok(1),
        other => decoder.unexpected("the end", other),
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Token {
    Punctuation(u8),
    /// A string, which is on the stack.
    String,
    /// Another value on the stack, with its name for errors.
    Scalar(&'static str),
    Invalid(&'static str),
    End,
}

struct Decoder<'a> {
    lua: Lua<'a>,
    text: &'a [u8],
    at: usize,
    /// The offset of the last token, or of its defect.
    start: usize,
    settings: JsonSettings,
    buffer: Vec<u8>,
}

impl Decoder<'_> {
    fn unexpected<T>(&self, expected: &str, token: Token) -> Result<T> {
        let found = match token {
            Token::Punctuation(b'{') => "T_OBJ_BEGIN",
            Token::Punctuation(b'}') => "T_OBJ_END",
            Token::Punctuation(b'[') => "T_ARR_BEGIN",
            Token::Punctuation(b']') => "T_ARR_END",
            Token::Punctuation(b':') => "T_COLON",
            Token::Punctuation(_) => "T_COMMA",
            Token::String => "T_STRING",
            Token::Scalar(name) | Token::Invalid(name) => name,
            Token::End => "T_END",
        };
        fail(format!(
            "Expected {expected} but found {found} at character {}",
            self.start + 1
        ))
    }

    /// Pushes the value that begins with `first`.
    fn value(&mut self, first: Token, depth: usize) -> Result<()> {
        self.lua.reserve()?;
        match first {
            Token::String | Token::Scalar(_) => Ok(()),
            Token::Punctuation(b'{' | b'[') if is_too_deep(depth, self.settings[Setting::DecodeDepth]) => {
                fail(format!(
                    "Found too many nested data structures ({depth}) at character {}",
                    self.at
                ))
            }
            Token::Punctuation(b'{') => self.table(b'}', "comma or object end", depth + 1),
            Token::Punctuation(b'[') => self.table(b']', "comma or array end", depth + 1),
            other => self.unexpected("value", other),
        }
    }

    fn table(&mut self, close: u8, after_item: &str, depth: usize) -> Result<()> {
        let table = self.lua.push_table(0);
        if close == b']' && self.settings[Setting::MarkArrays] == ON {
            let metatable = self.lua.push_table(0);
            self.lua.push_bool(true);
            self.lua.set_field(metatable, ARRAY_MARK);
            self.lua.set_metatable(table);
        }
        let mut token = self.token();
        if token == Token::Punctuation(close) {
            return Ok(());
        }
        for position in 1.. {
            if close == b']' {
                self.lua.push_number(f64::from(position));
                self.lua.insert(table + 1);
            } else {
                token = self.after_key(token)?;
            }
            self.value(token, depth)?;
            self.lua.set(table)?;
            token = match self.token() {
                Token::Punctuation(b',') => self.token(),
                Token::Punctuation(byte) if byte == close => break,
                other => return self.unexpected(after_item, other),
            };
        }
        Ok(())
    }

    /// Checks a key and its colon. Returns the next token.
    fn after_key(&mut self, key: Token) -> Result<Token> {
        if key != Token::String {
            return self.unexpected("object key string", key);
        }
        match self.token() {
            Token::Punctuation(b':') => Ok(self.token()),
            other => self.unexpected("colon", other),
        }
    }

    /// Returns the byte at `offset` from the current position, or 0 after the end.
    fn peek(&self, offset: usize) -> u8 {
        self.text.get(self.at + offset).copied().unwrap_or(0)
    }

    fn skip(&mut self, word: &[u8]) -> bool {
        let is_there = self.text[self.at..].starts_with(word);
        self.at += if is_there { word.len() } else { 0 };
        is_there
    }

    fn token(&mut self) -> Token {
        while matches!(self.peek(0), b' ' | b'\t' | b'\n' | b'\r') {
            self.at += 1;
        }
        self.start = self.at;
        match self.peek(0) {
            0 => Token::End,
            byte @ (b'{' | b'}' | b'[' | b']' | b':' | b',') => {
                self.at += 1;
                Token::Punctuation(byte)
            }
            b'"' => self.string().unwrap_or_else(|defect| {
                self.start = self.at;
                Token::Invalid(defect)
            }),
            b'+' if self.settings[Setting::DecodeInvalidNumbers] == OFF => Token::Invalid("invalid token"),
            b'0'..=b'9' | b'-' | b'+' => self.number().unwrap_or(Token::Invalid("invalid number")),
            first if self.skip(b"true") || self.skip(b"false") => {
                self.lua.push_bool(first == b't');
                Token::Scalar("T_BOOLEAN")
            }
            _ if self.skip(b"null") => {
                self.lua.push_null();
                Token::Scalar("T_NULL")
            }
            b'i' | b'I' | b'n' | b'N' => self.number().unwrap_or(Token::Invalid("invalid token")),
            _ => Token::Invalid("invalid token"),
        }
    }

    /// By default, accepts all numbers of C, such as `0x10`, `+1` and `nan`.
    fn number(&mut self) -> Option<Token> {
        let mut words =
            self.text[self.at..].split(|byte| !byte.is_ascii_alphanumeric() && !b"+-.".contains(byte));
        let word = words.next()?;
        let is_only_in_c = matches!(
            word.strip_prefix(b"-").unwrap_or(word),
            [b'0', b'0'..=b'9' | b'x' | b'X', ..] | [b'i' | b'I' | b'n' | b'N', ..]
        );
        if is_only_in_c && self.settings[Setting::DecodeInvalidNumbers] == OFF {
            return None;
        }
        let number = str::from_utf8(word)
            .ok()?
            .parse()
            .ok()
            .or_else(|| any_float(word))?;
        self.at += word.len();
        self.lua.push_number(number);
        Some(Token::Scalar("T_NUMBER"))
    }

    fn string(&mut self) -> std::result::Result<Token, &'static str> {
        self.at += 1;
        self.buffer.clear();
        loop {
            let rest = &self.text[self.at..];
            let plain = memchr::memchr3(b'"', b'\\', 0, rest).unwrap_or(rest.len());
            self.buffer.extend_from_slice(&rest[..plain]);
            self.at += plain;
            match (self.peek(0), self.peek(1)) {
                (0, _) => return Err("unexpected end of string"),
                (b'"', _) => break,
                (_, b'u') => self.unicode().ok_or("invalid unicode escape code")?,
                (_, next) => {
                    let escape = ESCAPES.iter().find(|(_, letter)| *letter == next);
                    self.buffer.push(escape.ok_or("invalid escape code")?.0);
                    self.at += 2;
                }
            }
        }
        self.at += 1;
        self.lua.push_string(&self.buffer);
        Ok(Token::String)
    }

    /// Decodes `\uXXXX`, or two of them for a surrogate pair.
    fn unicode(&mut self) -> Option<()> {
        let (escapes, _) = self.text[self.at..].as_chunks::<6>();
        let units = escapes.iter().map_while(|escape| {
            let mut digits = escape.strip_prefix(b"\\u")?.iter();
            digits.try_fold(0u16, |unit, &digit| {
                Some(unit << 4 | char::from(digit).to_digit(16)? as u16)
            })
        });
        let character = char::decode_utf16(units).next()?.ok()?;
        self.at += 6 * character.len_utf16();
        self.buffer
            .extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        Some(())
    }
}
