//! Tracks this process's requests to one shard until their outcomes are known. Requests are numbered and sent in order.
//! Those that may have been lost with a connection are resent, in the same order and with the same numbers (rules X1 to
//! X4). `state_machine::Sessions` is the receiving side.
//!
//! A process never closes its session. The session expires, just as it would have to if the process crashed.

use super::Submission;
use super::mailbox::Replies;
use crate::log::frames::write_sized;
use crate::log::{Fault, Index, Ms, NEVER};
use crate::random::Rng;
use crate::state_machine::{BatchHeader, Control, Cursor, Outcome, OutcomeKind, SessionId};
use std::collections::{BTreeSet, VecDeque};

/// The no-op that replaces a cancelled request, so that the session's sequence numbers have no gap.
const PLACEHOLDER: &[u8] = b"*1\r\n$4\r\nPING\r\n";
/// The maximum size of one batch of requests sent to the leader, unless a single [`Chunk`] is larger.
const BATCH_BYTES_MAX: usize = 256 * 1024;
/// The maximum size of the requests in flight to the leader, unless a single chunk is larger.
const WINDOW_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Chunks whose callers have stopped waiting stay queued, to keep the sequence numbers contiguous. Above this many,
/// they are dropped.
const ABANDONED_MAX: usize = 1024;
/// How often an idle session sends a keep-alive, so that it does not expire.
const TOUCH_AFTER_MS: Ms = 120_000.0;
/// A session that has been idle this long may expire soon, so it is replaced before the next request.
const RENEW_AFTER_MS: Ms = crate::state_machine::IDLE_MS as Ms / 2.0;

/// Why a request gets no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AbandonCode {
    /// This process is not hearing from any leader.
    NoQuorum,
    /// The request timed out although there is a leader.
    Timeout,
    /// The session has ended, and the request may have been executed before.
    SessionExpired,
    /// The caller has cancelled the request before it was sent.
    Withdrawn,
}

/// Consecutive requests of one caller that get no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Abandoned {
    /// The number of the calling thread.
    pub caller: usize,
    /// The id that the caller has given to the first request.
    pub first_id: u64,
    /// The number of requests.
    pub count: u64,
    /// Why the requests get no reply.
    pub code: AbandonCode,
    /// Whether the requests were sent, and so may have been executed or may still be.
    pub may_take_effect: bool,
}

#[derive(Debug)]
struct Chunk {
    submission: Submission,
    /// The sequence number of the first request.
    first_seq: u64,
    deadline: Ms,
    /// How often the chunk was sent: an upper bound on how many log entries contain it in the current session.
    times_sent: u32,
    /// Whether the caller no longer waits for any of the requests, as after a timeout.
    is_abandoned: bool,
    /// The ids of the requests that the caller has withdrawn. The replies to the no-ops that replace them must not
    /// reach the caller, because they could overtake the notification of the withdrawal.
    withdrawn: BTreeSet<u64>,
}

impl Chunk {
    fn end_seq(&self) -> u64 {
        self.first_seq + self.submission.count
    }

    fn bytes(&self) -> usize {
        self.submission.requests.len()
    }

    /// Returns the caller's id of a request.
    fn id_of(&self, seq: u64) -> u64 {
        self.submission.first_id + (seq - self.first_seq)
    }

    /// Replaces the requests that `is_cancelled` selects with `PLACEHOLDER`. The chunk must never have been sent.
    fn cancel(&mut self, mut is_cancelled: impl FnMut(u64) -> bool) {
        let before = std::mem::take(&mut self.submission.requests);
        let (mut cursor, mut id) = (
            Cursor {
                bytes: &before,
                at: 0,
            },
            self.submission.first_id,
        );
        while let Ok(request) = cursor.sized("a request") {
            let request = if is_cancelled(id) { PLACEHOLDER } else { request };
            write_sized(request, &mut self.submission.requests);
            id += 1;
        }
    }
}

/// The client side of a Raft session: numbers this process's requests, so that retries can be deduplicated.
#[derive(Debug)]
pub struct ClientSession {
    /// This session has handled its results from all log entries up to this index. If it is still not known to be open,
    /// those entries executed none of its requests. The request that opens the session carries this index, so that the
    /// peers can reject a delayed duplicate of that request (rule X4).
    pub seen_index: Index,
    /// Requests that will get no reply, as after a timeout. The shard driver collects them and fails their calls.
    pub abandoned: Vec<Abandoned>,
    random: Rng,
    id: SessionId,
    /// Whether the session is known to be open. Until then, every batch is preceded by a request to open it.
    is_open: bool,
    /// The sequence number of the oldest request whose result is not known yet.
    pending_seq: u64,
    /// The pending requests, grouped as submitted, in sequence order without gaps. Some requests in the first group may
    /// already have completed.
    chunks: VecDeque<Chunk>,
    /// How many chunks at the front have been sent to the current leader, and their total size.
    sent_chunks: usize,
    sent_bytes: usize,
    /// How many chunks at the front are known to be past their deadline. Each is either abandoned or patient.
    overdue_chunks: usize,
    /// By how many the abandoned chunks have grown since they were last dropped.
    newly_abandoned: usize,
    /// The sequence number in the last `Gap` result (a request never reached the log) that triggered a resend.
    gap_seq: u64,
    used_at: Ms,
}

