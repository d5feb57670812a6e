//! Connects a shard's log to its state machine.

use super::super::state_machine::{registered, with_machine};
use super::apply_thread::{ApplyThread, Job};
use super::loan::Loan;
use crate::keyspace::EvictionPlan;
use crate::keyspace::changes::history::TermStart;
use crate::keyspace::registry::{self, Registered};
use crate::log::{EntryId, Fault, Index, Machine, Room};
use crate::state_machine::{Control, EntryPayload, Outcomes, SessionId, mark_entry};
use crc_fast::CrcAlgorithm;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long the worker waits for an entry on the apply thread. Most entries take less.
const WAIT: Duration = Duration::from_millis(1);

/// Looks up the state machine by id on every call, so that a closed one's memory and thread are not kept alive.
pub struct MachineRef {
    /// `None` in tests of Raft alone. Entries then contain any bytes.
    pub machine: Option<u32>,
    /// That of `machine`.
    pub apply_thread: Option<ApplyThread>,
    /// The logs that this machine belongs to.
    pub loan: Weak<Loan>,
    /// Replaces the next check of the memory limit. Real evictions do not follow from the seed of a simulation.
    #[cfg(feature = "simulator")]
    pub next_room: Option<Room>,
}

impl Machine for MachineRef {
    fn is_malformed(&self, payload: &[u8]) -> bool {
        self.machine.is_some() && EntryPayload::is_malformed(payload)
    }

    fn begin_term(&mut self, EntryId { index, term }: EntryId, data: &[u8]) -> Result<(), Fault> {
        if let Some(id) = self.machine {
            let crc = crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, data) as u32;
            let start = TermStart { index, term, crc };
            let keyspace = &registered(id)?.keyspace;
            keyspace.listeners().history.begin_term(start);
            keyspace.forget_ceiling();
        }
        Ok(())
    }

    fn apply(
        &mut self,
        index: Index,
        commit: Index,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
    ) -> Result<Option<Outcomes>, Fault> {
        let Some(thread) = &self.apply_thread else {
            return Ok(None);
        };
        let job = Job {
            index,
            commit,
            payload: payload.cloned(),
            own,
        };
        let Some(loan) = self.loan.upgrade().filter(|loan| loan.is_lent()) else {
            return Ok(thread.apply(job, WAIT)?);
        };
        // A borrower does not wait, because the apply thread can continue with the logs by itself.
        let outcomes = thread.apply(job, Duration::ZERO)?;
        if outcomes.is_none() {
            thread.continue_loan(loan)?;
        }
        Ok(outcomes)
    }

    fn collect(&mut self) -> Result<Option<Outcomes>, Fault> {
        match &self.apply_thread {
            Some(thread) => Ok(thread.collect()?),
            None => Ok(None),
        }
    }

    fn mark_dirty(&mut self, index: Index, payload: &[u8]) -> Result<(), Fault> {
        if let Some(id) = self.machine {
            let shard = registered(id)?;
            mark_entry(&shard.keyspace, shard.machine.dirty_keys(), index, payload);
        }
        Ok(())
    }

    fn registered(&self) -> Option<Arc<Registered>> {
        self.machine.and_then(registry::get)
    }

    fn hear_time(&self, group_ms: i64) {
        if let Some(Ok(machine)) = self.machine.map(registered) {
            machine.keyspace.hear_log_ms(group_ms);
        }
    }

    fn room(&mut self) -> Result<Option<Room>, Fault> {
        #[cfg(feature = "simulator")]
        if let Some(room) = self.next_room.take() {
            return Ok(Some(room));
        }
        let Some(id) = self.machine else { return Ok(None) };
        let keyspace = &registered(id)?.keyspace;
        let Some(EvictionPlan {
            victims,
            is_full,
            needs_more,
            holds_requests,
            room,
        }) = keyspace.plan_eviction()
        else {
            return Ok(None);
        };
        let databases: Vec<_> = victims.iter().map(|(database, _)| *database).collect();
        let eviction = (!victims.is_empty()).then(|| Control::Evict {
            databases: &databases,
            keys: victims.iter().map(|(_, key)| &**key).collect(),
            only_expiring: keyspace.evicts_expiring(),
        });
        Ok(Some(Room {
            bytes: room as u64,
            is_full,
            needs_more,
            holds_requests,
            eviction: eviction.map(|request| request.to_batch()),
        }))
    }

    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault> {
        let machine = self.machine.map(registered).transpose()?;
        Ok(machine.and_then(|machine| machine.keyspace.next_due()))
    }

    fn remembered(&self, session: SessionId, first_seq: u64, seen: Index) -> Result<Outcomes, Fault> {
        let mut outcomes = Outcomes::default();
        if let Some(id) = self.machine {
            with_machine(id, |machine| {
                machine.remembered(session, first_seq, seen, &mut outcomes)
            })?;
        }
        Ok(outcomes)
    }
}
