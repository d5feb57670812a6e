//! Lua 5.1 scripts and function libraries. This module has no access to keys: a [`Host`] runs the commands.
//!
//! The log contains the call of a script, not its effects. So the result must be the same on all peers, even
//! if the script reaches a limit. No result may depend on a clock, on an address or on earlier scripts.
//!
//! Reading order:
//!
//! - `source`, `catalog`: the scripts and libraries of a shard.
//! - `engine`: runs a script; `meter`: its limits.
//! - `lua`: the C API, with all unsafe code; `convert`: replies and Lua values.
//! - `library`: the functions that scripts can call.

mod catalog;
mod convert;
mod engine;
mod library;
mod lua;
mod meter;
mod power;
mod source;

pub use catalog::{Catalog, Libraries};
pub use engine::{Call, Engine, Host};
pub use meter::NO_SYSTEM_MEMORY;
pub use source::{Flags, Function, Library, Script, Sha, sha_of};
