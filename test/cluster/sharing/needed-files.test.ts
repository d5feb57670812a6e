/** A running store heals every file that its next start needs, and a start refuses names that it does not know (rule S12). */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast';
import { checkRdb } from 'holdfast/rdb';
import { expect, test, vi } from 'vitest';
import { readBootstrap, shardDirectory } from '../../../dist/disk/identity.js';
import { LogFile } from '../../../dist/disk/log-file.js';
import { NEEDED_FILES, type NeededFile, namePattern } from '../../../dist/disk/needed-files.js';
import { snapshotPath } from '../../../dist/disk/snapshot-files.js';
import { run } from '../../cli/run-cli.ts';
import { HARMS } from '../../disk/harms.ts';
import { freePeers } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { firstShard, ONE_SNAPSHOT, SOON, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const OPTIONS = { name: 'a', snapshotLogBytes: ONE_SNAPSHOT.logBytes };

function filesIn(dir: string): string[] {
  const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => join(dir, name));
  return paths.filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

const isA = (file: NeededFile, path: string) => namePattern(file).test(basename(path));
const pathsOf = (file: NeededFile, dir: string) => filesIn(dir).filter((path) => isA(file, path));

/** Starts a store with one key that is only in its snapshot, and one that is only in its log. */
async function startFilled(workers: Workers): Promise<PeerProcess> {
  const worker = await workers.start();
  await worker.ask('setLong', 'early', ONE_SNAPSHOT.valueBytes);
  await vi.waitFor(async () => {
    const { snapshots, isCompacting } = await firstShard(worker);
    expect([snapshots?.count, isCompacting]).toEqual([1, false]);
  }, SOON);
  await worker.ask('call', 'SET', 'late', 'v');
  return worker;
}

async function expectKeys(dir: string): Promise<void> {
  await using store = await open({ ...OPTIONS, dir });
  expect([await store.strlen('early'), await store.get('late')]).toEqual([ONE_SNAPSHOT.valueBytes, 'v']);
}

/** Reads the files as a start does, without their locks. */
async function checkFiles(dir: string): Promise<void> {
  const location = { dir: shardDirectory(dir, 0), shard: 0, clusterId: readBootstrap(dir)?.logId ?? '' };
  await checkRdb(snapshotPath(location.dir, LogFile.read(location, undefined).base));
}

const CASES = Object.entries(NEEDED_FILES).flatMap(([kind, file]) =>
  variants(['deleted', 'truncated'], ['overwritten']).flatMap((how) => {
    const setups =
      kind === 'watermark' ? ['alone', 'with a standby'] : variants(['alone'], ['with a standby']);
    return setups.map((setup) => ({ kind, file, how, setup }));
  }),
);

test.concurrent.for(CASES)(
  'a quiet store survives a kill after its $kind was $how ($setup)',
  async ({ file, how, setup }) => {
    await using workers = new Workers(OPTIONS);
    const active = await startFilled(workers);
    const standby = setup === 'alone' ? undefined : await workers.start();
    const paths = pathsOf(file, workers.dir);
    expect(paths).not.toEqual([]);
    // The disk thread cannot tell an overwrite from its own last write before its next tick (rule S10).
    if (how === 'overwritten') await sleep(2_000);
    paths.forEach(HARMS[how]);
    await vi.waitFor(() => checkFiles(workers.dir), { ...SOON, interval: 200 });
    await workers.end(active, 'kill');
    if (standby !== undefined) {
      await standby.ask('call', 'SET', 'promoted', 'v');
      await workers.end(standby, 'kill');
    }
    await expectKeys(workers.dir);
  },
);

test('a start needs no file that the table does not list, and none that a clean-up matches', async () => {
  await using workers = new Workers(OPTIONS);
  await workers.end(await startFilled(workers), 'kill');
  for (const path of filesIn(workers.dir)) {
    const isNeeded = Object.values(NEEDED_FILES).some((file) => isA(file, path));
    if (!isNeeded || /\.(rdb|log|tmp|snap)$/.test(path)) rmSync(path);
  }
  await expectKeys(workers.dir);
});

test('a log or a snapshot with an unknown name is refused, but unrelated files are ignored', async () => {
  await using workers = new Workers(OPTIONS);
  const { dir } = workers;
  await workers.end(await startFilled(workers), 'kill');
  const peers = await freePeers(['a', 'b', 'c']);
  const renamings = [
    [NEEDED_FILES.segment, '.old'],
    [NEEDED_FILES.snapshot, '.old'],
  ] as const;
  for (const [file, suffix] of renamings) {
    const [path = ''] = pathsOf(file, dir);
    const unknown = path.replace(file.suffix, suffix);
    renameSync(path, unknown);
    const { code, message } = await open({ ...OPTIONS, dir }).catch((error) => error);
    expect([code, message]).toEqual(['VERSION', expect.stringContaining(unknown)]);
    expect((await run(['recover', dir])).stderr).toContain(message);
    // Without its identity, a peer would begin a repair.
    renameSync(join(dir, 'identity'), `${dir}-identity`);
    await expect(open({ ...OPTIONS, dir, peers })).rejects.toThrow(message);
    renameSync(`${dir}-identity`, join(dir, 'identity'));
    renameSync(unknown, path);
    copyFileSync(path, `${path}.bak`);
  }
  const [snapshot = ''] = pathsOf(NEEDED_FILES.snapshot, dir);
  const backups = [
    snapshot.replace('.state', '.rdb'),
    join(dir, 'shard-0', 'backup.rdb'),
    join(dir, 'snapshot-1-1.rdb'),
  ];
  for (const path of backups) writeFileSync(path, 'a backup', { mode: 0o600 });
  for (const folder of [dir, join(dir, 'shard-0')]) mkdirSync(join(folder, 'lost+found'));
  await expectKeys(dir);
  expect(backups.filter(existsSync)).toEqual(backups);
});
