/** What retention deletes and keeps (rule B9), and what a long history costs. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { ABANDONED_MS } from '../../../src/cluster/archive/abandoned-parts.ts';
import { Archive } from '../../../src/cluster/archive/archive.ts';
import { ShardHistory } from '../../../src/cluster/archive/history.ts';
import { names, OBJECT_BYTES } from '../../../src/cluster/archive/layout.ts';
import { Timelines } from '../../../src/cluster/archive/timelines.ts';
import { Backups, type BackupsDeps } from '../../../src/cluster/backup/backups.ts';
import type { BackupReport } from '../../../src/cluster/protocol.ts';
import { repetitions } from '../../support/effort.ts';
import { DAY_MS, HOUR_MS, MemoryArchive, OPTIONS } from './in-memory.ts';

const OWN_DATA = { index: 100, term: 5 };

async function started(shards: number): Promise<MemoryArchive> {
  const memory = new MemoryArchive(shards);
  await memory.start();
  return memory;
}

function restorableIn({ objects, timeline }: MemoryArchive, number: number) {
  return Promise.all(
    ShardHistory.ofShards(objects, timeline.shards).map((one) => one.newestRestorable(number)),
  );
}

/** Returns the age of the oldest object of shard 0 in the present timeline. */
async function historyMs({ objects, storage, timeline }: MemoryArchive): Promise<number> {
  const [oldest] = await new ShardHistory(objects, 0).all(timeline.number);
  return storage.nowMs - (oldest?.storedAtMs ?? 0);
}

/** Returns the `Backups` of the only voter, with the uploads of `memory`. */
function backupsOf(
  { archive, uploads, clock }: MemoryArchive,
  network: object,
  fault?: BackupsDeps['fault'],
): Backups {
  const backups = new Backups({
    settings: { backup: OPTIONS, peerKind: 'member', shards: 1, self: { name: 'a' } },
    clock,
    network,
    openArchive: () => ({ calls: archive, close: async () => {} }),
    versions: { oldest: 1, newest: 1 },
    emit() {},
    fault,
    guard: (work: () => void) => work(),
  } as unknown as BackupsDeps);
  return Object.assign(backups, { uploads });
}

describe('two log objects that end at the same entry', () => {
  it.each([
    { outcome: 'the longer one is restored', intact: 1, lost: 2, lostCrc: 0, reached: 3 },
    { outcome: 'the shorter one is restored', intact: 2, lost: 1, lostCrc: 0, reached: 3 },
    { outcome: 'one with another checksum does not replace it', intact: 1, lost: 2, lostCrc: 7, reached: 1 },
  ])('if one follows a lost object, $outcome', async ({ intact, lost, lostCrc, reached }) => {
    const memory = await started(1);
    const place = { timeline: memory.timeline.number, shard: 0 };
    const [before] = await restorableIn(memory, place.timeline);
    const start = before?.end ?? { term: 0, index: 0 };
    const entryAt = (count: number) => ({ term: 9, index: start.index + count });
    const facts = { wallMs: memory.storage.nowMs, sizeBytes: 1, version: 1 };
    for (const [from, end, endCrc] of [
      [start, entryAt(intact), 0],
      [entryAt(intact), entryAt(3), 0],
      [entryAt(lost), entryAt(3), lostCrc],
    ] as const)
      await memory.storage.put(names.log(place, { ...facts, from, end, endCrc }), Buffer.alloc(1));
    expect(await restorableIn(memory, place.timeline)).toMatchObject([{ end: entryAt(reached) }]);
  });
});

