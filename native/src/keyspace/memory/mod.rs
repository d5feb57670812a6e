//! Limits on memory and work: what keys use, which ones are evicted, and how much a command may add.

pub(super) mod access;
pub(super) mod budget;
pub(super) mod eviction;
pub(super) mod extent;
pub(super) mod hints;
pub(super) mod meter;
pub(super) mod pacing;
pub(super) mod shares;
pub(super) mod size;
pub(super) mod usage;
