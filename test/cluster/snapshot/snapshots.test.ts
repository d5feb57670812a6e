/** The order of taking, sending, receiving and loading snapshots. The driver and store are recording stubs. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { storeClosed } from '../../../src/base/errors.ts';
import { processClock } from '../../../src/cluster/clock.ts';
import type { Fault } from '../../../src/cluster/protocol.ts';
import { systemIo } from '../../../src/cluster/shard/platform.ts';
import { LogBudget } from '../../../src/cluster/snapshot/log-budget.ts';
import { OutgoingTransfer } from '../../../src/cluster/snapshot/outgoing-transfer.ts';
import type { SnapshotsDeps } from '../../../src/cluster/snapshot/snapshot-deps.ts';
import { SnapshotStore } from '../../../src/cluster/snapshot/snapshot-store.ts';
import { Snapshots } from '../../../src/cluster/snapshot/snapshots.ts';
import { movedError } from '../../../src/disk/durable-file.ts';
import { SnapshotFiles } from '../../../src/disk/snapshot-files.ts';
import { FrameKind, frameHeaderBytes } from '../../../src/net/codec/frame.ts';
import {
  decodeSnapshotAck,
  decodeSnapshotChunk,
  decodeSnapshotOffer,
  encodeSnapshotAck,
  encodeSnapshotChunk,
  encodeSnapshotOffer,
  type SnapshotAck,
} from '../../../src/net/codec/snapshot-codec.ts';
import type { EntryId } from '../../../src/raft/types.ts';
import { openLog } from '../../disk/directories.ts';
import { entry, vote } from '../../disk/records.ts';
import { until } from '../../net/links.ts';

const time = { groupMs: 0, wallMs: 0, trustedMs: 0, addedMs: 0, outagePending: false };
const bodyOf = (frame: Uint8Array): Buffer => Buffer.from(frame).subarray(frameHeaderBytes);

let dir = '';
/** Ends what a test has set up. What it held up goes on. */
const ends: (() => Promise<void>)[] = [];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
});
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
  rmSync(dir, { recursive: true, force: true });
});

/** A gate that work waits at. */
const gate = () => {
  const { promise: passed, resolve: open } = Promise.withResolvers<void>();
  return { passed, open };
};

interface Overrides {
  applied?: number;
  logBytes?: number;
  leads?: boolean;
  isDurable?: boolean;
  /** Refuses every snapshot. */
  diskError?: Error;
  store?: Partial<SnapshotsDeps['store']>;
  clock?: Partial<SnapshotsDeps['clock']>;
}

