//! Stores and finds the write intents of requests that have not been sent yet (rule F12).

use crate::binding::calls::handle::{Call, Handle, add_function};
use crate::binding::calls::pipeline::BYTES_MAX;
use crate::binding::runtime::argument::{Requests, byte_array};
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::js;
use crate::command::route::{Route, route};
use crate::command::row::Flag;
use crate::command::{Args, Spec, resolve};
use crate::keyspace::registry::Registered;
use crate::resp::{Argv, Progress, parse_request};
use crate::state_machine::announce_intents;
use crate::version::LOCAL;
use napi_sys::{napi_env, napi_value};
use std::rc::Rc;

/// Whether a key of this read has a write intent, for which the next read barrier then waits.
pub fn finds_intent(
    Registered {
        machine, keyspace, ..
    }: &Registered,
    spec: &Spec,
    argv: Args<'_>,
) -> bool {
    machine.page().is_some_and(|page| {
        page.finds_intent(keyspace, machine.now_ns(), machine.applied(), &spec.keys_of(argv))
    })
}

/// With a commit page, calls `visit` for each valid request of one shard, and returns whether any call returned true. The
/// arguments of `call` are a parsed request and unparsed input, and either may be empty.
fn visit_requests(call: &Call<'_, 2>, visit: fn(&Registered, &Spec, Argv<'_>) -> bool) -> Outcome {
    let shards = call.handle.shards()?;
    if shards.iter().all(|shard| shard.machine.page().is_none()) {
        return js::boolean(call.env, false);
    }
    let visit = |argv: Argv<'_>| {
        let spec = (!argv.is_empty()).then(|| resolve(&argv, LOCAL).ok()).flatten();
        match spec.map(|spec| (spec, route(spec, &argv, shards.len()))) {
            Some((spec, Ok(Route::One(shard)))) => visit(&shards[shard], spec, argv),
            _ => false,
        }
    };
    let mut parsed = Requests::default();
    parsed.read(call.env, call.args[0], "argv")?;
    let mut has_any = visit(parsed.all_args().iter().copied().collect());
    // SAFETY: the array is private to this thread, and the call runs no JavaScript.
    let input = byte_array(call.env, call.args[1]).map_or(&[][..], |bytes| unsafe { &*bytes });
    let mut rest = &input[..input.len().min(BYTES_MAX)];
    while let Ok(Progress::Done(argv, length)) = parse_request(rest) {
        has_any |= visit(argv);
        rest = &rest[length..];
    }
    js::boolean(call.env, has_any)
}

/// Stores the intents of the writes that wait in a connection, and returns whether there were any.
///
/// A blocking command gets no intent here. If it finds nothing, it never reaches the log, and each read of its keys would
/// wait until the intent lapses.
fn announce_writes(call: &Call<'_, 2>) -> Outcome {
    visit_requests(call, |shard, spec, argv| {
        spec.write && !spec.has(Flag::Blocking) && announce_intents(shard, argv)
    })
}

/// Makes the next read barrier wait for the intents on the keys of these reads.
fn find_intents(call: &Call<'_, 2>) -> Outcome {
    visit_requests(call, |shard, spec, argv| finds_intent(shard, spec, &argv))
}

/// Adds the functions to the object of the handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"announceWrites", announce_writes, handle)?;
    add_function(env, object, c"findIntents", find_intents, handle)
}
