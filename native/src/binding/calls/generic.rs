//! `call`, `transaction` and `release`: functions for any command.

use crate::binding::calls::handle::{Call, Handle, Permit, add_function, keyspaces};
use crate::binding::calls::partial;
use crate::binding::runtime::argument::Requests;
use crate::binding::runtime::env::make;
use crate::binding::runtime::failure::{FAULTED, Failure, Outcome};
use crate::binding::runtime::guard;
use crate::binding::runtime::js::{self, check_system};
use crate::command::route::{Route, execute_over, execute_transaction_over, route, route_transaction};
use crate::command::{Args, KeyList, Spec, execute_resolved, resolve, split_database, writes};
use crate::keyspace::registry::Registered;
use crate::reply::Reply;
use crate::version::LOCAL;
use napi_sys::{self as sys, napi_env, napi_value};
use smallvec::SmallVec;
use std::ffi::c_void;
use std::ops::Range;
use std::ptr;
use std::rc::Rc;
use std::sync::Arc;

/// Returns an error if a shard is faulted, and `None` if the handle must not read one of them now. `keys` returns
/// the keys of the read, or `None` if they are not all known.
#[inline]
pub fn permits<'a, 's>(
    handle: &Handle,
    shards: &'s [Arc<Registered>],
    keys: impl Fn() -> Option<KeyList<'a>>,
) -> Result<Option<SmallVec<Permit<'s>, 1>>, Failure> {
    let mut permits = SmallVec::new();
    for shard in shards {
        if shard.keyspace.is_faulted() {
            return Err(FAULTED);
        }
        if let Some(permit) = handle.mode.permit(shard, &keys) {
            permits.push(permit);
        }
    }
    if permits.len() < shards.len() {
        // The read does not run, so no shard counts it.
        permits.into_iter().for_each(std::mem::forget);
        return Ok(None);
    }
    Ok(Some(permits))
}

/// Checks a command against the handle. Returns its route, and the numbers of the shards whose keys it can read.
#[inline]
pub fn check_command(handle: &Handle, spec: &Spec, argv: Args<'_>) -> Result<(Route, Range<usize>), Failure> {
    handle.key_filter.check_request(spec, argv)?;
    if spec.write {
        handle.check_write()?;
    }
    let count = handle.shards()?.len();
    let route = route(spec, argv, count)?;
    let used = match route {
        Route::One(shard) => shard..shard + 1,
        // A script without declared keys runs on shard 0, and can read the keys of that shard.
        Route::Any if spec.all_keys(argv).is_none() => 0..1,
        Route::Any => 0..0,
        Route::Every => 0..count,
    };
    Ok((route, used))
}

