//! Jobs on background threads, without JavaScript: starting the first JavaScript worker blocks the caller for
//! 10 ms.
//!
//! The caller polls for the end, and for the progress. A thread-safe function of Node-API would only report the end
//! about 2 ms sooner.

use crate::binding::files::rdb::{RdbUnsupported, intact_keyspace, unreadable};
use crate::binding::files::rdb_tools::RdbFault;
use crate::binding::runtime::guard::{Refused, finalize, guarded};
use crate::number::reset_float_mode;
use crate::platform::errno_of;
use crate::rdb::RdbError;
use napi::bindgen_prelude::Either4;
use napi_derive::napi;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;

finalize!(Job);

/// The connection from the caller to a running job.
pub(in crate::binding) trait Control: Send + Sync {
    /// The completed amount and the total.
    fn progress(&self) -> [f64; 2];

    /// Ends the job at its next step.
    fn cancel(&self);
}

/// The progress of a job, in bytes or keys. The caller can cancel the job.
#[derive(Default)]
pub(in crate::binding) struct Progress {
    pub done: AtomicU64,
    pub total: AtomicU64,
    is_cancelled: AtomicBool,
}

impl Progress {
    /// Fails if the job was cancelled.
    pub fn check(&self) -> Result<(), Failure> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(Failure::Cancelled);
        }
        Ok(())
    }
}

impl Control for Progress {
    fn progress(&self) -> [f64; 2] {
        [&self.done, &self.total].map(|bytes| bytes.load(Ordering::Relaxed) as f64)
    }

    fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }
}

/// Why a job has no result.
#[derive(Clone)]
pub(in crate::binding) enum Failure {
    Cancelled,
    /// A system call failed.
    System(SystemError),
    /// The file is damaged, or not supported.
    Unreadable(RdbError),
    /// A stable code and the reason.
    Refused(&'static str, String),
}

impl Failure {
    /// Describes the error of a system call.
    pub fn of(syscall: &str, error: &io::Error) -> Failure {
        match error.raw_os_error() {
            Some(_) => Failure::System(SystemError {
                errno: errno_of(error),
                syscall: syscall.to_owned(),
            }),
            None => Failure::Refused("IO", error.to_string()),
        }
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Failure {
        Failure::Refused(refused.status, refused.reason.to_string())
    }
}

/// A failed system call.
#[napi(object)]
#[derive(Clone)]
pub struct SystemError {
    /// The negative error number.
    pub errno: i32,
    /// The name of the system call.
    pub syscall: String,
}

/// A saved file.
#[napi(object, js_name = "NativeSaved")]
#[derive(Clone)]
pub struct RdbSaved {
    /// Size of the file. All bytes are on the disk.
    pub bytes: f64,
    /// Number of keys.
    pub keys: f64,
}

/// The result of a load. See `LoadStats`.
#[napi(object, js_name = "NativeLoaded")]
#[derive(Clone)]
pub struct RdbLoaded {
    /// Keys loaded.
    pub keys: f64,
    /// Expired keys, which were skipped.
    pub expired: f64,
    /// Empty collections, which were skipped.
    pub empty: f64,
    /// Records of module data, which were skipped.
    pub module_data: f64,
    /// Keys that a keyspace cannot store, which were skipped.
    pub unsupported: RdbUnsupported,
    /// Auxiliary fields, in the order of the file.
    pub aux: Vec<(String, String)>,
    /// Size of the file up to the end of its checksum.
    pub bytes: f64,
}

/// The result of a save, a load, a digest or a failed system call.
pub(in crate::binding) type Output = Either4<RdbSaved, RdbLoaded, String, SystemError>;

pub(in crate::binding) type Outcome = Result<Output, Failure>;

/// A job. It is cancelled with garbage collection, or with the thread that started it.
#[napi(custom_finalize)]
pub struct Job {
    control: Arc<dyn Control>,
    outcome: Arc<OnceLock<Outcome>>,
}

#[napi]
impl Job {
    /// Whether the job has not ended. This may continue for a moment after `cancel`.
    #[napi(getter, catch_unwind)]
    pub fn is_running(&self) -> bool {
        self.outcome.get().is_none()
    }

    /// The completed amount and the total.
    #[napi(getter, catch_unwind)]
    pub fn progress(&self) -> (f64, f64) {
        self.control.progress().into()
    }

    /// Ends the job at its next step, unless it is complete.
    #[napi(catch_unwind)]
    pub fn cancel(&self) {
        self.control.cancel();
    }

    /// The result of a job that has ended, or null if it was cancelled. Throws for all failures but those of system
    /// calls.
    #[napi(catch_unwind, ts_return_type = "T | SystemError | null")]
    pub fn result(&self) -> Result<Option<Output>, Refused> {
        let outcome = self.outcome.get().cloned();
        match outcome.unwrap_or(Err(Failure::Cancelled)) {
            Ok(output) => Ok(Some(output)),
            Err(Failure::Cancelled) => Ok(None),
            Err(Failure::System(error)) => Ok(Some(Either4::D(error))),
            Err(Failure::Unreadable(error)) => Err(unreadable(error)),
            Err(Failure::Refused(code, reason)) => Err(Refused::new(code, reason)),
        }
    }

    /// The defect of the file, if the job has failed because of one.
    #[napi(getter, catch_unwind)]
    pub fn fault(&self) -> Option<RdbFault> {
        match self.outcome.get()? {
            Err(Failure::Unreadable(error)) if !error.is_unsupported => Some(error.into()),
            _ => None,
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.control.cancel();
    }
}

/// Runs `work` on a new thread.
pub(in crate::binding) fn start(
    thread_name: &str,
    control: Arc<dyn Control>,
    work: impl FnOnce() -> Outcome + Send + 'static,
) -> Result<Job, Refused> {
    let outcome = Arc::new(OnceLock::new());
    let result = outcome.clone();
    let run = move || {
        reset_float_mode();
        let ended = guarded(|| Ok(work())).unwrap_or_else(|refused| Err(refused.into()));
        drop(result.set(ended));
    };
    let thread = thread::Builder::new().name(thread_name.into());
    thread
        .spawn(run)
        .map_err(|error| Refused::new("IO", error.to_string()))?;
    Ok(Job { control, outcome })
}

/// Starts a job that computes the digest of a keyspace as 32 hex digits.
#[napi(catch_unwind, ts_return_type = "Job<string>")]
pub fn digest_job(keyspace_id: u32) -> Result<Job, Refused> {
    let registered = intact_keyspace(keyspace_id)?;
    let digest = move || Ok(Either4::C(format!("{:032x}", registered.keyspace.digest())));
    start("holdfast-digest", Arc::new(Progress::default()), digest)
}
