//! Selects the shard of a request for `src/requests/route.ts`.

use crate::binding::runtime::argument::{Requests, integer};
use crate::binding::runtime::failure::Outcome;
use crate::binding::runtime::js;
use crate::command::route::{CROSS_SLOT, Route, route, route_transaction};
use crate::command::{Args, Keys, find, resolve};
use crate::status::Status;
use crate::version::LOCAL;
use napi_sys::{napi_env, napi_value};

const SWAPS_SHARDS: Status =
    Status::Text("ERR SWAPDB is not allowed with several shards: it would not be atomic");

/// Adds the remedy to an error of [`route`].
fn with_advice(status: Status) -> Status {
    let need = match status == CROSS_SLOT {
        true => "they need a common {hash tag}",
        false => "it needs a {hash tag} before its *",
    };
    Status::Owned(format!("{}: with several shards {need}", status.text()))
}

fn check_not_swap(argv: Args<'_>) -> Result<(), Status> {
    match argv
        .first()
        .is_some_and(|name| name.eq_ignore_ascii_case(b"swapdb"))
    {
        true => Err(SWAPS_SHARDS),
        false => Ok(()),
    }
}

/// Returns how many arguments of a command can affect its route. The values behind its keys may be huge.
fn routed_arguments(name: &[u8]) -> usize {
    match find(name, LOCAL).map(|spec| spec.keys) {
        Some(Keys::Range { last: last @ 0.., .. }) => last as usize + 1,
        _ => usize::MAX,
    }
}

/// Returns the shard of a command in a store with several, or null for all of them.
pub fn route_command(env: napi_env, [argv, shards]: [napi_value; 2]) -> Outcome {
    let shards = integer(env, shards, "shards")? as usize;
    Requests::with(|requests| {
        requests.read_start(env, argv, routed_arguments)?;
        let argv = requests.all_args();
        check_not_swap(&argv)?;
        match route(resolve(&argv, LOCAL)?, &argv, shards).map_err(with_advice)? {
            Route::One(shard) => js::integer(env, shard as i64),
            Route::Any => js::integer(env, 0),
            Route::Every => js::null(env),
        }
    })
}

/// Returns the shard of a transaction in a store with several.
pub fn route_commands(env: napi_env, [requests, shards]: [napi_value; 2]) -> Outcome {
    let shards = integer(env, shards, "shards")? as usize;
    let requests = Requests::of_transaction(env, requests)?;
    let args = requests.all_args();
    let requests = requests.split(&args);
    requests.iter().try_for_each(|argv| check_not_swap(argv))?;
    js::integer(
        env,
        route_transaction(&requests, shards).map_err(with_advice)? as i64,
    )
}
