//! One term as the leader: sends entries to the followers, and commits them (rules R3 to R6, R10, E7 and F2).

mod partial;

use super::progress::State;
use super::{Entries, Entry, EntryId, Progress, Supply, Voters};
use crate::log::breaks::Break;
use crate::log::frames::{Append, ENTRIES_MAX, Envelope};
use crate::log::outbox::Outbox;
use crate::log::{Condition, Conditions, Fault, Index, LONG_AGO, MemberId, Ms, NEVER, Options, Term};
use std::collections::vec_deque::Iter;

/// When commits are at most this far apart, the new commit index waits this long to piggyback on the next entry
/// (rule R10).
const COMMIT_DELAY_MS: Ms = 2.0;

/// The latest commit index to announce, when it was reached, and when to send it alone if no entry has carried it.
#[derive(Debug)]
struct Announcement {
    index: Index,
    at: Ms,
    send_at: Ms,
}

/// The state of a leader.
#[derive(Debug)]
pub struct Leader {
    id: MemberId,
    term: Term,
    /// Nothing commits before this time, because an earlier leader may still serve reads (rule E7).
    barrier_until: Ms,
    voters: Voters,
    followers: Vec<Progress>,
    /// The processes that may hold a read lease. Commits wait for each of them, even after it has left `followers`,
    /// because it may still be serving local reads (rule F2).
    pub leaseholders: Vec<MemberId>,
    /// The followers that need a snapshot, until the driver takes them.
    pub snapshots: Vec<MemberId>,
    /// When the commit index last advanced. The leader steps down if commits stall for too long (rule E10).
    pub committed_at: Ms,
    announcement: Announcement,
    is_commit_delayed: bool,
}

impl Leader {
    /// Begins a term. Nothing commits until the driver has called [`Leader::set_members`].
    pub fn new(id: MemberId, term: Term, barrier_until: Ms, entries: &Entries) -> Leader {
        Leader {
            id,
            term,
            barrier_until,
            voters: Voters::default(),
            followers: Vec::new(),
            leaseholders: Vec::new(),
            snapshots: Vec::new(),
            committed_at: LONG_AGO,
            announcement: Announcement {
                index: entries.applied(),
                at: LONG_AGO,
                send_at: LONG_AGO,
            },
            is_commit_delayed: false,
        }
    }

    /// Sets the voters, and the followers in the order of `ids`. A new follower is first probed at the end of the log.
    pub fn set_members(&mut self, now: Ms, entries: &Entries, voters: Voters, ids: &[MemberId]) {
        let mut before = std::mem::take(&mut self.followers);
        let keep_or_add = |&id: &MemberId| match before.iter().position(|progress| progress.id == id) {
            Some(position) => before.swap_remove(position),
            None => Progress::new(id, entries.last_index() + 1, now),
        };
        self.followers = ids.iter().map(keep_or_add).collect();
        self.voters = voters;
    }

    /// All other voters, and the connected non-voters (rule C9).
    pub fn followers(&self) -> &[Progress] {
        &self.followers
    }

    /// Returns `None` if the process is neither a voter nor connected.
    pub fn follower_mut(&mut self, id: MemberId) -> Option<&mut Progress> {
        self.followers.iter_mut().find(|progress| progress.id == id)
    }

    fn follower(&self, id: MemberId) -> Option<&Progress> {
        self.followers.iter().find(|progress| progress.id == id)
    }

    /// Returns the index that a quorum has on disk. The leader's own log counts only as far as it is durable (rule R4).
    pub fn quorum_index(&self, entries: &Entries) -> Index {
        self.voters.quorum_index(|id| {
            if id == self.id {
                return entries.durable();
            }
            let counted = self.follower(id).filter(|progress| !progress.has_lost_state);
            counted.map_or(0, |progress| progress.matched)
        })
    }

