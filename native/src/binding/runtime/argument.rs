//! Reads arguments from JavaScript. Short ones are copied to the stack.

use crate::binding::runtime::env::check;
use crate::binding::runtime::failure::Failure;
use crate::command::Args;
use crate::heap;
use crate::keyspace::{NO_MEMORY, STRING_BYTES_MAX, check_memory};
use crate::status::Status;
use napi_sys::{self as sys, napi_env, napi_value};
use smallvec::SmallVec;
use std::cell::Cell;
use std::fmt::NumBuffer;
use std::mem::MaybeUninit;
use std::ptr;

/// Maximum length of an argument that is copied by way of the stack.
const SHORT_BYTES: usize = 256;

/// Maximum size of a request, as `client-query-buffer-limit` in Redis.
const REQUEST_BYTES_MAX: usize = 1 << 30;

/// `Number.MAX_SAFE_INTEGER`.
pub const SAFE_INTEGER_MAX: f64 = 9_007_199_254_740_991.0;

/// A buffer for an argument: `N` bytes on the stack, or the heap for longer arguments.
pub struct ArgBuffer<const N: usize> {
    stack: [MaybeUninit<u8>; N],
    heap: Vec<u8>,
}

/// The JavaScript types that an argument may have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Accept {
    /// A string or a Uint8Array.
    Bytes,
    /// A string, a Uint8Array, a number or a bigint.
    Any,
}

impl<const N: usize> ArgBuffer<N> {
    /// An empty buffer.
    #[inline]
    pub fn new() -> ArgBuffer<N> {
        ArgBuffer {
            stack: [MaybeUninit::uninit(); N],
            heap: Vec::new(),
        }
    }

    /// Reads an argument and returns its bytes. `name` is its name in a `TypeError`.
    #[inline]
    pub fn read(
        &mut self,
        env: napi_env,
        value: napi_value,
        accept: Accept,
        name: &str,
    ) -> Result<&[u8], Failure> {
        if let Some(len) = self.narrow_short(env, value) {
            return Ok(self.written(len));
        }
        self.heap.clear();
        append_any(env, value, &mut self.heap, accept, name)?;
        Ok(&self.heap)
    }

    /// Reads an ASCII string that fits on the stack. Returns `None` for other values.
    #[inline]
    fn read_short(&mut self, env: napi_env, value: napi_value) -> Option<&[u8]> {
        let len = self.narrow_short(env, value)?;
        Some(self.written(len))
    }

    #[inline]
    fn narrow_short(&mut self, env: napi_env, value: napi_value) -> Option<usize> {
        let (mut wide, mut len) = ([MaybeUninit::<u16>::uninit(); N], 0);
        let start = wide.as_mut_ptr().cast();
        // SAFETY: at most `N` characters are written, the last of them a terminator.
        let status = unsafe { sys::napi_get_value_string_utf16(env, value, start, N, &mut len) };
        if status != sys::Status::napi_ok || len + 1 >= N {
            return None;
        }
        // SAFETY: Node-API wrote `len` characters.
        let wide = unsafe { std::slice::from_raw_parts(start, len) };
        self.narrow(wide).then_some(len)
    }

    /// Stores the low bytes of UTF-16 characters. Returns whether they are all ASCII, so that the result is
    /// UTF-8.
    ///
    /// This is faster than `napi_get_value_string_utf8`.
    #[inline]
    fn narrow(&mut self, wide: &[u16]) -> bool {
        let mut all = 0;
        for (byte, &character) in self.stack.iter_mut().zip(wide) {
            byte.write(character as u8);
            all |= character;
        }
        all < 0x80
    }

    /// Stores a copy of `bytes`.
    #[inline]
    pub fn write(&mut self, bytes: &[u8]) {
        match self.stack.get_mut(..bytes.len()) {
            Some(stack) => {
                stack.write_copy_of_slice(bytes);
            }
            None => self.heap = heap::copy(bytes),
        }
    }

