//! A state machine with the option `copies`. It can drop its data, and it collects the outcomes for non-hosts: processes that send
//! requests to a shard which they lack (rule H3).
//!
//! A non-host applies no entries, so the leader collects the outcomes of its session and sends them. They can be lost
//! with a connection or a leader. The non-host then repeats its requests, and receives the remembered replies.
//!
//! ```text
//! collected outcomes: (session u64, length u32, outcomes)*     (little endian)
//! ```

mod reads;

pub use reads::{Pace, execute_reads};

use super::{Outcomes, Position, SessionBatch, SessionId, Sessions, StateMachine};
use crate::keyspace::Keyspace;
use crate::keyspace::registry::Registered;

/// When the replies of an entry for non-hosts have this size, the further ones are left out. Short requests can have long
/// replies, and a total of 4 GiB would fit neither its length field nor a Buffer. That would fault the leader.
const COLLECTED_BYTES_MAX: usize = if cfg!(test) { 1 << 20 } else { 1 << 30 };

/// The sessions for which this process collects outcomes. They are no part of the replicated state.
#[derive(Debug, Default)]
struct NonHosts {
    sessions: Vec<SessionId>,
    collected: Vec<u8>,
}

/// What a state machine does for non-hosts. It does nothing unless [`StateMachine::set_non_hosts`] was called.
#[derive(Debug, Default)]
pub(super) struct Extension {
    non_hosts: Option<NonHosts>,
}

impl StateMachine {
    /// Collects the outcomes of these sessions from the next entry on. In a cluster with partial replication, each peer
    /// calls this before its first entry, because it also makes the sessions remember the replies of reads.
    pub fn set_non_hosts(&mut self, sessions: Vec<SessionId>) {
        self.partial.non_hosts.get_or_insert_default().sessions = sessions;
    }

    /// Returns the outcomes that were collected since the last call.
    pub fn take_non_host_outcomes(&mut self) -> Vec<u8> {
        let collected = self
            .partial
            .non_hosts
            .as_mut()
            .map(|non_hosts| &mut non_hosts.collected);
        collected.map(std::mem::take).unwrap_or_default()
    }

    /// Frees the keys and the sessions, because this process no longer holds the shard (rule H7). No entry may be
    /// applied until a snapshot is restored.
    pub fn drop_data(&mut self) {
        let Registered {
            keyspace, machine, ..
        } = &*self.registered;
        machine.begin_drop();
        let empty = Keyspace::with_log_clock(0);
        empty.set_hasher(keyspace.hasher());
        keyspace.replace_with(empty);
        keyspace.restore_watches(&[]);
        self.sessions = Sessions::default();
        self.history().restart(self.applied, self.clocks.group_ms);
    }
}

impl Extension {
    /// Returns the outcomes to which the replies of `batch` have to be added if a non-host has sent it.
    ///
    /// They begin with the remembered outcomes of the requests in `batch` that were executed before. A batch without
    /// requests asks for all outcomes that its sender still lacks.
    #[inline]
    pub fn before_batch(
        &self,
        batch: &SessionBatch<'_>,
        at: &Position,
        sessions: &Sessions,
    ) -> Option<Outcomes> {
        let mut outcomes = self.is_non_host(batch.session).then(Outcomes::default)?;
        if at.expected.is_none() {
            let numbers = match batch.requests.len() as u64 {
                0 => batch.lowest_unacked..batch.first_seq,
                count => batch.first_seq..batch.first_seq + count,
            };
            sessions.repeat(batch.session, numbers, &mut outcomes);
        }
        Some(outcomes)
    }

    /// Keeps the result of [`Extension::before_batch`] until the driver takes it.
    #[inline]
    pub fn after_batch(&mut self, session: SessionId, outcomes: Option<Outcomes>) {
        if let Some(outcomes) = outcomes {
            self.keep(session, outcomes);
        }
    }

    /// Whether every peer executes the requests that only read, and remembers their replies. The sender may lack the
    /// shard, and any copy can become the leader that has to return the reply.
    #[inline]
    pub fn remembers_reads(&self) -> bool {
        self.non_hosts.is_some()
    }

    /// Whether `outcomes` may take a further reply. Only those of a non-host have a limit. It asks for the reply that was
    /// left out, as for a lost one.
    #[inline]
    pub fn has_room(&self, outcomes: &Outcomes, is_own: bool) -> bool {
        let collected = || {
            self.non_hosts
                .as_ref()
                .map_or(0, |non_hosts| non_hosts.collected.len())
        };
        is_own || collected() + outcomes.size() < COLLECTED_BYTES_MAX
    }

    /// Informs a non-host if its session was not opened, because it may have existed before (rule X4). A process that
    /// applies the log finds out whether it has. A non-host cannot, and would retry the same request forever.
    pub fn after_open(&mut self, session: SessionId, sessions: &Sessions) {
        if self.is_non_host(session) && !sessions.contains(session) {
            let mut outcomes = Outcomes::default();
            outcomes.forgotten(0);
            self.keep(session, outcomes);
        }
    }

    fn is_non_host(&self, session: SessionId) -> bool {
        self.non_hosts
            .as_ref()
            .is_some_and(|non_hosts| non_hosts.sessions.contains(&session))
    }

    fn keep(&mut self, session: SessionId, outcomes: Outcomes) {
        let Some(NonHosts { collected, .. }) = self.non_hosts.as_mut().filter(|_| !outcomes.is_empty())
        else {
            return;
        };
        let bytes = outcomes.into_bytes();
        collected.extend(session.to_le_bytes());
        collected.extend((bytes.len() as u32).to_le_bytes());
        collected.extend(bytes);
    }
}
