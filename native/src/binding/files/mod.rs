//! The functions that read and write RDB files, mostly on a thread of their own.

pub(super) mod file_lock;
pub(super) mod job;
pub(super) mod load;
pub(super) mod new_file;
pub(super) mod rdb;
pub(super) mod rdb_tools;
pub(super) mod snapshot;
