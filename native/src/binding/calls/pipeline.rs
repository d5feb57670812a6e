//! Pipelines: consecutive requests of a Redis client, handled in a single call.
//!
//! A pipeline ends before the first request that is incomplete, invalid or not allowed. The dispatcher takes that
//! request, and replies with its error if it has one.

use crate::binding::calls::deferred;
use crate::binding::calls::handle::{Call, Handle, Mode, add_function};
use crate::binding::calls::intents::finds_intent;
use crate::binding::calls::resp_reply::{bytes, protocol_of};
use crate::binding::runtime::argument::{Accept, Requests, append, each_element, flag, number};
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::guard::{Unwound, caught};
use crate::binding::runtime::js::{self, check_system};
use crate::clock::boottime_ns;
use crate::command::route::{Route, route};
use crate::command::row::{Category, Flag};
use crate::command::{
    Args, Keys, Locks, Spec, check_read, execute_resolved, observe, resolve, split_database, table,
    wrap_for_client,
};
use crate::keyspace::registry::Registered;
use crate::keyspace::{DATABASE_PREFIX, DATABASES, Database, NO_MEMORY};
use crate::nonblocking;
use crate::reply::Reply;
use crate::resp::{Argv, Progress, Protocol, encode_reply, encode_request, parse_request};
use crate::status::Status;
use crate::version::LOCAL;
use napi_sys::{self as sys, TypedarrayType, napi_env, napi_value};
use std::cell::Cell;
use std::fmt::NumBuffer;
use std::ptr;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

/// Size of the requests of a pipeline. It also ends after replies of this size.
pub const BYTES_MAX: usize = 64 * 1024;
/// A pipeline for the log ends at this size. With its observed facts, a short `EVALSHA` can have hundreds of KiB.
const ENCODED_BYTES_MAX: usize = 2 * BYTES_MAX;
/// Number of requests of a pipeline.
const REQUESTS_MAX: usize = 256;
/// Reads of larger values end a pipeline that has to wait: `respPendingBytesMax / respPendingMax`.
const VALUE_BYTES_MAX: usize = 16 * 1024;
/// The assumed size of a locked value, which allows a client about 32 pending reads of such values.
const LOCKED_VALUE_BYTES: usize = 32 * VALUE_BYTES_MAX;
/// Initial capacity for the output of a pipeline.
const OUTPUT_BYTES: usize = 1024;

/// The indexes in the Int32Array that `PipelineState` of `src/native/pipeline.ts` describes.
const START: usize = 0;
const DATABASE: usize = 1;
const PROTOCOL: usize = 2;
const NEEDS_LEADER: usize = 3;
const AWAITS_PUSHES: usize = 4;
const END: usize = 5;
const COUNT: usize = 6;
const LAST_ROW: usize = 7;
const SHARD: usize = 8;
const WRITES: usize = 9;
const STATE_LENGTH: usize = 10;

/// The addresses of the commands, ascending, with their rows in the table.
static ROWS: LazyLock<Vec<(usize, usize)>> = LazyLock::new(|| {
    let mut rows: Vec<_> = table(LOCAL).map(address_of).zip(0..).collect();
    rows.sort_unstable();
    rows
});

fn address_of(spec: &Spec) -> usize {
    ptr::from_ref(spec).addr()
}

/// Borrows the elements of a typed array.
///
/// # Safety
/// `T` must have the layout of `kind`. No JavaScript may change the array while the slice is in use.
unsafe fn elements<'a, T>(env: napi_env, array: napi_value, kind: i32) -> Result<&'a [T], Failure> {
    let (mut found, mut len, mut data) = (0, 0, ptr::null_mut());
    let (buffer, offset) = (ptr::null_mut(), ptr::null_mut());
    // SAFETY: `array` is an argument of the running call, and unwanted results are null.
    let status =
        unsafe { sys::napi_get_typedarray_info(env, array, &mut found, &mut len, &mut data, buffer, offset) };
    if status != sys::Status::napi_ok || found != kind || len == 0 {
        return Err(Failure::Type(
            "a pipeline needs a Buffer and an Int32Array".into(),
        ));
    }
    // SAFETY: the array has `len` aligned elements.
    Ok(unsafe { std::slice::from_raw_parts(data.cast(), len) })
}

