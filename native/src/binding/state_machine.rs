//! State machines: keyspaces that a replicated log changes. A state machine executes long entries on its own thread, so
//! that the worker thread can continue with heartbeats and votes (rule G4).

use super::calls::blocked_clients::socket_by_id;
use super::collection_limits::{CollectionLimits, with_limits};
use super::log::Loan;
use super::memory_limit::{MemoryLimitOptions, limited};
use super::partial;
use super::runtime::env::{is_main_thread, thread_state};
use super::runtime::guard::{Refused, caught, guarded, keys_locked, panicked};
use crate::clock::{boottime_ns, thread_cpu_ns};
use crate::keyspace::changes::history::{TermStart, Terms};
use crate::keyspace::registry::{self, Registered};
use crate::keyspace::{KeyHasher, Keyspace};
use crate::log::Mailbox;
use crate::nonblocking;
use crate::state_machine::{
    ApplyError, Background, Clocks, EntryPayload, Outcomes, SessionId, StateMachine, Work,
};
use crate::sync::{Mutex, RwLock};
use crate::version::{NEWEST, OLDEST};
use napi::Env;
use napi::bindgen_prelude::{Buffer, BufferSlice, Either, Null, Uint8ArraySlice};
use napi_derive::napi;
use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, LazyLock, OnceLock, Weak};
use std::time::Duration;

pub(super) const CLOSED: &str = "CLOSED";
const CORRUPT: &str = "CORRUPT";
pub(super) const FAULTED: &str = "FAULTED";
pub(super) const IO: &str = "IO";
pub(super) const VERSION: &str = "VERSION";
pub(super) const NS_PER_MS: f64 = 1_000_000.0;
/// After this time, the worker passes the rest of an entry to the apply thread, even if all requests are short.
pub(super) const INLINE_NS_MAX: u64 = 2_000_000;
/// Outcomes up to this size are copied. A Buffer that keeps the memory of Rust needs a finalizer, which costs more.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// A state machine, and the thread that executes its long entries.
pub(super) struct Shard {
    machine: Mutex<StateMachine>,
    background: Executor,
    /// See [`Shard::reader`].
    reader: OnceLock<Executor>,
    cross_shard_reader: OnceLock<Executor>,
    /// The commit index at the last [`Shard::fence`]. The reads behind that fence were called after the writes up to here.
    fenced_index: AtomicU64,
    /// Has its own lock, because the worker reads it while the apply thread holds `machine`.
    work: Mutex<Work>,
    pub partial: partial::Extension,
    /// The queues of the callers. A store uses that of its first shard for all shards.
    pub mailbox: Arc<Mailbox>,
    /// Likewise: the logs, for the disk thread.
    pub loan: Mutex<Weak<Loan>>,
}

/// A thread that returns outcomes.
pub(super) type Executor = Background<Result<Outcomes, Refused>>;

static MACHINES: LazyLock<RwLock<HashMap<u32, Arc<Shard>>>> = LazyLock::new(Default::default);

pub(super) fn shard(id: u32) -> Result<Arc<Shard>, Refused> {
    let found = MACHINES.read().get(&id).cloned();
    found.ok_or_else(|| Refused::new(CLOSED, "the shard was closed".to_string()))
}

/// Finds the keyspace without the lock of the state machine. So the lease can end while an entry is applied.
pub(super) fn registered(id: u32) -> Result<Arc<Registered>, Refused> {
    registry::get(id).ok_or_else(|| Refused::new(CLOSED, "the shard was closed".to_string()))
}

/// Runs `work` on a state machine. A panic leaves a state that no other peer has: the keyspace refuses every call afterwards.
pub(super) fn with_machine<T>(id: u32, work: impl FnOnce(&mut StateMachine) -> T) -> Result<T, Refused> {
    shard(id)?.run(work)
}

impl Shard {
    /// Returns the apply thread, or with `is_read` the [`Shard::reader`].
    fn executor(&self, is_read: Option<bool>) -> &Executor {
        let reader = self.reader.get().filter(|_| is_read == Some(true));
        reader.unwrap_or(&self.background)
    }

    /// The thread for deferred reads, and for the slow reads of non-hosts. It starts on first use.
    pub fn reader(&self) -> Result<&Executor, Refused> {
        started(&self.reader)
    }

    /// The thread for deferred reads of several shards. On [`Shard::reader`], such a read would stall this shard while it
    /// waits for another.
    pub fn cross_shard_reader(&self) -> Result<&Executor, Refused> {
        started(&self.cross_shard_reader)
    }

