/** The interleavings that some deliberate defects need, and that only one of hundreds of random schedules contains. */

import { truncateSync } from 'node:fs';
import { decodeText } from '../../src/requests/reply-format.ts';
import { type FullMessage, unpackMessage } from '../support/log-messages.ts';
import { check } from './checkers/violation.ts';
import { RELIABLE_PAGES } from './commit-pages.ts';
import { RELIABLE_LOANS } from './loans.ts';
import type { Peer } from './peer.ts';
import { type Process, TIMEOUT_MS } from './process.ts';
import { PREVIOUS } from './releases.ts';
import { type Scenario, SILENT_READERS, type Stage } from './stage.ts';

function among(...peers: Peer[]): (message: FullMessage) => boolean {
  return ({ from, to }) => [from, to].every((end) => peers.some(({ id }) => id === end));
}

function votesAmong(...peers: Peer[]): (message: FullMessage) => boolean {
  return (message) => message.type.startsWith('vote') && among(...peers)(message);
}

/** Cuts the leader `a` off, and elects `b` just before the lease of `a` ends. */
async function usurpLate(stage: Stage, a: Peer, b: Peer, c: Peer): Promise<void> {
  stage.allow(among(b, c));
  await stage.wait(60);
  const { now = 0, machines = [] } = a.process ?? {};
  await stage.wait(Math.max(0, (machines[0]?.leaseUntil ?? 0) - now - 20));
  await stage.elect(b);
  await stage.wait(300);
}

/** Callers that keep reading while their writes wait. */
const BUSY = { clients: 1, keys: 1, pendingMax: 50, thinkMs: 20 } as const;

const SHORT_LOG = { snapshotLogBytes: 3_000 } as const;

const SHARED = { sharing: { waiting: 0, isGentle: false } } as const;

/** A sole voter whose standbys attach to its commit page, and read only for the checkers. */
const PAGED = { ...SILENT_READERS, peers: 1, sharing: { ...SHARED.sharing, pages: RELIABLE_PAGES } } as const;

/** Writes a key that the checkers read. */
async function writeProbedKey(stage: Stage, { process }: Peer): Promise<void> {
  process?.enter('io', () => void process.clients[0]?.request(['INCR', 'a'], decodeText).catch(() => {}));
  await stage.wait(50);
}

/** The same with loans and lanes. */
const LENT = { ...PAGED, loans: RELIABLE_LOANS } as const;

/** Starts a standby, and waits until it has a lane. */
async function startWithLane(stage: Stage, member: Peer): Promise<Process> {
  const standby = stage.world.sharing?.startStandby(member) as Process;
  await stage.wait(500);
  return standby;
}

/** Sends a write, calls `onSent`, and requires that the write has the `expected` outcome within `limitMs`. */
async function requireOutcome(
  stage: Stage,
  process: Process,
  expected: 'succeeded' | 'failed',
  limitMs: number,
  onSent = async () => {},
): Promise<void> {
  let outcome: typeof expected | undefined;
  const settle = (how: typeof expected) => () => {
    outcome = how;
  };
  const write = () => process.clients[0]?.request(['INCR', 'a'], decodeText);
  process.enter('io', () => void write()?.then(settle('succeeded'), settle('failed')));
  await onSent();
  await stage.wait(limitMs, () => outcome !== undefined);
  const describe = () => `a write of ${process.peer.id} has ${outcome ?? 'not ended'} within ${limitMs} ms`;
  check(outcome === expected, 'timely outcome', describe);
}

async function freezeBesideStandby(stage: Stage, member: Peer): Promise<void> {
  stage.world.sharing?.startStandby(member);
  await stage.wait(500);
  member.process?.pause();
}

async function promoteStandby(stage: Stage, member: Peer): Promise<void> {
  member.end('kill');
  stage.world.network.ended(member.id);
  await stage.wait(500);
}

/** Writes until the leader has compacted its present entries. */
async function outrunLog(stage: Stage, leader: Peer): Promise<void> {
  const { raft } = leader.driver(0) ?? {};
  const last = raft?.status().lastIndex ?? 0;
  for (let i = 0; i < 100 && (raft?.base.index ?? 0) <= last; i++) await stage.write(leader, 1, 1_000);
}

