/** Who may write to an archive (rule B4), decided from real objects in a directory. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { rethrowBug } from '../../../src/base/bugs.ts';
import { HoldfastError } from '../../../src/base/errors.ts';
import { Archive, type NewManifest } from '../../../src/cluster/archive/archive.ts';
import { folders, NO_ENTRY, names, type Timeline } from '../../../src/cluster/archive/layout.ts';
import { type Claimant, descends, grantIdOf, judge } from '../../../src/cluster/archive/one-writer.ts';
import { openStorage } from '../../../src/cluster/archive/storage/index.ts';
import { withRetries } from '../../../src/cluster/archive/storage/retrying.ts';
import { Timelines } from '../../../src/cluster/archive/timelines.ts';
import { Ownership } from '../../../src/cluster/backup/ownership.ts';
import { BackupPeers } from '../../../src/cluster/backup/peers.ts';
import { bootstrapOf, recoveredBootstrap } from '../../../src/cluster/members/bootstrap.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const INTERVAL_MS = 10_000;
const newBootstrap = () => bootstrapOf([], { shards: 1, timers: TIMERS, limits: {}, version: 1 });
const PRODUCTION = newBootstrap();
const RECOVERED = recoveredBootstrap(recoveredBootstrap(PRODUCTION, []), []);
const WRITER = { name: 'a', intervalMs: INTERVAL_MS, runId: 'run', directoryId: 'here' };

function timelineOf(number: number, { clusterId, hashSecret, logId } = PRODUCTION): Timeline {
  const owner = { ...WRITER, clusterId };
  return { number, owner, start: 'empty', shards: 1, limits: {}, version: 1, hashSecret, logId };
}

/** Returns an archive whose first timeline belongs to {@link PRODUCTION}. */
async function ownedArchive() {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const options = {
    archive: dir.path,
    intervalMs: INTERVAL_MS,
    retentionMs: 1e9,
    mustExist: false,
    readOnly: false,
  };
  const storage = await openStorage(options);
  const archive = new Archive(storage, options);
  const { archiveId } = await archive.readState();
  await archive.begin(archiveId, timelineOf(1));
  const renew = (manifest: Partial<NewManifest> = {}) => {
    const shards = [{ applied: NO_ENTRY, archived: NO_ENTRY }];
    const usual = { ...WRITER, atMs: 1, leaderlessMs: 0, isClosed: false, shards };
    return archive.putManifest(
      { archiveId, timeline: 1 },
      { ...usual, ...manifest },
      { runs: [WRITER.runId] },
    );
  };
  const verdictFor = async (claimant: Partial<Claimant>) => {
    const usual = { directoryId: 'elsewhere', knowsRun: () => false, descendsFrom: () => true };
    const state = await archive.readState(claimant.bootstrap?.clusterId);
    return judge(state, { ...usual, bootstrap: undefined, silentMs: 0, renewals: 0, ...claimant });
  };
  return { archive, archiveId, storage, options, renew, verdictFor };
}

const SILENT = { silentMs: 7 * INTERVAL_MS };
const CLOSED = { isClosed: true };
const CLOSED_IN_MEMORY = { ...CLOSED, directoryId: undefined };

describe.each([
  ['an empty process', undefined, 'restore'],
  ['a store with the same cluster id', PRODUCTION, 'resume'],
  ['a recovered store', RECOVERED, 'begin'],
])('%s', (_, bootstrap, success) => {
  it.each<[string, Partial<NewManifest>, Partial<Claimant>, boolean]>([
    ['waits for a writer that may be running', {}, {}, false],
    [
      'follows a writer that has closed, unless it may be a drill',
      CLOSED_IN_MEMORY,
      {},
      bootstrap !== RECOVERED,
    ],
    ['follows a closed writer with a directory only as that store', CLOSED, {}, bootstrap === PRODUCTION],
    ['waits after a close if it has seen the writer at work', CLOSED_IN_MEMORY, { renewals: 1 }, false],
    ['follows a silent writer', {}, { ...SILENT, renewals: 1 }, true],
    ['follows a writer whose directory it has locked', {}, { directoryId: WRITER.directoryId }, true],
    ['waits for a writer that is electing a leader', { leaderlessMs: 500 }, {}, false],
  ])('%s', async (_, manifest, claimant, succeeds) => {
    const { renew, verdictFor } = await ownedArchive();
    await renew(manifest);
    expect((await verdictFor({ bootstrap, ...claimant })).kind).toBe(succeeds ? success : 'wait');
  });
});

it('only a store with data can succeed a writer that has long been leaderless', async () => {
  const { renew, verdictFor } = await ownedArchive();
  await renew({ leaderlessMs: 6 * INTERVAL_MS });
  expect((await verdictFor({ bootstrap: RECOVERED })).kind).toBe('begin');
  expect((await verdictFor({})).kind).toBe('wait');
});

it('a store that ran alongside the writer never succeeds it, however long the writer is silent', async () => {
  const { verdictFor } = await ownedArchive();
  for (const bootstrap of [PRODUCTION, RECOVERED])
    expect(await verdictFor({ bootstrap, ...SILENT, renewals: 2 })).toEqual({
      kind: 'foreign',
      why: 'rival',
    });
});