    /// Returns a channel that closes when the deferred reads queued so far have finished, unless the entry at `index`
    /// need not wait for them (rule G10).
    fn fence(&self, machine: &StateMachine, index: u64) -> Option<Receiver<()>> {
        if !machine.registered().machine.has_deferred_reads() || index <= self.fenced_index.load(Relaxed) {
            return None;
        }
        let (sender, receiver) = channel();
        self.reader.get()?.run(move || drop(sender));
        Some(receiver)
    }

    /// Applies an entry, and returns the outcomes of the session `own`. Returns `None` if the apply thread needs longer
    /// than `wait` for its part of the entry.
    pub fn apply(
        self: Arc<Self>,
        index: u64,
        commit: u64,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
        wait: Duration,
    ) -> Result<Option<Outcomes>, Refused> {
        let mut outcomes = Outcomes::default();
        self.partial.before_entry(&self)?;
        let Some(payload) = payload else {
            let skipped = self.run(|machine| machine.skip(index))?;
            return skipped.map(|()| Some(outcomes)).map_err(|error| refused(&error));
        };
        let parsed = EntryPayload::parse(payload).map_err(|error| refused(&error))?;
        let mut fence = None;
        let start_ns = boottime_ns();
        let stopped = self.run(|machine| {
            if parsed.batches.iter().any(|batch| batch.session == own) {
                fence = self.fence(machine, index);
            }
            let until_ns = if fence.is_some() {
                0
            } else {
                start_ns + INLINE_NS_MAX
            };
            machine.apply_inline(index, &parsed, own, &mut outcomes, until_ns)
        })?;
        // Reading the CPU time would cost each entry two system calls. The limit excludes a paused process instead.
        let inline_ns = boottime_ns().saturating_sub(start_ns).min(2 * INLINE_NS_MAX);
        self.work.lock().add(index, inline_ns);
        let Some(position) = stopped.map_err(|error| refused(&error))? else {
            return Ok(Some(outcomes));
        };
        if fence.is_some() {
            self.fenced_index.store(commit, Relaxed);
        }
        let (owner, payload) = (self.clone(), payload.clone());
        self.background.start(move || {
            if let Some(fence) = fence {
                let _closed = fence.recv();
            }
            let parsed = EntryPayload::parse(&payload).map_err(|error| refused(&error))?;
            // Waiting for a snapshot's encoders must not count, or each snapshot would make the next one due.
            let start_ns = thread_cpu_ns();
            owner.run(|machine| machine.finish(&parsed, position, own, &mut outcomes))?;
            owner
                .work
                .lock()
                .add(index, thread_cpu_ns().saturating_sub(start_ns));
            Ok(outcomes)
        });
        self.background.wait(wait);
        self.collect()
    }

    /// Returns the outcomes of the entry on the apply thread, if it has finished.
    pub fn collect(&self) -> Result<Option<Outcomes>, Refused> {
        self.background.take().transpose()
    }

    /// Runs `work` on the apply thread, after the entry that it is executing.
    pub fn after_entry(&self, work: impl FnOnce() + Send + 'static) {
        self.background.run(work);
    }

    /// See [`with_machine`].
    pub fn run<T>(&self, work: impl FnOnce(&mut StateMachine) -> T) -> Result<T, Refused> {
        let mut machine = self.machine.lock();
        if machine.registered().keyspace.is_faulted() {
            return Err(panicked());
        }
        caught(|| work(&mut machine)).map_err(|_| {
            machine.registered().keyspace.set_faulted();
            panicked()
        })
    }
}

fn started(slot: &OnceLock<Executor>) -> Result<&Executor, Refused> {
    if let Some(reader) = slot.get() {
        return Ok(reader);
    }
    let reader = Executor::new("holdfast-read").map_err(|error| Refused::new(IO, error.to_string()))?;
    Ok(slot.get_or_init(|| reader))
}

fn refused(error: &ApplyError) -> Refused {
    match error {
        ApplyError::Unsupported { version, unknown } => Refused::new(
            VERSION,
            format!(
                "a log entry of cluster version {version} has an unknown {unknown}. This release supports the cluster \
                 versions {OLDEST} to {NEWEST}; start the peer with the release of the other peers"
            ),
        ),
        _ => Refused::new(FAULTED, format!("an entry cannot be applied: {error:?}")),
    }
}

