//! Snapshots that are saved while writes continue. The thread that takes a snapshot owns its object. Other
//! threads write the file.

use crate::binding::files::job::{self, Control, Failure, Job, RdbSaved};
use crate::binding::files::pipe::RdbPipe;
use crate::binding::files::rdb::{ERR, Refused, closed, field, intact_keyspace, keyspace_of};
use crate::binding::runtime::guard::{finalize, panicked};
use crate::keyspace::registry::Registered;
use crate::number::reset_float_mode;
use crate::platform;
use crate::rdb::WriteOptions;
use crate::rdb::write::{
    Snapshot, SnapshotError, Step, ThreadKind, VERSIONS, save, save_in_place, write_pieces,
};
use crate::sync::Mutex;
use napi::bindgen_prelude::{Either, Either4, Uint8Array};
use napi_derive::napi;
use std::collections::HashMap;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::Duration;

finalize!(RdbSnapshot);

type Shared = Arc<Snapshot<Arc<Registered>>>;

/// Maximum time that a helper thread waits for work.
const HELPER_WAIT: Duration = Duration::from_millis(2);

/// Encoding pauses while a pipe contains this number of bytes.
const PIPE_BYTES_MAX: usize = 2 << 20;
/// It continues nevertheless while more than this part of the pre-image queue is in use.
const QUEUE_FILL_MAX: f64 = 0.5;

static NEXT_ID: AtomicU32 = AtomicU32::new(1);
static SNAPSHOTS: LazyLock<Mutex<HashMap<u32, Shared>>> = LazyLock::new(Default::default);

fn find(id: u32) -> Option<Shared> {
    SNAPSHOTS.lock().get(&id).cloned()
}

/// Options of a snapshot.
#[napi(object, js_name = "NativeSnapshotOptions")]
pub struct RdbSnapshotOptions {
    /// Auxiliary fields of the file.
    pub aux: Option<Vec<(String, Either<String, Uint8Array>)>>,
    /// Keep the encoding of every value, for snapshots that only holdfast reads. Needs version 12.
    pub exact: Option<bool>,
    /// RDB version, 9 to 12. Default: 10.
    pub version: Option<u32>,
    /// Whether strings are compressed. Default: true.
    pub compress: Option<bool>,
}

/// The control of a save.
struct Save(u32);

impl Control for Save {
    /// The encoded part of the snapshot, and 1.
    fn progress(&self) -> [f64; 2] {
        [find(self.0).map_or(0.0, |snapshot| snapshot.progress()), 1.0]
    }

    fn cancel(&self) {
        release(self.0);
    }
}

/// A snapshot. It ends with `drop`, with garbage collection, or with the thread that took it.
#[napi(custom_finalize)]
pub struct RdbSnapshot {
    id: u32,
}

impl RdbSnapshot {
    fn snapshot(&self) -> Result<Shared, Refused> {
        find(self.id).ok_or_else(|| closed("the snapshot was cancelled"))
    }

    /// Starts a job that runs `write`, and its helpers. `write` returns the size, or `None` if it was cancelled.
    fn start(
        &self,
        helpers: u32,
        write: impl FnOnce(&Shared) -> io::Result<Option<u64>> + Send + 'static,
    ) -> Result<Job, Refused> {
        let id = self.id;
        let snapshot = self.snapshot()?;
        let work = move || {
            let saved = write(&snapshot);
            let keys = snapshot.keys() as f64;
            if snapshot.is_given_up() {
                sweep(snapshot);
            }
            match saved {
                Ok(Some(bytes)) => Ok(Either4::A(RdbSaved {
                    bytes: bytes as f64,
                    keys,
                })),
                Ok(None) if find(id).is_none() => Err(Failure::Cancelled),
                // A helper has panicked.
                Ok(None) => Err(panicked().into()),
                Err(error) => Err(Failure::of("write", &error)),
            }
        };
        let job = job::start("holdfast-write", Arc::new(Save(id)), work)?;
        help(id, helpers);
        Ok(job)
    }
}

#[napi]
impl RdbSnapshot {
    /// Starts a job that saves the snapshot as a file, and `helpers` threads that encode values. Helpers run at low
    /// priority, so that they do not delay the event loop. If the system cannot start all of them, the others do the
    /// work.
    ///
    /// The file replaces the one at `path` when it is complete. With `in_place`, it overwrites that file. The progress
    /// is a fraction of 1. The job fails with `ENOSPC` before it would leave less than `headroom_bytes` free.
    #[napi(catch_unwind, ts_return_type = "Job<RdbSaved>")]
    pub fn save(
        &self,
        path: String,
        helpers: u32,
        in_place: bool,
        headroom_bytes: u32,
    ) -> Result<Job, Refused> {
        let save = if in_place { save_in_place } else { save };
        self.start(helpers, move |snapshot| {
            save(snapshot, Path::new(&path), headroom_bytes.into())
        })
    }

