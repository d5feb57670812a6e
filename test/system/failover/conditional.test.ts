/** Transactions and locks while peers load snapshots and leaders change. */
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

test('watches and locks continue on a new leader that has loaded a snapshot', {
  timeout: 60_000,
}, async () => {
  await using cluster = await TestCluster.open({
    durable: true,
    fsync: 'everysec',
    snapshotLogBytes: 10_000,
  });
  const store = cluster.store('a');
  const lock = await store.lock('job', { ttlMs: 600_000 });
  const keys = ['unchanged', 'changed before', 'changed after'];
  const commits: (() => void)[] = [];
  const transactions = keys.map((key) =>
    store.transaction(
      async (tx) => {
        await tx.get(key);
        await new Promise<void>((resolve) => commits.push(resolve));
        tx.rpush('committed', key);
      },
      { attempts: 1 },
    ),
  );
  await expect.poll(() => commits.length, { timeout: 10_000 }).toBe(keys.length);
  await store.multi().set('changed before', 1).del('changed before').exec();

  const shardOf = async (name: string) => (await cluster.store(name).status()).shards[0];
  const { applied = 0 } = (await shardOf('a')) ?? {};
  while (((await shardOf('c'))?.snapshotIndex ?? 0) < applied) await store.set('filler', 'x'.repeat(5_000));
  await cluster.stop('c');
  const restarted = await cluster.start('c');
  while ((await cluster.leader()) !== restarted) await (await cluster.leader()).transfer(0, 'c');
  await restarted.set('changed after', 1);

  for (const commit of commits) commit();
  const codes = await Promise.all(transactions.map((each) => each.catch(({ code }) => code)));
  expect(codes).toEqual([undefined, 'CONFLICT', 'CONFLICT']);
  for (const each of cluster.stores) expect(await each.lrange('committed', 0, -1)).toEqual(['unchanged']);
  await expect(restarted.lock('job', { ttlMs: 1, waitMs: 0 })).rejects.toMatchObject({ code: 'LOCKED' });
  expect(await lock.release()).toBe(true);
  expect((await restarted.lock('job', { ttlMs: 1 })).token).toBeGreaterThan(lock.token);
});
