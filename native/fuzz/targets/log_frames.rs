//! Passes any frames to the log of a leader, a follower or a non-host, which applies its entries to a real state machine.
//! The frames arrive over the bulk connection, or in any pieces over a lane.
#![no_main]

use arbitrary::{Arbitrary, Unstructured};
use holdfast::keyspace::Keyspace;
use holdfast::keyspace::registry::{self, Registered};
use holdfast::log::frames::{self, Frame, Message};
use holdfast::log::{
    AT_ONCE, AbandonCode, Call, Condition, Conditions, DiskQueue, EntryId, EntryKind, Fault, Index,
    LaneSocket, Limits, Logs, Machine, Mailbox, Options, Room, ShardLog, Submission, Supply, Time, Voters,
};
use holdfast::state_machine::{EntryPayload, Outcome, Outcomes, SessionId, StateMachine, mark_entry};
use holdfast::version;
use holdfast_fuzz::log_frames::{Body, Number, SELF, Scene, WALL_MS, request, sized};
use libfuzzer_sys::fuzz_target;
use std::io::ErrorKind::{BrokenPipe, WouldBlock};
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};

/// The other voters. The first one leads unless the receiver does.
const PEERS: [u64; 2] = [2, 3];
const STEPS_MAX: usize = 40;
const FENCE: [u8; 4] = [0; 4];

struct State(StateMachine, Arc<Registered>);

impl Machine for State {
    fn is_malformed(&self, payload: &[u8]) -> bool {
        EntryPayload::is_malformed(payload)
    }

    fn begin_term(&mut self, _: EntryId, _: &[u8]) -> Result<(), Fault> {
        Ok(())
    }

    fn apply(
        &mut self,
        index: Index,
        _: Index,
        payload: Option<&Arc<[u8]>>,
        own: SessionId,
    ) -> Result<Option<Outcomes>, Fault> {
        let mut outcomes = Outcomes::default();
        let result = match payload {
            Some(bytes) => EntryPayload::parse(bytes)
                .and_then(|payload| self.0.apply(index, &payload, own, &mut outcomes)),
            None => self.0.skip(index),
        };
        result.expect("a stored entry can be applied");
        Ok(Some(outcomes))
    }

    fn collect(&mut self) -> Result<Option<Outcomes>, Fault> {
        Ok(None)
    }

    fn mark_dirty(&mut self, index: Index, payload: &[u8]) -> Result<(), Fault> {
        mark_entry(&self.1.keyspace, self.1.machine.dirty_keys(), index, payload);
        Ok(())
    }

    fn registered(&self) -> Option<Arc<Registered>> {
        Some(self.1.clone())
    }

    fn hear_time(&self, _: i64) {}

    fn room(&mut self) -> Result<Option<Room>, Fault> {
        Ok(None)
    }

    fn next_expiry_ms(&self) -> Result<Option<i64>, Fault> {
        Ok(self.1.keyspace.next_due())
    }

    fn remembered(&self, session: SessionId, first_seq: u64, seen: Index) -> Result<Outcomes, Fault> {
        let mut outcomes = Outcomes::default();
        self.0.remembered(session, first_seq, seen, &mut outcomes);
        Ok(outcomes)
    }
}

/// The log's end of a lane. Each read returns one piece.
struct Socket {
    pieces: Receiver<Vec<u8>>,
    written: Sender<u8>,
    /// The most that one write takes. With 0, the lane stays full.
    write_bytes: usize,
}

impl LaneSocket for Socket {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        match self.pieces.try_recv() {
            Ok(piece) => piece.as_slice().read(bytes),
            Err(TryRecvError::Empty) => Err(WouldBlock.into()),
            Err(TryRecvError::Disconnected) => Ok(0),
        }
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.write_bytes == 0 {
            return Err(WouldBlock.into());
        }
        let taken = &bytes[..bytes.len().min(self.write_bytes)];
        let sent = taken.iter().try_for_each(|&byte| self.written.send(byte));
        sent.map(|()| taken.len()).map_err(|_| BrokenPipe.into())
    }

    fn await_room(&mut self, _: bool) -> io::Result<()> {
        Ok(())
    }
}

/// The other end of a lane.
struct Lane {
    pieces: Sender<Vec<u8>>,
    /// The lengths of the pieces, less one, which repeat.
    lengths: [u8; 3],
    written: Receiver<u8>,
    /// The written bytes that are not a complete hello, fence or frame yet.
    incomplete: Vec<u8>,
    awaits_hello: bool,
}