/// A valid request for one shard.
struct Request<'a> {
    bytes: &'a [u8],
    argv: Argv<'a>,
    spec: &'static Spec,
    shard: usize,
}

/// Whether a command needs no dispatcher. The dispatcher counts subcommands, refuses internal commands, lets clients
/// block, and sends the source of `EVAL` to all shards.
fn is_plain(spec: &Spec) -> bool {
    let is_special = matches!(spec.name, "eval" | "eval_ro") || spec.name.starts_with("holdfast.");
    !is_special && spec.subcommands.is_empty() && !spec.has(Flag::Blocking)
}

impl Request<'_> {
    /// Whether the reply depends on no data, as that to `PING`. Health checks must not wait for a leader, and must not
    /// make this peer a leaseholder.
    fn is_for_connection(&self) -> bool {
        self.spec.categories.contains(&Category::Connection)
    }
}

/// Reads the requests of a pipeline, and reports the progress in `state`.
struct Reader<'a> {
    rest: &'a [u8],
    state: &'a [Cell<i32>],
    database: Database,
    shards: usize,
}

impl<'a> Reader<'a> {
    /// Takes the input and the state from the first two arguments.
    fn new<const N: usize>(call: &'a Call<'_, N>) -> Result<Reader<'a>, Failure> {
        // SAFETY: the types match. Both arrays are private to this thread, and the call runs no JavaScript.
        let (input, state) = unsafe {
            (
                elements::<u8>(call.env, call.args[0], TypedarrayType::uint8_array)?,
                elements::<Cell<i32>>(call.env, call.args[1], TypedarrayType::int32_array)?,
            )
        };
        if state.len() != STATE_LENGTH || !(0..i32::from(DATABASES)).contains(&state[DATABASE].get()) {
            return Err(Failure::Range("the state of the pipeline is invalid".into()));
        }
        let rest = input.get(state[START].get() as usize..).unwrap_or_default();
        state[END].set(state[START].get());
        state[COUNT].set(0);
        Ok(Reader {
            rest: &rest[..rest.len().min(BYTES_MAX)],
            state,
            database: state[DATABASE].get() as Database,
            shards: call.handle.shards()?.len(),
        })
    }

    fn count(&self) -> usize {
        self.state[COUNT].get() as usize
    }

    /// Returns the next request, or `None` at the end of the pipeline.
    fn peek(&self) -> Option<Request<'a>> {
        let Ok(Progress::Done(argv, length)) = parse_request(self.rest) else {
            return None;
        };
        let spec = resolve(&argv, LOCAL).ok()?;
        let Route::One(shard) = route(spec, &argv, self.shards).ok()? else {
            return None;
        };
        let is_allowed = is_plain(spec) && self.count() < REQUESTS_MAX;
        is_allowed.then(|| Request {
            bytes: &self.rest[..length],
            argv,
            spec,
            shard,
        })
    }

    /// Whether a request may add an element for a blocked client of this thread. TypeScript has to send such a request,
    /// so that the client's pop can follow it directly (rule D5).
    fn may_serve_client(&self, Request { spec, argv, .. }: &Request<'_>, shard: &Registered) -> bool {
        let may_push = spec.push.is_some() || (spec.write && spec.locks == Locks::OnDemand);
        if !may_push || self.state[AWAITS_PUSHES].get() == 0 {
            return false;
        }
        let has_waiters = |key| shard.keyspace.has_waiters(key);
        spec.needs_all(argv) || spec.keys_of(argv).into_iter().any(has_waiters)
    }

    fn consume(&mut self, request: &Request<'_>) {
        self.rest = &self.rest[request.bytes.len()..];
        self.state[END].update(|end| end + request.bytes.len() as i32);
        self.state[COUNT].update(|count| count + 1);
        let row = ROWS.binary_search_by_key(&address_of(request.spec), |row| row.0);
        self.state[LAST_ROW].set(row.map_or(0, |at| ROWS[at].1 as i32));
        self.state[SHARD].set(request.shard as i32);
    }
}

/// Updates the statistics and the slow log. The third argument of the call describes the client.
fn record<const N: usize>(
    call: &Call<'_, N>,
    request: &Request<'_>,
    nanos: u64,
    error: Option<&[u8]>,
) -> Result<(), Failure> {
    let activity = &call.handle.shards()?[0].activity;
    if activity.record(request.spec.name, nanos, error) {
        let mut client = Vec::new();
        append(call.env, call.args[2], &mut client, Accept::Bytes, "client")?;
        activity.log_slow(&request.argv, nanos, &client);
    }
    Ok(())
}

