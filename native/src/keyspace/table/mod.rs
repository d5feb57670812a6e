//! The hash table itself: its entries, its segments and their locks, and the index of expiry times.

pub(super) mod entry;
pub(super) mod expiry_index;
pub(super) mod hasher;
pub(super) mod locking;
pub(super) mod merging;
pub(super) mod segment;
pub(super) mod spin_lock;
pub(super) mod staging;
pub(super) mod stripe;
