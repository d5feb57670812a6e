/**
 * Snapshot streaming between peers without a directory (rules S3 and S4), with real keyspaces, encoders and
 * loaders. The test controls the clock and delivers the frames, so it can delay or corrupt them.
 */
import { randomBytes } from 'node:crypto';
import { Keyspace } from 'holdfast';
import { afterEach, expect, test, vi } from 'vitest';
import { systemIo } from '../../../dist/cluster/shard/platform.js';
import { LogBudget } from '../../../dist/cluster/snapshot/log-budget.js';
import { ACK_TIMEOUT_MS } from '../../../dist/cluster/snapshot/outgoing-transfer.js';
import type { SnapshotsDeps } from '../../../dist/cluster/snapshot/snapshot-deps.js';
import { SnapshotStore } from '../../../dist/cluster/snapshot/snapshot-store.js';
import { Snapshots } from '../../../dist/cluster/snapshot/snapshots.js';
import { native } from '../../../dist/native/addon.js';
import { FrameKind, frameHeaderBytes } from '../../../dist/net/codec/frame.js';
import { decodeSnapshotChunk } from '../../../dist/net/codec/snapshot-codec.js';
import type { Departure } from '../../../dist/raft/configuration.js';
import { takeSnapshot } from '../../../dist/rdb/index.js';
import { TestClock } from '../test-clock.ts';

const MIB = 1024 * 1024;
const LEADER = 1;
const time = { groupMs: 0, wallMs: 0, trustedMs: 0, addedMs: 0, outagePending: false };
const configuration = { members: [], outgoing: [] };

// An addon that is not optimized needs seconds for each snapshot.
const LONG = { timeout: 50_000 };
vi.setConfig({ testTimeout: 120_000 });

const realTimers = new TestClock();
/** Tests stall transfers on purpose, so the timeout for acknowledgements never fires, however slow the machine is. */
const clock = Object.assign(new TestClock(), {
  after: (ms: number, work: () => void) => (ms >= ACK_TIMEOUT_MS ? () => {} : realTimers.after(ms, work)),
});
const peers = new Map<number, Peer>();
afterEach(async () => {
  for (const peer of peers.values()) await peer.snapshots.close();
  for (const peer of peers.values()) peer.keyspace.close();
  peers.clear();
});

/** A peer with a Raft core that only takes note. */
class Peer {
  readonly keyspace = new Keyspace();
  readonly snapshots: Snapshots;
  readonly events: string[] = [];
  role: 'leader' | 'follower';
  isReplica = false;
  readonly departures: Departure[] = [];
  applied: number;
  /** The log starts after this entry. */
  readonly base = { index: 0, term: 0 };
  /** The followers for which writes may slow down, with the indexes of their snapshots. */
  sent: [number, number][] = [];
  /** Number of bytes that have arrived, and the number from which frames are held back. */
  receivedBytes = 0;
  wasSentLastChunk = false;
  stopsAtBytes = Number.POSITIVE_INFINITY;
  /** Frames that were held back. */
  readonly held: (() => void)[] = [];
  /** Can change a frame before it arrives. */
  damage: (body: Buffer) => void = () => {};

  constructor(id: number) {
    this.role = id === LEADER ? 'leader' : 'follower';
    this.applied = id === LEADER ? 9 : 0;
    this.snapshots = new Snapshots(this.#deps(id));
    peers.set(id, this);
  }

  /** Lets the frames pass again. */
  resume(): void {
    this.stopsAtBytes = Number.POSITIVE_INFINITY;
    for (const deliver of this.held.splice(0)) deliver();
  }

  get isSaving(): boolean {
    return systemIo.isSaving(this.keyspace.id);
  }

  #receive(from: number, frame: Buffer): void {
    const body = frame.subarray(frameHeaderBytes);
    const kind = frame.readUInt8(5) as FrameKind;
    if (kind === FrameKind.snapshotChunk) this.wasSentLastChunk = decodeSnapshotChunk(body).last;
    const deliver = () => {
      if (kind === FrameKind.snapshotChunk) this.damage(body);
      this.receivedBytes += body.length;
      this.snapshots.frame(from, kind, body);
    };
    if (this.receivedBytes >= this.stopsAtBytes) this.held.push(deliver);
    else deliver();
  }

