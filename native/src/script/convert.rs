//! Converts replies to Lua values and back, by the rules of Redis.

use super::lua::{Lua, Result, Value, fail};
use super::source::line_of;
use crate::number::format_double;
use crate::reply::Reply;
use crate::status::Status;

/// Maximum nesting of the reply of a script.
const DEPTH_MAX: usize = 100;
/// Steps for each part of the reply of a script, which is about its size in bytes. A small table that
/// contains another one many times can expand to gigabytes, so the reply counts for the limits, too.
const STEPS_PER_REPLY: usize = 64;

/// Pushes a table with one string, such as `{ err = text }`.
pub fn push_wrapped(lua: Lua<'_>, field: &str, text: impl AsRef<[u8]>) {
    lua.push_string(text);
    wrap(lua, field);
}

/// Replaces the top value by a table that contains it in `field`.
fn wrap(lua: Lua<'_>, field: &str) {
    let table = lua.push_table(0) - 1;
    lua.insert(table);
    lua.set_field(table, field);
}

/// Pushes the reply of a command.
pub fn push_reply(lua: Lua<'_>, reply: &Reply, is_resp3: bool) -> Result<()> {
    let one = |reply: &Reply| push_reply(lua, reply, is_resp3);
    let pair = |(first, second): &(Reply, Reply)| push_array(lua, 2, [first, second], one);
    match (reply, is_resp3) {
        (Reply::Bulk(bytes), _) => lua.push_string(bytes),
        (Reply::Int(number), _) => lua.push_number(*number as f64),
        (Reply::Bool(value), _) => lua.push_bool(*value),
        (Reply::Simple(text), _) => push_wrapped(lua, "ok", text),
        (Reply::Line(text), _) => push_wrapped(lua, "ok", text),
        (Reply::Error(status), _) => push_wrapped(lua, "err", &*status.text()),
        (Reply::Null | Reply::NullArray, false) => lua.push_bool(false),
        (Reply::Null | Reply::NullArray, true) => lua.push_nil(),
        (Reply::Double(number), false) => lua.push_string(format_double(*number)),
        (Reply::Decimal(text), false) => lua.push_string(text),
        (Reply::Decimal(text), true) => one(&Reply::Double(text.parse().unwrap_or(f64::NAN)))?,
        (Reply::Double(number), true) => {
            lua.push_number(*number);
            wrap(lua, "double");
        }
        (Reply::Array(items), _) | (Reply::Set(items), false) => push_array(lua, items.len(), items, one)?,
        (Reply::Map(pairs) | Reply::Pairs(pairs), false) => {
            let items = pairs.iter().flat_map(|(first, second)| [first, second]);
            push_array(lua, 2 * pairs.len(), items, one)?;
        }
        (Reply::ByKey(pairs), false) | (Reply::Pairs(pairs), true) => {
            push_array(lua, pairs.len(), pairs, pair)?
        }
        (Reply::Map(pairs) | Reply::ByKey(pairs), true) => {
            push_map(lua, "map", pairs.iter().map(|(key, value)| (key, value)))?;
        }
        (Reply::Set(items), true) => {
            push_map(lua, "set", items.iter().map(|item| (item, &Reply::Bool(true))))?
        }
    }
    lua.charge(8)
}

fn push_array<T>(
    lua: Lua<'_>,
    length: usize,
    items: impl IntoIterator<Item = T>,
    push: impl Fn(T) -> Result<()>,
) -> Result<()> {
    lua.reserve()?;
    let table = lua.push_table(length);
    for (position, item) in (1..).zip(items) {
        push(item)?;
        lua.set_item(table, position);
    }
    Ok(())
}

fn push_map<'r>(
    lua: Lua<'_>,
    field: &str,
    pairs: impl Iterator<Item = (&'r Reply, &'r Reply)>,
) -> Result<()> {
    lua.reserve()?;
    let table = lua.push_table(0);
    for (key, value) in pairs {
        push_reply(lua, key, true)?;
        push_reply(lua, value, true)?;
        lua.set(table)?;
    }
    wrap(lua, field);
    Ok(())
}

/// Converts the result of a script.
pub fn reply_of(lua: Lua<'_>, index: i32, is_resp3: bool) -> Result<Reply> {
    Reader {
        lua,
        is_resp3,
        depth: 0,
    }
    .reply(index)
}

#[derive(Clone, Copy)]
struct Reader<'a> {
    lua: Lua<'a>,
    is_resp3: bool,
    depth: usize,
}

impl Reader<'_> {
    fn reply(self, index: i32) -> Result<Reply> {
        let Reader { lua, depth, .. } = self;
        lua.charge(STEPS_PER_REPLY)?;
        Ok(match lua.value(index) {
            Value::String(bytes) => {
                let mut copy = Vec::new();
                lua.append(&mut copy, bytes)?;
                Reply::Bulk(copy)
            }
            Value::Number(number) => Reply::Int(number as i64),
            Value::Bool(value) if self.is_resp3 => Reply::Bool(value),
            Value::Bool(true) => Reply::Int(1),
            Value::Table if depth == DEPTH_MAX => return fail("reached lua stack limit"),
            Value::Table => {
                lua.reserve()?;
                let top = lua.top();
                let reply = Reader {
                    depth: depth + 1,
                    ..self
                }
                .table(index)?;
                lua.set_top(top);
                reply
            }
            _ => Reply::Null,
        })
    }

    fn table(self, table: i32) -> Result<Reply> {
        let lua = self.lua;
        let line = |text: &[u8]| {
            lua.charge(text.len())?;
            let line = line_of(text);
            lua.hold(line.len()).map(|()| line)
        };
        if let Value::String(text) = lua.get_field(table, "err") {
            return Ok(Reply::Error(Status::Owned(line(text)?)));
        }
        if let Value::String(text) = lua.get_field(table, "ok") {
            return Ok(Reply::Line(line(text)?));
        }
        if let Value::Number(number) = lua.get_field(table, "double") {
            return Ok(if number.is_nan() {
                Reply::bulk(b"nan")
            } else {
                Reply::Double(number)
            });
        }
        if matches!(lua.get_field(table, "big_number"), Value::String(_))
            || (lua.get_field(table, "verbatim_string") == Value::Table
                && matches!(lua.get_field(lua.top(), "string"), Value::String(_)))
        {
            return self.reply(lua.top());
        }
        if lua.get_field(table, "map") == Value::Table {
            let mut pairs = Vec::new();
            lua.for_each(lua.top(), |key, value| {
                lua.grow_items(&mut pairs, 1, 2 * Reply::BYTES)?;
                pairs.push((self.reply(key)?, self.reply(value)?));
                Ok(())
            })?;
            return Ok(Reply::Map(pairs));
        }
        let mut items = Vec::new();
        if lua.get_field(table, "set") == Value::Table {
            lua.for_each(lua.top(), |key, _| {
                lua.grow_items(&mut items, 1, Reply::BYTES)?;
                self.reply(key).map(|item| items.push(item))
            })?;
            return Ok(Reply::Set(items));
        }
        while lua.get_item(table, items.len() + 1) != Value::Nil {
            lua.grow_items(&mut items, 1, Reply::BYTES)?;
            items.push(self.reply(lua.top())?);
            lua.pop();
        }
        Ok(Reply::Array(items))
    }
}
