//! The session runs that a leader has received and not appended yet.

use crate::log::MemberId;
use std::collections::VecDeque;

/// The size of the waiting runs above which further ones are refused.
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// The session runs that wait for an entry.
#[derive(Debug, Default)]
pub struct Proposals {
    /// The runs of each sender, in the order of their turns. In a single queue, a process that sends a long request
    /// in many parts would delay all others until its end (rule X6). No sender has an empty queue.
    senders: VecDeque<(MemberId, VecDeque<Vec<u8>>)>,
    bytes: usize,
}

impl Proposals {
    /// Whether runs of `sender` may be added. A sender without waiting runs is never refused, because it would then
    /// pause while the senders that have filled the queue fill it again.
    pub fn accepts(&self, sender: MemberId) -> bool {
        self.bytes <= BYTES_MAX || self.senders.iter().all(|(id, _)| *id != sender)
    }

    pub fn add(&mut self, sender: MemberId, run: Vec<u8>) {
        self.bytes += run.len();
        match self.senders.iter_mut().find(|(id, _)| *id == sender) {
            Some((_, runs)) => runs.push_back(run),
            None => self.senders.push_back((sender, VecDeque::from([run]))),
        }
    }

    /// Returns the size of the run that has its turn, or `None` if no run waits.
    pub fn next_bytes(&self) -> Option<usize> {
        self.senders.front()?.1.front().map(Vec::len)
    }

    /// Removes the run that has its turn. Its sender gets the next turn after all others.
    pub fn take(&mut self) -> Option<(MemberId, Vec<u8>)> {
        let (sender, mut runs) = self.senders.pop_front()?;
        let run = runs.pop_front()?;
        self.bytes -= run.len();
        if !runs.is_empty() {
            self.senders.push_back((sender, runs));
        }
        Some((sender, run))
    }

    /// Removes all runs, and returns their senders.
    pub fn clear(&mut self) -> impl Iterator<Item = MemberId> + use<> {
        std::mem::take(self).senders.into_iter().map(|(sender, _)| sender)
    }
}