const setUp = (overrides: Overrides = {}) => {
  const { applied = 5, logBytes = 0, leads = false, isDurable = true, diskError } = overrides;
  const events: string[] = [];
  const faults: Fault[] = [];
  const frames: { to: number; kind: number; body: Buffer }[] = [];
  const way = { isFull: false };
  const saving = gate();
  const loading = gate();
  const state = { nowMs: 0, applied, base: { index: leads ? 5 : 0, term: leads ? 1 : 0 } };
  const role = leads ? 'leader' : 'follower';
  const status = {
    id: 1,
    role,
    term: 1,
    leader: 2,
    commit: 5,
    applied: 5,
    lastIndex: 5,
    barrierUntil: 0,
  } as const;
  const note = (text: string) => {
    events.push(text);
  };
  const file = join(dir, 'sent.rdb');
  writeFileSync(file, 'the bytes of a snapshot');
  const configuration = { members: [], outgoing: [] };
  const parts: SnapshotsDeps = {
    shard: 0,
    self: 1,
    budget: new LogBudget(100, 1),
    isOutdated: () => false,
    hasFeeds: () => false,
    replayBytesMin: Number.POSITIVE_INFINITY,
    driver: {
      leads: true,
      preferSnapshots: () => {},
      applying: false,
      holdApply: async () => note('hold'),
      releaseApply: () => note('release'),
      compact: () => note('compact'),
      limitWrites: () => 0,
      snapshotLoaded: () => note('loaded'),
      hooks: {
        lacksEntry: (index) => index > parts.machine.applied,
        hasKeys: true,
        isNewGeneration: () => false,
        snapshotFields: () => ({}),
      },
      raft: {
        base: { index: 0, term: 0 },
        compact(index) {
          Object.assign(this.base, { index });
        },
        followers: () => [],
        members: { configuration: { members: [], outgoing: [] }, committed: true },
        status: () => status,
        bytesAfter: (index) => (Math.max(0, status.lastIndex - index) * logBytes) / status.lastIndex,
        configurationAt: () => configuration,
        snapshotChunk: (now, to, entryId) => ({
          ...({ type: 'snapshotChunk', from: 1, to, term: 1, entryId, sentAt: now } as const),
        }),
        snapshotSent: () => note('sent'),
        snapshotFailed: () => note('failed'),
        installSnapshot: (_, entryId) => {
          note('offer to the protocol');
          return entryId.index > state.applied ? 'dropLog' : 'refused';
        },
        snapshotAbandoned: () => note('abandoned'),
        debug: undefined,
        nameOf: String,
      },
    },
    machine: {
      id: 1,
      get applied() {
        return state.applied;
      },
      appliedTerm: 1,
      receivedBytes: 0,
      memoryBytes: 0,
      workMsAfter: () => 0,
      drop: () => {},
      save: () => ({ version: 1, time, terms: [], sessions: Buffer.alloc(0) }),
      restore: () => {},
    },
    log: {
      bytes: logBytes,
      get base() {
        return state.base;
      },
      drained: async () => {},
      setBase: async (entryId: EntryId) => {
        note(`base ${entryId.index}`);
        state.base = entryId;
      },
      compact: () => {},
    },
    store: {
      unlessLocked: (step) => step(),
      io: systemIo,
      isDurable,
      pathOf: () => (leads ? file : undefined),
      freeBytes: () => Number.POSITIVE_INFINITY,
      draftPath: () => join(dir, 'draft'),
      save: async (_, describe) => {
        if (diskError !== undefined) throw diskError;
        const { entryId } = describe() ?? expect.fail('no entry is being executed');
        note('save');
        await saving.passed;
        note('saved');
        return { entryId, path: file, memoryBytes: 1_000 };
      },
      load: async () => {
        note('load');
        await loading.passed;
        return { version: 1, time, terms: [], configuration, sessions: Buffer.alloc(0) };
      },
      publish: async (draft) => draft,
      keepOnly: async () => {},
      remove: async (path) => rmSync(path, { force: true }),
      stream: () => undefined,
      stateOf: () => expect.fail('the store has files'),
      ...overrides.store,
    },
    transport: {
      isUp: () => true,
      isReplica: () => false,
      isStandby: () => false,
      hasAbsentStandby: false,
      message: () => {},
      hasCapacityForChunk: () => true,
      snapshot: (to, frame) => {
        if (way.isFull) return false;
        frames.push({ to, kind: Buffer.from(frame).readUInt8(5), body: bodyOf(frame) });
        return true;
      },
    },
    clock: {
      ...processClock,
      now: () => state.nowMs,
      wall: () => 0,
      isWallAccepted: () => true,
      random32: () => 0,
      ...overrides.clock,
    },
    fault: (fault) => {
      faults.push(fault);
      note(`fault: ${fault.message}`);
    },
    failed: ({ message }) => note(`failed: ${message}`),
    guardAndMaintain: (work) => work(),
  };
  const snapshots = new Snapshots(parts);
  ends.push(() => {
    saving.open();
    loading.open();
    return snapshots.close();
  });
  const offer = (transfer: number, index: number, sizeBytes: number, { from = 2, term = 1 } = {}) => {
    const entryId = { index, term };
    const frame = encodeSnapshotOffer(0, {
      transfer,
      from,
      term,
      entryId,
      sizeBytes,
    });
    snapshots.frame(from, FrameKind.snapshotOffer, bodyOf(frame));
  };
  const chunk = (transfer: number, offset: number, text: string, last: boolean) => {
    const frame = encodeSnapshotChunk(0, { transfer, offset, last, data: Buffer.from(text) });
    snapshots.frame(2, FrameKind.snapshotChunk, bodyOf(frame));
  };
  const acks = (from?: number): SnapshotAck[] =>
    frames
      .filter(({ to, kind }) => kind === FrameKind.snapshotAck && (from === undefined || to === from))
      .map(({ body }) => decodeSnapshotAck(body));
  return {
    faults,
    snapshots,
    parts,
    events,
    frames,
    way,
    acks,
    state,
    status,
    saving,
    loading,
    offer,
    chunk,
  };
};