impl Lane {
    /// Returns the frames that the log has written since the last call, without the hello and the fences.
    fn take_frames(&mut self) -> Vec<Vec<u8>> {
        let mut frames = Vec::new();
        for byte in self.written.try_iter() {
            self.incomplete.push(byte);
            if self.awaits_hello {
                assert!(
                    SELF.to_le_bytes().starts_with(&self.incomplete),
                    "the hello is wrong"
                );
                self.awaits_hello = self.incomplete.len() < size_of_val(&SELF);
                if !self.awaits_hello {
                    self.incomplete.clear();
                }
            } else if self.incomplete == FENCE {
                self.incomplete.clear();
            } else if is_whole_frame(&self.incomplete) {
                frames.push(std::mem::take(&mut self.incomplete));
            }
        }
        frames
    }
}

/// Panics if `bytes` are not the start of an intact frame. Unlike [`Frame::split`], this accepts all kinds.
fn is_whole_frame(bytes: &[u8]) -> bool {
    let Some((header, body)) = bytes.split_first_chunk::<16>() else {
        return false;
    };
    let (length, inverted) = (&header[..4], &header[12..]);
    assert!(
        length.iter().zip(inverted).all(|(a, b)| *a == !b),
        "a lane has torn a header"
    );
    if Frame::length(bytes) != Some(bytes.len()) {
        return false;
    }
    let mut intact = Vec::new();
    frames::write_frame(&mut intact, header[5], 0, |out| out.extend(body));
    assert!(intact == bytes, "a lane has torn a frame");
    true
}

#[derive(Debug, Arbitrary)]
enum Step {
    /// A frame with a correct checksum. `damage` replaces a byte of the body, or cuts the body off there.
    Frame {
        is_from_other: bool,
        through_driver: bool,
        index: Number,
        damage: Option<(u16, Option<u8>)>,
        body: Body,
    },
    Bytes(Vec<u8>),
    Request(u8),
    Wait(u8),
    NextTerm {
        leads: bool,
    },
    Persist,
    Compact,
    /// Ends the lane, and opens another one. It carries the bytes of the first peer until the log closes it.
    Lane {
        /// The id in the hello. Without one, the receiver is the standby.
        hello: Option<Number>,
        lengths: [u8; 3],
        write_bytes: u8,
    },
    EndLane,
    SendFence,
    ReceiveFence,
}

/// The part of the shard worker that the log needs.
struct Driver {
    logs: Logs<State>,
    mailbox: Arc<Mailbox>,
    lane: Option<Lane>,
    term: u64,
    now: f64,
}

impl Driver {
    fn new(is_stored: bool, is_unsynced: bool, is_non_host: bool) -> Driver {
        let (id, registered) = registry::register(Keyspace::with_log_clock(0));
        registry::close(id);
        let options = Options {
            shard: 0,
            id: SELF,
            base: EntryId::default(),
            is_standby: false,
            limits: Limits {
                memory_bytes: u64::MAX,
                append_bytes: 300,
                inflight_bytes: 600,
                inflight_messages: 3,
                uncommitted_bytes: 2_000,
            },
            heartbeat_ms: 50.0,
            timeout_ms: 5_000.0,
            queue: is_stored.then(|| Arc::new(DiskQueue::new(u64::MAX, None))),
            is_unsynced,
            outcome_source: holdfast::log::OutcomeSource::new(is_non_host),
            versions: version::OLDEST..=version::NEWEST,
            seed: 1,
        };
        let mailbox = Arc::<Mailbox>::default();
        let mut driver = Driver {
            logs: Logs::new(mailbox.clone()),
            mailbox,
            lane: None,
            term: 2,
            now: 0.0,
        };
        driver
            .logs
            .open(options, State(StateMachine::new(registered.clone()), registered));
        for term in [1, 1, 2] {
            driver.log().entries.append_recovered(term, EntryKind::Noop, &[]);
        }
        driver.log().conditions =
            Conditions(1 << Condition::LeaderConnected as u32 | 1 << Condition::Marking as u32);
        driver
    }

    fn log(&mut self) -> &mut ShardLog<State> {
        self.logs.shard_mut(0).expect("the shard is open")
    }

    fn next_term(&mut self, leads: bool) -> Result<(), Fault> {
        self.term += 1;
        let (now, term, log) = (self.now, self.term, self.log());
        log.follow(term, PEERS[0])?;
        log.leader_changed(now);
        if leads {
            log.lead(now);
            let leader = log.leader.as_mut().expect("the log leads");
            let (current, outgoing) = (vec![SELF, PEERS[0], PEERS[1]], Vec::new());
            leader.set_members(now, &log.entries, Voters { current, outgoing }, &PEERS);
            for id in PEERS {
                leader.follower_mut(id).expect("a voter follows").supply = Supply::Entries;
            }
            log.append(now, EntryKind::Noop, &[]);
        }
        Ok(())
    }

