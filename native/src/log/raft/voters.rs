//! The quorums of a configuration (rule C1).

use crate::log::{Index, MemberId};
use smallvec::SmallVec;

/// The processes whose logs count for a commit.
#[derive(Clone, Debug, Default)]
pub struct Voters {
    /// The voters of the newest configuration.
    pub current: Vec<MemberId>,
    /// The old voters during a joint-consensus membership change. Otherwise empty.
    pub outgoing: Vec<MemberId>,
}

impl Voters {
    /// Returns the highest index that a majority has reached. A membership change needs a majority of both sets.
    pub fn quorum_index(&self, reached_by: impl Fn(MemberId) -> Index) -> Index {
        let of_majority = |voters: &[MemberId]| {
            let mut indexes: SmallVec<Index, 8> = voters.iter().map(|id| reached_by(*id)).collect();
            indexes.sort_unstable();
            indexes.iter().rev().nth(voters.len() / 2).copied()
        };
        let index = of_majority(&self.current).unwrap_or(0);
        of_majority(&self.outgoing).map_or(index, |other| index.min(other))
    }
}
