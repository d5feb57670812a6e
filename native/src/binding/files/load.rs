//! Loads RDB files on a background thread.

use crate::binding::files::job::{self, Failure, Job, Outcome, Progress, RdbLoaded};
use crate::binding::files::pipe::{Pipe, RdbPipe};
use crate::binding::files::rdb::intact_keyspace;
use crate::binding::runtime::guard::Refused;
use crate::binding::state_machine::VERSION;
use crate::keyspace::Keyspace;
use crate::platform;
use crate::rdb::{Loader, Options, RdbError, Reader};
use napi::bindgen_prelude::Either4;
use napi_derive::napi;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Number of bytes in a read. The buffer fits into the processor's cache.
const READ_BYTES: usize = 128 * 1024;

/// Starts a job that replaces the content of a keyspace by that of a file. The progress is in bytes.
#[napi(catch_unwind, ts_return_type = "Job<RdbLoaded>")]
pub fn load_job(keyspace_id: u32, path: String) -> Result<Job, Refused> {
    let target = intact_keyspace(keyspace_id)?;
    let control = Arc::new(Progress::default());
    let progress = control.clone();
    let work = move || {
        let (file, bytes) = open(&path)?;
        let (loader, loaded) = stage(&target.keyspace, bytes, &progress, |buffer| read(&file, buffer))?;
        progress.check()?;
        loader.commit(&target.keyspace);
        Ok(Either4::B(loaded))
    };
    job::start("holdfast-read", control, work)
}

/// Starts a job that loads the bytes of a pipe as they arrive. `bytes` is their expected number.
///
/// The keyspace changes only after the end of the pipe, even if the file is complete before. So the caller
/// chooses the moment, and can cancel the job until then.
#[napi(catch_unwind, ts_return_type = "Job<RdbLoaded>")]
pub fn load_pipe_job(keyspace_id: u32, pipe: &RdbPipe, bytes: f64) -> Result<Job, Refused> {
    let target = intact_keyspace(keyspace_id)?;
    let control = Arc::new(Progress::default());
    let (progress, pipe) = (control.clone(), pipe.share());
    let work = move || load_pipe(&target.keyspace, &pipe, bytes as u64, &progress);
    job::start("holdfast-read", control, work)
}

fn load_pipe(target: &Keyspace, pipe: &Pipe, bytes: u64, progress: &Progress) -> Outcome {
    let (loader, loaded) = stage(target, bytes, progress, |buffer| Ok(pipe.read_or_wait(buffer)))?;
    // The reader stops early if it tolerates the bytes after the checksum.
    while pipe.read_or_wait(&mut [0; 1024]) != Some(0) {
        progress.check()?;
    }
    progress.check()?;
    loader.commit(target);
    Ok(Either4::B(loaded))
}

/// Opens a file that is no pipe. Also returns its size.
pub(super) fn open(path: &str) -> Result<(File, u64), Failure> {
    let opened = platform::open_without_waiting(Path::new(path));
    let file = opened.map_err(|error| Failure::of("open", &error))?;
    let found = file.metadata().map_err(|error| Failure::of("fstat", &error))?;
    if platform::is_pipe(&file, &found) {
        return Err(Failure::Refused("IO", "it is a pipe".into()));
    }
    Ok((file, found.len()))
}

/// Reads the next bytes of a file, for [`feed`].
pub(super) fn read(mut file: &File, buffer: &mut [u8]) -> Result<Option<usize>, Failure> {
    match file.read(buffer) {
        Ok(count) => Ok(Some(count)),
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(None),
        Err(error) => Err(Failure::of("read", &error)),
    }
}

/// Reads and verifies a whole file, without changing `target`. `progress` counts the bytes.
fn stage(
    target: &Keyspace,
    file_bytes: u64,
    progress: &Progress,
    mut read: impl FnMut(&mut [u8]) -> Result<Option<usize>, Failure>,
) -> Result<(Loader, RdbLoaded), Failure> {
    progress.total.store(file_bytes, Ordering::Relaxed);
    let mut loader = Loader::for_keyspace(target.now_ms(), target).with_file_bytes(file_bytes);
    let options = Options {
        refuse_duplicate_keys: false,
    };
    let loaded = feed(&mut loader, options, target, |buffer, bytes| {
        progress.done.store(bytes, Ordering::Relaxed);
        progress.check()?;
        read(buffer)
    })?;
    progress.done.store(loaded.bytes as u64, Ordering::Relaxed);
    Ok((loader, loaded))
}

/// Passes a whole file to `loader`. `read` gets a buffer and the number of bytes so far. It returns 0 at the end, or
/// `None` if it must be called again.
pub(super) fn feed(
    loader: &mut Loader,
    options: Options,
    target: &Keyspace,
    mut read: impl FnMut(&mut [u8], u64) -> Result<Option<usize>, Failure>,
) -> Result<RdbLoaded, Failure> {
    let mut reader = Reader::new(options);
    let (mut buffer, mut bytes) = (vec![0; READ_BYTES], 0);
    loop {
        let Some(count) = read(&mut buffer, bytes)? else {
            continue;
        };
        let pushed = reader.push(&buffer[..count], loader);
        let used = pushed.map_err(|error| refusal(error, loader, target))?;
        bytes += used as u64;
        // A second read after the end of the RDB data is enough for the reader to name what follows it.
        if count == 0 || used == 0 {
            break;
        }
    }
    loader.finish().map_err(Failure::Unreadable)?;
    reader.finish().map_err(Failure::Unreadable)?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (stats, aux) = (loader.stats(), loader.aux().iter());
    Ok(RdbLoaded {
        keys: stats.keys as f64,
        expired: stats.expired as f64,
        empty: stats.empty as f64,
        module_data: stats.module_data as f64,
        unsupported: loader.unsupported().into(),
        aux: aux.map(|(key, value)| (text(key), text(value))).collect(),
        bytes: bytes as f64,
    })
}

/// Gives an error of the reader its code.
fn refusal(mut error: RdbError, loader: &Loader, target: &Keyspace) -> Failure {
    if loader.has_unknown_version() {
        return Failure::Refused(VERSION, error.to_string());
    }
    // The keyspace of a shard loads only snapshots that holdfast wrote. If a changed digit in the header makes one
    // look like a file of a later Redis, the snapshot is damaged, and the other peers must repair it.
    error.is_unsupported &= !target.follows_log();
    Failure::Unreadable(error)
}
