//! The addon's exports.

use super::calls::deferred;
use super::calls::handle::{Handle, Mode, registered};
use super::calls::partial::KeyFilter;
use super::command_table::{command_table, key_flags};
use super::reply_decoder::{decode_messages, decode_reply};
use super::runtime::argument::{self, Accept, ArgBuffer, Requests, each_element, flag};
use super::runtime::env::{make, remember, text, throw};
use super::runtime::failure::{CLOSED, FAULTED, Failure, Outcome};
use super::runtime::guard::caught;
use super::runtime::js::{array, bulk, integer, null, number, object, set, undefined};
use super::{
    calls::blocked_clients, calls::fast_collections, calls::fast_path, calls::generic, calls::resp_reply,
    calls::routing, calls::tickets,
};
use crate::clock;
use crate::command::resolve;
use crate::command::route::SHARDS_MAX;
use crate::keyspace::registry::{self, Registered};
use crate::keyspace::slot::slot_of;
use crate::keyspace::{Keyspace, MemoryLimit, Statistics};
use crate::version::{LOCAL, NEWEST, OLDEST};
use napi_derive::napi;
use napi_sys::{self as sys, napi_callback_info, napi_env, napi_value};
use std::ffi::CStr;
use std::ptr::{self, NonNull};
use std::rc::Rc;
use std::sync::Arc;

/// The callback of functions that [`add`] has added. Converts panics to exceptions.
unsafe extern "C" fn entry<const N: usize, F>(env: napi_env, info: napi_callback_info) -> napi_value
where
    F: Fn(napi_env, [napi_value; N]) -> Outcome,
{
    // SAFETY: `add` was given an `F`, which has no size: any address that is not null holds one.
    let body = unsafe { NonNull::<F>::dangling().as_ref() };
    let (mut args, mut count) = ([ptr::null_mut(); N], N);
    // SAFETY: `args` has capacity for `N` arguments.
    unsafe {
        sys::napi_get_cb_info(
            env,
            info,
            &mut count,
            args.as_mut_ptr(),
            ptr::null_mut(),
            ptr::null_mut(),
        )
    };
    caught(|| body(env, args))
        .unwrap_or_else(|unwound| Err(unwound.into()))
        .unwrap_or_else(|failure| throw(env, failure))
}

fn register(env: napi_env, [class, makers, is_main]: [napi_value; 3]) -> Outcome {
    remember(env, class, makers, flag(env, is_main, "isMain")?)?;
    undefined(env)
}

/// As [`registered`], for callers that may have attached before the keyspace was closed.
fn in_use(env: napi_env, id: napi_value) -> Result<Arc<Registered>, Failure> {
    let id = argument::integer(env, id, "id")?;
    u32::try_from(id).ok().and_then(registry::in_use).ok_or(CLOSED)
}

fn attach(env: napi_env, [ids, mode, as_buffer, slots]: [napi_value; 4]) -> Outcome {
    functions_of(
        env,
        new_handle(env, [ids, mode, as_buffer], KeyFilter::read(env, slots)?)?,
    )
}

fn attach_async(env: napi_env, [ids, mode, as_buffer, caller, timeout_ms]: [napi_value; 5]) -> Outcome {
    let (mut handle, mut machines) = (
        new_handle(env, [ids, mode, as_buffer], KeyFilter::default())?,
        Vec::new(),
    );
    each_element(env, ids, "ids", |id| {
        machines.push(argument::integer(env, id, "id")? as u32);
        Ok(())
    })?;
    handle.deferred = Some(deferred::Target {
        machines,
        caller: argument::integer(env, caller, "caller")? as usize,
        timeout_ns: (argument::number(env, timeout_ms, "timeoutMs")? * 1e6) as u64,
    });
    functions_of(env, handle)
}

fn new_handle(
    env: napi_env,
    [ids, mode, as_buffer]: [napi_value; 3],
    key_filter: KeyFilter,
) -> Result<Handle, Failure> {
    let mut shards = Vec::new();
    each_element(env, ids, "ids", |id| {
        shards.push(registered(env, id)?);
        Ok(())
    })?;
    if shards.is_empty() || shards.len() > SHARDS_MAX {
        return Err(Failure::Range(format!("ids must be 1 to {SHARDS_MAX} keyspaces")));
    }
    let mut buffer = ArgBuffer::<16>::new();
    let mode = match buffer.read(env, mode, Accept::Bytes, "mode")? {
        b"plain" => Mode::Plain,
        b"local" => Mode::Local,
        b"leased" => Mode::Leased,
        b"linearizable" => Mode::Linearizable,
        b"afterBarrier" => Mode::AfterBarrier,
        _ => return Err(Failure::Type("mode must be the name of a mode of handles".into())),
    };
    let buffers = flag(env, as_buffer, "bytes")?;
    Ok(Handle::new(shards, mode, buffers, key_filter))
}

