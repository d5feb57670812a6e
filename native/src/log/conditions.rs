//! Flags by which the host tells the log about its own state, and subscribes to events.

/// A flag set by the host. Must be in the same order as `Condition` in `src/raft/native-log.ts`.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    /// The current term is not durable yet, so no `appendReply` may be sent (section 2.11).
    TermUnsynced,
    /// A leadership transfer is in progress, so the leader appends no requests (rule E9).
    Transferring,
    /// A snapshot is being loaded, so entries are neither accepted nor applied (rule S3).
    Installing,
    /// This process has dropped the shard's data. Only set under partial replication: see `spread.rs`.
    Dropped,
    /// This process has a read lease, so it marks the keys of each new entry (rule F3).
    Marking,
    /// The disk queue is full, so a leader appends no requests. The log notifies the host when this flag is outdated.
    DiskFull,
    /// The host needs the state at a single index, so no further entry is started (rule S1).
    ApplyHeld,
    /// Another process leads, and the connection to it is open.
    LeaderConnected,
    /// The host wants to be called after each `appendReply`.
    ReportsReplies,
    /// The host wants to be called when entries were applied.
    ReportsApplied,
    /// The host wants to be called after every entry, and to see all `propose` frames. Only set under partial
    /// replication: see `spread.rs`.
    ReportsEntries,
    /// The host wants to be called before new requests from this process are sent.
    ReportsRequests,
    /// The log is larger than the data, so a leader sends a snapshot to a follower with an empty log (rule S6).
    LogExceedsData,
}

/// A set of conditions, with one bit for each.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions(pub u32);

impl Conditions {
    /// Whether the set contains `condition`.
    pub fn has(self, condition: Condition) -> bool {
        self.0 & (1 << condition as u32) != 0
    }
}
