//! The blocked clients of a thread, and its wake-up sockets. They are removed when the thread ends, also if
//! it is terminated.

use crate::binding::calls::handle::{Call, Handle, add_function, registered};
use crate::binding::calls::partial::confirmed_read;
use crate::binding::runtime::argument::{self, Accept, ArgBuffer, Requests};
use crate::binding::runtime::env::thread_state;
use crate::binding::runtime::failure::{Failure, Outcome};
use crate::binding::runtime::js::{array, boolean, bulk, integer, number, undefined};
use crate::command::route::shard_of;
use crate::command::{self, blocked_read, parse_database, pops_nothing, split_database};
use crate::keyspace::blocking::{Kind, NewEntries, Reason, WAITERS_MAX, WaiterId, WakeupSocket};
use crate::keyspace::registry::Registered;
use crate::platform::into_descriptor;
use crate::reply::Reply;
use crate::resp::{Protocol, encode_reply};
use crate::status::Status;
use napi_sys::{napi_env, napi_value};
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::slice;
use std::sync::Arc;

const NO_SOCKET: Failure = Failure::Condition("IO", "this thread has no wake-up socket with this id");

/// The names of [`Kind`] in JavaScript, in its order.
const KINDS: [(Kind, &[u8]); 4] = [
    (Kind::List, b"list"),
    (Kind::ZSet, b"zset"),
    (Kind::Stream, b"stream"),
    (Kind::Group, b"group"),
];

/// The blocked clients of a thread.
#[derive(Default)]
struct BlockedClients {
    /// Wake-up sockets by id: one for each time the package was evaluated in this thread.
    sockets: HashMap<i64, Arc<WakeupSocket>>,
    sockets_opened: i64,
    keyspaces: HashMap<WaiterId, Arc<Registered>>,
}

impl Drop for BlockedClients {
    fn drop(&mut self) {
        for (id, registered) in self.keyspaces.drain() {
            registered.keyspace.remove_waiter(id);
        }
    }
}

fn blocked_clients<'a>(env: napi_env) -> Result<&'a RefCell<BlockedClients>, Failure> {
    thread_state(env)
}

/// Returns a request's [`command::Wait`] as an array, which is faster to make than an object. Returns `undefined` if it
/// has none, or if an argument cannot be read: the caller then runs the request, which reports the error.
pub fn wait_of(env: napi_env, [argv]: [napi_value; 1]) -> Outcome {
    let wait = Requests::with(|requests| {
        requests.read(env, argv, "argv").ok()?;
        command::wait_of(&requests.all_args())
    });
    let Some(wait) = wait else { return undefined(env) };
    let optional = |n: Option<i64>| n.map_or_else(|| undefined(env), |n| number(env, n as f64));
    let fields = [
        bulk(env, KINDS[wait.kind as usize].1, true, false)?,
        integer(env, wait.keys.start as i64)?,
        integer(env, wait.keys.end as i64)?,
        number(env, wait.timeout_ms)?,
        optional(wait.group_at.map(|at| at as i64))?,
        optional(wait.min_idle_ms)?,
    ];
    array(env, &fields, |&field| Ok(field))
}

/// Opens a wake-up socket. Returns its id and the descriptor of the end to read from, which the caller has to
/// close.
pub fn open_wakeup_socket(env: napi_env, []: [napi_value; 0]) -> Outcome {
    let opened = WakeupSocket::new().and_then(|(socket, end)| Ok((socket, into_descriptor(end)?)));
    let (socket, descriptor) = opened.map_err(|error| {
        let text =
            format!("IO cannot open the socket that wakes this thread: {error}; call the command again");
        Failure::Refused(Status::Owned(text))
    })?;
    let mut blocked_clients = blocked_clients(env)?.borrow_mut();
    blocked_clients.sockets_opened += 1;
    let id = blocked_clients.sockets_opened;
    blocked_clients.sockets.insert(id, socket);
    array(env, &[id, i64::from(descriptor)], |&n| integer(env, n))
}

