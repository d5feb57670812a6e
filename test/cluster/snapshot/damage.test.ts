/** Damaged files of real stores (rule S9). `sim/starts.test.ts` has the other cases. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { listSnapshots } from '../../../dist/disk/snapshot-files.js';
import { ONE_SNAPSHOT, SOON, Workers } from '../sharing/workers.ts';

const OPTIONS = { snapshotLogBytes: ONE_SNAPSHOT.logBytes };
const LONG = { timeout: 60_000 };

async function withSnapshot(dir: string) {
  const store = await open({ ...OPTIONS, dir });
  await store.set('k', randomBytes(ONE_SNAPSHOT.valueBytes));
  await expect.poll(async () => (await store.status()).shards[0]?.snapshotIndex, SOON).toBeGreaterThan(0);
  return { store, shardDir: join(dir, 'shard-0') };
}

test('a worker joins although the snapshot is damaged, and the directory opens again', LONG, async () => {
  await using workers = new Workers();
  const { store, shardDir } = await withSnapshot(workers.dir);
  await using _ = store;
  const codes: string[] = [];
  store.on('snapshotFailed', ({ code }) => codes.push(code));
  for (const { path } of listSnapshots(shardDir))
    writeFileSync(path, readFileSync(path).fill('!', 2_000, 2_006));
  await workers.end(await workers.start(OPTIONS), 'kill');
  expect(codes).toEqual(['CORRUPT']);
  await store.close();
  await using restarted = await open({ ...OPTIONS, dir: workers.dir });
  expect(await restarted.strlen('k')).toBe(ONE_SNAPSHOT.valueBytes);
});

test('close() writes no snapshot into a directory that has replaced its own', LONG, async () => {
  await using workers = new Workers();
  const { store, shardDir } = await withSnapshot(workers.dir);
  store.on('fault', () => {});
  renameSync(workers.dir, `${workers.dir}-old`);
  mkdirSync(shardDir, { recursive: true });
  await store.close();
  expect(readdirSync(shardDir)).toEqual([]);
});