    /// Describes all that a frame can change. A replaced entry changes the last term.
    fn state(&mut self) -> String {
        let log = self.log();
        let entries = (
            log.entries.bytes_after(0),
            log.entries.term(log.entries.last_index()),
            log.entries.last_index(),
            log.entries.commit(),
        );
        let parts = (&log.leader, &log.follower, &log.heard, &log.clock, &log.proposing);
        format!("{entries:?} {parts:?}")
    }

    /// Returns whether the log or a lane has taken anything.
    fn offer(&mut self, from: u64, bytes: &[u8]) -> Result<bool, Fault> {
        if from == PEERS[0] && self.send_over_lane(bytes)? {
            return Ok(true);
        }
        let before = self.state();
        let is_taken = self.logs.receive(self.now, from, bytes)? > 0;
        assert!(
            is_taken || self.state() == before,
            "a refused frame has an effect"
        );
        Ok(is_taken)
    }

    fn open_lane(
        &mut self,
        hello: Option<Number>,
        lengths: [u8; 3],
        write_bytes: usize,
    ) -> Result<(), Fault> {
        self.end_lane()?;
        let (sender, pieces) = channel();
        let (writer, written) = channel();
        let socket = Box::new(Socket {
            pieces,
            written: writer,
            write_bytes,
        });
        self.lane = Some(Lane {
            pieces: sender,
            lengths,
            written,
            incomplete: Vec::new(),
            awaits_hello: hello.is_none(),
        });
        match hello {
            Some(id) => {
                self.logs.accept_lane(socket);
                self.send_over_lane(&id.near(PEERS[0]).to_le_bytes())?;
            }
            None => self.logs.open_lane(socket, SELF, PEERS[0]),
        }
        Ok(())
    }

    fn read_lane(&mut self) -> Result<(), Fault> {
        while self.logs.read_lanes(|| self.now)? || self.logs.has_fences() {
            self.logs.approach_fences();
        }
        Ok(())
    }

    fn end_lane(&mut self) -> Result<(), Fault> {
        self.lane = None;
        self.read_lane()?;
        assert_eq!(self.logs.lane_count(), 0, "a lane is open after its end");
        Ok(())
    }

    /// Returns false if there is no lane, or if the log has closed it before the last piece.
    fn send_over_lane(&mut self, mut bytes: &[u8]) -> Result<bool, Fault> {
        while !bytes.is_empty() {
            let Some(Lane { pieces, lengths, .. }) = &mut self.lane else {
                return Ok(false);
            };
            lengths.rotate_left(1);
            let (piece, rest) = bytes.split_at(bytes.len().min(usize::from(lengths[0]) + 1));
            if pieces.send(piece.to_vec()).is_err() {
                return Ok(false);
            }
            self.read_lane()?;
            bytes = rest;
        }
        Ok(self.lane.is_some())
    }

    /// Tries each parser that the driver calls for the frames that the log has left to it.
    fn dispatch(&mut self, from: u64, index: Number, body: &[u8]) -> Result<(), Fault> {
        let (now, term, log) = (self.now, self.term, self.log());
        if let Ok((envelope, message)) = log.parse(body) {
            let fits_role = match message {
                Message::Append(..) => log.leader.is_none() && envelope.from == PEERS[0],
                Message::Reply(_) => log.leader.is_some(),
            };
            let is_known = log
                .entries_for_driver(&message)
                .all(|entry| entry.kind == EntryKind::Configuration);
            if fits_role && is_known && envelope.term == term && envelope.to == SELF {
                log.receive_message(now, envelope, &message)?;
            }
        } else if let Ok(proposal) = frames::parse_proposal(body) {
            log.receive_proposal(from, &proposal);
        } else if let Ok(outcomes) = Outcome::all_in(body).collect::<Result<Vec<_>, _>>() {
            let session = log.own.session.id();
            log.own
                .received(now, session, index.near(now as u64), &outcomes)?;
        }
        Ok(())
    }

    fn encode(&mut self, from: u64, body: &Body, damage: Option<(u16, Option<u8>)>) -> Vec<u8> {
        let (term, log) = (self.term, self.log());
        let (entries, session, seq) = (&log.entries, log.own.session.id(), log.own.session.pending_seq());
        let mut bytes = body.encode(&Scene {
            from,
            term,
            entries,
            session,
            seq,
        });
        if let Some((at, byte)) = damage.filter(|_| !bytes.is_empty()) {
            let at = usize::from(at) % bytes.len();
            match byte {
                Some(byte) => bytes[at] = byte,
                None => bytes.truncate(at),
            }
        }
        bytes
    }

