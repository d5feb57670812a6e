/** Pipelines bypass the dispatcher, but not the statistics or the limits. `test/resp-server/fuzz.test.ts` compares their replies. */
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { freePeers, TestCluster } from '../../support/cluster.ts';

const onePeer = async () => open({ name: 'a', peers: await freePeers(['a']) });

test.each([
  ['in memory', () => open()],
  ['with a log', onePeer],
])('each command is in the statistics and the slow log, %s', async (_, openStore) => {
  await using store = await openStore();
  const redis = createRedis(store, { connectionName: 'shop' });
  await redis.config('SET', 'slowlog-log-slower-than', 0);
  await redis.pipeline().set('k', 'v').incr('n').incr('k').get('k').exec();
  expect(await redis.duplicate().client('LIST')).toMatch(/name=shop .* cmd=get /);
  const info = await redis.info('commandstats', 'errorstats');
  expect(info).toMatch(/cmdstat_incr:calls=2,.*failed_calls=1/);
  expect(info).toMatch(/cmdstat_get:calls=1,.*failed_calls=0/);
  const entries = (await redis.slowlog('GET', 100)) as unknown[][];
  const address = / addr=(\S+)/.exec(String(await redis.client('INFO')))?.[1];
  expect(entries.map((entry) => entry.slice(3))).toContainEqual([['incr', 'n'], address, 'shop']);
});

test('a pipeline is one log entry', async () => {
  await using store = await onePeer();
  const redis = createRedis(store);
  const lastIndex = async () => (await store.status()).shards[0]?.lastIndex ?? 0;
  await redis.incr('n');
  const before = await lastIndex();
  await redis.pipeline(Array(1_000).fill(['incr', 'n'])).exec();
  // The leader can add an entry for its clock.
  expect((await lastIndex()) - before).toBeLessThanOrEqual(2);
  expect(await store.get('n')).toBe('1001');
});

test('without a majority, each request has its own error', async () => {
  await using cluster = await TestCluster.open({ names: ['a', 'b'], durable: true, timeoutMs: 300 });
  await cluster.stop('b');
  const results = await createRedis(cluster.store('a')).pipeline().incr('n').get('n').ping().exec();
  const failed = [{ message: expect.stringMatching(/NO_QUORUM|TIMEOUT/) }];
  expect(results).toMatchObject([failed, failed, [null, 'PONG']]);
});