const aWhile = () => sleep(30);

it('a snapshot replaces one whose keys have been deleted', () => {
  const { snapshots, parts, state } = setUp();
  const isDueAt = (memoryBytes: number) => {
    Object.assign(parts.machine, { memoryBytes });
    Object.assign(state, { applied: state.applied + 1, nowMs: state.nowMs + 1_000 });
    snapshots.tick();
    return snapshots.isCompacting;
  };
  expect([1e9, 8e8, 1e8].map(isDueAt)).toEqual([false, false, true]);
});

it('a snapshot frees a full volume even if an entry follows it', async () => {
  const { snapshots, parts, saving } = setUp();
  const logDir = join(dir, 'log');
  const { log } = openLog(logDir, { shard: 0, clusterId: 'c1'.repeat(16), segmentBytes: 400 });
  log.append([vote(1, 1)]);
  for (let index = 1; index <= parts.machine.applied + 1; index++)
    log.append([entry(index, 1, 'x'.repeat(400))]);
  const filesBefore = readdirSync(logDir).length;
  Object.assign(parts, { fullVolume: { prepareCompaction: () => true } });
  Object.assign(parts.log, { setBase: log.setBase.bind(log), compact: log.compact.bind(log) });
  saving.open();
  snapshots.tick();
  await until(() => !snapshots.isCompacting);
  log.close();
  expect(readdirSync(logDir).length).toBeLessThan(filesBefore);
});

describe('chunks that arrive in one turn', () => {
  const texts = [...'abcdefghijklmnopqrstuvwxyz0123'].map((letter) => letter.repeat(200_000));

  it('share a write', async () => {
    const { offer, chunk, acks } = setUp();
    offer(1, 9, 1e7);
    for (const [at, text] of texts.entries()) {
      chunk(1, at * text.length, text, false);
      if (at % 15 === 14) await until(() => acks().at(-1)?.offset === (at + 1) * text.length);
    }
    // The second group wraps around the end of the buffer.
    expect([...new Set(acks().map(({ offset }) => offset))]).toEqual([0, 3e6, 2 ** 22, 6e6]);
    expect(readFileSync(join(dir, 'draft'), 'latin1') === texts.join('')).toBe(true);
  });

  it('abort the transfer if they exceed its credit', () => {
    const { offer, chunk, acks } = setUp();
    offer(1, 9, 1e7);
    for (const [at, text] of texts.entries()) chunk(1, at * text.length, text, false);
    expect(acks()[1]).toMatchObject({ state: 'refused', reason: 'the chunk exceeds the credit' });
  });
});

describe('a follower without free descriptors', () => {
  const lack = () => Object.assign(new Error('too many open files'), { code: 'EMFILE', syscall: 'open' });

  it('refuses an offer if it cannot create the draft', () => {
    const draftPath = () => {
      throw lack();
    };
    const { offer, acks } = setUp({ store: { draftPath } });
    offer(1, 9, 3);
    expect(acks()).toMatchObject([{ state: 'failed', reason: 'too many open files' }]);
  });

  it('waits until it can persist a loaded snapshot', async () => {
    const failures = [lack(), lack()];
    const syncDirectory = (path: string) =>
      failures.length > 0 ? Promise.reject(failures.pop()) : systemIo.syncDirectory(path);
    const files = new SnapshotStore({ clusterId: '', shard: 0 }, dir, { ...systemIo, syncDirectory });
    const { offer, chunk, acks, loading, events } = setUp({ store: { publish: files.publish.bind(files) } });
    loading.open();
    offer(1, 9, 3);
    chunk(1, 0, 'abc', true);
    await until(() => acks().some(({ state }) => state !== 'going'));
    expect(acks().at(-1)?.state).toBe('done');
    expect(events.filter((event) => event.startsWith('fault'))).toEqual([]);
  });
});