/// Appends the reply to a request. A panic becomes an error reply, so that the earlier replies are not lost.
fn execute(
    shard: &Registered,
    database: Database,
    spec: &Spec,
    argv: Args<'_>,
    protocol: Protocol,
    out: &mut Vec<u8>,
) {
    let start = out.len();
    let result = caught(|| {
        let reply = match wrap_for_client(spec, argv, b"") {
            Some((wrapper, argv)) => execute_resolved(wrapper, &shard.keyspace, database, &argv),
            None => execute_resolved(spec, &shard.keyspace, database, argv),
        }?;
        if !spec.write {
            check_system(reply.engine_bytes()).map_err(|_| NO_MEMORY)?;
        }
        encode_reply(&reply, protocol, out);
        Ok(())
    });
    let status = match result {
        Ok(Ok(())) => return,
        Ok(Err(status)) => status,
        Err(Unwound::GaveUp) => nonblocking::give_up(),
        Err(unwound) => deferred::status_of(unwound, shard),
    };
    out.truncate(start);
    encode_reply(&Reply::Error(status), protocol, out);
}

/// Runs the requests that the handle allows now, and returns their replies.
fn run_pipeline(call: &Call<'_, 3>) -> Outcome {
    let mut reader = Reader::new(call)?;
    let protocol = protocol_of(reader.state[PROTOCOL].get().into())?;
    let (handle, shards) = (call.handle, call.handle.shards()?);
    let mode = match handle.mode {
        Mode::Linearizable if reader.state[NEEDS_LEADER].get() != 0 => Mode::Leased,
        mode => mode,
    };
    let mut out = Vec::with_capacity(OUTPUT_BYTES);
    let mut started_ns = boottime_ns();
    while out.len() < BYTES_MAX
        && let Some(request) = reader.peek()
    {
        let shard = &shards[request.shard];
        let ticket = shard.machine.partial.begin_read();
        if (request.spec.write && !handle.may_write()) || shard.keyspace.is_faulted() {
            break;
        }
        if reader.may_serve_client(&request, shard)
            || (mode != handle.mode && finds_intent(shard, request.spec, &request.argv))
        {
            break;
        }
        let start = out.len();
        let run = || {
            let mode = if request.is_for_connection() {
                Mode::Plain
            } else {
                mode
            };
            let permit = mode.permit(shard, || request.spec.all_keys(&request.argv))?;
            permit.check_order();
            execute(
                shard,
                reader.database,
                request.spec,
                &request.argv,
                protocol,
                &mut out,
            );
            Some(())
        };
        if nonblocking::catch(run).flatten().is_none() || !shard.machine.partial.confirm_read(ticket) {
            out.truncate(start);
            break;
        }
        reader.consume(&request);
        let ended_ns = boottime_ns();
        record(
            call,
            &request,
            ended_ns - started_ns,
            out[start..].strip_prefix(b"-"),
        )?;
        started_ns = ended_ns;
    }
    bytes(call.env, &out)
}

/// Defers the reads that [`measure_pipeline`] has found. The reply is one string that contains all their replies.
pub fn defer_pipeline(call: &Call<'_, 4>) -> Outcome {
    let mut reader = Reader::new(call)?;
    let (database, protocol) = (reader.database, protocol_of(reader.state[PROTOCOL].get().into())?);
    let (shards, mut requests, mut client) = (call.handle.shards()?, Vec::new(), Vec::new());
    append(call.env, call.args[2], &mut client, Accept::Bytes, "client")?;
    while let Some(request) = reader.peek() {
        let keys = || request.spec.all_keys(&request.argv);
        if request.spec.write || call.handle.mode.permit(&shards[request.shard], keys).is_none() {
            return js::undefined(call.env);
        }
        requests.extend_from_slice(request.bytes);
        reader.consume(&request);
    }
    deferred::queue(call, &[reader.state[SHARD].get() as usize], move |shards| {
        let (shard, mut rest, mut out) = (&shards[0], &requests[..], Vec::new());
        while let Ok(Progress::Done(argv, length)) = parse_request(rest) {
            let (spec, start, started_ns) = (resolve(&argv, LOCAL)?, out.len(), boottime_ns());
            execute(shard, database, spec, &argv, protocol, &mut out);
            let nanos = boottime_ns() - started_ns;
            if shard
                .activity
                .record(spec.name, nanos, out[start..].strip_prefix(b"-"))
            {
                shard.activity.log_slow(&argv, nanos, &client);
            }
            rest = &rest[length..];
        }
        Ok(Reply::Bulk(out))
    })
}

