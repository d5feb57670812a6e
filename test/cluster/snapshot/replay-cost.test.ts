/** Rule S5: the work of a replay counts, and not only its bytes. */
import { open, type Store } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { indexBeforeWork } from '../../../dist/cluster/snapshot/replay-cost.js';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

// Each snapshot needs seconds of CPU time on every peer, which takes much longer on a busy machine.
vi.setConfig({ testTimeout: 90_000 });

const snapshotIndexOf = async (store: Store) => (await store.status()).shards[0]?.snapshotIndex ?? 0;

/** Runs slow commands, of about 100 bytes each, until the log has been compacted again. */
async function workUntilSnapshot(store: Store): Promise<void> {
  const before = await snapshotIndexOf(store);
  const work = async () => {
    await store.eval("redis.call('INCR', 'runs') for _ = 1, 5e6 do end");
    return (await snapshotIndexOf(store)) > before;
  };
  await until('the log is compacted', work, 0);
}

test('a short log of slow commands is replaced by a snapshot', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path });
  await workUntilSnapshot(store);
  expect((await store.status()).shards[0]?.snapshots).toMatchObject({ count: 1 });
});

test('a returning peer gets a snapshot instead of the slow commands that it has missed', async () => {
  await using cluster = await TestCluster.open({ durable: true });
  await cluster.stop('c');
  const leader = await cluster.leader();
  for (let round = 0; round < 2; round++) await workUntilSnapshot(leader);
  const returned = await cluster.start('c');
  expect((await returned.status()).shards[0]?.snapshots).toMatchObject({ count: 0 });
  expect(await snapshotIndexOf(returned)).toBeGreaterThan(0);
  expect(await returned.get('runs')).toBe(await leader.get('runs'));
});

test('the retained entries include the one that exceeds the limit', () => {
  const workMs = [1, 1, 50, 1, 1, 900];
  const machine = { workMsAfter: (index: number) => workMs.slice(index).reduce((sum, ms) => sum + ms, 0) };
  expect([1, 10, 100].map((limitMs) => indexBeforeWork(machine, 5, limitMs))).toEqual([3, 2, 0]);
});