describe('a bug faults the store, and is not retried', () => {
  const bug = new TypeError('planted');
  const fail = () => Promise.reject(bug);
  const FAULT = { code: 'FAULTED', cause: { stack: bug.stack } };

  it('while a snapshot is taken', async () => {
    const { snapshots, faults } = setUp({ logBytes: 1_000, diskError: bug });
    snapshots.tick();
    await expect.poll(() => faults).toMatchObject([FAULT]);
  });

  it('while a snapshot is loaded, and the sender is not told that its file is unreadable', async () => {
    const { offer, chunk, acks, faults } = setUp({ store: { load: fail } });
    offer(1, 9, 3);
    chunk(1, 0, 'abc', true);
    await expect.poll(() => faults[0]).toMatchObject(FAULT);
    expect(acks().map(({ state }) => state)).not.toContain('unreadable');
  });

  it('while a file is verified, and the file does not count as damaged', async () => {
    const files = Object.assign(SnapshotFiles.open(dir), { signOfDamage: () => undefined });
    const { snapshots, faults } = setUp({ leads: true, store: { files, io: { ...systemIo, check: fail } } });
    snapshots.health.suspect('another process cannot load it');
    await snapshots.health.verify();
    expect(faults).toMatchObject([FAULT]);
    expect(snapshots.health.damage).toBeUndefined();
  });
});

