//! Deferred reads: those that gave up on the calling thread (see [`crate::nonblocking`]), and run on a reader thread.
//!
//! The lease is checked when a read is queued. That suffices, because the keyspace only gets newer while the read
//! waits. The reader thread sleeps on the locks, which are eventually fair (see [`crate::sync`]), so a stream of writes
//! cannot starve it. Rule G10 orders the read with its caller's later calls. The reply returns through the mailbox.

use super::generic::{all_keys, check_command, check_transaction, permits};
use super::handle::{Call, Handle, add_function, keyspaces};
use crate::binding::runtime::argument::{Requests, each_element, integer};
use crate::binding::runtime::failure::{CLOSED, Failure, Outcome};
use crate::binding::runtime::guard::{Unwound, caught};
use crate::binding::runtime::js;
use crate::binding::state_machine::shard;
use crate::clock::boottime_ns;
use crate::command::route::{Route, execute_over, execute_transaction_over};
use crate::command::{CommandResult, resolve, split_database};
use crate::keyspace::registry::Registered;
use crate::keyspace::{NO_MEMORY, NO_TOUCH};
use crate::log::Replies;
use crate::reply::Reply;
use crate::resp::{Protocol, encode_reply};
use crate::state_machine::{Outcome as RequestOutcome, OutcomeKind};
use crate::status::Status;
use crate::version::LOCAL;
use napi_sys::{napi_env, napi_value};
use std::rc::Rc;
use std::sync::Arc;

/// Replaces the number of the shard in a block of replies, because deferred reads have their own ids.
const DEFERRED_READS: u16 = u16::MAX;
/// A reply must fit the 32-bit lengths of its outcome and its block.
const REPLY_BYTES_MAX: usize = u32::MAX as usize - 1024;

const NO_THREAD: Failure = Failure::Condition("IO", "cannot start a thread for a slow read; try again");
const NOT_READY: Status = Status::Text("NOT_READY this peer is not ready for reads");
const TIMED_OUT: Status = Status::Text("TIMEOUT the read waited longer than timeoutMs for earlier commands");

/// Where an asynchronous handle sends its deferred reads.
pub struct Target {
    /// The state machine of each shard.
    pub machines: Vec<u32>,
    /// The number of the calling thread in the mailbox.
    pub caller: usize,
    /// A read that has waited this long is skipped, because its caller has timed out.
    pub timeout_ns: u64,
}

/// Returns the error for a command that has unwound, and faults the keyspace after a panic.
pub fn status_of(unwound: Unwound, shard: &Registered) -> Status {
    if unwound == Unwound::OutOfMemory && !shard.keyspace.is_faulted() {
        return NO_MEMORY;
    }
    shard.keyspace.set_faulted();
    Status::Text("FAULTED an internal error of holdfast has stopped the keyspace")
}

/// Queues `read`, which receives the shards with these `numbers`. The last argument of the call is the id of the reply.
pub fn queue<const N: usize>(
    call: &Call<'_, N>,
    numbers: &[usize],
    read: impl FnOnce(&[Arc<Registered>]) -> CommandResult + Send + 'static,
) -> Outcome {
    let (target, all) = (
        call.handle.deferred.as_ref().ok_or(CLOSED)?,
        call.handle.shards()?,
    );
    let machine = |number: usize| shard(target.machines[number]).map_err(|_| CLOSED);
    let shards: Vec<_> = numbers.iter().map(|&number| all[number].clone()).collect();
    let (first, seq) = (machine(0)?, integer(call.env, call.args[N - 1], "id")? as u64);
    let (mailbox, caller, no_touch) = (first.mailbox.clone(), target.caller, NO_TOUCH.get());
    let deadline_ns = boottime_ns().saturating_add(target.timeout_ns);
    let deliver = move |reply: Reply| {
        let (mut replies, reply) = (Replies::new(&mailbox, DEFERRED_READS), &encode(reply));
        let kind = OutcomeKind::Reply;
        replies.add(caller, RequestOutcome { kind, seq, reply });
        replies.deliver();
        mailbox.replies[caller].wake();
    };
    let job = move || {
        let result = || match shards.iter().all(|shard| shard.machine.is_ready()) {
            false => Err(NOT_READY),
            true if boottime_ns() > deadline_ns => Err(TIMED_OUT),
            true => read(&shards),
        };
        NO_TOUCH.set(no_touch);
        if let Err(unwound) = caught(|| deliver(result().unwrap_or_else(Reply::Error))) {
            // If there is no memory for this short reply either, the caller times out.
            let _ = caught(|| deliver(Reply::Error(status_of(unwound, &shards[0]))));
        }
        NO_TOUCH.set(false);
    };
    if let [number] = *numbers {
        let (owner, shard) = (machine(number)?, all[number].clone());
        let reader = owner.reader().map_err(|_| NO_THREAD)?;
        shard.machine.begin_deferred_read();
        reader.run(move || {
            job();
            shard.machine.end_deferred_read();
        });
    } else {
        first.cross_shard_reader().map_err(|_| NO_THREAD)?.run(job);
    }
    js::boolean(call.env, true)
}

fn encode(reply: Reply) -> Vec<u8> {
    let mut out = Vec::new();
    encode_reply(&reply, Protocol::Lossless, &mut out);
    match out.len() > REPLY_BYTES_MAX {
        true => encode(Reply::Error(Status::ReplyTooLong)),
        false => out,
    }
}

/// Defers a command. The second argument narrows a read of all keys to some shards, unless it is empty.
fn defer_call(call: &Call<'_, 3>) -> Outcome {
    let (mut request, mut only) = (Requests::default(), Vec::new());
    request.read(call.env, call.args[0], "argv")?;
    each_element(call.env, call.args[1], "shards", |number| {
        only.push(integer(call.env, number, "each shard")? as usize);
        Ok(())
    })?;
    let (shards, args) = (call.handle.shards()?, request.all_args());
    let (_, argv) = split_database(&args);
    let spec = resolve(argv, LOCAL)?;
    let (route, used) = check_command(call.handle, spec, argv)?;
    let keys = || spec.all_keys(argv).filter(|_| matches!(route, Route::One(_)));
    if permits(call.handle, &shards[used.clone()], keys)?.is_none() {
        return js::undefined(call.env);
    }
    let mut numbers = Vec::from_iter(used.filter(|number| only.is_empty() || only.contains(number)));
    // A command without keys runs on shard 0.
    numbers.resize(numbers.len().max(1), 0);
    drop(args);
    queue(call, &numbers, move |shards| {
        execute_over(&keyspaces(shards), &request.all_args())
    })
}

fn defer_transaction(call: &Call<'_, 2>) -> Outcome {
    let owned = Requests::of_transaction(call.env, call.args[0])?;
    let (shards, args) = (call.handle.shards()?, owned.all_args());
    let requests = owned.split(&args);
    let (number, _) = check_transaction(call.handle, &requests)?;
    if permits(call.handle, &shards[number..=number], || all_keys(&requests))?.is_none() {
        return js::undefined(call.env);
    }
    drop(args);
    queue(call, &[number], move |shards| {
        execute_transaction_over(&keyspaces(shards), &owned.split(&owned.all_args()))
    })
}

/// Adds the functions to the object of an asynchronous handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"deferCall", defer_call, handle)?;
    add_function(env, object, c"deferTransaction", defer_transaction, handle)?;
    add_function(
        env,
        object,
        c"deferPipeline",
        super::pipeline::defer_pipeline,
        handle,
    )
}