/// Returns 48 random bits, which a JavaScript number represents exactly. Never 0, the session of control requests.
fn new_id(random: &mut Rng) -> SessionId {
    (random.next_u64() >> 16).max(1)
}

impl ClientSession {
    pub fn new(seed: u64) -> ClientSession {
        let mut random = Rng::new(seed);
        ClientSession {
            seen_index: 0,
            abandoned: Vec::new(),
            id: new_id(&mut random),
            random,
            is_open: false,
            pending_seq: 1,
            chunks: VecDeque::new(),
            sent_chunks: 0,
            sent_bytes: 0,
            overdue_chunks: 0,
            newly_abandoned: 0,
            gap_seq: 0,
            used_at: 0.0,
        }
    }

    pub fn id(&self) -> SessionId {
        self.id
    }

    /// The sequence number of the oldest request whose result is not known yet.
    pub fn pending_seq(&self) -> u64 {
        self.pending_seq
    }

    /// The number of requests whose result is not known yet.
    pub fn pending(&self) -> u64 {
        self.end_seq() - self.pending_seq
    }

    fn end_seq(&self) -> u64 {
        self.chunks.back().map_or(self.pending_seq, Chunk::end_seq)
    }

    /// When the next request times out.
    pub fn deadline(&self) -> Ms {
        let first = self.chunks.get(self.overdue_chunks);
        first.map_or(NEVER, |chunk| chunk.deadline)
    }

    /// Whether there are unsent requests that fit in the send window.
    pub fn has_unsent(&self) -> bool {
        let fits = |next: &Chunk| self.sent_bytes == 0 || self.sent_bytes + next.bytes() <= WINDOW_BYTES_MAX;
        self.chunks.get(self.sent_chunks).is_some_and(fits)
    }

    /// Whether requests sent to the current leader are still awaiting their outcomes.
    pub fn is_awaited(&self) -> bool {
        self.sent_chunks > 0
    }

    /// Whether no request of this session has left the process.
    pub fn is_unused(&self) -> bool {
        !self.is_open && !self.has_left()
    }

    fn has_left(&self) -> bool {
        self.chunks.front().is_some_and(|chunk| chunk.times_sent > 0)
    }

    /// Adds a request chunk. `deadline` must not be before that of the previous one.
    pub fn add(&mut self, submission: Submission, deadline: Ms) {
        self.chunks.push_back(Chunk {
            submission,
            first_seq: self.end_seq(),
            deadline,
            times_sent: 0,
            is_abandoned: false,
            withdrawn: BTreeSet::new(),
        });
    }

    /// Marks all requests for resending, after a change of leader or connection, or after requests were lost.
    pub fn resend(&mut self) {
        (self.sent_chunks, self.sent_bytes, self.gap_seq) = (0, 0, 0);
    }

    /// Returns the batch that opens the session. It must precede every other batch until the session is known to be
    /// open.
    pub fn opening(&self) -> Option<Vec<u8>> {
        let (id, unused_index) = (self.id, self.seen_index);
        (!self.is_open).then(|| Control::Open { id, unused_index }.to_batch())
    }

    /// Returns the next requests for the leader as one encoded batch, and counts them as sent.
    pub fn take_batch(&mut self, now: Ms) -> Vec<u8> {
        let (first, mut header, mut bytes) = (self.sent_chunks, self.next_header(), 0);
        for chunk in self.chunks.range_mut(first..) {
            if bytes > 0 && bytes + chunk.bytes() > BATCH_BYTES_MAX {
                break;
            }
            bytes += chunk.bytes();
            header.count += chunk.submission.count as u32;
            chunk.times_sent = chunk.times_sent.saturating_add(1);
            self.sent_chunks += 1;
        }
        self.sent_bytes += bytes;
        self.used_at = now;
        let mut batch = header.begin(bytes);
        for chunk in self.chunks.range(first..self.sent_chunks) {
            batch.extend_from_slice(&chunk.submission.requests);
        }
        batch
    }

    /// Returns the header for the next batch, numbered to follow the requests already sent to the leader.
    fn next_header(&self) -> BatchHeader {
        let next = self.chunks.get(self.sent_chunks);
        BatchHeader {
            session: self.id,
            first_seq: next.map_or(self.end_seq(), |chunk| chunk.first_seq),
            lowest_unacked: self.pending_seq,
            count: 0,
        }
    }