fn functions_of(env: napi_env, handle: Handle) -> Outcome {
    let (handle, functions) = (Rc::new(handle), object(env, &[])?);
    if handle.deferred.is_some() {
        deferred::add_all(env, functions, &handle)?;
    }
    fast_path::add_all(env, functions, &handle)?;
    fast_collections::add_all(env, functions, &handle)?;
    generic::add_all(env, functions, &handle)?;
    blocked_clients::add_all(env, functions, &handle)?;
    resp_reply::add_all(env, functions, &handle)?;
    super::calls::pipeline::add_all(env, functions, &handle)?;
    super::calls::intents::add_all(env, functions, &handle)?;
    Ok(functions)
}

fn keyspace_close(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let id = argument::integer(env, id, "id")?;
    u32::try_from(id).ok().and_then(registry::close).ok_or(CLOSED)?;
    undefined(env)
}

/// Throws `FAULTED` as a command would. A keyspace that no longer exists is not faulted.
fn check_not_faulted(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    if in_use(env, id).is_ok_and(|registered| registered.keyspace.is_faulted()) {
        return Err(FAULTED);
    }
    undefined(env)
}

fn statistics(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let registered = in_use(env, id)?;
    let statistics = registered.keyspace.recent_statistics();
    let memory = statistics.memory();
    let Statistics {
        keys,
        expires,
        memory_by_type,
        expired,
        evicted,
        ..
    } = statistics;
    let count = |n: usize| number(env, n as f64);
    let [string, hash, list, set, zset, stream] = memory_by_type.map(count);
    let by_type = object(
        env,
        &[
            (c"string", string?),
            (c"hash", hash?),
            (c"list", list?),
            (c"set", set?),
            (c"zset", zset?),
            (c"stream", stream?),
        ],
    )?;
    let (keys, expires, memory) = (count(keys)?, count(expires)?, count(memory)?);
    let (expired, evicted) = (count(expired as usize)?, count(evicted as usize)?);
    let snapshot = count(registered.keyspace.preimage_bytes())?;
    let (limit, policy) = limit_of(env, &registered.keyspace)?;
    object(
        env,
        &[
            (c"keys", keys),
            (c"expires", expires),
            (c"memoryBytes", memory),
            (c"memoryByType", by_type),
            (c"expiredKeys", expired),
            (c"evictedKeys", evicted),
            (c"snapshotBytes", snapshot),
            (c"maxMemory", limit),
            (c"maxMemoryPolicy", policy),
        ],
    )
}

/// The memory limit in bytes, 0 for none, and the name of the policy.
fn limit_of(env: napi_env, keyspace: &Keyspace) -> Result<(napi_value, napi_value), Failure> {
    let MemoryLimit { bytes, policy, .. } = keyspace.limit();
    Ok((number(env, bytes as f64)?, text(env, policy.name())?))
}

/// The number of keys, and the number of keys with an expiry, for each database.
fn database_sizes(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let sizes = in_use(env, id)?.keyspace.recent_statistics().databases;
    array(env, &sizes, |&(keys, expires)| {
        array(env, &[keys, expires], |&n| number(env, n as f64))
    })
}

fn upstream_position(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let position = in_use(env, id)?.keyspace.upstream().position();
    text(env, &String::from_utf8_lossy(&position))
}

fn settings(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let settings = Vec::from_iter(in_use(env, id)?.keyspace.settings());
    array(env, &settings, |(name, value)| {
        array(env, &[*name, value], |part| text(env, part))
    })
}

fn changed_settings(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let names = in_use(env, id)?.keyspace.changed_settings();
    array(env, &names, |name| text(env, name))
}

fn applied_options(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let options = Vec::from_iter(in_use(env, id)?.keyspace.options());
    array(env, &options, |(name, value)| {
        array(env, &[name, value], |part| text(env, part))
    })
}

fn digest(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    text(env, &format!("{:032x}", in_use(env, id)?.keyspace.digest()))
}

fn slot(env: napi_env, [key]: [napi_value; 1]) -> Outcome {
    let mut buffer = ArgBuffer::<256>::new();
    let key = buffer.read(env, key, Accept::Bytes, "key")?;
    integer(env, i64::from(slot_of(key)))
}

