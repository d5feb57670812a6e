//! Replies as RESP, for clients of the Redis protocol. They keep the types that JavaScript does not have,
//! such as status replies. Errors of commands are replies here, not exceptions.

use crate::binding::calls::generic;
use crate::binding::calls::handle::{Call, Handle, add_function};
use crate::binding::runtime::argument::{Accept, append, number};
use crate::binding::runtime::env::make;
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::js;
use crate::reply::Reply;
use crate::resp::{Progress, Protocol, decode_reply, encode_reply};
use napi_sys::{self as sys, napi_env, napi_value};
use std::rc::Rc;

/// Shorter replies are strings of one-byte characters. Creating and joining these is faster than Buffers.
const TEXT_BYTES_MAX: usize = 4096;

fn protocol(env: napi_env, value: napi_value) -> Result<Protocol, Failure> {
    protocol_of(number(env, value, "protocol")?)
}

/// The protocol with this number.
pub fn protocol_of(number: f64) -> Result<Protocol, Failure> {
    match number {
        0.0 => Ok(Protocol::Lossless),
        2.0 => Ok(Protocol::Resp2),
        3.0 => Ok(Protocol::Resp3),
        _ => Err(Failure::Range("protocol must be 0, 2 or 3".into())),
    }
}

/// A string with a character for each byte, or a Buffer if there are many.
pub fn bytes(env: napi_env, bytes: &[u8]) -> Outcome {
    if bytes.len() > TEXT_BYTES_MAX {
        return js::bulk(env, bytes, false, true);
    }
    let (start, len) = (bytes.as_ptr().cast(), bytes.len() as isize);
    // SAFETY: pointer and length are those of `bytes`; Node copies them.
    make(|out| unsafe { sys::napi_create_string_latin1(env, start, len, out) })
}

fn encoded(env: napi_env, reply: &Reply, protocol: Protocol) -> Outcome {
    let mut out = Vec::new();
    encode_reply(reply, protocol, &mut out);
    bytes(env, &out)
}

/// Encodes a reply or an error. Returns `undefined` if the handle must not read now.
fn answer(call: &Call<'_, 2>, reply: Result<Option<Reply>, Failure>) -> Outcome {
    let protocol = protocol(call.env, call.args[1])?;
    match reply {
        Ok(Some(reply)) => encoded(call.env, &reply, protocol),
        Ok(None) => js::undefined(call.env),
        Err(Failure::Refused(status)) => encoded(call.env, &Reply::Error(status), protocol),
        Err(failure) => Err(failure),
    }
}

fn call_encoded(call: &Call<'_, 2>) -> Outcome {
    answer(call, generic::reply_of(call.env, call.handle, &call.args[..1]))
}

fn transaction_encoded(call: &Call<'_, 2>) -> Outcome {
    let reply = generic::transaction_reply_of(call.env, call.handle, call.args[0]);
    answer(call, reply)
}

/// Converts a reply from the log to the protocol of a client.
pub fn transcode(env: napi_env, [reply, wanted]: [napi_value; 2]) -> Outcome {
    let mut lossless = Vec::new();
    append(env, reply, &mut lossless, Accept::Bytes, "reply")?;
    match decode_reply(&lossless) {
        Ok(Progress::Done(reply, used)) if used == lossless.len() => {
            encoded(env, &reply, protocol(env, wanted)?)
        }
        _ => Err(Failure::Range("reply must be one complete reply".into())),
    }
}

/// Adds the functions to the object of the handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"callEncoded", call_encoded, handle)?;
    add_function(env, object, c"transactionEncoded", transaction_encoded, handle)
}