it('a stale copy needs a grant, and rerunning the command does not renew it', async () => {
  const { archive, archiveId, renew, verdictFor } = await ownedArchive();
  await renew(CLOSED);
  const copy = { bootstrap: PRODUCTION, descendsFrom: () => false };
  expect(await verdictFor(copy)).toEqual({ kind: 'foreign', why: 'copy' });
  const id = grantIdOf(await archive.readState(), PRODUCTION.clusterId);
  const takeOver = async () => (await Timelines.read(await archive.open())).grant(id);
  await takeOver();
  expect((await verdictFor(copy)).kind).toBe('begin');
  await archive.begin(archiveId, timelineOf(2));
  await takeOver();
  expect((await verdictFor(copy)).kind).toBe('wait');
});

it('a restore after a clean close waits a minute, not six long intervals', async () => {
  const { renew, verdictFor } = await ownedArchive();
  const hourly = { intervalMs: 3_600_000 };
  await renew(hourly);
  expect(await verdictFor(SILENT)).toMatchObject({ kind: 'wait' });
  await renew({ ...hourly, ...CLOSED, atMs: 2 });
  expect(await verdictFor({ silentMs: 1_000 })).toEqual({ kind: 'wait', leftMs: 60_000 });
  expect(await verdictFor(SILENT)).toMatchObject({ kind: 'restore' });
  // A drill and a process that has seen a renewal get no such shortcut.
  expect(await verdictFor({ ...SILENT, bootstrap: RECOVERED })).toMatchObject({ kind: 'wait' });
  expect(await verdictFor({ ...SILENT, renewals: 1 })).toMatchObject({ kind: 'wait' });
});

it('a successor is distinguished from an unrelated cluster', async () => {
  const { archive, archiveId, verdictFor } = await ownedArchive();
  await archive.begin(archiveId, timelineOf(2, RECOVERED), 0);
  expect(await verdictFor({ bootstrap: PRODUCTION })).toEqual({ kind: 'foreign', why: 'successor' });
  expect(await verdictFor({ bootstrap: newBootstrap() })).toEqual({ kind: 'foreign', why: 'stranger' });
  const sibling = recoveredBootstrap(PRODUCTION, []);
  expect(await verdictFor({ bootstrap: sibling })).toEqual({ kind: 'foreign', why: 'diverged' });
});

it.each([true, false])(
  'when a returning writer races its successor, only the first wins (writer: %s)',
  async (isWriterFirst) => {
    const { archive, archiveId, renew } = await ownedArchive();
    await renew();
    if (isWriterFirst) await renew();
    expect(await archive.begin(archiveId, timelineOf(2, newBootstrap()), 1)).toBe(!isWriterFirst);
    expect(await renew()).toBe(isWriterFirst ? 'stored' : 'foreign');
  },
);

it('a timeline without any upload is restored, but not one whose objects are gone', async () => {
  const { archive, options, verdictFor } = await ownedArchive();
  expect(await archive.plan()).toMatchObject({ timeline: { number: 1 } });
  rmSync(join(options.archive, folders.history(1)), { recursive: true });
  await expect(archive.plan()).rejects.toThrow(/manifest\/ is missing.*rewind --latest/);
  expect(await verdictFor({ bootstrap: PRODUCTION, ...SILENT })).toEqual({ kind: 'foreign', why: 'damaged' });
});

it('a full bucket can be restored with readOnly, and the error says so', async () => {
  const { archive, storage } = await ownedArchive();
  vi.spyOn(storage, 'put').mockRejectedValue(new HoldfastError('IO', 'quota exceeded'));
  await expect(archive.plan(await archive.readState())).rejects.toThrow(/quota exceeded.*backup.readOnly/);
  expect(await archive.plan()).toBeDefined();
});

it('a renewal lists only the manifests that may still exist, unless those are lost', async () => {
  const { archive, storage, options, renew } = await ownedArchive();
  const place = join(options.archive, folders.manifest(1));
  await renew();
  const first = readFileSync(join(options.archive, names.manifest(1, 1)));
  for (let count = 0; count < 4; count++) await renew();
  await archive.readState();
  const list = vi.spyOn(storage, 'list');
  await renew();
  await archive.readState();
  const starts = list.mock.calls.flatMap(([folder, after]) =>
    folder === folders.manifest(1) ? [after] : [],
  );
  expect(new Set(starts)).toEqual(new Set([names.manifest(1, 4)]));
  expect(readdirSync(place)).toHaveLength(1);
  rmSync(join(options.archive, names.manifest(1, 6)));
  writeFileSync(join(options.archive, names.manifest(1, 1)), first);
  expect((await archive.readState()).manifest?.number).toBe(1);
});

it('a manifest below the listed ones is deleted after the hourly check', async () => {
  const { archive, options, renew } = await ownedArchive();
  for (let count = 0; count < 4; count++) await renew();
  writeFileSync(join(options.archive, names.manifest(1, 1)), 'a delayed put');
  await archive.checkStorage(0);
  await renew();
  expect(readdirSync(join(options.archive, folders.manifest(1)))).toHaveLength(1);
});

