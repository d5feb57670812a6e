//! The log files and the disk thread. A function that fails because of a file throws a [`values::DiskFailure`].

mod entries;
mod files;
mod queue;
#[cfg(feature = "simulator")]
mod simulator;
mod thread;
mod values;

pub(super) use entries::LogEntries;
pub(super) use queue::LogQueue;
