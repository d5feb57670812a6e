//! The log files and the disk thread. `src/native/addon-disk.ts` documents the functions and their values.
#![allow(
    missing_docs,
    reason = "`src/native/addon-disk.ts` describes the methods and fields"
)]

mod entries;
mod files;
mod queue;
mod thread;
mod values;

pub(super) use entries::LogEntries;
pub(super) use queue::LogQueue;