  #driver(id: number): SnapshotsDeps['driver'] {
    const note = (text: string) => void this.events.push(text);
    const status = { id, term: 1, leader: LEADER, commit: 0, applied: 0, lastIndex: 0, barrierUntil: 0 };
    return {
      leads: true,
      preferSnapshots: () => {},
      applying: false,
      holdApply: async () => {},
      releaseApply: () => {},
      compact: () => note('compacted'),
      limitWrites: (sent) => {
        Object.assign(this, { sent: [...sent] });
        return 0;
      },
      snapshotLoaded: () => note('loaded'),
      hooks: {
        lacksEntry: (index) => index > this.applied,
        hasKeys: true,
        isNewGeneration: () => false,
        snapshotFields: () => ({}),
      },
      raft: {
        compact() {},
        base: this.base,
        followers: () => [],
        members: { configuration: { ...configuration, departures: this.departures }, committed: true },
        status: () => ({ ...status, role: this.role }),
        bytesAfter: () => 0,
        configurationAt: () => configuration,
        snapshotChunk: (sentAt, to, entryId) => ({
          type: 'snapshotChunk',
          from: id,
          to,
          term: 1,
          entryId,
          sentAt,
        }),
        snapshotSent: (_, to) => note(`sent ${to}`),
        snapshotFailed: (_, to) => note(`failed ${to}`),
        installSnapshot: (_, entryId) => {
          if (entryId.index > this.applied) return 'dropLog';
          note('refused');
          return 'refused';
        },
        snapshotAbandoned: () => note('abandoned'),
        debug: undefined,
        nameOf: String,
      },
    };
  }

  #deps(id: number): SnapshotsDeps {
    const peer = this;
    const log = {
      bytes: 0,
      base: { index: 0, term: 0 },
      drained: async () => {},
      compact: () => {},
    };
    const machine = {
      id: this.keyspace.id,
      get applied() {
        return peer.applied;
      },
      appliedTerm: 1,
      receivedBytes: 0,
      memoryBytes: 0,
      workMsAfter: () => 0,
      drop: () => {},
      save: () => ({ version: 1, time, terms: [], sessions: Buffer.alloc(0) }),
      restore: ({ index }: { index: number }) => void Object.assign(this, { applied: index }),
    };
    const send = (to: number, frame: Uint8Array) => {
      const receiver = peers.get(to) as Peer;
      setImmediate(() => receiver.#receive(id, Buffer.from(frame)));
      return true;
    };
    return {
      shard: 0,
      self: id,
      driver: this.#driver(id),
      machine,
      log: Object.assign(log, { setBase: async (base: object) => void Object.assign(log, { base }) }),
      store: new SnapshotStore({ clusterId: 'c', shard: 0 }, undefined, systemIo),
      transport: {
        isUp: () => true,
        isStandby: () => false,
        hasAbsentStandby: false,
        isReplica: (other) => peers.get(other)?.isReplica === true,
        message: () => {},
        hasCapacityForChunk: () => true,
        snapshot: send,
      },
      clock,
      budget: new LogBudget(MIB, 1),
      isOutdated: () => false,
      hasFeeds: () => false,
      replayBytesMin: Number.POSITIVE_INFINITY,
      fault: ({ message }) => void this.events.push(`fault: ${message}`),
      failed: ({ message }) => void this.events.push(`error: ${message}`),
      guardAndMaintain: (work) => work(),
    };
  }
}

const KEYS = 400;
const value = () => randomBytes(60_000);

/** Returns a leader with more data than all queues of a transfer hold. */
function leaderWithData(keys = KEYS): Peer {
  const leader = new Peer(LEADER);
  for (let i = 0; i < keys; i++) leader.keyspace.set(`k${i}`, value());
  return leader;
}

