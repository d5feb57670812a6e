//! Replication and commit (section 2.7). Nothing here reads the data of an entry.

mod entries;
mod follower;
mod leader;
mod progress;
mod voters;

pub use entries::{ConfigurationChange, Entries, Entry, EntryId, EntryKind};
pub use follower::Follower;
pub use leader::Leader;
pub use progress::{Progress, Supply};
pub use voters::Voters;
