//! Creates JavaScript values.

use crate::binding::runtime::argument::SAFE_INTEGER_MAX;
use crate::binding::runtime::env::{Maker, call_maker, check, error, make, refusal};
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::heap;
use crate::keyspace::NO_MEMORY;
use crate::reply::Reply;
use napi_sys::{self as sys, napi_env, napi_value};
use std::ffi::CStr;
use std::ops::Range;
use std::ptr;

/// `undefined`.
pub fn undefined(env: napi_env) -> Outcome {
    // SAFETY: `env` is the running call's, here and below.
    make(|out| unsafe { sys::napi_get_undefined(env, out) })
}

/// `null`.
pub fn null(env: napi_env) -> Outcome {
    // SAFETY: see `undefined`.
    make(|out| unsafe { sys::napi_get_null(env, out) })
}

/// `true` or `false`.
pub fn boolean(env: napi_env, yes: bool) -> Outcome {
    // SAFETY: see `undefined`.
    make(|out| unsafe { sys::napi_get_boolean(env, yes, out) })
}

/// A number.
pub fn number(env: napi_env, number: f64) -> Outcome {
    // SAFETY: see `undefined`.
    make(|out| unsafe { sys::napi_create_double(env, number, out) })
}

/// A number, or a bigint if `n` is not a safe integer.
#[inline]
pub fn integer(env: napi_env, n: i64) -> Outcome {
    if let Ok(small) = i32::try_from(n) {
        // SAFETY: see `undefined`.
        return make(|out| unsafe { sys::napi_create_int32(env, small, out) });
    }
    if n.unsigned_abs() <= SAFE_INTEGER_MAX as u64 {
        return number(env, n as f64);
    }
    // SAFETY: see `undefined`.
    make(|out| unsafe { sys::napi_create_bigint_int64(env, n, out) })
}

/// A Buffer if `as_buffer`, else a string. `ascii` means that the bytes are known to be ASCII.
#[inline]
pub fn bulk(env: napi_env, bytes: &[u8], ascii: bool, as_buffer: bool) -> Outcome {
    let (start, len) = (bytes.as_ptr(), bytes.len());
    if as_buffer {
        // SAFETY: pointer and length are those of `bytes`; Node copies them.
        return make(|out| unsafe {
            sys::napi_create_buffer_copy(env, len, start.cast(), ptr::null_mut(), out)
        });
    }
    let string = if ascii {
        // SAFETY: as above.
        make(|out| unsafe { sys::napi_create_string_latin1(env, start.cast(), len as isize, out) })
    } else if DECODED_BY_NODE.contains(&len) && !bytes[..len - len / 8].is_ascii() {
        // Node-API is the faster one for the ASCII with which a string begins.
        decoded_by_node(env, bytes)
    } else {
        // SAFETY: as above; what is not UTF-8 becomes replacement characters.
        make(|out| unsafe { sys::napi_create_string_utf8(env, start.cast(), len as isize, out) })
    };
    string.map_err(|failure| no_string(env, bytes, failure))
}

/// Node.js decodes UTF-8 several times as fast as Node-API. For these sizes, that is worth a call and a temporary copy.
const DECODED_BY_NODE: Range<usize> = 2 << 10..16 << 20;

#[inline(never)]
fn decoded_by_node(env: napi_env, bytes: &[u8]) -> Outcome {
    // Without its own scope, each copy would stay in memory until the whole reply is complete.
    let mut scope = ptr::null_mut();
    // SAFETY: see `undefined`.
    check(unsafe { sys::napi_open_escapable_handle_scope(env, &mut scope) })?;
    let text = bulk(env, bytes, false, true)
        .and_then(|copy| call_maker(env, Maker::Text, &[copy]))
        // SAFETY: a value of the open scope, and the only one that leaves it.
        .and_then(|text| make(|out| unsafe { sys::napi_escape_handle(env, scope, text, out) }));
    // SAFETY: the innermost scope. None of its handles is used afterwards.
    check(unsafe { sys::napi_close_escapable_handle_scope(env, scope) })?;
    text
}

/// Replies of at least this size need a check of the free memory.
const LONG_BYTES: usize = 1 << 20;

/// Returns an error if the system has no memory for `bytes` more. The JavaScript engine would abort the
/// process.
#[inline]
pub fn check_system(bytes: usize) -> Result<(), Failure> {
    if bytes < LONG_BYTES || heap::has_system(bytes) {
        return Ok(());
    }
    Err(NO_MEMORY.into())
}

/// The smallest maximum length of strings in a JavaScript engine.
const REFUSED_MIN: usize = (1 << 28) - 24;