    /// Advances the commit index to the highest index that a quorum (rule R5) and every follower with a read lease
    /// (rule F2) have.
    ///
    /// An entry of an earlier term is not safe just because a quorum has it: a peer with a later last term could still
    /// be elected and overwrite it (thesis, 3.6.2). So it only commits together with an entry of the current term.
    pub fn commit(&mut self, now: Ms, entries: &mut Entries) -> Result<(), Fault> {
        if entries.commit() == entries.last_index() || now < self.barrier_until {
            return Ok(());
        }
        let matched = |id: &MemberId| self.follower(*id).map_or(0, |progress| progress.matched);
        let held = self.leaseholders.iter().map(matched);
        let index = held.fold(self.quorum_index(entries), Index::min);
        // A `Break` is an injected bug, which only the simulator enables.
        let is_own = entries.term(index) == Some(self.term) || Break::CommitOldTerm.is_on();
        if index <= entries.commit() || !is_own {
            return Ok(());
        }
        self.committed_at = now;
        entries.commit_to(index)
    }

    /// Finds the followers that have not acknowledged anything for `timeout_ms` (rule R3).
    pub fn check_timeouts(&mut self, now: Ms, timeout_ms: Ms) {
        for progress in &mut self.followers {
            progress.check_timeout(now, timeout_ms);
        }
    }

    /// When a delayed commit index has to be sent.
    pub fn wake_at(&self) -> Ms {
        if self.is_commit_delayed {
            self.announcement.send_at
        } else {
            NEVER
        }
    }

