//! Handles: functions bound to the keyspaces of a store.

use super::deferred::Target;
use super::partial::KeyFilter;
use crate::binding::runtime::env::{check, make, throw};
use crate::binding::runtime::failure::{CLOSED, FAULTED, Failure, Outcome};
use crate::binding::runtime::guard::{Unwound, caught, release};
use crate::binding::runtime::{argument, js};
use crate::command::route::shard_of;
use crate::keyspace::registry::{self, Registered};
use crate::keyspace::{Keyspace, ReadProof};
use crate::nonblocking::{self, Scope};
use napi_sys::{self as sys, napi_callback_info, napi_env, napi_value};
use std::cell::{Ref, RefCell};
use std::ffi::{CStr, c_void};
use std::ptr::{self, NonNull};
use std::rc::Rc;
use std::sync::Arc;

/// Finds an open keyspace by its id.
pub fn registered(env: napi_env, id: napi_value) -> Result<Arc<Registered>, Failure> {
    let id = argument::integer(env, id, "id")?;
    u32::try_from(id).ok().and_then(registry::get).ok_or(CLOSED)
}

/// The operations that a handle allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Reads and writes, for a keyspace without a log.
    Plain,
    /// Reads on a state machine that has caught up.
    Local,
    /// Reads on a leader with a valid lease.
    Leased,
    /// As [`Mode::Leased`], and reads that a read lease or a commit page allows.
    Linearizable,
    /// As [`Mode::Local`], for callers that have waited for a read barrier.
    AfterBarrier,
}

/// The permission to read a shard. Dropping it counts a linearizable read, unless the read gives up and will run again.
pub struct Permit<'s>(&'s Registered, Option<ReadProof>);

impl Drop for Permit<'_> {
    #[inline]
    fn drop(&mut self) {
        if let Some(proof) = self.1.filter(|_| !std::thread::panicking()) {
            self.0.machine.count_read(proof);
        }
    }
}

impl Permit<'_> {
    /// Gives up if a read after a barrier would overtake deferred reads. A Redis client sends a read through a barrier
    /// whenever it has earlier ones pending, and its later reply must not show an older state (rule G10).
    #[inline]
    pub fn check_order(&self) {
        if self.1 == Some(ReadProof::Barrier) && self.0.machine.has_deferred_reads() {
            nonblocking::defer();
        }
    }
}

impl Mode {
    /// Returns `None` unless a read of the shard may run now. `keys` returns the keys of the read, or `None` if they
    /// are not all known. It is only called under a read lease or with a commit page.
    #[inline]
    pub fn permit<'a, K: AsRef<[&'a [u8]]>>(
        self,
        shard: &Registered,
        keys: impl FnOnce() -> Option<K>,
    ) -> Option<Permit<'_>> {
        self.permit_asking(shard, true, keys)
    }

    /// Like [`Mode::permit`], but without `asks`, the read neither requests a read lease nor yields to an intent.
    #[inline]
    pub fn permit_asking<'a, K: AsRef<[&'a [u8]]>>(
        self,
        shard: &Registered,
        asks: bool,
        keys: impl FnOnce() -> Option<K>,
    ) -> Option<Permit<'_>> {
        let Registered {
            machine, keyspace, ..
        } = shard;
        let proof = match self {
            Mode::Plain => None,
            _ if !machine.is_ready() => return None,
            Mode::Local => None,
            Mode::AfterBarrier => Some(ReadProof::Barrier),
            Mode::Leased if machine.lease_valid(machine.now_ns()) => Some(ReadProof::LeaderLease),
            Mode::Leased => return None,
            Mode::Linearizable => Some(machine.read_proof(keyspace, asks, keys)?),
        };
        Some(Permit(shard, proof))
    }
}

/// The keyspaces of a store, with the mode in which the functions of this handle access them. Only the thread
/// that created the handle uses it.
///
/// Each function has a reference to its handle as data pointer, so calls need no lookup.
pub struct Handle {
    /// Empty after `release`.
    shards: RefCell<Vec<Arc<Registered>>>,
    /// The operations that the functions allow.
    pub mode: Mode,
    /// Whether strings in replies are Buffers.
    pub as_buffer: bool,
    /// The keys that the functions may read: all, unless `partial.rs` restricts them.
    pub key_filter: KeyFilter,
    /// Set for an asynchronous handle. All its functions run in a [`nonblocking`] scope, and return `undefined` if they
    /// give up.
    pub deferred: Option<Target>,
}

impl Handle {
    /// A handle on these shards.
    pub fn new(shards: Vec<Arc<Registered>>, mode: Mode, as_buffer: bool, key_filter: KeyFilter) -> Handle {
        Handle {
            shards: RefCell::new(shards),
            mode,
            as_buffer,
            key_filter,
            deferred: None,
        }
    }

    /// Releases the keyspaces.
    pub fn release(&self) {
        self.shards.take();
    }

