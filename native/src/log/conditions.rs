//! Flags by which the driver (the TypeScript code that calls this library) tells the log about its own state, and
//! subscribes to events.

/// A flag by which the driver reports its state or asks to be notified.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    /// The current term is not durable yet, so no `appendReply` may be sent (section 2.11).
    TermUnsynced,
    /// A leadership transfer is in progress, so the leader appends no requests (rule E9).
    Transferring,
    /// A snapshot is being loaded, so entries are neither accepted nor applied (rule S3).
    Installing,
    /// This process has dropped the shard's data. Only set under partial replication: see `partial.rs`.
    Dropped,
    /// This follower serves reads under a lease, so it marks each new entry's keys dirty: they cannot be read locally
    /// until the entry is applied (rule F3).
    Marking,
    /// The disk queue is full, so a leader appends no requests. When the queue fills or drains, the log notifies the
    /// driver, which updates this flag.
    DiskFull,
    /// Applying is paused, because the driver needs the state at a single index, as for a snapshot (rule S1).
    ApplyHeld,
    /// Another process leads, and the connection to it is open.
    LeaderConnected,
    /// The driver wants to be called after each `appendReply`.
    ReportsReplies,
    /// The driver wants to be called when entries were applied.
    ReportsApplied,
    /// The driver wants to be called after every entry, and to see all `propose` frames. Only set under partial
    /// replication: see `partial.rs`.
    ReportsEntries,
    /// The driver wants to be called before new requests from this process are sent.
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