    /// Returns an empty batch that checks for lost requests. The leader appends it after all requests sent so far, and
    /// its outcome is `Gap` if any of them is missing. This avoids resending requests to a leader that is merely slow
    /// (rule X3).
    pub fn inquiry(&mut self) -> Vec<u8> {
        // The requests resent after the last gap may have been lost too, so the same gap must trigger another resend.
        self.gap_seq = 0;
        self.next_header().begin(0)
    }

    /// Returns a keep-alive batch for an idle session, if one is due.
    pub fn touch(&mut self, now: Ms) -> Option<Vec<u8>> {
        if !self.is_open || !(TOUCH_AFTER_MS..RENEW_AFTER_MS).contains(&(now - self.used_at)) {
            return None;
        }
        self.used_at = now;
        Some(Control::Touch(self.id).to_batch())
    }

    /// Starts a new session if this one has been idle for long, unless a sent request still awaits its reply. Called
    /// before sending: the session may have expired while this process was suspended, and the next requests would then
    /// risk `SESSION_EXPIRED`.
    pub fn renew(&mut self, now: Ms) {
        if self.is_open && !self.has_left() && now - self.used_at >= RENEW_AFTER_MS {
            self.restart();
        }
    }

    /// Called when this process may have missed request results, for example because a snapshot replaced their entries.
    /// Any sent request may then have been executed unnoticed, so it is counted as sent more than once (see
    /// `on_expired`).
    pub fn outcomes_missed(&mut self) {
        for chunk in self.chunks.iter_mut().filter(|chunk| chunk.times_sent > 0) {
            chunk.times_sent = chunk.times_sent.saturating_add(1);
        }
    }

    /// Handles the outcome of an applied request, and adds its reply to `replies` if a caller still waits for it.
    pub fn settle(&mut self, outcome: Outcome<'_>, replies: &mut Replies<'_>) -> Result<(), Fault> {
        match outcome.kind {
            OutcomeKind::Forgotten => self.restart(),
            OutcomeKind::Expired => self.on_expired(outcome.seq),
            OutcomeKind::Gap => self.on_gap(outcome.seq)?,
            OutcomeKind::Reply | OutcomeKind::Gone => self.on_reply(outcome, replies),
        }
        Ok(())
    }

    fn on_reply(&mut self, outcome: Outcome<'_>, replies: &mut Replies<'_>) {
        self.is_open = true;
        if !(self.pending_seq..self.end_seq()).contains(&outcome.seq) {
            return;
        }
        self.forget_before(outcome.seq);
        if let Some(chunk) = self.chunks.front().filter(|chunk| !chunk.is_abandoned) {
            let id = chunk.id_of(outcome.seq);
            if !chunk.withdrawn.contains(&id) {
                replies.add(chunk.submission.caller, Outcome { seq: id, ..outcome });
            }
        }
        self.forget_before(outcome.seq + 1);
    }

    /// Resends the pending requests, because one never reached the log. Every later request reports the same gap in the
    /// sequence numbers, so only the first report triggers a resend.
    fn on_gap(&mut self, seq: u64) -> Result<(), Fault> {
        if seq < self.pending_seq {
            return Err(Fault::lost_commit("P4: a snapshot contains all applied requests"));
        }
        self.is_open = true;
        if seq != self.gap_seq {
            self.resend();
            self.gap_seq = seq;
        }
        Ok(())
    }

    /// The session does not exist, so this attempt at the requests from `seq` on had no effect. If the session was
    /// never seen open, the request to open it was lost or too old, and no attempt had any effect. Otherwise the
    /// session has expired, and the outcome of requests that were sent more than once is unknown.
    fn on_expired(&mut self, seq: u64) {
        if self.is_open {
            self.restart_with(|chunk| chunk.times_sent <= 1 && chunk.first_seq >= seq);
        } else {
            self.resend();
        }
    }

    fn forget_before(&mut self, seq: u64) {
        self.pending_seq = seq;
        while let Some(chunk) = self.chunks.pop_front_if(|chunk| chunk.end_seq() <= seq) {
            if self.sent_chunks > 0 {
                self.sent_chunks -= 1;
                self.sent_bytes -= chunk.bytes();
            }
            self.overdue_chunks = self.overdue_chunks.saturating_sub(1);
            self.newly_abandoned = self.newly_abandoned.saturating_sub(chunk.is_abandoned.into());
        }
    }

    /// Fails the requests whose deadline is at or before `until`, except for patient ones (rule X8).
    pub fn expire(&mut self, until: Ms, code: AbandonCode) {
        while let Some(chunk) = self.chunks.get(self.overdue_chunks)
            && chunk.deadline <= until
        {
            if !chunk.submission.is_patient {
                self.abandon(self.overdue_chunks, code);
            }
            self.overdue_chunks += 1;
        }
        if self.newly_abandoned > ABANDONED_MAX {
            self.drop_abandoned();
        }
    }