    /// Like `save`, but writes to a pipe, at the pace of its reader.
    ///
    /// If keys change faster than the reader proceeds, the pre-image queue fills up, and writers would wait for
    /// that reader. So the pipe then exceeds its limit. Pre-images are encoded first, so it grows only by them.
    #[napi(catch_unwind, ts_return_type = "Job<RdbSaved>")]
    pub fn stream(&self, pipe: &RdbPipe, helpers: u32) -> Result<Job, Refused> {
        let pipe = pipe.share();
        self.start(helpers, move |snapshot| {
            write_pieces(snapshot, |piece| {
                while snapshot.queue_fill() <= QUEUE_FILL_MAX && !pipe.wait_for_room(PIPE_BYTES_MAX) {
                    if snapshot.is_given_up() {
                        return Ok(false);
                    }
                }
                pipe.write(piece);
                Ok(true)
            })
        })
    }

    /// The offset of the first command after the snapshot in the stream for Redis replicas.
    #[napi(getter, catch_unwind)]
    pub fn backlog_offset(&self) -> Result<f64, Refused> {
        Ok(self.snapshot()?.backlog_offset() as f64)
    }

    /// The memory of all keys at the start. See [`Snapshot::memory_bytes`].
    #[napi(getter, catch_unwind)]
    pub fn memory_bytes(&self) -> Result<f64, Refused> {
        Ok(self.snapshot()?.memory_bytes() as f64)
    }

    /// Releases the snapshot. If it is not complete, it is given up. The thread that took it must call this, also after
    /// an error.
    #[napi(catch_unwind)]
    pub fn drop(&mut self) {
        release(self.id);
    }
}

impl Drop for RdbSnapshot {
    fn drop(&mut self) {
        release(self.id);
    }
}

fn release(id: u32) {
    let snapshot = SNAPSHOTS.lock().remove(&id);
    if let Some(snapshot) = snapshot {
        snapshot.give_up();
        sweep(snapshot);
    }
}

/// Drops the snapshot on a background thread, or here if none can be started.
fn sweep(snapshot: impl Send + 'static) {
    let sweeper = thread::Builder::new().name("holdfast-sweep".into());
    drop(sweeper.spawn(move || drop(snapshot)));
}

/// Takes a snapshot of these keyspaces at a single point in time. Returns null while another snapshot of any of them
/// exists. Throws `ERR` for a key that the RDB version cannot store.
#[napi(catch_unwind)]
pub fn snapshot_cut(
    keyspaces: Vec<u32>,
    options: Option<RdbSnapshotOptions>,
) -> Result<Option<RdbSnapshot>, Refused> {
    let mut ids = keyspaces;
    ids.sort_unstable();
    ids.dedup();
    let mut wanted = WriteOptions::default();
    if let Some(options) = options {
        wanted.version = options.version.unwrap_or(wanted.version);
        wanted.exact = options.exact.unwrap_or(false);
        wanted.compress = options.compress.unwrap_or(true);
        wanted.aux = options.aux.unwrap_or_default().into_iter().map(field).collect();
    }
    if !VERSIONS.contains(&wanted.version) {
        let reason = format!("RDB version {} cannot be written", wanted.version);
        return Err(Refused::new("ERR_OUT_OF_RANGE", reason));
    }
    take(ids, wanted)
}

/// Like [`snapshot_cut`], for different keyspaces and checked options.
pub(in crate::binding) fn take(ids: Vec<u32>, options: WriteOptions) -> Result<Option<RdbSnapshot>, Refused> {
    let sources = ids
        .into_iter()
        .map(intact_keyspace)
        .collect::<Result<Vec<_>, _>>()?;
    match Snapshot::take(sources, options) {
        Ok(snapshot) => {
            let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
            SNAPSHOTS.lock().insert(id, Arc::new(snapshot));
            Ok(Some(RdbSnapshot { id }))
        }
        Err(SnapshotError::Busy) => Ok(None),
        Err(SnapshotError::Unwritable(refusal)) => Err(Refused::new(ERR, refusal.to_string())),
    }
}

/// Whether a snapshot of any of these keyspaces exists.
#[napi(catch_unwind)]
pub fn snapshot_busy(keyspaces: Vec<u32>) -> Result<bool, Refused> {
    for id in keyspaces {
        if keyspace_of(id)?.keyspace.has_snapshot() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Starts threads that encode until the snapshot is encoded or dropped.
fn help(id: u32, threads: u32) {
    for _ in 0..threads {
        let thread = thread::Builder::new().name("holdfast-save".into());
        let help = move || {
            platform::lower_priority();
            reset_float_mode();
            while encode(id) {}
        };
        if thread.spawn(help).is_err() {
            return;
        }
    }
}

/// Encodes a chunk, or waits for work. Returns false if the snapshot is encoded or dropped.
fn encode(id: u32) -> bool {
    let Some(snapshot) = find(id) else {
        return false;
    };
    match catch_unwind(AssertUnwindSafe(|| snapshot.encode(ThreadKind::Helper))) {
        Ok(Step::Worked) => return true,
        Ok(Step::Wait) => snapshot.wait(HELPER_WAIT),
        Ok(Step::Over) => return false,
        // The chunk of this thread is missing, so the snapshot is useless.
        Err(_) => snapshot.give_up(),
    }
    true
}
