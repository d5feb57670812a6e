//! The commit page: memory that a sole voter shares with its standbys, so that they can read without leases (rules F9
//! to F12 in `docs/consensus.md`).
//!
//! The voter marks the keys of each entry in the page before it applies the entry. A standby that finds a key unmarked
//! since its own applied index therefore has the newest value, however far it lags. Nobody waits for anybody, and the
//! page holds no keys or values, so a process that is killed in the middle of a store cannot harm another.
//!
//! [`CommitPage`] and [`Intents`] are the shared memory, and [`PageView`] is one process's access to it. `native/loom`
//! checks the memory order of `page.rs`.

mod intents;
mod page;
mod view;

use super::{DirtyKeys, Keyspace};
pub use intents::{INTENT_LIFE_NS, Intent, Intents};
pub use page::CommitPage;
pub use view::{PageMemory, PageView};