    /// The first `len` bytes that [`ArgBuffer::write`] or [`ArgBuffer::narrow`] has stored.
    #[inline]
    pub fn written(&self, len: usize) -> &[u8] {
        if len > N {
            return &self.heap;
        }
        // SAFETY: `write` or `narrow` initialised as many bytes.
        unsafe { std::slice::from_raw_parts(self.stack.as_ptr().cast(), len) }
    }
}

/// Appends the bytes of an argument. `name` is its name in a `TypeError`.
pub fn append(
    env: napi_env,
    value: napi_value,
    out: &mut Vec<u8>,
    accept: Accept,
    name: &str,
) -> Result<(), Failure> {
    let mut buffer = ArgBuffer::<SHORT_BYTES>::new();
    match buffer.read_short(env, value) {
        Some(bytes) => {
            heap::reserve(out, bytes.len());
            out.extend_from_slice(bytes);
            Ok(())
        }
        None => append_any(env, value, out, accept, name),
    }
}

/// As [`append`], for all values except short ASCII strings.
fn append_any(
    env: napi_env,
    value: napi_value,
    out: &mut Vec<u8>,
    accept: Accept,
    name: &str,
) -> Result<(), Failure> {
    let mut kind = 0;
    // SAFETY: `value` is an argument of the running call.
    check(unsafe { sys::napi_typeof(env, value, &mut kind) })?;
    match kind {
        sys::ValueType::napi_string => return append_string(env, value, out),
        sys::ValueType::napi_number | sys::ValueType::napi_bigint if accept == Accept::Any => {
            return append_number(env, value, out, name);
        }
        sys::ValueType::napi_object if append_array(env, value, out)? => return Ok(()),
        _ => {}
    }
    let kinds = if accept == Accept::Any {
        "a string, a Uint8Array, a number or a bigint"
    } else {
        "a string or a Uint8Array"
    };
    Err(Failure::Type(format!("{name} must be {kinds}")))
}

/// Reserves capacity for an argument of `len` bytes.
fn reserve(out: &mut Vec<u8>, len: usize) -> Result<(), Failure> {
    if len > STRING_BYTES_MAX {
        return Err(Status::StringTooLong.into());
    }
    if out.len() + len > REQUEST_BYTES_MAX {
        return Err(Failure::Range("a request must not be longer than 1 GiB".into()));
    }
    out.try_reserve(len + 1).map_err(|_| NO_MEMORY)?;
    // The command stores another copy.
    Ok(check_memory(len)?)
}

fn append_string(env: napi_env, value: napi_value, out: &mut Vec<u8>) -> Result<(), Failure> {
    let mut len = 0;
    // SAFETY: no buffer is given, so only the length is written.
    check(unsafe { sys::napi_get_value_string_utf8(env, value, ptr::null_mut(), 0, &mut len) })?;
    reserve(out, len)?;
    let mut written = 0;
    // SAFETY: the capacity includes `len` bytes and the terminator; `written` of them are initialised.
    unsafe {
        let end = out.as_mut_ptr().add(out.len());
        check(sys::napi_get_value_string_utf8(
            env,
            value,
            end.cast(),
            len + 1,
            &mut written,
        ))?;
        out.set_len(out.len() + written);
    }
    Ok(())
}

/// Returns the memory of a Uint8Array or Buffer, and `None` for other values.
pub fn byte_array(env: napi_env, value: napi_value) -> Option<*const [u8]> {
    let (mut kind, mut len, mut data) = (0, 0, ptr::null_mut());
    let (buffer, offset) = (ptr::null_mut(), ptr::null_mut());
    // SAFETY: `value` is an argument of the running call; what is not asked for is null.
    let status =
        unsafe { sys::napi_get_typedarray_info(env, value, &mut kind, &mut len, &mut data, buffer, offset) };
    let data: *const u8 = if len == 0 { ptr::dangling() } else { data.cast() };
    let is_bytes = status == sys::Status::napi_ok && kind == sys::TypedarrayType::uint8_array;
    is_bytes.then_some(ptr::slice_from_raw_parts(data, len))
}