/// Creates a state machine with an empty keyspace and returns the id of the keyspace. With `sibling`, it shares the
/// memory limit of that state machine. `collections` replaces the default limits of collection encodings. The state
/// machine of a worker thread is closed when the thread ends. Only its log changes the keyspace, so `attach` accepts the
/// id with all modes but `plain`.
#[napi(catch_unwind)]
pub fn machine_create(
    env: Env,
    limit: Option<MemoryLimitOptions>,
    sibling: Option<u32>,
    collections: Option<CollectionLimits>,
) -> Result<u32, Refused> {
    let mut keyspace = with_limits(Keyspace::with_log_clock(0), collections)?;
    if let Some(sibling) = sibling.and_then(registry::get) {
        keyspace.share_broker(&sibling.keyspace);
    }
    let shared = sibling
        .and_then(registry::get)
        .map(|registered| registered.keyspace.share_budget());
    let keyspace = match shared {
        Some(budget) => keyspace.with_budget(budget),
        None => limited(keyspace, limit)?,
    };
    let (id, registered) = registry::register(keyspace);
    let shard = Shard {
        machine: Mutex::new(StateMachine::new(registered)),
        background: Background::new("holdfast-apply").map_err(|error| Refused::new(IO, error.to_string()))?,
        reader: OnceLock::new(),
        cross_shard_reader: OnceLock::new(),
        fenced_index: AtomicU64::new(0),
        work: Mutex::default(),
        partial: partial::Extension::default(),
        mailbox: Arc::default(),
        loan: Mutex::default(),
    };
    MACHINES.write().insert(id, Arc::new(shard));
    close_with_thread(&env, id);
    Ok(id)
}

/// Sets the secret for the hashes of keys, which is the same on all peers. Must be called before anything is
/// applied or loaded.
#[napi(catch_unwind)]
pub fn machine_hash_by(id: u32, secret: String) -> Result<(), Refused> {
    let hasher = KeyHasher::shared(secret.as_bytes());
    with_machine(id, |machine| machine.registered().keyspace.set_hasher(hasher))
}

/// Sets the number of the shard, so that scripts refuse the keys of other shards. Only the first call has an effect.
#[napi(catch_unwind)]
pub fn machine_set_shard(id: u32, shard: u32, shards: u32) -> Result<(), Refused> {
    with_machine(id, |machine| {
        let scripts = machine.registered().keyspace.scripts();
        scripts.shard.get_or_init(|| (shard as usize, shards as usize));
    })
}

/// Creates a keyspace and returns its id. `collections` replaces the default limits of collection encodings.
/// The keyspace of a worker thread is closed when the thread ends.
#[napi(catch_unwind)]
pub fn keyspace_create(
    env: Env,
    limit: Option<MemoryLimitOptions>,
    collections: Option<CollectionLimits>,
) -> Result<u32, Refused> {
    guarded(|| {
        let keyspace = with_limits(Keyspace::new(), collections)?;
        let (id, _) = registry::register(limited(keyspace, limit)?);
        close_with_thread(&env, id);
        Ok(id)
    })
}

/// Makes random commands and the order of keys repeatable, for tests of applications. The order depends on the hash
/// function, which only an empty keyspace can change. So the first call must precede the first write.
#[napi(catch_unwind)]
pub fn keyspace_seed(id: u32, seed: u32) {
    if let Some(shard) = registry::get(id) {
        let hasher = KeyHasher::shared(b"repeatable");
        if shard.keyspace.hasher() != hasher {
            shard.keyspace.set_hasher(hasher);
        }
        shard.keyspace.set_seed(seed.into());
    }
}

/// The keyspaces that a worker has created. A terminated worker runs no more JavaScript that could close them.
#[derive(Default)]
struct CreatedKeyspaces(RefCell<Vec<u32>>);

impl Drop for CreatedKeyspaces {
    fn drop(&mut self) {
        self.0.get_mut().iter().for_each(|&id| machine_close(id));
    }
}

/// Closes a keyspace when the calling thread ends. The main thread ends with the process, which needs no cleaning up.
fn close_with_thread(env: &Env, id: u32) {
    if !is_main_thread(env.raw())
        && let Ok(created) = thread_state::<CreatedKeyspaces>(env.raw())
    {
        created.0.borrow_mut().push(id);
    }
}

/// Closes a state machine, or a keyspace without one. The memory is freed with the last handle.
#[napi(catch_unwind)]
pub fn machine_close(id: u32) {
    MACHINES.write().remove(&id);
    registry::close(id);
}

