/** How the file of a received snapshot is synced. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { deferred } from '../../../src/base/wait.ts';
import { processClock } from '../../../src/cluster/clock.ts';
import { type SnapshotIo, systemIo } from '../../../src/cluster/shard/platform.ts';
import { StateMachine } from '../../../src/cluster/shard/state-machine.ts';
import { createDraft } from '../../../src/cluster/snapshot/draft.ts';
import { SnapshotStore } from '../../../src/cluster/snapshot/snapshot-store.ts';

const MEBIBYTE = Buffer.alloc(1024 * 1024);
const OFFER = { transfer: 1, from: 2, term: 1, entryId: { index: 1, term: 1 }, sizeBytes: 1 };

/** Returns a draft whose first sync settles as `firstSync` does, and the number of mebibytes written before each sync. */
function setUp(firstSync: Promise<void>) {
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  const syncs: number[] = [];
  let written = 0;
  const sync = async () => (syncs.push(written) === 1 ? firstSync : undefined);
  const open: SnapshotIo['open'] = async (...how) => Object.assign(await systemIo.open(...how), { sync });
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, dir, { ...systemIo, open });
  const draft = createDraft({ store, machine: new StateMachine(0), clock: processClock }, OFFER);
  onTestFinished(() => draft.remove().then(() => rmSync(dir, { recursive: true })));
  const write = async (mebibytes: number) => {
    for (let left = mebibytes; left > 0; left--) {
      written++;
      await draft.write(MEBIBYTE);
    }
  };
  return { draft, syncs, write };
}

test('a received snapshot is synced in small steps, which grow while a sync is slow', async () => {
  const slow = deferred();
  const { syncs, write } = setUp(slow.promise);
  await write(6);
  slow.resolve();
  await write(5);
  expect(syncs).toEqual([2, 7, 9, 11]);
});

test('a transfer runs at most 32 MiB ahead of a sync', async () => {
  const slow = deferred();
  const { syncs, write } = setUp(slow.promise);
  await write(33);
  setTimeout(slow.resolve, 200);
  await write(1);
  expect(syncs).toEqual([2, 34]);
});

test('a failed background sync fails the snapshot, although the next sync would succeed', async () => {
  const failing = deferred();
  const { draft, write } = setUp(failing.promise);
  await write(2);
  failing.reject(Object.assign(new Error('EIO'), { code: 'EIO' }));
  await expect(write(2)).rejects.toThrow('EIO');
  await expect(draft.sync()).rejects.toThrow('EIO');
});
