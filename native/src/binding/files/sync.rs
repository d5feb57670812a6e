//! Syncs several files at the same time.

use crate::platform::{self, errno_of};
use napi_derive::napi;
use std::io::ErrorKind;
use std::thread;

/// The threads only make a system call. On Windows, each library of the process also runs code on a new thread.
const STACK_BYTES: usize = 256 * 1024;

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
        results.extend(threads.into_iter().map(|(descriptor, thread)| {
            match thread {
                Ok(thread) => thread
                    .join()
                    .unwrap_or_else(|_| errno_of(&ErrorKind::Other.into())),
                // A lack of threads passes, so it must not fail the log.
                Err(_) => sync(descriptor),
            }
        }));
        results
    })
}

fn sync(descriptor: i32) -> i32 {
    // SAFETY: the caller keeps the descriptor open during the call.
    let file = unsafe { platform::borrow_file(descriptor) };
    let synced = file.and_then(|file| platform::sync_data(&file));
    synced.map_or_else(|error| errno_of(&error), |()| 0)
}
