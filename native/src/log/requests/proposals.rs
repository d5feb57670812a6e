//! The session runs (batches of one session's requests) that a leader has received but not appended yet.

use crate::log::MemberId;
use std::collections::VecDeque;

/// Above this many queued bytes, further runs are rejected.
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// The session runs that wait for an entry.
#[derive(Debug, Default)]
pub struct Proposals {
    /// One queue per sender, served round-robin. With a single queue, a process that sends a large request in many
    /// parts would block all other senders until it is done (rule X6). No queue is empty.
    senders: VecDeque<(MemberId, VecDeque<Vec<u8>>)>,
    bytes: usize,
}

impl Proposals {
    /// Whether runs from `sender` may be added. A sender with nothing queued is never rejected, or it could starve:
    /// while it backs off, the senders that filled the queue would fill it again.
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

    /// Returns the size of the next run, or `None` if nothing is queued.
    pub fn next_bytes(&self) -> Option<usize> {
        self.senders.front()?.1.front().map(Vec::len)
    }

    /// Removes the next run, and moves its sender to the back of the rotation.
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
