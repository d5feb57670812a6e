//! The facts of the host on which the log depends, and the events for which the host waits.

/// One fact or request of the host. `CONDITIONS` in `src/raft/native-log.ts` has the same order.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    /// The current term is not on the disk yet, so no reply may leave (section 2.11).
    TermUnsynced,
    /// The leader transfers its leadership, so it appends no requests (rule E9).
    Transferring,
    /// A snapshot is being loaded, so entries are neither accepted nor applied (rule S3).
    Installing,
    /// Never set by default: see `spread.rs`.
    Dropped,
    /// This process has a read lease, so it marks the keys of each new entry (rule F3).
    Marking,
    /// The queue of the disk is full, so a leader appends no requests. The log reports when this has to change.
    DiskFull,
    /// The host needs the state at a single index, so no further entry is started (rule S1).
    ApplyHeld,
    /// Another process leads, and the connection to it is open.
    LeaderConnected,
    /// The host wants to be called after each `appendReply`.
    ReportsReplies,
    /// The host wants to be called when entries were applied.
    ReportsApplied,
    /// The host wants to be called between any two entries, and to see all `propose` frames. Never set by default: see `spread.rs`.
    ReportsEntries,
    /// The host wants to be called before new requests of this process leave.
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
