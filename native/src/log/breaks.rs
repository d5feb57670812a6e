//! Deliberate defects, which the simulator has to find. `test/sim/log-breaks.ts` makes most of them by wrong calls. These
//! are the rules that no call can break. Only a build with the feature `breaks` contains their switch.

/// One wrong rule. `SWITCHES` in `test/sim/switches.ts` has the same order.
#[derive(Clone, Copy)]
pub(crate) enum Break {
    /// Entries of an earlier term commit by count (rule R5).
    CommitOldTerm,
    /// An `append` truncates the uncommitted entries that it overlaps, equal or not (rule R1).
    TruncateWithoutCompare,
    /// `requests/own/spread.rs` accepts an outcome although an earlier one is missing.
    OutcomeAfterGap,
    /// A log file keeps the entries after a snapshot that they contradict (rule S3).
    MarkKeepsConflict,
}

#[cfg(feature = "breaks")]
thread_local! {
    /// The number of the rule that all logs of this thread break.
    pub static BROKEN: std::cell::Cell<Option<u32>> = const { std::cell::Cell::new(None) };
}

impl Break {
    #[cfg(feature = "breaks")]
    pub(crate) fn is_on(self) -> bool {
        BROKEN.get() == Some(self as u32)
    }

    #[cfg(not(feature = "breaks"))]
    pub(crate) const fn is_on(self) -> bool {
        false
    }
}