/// Removes a wake-up socket that the caller has closed.
pub fn close_wakeup_socket(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let id = argument::integer(env, id, "socket")?;
    blocked_clients(env)?.borrow_mut().sockets.remove(&id);
    undefined(env)
}

/// Finds a wake-up socket.
pub fn socket(env: napi_env, id: napi_value) -> Result<Arc<WakeupSocket>, Failure> {
    socket_by_id(env, argument::integer(env, id, "socket")?)
}

/// Finds a wake-up socket of this thread.
pub fn socket_by_id(env: napi_env, id: i64) -> Result<Arc<WakeupSocket>, Failure> {
    blocked_clients(env)?
        .borrow()
        .sockets
        .get(&id)
        .cloned()
        .ok_or(NO_SOCKET)
}

/// Returns the ids of the ready waiters of a wake-up socket.
pub fn ready_waiters(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let socket = socket(env, id)?;
    array(env, &socket.take_ready(), |&id| number(env, id as f64))
}

/// Reads a waiter id. Returns it with its keyspace, which is `None` if the waiter was removed.
pub fn waiter(env: napi_env, id: napi_value) -> Result<(WaiterId, Option<Arc<Registered>>), Failure> {
    let id = argument::integer(env, id, "waiter")? as WaiterId;
    Ok((id, blocked_clients(env)?.borrow().keyspaces.get(&id).cloned()))
}

/// Begins an attempt to run the command. Returns the positions of the keys that it may try.
pub fn begin_attempt(env: napi_env, [id, reason]: [napi_value; 2]) -> Outcome {
    let reason = match ArgBuffer::<16>::new().read(env, reason, Accept::Bytes, "reason")? {
        b"called" => Reason::Woken,
        b"first" => Reason::First,
        b"push" => Reason::Push,
        b"script" => Reason::Script,
        b"last" => Reason::Last,
        _ => {
            return Err(Failure::Type(
                "reason must be 'called', 'first', 'push', 'script' or 'last'".into(),
            ));
        }
    };
    let (id, registered) = waiter(env, id)?;
    let keys = registered.map_or_else(Vec::new, |registered| {
        registered.keyspace.begin_attempt(id, reason)
    });
    array(env, &keys, |&at| number(env, at as f64))
}

/// Returns the waiter that receives the reply of an attempt.
pub fn attempt_owner(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let (id, registered) = waiter(env, id)?;
    let first = registered.map_or(id, |registered| registered.keyspace.reply_receiver(id));
    number(env, first as f64)
}

/// Ends an attempt without a result. Returns whether another attempt is due.
pub fn end_attempt(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let (id, registered) = waiter(env, id)?;
    boolean(
        env,
        registered.is_some_and(|registered| registered.keyspace.end_attempt(id)),
    )
}

/// Sets the request of a waiter in `XREAD`.
pub fn set_stream_read(env: napi_env, [id, argv]: [napi_value; 2]) -> Outcome {
    let (id, registered) = waiter(env, id)?;
    let mut requests = Requests::default();
    requests.read(env, argv, "argv")?;
    if let Some((registered, read)) = registered.zip(blocked_read(&requests.all_args())) {
        registered.keyspace.set_stream_read(id, read);
    }
    undefined(env)
}

/// Returns the reply of a waiter in `XREAD`, in the log's encoding, if entries were copied for it. If they could not be,
/// returns the id of the first one as a string.
pub fn take_copied_entries(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let (id, registered) = waiter(env, id)?;
    match registered.and_then(|registered| registered.keyspace.take_copied_entries(id)) {
        Some(NewEntries::Copied(reply)) => {
            let mut encoded = Vec::new();
            encode_reply(&reply, Protocol::Lossless, &mut encoded);
            bulk(env, &encoded, false, true)
        }
        Some(NewEntries::Uncopied(first)) => bulk(env, first.to_string().as_bytes(), true, false),
        None => undefined(env),
    }
}

