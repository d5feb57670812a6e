//! The commands, by data type. Each module has the handlers and their rows of the command table.

pub(super) mod bitfield;
pub(super) mod bitmap;
pub(super) mod blocking;
pub(super) mod geo;
pub(super) mod hash;
pub(super) mod hyperloglog;
pub mod key;
pub(super) mod lcs;
pub(super) mod list;
pub(super) mod object;
pub(super) mod partial;
pub(super) mod pubsub;
pub(super) mod rdb;
pub(super) mod server;
pub(super) mod set;
pub(super) mod sort;
pub(super) mod stream;
pub mod string;
pub mod zset;