/** Starts a transfer to a new follower, and returns the follower when it holds frames back. */
async function stalled(leader: Peer, id: number, atBytes = MIB): Promise<Peer> {
  const follower = new Peer(id);
  follower.keyspace.set('old', '1');
  follower.stopsAtBytes = atBytes;
  leader.snapshots.send(id);
  await expect.poll(() => follower.held.length, LONG).toBeGreaterThan(0);
  return follower;
}

const loaded = (peer: Peer) => expect.poll(() => peer.events, LONG).toEqual(['loaded']);

/** Lets time pass on the clock of the peers, until the leader reports `event`. */
async function passUntil(leader: Peer, event: string): Promise<void> {
  const pass = () => {
    clock.pass(1_000);
    return leader.events;
  };
  await expect.poll(pass, { ...LONG, interval: 5 }).toContain(event);
}

test('a follower keeps its keys until the transfer completes, then has the keys as of the snapshot start', async () => {
  const leader = leaderWithData();
  const digest = leader.keyspace.digest();
  const follower = await stalled(leader, 2);
  for (let i = 0; i < KEYS; i += 10) leader.keyspace.set(`k${i}`, 'changed');
  expect(leader.isSaving).toBe(true);
  expect(follower.keyspace.keys('*')).toEqual(['old']);
  follower.resume();
  await loaded(follower);
  expect([follower.keyspace.digest(), follower.applied]).toEqual([digest, 9]);
});

test('writers do not wait for a stalled follower, because their pre-images are encoded', async () => {
  const leader = leaderWithData();
  const digest = leader.keyspace.digest();
  const follower = await stalled(leader, 2);
  for (let i = 0; i < KEYS; i++) leader.keyspace.set(`k${i}`, 'changed');
  // Half of the smallest queue of pre-images.
  await expect.poll(() => leader.keyspace.memory().snapshotBytes).toBeLessThanOrEqual(2 * MIB);
  follower.resume();
  await loaded(follower);
  expect(follower.keyspace.digest()).toBe(digest);
});

test('a damaged byte changes no key, and the next transfer succeeds', async () => {
  const leader = leaderWithData(1);
  const follower = new Peer(2);
  follower.keyspace.set('old', '1');
  follower.damage = (body) => body.length > 30_000 && body.writeUInt8(body.readUInt8(30_000) ^ 1, 30_000);
  leader.snapshots.send(2);
  await expect.poll(() => follower.events).toEqual(['abandoned', expect.stringContaining('checksum')]);
  expect([follower.keyspace.keys('*'), follower.applied]).toEqual([['old'], 0]);
  follower.damage = () => {};
  // The Raft core asks again until the previous transfer has ended.
  const retry = () => {
    leader.snapshots.send(2);
    return follower.events;
  };
  await expect.poll(retry).toContain('loaded');
  expect(follower.keyspace.digest()).toBe(leader.keyspace.digest());
});

test('a complete snapshot changes no key if the log has overtaken it', async () => {
  const leader = leaderWithData(1);
  const follower = await stalled(leader, 2, 1);
  await expect.poll(() => follower.wasSentLastChunk).toBe(true);
  follower.applied = 10;
  follower.resume();
  await expect.poll(() => follower.events).toEqual(['refused']);
  await follower.snapshots.close();
  expect([follower.keyspace.keys('*'), follower.applied, follower.events]).toEqual([
    ['old'],
    10,
    ['refused'],
  ]);
});

