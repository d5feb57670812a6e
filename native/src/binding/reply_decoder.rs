//! Turns encoded replies into the values that a direct call returns: see `src/resp/codec/reply.ts`.

use super::runtime::argument::{self, byte_array, flag};
use super::runtime::env::{Maker, call_function, call_maker};
use super::runtime::failure::{Failure, Outcome};
use super::runtime::js::{self, Items};
use crate::resp::{Cursor, Item, read_count, read_item};
use napi_sys::{napi_env, napi_value};

/// Node.js converts longer strings faster than Node-API does.
const SHORT_BYTES_MAX: usize = 256;

struct Decoder<'a> {
    env: napi_env,
    resp: napi_value,
    cursor: Cursor<'a>,
    as_buffer: bool,
    /// The function that makes long strings and all Buffers. Unlike Node-API, it can use the pool of `Buffer`.
    bulk_of: napi_value,
}

impl Decoder<'_> {
    fn new(env: napi_env, [resp, as_buffer, bulk_of]: [napi_value; 3], at: usize) -> Result<Self, Failure> {
        let bytes = byte_array(env, resp).ok_or_else(|| Failure::Type("resp must be a Buffer".into()))?;
        // SAFETY: the running call keeps `resp` alive, and neither the makers nor `bulk_of` change or detach it.
        let bytes = unsafe { &*bytes };
        Ok(Decoder {
            env,
            resp,
            cursor: Cursor { bytes, at },
            as_buffer: flag(env, as_buffer, "bytes")?,
            bulk_of,
        })
    }

    fn value(&mut self, depth: usize) -> Outcome {
        match read_item(&mut self.cursor, depth)? {
            Item::Scalar(reply) => js::reply(self.env, &reply, false),
            Item::Bulk(bytes) => self.bulk(bytes),
            Item::Aggregate(kind, count) => {
                let maker = match kind {
                    b'*' => return self.array(count, depth),
                    b'~' => Maker::Set,
                    b'%' => Maker::Map,
                    _ => Maker::Pairs,
                };
                call_maker(self.env, maker, &[self.array(count, depth)?])
            }
        }
    }

    /// Converts the bulk string that the cursor has just passed.
    fn bulk(&self, bytes: &[u8]) -> Outcome {
        if !self.as_buffer && bytes.len() <= SHORT_BYTES_MAX {
            return js::bulk(self.env, bytes, bytes.is_ascii(), false);
        }
        let end = (self.cursor.at - b"\r\n".len()) as i64;
        let start = js::integer(self.env, end - bytes.len() as i64)?;
        let arguments = [self.resp, start, js::integer(self.env, end)?];
        call_function(self.env, self.bulk_of, &arguments)
    }

    /// Not inlined, so that each level of a nested reply has only one [`Items`] on the stack.
    #[inline(never)]
    fn array(&mut self, count: usize, depth: usize) -> Outcome {
        let mut items = Items::new(self.env);
        for _ in 0..count {
            items.push(self.value(depth + 1)?)?;
        }
        items.finish()
    }
}

/// Decodes the reply at `start`.
pub fn decode_reply(env: napi_env, [resp, as_buffer, bulk_of, start]: [napi_value; 4]) -> Outcome {
    let start = argument::integer(env, start, "start")? as usize;
    Decoder::new(env, [resp, as_buffer, bulk_of], start)?.value(0)
}

/// Decodes consecutive aggregates of any type as arrays.
pub fn decode_messages(env: napi_env, arguments: [napi_value; 3]) -> Outcome {
    let (mut decoder, mut messages) = (Decoder::new(env, arguments, 0)?, Items::new(env));
    while decoder.cursor.at < decoder.cursor.bytes.len() {
        let count = read_count(&mut decoder.cursor)?.unwrap_or(0);
        messages.push(decoder.array(count, 0)?)?;
    }
    messages.finish()
}
