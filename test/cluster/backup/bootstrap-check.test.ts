/** What a roll call learns from the archive (rule B6). Uses a manual clock, because the rules span seconds to hours. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { rethrowBug } from '../../../src/base/bugs.ts';
import { HoldfastError } from '../../../src/base/errors.ts';
import { Archive } from '../../../src/cluster/archive/archive.ts';
import { folders, NO_ENTRY, names } from '../../../src/cluster/archive/layout.ts';
import { openStorage } from '../../../src/cluster/archive/storage/index.ts';
import { BootstrapCheck } from '../../../src/cluster/backup/bootstrap-check.ts';
import { BackupPeers } from '../../../src/cluster/backup/peers.ts';
import { WriterWatch } from '../../../src/cluster/backup/writer-watch.ts';
import { bootstrapOf, recoveredBootstrap } from '../../../src/cluster/members/bootstrap.ts';
import { checkOpenOptions, workerSettingsOf } from '../../../src/options/open.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const SOME = { index: 3, term: 1 };
const PATIENT = { timeout: 30_000 };

/** Returns the check of a cluster whose archive has five entries, of which none is due yet. */
async function survivor(to: string, recoveries = 0) {
  const options = { archive: to, intervalMs: 10_000, retentionMs: 60_000, mustExist: false, readOnly: false };
  const storage = await openStorage(options);
  const archive = new Archive(storage, options);
  const bootstrap = bootstrapOf([], { shards: 1, timers: TIMERS, limits: {}, version: 1, isDurable: false });
  const { archiveId } = await archive.readState();
  const owner = { clusterId: bootstrap.clusterId, name: 'a', runId: 'run', intervalMs: options.intervalMs };
  await archive.begin(archiveId, { ...bootstrap, number: 1, owner, start: 'empty' });
  const facts = {
    from: NO_ENTRY,
    end: { index: 5, term: 1 },
    wallMs: 1,
    endCrc: 0,
    version: 1,
    sizeBytes: 0,
  };
  await archive.put(archiveId, names.log({ timeline: 1, shard: 0 }, facts), new Uint8Array());
  const seen = { nowMs: 0, failure: '', outage: undefined as (() => Promise<never>) | undefined };
  const readState = archive.readState.bind(archive);
  archive.readState = (...args) => seen.outage?.() ?? readState(...args);
  let present = bootstrap;
  for (let i = 0; i < recoveries; i++) present = recoveredBootstrap(present, []);
  const clock = { now: () => seen.nowMs };
  const network: { bootstrap: typeof present | undefined } = { bootstrap: present };
  const check = new BootstrapCheck({
    archive,
    options,
    settings: workerSettingsOf(checkOpenOptions({})),
    versions: { oldest: 1, newest: 3 },
    clock,
    network,
    peers: new BackupPeers({ connected: new Map(), members: undefined, bootstrap: present }),
    onBug: rethrowBug,
    ownership: {
      archiveId,
      failure: undefined,
      state: await archive.readState(),
      verdict: { kind: 'restore' },
      watch: new WriterWatch(clock),
      isExpected: true,
      invalidate() {},
    },
    onChange: () => {},
    fail: ({ message }) => {
      seen.failure = message;
    },
  });
  return { check, seen, archive, network };
}

describe('a cluster that was recovered twice before starting a timeline', () => {
  it("compares its logs with its ancestor's timeline", async () => {
    using dir = temporaryDirectory();
    const { check } = await survivor(dir.path, 2);
    await expect.poll(() => check.isBehind(0, NO_ENTRY), PATIENT).toBe(true);
  });
});

it('an unmounted volume counts as an unreadable archive, and stays empty', async () => {
  using dir = temporaryDirectory();
  const { check } = await survivor(dir.path);
  for (const name of readdirSync(dir.path)) rmSync(join(dir.path, name), { recursive: true });
  await expect.poll(() => check.isBehind(0, SOME), PATIENT).toBeDefined();
  expect(check.whyUnread(0, SOME)).toContain('Mount its volume');
  expect(readdirSync(dir.path)).toEqual([]);
});

it('a restore into a newer release keeps the cluster version of the archive', async () => {
  using dir = temporaryDirectory();
  const { check } = await survivor(dir.path);
  await expect.poll(() => check.mayBootstrap([]), PATIENT).toBe(true);
  expect(check.complete(bootstrapOf([], { shards: 1, timers: TIMERS, limits: {}, version: 3 })).version).toBe(
    1,
  );
});