    /// All shards.
    pub fn shards(&self) -> Result<Ref<'_, Vec<Arc<Registered>>>, Failure> {
        let shards = self.shards.borrow();
        if shards.is_empty() {
            Err(CLOSED)
        } else {
            Ok(shards)
        }
    }

    /// The shard of a key.
    #[inline]
    pub fn shard(&self, key: &[u8]) -> Result<Ref<'_, Arc<Registered>>, Failure> {
        let shards = self.shards()?;
        let shard = Ref::map(shards, |shards| &shards[shard_of(key, shards.len())]);
        if shard.keyspace.is_faulted() {
            Err(FAULTED)
        } else {
            Ok(shard)
        }
    }

    /// Whether the keyspace has no log.
    pub fn may_write(&self) -> bool {
        self.mode == Mode::Plain
    }

    /// Returns an error for writes on a state machine. Only its log changes it.
    #[inline]
    pub fn check_write(&self) -> Result<(), Failure> {
        match self.mode {
            Mode::Plain => Ok(()),
            _ => Err(Failure::Type(
                "the handle of a replicated keyspace is read-only".into(),
            )),
        }
    }

    fn is_faulted(&self) -> bool {
        self.shards
            .borrow()
            .iter()
            .any(|shard| shard.keyspace.is_faulted())
    }

    fn set_faulted(&self) {
        for shard in self.shards.borrow().iter() {
            shard.keyspace.set_faulted();
        }
    }
}

/// A running call with up to `N` arguments. Missing ones are `undefined`.
pub struct Call<'h, const N: usize> {
    /// The thread's environment.
    pub env: napi_env,
    /// The function's handle.
    pub handle: &'h Handle,
    /// The arguments.
    pub args: [napi_value; N],
    /// The number of arguments in the call, which may be greater than `N`.
    pub count: usize,
}

/// Runs the body of a native function. After a panic, the keyspaces of the handle are faulted, and the caller
/// gets an exception.
///
/// # Safety
/// `env` and `info` are those of the running callback, and its data pointer came from [`add_function`].
#[inline(always)]
unsafe fn run<const N: usize>(
    env: napi_env,
    info: napi_callback_info,
    body: impl FnOnce(&Call<'_, N>) -> Outcome,
) -> napi_value {
    let (mut args, mut count, mut data) = ([ptr::null_mut(); N], N, ptr::null_mut());
    // SAFETY: `args` has capacity for `N` arguments; by the contract above `data` points to a handle that the function owns.
    let handle = unsafe {
        sys::napi_get_cb_info(
            env,
            info,
            &mut count,
            args.as_mut_ptr(),
            ptr::null_mut(),
            &mut data,
        );
        &*data.cast::<Handle>()
    };
    let call = Call {
        env,
        handle,
        args,
        count,
    };
    // The closure returns a bare pointer, because copying an `Outcome` out of it measurably slows a `GET`.
    let result = caught(|| {
        let scope = handle.deferred.as_ref().map(|_| Scope::call().guard());
        body(&call).unwrap_or_else(|failure| {
            drop(scope);
            throw(env, failure)
        })
    });
    match result {
        Ok(value) => value,
        Err(Unwound::GaveUp) => js::undefined(env).unwrap_or_else(|failure| throw(env, failure)),
        // If data had been half changed, the keyspace would be faulted.
        Err(Unwound::OutOfMemory) if !handle.is_faulted() => throw(env, Unwound::OutOfMemory.into()),
        Err(_) => {
            handle.set_faulted();
            throw(env, FAULTED)
        }
    }
}

unsafe extern "C" fn drop_share(_: napi_env, data: *mut c_void, _: *mut c_void) {
    // SAFETY: the share that `add_function` leaked; Node calls this once, on the handle's thread.
    release(unsafe { Rc::from_raw(data.cast::<Handle>()) });
}

/// The callback of functions that [`add_function`] has added.
unsafe extern "C" fn entry<const N: usize, F>(env: napi_env, info: napi_callback_info) -> napi_value
where
    F: Fn(&Call<'_, N>) -> Outcome,
{
    // SAFETY: `add_function` was given an `F`, which has no size: any address that is not null holds one.
    let body = unsafe { NonNull::<F>::dangling().as_ref() };
    // SAFETY: the data pointer came from `add_function`.
    unsafe { run(env, info, body) }
}

/// Adds a function to an object, with a reference to the handle as its data. `_body` must be a function name,
/// not a closure with variables.
pub fn add_function<const N: usize, F>(
    env: napi_env,
    object: napi_value,
    name: &CStr,
    _body: F,
    handle: &Rc<Handle>,
) -> Result<(), Failure>
where
    F: Fn(&Call<'_, N>) -> Outcome,
{
    const { assert!(size_of::<F>() == 0, "a callback has no state") };
    let callback = Some(entry::<N, F> as unsafe extern "C" fn(_, _) -> _);
    let data = Rc::into_raw(handle.clone()).cast_mut().cast();
    // SAFETY: the data lives until the finalizer has run, which is after the function has gone.
    unsafe {
        let function = make(|out| sys::napi_create_function(env, name.as_ptr(), -1, callback, data, out))?;
        let (hint, reference) = (ptr::null_mut(), ptr::null_mut());
        check(sys::napi_add_finalizer(
            env,
            function,
            data,
            Some(drop_share),
            hint,
            reference,
        ))?;
        js::set(env, object, name, function)
    }
}

/// The keyspaces of shards, as commands over several of them take them.
pub fn keyspaces(shards: &[Arc<Registered>]) -> Vec<&Keyspace> {
    shards.iter().map(|shard| &shard.keyspace).collect()
}
