//! The logs of one process, for which the test acts as the driver and as the other end of each lane.

mod lanes;
mod lent;

use holdfast::keyspace::registry::Registered;
use holdfast::log::frames::{AppendReply, Envelope};
use holdfast::log::{
    AT_ONCE, Call, Condition, Conditions, EntryId, EntryKind, Fault, Index, LaneSocket, Limits, Logs,
    Machine, Mailbox, MemberId, Ms, Options, OutcomeSource, Progress, Room, ShardLog, Submission, Supply,
    Time, Voters,
};
use holdfast::state_machine::{Outcomes, SessionId};
use holdfast::version;
use parking_lot::{FairMutex as Mutex, FairMutexGuard as MutexGuard};
use std::collections::VecDeque;
use std::io::{self, ErrorKind::WouldBlock, Read, Write};
use std::sync::Arc;

const VOTER: MemberId = 1;
/// Has several bytes, so that a part of its hello is another id.
const STANDBY: MemberId = 0x0302;
const TERM: u64 = 2;
const TIMEOUT_MS: Ms = 5_000.0;

/// A state machine without replies, so requests stay pending.
#[derive(Default)]
struct Silent {
    /// While this is set, entries execute on another thread, and do not finish.
    is_slow: bool,
}

impl Machine for Silent {
    fn is_malformed(&self, _: &[u8]) -> bool {
        false
    }

    fn begin_term(&mut self, _: EntryId, _: &[u8]) -> Result<(), Fault> {
        Ok(())
    }

    fn apply(
        &mut self,
        _: Index,
        _: Index,
        _: Option<&Arc<[u8]>>,
        _: SessionId,
    ) -> Result<Option<Outcomes>, Fault> {
        self.collect()
    }

    fn collect(&mut self) -> Result<Option<Outcomes>, Fault> {
        Ok((!self.is_slow).then(Outcomes::default))
    }

    fn mark_dirty(&mut self, _: Index, _: &[u8]) -> Result<(), Fault> {
        Ok(())
    }

    fn registered(&self) -> Option<Arc<Registered>> {
        None
    }

    fn hear_time(&self, _: i64) {}

    fn room(&mut self) -> Result<Option<Room>, Fault> {
        Ok(None)
    }

    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault> {
        Ok(None)
    }

    fn remembered(&self, _: SessionId, _: u64, _: Index) -> Result<Outcomes, Fault> {
        Ok(Outcomes::default())
    }
}

#[derive(Default)]
struct Wire {
    input: VecDeque<u8>,
    is_at_end: bool,
    output: Vec<u8>,
    /// The length of `output` at which the socket is full.
    capacity: Option<usize>,
    awaits_room: bool,
}

/// The logs own one clone, and the test the other.
#[derive(Clone, Default)]
struct Socket(Arc<Mutex<Wire>>);

impl Socket {
    fn wire(&self) -> MutexGuard<'_, Wire> {
        self.0.lock()
    }

    fn receive(&self, bytes: &[u8]) {
        self.wire().input.write_all(bytes).unwrap();
    }

    fn is_dropped(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }
}

impl LaneSocket for Socket {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut wire = self.wire();
        if wire.input.is_empty() && !wire.is_at_end {
            return Err(WouldBlock.into());
        }
        wire.input.make_contiguous();
        wire.input.read(bytes)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut wire = self.wire();
        match wire.capacity.unwrap_or(usize::MAX) - wire.output.len() {
            0 => Err(WouldBlock.into()),
            room => wire.output.write(&bytes[..bytes.len().min(room)]),
        }
    }

    fn await_room(&mut self, awaits: bool) -> io::Result<()> {
        self.wire().awaits_room = awaits;
        Ok(())
    }
}

/// Returns the frame by which the standby acknowledges the first entry.
fn acknowledgement(term: u64) -> Vec<u8> {
    let (from, to, mut frame) = (STANDBY, VOTER, Vec::new());
    let (index, hint, sent_at) = (1, None, 0.0);
    AppendReply { index, hint, sent_at }.write(0, Envelope { from, to, term }, &mut frame);
    frame
}

struct Process {
    logs: Logs<Silent>,
    mailbox: Arc<Mailbox>,
    now: Ms,
}

impl Process {
    /// Returns a follower of [`VOTER`].
    fn new(id: MemberId) -> Process {
        let options = Options {
            shard: 0,
            id,
            base: EntryId::default(),
            limits: Limits {
                append_bytes: 1_000,
                inflight_bytes: 10_000,
                inflight_messages: 100,
                uncommitted_bytes: 10_000,
                memory_bytes: u64::MAX,
            },
            heartbeat_ms: 50.0,
            timeout_ms: TIMEOUT_MS,
            queue: None,
            is_unsynced: false,
            is_standby: id == STANDBY,
            outcome_source: OutcomeSource::new(false),
            versions: version::OLDEST..=version::NEWEST,
            seed: 1,
        };
        let mailbox = Arc::<Mailbox>::default();
        let (logs, now) = (Logs::new(mailbox.clone()), 1.0);
        let mut process = Process { logs, mailbox, now };
        process.logs.open(options, Silent::default());
        process.log().follow(TERM, VOTER).unwrap();
        process.log().conditions = Conditions(1 << Condition::LeaderConnected as u32);
        process
    }

    /// Returns a sole voter that has applied its first entry. The standby has that entry, but no lane.
    fn voter() -> Process {
        let mut voter = Process::new(VOTER);
        let (now, log) = (voter.now, voter.log());
        log.lead(now);
        let (current, outgoing) = (vec![VOTER], Vec::new());
        let leader = log.leader.as_mut().unwrap();
        leader.set_members(now, &log.entries, Voters { current, outgoing }, &[STANDBY]);
        log.append(now, EntryKind::Noop, &[]);
        voter.standby().supply = Supply::Entries;
        voter.advance();
        voter.log().resume(now).unwrap();
        voter.logs.reports.clear();
        voter.logs.receive(now, STANDBY, &acknowledgement(TERM)).unwrap();
        voter.advance();
        voter
    }

    fn voter_with_lane() -> (Process, Socket) {
        let mut voter = Process::voter();
        let socket = voter.accept(&STANDBY.to_le_bytes());
        assert_eq!(voter.logs.lane_count(), 1);
        (voter, socket)
    }

    fn accept(&mut self, bytes: &[u8]) -> Socket {
        let socket = Socket::default();
        self.logs.accept_lane(Box::new(socket.clone()));
        socket.receive(bytes);
        self.advance();
        socket
    }

    fn log(&mut self) -> &mut ShardLog<Silent> {
        self.logs.shard_mut(0).unwrap()
    }

    fn standby(&mut self) -> &mut Progress {
        self.log().leader.as_mut().unwrap().follower_mut(STANDBY).unwrap()
    }

    fn request(&self) {
        self.mailbox.requests.add([Call::Write(Submission {
            shard: 0,
            caller: 0,
            first_id: 1,
            count: 1,
            requests: b"\x0e\0\0\0*1\r\n$4\r\nPING\r\n".to_vec(),
            is_patient: false,
        })]);
    }

    fn time(&self) -> Time {
        Time {
            now: self.now,
            wall_ms: 1.7e12 + self.now,
            is_wall_accepted: true,
        }
    }

    /// Advances as the driver does, and returns the frames for the bulk connection.
    fn advance(&mut self) -> Vec<u8> {
        let time = self.time();
        self.logs.take_requests(time.now);
        while self.logs.read_lanes(|| time.now).unwrap() {}
        while self.logs.advance(time, || false).unwrap() == AT_ONCE {}
        self.logs.outbox.take().unwrap_or_default()
    }
}
