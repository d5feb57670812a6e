//! Adds the keys of an RDB file to a keyspace without a log, on background threads.
//!
//! A damaged file must change nothing, so no key is added before the whole file has been read. Without a memory limit,
//! the values wait in staging tables meanwhile. With a limit they cannot, because a cache may load a file that is much
//! larger than its memory. So the file is then read twice: the first pass drops each key, and the second one adds it.

use crate::binding::files::job::{self, Failure, Job, Progress, RdbLoaded};
use crate::binding::files::load::{feed, open, read};
use crate::binding::files::rdb::intact_keyspace;
use crate::binding::runtime::guard::{Refused, panicked};
use crate::command::{execute_now, restore_loaded};
use crate::keyspace::registry::Registered;
use crate::keyspace::{KeyReceiver, LoadedKey};
use crate::rdb::unsupported::NOT_SUPPORTED;
use crate::rdb::{Loader, Options};
use crate::status::Status;
use napi::bindgen_prelude::Either4;
use napi_derive::napi;
use std::fs::File;
use std::io::Seek;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

/// Starts a job that adds the keys and libraries of a file to a keyspace without a log, with the effect of `RESTORE` and
/// `FUNCTION LOAD` with `REPLACE`. Its progress counts keys, and the total is 0 until the file is verified.
#[napi(catch_unwind, ts_return_type = "Job<RdbLoaded>")]
pub fn merge_job(keyspace_id: u32, path: String, skip_unsupported: bool) -> Result<Job, Refused> {
    let progress = Arc::new(Progress::default());
    let merge = Arc::new(Merge {
        target: intact_keyspace(keyspace_id)?,
        progress: progress.clone(),
        skip_unsupported,
        failure: OnceLock::new(),
    });
    job::start("holdfast-read", progress, move || {
        merge.run(&path).map(Either4::B)
    })
}

/// The state of a job. The receiver of the second pass shares it.
struct Merge {
    target: Arc<Registered>,
    progress: Arc<Progress>,
    skip_unsupported: bool,
    /// Why the second pass could not add a key. It adds no further ones then.
    failure: OnceLock<Failure>,
}

impl Merge {
    fn run(self: Arc<Self>, path: &str) -> Result<RdbLoaded, Failure> {
        let keyspace = &self.target.keyspace;
        let (file, bytes) = open(path)?;
        let is_limited = keyspace.limit().bytes > 0;
        let discard = is_limited.then(|| KeyReceiver(Arc::new(drop)));
        // Staging tables find duplicate keys themselves.
        let (loader, loaded) = self.pass(&file, bytes, discard, is_limited)?;
        let total = loaded.keys + loaded.expired + loaded.empty + loaded.unsupported.count;
        self.progress.total.store(total as u64, Relaxed);
        for source in loader.library_sources() {
            execute_now(keyspace, &[b"FUNCTION", b"LOAD", b"REPLACE", source]).map_err(refusal)?;
        }
        if is_limited {
            return self.add_while_reading(&file, bytes);
        }
        if let Some(staging_tables) = loader.into_staging_tables() {
            keyspace.add_staging(staging_tables, |key| self.add(key))?;
        }
        Ok(loaded)
    }

    /// Reads the file from its beginning. Without a `receiver`, the keys are in the returned loader.
    fn pass(
        &self,
        mut file: &File,
        bytes: u64,
        receiver: Option<KeyReceiver>,
        refuse_duplicate_keys: bool,
    ) -> Result<(Loader, RdbLoaded), Failure> {
        let keyspace = &self.target.keyspace;
        file.rewind().map_err(|error| Failure::of("lseek", &error))?;
        let mut loader = Loader::for_keyspace(keyspace.now_ms(), keyspace)
            .with_file_bytes(bytes)
            .for_merge(self.skip_unsupported, receiver);
        let options = Options {
            refuse_duplicate_keys,
        };
        let loaded = feed(&mut loader, options, keyspace, |buffer, _| {
            self.check()?;
            read(file, buffer)
        })?;
        self.check()?;
        Ok((loader, loaded))
    }

    /// The second pass, which adds each key as soon as its value is built.
    fn add_while_reading(self: &Arc<Self>, file: &File, bytes: u64) -> Result<RdbLoaded, Failure> {
        let merge = self.clone();
        let receiver = KeyReceiver(Arc::new(move |key| {
            if let Err(failure) = merge.add(key) {
                drop(merge.failure.set(failure));
            }
        }));
        Ok(self.pass(file, bytes, Some(receiver), false)?.1)
    }

    fn add(&self, key: LoadedKey) -> Result<(), Failure> {
        self.check()?;
        restore_loaded(&self.target.keyspace, key).map_err(refusal)?;
        self.progress.done.fetch_add(1, Relaxed);
        Ok(())
    }

    /// Fails if the job must not continue.
    fn check(&self) -> Result<(), Failure> {
        if self.target.keyspace.is_faulted() {
            return Err(panicked().into());
        }
        self.progress.check()?;
        self.failure.get().cloned().map_or(Ok(()), Err)
    }
}

/// Gives the error of a write its code. Only a library can fail for another reason than the state of the keyspace.
fn refusal(status: Status) -> Failure {
    let text = status.text().into_owned();
    match ["OOM", "READONLY"]
        .into_iter()
        .find(|code| text.starts_with(code))
    {
        Some(code) => Failure::Refused(code, text),
        None => Failure::Refused(NOT_SUPPORTED, format!("a function library is refused: {text}")),
    }
}
