//! Outcomes for guests: processes that send requests to a shard which they lack (rule H3).
//!
//! A guest applies no entries, so the leader collects the outcomes of its session and sends them. They can be lost
//! with a connection or a leader. The guest then repeats its requests, and receives the remembered replies.
//!
//! ```text
//! collected outcomes: (session u64, length u32, outcomes)*     (little endian)
//! ```

use super::{EntryPayload, Outcomes, Position, Replica, SessionId, SessionRun, Thread};

/// When the replies of an entry for guests have this size, the further ones are left out. Short requests can have long
/// replies, and a total of 4 GiB would fit neither its length field nor a Buffer. That would fault the leader.
const COLLECTED_BYTES_MAX: usize = if cfg!(test) { 1 << 20 } else { 1 << 30 };

/// The sessions for which this process collects outcomes. They are no part of the replicated state.
#[derive(Debug, Default)]
pub(super) struct Guests {
    sessions: Vec<SessionId>,
    collected: Vec<u8>,
}

impl Replica {
    /// Collects the outcomes of these sessions from the next entry on. In a cluster with spread data, each peer
    /// calls this before its first entry, because it also makes the sessions remember the replies of reads.
    pub fn set_guests(&mut self, sessions: Vec<SessionId>) {
        self.guests.get_or_insert_default().sessions = sessions;
    }

    /// Returns the outcomes that were collected since the last call.
    pub fn take_guest_outcomes(&mut self) -> Vec<u8> {
        let collected = self.guests.as_mut().map(|guests| &mut guests.collected);
        collected.map(std::mem::take).unwrap_or_default()
    }

    /// Applies a run of another process, and returns whether it is complete. That process applies the entry too, so it needs
    /// no outcomes from this one, unless it is a guest.
    pub(super) fn apply_run_of_other(
        &mut self,
        run: &SessionRun<'_>,
        payload: &EntryPayload<'_>,
        at: &mut Position,
        thread: Thread,
    ) -> bool {
        if !self.is_guest(run.session) {
            return self.apply_session_run(run, payload, at, (None, false), thread);
        }
        let mut outcomes = Outcomes::default();
        if at.expected.is_none() {
            self.repeat_outcomes(run, &mut outcomes);
        }
        let is_complete = self.apply_session_run(run, payload, at, (Some(&mut outcomes), false), thread);
        self.keep_for_guest(run.session, outcomes);
        is_complete
    }

    /// Whether every peer executes the requests that only read, and remembers their replies, because a guest may ask for them.
    pub(super) fn remembers_reads(&self) -> bool {
        self.guests.is_some()
    }

    fn is_guest(&self, session: SessionId) -> bool {
        self.guests
            .as_ref()
            .is_some_and(|guests| guests.sessions.contains(&session))
    }

    /// Whether `outcomes` of a guest may take a further reply. Otherwise the guest asks for it, as for a lost one.
    pub(super) fn has_room_for_guest(&self, outcomes: &Outcomes) -> bool {
        let collected = self.guests.as_ref().map_or(0, |guests| guests.collected.len());
        collected + outcomes.size() < COLLECTED_BYTES_MAX
    }

    fn keep_for_guest(&mut self, session: SessionId, outcomes: Outcomes) {
        let Some(Guests { collected, .. }) = self.guests.as_mut().filter(|_| !outcomes.is_empty()) else {
            return;
        };
        let bytes = outcomes.into_bytes();
        collected.extend(session.to_le_bytes());
        collected.extend((bytes.len() as u32).to_le_bytes());
        collected.extend(bytes);
    }

    /// Adds the remembered outcomes of the requests in `run` that were executed before. A run without requests
    /// asks for all outcomes that its sender still lacks.
    fn repeat_outcomes(&self, run: &SessionRun<'_>, outcomes: &mut Outcomes) {
        let numbers = match run.requests.len() as u64 {
            0 => run.lowest_unacked..run.first_seq,
            count => run.first_seq..run.first_seq + count,
        };
        self.sessions.repeat(run.session, numbers, outcomes);
    }

    /// Informs a guest if its session was not opened, because it may have existed before (rule X4). A process that
    /// applies the log finds out whether it has. A guest cannot, and would repeat the same request for ever.
    pub(super) fn report_refusal(&mut self, session: SessionId) {
        if self.is_guest(session) && !self.sessions.contains(session) {
            let mut outcomes = Outcomes::default();
            outcomes.forgotten(0);
            self.keep_for_guest(session, outcomes);
        }
    }
}