/// The error for bytes that are too long for a string. The command has run, and may have removed them from
/// the keyspace, so the error contains them.
#[cold]
fn no_string(env: napi_env, bytes: &[u8], failure: Failure) -> Failure {
    if bytes.len() < REFUSED_MIN {
        return failure;
    }
    let text = format!(
        "a value of {} bytes is too long for a string: it is this error's cause, and the commands of `bytes` return it as a Buffer",
        bytes.len()
    );
    let thrown = error(env, "TOO_LARGE", &text).and_then(|error| {
        set(env, error, c"cause", bulk(env, bytes, false, true)?)?;
        set(env, error, c"mayTakeEffect", boolean(env, true)?)?;
        // SAFETY: a value of this call.
        check(unsafe { sys::napi_throw(env, error) })
    });
    thrown.err().unwrap_or(Failure::Pending)
}

/// Number of values that are passed to the engine in one call.
const HANDED_MAX: usize = 64;

/// Builds an array.
pub struct Items {
    env: napi_env,
    /// The array, if it exists, then the values that it does not contain yet.
    waiting: [napi_value; HANDED_MAX + 1],
    count: usize,
    begun: bool,
}

impl Items {
    /// An empty array.
    #[inline]
    pub fn new(env: napi_env) -> Items {
        Items {
            env,
            waiting: [ptr::null_mut(); HANDED_MAX + 1],
            count: 0,
            begun: false,
        }
    }

    /// Appends a value.
    #[inline]
    pub fn push(&mut self, value: napi_value) -> Result<(), Failure> {
        if self.count == HANDED_MAX {
            self.hand_over()?;
        }
        self.count += 1;
        self.waiting[self.count] = value;
        Ok(())
    }

    fn hand_over(&mut self) -> Result<(), Failure> {
        if self.begun {
            call_maker(self.env, Maker::Extend, &self.waiting[..=self.count])?;
        } else {
            self.waiting[0] = call_maker(self.env, Maker::Array, &self.waiting[1..=self.count])?;
            self.begun = true;
        }
        self.count = 0;
        Ok(())
    }

    /// Returns the array.
    #[inline]
    pub fn finish(mut self) -> Outcome {
        if self.count > 0 || !self.begun {
            self.hand_over()?;
        }
        Ok(self.waiting[0])
    }

    /// Passes the array to a maker and returns its result.
    pub fn made(self, maker: Maker) -> Outcome {
        let env = self.env;
        call_maker(env, maker, &[self.finish()?])
    }
}

/// An array.
pub fn array<T>(env: napi_env, items: &[T], value: impl FnMut(&T) -> Outcome) -> Outcome {
    let mut made = Items::new(env);
    for item in items.iter().map(value) {
        made.push(item?)?;
    }
    made.finish()
}

/// An object.
pub fn object(env: napi_env, properties: &[(&CStr, napi_value)]) -> Outcome {
    // SAFETY: see `undefined`.
    let object = make(|out| unsafe { sys::napi_create_object(env, out) })?;
    for (name, value) in properties {
        set(env, object, name, *value)?;
    }
    Ok(object)
}

/// Sets a property.
pub fn set(env: napi_env, object: napi_value, name: &CStr, value: napi_value) -> Result<(), Failure> {
    // SAFETY: two values of this call and a C string.
    check(unsafe { sys::napi_set_named_property(env, object, name.as_ptr(), value) })
}

/// A flat array of pairs.
fn flat(env: napi_env, pairs: &[(Reply, Reply)], as_buffer: bool) -> Result<Items, Failure> {
    let mut items = Items::new(env);
    for (first, second) in pairs {
        items.push(reply(env, first, as_buffer)?)?;
        items.push(reply(env, second, as_buffer)?)?;
    }
    Ok(items)
}

/// A reply.
pub fn reply(env: napi_env, reply_: &Reply, as_buffer: bool) -> Outcome {
    let one = |item: &Reply| reply(env, item, as_buffer);
    match reply_ {
        Reply::Simple(text) => bulk(env, text.as_bytes(), true, false),
        Reply::Line(text) => bulk(env, text.as_bytes(), text.is_ascii(), false),
        Reply::Bool(value) => integer(env, i64::from(*value)),
        Reply::Bulk(bytes) => bulk(env, bytes, bytes.is_ascii(), as_buffer),
        Reply::Null | Reply::NullArray => null(env),
        Reply::Int(n) => integer(env, *n),
        Reply::Double(value) => number(env, *value),
        // Decimals are made of doubles, and so are numbers.
        Reply::Decimal(text) => number(env, text.parse().unwrap_or(f64::NAN)),
        Reply::Array(items) => array(env, items, one),
        Reply::Pairs(pairs) | Reply::ByKey(pairs) => flat(env, pairs, as_buffer)?.made(Maker::Pairs),
        Reply::Map(pairs) => flat(env, pairs, as_buffer)?.made(Maker::Map),
        Reply::Set(items) => call_maker(env, Maker::Set, &[array(env, items, one)?]),
        Reply::Error(status) => refusal(env, status),
    }
}