/// Appends the bytes of a Uint8Array or Buffer. Returns false for other values. Copies at once, because
/// another thread may share the memory.
fn append_array(env: napi_env, value: napi_value, out: &mut Vec<u8>) -> Result<bool, Failure> {
    let Some(data) = byte_array(env, value) else {
        return Ok(false);
    };
    let len = data.len();
    if len > 0 {
        reserve(out, len)?;
        // SAFETY: `data` has `len` bytes, and `out` has capacity for them. If another thread changes a byte, the copy has the old or the new one.
        unsafe {
            ptr::copy_nonoverlapping(data.cast::<u8>(), out.as_mut_ptr().add(out.len()), len);
            out.set_len(out.len() + len);
        }
    }
    Ok(true)
}

/// Appends a finite number or a bigint as text, as `String(value)` does.
fn append_number(env: napi_env, value: napi_value, out: &mut Vec<u8>, name: &str) -> Result<(), Failure> {
    let mut number = 0.0;
    // SAFETY: `value` is an argument of the running call.
    let status = unsafe { sys::napi_get_value_double(env, value, &mut number) };
    if status == sys::Status::napi_ok && number.trunc() == number && number.abs() <= SAFE_INTEGER_MAX {
        out.extend_from_slice((number as i64).format_into(&mut NumBuffer::new()).as_bytes());
        return Ok(());
    }
    if !number.is_finite() {
        return Err(Failure::Range(format!("{name} must be a finite number")));
    }
    let mut text = ptr::null_mut();
    // SAFETY: as above; a string comes out.
    check(unsafe { sys::napi_coerce_to_string(env, value, &mut text) })?;
    append_string(env, text, out)
}

/// Reads a boolean.
pub fn flag(env: napi_env, value: napi_value, name: &str) -> Result<bool, Failure> {
    let mut is_true = false;
    // SAFETY: an argument of the running call.
    if unsafe { sys::napi_get_value_bool(env, value, &mut is_true) } != sys::Status::napi_ok {
        return Err(Failure::Type(format!("{name} must be a boolean")));
    }
    Ok(is_true)
}

/// Reads a number.
pub fn number(env: napi_env, value: napi_value, name: &str) -> Result<f64, Failure> {
    let mut number = 0.0;
    // SAFETY: `value` is an argument of the running call.
    match unsafe { sys::napi_get_value_double(env, value, &mut number) } {
        sys::Status::napi_ok => Ok(number),
        _ => Err(Failure::Type(format!("{name} must be a number"))),
    }
}

/// Reads a safe integer.
pub fn integer(env: napi_env, value: napi_value, name: &str) -> Result<i64, Failure> {
    let number = number(env, value, name)?;
    if number.trunc() == number && number.abs() <= SAFE_INTEGER_MAX {
        return Ok(number as i64);
    }
    Err(Failure::Range(format!("{name} must be a safe integer")))
}

/// Calls `visit` with each element of an array.
pub fn each_element(
    env: napi_env,
    array: napi_value,
    name: &str,
    mut visit: impl FnMut(napi_value) -> Result<(), Failure>,
) -> Result<(), Failure> {
    (0..array_length(env, array, name)?).try_for_each(|at| visit(element(env, array, at)?))
}

fn array_length(env: napi_env, array: napi_value, name: &str) -> Result<u32, Failure> {
    let (mut is_array, mut len) = (false, 0);
    // SAFETY: `array` is a value of the running call.
    check(unsafe { sys::napi_is_array(env, array, &mut is_array) })?;
    if !is_array {
        return Err(Failure::Type(format!("{name} must be an array")));
    }
    // SAFETY: it is an array.
    check(unsafe { sys::napi_get_array_length(env, array, &mut len) })?;
    Ok(len)
}

#[inline]
fn element(env: napi_env, array: napi_value, at: u32) -> Result<napi_value, Failure> {
    // SAFETY: `array` is an array of the running call.
    crate::binding::runtime::env::make(|out| unsafe { sys::napi_get_element(env, array, at, out) })
}

/// Requests read from JavaScript. All arguments are in a single buffer.
#[derive(Default)]
pub struct Requests {
    bytes: Vec<u8>,
    /// The end of each argument in `bytes`.
    ends: Vec<usize>,
    /// For each request, the number of arguments up to its end.
    requests: Vec<usize>,
}

