//! Loads RDB files on a background thread.

use crate::binding::files::job::{self, Failure, Job, Outcome, Progress, RdbLoaded};
use crate::binding::files::pipe::{Pipe, RdbPipe};
use crate::binding::files::rdb::{intact_keyspace, unreadable};
use crate::binding::replica::VERSION;
use crate::binding::runtime::guard::Refused;
use crate::keyspace::Keyspace;
use crate::platform;
use crate::rdb::{Loader, Options, RdbError, Reader};
use napi::bindgen_prelude::Either4;
use napi_derive::napi;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Number of bytes in a read. The buffer fits into the processor's cache.
const READ_BYTES: usize = 128 * 1024;

/// Starts a job that replaces the content of a keyspace by that of a file.
#[napi(catch_unwind)]
pub fn load_job(keyspace_id: u32, path: String) -> Result<Job, Refused> {
    let target = intact_keyspace(keyspace_id)?;
    let control = Arc::new(Progress::default());
    let progress = control.clone();
    let work = move || {
        let (loader, loaded) = stage_file(&target.keyspace, &path, &progress)?;
        loader.commit(&target.keyspace);
        Ok(Either4::B(loaded))
    };
    job::start("holdfast-read", control, work)
}

/// Starts a job that loads a file into an empty keyspace. The job fails with `NOT_SUPPORTED`, and changes nothing,
/// if `RESTORE` of each key would have another result: see [`Loader::fill`].
#[napi(catch_unwind)]
pub fn fill_job(keyspace_id: u32, path: String) -> Result<Job, Refused> {
    let target = intact_keyspace(keyspace_id)?;
    let control = Arc::new(Progress::default());
    let progress = control.clone();
    let work = move || {
        if target.keyspace.can_be_filled() {
            let (loader, loaded) = stage_file(&target.keyspace, &path, &progress)?;
            if loader.fill(&target.keyspace) {
                return Ok(Either4::B(loaded));
            }
        }
        Err(Failure::Refused(
            "NOT_SUPPORTED",
            "it must be restored key by key".into(),
        ))
    };
    job::start("holdfast-read", control, work)
}

/// Starts a job that loads the bytes of a pipe as they arrive. `bytes` is their expected number.
///
/// The keyspace changes only after the end of the pipe, even if the file is complete before. So the caller
/// chooses the moment, and can cancel the job until then.
#[napi(catch_unwind)]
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

fn stage_file(target: &Keyspace, path: &str, progress: &Progress) -> Result<(Loader, RdbLoaded), Failure> {
    let opened = platform::open_without_waiting(Path::new(path));
    let mut file = opened.map_err(|error| Failure::of("open", &error))?;
    let found = file.metadata().map_err(|error| Failure::of("fstat", &error))?;
    if platform::is_pipe(&file, &found) {
        return Err(Failure::Refused("IO", "it is a pipe".into()));
    }
    let read = |buffer: &mut [u8]| match file.read(buffer) {
        Ok(count) => Ok(Some(count)),
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(None),
        Err(error) => Err(Failure::of("read", &error)),
    };
    let staged = stage(target, found.len(), progress, read)?;
    progress.check()?;
    Ok(staged)
}

/// Reads and verifies a whole file, without changing `target`. `read` returns 0 at the end, or `None` if it
/// must be called again.
fn stage(
    target: &Keyspace,
    file_bytes: u64,
    progress: &Progress,
    mut read: impl FnMut(&mut [u8]) -> Result<Option<usize>, Failure>,
) -> Result<(Loader, RdbLoaded), Failure> {
    progress.total.store(file_bytes, Ordering::Relaxed);
    let now_ms = target.now_ms();
    let mut loader = Loader::for_keyspace(now_ms, target).with_file_bytes(file_bytes);
    let mut reader = Reader::new(Options {
        refuse_duplicate_keys: false,
    });
    let (mut buffer, mut bytes) = (vec![0; READ_BYTES], 0);
    loop {
        progress.check()?;
        let Some(count) = read(&mut buffer)? else {
            continue;
        };
        let pushed = reader.push(&buffer[..count], &mut loader);
        let used = pushed.map_err(|error| refusal(error, &loader, target))?;
        bytes += used as u64;
        progress.done.store(bytes, Ordering::Relaxed);
        // A second read after the end of the RDB data is enough for the reader to name what follows it.
        if count == 0 || used == 0 {
            break;
        }
    }
    loader.finish().map_err(unreadable)?;
    reader.finish().map_err(unreadable)?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (stats, aux) = (loader.stats(), loader.aux().iter());
    let loaded = RdbLoaded {
        keys: stats.keys as f64,
        expired: stats.expired as f64,
        empty: stats.empty as f64,
        module_data: stats.module_data as f64,
        aux: aux.map(|(key, value)| (text(key), text(value))).collect(),
        bytes: bytes as f64,
    };
    Ok((loader, loaded))
}

/// Gives an error of the reader its code.
fn refusal(mut error: RdbError, loader: &Loader, target: &Keyspace) -> Refused {
    if loader.has_unknown_version() {
        return Refused::new(VERSION, error.to_string());
    }
    // The keyspace of a shard loads only snapshots that holdfast wrote. If a changed digit in the header makes one
    // look like a file of a later Redis, the snapshot is damaged, and the other peers must repair it.
    error.is_unsupported &= !target.follows_log();
    unreadable(error)
}