/// Removes a waiter.
pub fn remove_waiter(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    let (id, registered) = waiter(env, id)?;
    blocked_clients(env)?.borrow_mut().keyspaces.remove(&id);
    if let Some(registered) = registered {
        registered.keyspace.remove_waiter(id);
    }
    undefined(env)
}

/// Returns the number of blocked clients of a keyspace, in all threads.
pub fn waiter_count(env: napi_env, [id]: [napi_value; 1]) -> Outcome {
    number(env, registered(env, id)?.keyspace.waiter_count() as f64)
}

/// Adds a blocked client for keys of a single shard. Returns its waiter id.
fn add_waiter(call: &Call<'_, 5>) -> Outcome {
    let env = call.env;
    let mut buffer = ArgBuffer::<16>::new();
    let name = buffer.read(env, call.args[0], Accept::Bytes, "kind")?;
    let Some(&(kind, _)) = KINDS.iter().find(|(_, known)| *known == name) else {
        return Err(Failure::Type(
            "kind must be 'list', 'zset', 'stream' or 'group'".into(),
        ));
    };
    let mut requests = Requests::default();
    requests.read(env, call.args[1], "keys")?;
    let keys = requests.all_args();
    let Some(first) = keys.first() else {
        return Err(Failure::Range("keys must not be empty".into()));
    };
    let shard = call.handle.shard(first)?;
    let shards = call.handle.shards()?.len();
    let same = |key: &&[u8]| shard_of(key, shards) == shard_of(first, shards);
    if !keys.iter().all(same) {
        let text = "CROSSSLOT Keys in request don't hash to the same slot";
        return Err(Status::Text(text).into());
    }
    let socket = socket(env, call.args[3])?;
    let database = parse_database(
        argument::integer(env, call.args[4], "database")?
            .to_string()
            .as_bytes(),
    )?;
    let asks = buffer.read(env, call.args[2], Accept::Bytes, "asks")?;
    let entered = shard.keyspace.add_waiter(kind, database, &keys, asks, &socket);
    let id = entered.map_err(|_| {
        let text = format!("BUSY {WAITERS_MAX} calls of this process are waiting for keys already");
        Failure::Refused(Status::Owned(text))
    })?;
    blocked_clients(env)?
        .borrow_mut()
        .keyspaces
        .insert(id, shard.clone());
    number(env, id as f64)
}

/// Returns true if a read that this handle allows shows that a blocking pop would find nothing (rule D5). The arguments
/// are the request and the keys that it pops from, which belong to one shard.
fn finds_nothing(call: &Call<'_, 2>) -> Outcome {
    let mut requests = Requests::default();
    requests.read(call.env, call.args[0], "argv")?;
    requests.read(call.env, call.args[1], "keys")?;
    let args = requests.all_args();
    let [request, keys @ [first, ..]] = requests.split(&args)[..] else {
        return Err(Failure::Range("keys must not be empty".into()));
    };
    let (database, argv) = split_database(request);
    let shard = call.handle.shard(first)?;
    let reply = confirmed_read(slice::from_ref(&*shard), || {
        // Every write waits for a leaseholder, which costs more than the log entries that a lease would save (rule F7).
        let asks = false;
        let Some(_permit) = call.handle.mode.permit_asking(&shard, asks, || Some(keys)) else {
            return Ok(None);
        };
        Ok(pops_nothing(&shard.keyspace, database, argv, keys).then_some(Reply::Null))
    })?;
    boolean(call.env, reply.is_some())
}

/// Adds the functions to the object of the handle.
pub fn add_all(env: napi_env, object: napi_value, handle: &Rc<Handle>) -> Result<(), Failure> {
    add_function(env, object, c"addWaiter", add_waiter, handle)?;
    add_function(env, object, c"findsNothing", finds_nothing, handle)
}
