//! The functions for files. Most of them read and write RDB files on a thread of their own.

pub(super) mod file_lock;
pub(super) mod job;
pub(super) mod load;
mod log_devices;
pub(super) mod lz4;
pub(super) mod merge;
mod modification_times;
pub(super) mod new_file;
pub(super) mod pipe;
pub(super) mod rdb;
pub(super) mod rdb_tools;
pub(super) mod snapshot;
