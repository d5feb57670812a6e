//! The calls that concern all shards of the worker: bytes in, a step, bytes out.

use super::super::disk::LogQueue;
use super::super::runtime::guard::{Refused, finalize};
use super::super::state_machine::shard;
use super::apply_thread::ApplyThread;
use super::machine::MachineRef;
use super::raft::ShardLog;
use super::state::{Shared, View};
use super::{copied, listen, mailbox_of};
use crate::clock::{boottime_ms, boottime_ns};
use crate::lazy_free::drop_lazily;
use crate::log::{self, AT_ONCE, EntryId, Limits, Mailbox, Options, OutcomeSource, Time};
use crate::number::reset_float_mode;
use crate::platform::Poller;
use crate::queue::Wake;
use napi::Env;
use napi::bindgen_prelude::{BufferSlice, Either, Float64Array};
use napi_derive::napi;
use std::sync::Arc;

/// After this time, a call starts no further entry, so that the worker can send its frames and heartbeats (rule G4).
const ADVANCE_NS_MAX: u64 = 1_000_000;

/// Returns a function that tells whether a call that begins now has used up its time.
pub(super) fn is_late_from_now() -> impl Fn() -> bool {
    let until_ns = boottime_ns() + ADVANCE_NS_MAX;
    move || boottime_ns() > until_ns
}

finalize!(Logs);

/// What does not change while a shard is open. `Limits` in `src/raft/types.ts` describes the limits.
#[napi(object, js_name = "NativeLogOptions")]
pub struct LogOptions {
    pub shard: u32,
    /// The state machine. Without one, entries may contain any bytes, and the driver finishes each of them.
    pub machine: Option<u32>,
    /// The id of this process.
    pub id: f64,
    /// The newest snapshot.
    pub base_index: f64,
    pub base_term: f64,
    pub append_bytes_max: f64,
    pub inflight_bytes_max: f64,
    pub inflight_messages_max: f64,
    pub uncommitted_bytes_max: f64,
    pub memory_bytes_max: f64,
    pub heartbeat_ms: f64,
    /// How long a request may wait for its outcome.
    pub timeout_ms: f64,
    /// P1: whether a power failure can remove acknowledged entries.
    pub is_unsynced: bool,
    /// R12: whether this process is a standby. Default: false.
    pub is_standby: Option<bool>,
    /// H3: whether this process begins as a non-host.
    pub is_non_host: bool,
    /// The cluster versions of this release.
    pub oldest_version: u32,
    pub newest_version: u32,
    /// A random integer, from which session ids and the seeds in entries follow.
    pub seed: f64,
}

impl From<LogOptions> for Options {
    fn from(options: LogOptions) -> Options {
        Options {
            shard: options.shard as u16,
            id: options.id as u64,
            base: EntryId {
                index: options.base_index as u64,
                term: options.base_term as u64,
            },
            limits: Limits {
                append_bytes: options.append_bytes_max as u64,
                inflight_bytes: options.inflight_bytes_max as u64,
                inflight_messages: options.inflight_messages_max as usize,
                uncommitted_bytes: options.uncommitted_bytes_max as u64,
                memory_bytes: options.memory_bytes_max as u64,
            },
            heartbeat_ms: options.heartbeat_ms,
            timeout_ms: options.timeout_ms,
            queue: None,
            is_unsynced: options.is_unsynced,
            is_standby: options.is_standby == Some(true),
            outcome_source: OutcomeSource::new(options.is_non_host),
            versions: options.oldest_version as u16..=options.newest_version as u16,
            seed: options.seed as u64,
        }
    }
}

/// The logs of all shards. After each `advance`, the driver takes all frames, executing shards and reports.
#[napi(custom_finalize)]
pub struct Logs {
    pub(super) shared: Shared,
    /// Watches the lanes, from the first one on.
    pub(super) poller: Option<Arc<Poller>>,
    mailbox: Arc<Mailbox>,
    /// Only stepped logs have it. It stands for the worker's wake-up socket.
    #[cfg(feature = "simulator")]
    pub(super) is_worker_woken: Option<Arc<std::sync::atomic::AtomicBool>>,
}