describe('a roll call with an archive', () => {
  it('does not count time spent reading the plan against openTimeoutMs', async () => {
    using dir = temporaryDirectory();
    const { check, archive, network } = await survivor(dir.path);
    network.bootstrap = undefined;
    archive.plan = () => new Promise(() => {});
    expect(check.mayBootstrap([])).toBe(false);
    expect(check.wait).toMatchObject({ endsByItself: true });
  });

  it('retries an archive that was unreachable during an earlier roll call', async () => {
    using dir = temporaryDirectory();
    const { check, seen } = await survivor(dir.path);
    seen.outage = () => Promise.reject(new HoldfastError('IO', 'away'));
    await expect.poll(() => check.mayContinue(0, SOME), PATIENT).toBe(true);
    seen.outage = undefined;
    seen.nowMs += 3_600_000;
    expect(check.mayContinue(0, SOME)).toBe(false);
    await expect.poll(() => check.mayContinue(0, SOME), PATIENT).toBe(true);
  });

  it('does not wait for a hung request to time out, unless the log is empty', async () => {
    using dir = temporaryDirectory();
    const { check, seen } = await survivor(dir.path);
    const decisions = () => [SOME, NO_ENTRY].map((last) => check.mayContinue(0, last));
    seen.outage = () => new Promise(() => {});
    expect(decisions()).toEqual([false, false]);
    seen.nowMs += 6_000;
    expect(decisions()).toEqual([true, false]);
  });

  it('refuses an empty log if objects that a manifest reports as archived are lost', async () => {
    using dir = temporaryDirectory();
    const { check, archive } = await survivor(dir.path);
    const objects = await archive.open();
    const shards = [{ applied: SOME, archived: SOME }];
    const manifest = {
      name: 'a',
      runId: 'run',
      intervalMs: 1,
      atMs: 1,
      leaderlessMs: 0,
      isClosed: false,
      shards,
    };
    await archive.putManifest({ archiveId: objects.id, timeline: 1 }, manifest, { runs: [] });
    rmSync(join(dir.path, folders.log({ timeline: 1, shard: 0 })), { recursive: true });
    await expect.poll(() => check.isBehind(0, NO_ENTRY), PATIENT).toBeDefined();
    expect(check.isBehind(0, NO_ENTRY)).toBe(true);
  });

  it('refuses a survivor whose later term has bypassed the due entries', async () => {
    using dir = temporaryDirectory();
    const { check, archive } = await survivor(dir.path);
    const objects = await archive.open();
    const end = { index: 5, term: 1 };
    const shards = [{ applied: end, archived: end }];
    const writer = { name: 'a', runId: 'run', intervalMs: 1 };
    const manifest = { ...writer, atMs: 1, leaderlessMs: 0, isClosed: false, shards };
    // The second manifest makes the entries due.
    for (let i = 0; i < 2; i++)
      await archive.putManifest({ archiveId: objects.id, timeline: 1 }, manifest, { runs: ['run'] });
    const last = { index: 9, term: 2 };
    const isBehind = (index: number) =>
      check.isBehind(0, last, {
        terms: [
          { index: 1, term: 1 },
          { index, term: 2 },
        ],
        last,
      });
    await expect.poll(() => isBehind(6), PATIENT).toBe(false);
    expect(isBehind(5)).toBe(true);
  });

  it('refuses an empty log in a timeline that is still waiting for its first snapshots', async () => {
    using dir = temporaryDirectory();
    const { check, archive } = await survivor(dir.path);
    const objects = await archive.open();
    await objects.putTimeline({ ...(await objects.timeline(1)), number: 2, start: 'snapshots' });
    await expect.poll(() => check.isBehind(0, NO_ENTRY), PATIENT).toBeDefined();
    expect(check.isBehind(0, NO_ENTRY)).toBe(true);
  });

  it('refuses an empty log right after it has allowed one with data', async () => {
    using dir = temporaryDirectory();
    const { check, seen } = await survivor(dir.path);
    await expect.poll(() => check.mayContinue(0, SOME), PATIENT).toBe(true);
    await expect.poll(() => check.mayContinue(0, NO_ENTRY) || seen.failure, PATIENT).toBeTruthy();
    expect(seen.failure).toContain('has newer writes than any surviving process');
  });
});
