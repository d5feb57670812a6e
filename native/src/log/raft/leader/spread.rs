//! What a leader sends to a follower that has dropped its data, and so only has use for a snapshot (rule H7).

use super::{Progress, Sender};

impl Sender<'_> {
    /// Asks the host for a snapshot, unless the pause after a failed one still lasts.
    pub(super) fn supply_snapshot(&mut self, progress: &mut Progress) {
        if self.now >= progress.probe_at {
            self.request_snapshot(progress);
        }
    }
}