/// A terminated worker cannot call `close`, and the callers keep the mailbox with its socket.
impl Drop for Logs {
    fn drop(&mut self) {
        self.stop_listening();
    }
}

/// Creates the logs of the store that has `machine` as its first shard.
#[napi(catch_unwind)]
pub fn logs_open(machine: Option<u32>) -> Result<Logs, Refused> {
    // The caller is the shard worker, which applies the entries of these logs.
    reset_float_mode();
    let mailbox = mailbox_of(machine)?;
    let shared = Shared::new(log::Logs::new(mailbox.clone()));
    if let Some(first) = machine {
        *shard(first)?.loan.lock() = Arc::downgrade(shared.loan());
    }
    Ok(Logs {
        shared,
        poller: None,
        mailbox,
        #[cfg(feature = "simulator")]
        is_worker_woken: None,
    })
}

impl Logs {
    fn is_stepped(&self) -> bool {
        cfg_select! {
            feature = "simulator" => self.is_worker_woken.is_some(),
            _ => false,
        }
    }

    /// Reads the lease clock again, which the driver has read as `now`.
    pub(super) fn now_after(&self, now: f64) -> f64 {
        if self.is_stepped() { now } else { boottime_ms() }
    }

    fn stop_listening(&mut self) {
        self.set_poller(None);
        self.shared.loan().set_wake_worker(None);
        self.mailbox.requests.set_wake(None);
        self.mailbox.finished_writes.set_wake(None);
    }
}

