//! The replica of a shard, as the state machine of its log.

use super::super::replica::{registered, shard, with_replica};
use crate::keyspace::Pressure;
use crate::keyspace::changes::history::TermStart;
use crate::log::{Fault, Index, Machine, Mark, Room};
use crate::replica::{Control, EntryPayload, Outcomes, SessionId, mark_entry};
use crc_fast::CrcAlgorithm;
use std::sync::Arc;
use std::time::Duration;

/// How long the worker waits for an entry on the apply thread. Most entries take less.
const WAIT: Duration = Duration::from_millis(1);

/// Finds its replica by the id with each call, so that it keeps no memory and no thread after the replica is closed.
pub struct ReplicaMachine {
    /// `None` in tests of Raft alone. Entries then contain any bytes.
    pub replica: Option<u32>,
    /// Whether the host executes each entry itself, as the simulator does in its virtual time.
    pub is_stepped: bool,
    /// Replaces the next check of the memory limit. Real evictions do not follow from the seed of a simulation.
    pub next_room: Option<Room>,
}

impl Machine for ReplicaMachine {
    fn is_malformed(&self, payload: &[u8]) -> bool {
        self.replica.is_some() && EntryPayload::is_malformed(payload)
    }

    fn begin_term(&mut self, Mark { index, term }: Mark, data: &[u8]) -> Result<(), Fault> {
        if let Some(id) = self.replica {
            let crc = crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, data) as u32;
            let start = TermStart { index, term, crc };
            registered(id)?.keyspace.listeners().history.begin_term(start);
        }
        Ok(())
    }

    fn apply(
        &mut self,
        index: Index,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
    ) -> Result<Option<Outcomes>, Fault> {
        let Some(id) = self.replica.filter(|_| !self.is_stepped) else {
            return Ok(None);
        };
        Ok(shard(id)?.apply(index, payload, own, WAIT)?)
    }

    fn mark(&mut self, index: Index, payload: &[u8]) -> Result<(), Fault> {
        if let Some(id) = self.replica {
            mark_entry(&*registered(id)?, index, payload);
        }
        Ok(())
    }

    fn room(&mut self) -> Result<Option<Room>, Fault> {
        let Some(id) = self.replica.filter(|_| self.next_room.is_none()) else {
            return Ok(self.next_room.take());
        };
        let keyspace = &registered(id)?.keyspace;
        let Some(bytes) = keyspace.room() else {
            return Ok(None);
        };
        let (victims, pressure) = keyspace.choose_victims();
        let databases: Vec<_> = victims.iter().map(|(database, _)| *database).collect();
        let eviction = (!victims.is_empty()).then(|| Control::Evict {
            databases: &databases,
            keys: victims.iter().map(|(_, key)| &**key).collect(),
            only_expiring: keyspace.evicts_expiring(),
        });
        Ok(Some(Room {
            bytes: bytes as u64,
            is_full: pressure == Pressure::Full,
            needs_more: eviction.is_some() && pressure == Pressure::Tight,
            eviction: eviction.map(|request| request.to_run()),
        }))
    }

    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault> {
        let replica = self.replica.map(registered).transpose()?;
        Ok(replica.and_then(|replica| replica.keyspace.next_due()))
    }

    fn remembered(&self, session: SessionId, first_seq: u64, seen: Index) -> Result<Outcomes, Fault> {
        let mut outcomes = Outcomes::default();
        if let Some(id) = self.replica {
            with_replica(id, |replica| {
                replica.remembered(session, first_seq, seen, &mut outcomes)
            })?;
        }
        Ok(outcomes)
    }
}