test.each<[string, (leader: Peer, follower: Peer) => unknown]>([
  ['the connection ends', (leader) => leader.snapshots.peerDown(2)],
  ['the leader closes', (leader) => leader.snapshots.close()],
  ['the leader steps down', (leader) => Object.assign(leader, { role: 'follower' }).snapshots.tick()],
  [
    'the follower refuses the rest',
    (_, follower) => {
      follower.snapshots.peerDown(LEADER);
      follower.resume();
    },
  ],
])('the snapshot is released, and the follower keeps its keys, if %s', async (_, end) => {
  const leader = leaderWithData();
  const follower = await stalled(leader, 2);
  await end(leader, follower);
  await expect.poll(() => leader.isSaving).toBe(false);
  await follower.snapshots.close();
  expect([follower.keyspace.keys('*'), follower.events]).toEqual([['old'], []]);
  expect(leader.events.filter((event) => event !== 'failed 2')).toEqual([]);
  expect(leader.snapshots.statistics.counts.failures).toBe(0);
});

test('a restarted transfer discards the partially loaded data', async () => {
  const leader = leaderWithData();
  const follower = await stalled(leader, 2);
  leader.snapshots.peerDown(2);
  await expect.poll(() => leader.events).toEqual(['failed 2']);
  leader.keyspace.flushall();
  leader.keyspace.set('new', '1');
  leader.applied = 11;
  leader.snapshots.send(2);
  follower.resume();
  await loaded(follower);
  expect([follower.keyspace.keys('*'), follower.applied]).toEqual([['new'], 11]);
});

test('followers share a snapshot, and a latecomer gets the next one', async () => {
  const leader = leaderWithData();
  const [first, second] = await Promise.all([stalled(leader, 2, 12 * MIB), stalled(leader, 3, 10 * MIB)]);
  const late = new Peer(4);
  leader.snapshots.send(4);
  first.resume();
  second.resume();
  for (const follower of [first, second, late]) {
    await loaded(follower);
    expect(follower.keyspace.digest()).toBe(leader.keyspace.digest());
  }
  expect(leader.snapshots.statistics.counts.count).toBe(2);
});

test('a stalled follower blocks another follower only temporarily', async () => {
  const leader = leaderWithData();
  const fast = new Peer(3);
  const stalling = stalled(leader, 2);
  leader.snapshots.send(3);
  await stalling;
  await expect.poll(() => fast.receivedBytes, LONG).toBeGreaterThan(7 * MIB);
  expect(leader.isSaving).toBe(true);
  await passUntil(leader, 'failed 2');
  await loaded(fast);
  expect(fast.keyspace.digest()).toBe(leader.keyspace.digest());
});

test('a member does not wait for the transfer to a replica', async () => {
  const leader = leaderWithData();
  const replica = await stalled(leader, 2, 10 * MIB);
  replica.isReplica = true;
  const member = new Peer(3);
  leader.snapshots.send(3);
  await passUntil(leader, 'failed 2');
  await loaded(member);
});

test('a member never shares a snapshot with a replica, and goes first even if the replica waited longer', async () => {
  const leader = leaderWithData(1);
  const save = takeSnapshot([leader.keyspace.id], {});
  const replica = Object.assign(new Peer(2), { isReplica: true });
  // Without acknowledgements, the snapshot of the member keeps its first chunk, so others could join it.
  const member = Object.assign(new Peer(3), { stopsAtBytes: 0 });
  leader.snapshots.send(2);
  leader.snapshots.send(3);
  save?.drop();
  await expect.poll(() => member.held.length, LONG).toBeGreaterThan(0);
  leader.applied = 11;
  member.resume();
  await Promise.all([loaded(member), loaded(replica)]);
  expect([member.applied, replica.applied]).toEqual([9, 11]);
});

test('a new snapshot retains the log that follows the previous one', async () => {
  const leader = leaderWithData(1);
  for (const id of [2, 3]) {
    const replica = Object.assign(new Peer(id), { isReplica: true });
    leader.applied += 100;
    leader.snapshots.send(id);
    await loaded(replica);
  }
  // The leader receives the last acknowledgement only after the replica has loaded the snapshot.
  await expect.poll(() => leader.events, LONG).toEqual(['sent 2', 'sent 3']);
});

/** Lets time pass until the next tick has reported for which followers writes may slow down. */
function sentAfter(leader: Peer, ms = 1_000): Peer['sent'] {
  clock.pass(ms);
  leader.snapshots.tick();
  return leader.sent;
}

