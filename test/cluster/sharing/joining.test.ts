/** What it costs a new process to get the data (rule S6). */
import { open, type Store } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { Identity } from '../../../dist/disk/identity.js';
import { TestCluster } from '../../support/cluster.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { firstShard, SOON, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const VALUE_BYTES = 100_000;

/** Writes 3 MB to `keys` different keys. */
async function write(worker: PeerProcess, keys: number): Promise<void> {
  for (let i = 0; i < 30; i++) await worker.ask('setLong', `k${i % keys}`, VALUE_BYTES);
  // The leader compares the sizes ten times a second, and learns of feeds twice a second.
  await new Promise((resolve) => setTimeout(resolve, 700));
}

/** Returns the size of the entries that a process has replayed or applied. */
async function replayedBytes(store: Store): Promise<number | undefined> {
  return (await store.status()).shards[0]?.logBytes;
}

test('a new process replays no history that is larger than the data, with or without an earlier snapshot', async () => {
  await using workers = new Workers();
  const first = await workers.start();
  for (let round = 0; round < 2; round++) {
    await write(first, 1);
    await using store = await open({ dir: workers.dir });
    expect(await replayedBytes(store)).toBeLessThan(VALUE_BYTES);
    expect(await store.digest()).toBe(await first.ask('digest'));
  }
});

test('a replica of a cluster without directories gets a snapshot too', async () => {
  await using cluster = await TestCluster.open();
  const writer = cluster.store('a');
  for (let i = 0; i < 30; i++) await writer.set('k', Buffer.alloc(VALUE_BYTES, i));
  await vi.waitFor(async () => {
    await using replica = await open({
      ...cluster.options('a'),
      name: 'r',
      listen: undefined,
      replica: true,
    });
    expect(await replayedBytes(replica)).toBeLessThan(VALUE_BYTES);
    expect(await replica.digest()).toBe(await writer.digest());
  }, SOON);
});

test('no snapshot is written while the data is as large as the log', async () => {
  await using workers = new Workers();
  const first = await workers.start();
  await first.ask('call', 'SETRANGE', 'large', 4_000_000, 'x');
  await write(first, 1);
  await (await open({ dir: workers.dir })).close();
  expect((await firstShard(first)).snapshotIndex).toBe(0);
});

test('a change consumer resumes at its position in a new process, even after the others restart', async () => {
  await using workers = new Workers();
  const first = await workers.start();
  const nextChange = async (after?: string) => {
    await using store = await open({ dir: workers.dir });
    const feed = (await store.changes('*', { after }))[Symbol.asyncIterator]();
    const next = feed.next();
    if (after === undefined) await store.set('start', 1);
    return (await next).value;
  };
  const position = (await nextChange())?.position;
  await write(first, 1);
  expect(await nextChange(position)).toMatchObject({ key: 'k0' });
  await workers.end(first, 'close');
  await write(await workers.start(), 1);
  expect(await nextChange(position)).toMatchObject({ key: 'k0' });
});

test('a feed that was read two days ago no longer makes a new process replay the log', async () => {
  await using workers = new Workers();
  await (await open({ dir: workers.dir })).close();
  const identity = Identity.open(workers.dir, { name: 'main' });
  identity.setFeedReadAt(Date.now() - 48 * 3_600_000);
  identity.close(true);
  await write(await workers.start(), 1);
  await using store = await open({ dir: workers.dir });
  expect(await replayedBytes(store)).toBeLessThan(VALUE_BYTES);
});