/// Applies the entry at `index`, without requests if `payload` is null. Returns the outcomes of the session `own`, null for none.
/// Returns false if the apply thread needs longer than `wait_ms` for its part of the entry. Then the next call is
/// [`machine_collect`], after [`machine_wake_at_end`] or [`machine_is_executing`] has reported the end.
#[napi(catch_unwind, ts_return_type = "Buffer | null | false")]
pub fn machine_apply<'env>(
    env: &'env Env,
    id: u32,
    index: f64,
    payload: Either<Uint8ArraySlice<'env>, Null>,
    own: f64,
    wait_ms: u32,
) -> Result<Either<Option<BufferSlice<'env>>, bool>, Refused> {
    let payload = match &payload {
        Either::A(bytes) => Some(Arc::from(&**bytes)),
        Either::B(Null) => None,
    };
    let wait = Duration::from_millis(wait_ms.into());
    match shard(id)?.apply(index as u64, index as u64, payload.as_ref(), own as u64, wait)? {
        Some(outcomes) => encoded(env, outcomes.into_bytes()).map(Either::A),
        None => Ok(Either::B(false)),
    }
}

/// Wakes this thread through `socket` when the apply thread has finished the entry. Returns the id of the waiter.
/// Only `partial/state_machine.rs` needs `is_read`, in this function and the next two.
#[napi(catch_unwind)]
pub fn machine_wake_at_end(env: Env, id: u32, socket: i64, is_read: Option<bool>) -> Result<f64, Refused> {
    let socket = socket_by_id(env.raw(), socket)
        .map_err(|_| Refused::new(IO, "the wake-up socket of this thread is closed".to_string()))?;
    let (waiter, wake) = socket.new_waiter();
    shard(id)?.executor(is_read).on_result(wake);
    Ok(waiter as f64)
}

/// Whether the entry is still being executed.
#[napi(catch_unwind)]
pub fn machine_is_executing(id: u32, is_read: Option<bool>) -> bool {
    shard(id).is_ok_and(|shard| !shard.executor(is_read).wait(Duration::ZERO))
}

/// Returns the outcomes of an entry that took longer, null for none.
#[napi(catch_unwind)]
pub fn machine_collect(
    env: &Env,
    id: u32,
    is_read: Option<bool>,
) -> Result<Option<BufferSlice<'_>>, Refused> {
    let applied = shard(id)?.executor(is_read).take();
    let outcomes =
        applied.ok_or_else(|| Refused::new(FAULTED, "no entry has been executed".to_string()))??;
    encoded(env, outcomes.into_bytes())
}

pub(super) fn encoded(env: &Env, bytes: Vec<u8>) -> Result<Option<BufferSlice<'_>>, Refused> {
    let buffer = match bytes.len() {
        0 => return Ok(None),
        1..=COPIED_BYTES_MAX => BufferSlice::copy_from(env, bytes),
        _ => BufferSlice::from_data(env, bytes),
    };
    buffer
        .map(Some)
        .map_err(|error| Refused::new(FAULTED, format!("the replies of an entry need a Buffer: {error}")))
}

/// The clocks of the leader that made a log entry (rule D3), in Unix milliseconds.
#[napi(object, js_name = "NativeGroupTime")]
pub struct GroupTime {
    /// The group clock. Keys expire by it. See [`Clocks::group_ms`].
    pub group_ms: f64,
    /// The leader's wall clock. Absolute times refer to it. See [`Clocks::wall_ms`].
    pub wall_ms: f64,
    /// What the last accepted wall clock would show. It does not count outages since then. 0: none was accepted yet.
    pub trusted_ms: f64,
    /// The sum of all times that were added to the group clock after outages. See [`Clocks::added_ms`].
    pub added_ms: f64,
    /// Whether the length of the last outage is still unknown, because no wall clock was accepted since.
    pub outage_pending: bool,
}

impl From<Clocks> for GroupTime {
    fn from(clocks: Clocks) -> GroupTime {
        GroupTime {
            group_ms: clocks.group_ms as f64,
            wall_ms: clocks.wall_ms as f64,
            trusted_ms: clocks.trusted_ms as f64,
            added_ms: clocks.added_ms as f64,
            outage_pending: clocks.outage_pending,
        }
    }
}

impl From<GroupTime> for Clocks {
    fn from(time: GroupTime) -> Clocks {
        Clocks {
            group_ms: time.group_ms as i64,
            wall_ms: time.wall_ms as i64,
            trusted_ms: time.trusted_ms as i64,
            added_ms: time.added_ms as i64,
            outage_pending: time.outage_pending,
        }
    }
}

