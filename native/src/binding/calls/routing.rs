//! Selects the shard of a request for `src/requests/route.ts`.

use crate::binding::runtime::argument::{Requests, each_element, integer};
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::js;
use crate::command::route::{CROSS_SLOT, Route, route, route_transaction};
use crate::command::{Args, Keys, find, resolve};
use crate::number::int;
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

/// Returns how many arguments of a command can affect its route, given its first ones. The values behind its keys may be huge.
fn routed_arguments(start: Args<'_>) -> usize {
    let Some(name) = start.first() else { return 1 };
    match find(name, LOCAL).map(|spec| spec.keys) {
        Some(Keys::None | Keys::All) => 1,
        Some(Keys::Range { last: last @ 0.., .. }) => last as usize + 1,
        Some(Keys::Counted { at }) => {
            let count = start
                .get(at)
                .and_then(|count| usize::try_from(int(count).ok()?).ok());
            (at + 1).saturating_add(count.unwrap_or(0))
        }
        _ => usize::MAX,
    }
}

fn read_command(env: napi_env, argv: napi_value) -> Result<Requests, Failure> {
    let request = Requests::of_start(env, argv, routed_arguments)?;
    let swaps = request
        .all_args()
        .first()
        .is_some_and(|name| name.eq_ignore_ascii_case(b"swapdb"));
    if swaps {
        Err(SWAPS_SHARDS.into())
    } else {
        Ok(request)
    }
}

/// Returns the shard of a command in a store with several, or null for all of them.
pub fn route_command(env: napi_env, [argv, shards]: [napi_value; 2]) -> Outcome {
    let (request, shards) = (read_command(env, argv)?, integer(env, shards, "shards")? as usize);
    let argv = request.all_args();
    match route(resolve(&argv, LOCAL)?, &argv, shards).map_err(with_advice)? {
        Route::One(shard) => js::integer(env, shard as i64),
        Route::Any => js::integer(env, 0),
        Route::Every => js::null(env),
    }
}

/// Returns the shard of a transaction in a store with several.
pub fn route_commands(env: napi_env, [argvs, shards]: [napi_value; 2]) -> Outcome {
    let (mut requests, shards) = (Vec::new(), integer(env, shards, "shards")? as usize);
    each_element(env, argvs, "requests", |argv| {
        requests.push(read_command(env, argv)?);
        Ok(())
    })?;
    let argvs = Vec::from_iter(requests.iter().map(Requests::all_args));
    let argvs = Vec::from_iter(argvs.iter().map(|argv| &argv[..]));
    js::integer(
        env,
        route_transaction(&argvs, shards).map_err(with_advice)? as i64,
    )
}
