//! Reads under a read lease that hit a key with a pending write (rule F8).
//!
//! A follower with a read lease has every committed entry, so it need not ask the leader for the commit index. The read
//! just waits until the entries now in the log are applied. If the wait is rejected or times out, the caller falls back
//! to a read barrier (ReadIndex).

use super::Mailbox;
use super::mailbox::Replies;
use crate::log::{Entries, Index, Ms, NEVER};
use crate::state_machine::{Outcome, OutcomeKind};
use std::collections::VecDeque;

/// How long a read waits before falling back to a read barrier (ReadIndex). The last entries may commit late or never,
/// for example while another follower with a read lease is stalled, and a read barrier does not wait for them.
const WAIT_MS_MAX: Ms = 10.0;

/// A group of follower reads from one thread, waiting for the entries now in the log to be applied.
#[derive(Clone, Copy, Debug)]
pub struct ReadWait {
    /// The number of the shard.
    pub shard: u16,
    /// The number of the calling thread.
    pub caller: usize,
    /// Identifies this group of reads in the response, which either lets them run locally (`Reply`) or makes them fall
    /// back to ReadIndex (`Gone`).
    pub id: u64,
    /// The monotonic time, read by the caller after the last of the reads began. The worker's own time would not do:
    /// the worker can pause after reading the clock, and then pick up a read that began after the lease expired.
    pub at: Ms,
}

/// One shard's follower reads that hit a key with a pending write, and wait for that write to be applied.
#[derive(Debug, Default)]
pub struct WaitingReads {
    /// When the read lease expires, or 0, and the index that must be applied before any read (rule F4). Set by the
    /// driver.
    pub lease_until: Ms,
    pub bound: Index,
    /// Each wait, with the index that must be applied and its deadline.
    waiting: VecDeque<(ReadWait, Index, Ms)>,
    /// The highest index whose commit this follower has asked the leader to announce without delay.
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

    /// When the next read times out.
    pub fn deadline(&self) -> Ms {
        self.waiting.front().map_or(NEVER, |(_, _, deadline)| *deadline)
    }

    /// Completes the reads that may run or have timed out. Returns whether the leader must be told that reads are still
    /// waiting, because it might otherwise delay announcing the commit index (rule R10).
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