#[napi]
impl Logs {
    /// Returns a descriptor that becomes readable when the worker has to advance the logs. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn listen(&self) -> Result<i32, Refused> {
        let loan = self.shared.loan();
        let wake = || {
            let loan = loan.clone();
            Some(Box::new(move || loan.wake()) as Wake)
        };
        self.mailbox.requests.set_wake(wake());
        self.mailbox.finished_writes.set_wake(wake());
        listen(|wake| loan.set_wake_worker(Some(wake())))
    }

    /// Adds a shard with an empty log. `fields` receives each `Field` after each call. `queue` receives its entries,
    /// terms and votes. Without a queue, they count as durable immediately. See [`log::Logs::open`].
    #[napi(catch_unwind)]
    pub fn open(
        &self,
        options: LogOptions,
        fields: Float64Array,
        queue: Option<&LogQueue>,
    ) -> Result<ShardLog, Refused> {
        let machine = MachineRef {
            machine: options.machine,
            apply_thread: options.machine.map(|id| ApplyThread {
                machine: id,
                #[cfg(feature = "simulator")]
                stepped: self.is_stepped().then(Arc::default),
            }),
            loan: Arc::downgrade(self.shared.loan()),
            #[cfg(feature = "simulator")]
            next_room: None,
        };
        let (shard, followers) = (options.shard as u16, None);
        self.shared.with(|state| {
            let queue = queue.map(|queue| queue.queue.clone());
            state.logs.open(
                Options {
                    queue,
                    ..options.into()
                },
                machine,
            );
            state.views.insert(shard, View { fields, followers });
            Ok(ShardLog::new(self.shared.clone(), shard))
        })
    }

    /// W4: closes a shard between two entries, and keeps the session of this process for `continue_suspended`.
    #[napi(catch_unwind)]
    pub fn suspend(&self, shard: u32) -> Result<(), Refused> {
        self.shared.with(|state| Ok(state.logs.suspend(shard as u16)?))
    }

    /// Called when a suspended shard is open again and has its stored entries. Its log continues with the session and
    /// the applied index of the suspended one. Throws `FAULTED` if it has neither the last applied entry nor a newer
    /// snapshot (rule W5). See [`log::Logs::continue_suspended`].
    #[napi(catch_unwind)]
    pub fn continue_suspended(&self, shard: u32, now: f64) -> Result<(), Refused> {
        self.shared.with(|state| {
            let previous = state.logs.continue_suspended(shard as u16, now)?;
            let bytes = previous.memory_bytes() as usize;
            drop_lazily(previous, bytes);
            Ok(())
        })
    }

    /// Handles the frames of `peer` from `start` on. Returns the position of the first one that is incomplete,
    /// malformed, of another kind, or that needs a decision of the driver.
    #[napi(catch_unwind)]
    pub fn receive(&self, now: f64, peer: f64, bytes: &[u8], start: u32, end: u32) -> Result<u32, Refused> {
        self.shared.with(|state| {
            let bytes = &bytes[start as usize..end as usize];
            Ok(start + state.logs.receive(now, peer as u64, bytes)? as u32)
        })
    }

    /// Moves the requests of the callers into the sessions, as `advance` does first unless it `leaves_requests`.
    #[napi(catch_unwind)]
    pub fn take_requests(&self, now: f64) -> Result<(), Refused> {
        self.shared.with(|state| {
            state.logs.take_requests(now);
            Ok(())
        })
    }

    /// Proposes, sends, commits and applies. Returns the time of the next call, which is minus infinity if work is left.
    /// Real time must not influence a simulation, so a stepped log is never late.
    #[napi(catch_unwind)]
    pub fn advance(
        &self,
        now: f64,
        wall_ms: f64,
        is_wall_accepted: bool,
        leaves_requests: Option<bool>,
    ) -> Result<f64, Refused> {
        let is_late = is_late_from_now();
        let time = Time {
            now,
            wall_ms,
            is_wall_accepted,
        };
        self.shared.with(|state| {
            if leaves_requests != Some(true) {
                state.logs.take_requests(now);
            }
            let has_input = state.logs.read_lanes(|| self.now_after(now))?;
            let step_at = state.logs.advance(time, || !self.is_stepped() && is_late())?;
            Ok(if has_input { AT_ONCE } else { step_at })
        })
    }

    /// Returns the peer of the next `take_frames`, or 0.
    #[napi(catch_unwind)]
    pub fn next_receiver(&self) -> Result<f64, Refused> {
        self.shared
            .with(|state| Ok(state.logs.outbox.next_receiver().unwrap_or(0) as f64))
    }

    /// Copies all frames for that peer to `into`, and returns their size. Returns a new Buffer if they do not fit.
    #[napi(catch_unwind)]
    pub fn take_frames<'env>(
        &self,
        env: &'env Env,
        mut into: BufferSlice<'_>,
    ) -> Result<Either<u32, BufferSlice<'env>>, Refused> {
        let frames = self
            .shared
            .with(|state| Ok(state.logs.outbox.take().unwrap_or_default()))?;
        let Some(start) = into.get_mut(..frames.len()) else {
            return copied(env, &frames).map(Either::B);
        };
        start.copy_from_slice(&frames);
        Ok(Either::A(frames.len() as u32))
    }

    /// Returns the next shard that needs the driver's attention, or -1.
    #[napi(catch_unwind)]
    pub fn next_report(&self) -> Result<i32, Refused> {
        self.shared
            .with(|state| Ok(state.logs.reports.pop_front().map_or(-1, i32::from)))
    }

    /// Returns the next shard that has left an entry to another thread, or -1.
    #[napi(catch_unwind)]
    pub fn next_executing(&self) -> Result<i32, Refused> {
        self.shared
            .with(|state| Ok(state.logs.executing.pop_front().map_or(-1, i32::from)))
    }

    /// Sets the peers whose connections take no entries or requests.
    #[napi(catch_unwind)]
    pub fn set_congested(&self, peers: Vec<f64>) -> Result<(), Refused> {
        self.shared.with(|state| {
            state.logs.outbox.congested = peers.into_iter().map(|id| id as u64).collect();
            Ok(())
        })
    }

    /// Frees all logs, and closes the socket of [`Logs::listen`]. Further calls throw `CLOSED`.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.stop_listening();
        self.shared.close();
    }
}