describe('a check of the chain', () => {
  const place = { timeline: 1, shard: 0 };
  const sample = { seed: 0, objects: 64, bytes: OBJECT_BYTES };

  /** Reads the chain as another process does, and awaits `delay` before each request. */
  function chainOf({ storage, objects }: MemoryArchive, delay: (name: string) => Promise<void>) {
    const slow = Object.assign(Object.create(storage), {
      get: (name: string) => delay(name).then(() => storage.get(name)),
      list: (folder: string, after?: string) => delay(folder).then(() => storage.list(folder, after)),
    });
    return new Archive(slow, OPTIONS).chain(objects.id, place, sample);
  }

  /** Publishes a snapshot, and deletes all earlier objects of the shard. */
  async function replaceChain(memory: MemoryArchive): Promise<void> {
    await memory.run(8 * DAY_MS);
    await memory.archive.prune(memory.target, OPTIONS.retentionMs, memory.storage.nowMs);
    expect(memory.storage.names(/\/(log|snapshots)\//)).toHaveLength(1);
  }

  it.each([
    { request: 'lists the log', pattern: /log\/$/, days: 5 },
    { request: 'lists the log of a shard without a snapshot', pattern: /log\/$/, days: 1 },
    { request: 'lists the parts', pattern: /parts\/$/, days: 5 },
    { request: 'downloads a part', pattern: /parts\/./, days: 5 },
    { request: 'downloads a log object', pattern: /log\/./, days: 5 },
  ])('follows a new snapshot if retention runs before it $request', async ({ pattern, days }) => {
    const memory = await started(1);
    await memory.work(days * DAY_MS);
    const { tip } = await memory.archive.chain(memory.objects.id, place);
    let replaced: Promise<void> | undefined;
    const found = await chainOf(memory, async (name) => {
      if (pattern.test(name)) replaced ??= replaceChain(memory);
      await replaced;
    });
    expect(found).toMatchObject({ isRestorable: true, tip, snapshotIndex: tip.index });
  });

  it('gives up without claiming damage if snapshots keep arriving', async () => {
    const memory = await started(1);
    const found = chainOf(memory, async (name) => {
      if (name.endsWith('/log/')) await replaceChain(memory);
    });
    await expect(found).rejects.toMatchObject({ code: 'IO' });
  });
});

describe('a bug', () => {
  const bug = new TypeError('planted');
  it.each(['put', 'putManifest', 'prune', 'chain'] as const)(
    'in %s is reported, and not retried',
    async (name) => {
      const memory = await started(1);
      const bugs: unknown[] = [];
      memory.onBug = (error) => bugs.push(error);
      Object.assign(memory.archive, { [name]: () => Promise.reject(bug) });
      await memory.work(DAY_MS / 4);
      expect(bugs[0]).toBe(bug);
      expect(memory.uploads.status().error).toBeUndefined();
    },
  );

  it('in the poll of the write lease faults the store', async () => {
    const memory = await started(1);
    const faults: unknown[] = [];
    memory.archive.readState = () => Promise.reject(bug);
    const backups = backupsOf(memory, { connected: new Map() }, (failure) => faults.push(failure));
    backups.beginClose();
    await expect.poll(() => faults).toMatchObject([{ code: 'FAULTED', message: 'internal error: planted' }]);
  });
});

describe('retention', () => {
  it('keeps the previous timeline until the current one has a snapshot of every shard', async () => {
    const memory = await started(2);
    await memory.work(DAY_MS);
    const last = await restorableIn(memory, 1);
    memory.storage.refuses = (name) => name.includes('/shard-1/parts/');
    await memory.start(OWN_DATA);
    await memory.work(10 * DAY_MS);
    expect(await restorableIn(memory, 1)).toEqual(last);
    memory.storage.refuses = () => false;
    await memory.work(DAY_MS);
    expect(memory.storage.names(/^(history|timelines)\/0+1\b/)).toEqual([]);
    await memory.newestState();
  });

  it('frees space while a quota refuses every put, but keeps the newest state', async () => {
    const memory = await started(1);
    await memory.work(6 * DAY_MS);
    const [state, logs] = [await memory.newestState(), memory.storage.names(/\/log\//)];
    memory.storage.refuses = () => true;
    await memory.work(DAY_MS / 2);
    expect(memory.storage.names(/\/log\//)).toEqual(logs);
    await memory.work(10 * DAY_MS);
    expect(memory.storage.names(/\/log\//).length).toBeLessThan(logs.length / 2);
    expect(await memory.newestState()).toEqual(state);
  });

  it('ignores a forward wall clock jump while manifest uploads are refused', async () => {
    const memory = await started(1);
    await memory.work(6 * DAY_MS);
    memory.storage.refuses = () => true;
    memory.wallAheadMs = 365 * DAY_MS;
    await memory.work(3 * HOUR_MS, HOUR_MS);
    expect(await historyMs(memory)).toBeGreaterThan(6 * DAY_MS);
  });

  it('ignores a jump in the clock that timestamps the objects', async () => {
    const memory = await started(1);
    await memory.work(6 * DAY_MS);
    memory.storage.nowMs += 365 * DAY_MS;
    await memory.work(3 * HOUR_MS, HOUR_MS);
    expect(await historyMs(memory)).toBeGreaterThan(371 * DAY_MS);
  });

  it('keeps an expired timeline whose term a rewind has to exceed', async () => {
    const memory = await started(1);
    await memory.start();
    await memory.start();
    const { term } = await memory.newestState();
    await memory.start(OWN_DATA);
    await memory.work(9 * DAY_MS);
    const timelines = await Timelines.read(memory.objects);
    expect(timelines.all.map(({ timeline }) => timeline.number)).toEqual([3, 4]);
    const rewound = await timelines.rewind((await memory.newestState()).points);
    expect(rewound).toMatchObject({ number: 5, start: { term } });
  });

  it('reports a damaged timeline, keeps everything up to it, and expires later ones', async () => {
    const memory = await started(1);
    const { storage } = memory;
    await memory.start();
    await memory.start();
    await storage.delete(storage.names(RegExp(names.timeline(2))));
    await storage.put(names.timeline(2), Buffer.from('damaged'));
    const earlier = storage.names(/^(history|timelines)\/0+[12]\b/);
    await memory.work(20 * DAY_MS);
    expect(await historyMs(memory)).toBeLessThan(12 * DAY_MS);
    expect(storage.names(/^(history|timelines)\/0+[12]\b/).sort()).toEqual(earlier.sort());
    expect(memory.uploads.status().error?.message).toMatch(/is damaged.*up to timeline 2 do not expire/);
    await memory.newestState();
    await storage.delete(storage.names(/^(history|timelines)\/0+2\b/));
    await memory.work(DAY_MS);
    expect(memory.uploads.status().error).toBeUndefined();
    await memory.newestState();
  });

  it.each([
    ['no other state', OWN_DATA],
    ['only an older state', undefined],
  ])('keeps a snapshot that is missing a part if there is %s', async (_, own) => {
    const memory = new MemoryArchive(1);
    const place = { timeline: 1, shard: 0 };
    const facts = {
      end: { term: 5, index: 200 },
      wallMs: 1,
      endCrc: 0,
      version: 1,
      id: 7,
      parts: 1,
      sizeBytes: 1,
    };
    memory.storage.refuses = (name) => name.includes('/parts/');
    await memory.start(own);
    await memory.objects.putJson(names.snapshot(place, facts), facts);
    await memory.archive.prune(memory.target, OPTIONS.retentionMs, memory.storage.nowMs + 10 * DAY_MS);
    memory.storage.refuses = () => false;
    await memory.objects.put(names.part(place, facts.id, 0), Buffer.alloc(1));
    expect((await memory.newestState()).points[0]?.end).toEqual(facts.end);
  });

  it('blames a lost snapshot rather than the expired timeline it replaced, as does a restore', async () => {
    const memory = await started(1);
    const { archive, storage } = memory;
    await memory.start();
    await memory.work(20 * DAY_MS);
    await storage.delete(storage.names(/\/snapshots\//));
    const reason = /has no complete snapshot.* Put back the snapshot/;
    await expect(memory.newestState()).rejects.toThrow(reason);
    await expect(archive.prune(memory.target, OPTIONS.retentionMs, storage.nowMs)).rejects.toThrow(reason);
  });

  it('keeps a history readable when it ends at a deleted timeline', async () => {
    const memory = await started(1);
    await memory.start();
    await memory.work(5 * DAY_MS);
    await memory.storage.delete(memory.storage.names(RegExp(names.timeline(1))));
    const bases = [];
    for await (const { steps } of new ShardHistory(memory.objects, 0).spans(2)) bases.push(steps[0]?.kind);
    expect(bases).toEqual(['snapshot']);
  });
});

it('a restore has the cluster version of its state, not that of the start of its timeline', async () => {
  const memory = await started(1);
  const version = async () => (await memory.archive.plan())?.timeline?.version;
  const { points } = await memory.newestState();
  memory.version = 2;
  await memory.work(HOUR_MS, HOUR_MS);
  expect(await version()).toBe(2);
  await memory.run(4 * DAY_MS);
  expect([memory.snapshotsAtMs.length, await version()]).toEqual([1, 2]);
  await (await Timelines.read(memory.objects)).rewind(points);
  expect(await version()).toBe(1);
});

it('the archive gets a snapshot after a few slow commands', async () => {
  const memory = await started(1);
  memory.entryMs = 200;
  await memory.work(12 * HOUR_MS, HOUR_MS);
  expect(memory.snapshotsAtMs).toHaveLength(1);
});

describe('a snapshot that fails', () => {
  it('deletes its parts', async () => {
    const memory = new MemoryArchive(1);
    memory.snapshotBytes = OBJECT_BYTES + 1;
    memory.storage.refuses = (name) => /\/parts\/.*1$/.test(name);
    await memory.start(OWN_DATA);
    expect(memory.snapshotsAtMs).toHaveLength(1);
    expect(memory.storage.names(/\/parts\//)).toEqual([]);
  });

  it('because the store closes has its parts deleted before the archive is closed', async () => {
    const memory = await started(1);
    const { storage, uploads } = memory;
    const backups = backupsOf(memory, { connected: new Map() });
    memory.snapshotBytes = 40 * OBJECT_BYTES;
    storage.nowMs += 4 * DAY_MS;
    uploads.tick();
    while (storage.names(/\/parts\//).length === 0) await nextTurn();
    expect(await backups.flush(10_000)).toBeUndefined();
    const left = storage.names(/\/parts\//);
    await backups.close();
    expect(left).toEqual([]);
  });

  it('backs off up to a limit, while the log is retried quickly', async () => {
    const memory = await started(1);
    memory.storage.refuses = (name) => name.includes('/shard-');
    await memory.work(4 * DAY_MS, 4 * DAY_MS);
    await memory.work(400_000, 2_000);
    const { snapshotsAtMs: times } = memory;
    const pauses = times.slice(1).map((atMs, at) => (atMs - (times[at] ?? 0)) / OPTIONS.intervalMs);
    expect(pauses).toEqual([1, 2, 4, 8, 12, 12]);
    memory.storage.refuses = () => false;
    await memory.run(2_000);
    expect(memory.storage.names(/\/log\//)).toHaveLength(2);
  });

  it('restarts if it is not published before its parts become eligible for deletion', async () => {
    const memory = new MemoryArchive(1);
    memory.storage.refuses = (name) => name.includes('/snapshots/');
    await memory.start(OWN_DATA);
    await memory.work(3 * HOUR_MS, HOUR_MS / 2);
    memory.storage.refuses = () => false;
    await memory.work(HOUR_MS, HOUR_MS / 2);
    const snapshots = await new ShardHistory(memory.objects, 0).all(1);
    const { points } = await memory.newestState();
    expect(points[0]?.end).toEqual(snapshots.at(-1)?.end);
    expect(memory.storage.names(/\/snapshots\//)).toHaveLength(1);
  });

  it('in a crash has its parts deleted later, unlike a slow upload and a complete snapshot', async () => {
    const memory = new MemoryArchive(1);
    const part = (timeline: number, id: number, number: number) =>
      names.part({ timeline, shard: 0 }, id, number);
    const put = (name: string) => memory.objects.put(name, Buffer.alloc(1));
    await memory.start(OWN_DATA);
    const complete = memory.storage.names(/\/parts\//);
    await put(part(1, 1, 0));
    await memory.start();
    await put(part(2, 2, 0));
    const slow = Array.from({ length: 9 }, (_, number) => part(2, 3, number));
    for (const name of slow) {
      await put(name);
      await memory.run(ABANDONED_MS / 2);
    }
    expect(memory.storage.names(/\/parts\//)).toEqual([...complete, ...slow]);
  });
});

describe('after many restarts with 16 shards', () => {
  const restarts = repetitions(7, 200);

  /** Returns the requests and round trips that `work` takes. */
  async function costOf({ storage }: MemoryArchive, work: () => Promise<unknown>) {
    const { requests, roundTrips } = storage;
    await work();
    return { requests: storage.requests - requests, roundTrips: storage.roundTrips - roundTrips };
  }

  it('restore and retention cost about the same as after one restart', { timeout: 120_000 }, async () => {
    const memory = await started(16);
    const { archive, objects } = memory;
    const findSteps = async () => {
      const { points } = await memory.newestState();
      await Promise.all(points.map((point, shard) => archive.stepsTo(objects.id, shard, point)));
    };
    const prune = () => archive.prune(memory.target, OPTIONS.retentionMs, memory.storage.nowMs);
    await memory.work(8 * DAY_MS, 4 * DAY_MS);
    await prune();
    const [first, firstPrune] = [await costOf(memory, findSteps), await costOf(memory, prune)];
    const costs = [];
    for (let restart = 0; restart < restarts; restart++) {
      await memory.start();
      costs.push(await costOf(memory, findSteps));
    }
    expect(Math.max(...costs.map(({ roundTrips }) => roundTrips))).toBeLessThanOrEqual(first.roundTrips + 10);
    expect(Math.max(...costs.map(({ requests }) => requests))).toBeLessThanOrEqual(3 * first.requests);
    const young = await costOf(memory, prune);
    expect(young.requests).toBeLessThan(restarts + 16 * 20);
    await memory.work(20 * DAY_MS, 4 * DAY_MS);
    expect(memory.storage.names(/^timelines\/\d+$/)).toEqual([names.timeline(restarts + 1)]);
    await prune();
    const old = await costOf(memory, prune);
    expect(old.requests).toBeLessThanOrEqual(firstPrune.requests + 16);
  });
});

it.each([
  ['keeps its lease for a standby that continues', undefined, false],
  ['ends its lease if the standby closes too', 'begun', true],
] as const)('a member that closes %s', async (_, closing, isClosed) => {
  const memory = await started(1);
  const report = { backup: { closing } as BackupReport };
  const connected = new Map([[2, { id: 2, report, name: 'standby', waiting: { active: 1, pid: 1 } }]]);
  const backups = backupsOf(memory, { connected, members: { members: [], outgoing: [] } });
  backups.heard(2, report.backup);
  await backups.flush(10_000);
  await backups.close();
  expect(await memory.objects.newestManifest(1)).toMatchObject({ isClosed });
});

it('a store finds and repairs a damaged object within its first half hour', async () => {
  const memory = await started(1);
  const [name = ''] = memory.storage.names(/\/log\//);
  await memory.storage.delete([name]);
  await memory.storage.put(name, Buffer.from('damaged'));
  await memory.work(HOUR_MS / 2, HOUR_MS / 12);
  expect(memory.storage.names(/\/snapshots\//)).toHaveLength(1);
});
