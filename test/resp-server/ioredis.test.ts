/** `holdfast/ioredis` with the oldest and the newest supported ioredis, in each deployment. */
import { once } from 'node:events';
import { open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { Redis } from 'ioredis';
import oldest from 'ioredis-oldest';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { limits } from '../../dist/base/limits.js';
import { TestCluster } from '../support/cluster.ts';
import { RawClient } from './raw-client.ts';

const CLIENTS = {
  5: (store: Store) => new oldest.default(redisOptions(store)) as unknown as Redis,
  6: (store: Store) => createRedis(store),
};
let cluster: TestCluster;
let stores: Record<'memory' | 'follower' | 'light', Store>;

beforeAll(async () => {
  cluster = await TestCluster.open({ shards: 2 });
  const [follower] = await cluster.followers();
  if (follower === undefined) throw new Error('no follower');
  const memory = await open({ resp: { port: 0 } });
  stores = { memory, follower, light: await open({ connect: `127.0.0.1:${memory.respAddress?.port}` }) };
});

afterAll(async () => {
  await Promise.all([stores.light.close(), stores.memory.close(), cluster[Symbol.asyncDispose]()]);
});

function forThisTest(redis: Redis): Redis {
  onTestFinished(() => redis.disconnect());
  return redis;
}

describe.each([5, 6] as const)('ioredis %i', (version) => {
  describe.each(['memory', 'follower', 'light'] as const)('on a %s store', (kind) => {
    test('shares the data with the store', async () => {
      const store = stores[kind];
      const redis = forThisTest(CLIENTS[version](store));
      const large = Buffer.alloc(300_000, 'ff000d0a', 'hex');
      await store.set('n', 0);
      await redis.set('größe', large);
      expect((await store.bytes.get('größe'))?.equals(large)).toBe(true);
      expect((await redis.getBuffer('größe'))?.equals(large)).toBe(true);
      const counts = Array.from({ length: 5_000 }, (_, i) => i + 1);
      expect(await Promise.all(counts.map(() => redis.incr('n')))).toEqual(counts);
      expect(await redis.multi().incr('n').exec()).toEqual([[null, 5_001]]);
      expect(await redis.quit()).toBe('OK');
    });

    test('a duplicate has its own connection, and reconnects', async () => {
      const redis = forThisTest(CLIENTS[version](stores[kind]));
      const duplicate = forThisTest(redis.duplicate());
      const popped = duplicate.blpop('q', 0);
      await expect.poll(() => redis.client('LIST')).toContain('flags=b');
      duplicate.stream.destroy();
      await redis.rpush('q', 'x');
      expect(await popped).toEqual(['q', 'x']);
    });
  });

  test('ends without an error when the store is closed, or before it has connected', async () => {
    const store = await open();
    const [redis, early] = [CLIENTS[version](store), CLIENTS[version](store)];
    early.disconnect();
    await Promise.all([once(early, 'end'), redis.ping()]);
    await Promise.all([once(redis, 'end'), store.close()]);
    expect(await once(redis.duplicate(), 'error')).toMatchObject([{ code: 'CLOSED' }]);
  });
});

test('the client is an instance of ioredis with the given options', async () => {
  const redis = forThisTest(createRedis(stores.memory, { keyPrefix: 'app:' }));
  expect(redis).toBeInstanceOf(Redis);
  await redis.set('k', 'v');
  expect(await stores.memory.get('app:k')).toBe('v');
  expect(() => createRedis({} as never)).toThrow(/await open/);
});

test('a URL or options that would be ignored are refused, so that no write goes to database 0', () => {
  const url = 'redis://host/2';
  for (const connect of [createRedis, redisOptions, socketOptions] as ((...args: unknown[]) => unknown)[])
    for (const second of [url, new URL(url), { url }, 2])
      expect(() => connect(stores.memory, second)).toThrow(/(db|database): 2/);
});

test.each([
  ['createRedis', createRedis],
  ['options in ioredis 5', CLIENTS[5]],
  ['options in ioredis 6', (store: Store) => new Redis(redisOptions(store))],
])('a loop of retries does not starve the event loop after the store is closed: %s', async (_, create) => {
  const store = await open();
  const redis = create(store).duplicate();
  await redis.ping();
  await Promise.all([once(redis, 'end'), store.close()]);
  let turned = false;
  setImmediate(() => {
    turned = true;
  });
  for (let i = 0; i < 2; i++)
    await expect(redis.xread('BLOCK', 100, 'STREAMS', 's', '$')).rejects.toThrow('Connection is closed');
  expect(turned).toBe(true);
});

test('a loop of commands does not starve the event loop', async () => {
  const redis = forThisTest(createRedis(stores.memory));
  await redis.ping();
  let turned = false;
  setImmediate(() => {
    turned = true;
  });
  for (let i = 0; i < 3; i++) await redis.ping();
  expect(turned).toBe(true);
});

test('clients of the port and of the process see each other', async () => {
  const redis = forThisTest(createRedis(stores.memory));
  using remote = await RawClient.connect(stores.memory.respAddress);
  const id = String(await redis.client('ID'));
  await remote.ask(['CLIENT', 'SETNAME', 'remote']);
  expect(await redis.client('LIST')).toContain('name=remote');
  const popped = redis.blpop('never', 0);
  await expect.poll(() => remote.ask(['CLIENT', 'UNBLOCK', id])).toBe(':1\r\n');
  expect(await popped).toBe(null);
});

test('a client that does not read holds a bounded number of replies', async () => {
  const { memory } = stores;
  const redis = forThisTest(createRedis(memory));
  await redis.set('large', 'x'.repeat(100_000));
  redis.stream.pause();
  const replies = Array.from({ length: 100 }, () => [redis.get('large'), redis.incr('served')]);
  for (let i = 0; i < 200; i++) await new Promise(setImmediate);
  expect(Number(await memory.get('served')) * 100_000).toBeLessThan(3 * limits.respOutputBytesMax);
  redis.stream.resume();
  expect((await Promise.all(replies.flat())).at(-1)).toBe(100);
});