/// Returns the present size of the values that a request reads completely. Does not wait for locked keys.
fn value_bytes(shard: &Registered, database: Database, spec: &Spec, argv: Args<'_>) -> usize {
    let is_whole_range = spec.has(Flag::ReturnsRange) && matches!(argv, [_, _, b"0", b"-1", ..]);
    if !spec.has(Flag::ReturnsValue) && !is_whole_range {
        return 0;
    }
    let size = |key: &[u8]| {
        let mut db = shard.keyspace.db_for(key);
        db.select(database);
        db.key_memory(key)
    };
    nonblocking::catch(|| spec.keys_of(argv).into_iter().filter_map(size).sum()).unwrap_or(LOCKED_VALUE_BYTES)
}

/// Estimates the size of the reply to the request in the first argument.
fn expected_bytes(call: &Call<'_, 1>) -> Outcome {
    let mut requests = Requests::default();
    requests.read(call.env, call.args[0], "argv")?;
    let args = requests.all_args();
    let (database, argv) = split_database(&args);
    let (spec, shards) = (resolve(argv, LOCAL)?, call.handle.shards()?);
    let size = match route(spec, argv, shards.len()) {
        Ok(Route::One(shard)) => value_bytes(&shards[shard], database, spec, argv),
        _ => 0,
    };
    js::number(call.env, size as f64)
}

/// Refuses a script during a full sync. The log cannot, because it runs a script in the same way in every release.
fn check_script(shards: &[Arc<Registered>], spec: &Spec) -> Result<(), Status> {
    // With `copies`, a shard that is not ready may have kept the position of data that this process no longer holds.
    let mut held = shards.iter().filter(|shard| shard.machine.is_ready());
    held.try_for_each(|shard| check_read(&shard.keyspace, spec))
}

/// Throws `LOADING` during a full sync. The log cannot refuse the reads of a transaction that also writes.
fn check_loaded(call: &Call<'_, 0>) -> Outcome {
    let shards = call.handle.shards()?;
    let mut held = shards.iter().filter(|shard| shard.machine.is_ready());
    held.try_for_each(|shard| shard.keyspace.upstream().check_loaded())?;
    js::undefined(call.env)
}

/// Returns the facts of this process for the script of the request in the first argument, or throws `LOADING`.
fn observe_for_script(call: &Call<'_, 1>) -> Outcome {
    let mut requests = Requests::default();
    requests.read(call.env, call.args[0], "argv")?;
    let args = requests.all_args();
    let (database, argv) = split_database(&args);
    let shards = call.handle.shards()?;
    if let Ok(spec) = resolve(argv, LOCAL) {
        check_script(&shards, spec)?;
    }
    // An invalid request needs no facts. It receives its error from the log, like any other.
    let observed = match resolve(argv, LOCAL).and_then(|spec| route(spec, argv, shards.len())) {
        Ok(Route::One(shard)) => observe(&shards[shard].keyspace, &shards[0].keyspace, database, argv),
        Ok(_) => observe(&shards[0].keyspace, &shards[0].keyspace, database, argv),
        Err(_) => Vec::new(),
    };
    match observed.is_empty() {
        true => js::undefined(call.env),
        false => js::bulk(call.env, &observed, false, true),
    }
}

