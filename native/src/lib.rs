//! The native part of holdfast: the keyspace, its commands, and the RDB codec.
//!
//! Reading order:
//!
//! - [`structure`]: data structures; [`value`]: the data types.
//! - [`keyspace`]: the hash table of keys, and the interface for commands, [`keyspace::Db`].
//! - [`command`]: the commands; [`state_machine`]: applies the entries of a replicated log.
//! - [`log`]: replicates and commits these entries; [`disk`]: stores them in files.
//! - [`script`]: runs scripts in Lua.
//! - [`nonblocking`]: keeps reads from blocking an event loop.
//! - [`rdb`], [`resp`]: formats of files and messages.
//! - [`platform`]: what differs between operating systems.
//! - `heap`: the global allocator; `binding`: the functions for Node.js.
//!
//! Only `binding` uses Node-API. Everything else can be built and tested without Node.js.

pub mod activity;
// Rust tests run without Node.js. The binding is tested from JavaScript.
#[cfg(all(feature = "node", not(test)))]
mod binding;
pub mod clock;
pub mod command;
pub mod disk;
pub mod glob;
mod heap;
pub mod keyspace;
mod lazy_free;
pub mod log;
pub mod nonblocking;
pub mod number;
pub mod platform;
pub mod queue;
pub mod random;
pub mod rdb;
pub mod reply;
pub mod resp;
pub mod script;
pub mod state_machine;
pub mod status;
pub mod structure;
mod sync;
pub mod value;
pub mod version;
