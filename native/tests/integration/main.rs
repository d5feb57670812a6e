//! The tests that use the crate as the addon does. Unlike the unit tests, they run with the real sizes of pages and batches.
//!
//! They are one program, because each further program would compile the shared modules and link the crate again.

mod disk;
mod fairness;
mod hammer;
mod instant;
mod log;
mod log_files;
#[cfg(target_os = "linux")]
mod poller;
#[cfg(holdfast_system_heap)]
mod race;
mod replay;
mod requests;
mod scan;
mod snapshot;
mod versions;