    /// Sends entries, probes and the commit index to all followers that can receive them.
    pub(in crate::log) fn send(
        &mut self,
        now: Ms,
        entries: &Entries,
        options: &Options,
        conditions: Conditions,
        outbox: &mut Outbox,
    ) {
        if entries.applied() > self.announcement.index {
            // If commits come in quick succession, the next entry will probably be sent soon and can carry the commit
            // index, which saves a message per write. An isolated commit is announced immediately (rule R10).
            let is_series = now - self.announcement.at <= COMMIT_DELAY_MS;
            self.announcement = Announcement {
                index: entries.applied(),
                at: now,
                send_at: if is_series { now + COMMIT_DELAY_MS } else { now },
            };
        }
        let mut sender = Sender {
            now,
            term: self.term,
            entries,
            options,
            outbox,
            snapshots: &mut self.snapshots,
        };
        self.is_commit_delayed = false;
        for progress in self
            .followers
            .iter_mut()
            .filter(|progress| !progress.has_lost_state)
        {
            match (progress.supply, progress.state) {
                (Supply::Nothing, _) | (_, State::Snapshot) => {}
                // Only under partial replication: see `leader/partial.rs`.
                (Supply::Snapshot, _) => sender.supply_snapshot(progress),
                (Supply::Entries | Supply::Applied, State::Probe) => {
                    // An empty follower gets a snapshot if the log is larger than the data (rule S6). Each rejection
                    // triggers only one attempt, so if the snapshot fails, the follower gets the entries.
                    if std::mem::take(&mut progress.is_empty) && conditions.has(Condition::LogExceedsData) {
                        sender.request_snapshot(progress);
                    } else {
                        sender.probe(progress);
                    }
                }
                (Supply::Entries | Supply::Applied, State::Replicate) => {
                    sender.replicate(progress);
                    self.is_commit_delayed |= sender.delays_commit(progress, self.announcement.send_at);
                }
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Entries,
    /// No entries. The follower replies whether it has the previous entry.
    Probe,
    /// No entries, and no reply unless the follower rejects the message.
    Commit,
}

/// The context for one pass of sending `append` messages, shared by all followers.
struct Sender<'a> {
    now: Ms,
    term: Term,
    entries: &'a Entries,
    options: &'a Options,
    outbox: &'a mut Outbox,
    snapshots: &'a mut Vec<MemberId>,
}

impl Sender<'_> {
    /// Asks the driver to send a snapshot. The driver can learn that the follower has loaded one before the
    /// `snapshotReply` arrives. Until then, the follower still appears to need a snapshot, so the leader waits for that
    /// reply instead of sending another.
    fn request_snapshot(&mut self, progress: &mut Progress) {
        if self.now >= progress.replying_until && progress.state != State::Snapshot {
            progress.enter(State::Snapshot);
            self.snapshots.push(progress.id);
        }
    }

    /// Sends a probe, at most once every two heartbeats. The first probe carries entries, because the logs usually
    /// match and that saves a round trip. Retries are empty, so that a slow follower does not get the same entries over
    /// and over. So is a probe for evicted entries, which does not wait for the disk.
    fn probe(&mut self, progress: &mut Progress) {
        if self.now < progress.probe_at || !self.outbox.has_room(progress.id) {
            return;
        }
        let content = if progress.was_probed || self.entries.get(progress.next).is_none() {
            Content::Probe
        } else {
            Content::Entries
        };
        if self.append(progress, content).is_some() {
            progress.was_probed = true;
            progress.probe_at = self.now + 2.0 * self.options.heartbeat_ms;
        }
    }

    /// Returns the last entry that the follower may receive now.
    fn last_for(&self, progress: &Progress) -> Index {
        if progress.feeds_applied() {
            self.entries.applied()
        } else {
            self.entries.last_index()
        }
    }

    fn replicate(&mut self, progress: &mut Progress) {
        if std::mem::take(&mut progress.is_overdue) {
            self.append(progress, Content::Probe);
        }
        while progress.next <= self.last_for(progress)
            && progress.has_room(&self.options.limits)
            && self.outbox.has_room(progress.id)
            && let Some((last, bytes)) = self.append(progress, Content::Entries)
        {
            progress.sent(self.now, last, bytes);
        }
    }

    /// Sends the commit index on its own if no entry has carried it: immediately if a caller on the follower is waiting
    /// for it, and otherwise at `send_at` (rule R10). Returns whether it is still being held back.
    fn delays_commit(&mut self, progress: &mut Progress, send_at: Ms) -> bool {
        if progress.sent_commit >= self.entries.applied() || !self.outbox.has_room(progress.id) {
            return false;
        }
        let is_due =
            progress.awaited > progress.sent_commit || self.now >= send_at || progress.feeds_applied();
        if is_due {
            self.append(progress, Content::Commit);
        }
        !is_due
    }

    /// Sends one `append` from `progress.next` on, and returns its last index and the size of its data. Returns `None` if
    /// the entry before it is compacted, so that the follower needs a snapshot, or if the entries are still being read.
    fn append(&mut self, progress: &mut Progress, content: Content) -> Option<(Index, u64)> {
        let index = progress.next - 1;
        let Some(term) = self.entries.term(index) else {
            self.request_snapshot(progress);
            return None;
        };
        let (last, feeds_applied) = (self.last_for(progress), progress.feeds_applied());
        let available = if content == Content::Entries {
            // After a failed read, the driver compacts the log past the damage, and the follower gets a snapshot.
            let fetched = progress.reader.fetch(self.entries, index, last);
            fetched.ok().filter(|entries| entries.len() > 0)?
        } else {
            Iter::default()
        };
        let (count, bytes) = self.fitting(available.clone());
        let append = Append {
            previous: EntryId { index, term },
            commit: self.entries.applied(),
            sent_at: self.now,
            is_quiet: match content {
                Content::Entries => feeds_applied && progress.quiet.extend(bytes, &self.options.limits),
                Content::Probe => false,
                Content::Commit => true,
            },
        };
        let envelope = Envelope {
            from: self.options.id,
            to: progress.id,
            term: self.term,
        };
        let out = self.outbox.to(progress.id);
        append.write(self.options.shard, envelope, available.take(count), out);
        if progress.awaited > progress.sent_commit {
            self.outbox.hurry(progress.id);
        }
        progress.sent_commit = append.commit;
        Some((index + count as u64, bytes))
    }

    /// Returns how many of `entries` fit in a message, and the size of their data. The first entry always fits.
    fn fitting(&self, entries: Iter<'_, Entry>) -> (usize, u64) {
        let (mut count, mut bytes) = (0, 0);
        for entry in entries.take(ENTRIES_MAX as usize) {
            let with_entry = bytes + entry.data.len() as u64;
            if count > 0 && with_entry > self.options.limits.append_bytes {
                break;
            }
            (count, bytes) = (count + 1, with_entry);
        }
        (count, bytes)
    }
}