/// Checks a transaction against the handle. Returns its shard, and whether it writes.
pub fn check_transaction(handle: &Handle, requests: &[Args<'_>]) -> Result<(usize, bool), Failure> {
    let has_writes = requests.iter().any(|argv| writes(argv, LOCAL));
    if has_writes {
        handle.check_write()?;
    }
    Ok((route_transaction(requests, handle.shards()?.len())?, has_writes))
}

/// Runs a command; see [`Requests::read_arguments`]. Returns `None` if the handle must not read now.
pub fn reply_of(env: napi_env, handle: &Handle, arguments: &[napi_value]) -> Result<Option<Reply>, Failure> {
    Requests::with(|requests| {
        requests.read_arguments(env, arguments)?;
        reply_to(handle, &requests.all_args())
    })
}

fn reply_to(handle: &Handle, request: Args<'_>) -> Result<Option<Reply>, Failure> {
    let (database, argv) = split_database(request);
    let spec = resolve(argv, LOCAL)?;
    let (route, used) = check_command(handle, spec, argv)?;
    let shards = handle.shards()?;
    let used = &shards[used];
    partial::confirmed_read(used, || {
        let keys = || spec.all_keys(argv).filter(|_| matches!(route, Route::One(_)));
        let Some(permits) = permits(handle, used, keys)? else {
            return Ok(None);
        };
        permits.iter().for_each(Permit::check_order);
        let reply = match route {
            Route::One(shard) => execute_resolved(spec, &shards[shard].keyspace, database, argv),
            _ => execute_over(&keyspaces(&shards), request),
        }?;
        if !spec.write {
            check_system(reply.engine_bytes())?;
        }
        Ok(Some(reply))
    })
}

/// Runs a transaction. Returns `None` if the handle must not read now.
pub fn transaction_reply_of(
    env: napi_env,
    handle: &Handle,
    requests_value: napi_value,
) -> Result<Option<Reply>, Failure> {
    let requests = Requests::of_transaction(env, requests_value)?;
    let argv = requests.all_args();
    let requests: Vec<Args<'_>> = requests.split(&argv);
    let (shard, writes) = check_transaction(handle, &requests)?;
    let shards = handle.shards()?;
    partial::confirmed_read(&shards[shard..=shard], || {
        let Some(permits) = permits(handle, &shards[shard..=shard], || all_keys(&requests))? else {
            return Ok(None);
        };
        permits.iter().for_each(Permit::check_order);
        let reply = execute_transaction_over(&keyspaces(&shards), &requests)?;
        if !writes {
            check_system(reply.engine_bytes())?;
        }
        Ok(Some(reply))
    })
}

/// Returns the keys of a transaction, or `None` if they are not all known.
pub fn all_keys<'a>(requests: &[Args<'a>]) -> Option<KeyList<'a>> {
    let mut keys = KeyList::new();
    for request in requests {
        let (_, argv) = split_database(request);
        keys.extend(resolve(argv, LOCAL).ok()?.all_keys(argv)?);
    }
    Some(keys)
}

/// Maximum number of arguments without an array.
const ARGUMENTS_MAX: usize = 16;

fn call(call: &Call<'_, ARGUMENTS_MAX>) -> Outcome {
    let Some(arguments) = call.args.get(..call.count) else {
        return Err(Failure::Range(format!(
            "at most {ARGUMENTS_MAX} arguments without an array"
        )));
    };
    match reply_of(call.env, call.handle, arguments)? {
        Some(reply) => js::reply(call.env, &reply, call.handle.as_buffer),
        None => js::undefined(call.env),
    }
}

fn transaction(call: &Call<'_, 1>) -> Outcome {
    let one = |reply: &Reply| js::reply(call.env, reply, call.handle.as_buffer);
    match transaction_reply_of(call.env, call.handle, call.args[0])? {
        Some(Reply::Array(replies)) => js::array(call.env, &replies, one),
        Some(other) => one(&other),
        None => js::undefined(call.env),
    }
}

fn release(call: &Call<'_, 0>) -> Outcome {
    call.handle.release();
    js::undefined(call.env)
}

/// Panics while a segment is locked, as a defect in a command would. For tests only: see
/// [`guard::is_tested`].
fn panic_on_purpose(call: &Call<'_, 0>) -> Outcome {
    let shard = call.handle.shard(b"")?;
    let _held = shard.keyspace.db_for(b"");
    panic!("on purpose")
}

/// Panics when it is dropped.
struct Fragile;

impl Drop for Fragile {
    fn drop(&mut self) {
        panic!("on purpose");
    }
}

unsafe extern "C" fn drop_fragile(_: napi_env, _: *mut c_void, _: *mut c_void) {
    guard::release(Fragile);
}

/// Returns a value with a finalizer that panics. For tests only.
fn fragile(call: &Call<'_, 0>) -> Outcome {
    let (data, hint) = (ptr::null_mut(), ptr::null_mut());
    // SAFETY: the finalizer needs no data.
    make(|out| unsafe { sys::napi_create_external(call.env, data, Some(drop_fragile), hint, out) })
}

/// Adds the functions to the object of the handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"call", call, handle)?;
    add_function(env, object, c"transaction", transaction, handle)?;
    add_function(env, object, c"release", release, handle)?;
    if guard::is_tested() {
        add_function(env, object, c"panic", panic_on_purpose, handle)?;
        add_function(env, object, c"fragile", fragile, handle)?;
    }
    Ok(())
}