describe('snapshots', () => {
  it('fault the store if its directory was replaced, because every retry would fail', async () => {
    const { snapshots, faults } = setUp({ logBytes: 1_000, diskError: movedError(dir) });
    snapshots.tick();
    await expect.poll(() => faults).toMatchObject([{ code: 'IO', isMoved: true }]);
  });

  it('are not loaded while the state they replace is being snapshotted', async () => {
    const { snapshots, events, saving, loading, offer, chunk, acks } = setUp({ logBytes: 1_000 });
    snapshots.tick();
    offer(1, 20, 4);
    chunk(1, 0, 'RDB!', true);
    await aWhile();
    expect(events).toEqual(['save']);
    saving.open();
    loading.open();
    await until(() => acks().at(-1)?.state === 'done');
    expect(events).toEqual([
      ...['save', 'saved', 'base 5', 'compact'],
      ...['offer to the protocol', 'hold', 'load', 'base 20', 'loaded', 'release'],
    ]);
  });

  it('finish loading after the sender is gone, and none is taken meanwhile', async () => {
    const { snapshots, events, loading, saving, offer, chunk } = setUp({ logBytes: 1_000 });
    saving.open();
    offer(1, 20, 4);
    chunk(1, 0, 'RDB!', true);
    await until(() => events.includes('load'));
    snapshots.peerDown(2);
    snapshots.tick();
    await aWhile();
    expect(events).not.toContain('save');
    loading.open();
    await until(() => events.includes('loaded'));
    expect(events).toContain('release');
  });

  it('are acknowledged as soon as the connection to their sender has room', () => {
    const { snapshots, way, offer, acks } = setUp();
    way.isFull = true;
    offer(1, 20, 4);
    snapshots.tick();
    expect(acks()).toEqual([]);
    way.isFull = false;
    snapshots.tick();
    snapshots.tick();
    expect(acks()).toMatchObject([{ transfer: 1, state: 'going' }]);
  });

  it('are aborted when the sender goes silent', async () => {
    const { snapshots, events, state, offer, chunk, acks } = setUp({ logBytes: 1_000 });
    offer(1, 20, 100);
    chunk(1, 0, 'RDB!', false);
    snapshots.tick();
    expect(events).toEqual([]);
    state.nowMs = 40_000;
    snapshots.tick();
    expect(acks().at(-1)?.state).toBe('refused');
    expect(events).toEqual(['save']);
  });

  it('send empty chunks while the next one is not ready, until the transfer ends', async () => {
    const open: typeof systemIo.open = async (...args) =>
      Object.assign(await systemIo.open(...args), { read: () => new Promise<never>(() => {}) });
    const { snapshots, events, frames } = setUp({
      leads: true,
      store: { io: { ...systemIo, open } },
      clock: { after: (_, work) => processClock.after(1, work) },
    });
    snapshots.send(2);
    await until(() => frames.length > 2);
    const chunks = frames.slice(1, 3).map(({ body }) => decodeSnapshotChunk(body));
    for (const { offset, data, last } of chunks) expect([offset, data.length, last]).toEqual([0, 0, false]);
    snapshots.peerDown(2);
    await until(() => events.includes('failed'));
  });

  it('are aborted when a new term starts', () => {
    const { snapshots, status, offer, acks } = setUp();
    offer(1, 20, 100);
    Object.assign(status, { term: 2 });
    snapshots.tick();
    expect(acks().at(-1)?.state).toBe('refused');
  });

  it('are aborted when the connection to the follower stays congested', async () => {
    const { snapshots, events, way, state } = setUp({ leads: true });
    way.isFull = true;
    snapshots.send(2);
    await until(() => {
      state.nowMs += 10_000;
      return events.includes('failed');
    });
  });

  it('are aborted when the log catches up with them', () => {
    const { snapshots, state, offer, acks } = setUp();
    offer(1, 20, 100);
    state.applied = 21;
    snapshots.tick();
    expect(acks().at(-1)?.state).toBe('refused');
  });

  it('without new entries are refused, and the leader learns the applied index', () => {
    const { events, offer, acks } = setUp();
    offer(1, 5, 100);
    expect(events).toEqual(['offer to the protocol']);
    expect(acks().at(-1)?.state).toBe('refused');
  });

  it("continue despite a late offer from an earlier term's leader", async () => {
    const { events, loading, offer, chunk, acks } = setUp();
    loading.open();
    offer(7, 20, 4);
    offer(1, 19, 4, { from: 3, term: 0 });
    expect(acks(3).map(({ transfer, state }) => [transfer, state])).toEqual([[1, 'refused']]);
    chunk(7, 0, 'RDB!', true);
    await until(() => events.includes('loaded'));
  });

  it("are refused when another leader's snapshot supersedes them, and the sender is told", () => {
    const { offer, chunk, acks } = setUp();
    offer(7, 20, 100);
    offer(1, 21, 100, { from: 3, term: 2 });
    const last = (from: number) => acks(from).at(-1);
    expect([last(2)?.state, last(2)?.transfer, last(3)?.state]).toEqual(['refused', 7, 'going']);
    const refusals = acks(2).length;
    chunk(7, 0, 'RDB!', true);
    expect(acks(2).length).toBe(refusals + 1);
    expect(last(3)?.state).toBe('going');
  });

  it('do not touch the directory after close, even if transfers were aborted earlier', async () => {
    const { snapshots, state, offer, chunk } = setUp();
    offer(1, 20, 100);
    chunk(1, 0, 'RDB!', false);
    snapshots.peerDown(2);
    offer(2, 21, 100);
    state.applied = 22;
    snapshots.tick();
    await snapshots.close();
    const changedNs = () => statSync(dir, { bigint: true }).mtimeNs;
    const [left, changed] = [readdirSync(dir), changedNs()];
    await aWhile();
    expect(left).toEqual(['sent.rdb']);
    expect(changedNs()).toBe(changed);
  });

  it.each([
    ['done', 'sent'],
    ['refused', 'failed'],
  ] as const)('report no result until the follower has finished loading: %s', async (last, result) => {
    const { snapshots, events, frames } = setUp({ leads: true });
    const count = (kind: number) => frames.filter((frame) => frame.kind === kind).length;
    snapshots.send(2);
    await until(() => frames.length > 0);
    const { transfer, sizeBytes } = decodeSnapshotOffer(frames[0]?.body ?? Buffer.alloc(0));
    const ack = (offset: number, state: SnapshotAck['state']) => {
      const answer = { transfer, offset, creditBytes: 1_000_000, state, reason: '' };
      snapshots.frame(2, FrameKind.snapshotAck, bodyOf(encodeSnapshotAck(0, answer)));
    };
    ack(0, 'going');
    await until(() => count(FrameKind.snapshotChunk) > 0);
    ack(sizeBytes, 'going');
    snapshots.send(2);
    await aWhile();
    expect([events, count(FrameKind.snapshotOffer)]).toEqual([[], 1]);
    ack(sizeBytes, last);
    await expect.poll(() => events).toEqual([result]);
    snapshots.send(2);
    await until(() => count(FrameKind.snapshotOffer) === 2);
  });

  it('keep a start waiting only for a limited time while they cannot begin', async () => {
    const blocked = gate();
    const save = () => blocked.passed.then(() => Promise.reject(storeClosed()));
    const { snapshots, state } = setUp({ store: { save } });
    snapshots.send(2);
    const early = snapshots.work?.endsByItself;
    state.nowMs = 61_000;
    const late = snapshots.work?.endsByItself;
    blocked.open();
    expect([early, late]).toEqual([true, false]);
  });

  it('have a load timeout that grows with their size', async () => {
    const delaysMs: number[] = [];
    const after = (ms: number, work: () => void) => {
      delaysMs.push(ms);
      return processClock.after(0, work);
    };
    for (const offset of [0, 4_096_000_000]) {
      const outgoing = new OutgoingTransfer(1, 2, { ...processClock, after });
      outgoing.onAck({ transfer: 1, offset, creditBytes: 0, state: 'going', reason: '' });
      expect(await outgoing.waitUntilDurable()).toBe(false);
    }
    expect(delaysMs).toEqual([30_000, 1_030_000]);
  });

  it('report a full disk, carry on, and retry later', async () => {
    const diskError = Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    const { snapshots, events, state } = setUp({ logBytes: 1_000, diskError });
    const tried = () => events.filter((event) => event.startsWith('failed: ')).length;
    snapshots.tick();
    await expect.poll(tried).toBe(1);
    expect(events.join()).toMatch(/^failed: a snapshot of shard 0: ENOSPC.*; the next attempt is in 10 s$/);
    state.nowMs = 9_999;
    snapshots.tick();
    Object.assign(state, { nowMs: 10_000, base: { index: 1, term: 1 } });
    snapshots.tick();
    await expect.poll(tried).toBe(2);
    expect(events[1], 'the retry first frees the entries behind the last snapshot').toBe('compact');
    expect(events.join()).not.toContain('fault');
  });

  it('compact the log of a peer without a directory, and write no file', async () => {
    const { snapshots, events } = setUp({ logBytes: 1_000, isDurable: false });
    snapshots.tick();
    await expect.poll(() => events).toEqual(['base 5', 'compact']);
  });
});

