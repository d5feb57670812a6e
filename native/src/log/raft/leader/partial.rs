//! What a leader sends to a follower that has dropped its data, and so can only use a snapshot (rule H7).

use super::{Progress, Sender};

impl Sender<'_> {
    /// Asks the driver to send a snapshot, unless the backoff after a failed one is still running.
    pub(super) fn supply_snapshot(&mut self, progress: &mut Progress) {
        if self.now >= progress.probe_at {
            self.request_snapshot(progress);
        }
    }
}
