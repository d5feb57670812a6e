//! Cluster versions. Each log entry contains a version, and all peers execute the entry by the rules of this version
//! (rule V1). So two releases can run in one cluster. `CONTRIBUTING.md` explains which changes need a new version.
//!
//! | Version | Change |
//! |---|---|
//! | 1 | the first release |

/// The oldest version that this release supports.
pub const OLDEST: u16 = 1;

/// The newest version that this release supports. The feature `next-version` adds one for tests.
pub const NEWEST: u16 = if cfg!(feature = "next-version") { 2 } else { 1 };

/// The rules for plain keyspaces and for reads: all commands of this release, even if no version contains them
/// yet.
pub const LOCAL: u16 = NEWEST + 1;

/// Whether this release can execute an entry of this version.
pub const fn is_supported(version: u16) -> bool {
    OLDEST <= version && version <= NEWEST
}
