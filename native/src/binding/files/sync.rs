//! Syncs several files at the same time.

use crate::disk;
use napi_derive::napi;
use std::fs::File;
use std::mem::ManuallyDrop;
use std::os::fd::FromRawFd;
use std::thread;

/// The threads only make a system call.
const STACK_BYTES: usize = 64 * 1024;

/// Makes the data of open files durable, and blocks until all syncs have ended. Returns 0 for each file, or the
/// negative number of the system's error.
///
/// Each file gets a thread. The file system then commits their metadata together, and one flush of the device covers
/// them all. One after the other, each file would wait for a flush of its own.
#[napi(catch_unwind)]
pub fn sync_files(descriptors: Vec<i32>) -> Vec<i32> {
    let Some((&first, others)) = descriptors.split_first() else {
        return Vec::new();
    };
    thread::scope(|scope| {
        let start = |&descriptor: &i32| {
            let builder = thread::Builder::new()
                .name("holdfast-sync".into())
                .stack_size(STACK_BYTES);
            (descriptor, builder.spawn_scoped(scope, move || sync(descriptor)))
        };
        let threads: Vec<_> = others.iter().map(start).collect();
        let mut results = vec![sync(first)];
        results.extend(threads.into_iter().map(|(descriptor, thread)| match thread {
            Ok(thread) => thread.join().unwrap_or(-libc::EIO),
            // A lack of threads passes, so it must not fail the log.
            Err(_) => sync(descriptor),
        }));
        results
    })
}

fn sync(descriptor: i32) -> i32 {
    if descriptor < 0 {
        return -libc::EBADF;
    }
    // SAFETY: the caller keeps the descriptor open during the call, and the file is never dropped.
    let file = ManuallyDrop::new(unsafe { File::from_raw_fd(descriptor) });
    let error = disk::sync_data(&file).err();
    error.map_or(0, |error| -error.raw_os_error().unwrap_or(libc::EIO))
}