/// The arguments of one or more requests.
pub type Argv<'a> = SmallVec<&'a [u8], 16>;

thread_local! {
    /// The buffers of the previous requests, for the next ones.
    static REUSED: Cell<Requests> = Cell::default();
}

/// Larger buffers are not kept.
const REUSED_BYTES_MAX: usize = 64 * 1024;

impl Requests {
    /// Calls `body` with empty requests that reuse the buffers of previous ones.
    pub fn with<R>(body: impl FnOnce(&mut Requests) -> R) -> R {
        let mut requests = REUSED.take();
        let result = body(&mut requests);
        if requests.bytes.capacity() + requests.ends.capacity() * size_of::<usize>() <= REUSED_BYTES_MAX {
            requests.bytes.clear();
            requests.ends.clear();
            requests.requests.clear();
            REUSED.set(requests);
        }
        result
    }

    /// Reads an array of requests.
    pub fn of_transaction(env: napi_env, array: napi_value) -> Result<Requests, Failure> {
        let mut requests = Requests::default();
        each_element(env, array, "requests", |argv| {
            requests.read(env, argv, "each request")
        })?;
        Ok(requests)
    }

    /// Reads a request from an array of arguments.
    pub fn read(&mut self, env: napi_env, args: napi_value, name: &str) -> Result<(), Failure> {
        each_element(env, args, name, |arg| self.push(env, arg))?;
        self.requests.push(self.ends.len());
        Ok(())
    }

    /// Reads the start of a request, and leaves its other arguments empty. `wanted` receives the arguments so far, and
    /// returns how many it needs.
    pub fn of_start(
        env: napi_env,
        args: napi_value,
        wanted: fn(Args<'_>) -> usize,
    ) -> Result<Requests, Failure> {
        let (mut request, len) = (Requests::default(), array_length(env, args, "argv")? as usize);
        loop {
            let missing = request.ends.len()..wanted(&request.all_args()).min(len);
            if missing.is_empty() {
                break;
            }
            for at in missing {
                request.push(env, element(env, args, at as u32)?)?;
            }
        }
        heap::reserve(&mut request.ends, len);
        request.ends.resize(len, request.bytes.len());
        Ok(request)
    }

    /// Reads a request from the arguments of a call. These are its arguments, or a single array of them.
    pub fn read_arguments(&mut self, env: napi_env, arguments: &[napi_value]) -> Result<(), Failure> {
        if let [only] = *arguments {
            let mut is_array = false;
            // SAFETY: an argument of the running call.
            check(unsafe { sys::napi_is_array(env, only, &mut is_array) })?;
            if is_array {
                return self.read(env, only, "argv");
            }
        }
        for &arg in arguments {
            self.push(env, arg)?;
        }
        self.requests.push(self.ends.len());
        Ok(())
    }

    fn push(&mut self, env: napi_env, arg: napi_value) -> Result<(), Failure> {
        append(env, arg, &mut self.bytes, Accept::Any, "each argument")?;
        heap::reserve(&mut self.ends, 1);
        self.ends.push(self.bytes.len());
        Ok(())
    }

    /// The arguments of all requests.
    pub fn all_args(&self) -> Argv<'_> {
        let mut args = Argv::new();
        if args.try_reserve(self.ends.len()).is_err() {
            heap::unwind_out_of_memory();
        }
        let starts = std::iter::once(&0).chain(&self.ends);
        args.extend(
            starts
                .zip(&self.ends)
                .map(|(&start, &end)| &self.bytes[start..end]),
        );
        args
    }

    /// Splits the result of [`Requests::all_args`] into requests.
    pub fn split<'a, 'b>(&self, args: &'b [&'a [u8]]) -> Vec<&'b [&'a [u8]]> {
        let starts = std::iter::once(&0).chain(&self.requests);
        starts
            .zip(&self.requests)
            .map(|(&start, &end)| &args[start..end])
            .collect()
    }
}