it('a missing archive is reported as missing, and can be begun again, also with mustExist', async () => {
  const { storage, options } = await ownedArchive();
  for (const name of readdirSync(options.archive)) rmSync(join(options.archive, name), { recursive: true });
  const archive = new Archive(storage, { ...options, mustExist: true });
  const clusterId = '0'.repeat(32);
  expect(await archive.readState(clusterId, true, true)).toMatchObject({ archiveId: '', isGranted: false });
  await archive.grantNewArchive(grantIdOf({ newest: undefined }, clusterId));
  expect(await archive.readState(clusterId, false, true)).toMatchObject({ archiveId: '', isGranted: true });
  expect((await archive.readState(clusterId, true, true)).archiveId).not.toBe('');
});

it('the tools retry a timeout only once', async () => {
  const { storage } = await ownedArchive();
  let nowMs = 0;
  const list = vi.spyOn(storage, 'list').mockImplementation(async () => {
    nowMs += 20_000;
    throw new HoldfastError('IO', 'no reply');
  });
  await expect(
    withRetries(storage, new AbortController().signal, { now: () => nowMs }).list(''),
  ).rejects.toThrow('no reply');
  expect(list).toHaveBeenCalledTimes(2);
});

it('a process waiting for the writer polls once per interval, and writes one probe', async () => {
  const { archive, storage, options, renew } = await ownedArchive();
  let nowMs = 0;
  let running: Promise<unknown> = Promise.resolve();
  let ended = () => {};
  const network = { bootstrap: undefined, members: undefined, connected: new Map() };
  const ownership = new Ownership({
    versions: { oldest: 1, newest: 1 },
    archive,
    options,
    writer: { ...WRITER, runId: 'stray', directoryId: undefined },
    clock: { now: () => nowMs },
    network,
    peers: new BackupPeers(network),
    shards: () => undefined,
    onEmpty() {},
    onBug: rethrowBug,
    onChange: () => ended(),
  });
  const read = archive.readState.bind(archive);
  const readState = vi.spyOn(archive, 'readState').mockImplementation(() => {
    running = new Promise<void>((resolve) => {
      ended = resolve;
    });
    return read();
  });
  const put = vi.spyOn(storage, 'put');
  const runUntil = async (endMs: number, isWriterAlive: boolean) => {
    for (; nowMs < endMs; nowMs += 250) {
      if (isWriterAlive && nowMs % (3 * INTERVAL_MS) === 0) await renew();
      ownership.tick();
      await running;
    }
  };
  await runUntil(30 * INTERVAL_MS, true);
  expect(readState.mock.calls.length).toBeLessThanOrEqual(35);
  expect(put.mock.calls.filter(([name]) => name.startsWith(folders.probes))).toHaveLength(2);
  expect([ownership.verdict?.kind, ownership.watch.isWriterAlive]).toEqual(['wait', true]);
  await runUntil(33 * INTERVAL_MS, false);
  expect([ownership.verdict?.kind, ownership.watch.isWriterAlive]).toEqual(['wait', false]);
  await runUntil(35 * INTERVAL_MS, false);
  expect(ownership.verdict?.kind).toBe('restore');
});

describe('a shard with entries 1 to 10 in term 1, and 11 to 20 in term 2', () => {
  const terms = [
    { index: 1, term: 1, crc: 111 },
    { index: 11, term: 2, crc: 222 },
  ];
  it.each([
    ['its own past', [10, 1, 111], 5, true, true],
    ['writes that a power failure has just removed', [14, 1, 111], 9, false, true],
    ['writes that were due', [14, 1, 111], 12, false, false],
    ['the last writes before a close', [14, 1, 111], 9, true, false],
    ['a copy in the same term', [12, 2, 999], 5, false, false],
    ['a copy in a later term', [12, 3, 333], 5, false, false],
  ] as const)('compares itself with %s', (_, [index, term, termCrc], dueIndex, isClosed, expected) => {
    const progress = {
      applied: { index, term, termCrc },
      archived: NO_ENTRY,
      due: { index: dueIndex, term: 1 },
    };
    expect(descends({ terms, last: { index: 20, term: 2 } }, 2, progress, isClosed)).toBe(expected);
  });

  it.each([
    ['an entry of its own', { index: 15, term: 2, termCrc: 222 }, true],
    ['an entry of a copy', { index: 15, term: 2, termCrc: 999 }, false],
    ['an entry after the end of an earlier term', { index: 12, term: 1 }, false],
  ])('has skipped the term of a manifest that requires %s', (_, due, expected) => {
    const progress = { applied: { index: 30, term: 3 }, archived: NO_ENTRY, due };
    expect(descends({ terms, last: { index: 20, term: 2 } }, 4, progress, false)).toBe(expected);
  });

  it('needs no due entry that the writer itself has lost', () => {
    const applied = { index: 12, term: 2, termCrc: 222 };
    const progress = { applied, archived: NO_ENTRY, due: { index: 14, term: 1 } };
    expect(descends({ terms, last: { index: 20, term: 2 } }, 2, progress, false)).toBe(true);
  });
});