    /// Fails the patient requests that [`Self::expire`] has spared.
    pub fn expire_patient(&mut self) {
        (0..self.overdue_chunks).for_each(|position| self.abandon(position, AbandonCode::Timeout));
    }

    /// Fails the requests of `caller` up to `last_id` that the current leader has not been sent, except for patient ones.
    pub fn give_up(&mut self, caller: usize, last_id: u64) {
        for position in self.sent_chunks..self.chunks.len() {
            let submission = &self.chunks[position].submission;
            if submission.caller == caller && submission.first_id > last_id {
                break;
            }
            if submission.caller == caller && !submission.is_patient {
                self.abandon(position, AbandonCode::Timeout);
            }
        }
    }

    /// Fails a chunk with `code`. Requests that were never sent are replaced with no-ops. Those that were sent may
    /// still take effect.
    fn abandon(&mut self, position: usize, code: AbandonCode) {
        let chunk = &mut self.chunks[position];
        if std::mem::replace(&mut chunk.is_abandoned, true) {
            return;
        }
        let (seq, may_take_effect) = (chunk.first_seq.max(self.pending_seq), chunk.times_sent > 0);
        if !may_take_effect {
            chunk.cancel(|_| true);
        }
        self.newly_abandoned += 1;
        self.abandoned.push(Abandoned {
            caller: chunk.submission.caller,
            first_id: chunk.id_of(seq),
            count: chunk.end_seq() - seq,
            code,
            may_take_effect,
        });
    }

    /// Drops the abandoned chunks, which pile up without a quorum. Dropping those that were sent takes a new session,
    /// which would fail every sent request. So they stay while a caller awaits one, and the send window bounds them.
    fn drop_abandoned(&mut self) {
        let sent = self.chunks.partition_point(|chunk| chunk.times_sent > 0);
        if self.chunks.range(..sent).all(|chunk| chunk.is_abandoned) {
            self.restart();
        } else {
            self.renumber(sent, self.chunks[sent - 1].end_seq());
        }
    }

    /// Drops the abandoned chunks from `position` on, and numbers the others from `seq`. None of the others may have
    /// been executed, or still be executed under its old number.
    fn renumber(&mut self, position: usize, mut seq: u64) {
        let rest = self.chunks.split_off(position);
        for mut chunk in rest.into_iter().filter(|chunk| !chunk.is_abandoned) {
            (chunk.first_seq, chunk.times_sent) = (seq, 0);
            seq = chunk.end_seq();
            self.chunks.push_back(chunk);
        }
        (self.overdue_chunks, self.newly_abandoned) = (self.overdue_chunks.min(position), 0);
    }

    /// Cancels those of the caller's requests `ids` that were never sent. Requests already sent are unaffected.
    pub fn withdraw(&mut self, caller: usize, mut ids: Vec<u64>) {
        ids.sort_unstable();
        let waiting = self.chunks.iter_mut().filter(|chunk| !chunk.is_abandoned);
        for chunk in waiting.filter(|chunk| chunk.times_sent == 0 && chunk.submission.caller == caller) {
            let position_of = |seq| ids.partition_point(|id| *id < chunk.id_of(seq));
            let ids = &ids[position_of(chunk.first_seq)..position_of(chunk.end_seq())];
            if !ids.is_empty() {
                chunk.cancel(|id| ids.binary_search(&id).is_ok());
                chunk.withdrawn.extend(ids);
                chunk.is_abandoned = chunk.withdrawn.len() as u64 == chunk.submission.count;
                self.newly_abandoned += usize::from(chunk.is_abandoned);
            }
            self.abandoned.extend(ids.iter().map(|&first_id| Abandoned {
                caller,
                first_id,
                count: 1,
                code: AbandonCode::Withdrawn,
                may_take_effect: false,
            }));
        }
    }

    /// Starts a new session, abandoning the requests that were already sent.
    pub fn restart(&mut self) {
        self.restart_with(|chunk| chunk.times_sent == 0);
    }

    /// Starts a new session. Fails the oldest requests with `SessionExpired`, because they may have been executed. From
    /// the first chunk for which `had_no_effect` holds, requests are kept and renumbered.
    fn restart_with(&mut self, had_no_effect: impl Fn(&Chunk) -> bool) {
        let is_kept = |chunk: &Chunk| !chunk.is_abandoned && had_no_effect(chunk);
        let failed = self.chunks.iter().take_while(|chunk| !is_kept(chunk)).count();
        (0..failed).for_each(|position| self.abandon(position, AbandonCode::SessionExpired));
        self.renumber(0, 1);
        (self.id, self.is_open, self.pending_seq) = (new_id(&mut self.random), false, 1);
        self.resend();
    }
}