/// The keys of a request, null if it may access any key.
fn request_keys(env: napi_env, [args]: [napi_value; 1]) -> Outcome {
    let mut requests = Requests::default();
    requests.read(env, args, "argv")?;
    let argv = requests.all_args();
    let spec = resolve(&argv, LOCAL)?;
    match spec.needs_all(&argv) {
        true => null(env),
        false => array(env, &spec.keys_of(&argv), |key| bulk(env, key, false, true)),
    }
}

/// The clock of leases, in milliseconds with a fraction.
#[napi(js_name = "boottimeMs", catch_unwind)]
pub fn boottime_ms() -> f64 {
    clock::boottime_ms()
}

/// A clock that stops while the system is suspended, in milliseconds with a fraction. The clocks of Node.js stop only on
/// Linux.
#[napi(js_name = "awakeMs", catch_unwind)]
pub fn awake_ms() -> f64 {
    clock::awake_ns() as f64 / 1e6
}

/// The wall clock, in Unix milliseconds with a fraction.
#[napi(js_name = "wallMs", catch_unwind)]
pub fn wall_ms() -> f64 {
    clock::exact_wall_ms()
}

/// Whether the kernel reports the wall clock as synchronized.
#[napi(js_name = "isWallSynchronized", catch_unwind)]
pub fn is_wall_synchronized() -> bool {
    clock::is_wall_synchronized()
}

/// Whether a seccomp filter may kill this process for a system call that hardened services forbid, such as `chown`.
#[napi(catch_unwind)]
pub fn filter_may_kill() -> bool {
    crate::platform::filter_may_kill()
}

/// Adds a function to the exports. `_body` must be a function name, not a closure with variables.
fn add<const N: usize, F>(env: napi_env, exports: napi_value, name: &CStr, _body: F) -> Result<(), Failure>
where
    F: Fn(napi_env, [napi_value; N]) -> Outcome,
{
    const { assert!(size_of::<F>() == 0, "a callback has no state") };
    // SAFETY: a C string, and a callback that lives as long as the addon.
    let function = make(|out| unsafe {
        sys::napi_create_function(env, name.as_ptr(), -1, Some(entry::<N, F>), ptr::null_mut(), out)
    })?;
    set(env, exports, name, function)
}

/// Adds all exports that do not need a handle.
pub fn add_all(env: napi_env, exports: napi_value) -> Result<(), Failure> {
    macro_rules! add {
        ($($name:literal $body:path;)*) => {$(add(env, exports, $name, $body)?;)*};
    }
    add! {
        c"register" register;
        c"attach" attach;
        c"attachAsync" attach_async;
        c"keyspaceClose" keyspace_close;
        c"checkNotFaulted" check_not_faulted;
        c"statistics" statistics;
        c"databaseSizes" database_sizes;
        c"settings" settings;
        c"changedSettings" changed_settings;
        c"appliedOptions" applied_options;
        c"upstreamPosition" upstream_position;
        c"digest" digest;
        c"commandTable" command_table;
        c"slotOf" slot;
        c"route" routing::route_command;
        c"routeTransaction" routing::route_commands;
        c"keysOf" request_keys;
        c"keyFlagsOf" key_flags;
        c"decodeReply" decode_reply;
        c"decodeMessages" decode_messages;
        c"transcodeReply" resp_reply::transcode;
        c"waitOf" blocked_clients::wait_of;
        c"openWakeUpSocket" blocked_clients::open_wakeup_socket;
        c"readyWaiters" blocked_clients::ready_waiters;
        c"closeWakeUpSocket" blocked_clients::close_wakeup_socket;
        c"beginAttempt" blocked_clients::begin_attempt;
        c"attemptOwner" blocked_clients::attempt_owner;
        c"endAttempt" blocked_clients::end_attempt;
        c"setStreamRead" blocked_clients::set_stream_read;
        c"takeCopiedEntries" blocked_clients::take_copied_entries;
        c"removeWaiter" blocked_clients::remove_waiter;
        c"waiterCount" blocked_clients::waiter_count;
        c"holdTurn" tickets::hold_turn;
        c"watchTickets" tickets::watch;
        c"unwatchTickets" tickets::unwatch;
        c"takeTickets" tickets::take;
        c"setTickets" tickets::set;
    }
    let (oldest, newest) = (integer(env, OLDEST.into())?, integer(env, NEWEST.into())?);
    let versions = object(env, &[(c"oldest", oldest), (c"newest", newest)])?;
    set(env, exports, c"clusterVersions", versions)
}
