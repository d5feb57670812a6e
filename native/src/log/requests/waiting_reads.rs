//! Reads that found a write in flight on their key, and wait for it locally (rules F8, F10 and F12).
//!
//! A follower with a read lease has every committed entry, and a commit page shows the commit index. Either way, the
//! process need not ask the leader: the read just waits until that index is applied. If the wait is rejected or times
//! out, the caller falls back to a read barrier (ReadIndex).

use super::Mailbox;
use super::mailbox::Replies;
use crate::keyspace::{INTENT_LIFE_NS, Intent, PageView};
use crate::log::{Entries, Index, Ms, NEVER};
use crate::state_machine::{Outcome, OutcomeKind};
use std::collections::VecDeque;
use std::sync::Arc;

/// How long a read waits before falling back to a read barrier (ReadIndex). The last entries may commit late or never,
/// for example while another follower with a read lease is stalled, and a read barrier does not wait for them.
const WAIT_MS_MAX: Ms = 10.0;
const NS_PER_MS: f64 = 1e6;

/// A group of reads from one thread, waiting for entries to be applied.
#[derive(Debug)]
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
    /// The intents that reads had found by then. Later ones must not count: their write may be waiting in its
    /// connection for these very reads.
    pub intents: Vec<Intent>,
}

/// The wait for writes that some process of the directory has sent (rule F12).
#[derive(Debug)]
struct IntentWait {
    page: Arc<PageView>,
    intents: Vec<Intent>,
    /// The last entry with one of these writes, once all are appended. It is looked up only once, because the slot of a
    /// hot key always has a later one.
    index: Option<Index>,
    lapses_at: Ms,
}

impl IntentWait {
    fn new(page: Arc<PageView>, intents: Vec<Intent>, now: Ms) -> Option<IntentWait> {
        let now_ns = (now * NS_PER_MS) as u64;
        let lapses_at_ns = intents.iter().map(|intent| page.lapses_at_ns(*intent)).max()?;
        Some(IntentWait {
            // The time is from another process, whose clock may have been tampered with.
            lapses_at: lapses_at_ns.min(now_ns + INTENT_LIFE_NS) as f64 / NS_PER_MS,
            index: None,
            page,
            intents,
        })
    }

    fn is_over(&mut self, now: Ms, applied: Index) -> bool {
        let later = |last: Index, intent: &Intent| Some(last.max(self.page.index_of(*intent)?));
        self.index = self.index.or_else(|| self.intents.iter().try_fold(0, later));
        let is_over = self.index.is_some_and(|index| index <= applied) || self.lapses_at <= now;
        if is_over {
            self.page.forget_intents(&self.intents);
        }
        is_over
    }
}

#[derive(Debug)]
struct Waiting {
    read: ReadWait,
    /// Delays both the reads and their fallback, because a read barrier covers only committed entries.
    intent: Option<IntentWait>,
    /// The reads are linearizable once this index is applied. They fall back at `deadline`.
    index: Index,
    deadline: Ms,
}

/// One shard's reads that found a write in flight on their key, and wait for that write to be applied.
#[derive(Debug, Default)]
pub struct WaitingReads {
    /// When the read lease expires, or 0, and the index that must be applied before any read (rule F4). Set by the
    /// driver.
    pub lease_until: Ms,
    pub bound: Index,
    waiting: VecDeque<Waiting>,
    /// The highest index whose commit this follower has asked the leader to announce without delay.
    reported: Index,
}

impl WaitingReads {
    pub fn add(&mut self, now: Ms, mut read: ReadWait, entries: &Entries, page: Option<Arc<PageView>>) {
        let of_page = |page: &Arc<PageView>| page.read_index((read.at * NS_PER_MS) as u64);
        let of_lease = || (read.at < self.lease_until).then(|| self.bound.max(entries.last_index()));
        let index = page.as_ref().and_then(of_page).or_else(of_lease);
        let intents = std::mem::take(&mut read.intents);
        let waiting = Waiting {
            read,
            intent: page.and_then(|page| IntentWait::new(page, intents, now)),
            index: index.unwrap_or(Index::MAX),
            deadline: index.map_or(now, |_| now + WAIT_MS_MAX),
        };
        // A refusal need not wait for the reads ahead of it. Its barrier would complete those too, so it must not
        // overtake any that wait for an intent.
        if index.is_none()
            && self
                .waiting
                .iter()
                .chain([&waiting])
                .all(|one| one.intent.is_none())
        {
            self.waiting.push_front(waiting);
        } else {
            self.waiting.push_back(waiting);
        }
    }

    /// When the next read times out.
    pub fn deadline(&self) -> Ms {
        let of = |first: &Waiting| {
            first
                .intent
                .as_ref()
                .map_or(first.deadline, |wait| wait.lapses_at)
        };
        self.waiting.front().map_or(NEVER, of)
    }

    /// Completes the reads that may run or have timed out. Returns whether the leader must be told that reads are still
    /// waiting, because it might otherwise delay announcing the commit index (rule R10).
    pub fn end(&mut self, now: Ms, entries: &Entries, mailbox: &Mailbox) -> bool {
        let applied = entries.applied();
        for waiting in &mut self.waiting {
            waiting.intent.take_if(|wait| wait.is_over(now, applied));
        }
        let is_over =
            |one: &mut Waiting| one.intent.is_none() && (one.index <= applied || one.deadline <= now);
        while let Some(Waiting { read, index, .. }) = self.waiting.pop_front_if(is_over) {
            let kind = if index <= applied {
                OutcomeKind::Reply
            } else {
                OutcomeKind::Gone
            };
            let (mut replies, seq, reply) = (Replies::new(mailbox, read.shard), read.id, &[]);
            replies.add(read.caller, Outcome { kind, seq, reply });
            replies.deliver();
        }
        // The voter of a commit page announces every commit immediately (rule F11).
        let last = self.waiting.back().filter(|last| last.read.at < self.lease_until);
        let awaited = last.map_or(0, |last| last.index);
        std::mem::replace(&mut self.reported, awaited) < awaited && awaited > entries.commit()
    }
}