test('the log is not kept for a follower after its transfer has failed', async () => {
  const leader = leaderWithData();
  const follower = await stalled(leader, 2);
  expect(sentAfter(leader)).toEqual([[2, 9]]);
  follower.snapshots.peerDown(LEADER);
  follower.resume();
  await expect.poll(() => leader.events, LONG).toEqual(['failed 2']);
  expect(sentAfter(leader)).toEqual([]);
});

test('the log is not kept for a follower that waits for its next snapshot', async () => {
  const leader = leaderWithData(1);
  const follower = new Peer(2);
  leader.snapshots.send(2);
  await loaded(follower);
  // The last acknowledgement is on its way for one turn of the event loop.
  await new Promise(setImmediate);
  expect(sentAfter(leader)).toEqual([[2, 9]]);
  const save = takeSnapshot([leader.keyspace.id], {}) ?? expect.fail('no other snapshot exists');
  leader.snapshots.send(2);
  expect(sentAfter(leader)).toEqual([]);
  save.drop();
});

test('a transfer aborts once the log is compacted past it, and the retry leaves time for saves', async () => {
  const leader = leaderWithData();
  const follower = await stalled(leader, 2);
  leader.base.index = 9;
  expect(sentAfter(leader)).toEqual([[2, 9]]);
  leader.applied = 10;
  leader.base.index = 10;
  leader.snapshots.tick();
  await expect.poll(() => leader.events, LONG).toEqual(['failed 2']);
  leader.keyspace.flushall();
  leader.snapshots.send(2);
  await expect.poll(() => leader.events, LONG).toEqual(['failed 2', 'failed 2']);
  // A background thread releases a cancelled snapshot, possibly after its transfer has ended.
  await expect.poll(() => leader.isSaving, LONG).toBe(false);
  expect(leader.snapshots.statistics.counts.count).toBe(1);
  sentAfter(leader, 10_000);
  leader.snapshots.send(2);
  follower.resume();
  await loaded(follower);
  expect(follower.applied).toBe(10);
});

test('a closing leader retries an overtaken transfer immediately', async () => {
  const leader = leaderWithData();
  const follower = await stalled(leader, 2);
  leader.applied = 10;
  leader.base.index = 10;
  leader.snapshots.tick();
  await expect.poll(() => leader.events, LONG).toEqual(['failed 2']);
  leader.keyspace.flushall();
  leader.departures.push({ id: LEADER, runId: 'run', isDurable: false });
  leader.snapshots.send(2);
  follower.resume();
  await expect.poll(() => leader.events, LONG).toHaveLength(2);
  expect(leader.events).toEqual(['failed 2', 'sent 2']);
});

test('a failed load refuses further bytes', async () => {
  const stream = systemIo.loadStream(new Peer(2).keyspace.id, MIB, 'the bytes');
  await stream.write(Buffer.alloc(MIB));
  await expect(stream.ended).rejects.toThrow();
  await expect(stream.write(Buffer.alloc(1))).rejects.toMatchObject({ code: 'CORRUPT' });
});

test('a transfer waits for a save', async () => {
  const leader = leaderWithData(1);
  const save = takeSnapshot([leader.keyspace.id], {});
  const follower = new Peer(2);
  leader.snapshots.send(2);
  expect(leader.snapshots.statistics.counts.count).toBe(0);
  save?.drop();
  await loaded(follower);
});

test("releasing an encoded snapshot does not reset the next snapshot's pre-image accounting", async () => {
  const { keyspace } = leaderWithData(10);
  const encoded = takeSnapshot([keyspace.id], {}) ?? expect.fail('no other snapshot exists');
  const job = encoded.stream(new native.RdbPipe(), 0);
  await expect.poll(() => job.isRunning).toBe(false);
  const next = takeSnapshot([keyspace.id], {});
  keyspace.set('k0', 'changed');
  encoded.drop();
  expect(keyspace.memory().snapshotBytes).toBeGreaterThan(50_000);
  next?.drop();
});
