//! Reads under a read lease that have found a marked key (rule F8).
//!
//! The log of a holder contains every committed entry, so it need not ask the leader for the commit index. Its read waits
//! until the entries are applied that the holder has now. The caller uses a read barrier if that is refused or takes long.

use super::Mailbox;
use super::mailbox::Replies;
use crate::log::{Entries, Index, Ms, NEVER};
use crate::replica::{Outcome, OutcomeKind};
use std::collections::VecDeque;

/// The last entries may commit late or never, for example while another holder is paused. A read barrier does not wait
/// for them.
const WAIT_MS_MAX: Ms = 10.0;

/// The reads of one caller that wait together.
#[derive(Clone, Copy, Debug)]
pub struct ReadWait {
    /// The number of the shard.
    pub shard: u16,
    /// The number of the calling thread.
    pub caller: usize,
    /// The number in the outcome: `Reply` if the reads may run, and `Gone` if they need a read barrier.
    pub id: u64,
    /// The lease clock after the last of the reads has begun. The worker's own time would not do: it can pause after
    /// reading the clock, and then find a read that has begun after the end of the lease.
    pub at: Ms,
}

/// The waiting reads of one shard.
#[derive(Debug, Default)]
pub struct WaitingReads {
    /// The end of the read lease, or 0, and its bound (rule F4). The host sets both.
    pub lease_until: Ms,
    pub bound: Index,
    /// Each with the index that has to be applied, and the time at which it is refused.
    waiting: VecDeque<(ReadWait, Index, Ms)>,
    /// The highest index for which the leader knows that a caller waits.
    reported: Index,
}

impl WaitingReads {
    pub fn add(&mut self, now: Ms, read: ReadWait, entries: &Entries) {
        if read.at < self.lease_until {
            let index = self.bound.max(entries.last_index());
            self.waiting.push_back((read, index, now + WAIT_MS_MAX));
        } else {
            self.waiting.push_front((read, Index::MAX, now));
        }
    }

    /// When the next read is refused.
    pub fn deadline(&self) -> Ms {
        self.waiting.front().map_or(NEVER, |(_, _, deadline)| *deadline)
    }

    /// Ends the reads that may run or have waited too long. Returns whether the leader has to be told of the others,
    /// because it would otherwise delay the commit index (rule R10).
    pub fn end(&mut self, now: Ms, entries: &Entries, mailbox: &Mailbox) -> bool {
        let applied = entries.applied();
        let is_over =
            |(_, index, deadline): &mut (ReadWait, Index, Ms)| *index <= applied || *deadline <= now;
        while let Some((read, index, _)) = self.waiting.pop_front_if(is_over) {
            let kind = if index <= applied {
                OutcomeKind::Reply
            } else {
                OutcomeKind::Gone
            };
            let (mut replies, seq, reply) = (Replies::new(mailbox, read.shard), read.id, &[]);
            replies.add(read.caller, Outcome { kind, seq, reply });
            replies.deliver();
        }
        let awaited = self.waiting.back().map_or(0, |(_, index, _)| *index);
        std::mem::replace(&mut self.reported, awaited) < awaited && awaited > entries.commit()
    }
}