it('a replaying peer takes a snapshot only once it has applied enough', async () => {
  const { snapshots, state, events } = setUp({ applied: 1, logBytes: 110 });
  snapshots.tick();
  expect(snapshots.isCompacting).toBe(false);
  state.applied = 5;
  snapshots.tick();
  await until(() => events.includes('save'));
});

it.each([false, true])("only a member's lag throttles the other shards (replica: %s)", (isReplica) => {
  const { parts, state } = setUp({ logBytes: 50 });
  const [budget, others] = [new LogBudget(1_000, 2), [] as number[]];
  Object.assign(parts.transport, { isReplica: () => isReplica });
  Object.assign(parts.driver.raft, { followers: () => [{ id: 2, state: 'replicate', match: 0 }] });
  parts.driver.limitWrites = (_, { otherLagBytes }) => {
    others.push(otherLagBytes);
    return 50;
  };
  state.nowMs = 1_000;
  for (const shard of [0, 1]) new Snapshots({ ...parts, shard, budget }).tick();
  expect(others).toEqual([0, isReplica ? 0 : 50]);
});

it.each([
  ['retains the log for an absent standby', Number.POSITIVE_INFINITY, 0],
  ['does not on a volume that the next log and snapshot would fill', 100, undefined],
])('a leader %s', async (_, freeBytes, standbyIndex) => {
  const { parts, saving } = setUp({ logBytes: 110, store: { freeBytes: () => freeBytes } });
  saving.open();
  const compact = vi.fn();
  Object.assign(parts.transport, { hasAbsentStandby: true });
  Object.assign(parts.driver, { compact });
  new Snapshots(parts).tick();
  await until(() => compact.mock.calls.length > 0);
  expect(compact.mock.calls[0]?.[1].standbyIndex).toBe(standbyIndex);
});