    fn step(&mut self, step: Step) -> Result<(), Fault> {
        self.now += 1.0;
        let number = self.now as u64;
        match step {
            Step::Frame {
                is_from_other,
                through_driver,
                index,
                damage,
                body,
            } => {
                let from = PEERS[usize::from(is_from_other)];
                let kind = match body {
                    Body::Proposal(_) => frames::PROPOSE,
                    _ => frames::MESSAGE,
                };
                let (body, mut frame) = (self.encode(from, &body, damage), Vec::new());
                frames::write_frame(&mut frame, kind, 0, |out| out.extend(&body));
                if through_driver || !self.offer(from, &frame)? {
                    self.dispatch(from, index, &body)?;
                }
            }
            Step::Bytes(bytes) => _ = self.offer(PEERS[0], &bytes)?,
            Step::Request(choice) => self.mailbox.requests.add([Call::Write(Submission {
                shard: 0,
                caller: 0,
                first_id: 2 * number,
                count: 2,
                requests: sized(&request(choice)).repeat(2),
                is_patient: number.is_multiple_of(3),
            })]),
            Step::Wait(root) => self.now += f64::from(u32::from(root).pow(3)) / 10.0,
            Step::NextTerm { leads } => self.next_term(leads)?,
            Step::Persist => {
                if let Some(queue) = self.log().entries.queue() {
                    queue.finish(queue.added(), queue.queued_bytes());
                }
            }
            Step::Compact => {
                let entries = &mut self.log().entries;
                entries.compact(entries.applied())?;
            }
            Step::Lane {
                hello,
                lengths,
                write_bytes,
            } => self.open_lane(hello, lengths, write_bytes.into())?,
            Step::EndLane => self.end_lane()?,
            Step::SendFence => self.logs.fence_lane(PEERS[0]),
            Step::ReceiveFence => _ = self.send_over_lane(&FENCE)?,
        }
        self.advance()
    }

    /// Advances until the log is at rest. The fuzzer reports a timeout if that never happens.
    fn advance(&mut self) -> Result<(), Fault> {
        let now = self.now;
        let time = Time {
            now,
            wall_ms: WALL_MS as f64 + now,
            is_wall_accepted: true,
        };
        self.log().own.session.expire(now, AbandonCode::Timeout);
        if let Some(leader) = &mut self.log().leader {
            leader.check_timeouts(now, 300.0);
        }
        self.logs.take_requests(now);
        loop {
            let next = self.logs.advance(time, || false)?;
            while let Some(bytes) = self.logs.outbox.take() {
                self.check_sent(&bytes);
            }
            for frame in self.lane.as_mut().map(Lane::take_frames).unwrap_or_default() {
                self.check_sent(&frame);
            }
            if self.log().applying.is_paused() {
                self.log().resume(now)?;
            } else if next != AT_ONCE {
                return Ok(());
            }
        }
    }

    /// Whatever the log has received, it sends no message for which a third peer would close the connection.
    fn check_sent(&mut self, mut bytes: &[u8]) {
        while let Some((frame, rest)) = Frame::split(bytes) {
            if frame.kind == frames::MESSAGE {
                self.log().parse(frame.body).expect("a sent message is valid");
            }
            bytes = rest;
        }
    }
}

/// Most steps are frames, and most of those are intact and from the leader. Otherwise hardly any entry would be applied.
fn draw(input: &mut Unstructured) -> arbitrary::Result<Step> {
    if input.arbitrary()? {
        return input.arbitrary();
    }
    Ok(Step::Frame {
        is_from_other: false,
        through_driver: false,
        index: input.arbitrary()?,
        damage: None,
        body: input.arbitrary()?,
    })
}

fuzz_target!(|bytes: &[u8]| {
    let mut input = Unstructured::new(bytes);
    let [leads, is_stored, is_unsynced, is_non_host] = input.arbitrary().unwrap_or_default();
    let mut driver = Driver::new(is_stored, is_unsynced, is_non_host);
    let drawn = std::iter::from_fn(|| draw(&mut input).ok().filter(|_| !input.is_empty()));
    let mut steps = [Step::NextTerm { leads }]
        .into_iter()
        .chain(drawn)
        .take(STEPS_MAX);
    // A leader that contradicts a commit looks like one after a power failure of a majority (rule P4).
    if let Err(fault) = steps.try_for_each(|step| driver.step(step)) {
        // A leader that replaces its own entries within a term can shorten the log below what it has proved to match.
        let is_forged = fault.message == "commit stays within the log";
        assert!(fault.code == "LOST_STATE" || is_forged, "{}", fault.message);
    }
});