/// The content of a shard's snapshot besides the keys.
#[napi(object, js_name = "NativeMachineState")]
pub struct MachineState {
    /// The highest cluster version of an applied entry. It determines the layout of `sessions`.
    pub version: u32,
    /// The clocks of the newest applied entry.
    pub time: GroupTime,
    /// The sessions.
    pub sessions: Buffer,
    /// The first entry of each of the newest 1,024 terms, in ascending order (rule P5), with the CRC-32 of its data
    /// (rule B4). See [`Terms`].
    pub terms: Vec<FirstEntry>,
}

/// See [`TermStart`].
#[napi(object)]
pub struct FirstEntry {
    /// The index of the first entry of the term.
    pub index: f64,
    /// The term.
    pub term: f64,
    /// See [`TermStart::crc`].
    #[napi(ts_type = "number | undefined")]
    pub crc: Option<u32>,
}

/// Returns the bytes of long requests of which parts are missing.
#[napi(catch_unwind)]
pub fn machine_received_bytes(id: u32) -> Result<f64, Refused> {
    with_machine(id, |machine| machine.received_bytes() as f64)
}

/// Returns how long the applied entries after `index` took to execute. Does not wait for a running entry.
#[napi(catch_unwind)]
pub fn machine_work_ms_after(id: u32, index: f64) -> Result<f64, Refused> {
    Ok(shard(id)?.work.lock().ns_after(index as u64) as f64 / NS_PER_MS)
}

/// Returns the first entries of the newest applied terms. Does not wait for an entry that another thread executes.
#[napi(catch_unwind)]
pub fn machine_terms(id: u32) -> Result<Vec<FirstEntry>, Refused> {
    let terms = registered(id)?.keyspace.listeners().history.terms();
    let first_entry = |start: &TermStart| FirstEntry {
        index: start.index as f64,
        term: start.term as f64,
        crc: (start.crc != 0).then_some(start.crc),
    };
    Ok(terms.starts().iter().map(first_entry).collect())
}

/// Returns the cluster version, the clocks, the sessions and the terms.
#[napi(catch_unwind)]
pub fn machine_save(id: u32) -> Result<MachineState, Refused> {
    let terms = machine_terms(id)?;
    // Collecting the watches locks the segments. Giving up there must not count as a panic of the state machine.
    let state = with_machine(id, |machine| {
        Some(MachineState {
            version: machine.version().into(),
            time: machine.clocks().into(),
            sessions: nonblocking::catch(|| machine.save_state())?.into(),
            terms,
        })
    })?;
    state.ok_or_else(keys_locked)
}

/// Continues from a snapshot. Its keys must have been loaded.
#[napi(catch_unwind)]
pub fn machine_restore(id: u32, index: f64, state: MachineState) -> Result<(), Refused> {
    let terms = Terms::new(state.terms.iter().map(|first| TermStart {
        index: first.index as u64,
        term: first.term as u64,
        crc: first.crc.unwrap_or(0),
    }));
    registered(id)?.keyspace.listeners().history.restore_terms(terms);
    let restored = with_machine(id, |machine| {
        machine.restore(
            index as u64,
            state.version as u16,
            state.time.into(),
            &state.sessions,
        )
    })?;
    restored.map_err(|error| {
        let text = format!(
            "the sessions of a snapshot, offset {}: expected {}",
            error.offset, error.expected
        );
        Refused::new(CORRUPT, text)
    })
}

/// Publishes the end of the lease, in milliseconds of the lease clock; 0 for none. All threads see it at once.
#[napi(catch_unwind)]
pub fn machine_set_lease(id: u32, until_ms: f64) -> Result<(), Refused> {
    registered(id)?
        .machine
        .set_lease_until((until_ms * NS_PER_MS) as u64);
    Ok(())
}

/// Allows or refuses reads of local memory.
#[napi(catch_unwind)]
pub fn machine_set_ready(id: u32, ready: bool) -> Result<(), Refused> {
    registered(id)?.machine.set_ready(ready);
    Ok(())
}

/// Returns the digest of the last applied comparison (rule D6), as 16 hexadecimal digits.
#[napi(catch_unwind)]
pub fn machine_compared_digest(id: u32) -> Result<String, Refused> {
    with_machine(id, |machine| format!("{:016x}", machine.compared_digest()))
}