export const SCENARIOS = {
  /** The clock of the leader is slow, and those of its voters are fast. */
  slowLeader: { swarm: { clocks: 'outlier', clockSpread: 0.095 }, play: usurpLate },
  /** Only the replies to entries extend the lease. */
  lostHeartbeats: {
    async play(stage, a, b, c) {
      stage.allow(({ type }) => type !== 'heartbeat');
      await stage.write(a, 20);
      await usurpLate(stage, a, b, c);
    },
  },
  /** The last replies reach the leader when the promises in them have almost ended. */
  lateReplies: {
    async play(stage, a, b, c) {
      stage.world.extraDelayMs = ({ to }) => (to === a.id ? 140 : 0);
      await stage.wait(60);
      stage.allow(among(b, c));
      await stage.elect(b);
      await stage.wait(300);
    },
  },
  /** A deposed leader keeps one follower. */
  loyalMinority: {
    swarm: { ...BUSY, peers: 5 },
    async play(stage, a, b, c, d, e) {
      stage.allow((message) => among(a, b)(message) || among(c, d, e)(message));
      // Any of the three can have the longest log.
      for (const peer of [c, d, e]) if (stage.world.leader(0) === a) await stage.elect(peer);
      await stage.wait(600);
    },
  },
  /** The voters restart while the lease that they support still runs. */
  restartedVoters: {
    async play(stage, _, b, c) {
      stage.allow(among(b, c));
      await stage.restart(b, c);
      await stage.elect(b);
      await stage.wait(300);
    },
  },
  /** A sole voter gains a follower that reads, and restarts while that follower hears nothing. */
  lateActive: {
    swarm: { peers: 1, readers: { thinkMs: 30, writeShare: 0.02 } },
    async play(stage, a) {
      stage.world.join('leaseholder');
      await stage.wait(1_000);
      stage.allow(among(a));
      await stage.restart(a);
      await stage.wait(400);
    },
  },
  /** Two standbys start reading from a resting leader, which dies as soon as it has granted their read leases. */
  readsAfterRest: {
    swarm: { ...SHARED, ...SILENT_READERS, peers: 1 },
    async play(stage, a) {
      const standbys = [0, 1].map(() => stage.world.sharing?.startStandby(a));
      await stage.wait(stage.world.random.between(2_500, 3_000));
      for (const standby of standbys) standby?.linearizable(0).llen('filler');
      await stage.wait(1_000, () => standbys.every((standby) => standby?.hasReadLease(0)));
      await promoteStandby(stage, a);
    },
  },
  /** A resting voter is killed. One standby sleeps through the promotion of the other, and stays attached to the page. */
  pausedThroughPromotion: {
    swarm: PAGED,
    async play(stage, a) {
      const [paused] = [0, 1].map(() => stage.world.sharing?.startStandby(a));
      await stage.wait(stage.world.random.between(2_500, 3_000));
      paused?.peer.pause(1_000);
      await promoteStandby(stage, a);
      await writeProbedKey(stage, a);
    },
  },
  /** A sole voter restarts after a write that its standby has missed. The standby then receives only heartbeats. */
  restartPastStandby: {
    swarm: PAGED,
    async play(stage, a) {
      stage.world.sharing?.startStandby(a);
      await stage.wait(500);
      stage.allow(({ type }) => type !== 'append');
      await writeProbedKey(stage, a);
      await stage.restart(a);
      await stage.wait(500);
    },
  },
  /** A standby misses a write while its request for the first commit page is in flight. */
  writeBeforePage: {
    swarm: { ...PAGED, sharing: { ...PAGED.sharing, pages: { ...RELIABLE_PAGES, delayMs: 100 } } },
    async play(stage, a) {
      const standby = stage.world.sharing?.startStandby(a);
      await stage.wait(
        500,
        () => standby?.peer.driver(0)?.page.obstacle === undefined && standby?.isOpen === true,
      );
      stage.allow(({ type }) => type !== 'append');
      await writeProbedKey(stage, a);
      await stage.wait(500);
    },
  },
  /** A sole voter closes while its standby is attached to the commit page. */
  closeBesideStandby: {
    swarm: PAGED,
    async play(stage, a) {
      stage.world.sharing?.startStandby(a);
      await stage.wait(500);
      if (a.process !== undefined) stage.world.sharing?.close(a.process);
      await stage.wait(500);
    },
  },
  /** A sole voter faults while its logs are lent. It is killed before its application learns of the fault. */
  faultDuringLoan: {
    swarm: LENT,
    async play(stage, a) {
      await stage.write(a, 3);
      a.run(0, () => a.process?.worker.fault({ code: 'IO', message: 'an injected fault' }));
      await stage.wait(0, () => true);
      a.end('kill');
    },
  },
  /** The disk of an idle voter hangs on one write. The next one arrives while the disk thread cannot take it. */
  writeBehindHungDisk: {
    swarm: LENT,
    async play(stage, a) {
      await stage.wait(stage.world.random.between(2_000, 3_000));
      a.disk.trouble = 'hung';
      await stage.write(a, 1);
      // G12 allows 100 ms.
      await requireOutcome(stage, a.process as Process, 'failed', TIMEOUT_MS + 110);
    },
  },
  /** The voter's end of a lane closes before it has read a request. */
  requestInClosedLane: {
    swarm: LENT,
    async play(stage, a) {
      const standby = await startWithLane(stage, a);
      await stage.write(standby.peer, 3);
      const laneEvents = () => stage.world.loans?.counts.laneEvents;
      const before = laneEvents();
      // The resend follows a backoff of 20 ms, whereas the check for lost requests takes a second.
      await requireOutcome(stage, standby, 'succeeded', 60, async () => {
        await stage.wait(20, () => laneEvents() !== before);
        a.process?.borrowers?.cutLanes();
      });
    },
  },
  /** A standby with a lane is frozen, and its connections close. */
  disconnectBesideLane: {
    swarm: LENT,
    async play(stage, a) {
      const standby = await startWithLane(stage, a);
      standby.pause();
      stage.world.network.close(a.id, standby.peer.id);
      await stage.wait(50);
    },
  },
  /** A second voter is added while a standby is frozen. Otherwise the configuration entry itself would close the lane. */
  secondVoterBesideLane: {
    swarm: LENT,
    async play(stage, a) {
      const standby = await startWithLane(stage, a);
      const second = stage.world.join('p2');
      await stage.wait(2_000, () => second.process?.isOpen === true);
      standby.pause();
      a.run(0, () => a.process?.worker.change({ action: 'add', name: second.name }));
      await stage.wait(1_000);
    },
  },
  /** A new leader hands over while the lease of the previous one still runs. */
  earlyHandOver: {
    async play(stage, _, b, c) {
      stage.allow(among(b, c));
      await stage.elect(b);
      await stage.wait(10);
      b.run(0, (driver) => driver.transfer(c.id));
      await stage.wait(300);
    },
  },
  /** The leaseholder `c` learns nothing of a hand-over. */
  handOverPastLeaseholder: {
    swarm: { readers: { thinkMs: 30, writeShare: 0.02 } },
    async play(stage, a, b) {
      stage.allow(among(a, b));
      a.run(0, (driver) => driver.transfer(b.id));
      await stage.wait(300);
    },
  },
  /** The leaseholder `c` returns its lease, and receives none of the next writes. */
  writesAfterReturn: {
    swarm: { readers: { thinkMs: 10, writeShare: 0.3 } },
    async play(stage, _a, _b, c) {
      c.run(0, (driver) => {
        driver.raft.wantReadLease(c.process?.now ?? 0, false);
        driver.tick();
      });
      stage.allow(({ from, to, type }) => to !== c.id && (from !== c.id || type === 'leaseReturn'));
      await stage.wait(300);
    },
  },
  /** The active process of `c` sleeps through an election and some writes, which its standby applies. Then it is killed. */
  standbyAhead: {
    swarm: SHARED,
    async play(stage, _, b, c) {
      await freezeBesideStandby(stage, c);
      await stage.elect(b);
      await stage.write(b, 50);
      await promoteStandby(stage, c);
    },
  },
  /** The reads of a standby pile up while the only voter is frozen, and are still pending in the promotion. */
  readsBeforePromotion: {
    swarm: { ...SHARED, ...BUSY, peers: 1 },
    async play(stage, a) {
      await freezeBesideStandby(stage, a);
      await stage.wait(300);
      await promoteStandby(stage, a);
    },
  },
  /** A voter restarts between the requests of two candidates of one term. */
  twoCandidates: {
    async play(stage, a, b, c) {
      stage.allow(votesAmong(a, b));
      await stage.elect(b);
      await stage.restart(a);
      stage.allow(votesAmong(a, c));
      await stage.elect(c);
    },
  },
  /** Figure 3.7 of the thesis: an entry of an old term reaches a majority, and is then replaced. */
  replacedMajority: {
    swarm: { limits: { appendBytesMax: 64 } },
    async play(stage, a, b, c) {
      const oldTerm = a.driver(0)?.raft.term;
      const isNew = (message: FullMessage) =>
        message.type === 'append' && message.entries.some(({ term }) => term !== oldTerm);
      stage.allow(votesAmong(b, c));
      await stage.write(a, 1);
      await stage.elect(b);
      stage.allow((message) => among(a, c)(message) && !isNew(message));
      await stage.elect(a);
      await stage.wait(300);
      stage.allow(among(b, c));
      await stage.elect(b);
    },
  },
  /** A deposed leader with an entry of its own receives the heartbeats of the next one, but not its entries. */
  heartbeatsFirst: {
    async play(stage, a, b, c) {
      stage.allow(among(b, c));
      await stage.write(a, 1);
      await stage.wait(50);
      await stage.elect(b);
      stage.allow(({ type, to }) => type !== 'append' || to !== a.id);
      await stage.wait(400);
    },
  },
  /** An `append` arrives after its repetition and a further entry, and before the leader has their acknowledgement. */
  overtakenAppend: {
    async play(stage, a, b) {
      stage.world.extraDelayMs = ({ type }) => (type === 'append' ? 30 : 0);
      await stage.write(a, 1);
      stage.world.extraDelayMs = (message) => {
        const full = unpackMessage(message);
        return full.type === 'appendReply' && full.ok ? 50 : 0;
      };
      await stage.write(b, 1);
      await stage.wait(300);
    },
  },
  /** A deposed leader receives a snapshot that ends among its uncommitted entries, and restarts. */
  snapshotWithinLog: {
    swarm: SHORT_LOG,
    async play(stage, a, b, c) {
      const { now = 0, machines = [], clock } = a.process ?? {};
      const payload = machines[0]?.log?.native.emptyPayload(now, clock?.wall() ?? 0, true, false) as Buffer;
      stage.allow(among(b, c));
      a.run(0, (driver) => {
        for (let i = 0; i < 100; i++) driver.raft.propose(now, payload);
        driver.flush();
      });
      await stage.elect(b);
      await outrunLog(stage, b);
      stage.allow((message) => message.type !== 'append' || message.entries.length === 0);
      await stage.wait(1_000);
      await stage.restart(a);
    },
  },
  /** A returning peer drops its stale keys, and then cannot read the snapshot that it has received. */
  unreadableSnapshot: {
    swarm: SHORT_LOG,
    async play(stage, a, b) {
      await outrunLog(stage, a);
      b.end('kill');
      stage.world.network.ended(b.id);
      await outrunLog(stage, a);
      b.disk.onLoad = (path) => path.endsWith('.tmp') && truncateSync(path, 20);
      await stage.restart(b);
      await stage.wait(1_000);
      b.disk.onLoad = undefined;
      await stage.restart(b);
    },
  },
  /** A follower receives a snapshot of entries that it has committed, because its acknowledgements were lost. */
  needlessSnapshot: {
    swarm: SHORT_LOG,
    async play(stage, a, b) {
      const release = b.process?.holdBack();
      stage.allow(({ type, from }) => type !== 'appendReply' || from !== b.id);
      // The leader keeps no entries for a follower that it probes. The first probe of a connection still carries them.
      for (let i = 0; i < 20 && (a.driver(0)?.raft.base.index ?? 0) < 2; i++) {
        stage.world.network.started(b.id, 0.1);
        await stage.write(a, 1, 1_000);
        await stage.wait(100);
      }
      await stage.wait(500);
      release?.();
      await stage.wait(100);
    },
  },
  /** A member with the previous release is down while the others receive the next one. */
  absentRelease: {
    swarm: { rollbackWindowMs: 0 },
    async play(stage, ...peers) {
      const [absent, ...others] = peers.filter(({ newest }) => newest === PREVIOUS);
      if (absent === undefined) return;
      absent.end('kill');
      stage.world.network.ended(absent.id);
      await stage.restart(...others);
      await stage.wait(1_500);
    },
  },
  /** `b` has promised nothing for a while, and is elected by the leader alone, while `c` holds a read lease. */
  electionPastLeaseholder: {
    swarm: { readers: { thinkMs: 30, writeShare: 0 } },
    async play(stage, a, b, c) {
      stage.allow(among(a, c));
      await stage.wait(250);
      stage.allow(among(a, b));
      await stage.elect(b);
      await stage.wait(300);
    },
  },
  /** A peer campaigns although it has missed a commit. */
  laggingCandidate: {
    async play(stage, a, b, c) {
      stage.allow(among(a, b));
      await stage.write(a, 2);
      stage.allow(among(b, c));
      // The voter forgets the commit index, by which it would refuse the candidate as well (rule I4).
      await stage.restart(b);
      await stage.elect(c);
    },
  },
  /** The target of a hand-over has not applied the last writes. */
  laggingSuccessor: {
    swarm: BUSY,
    async play(stage, a, b) {
      const release = b.process?.holdBack();
      await stage.wait(100);
      a.run(0, (driver) => driver.transfer(b.id));
      await stage.wait(200);
      release?.();
    },
  },
  /** The previous leader hears nothing of the term that its hand-over begins. */
  deafPredecessor: {
    async play(stage, a, b) {
      const oldTerm = a.driver(0)?.raft.term;
      stage.allow(({ to, term }) => to !== a.id || term === oldTerm);
      a.run(0, (driver) => driver.transfer(b.id));
      await stage.wait(200);
    },
  },
  /** A process restarts, and has callers before it hears a leader. */
  lonelyRestart: {
    swarm: BUSY,
    async play(stage, a, b, c) {
      stage.allow(among(a, b));
      await stage.restart(c);
      await stage.wait(500);
    },
  },
  /** A change of the members is only in the log of a leader that is then deposed. */
  lostChange: {
    async play(stage, a, b, c) {
      stage.allow(among(b, c));
      stage.remove(a, c);
      await stage.elect(b);
    },
  },
  /** Two of four voters are a majority of the three that stay, but not of the previous ones. */
  onlyNewMajority: {
    swarm: { peers: 4 },
    async play(stage, a, b, _, d) {
      stage.allow(among(a, b));
      stage.remove(a, d);
      await stage.wait(200);
    },
  },
  /** The leader and the leaving voter are a majority of the previous voters, but not of the two that stay. */
  onlyOldMajority: {
    async play(stage, a, _, c) {
      stage.allow(among(a, c));
      stage.remove(a, c);
      await stage.wait(200);
    },
  },
  /** The last peer learns of a change of the members and of a session only from a snapshot. */
  changeInSnapshot: {
    swarm: { ...SHORT_LOG, peers: 4 },
    async play(stage, a, b, c, d) {
      stage.allow(among(a, b, c));
      await stage.restart(d);
      stage.remove(a, c);
      await stage.wait(200);
      await outrunLog(stage, a);
      stage.allow(() => true);
      await stage.wait(500);
      await stage.write(a, 20);
    },
  },
} as const satisfies Readonly<Record<string, Scenario>>;