/// Finds the requests with keys of one shard at the start of the input, without running them. They can share a log
/// entry, or a read barrier if none writes. The third argument excludes reads.
fn measure_pipeline(call: &Call<'_, 3>) -> Outcome {
    let (mut reader, shards) = (Reader::new(call)?, call.handle.shards()?);
    let takes_reads = !flag(call.env, call.args[2], "takesOnlyWrites")?;
    let mut writes = false;
    while let Some(request) = reader.peek() {
        let (spec, shard) = (request.spec, &shards[request.shard]);
        let shares_shard = reader.count() == 0 || request.shard as i32 == reader.state[SHARD].get();
        if !shares_shard || !(spec.write || takes_reads) || matches!(spec.keys, Keys::None) {
            break;
        }
        // The reads so far would follow this write into the log, which does not wait for the intents on their keys (rule O3).
        if spec.write && !writes && reader.count() > 0 && shard.machine.page().is_some() {
            break;
        }
        // These requests will run even if the client reads no replies, so their replies must be small.
        if value_bytes(shard, reader.database, spec, &request.argv) > VALUE_BYTES_MAX {
            break;
        }
        let is_refused = spec.locks == Locks::OnDemand && check_script(&shards, spec).is_err();
        if is_refused || reader.may_serve_client(&request, shard) {
            break;
        }
        writes |= spec.write;
        reader.consume(&request);
    }
    reader.state[WRITES].set(writes.into());
    js::undefined(call.env)
}

/// Encodes the measured requests for the log, each after its length.
fn encode_pipeline(call: &Call<'_, 2>) -> Outcome {
    let (mut reader, shards) = (Reader::new(call)?, call.handle.shards()?);
    let mut out = Vec::with_capacity(OUTPUT_BYTES);
    let mut digits = NumBuffer::new();
    let database = reader.database.format_into(&mut digits).as_bytes();
    while out.len() < ENCODED_BYTES_MAX
        && let Some(request) = reader.peek()
    {
        reader.consume(&request);
        out.extend(0u32.to_le_bytes());
        let start = out.len();
        let observed = match request.spec.locks == Locks::OnDemand && request.spec.write {
            true => observe(
                &shards[request.shard].keyspace,
                &shards[0].keyspace,
                reader.database,
                &request.argv,
            ),
            false => Vec::new(),
        };
        let wrapped = wrap_for_client(request.spec, &request.argv, &observed).map(|(_, argv)| argv);
        match (reader.database, wrapped.as_deref()) {
            (0, None) => out.extend_from_slice(request.bytes),
            (0, Some(argv)) => encode_request(argv, &mut out),
            (_, argv) => encode_request(
                &[&[DATABASE_PREFIX, database], argv.unwrap_or(&request.argv)].concat(),
                &mut out,
            ),
        }
        let length = ((out.len() - start) as u32).to_le_bytes();
        out[start - length.len()..start].copy_from_slice(&length);
    }
    bytes(call.env, &out)
}

/// Returns whether every readable shard has the leader's lease or a read lease. Followers ask for a read lease.
fn asks_for_lease(call: &Call<'_, 0>) -> Outcome {
    let shards = call.handle.shards()?;
    let all_leased = shards
        .iter()
        .filter(|shard| shard.machine.is_ready())
        .map(|shard| shard.machine.ask_for_local_reads())
        // Unlike `all`, this asks in every shard.
        .reduce(|all, is_leased| all && is_leased);
    js::boolean(call.env, all_leased == Some(true))
}

/// Records requests that the log has run. The last arguments are their number, their time and their errors.
fn record_pipeline(call: &Call<'_, 6>) -> Outcome {
    let count = number(call.env, call.args[3], "count")? as usize;
    let nanos = (number(call.env, call.args[4], "ms")? * 1e6) as u64;
    let mut errors = Vec::new();
    each_element(call.env, call.args[5], "errors", |error| {
        let mut text = Vec::new();
        append(call.env, error, &mut text, Accept::Bytes, "each error")?;
        errors.push(text);
        Ok(())
    })?;
    let mut reader = Reader::new(call)?;
    while reader.count() < count
        && let Some(request) = reader.peek()
    {
        let error = errors
            .get(reader.count())
            .and_then(|text| text.strip_prefix(b"-"));
        record(call, &request, nanos, error)?;
        reader.consume(&request);
    }
    js::undefined(call.env)
}

/// Adds the functions to the object of the handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"expectedBytes", expected_bytes, handle)?;
    add_function(env, object, c"checkLoaded", check_loaded, handle)?;
    add_function(env, object, c"observeForScript", observe_for_script, handle)?;
    add_function(env, object, c"runPipeline", run_pipeline, handle)?;
    add_function(env, object, c"asksForLease", asks_for_lease, handle)?;
    add_function(env, object, c"measurePipeline", measure_pipeline, handle)?;
    add_function(env, object, c"encodePipeline", encode_pipeline, handle)?;
    add_function(env, object, c"recordPipeline", record_pipeline, handle)
}
