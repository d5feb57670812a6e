/** The move to a Redis Cluster, with the commands of `docs/guides/migration.md`. */
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { writeSample } from '../../rdb/tools/remote/files.ts';
import { TestCluster } from '../../support/cluster.ts';
import { redisVersion } from '../../support/redis.ts';
import { type RedisCluster, startRedisCluster } from '../../support/rivals/redis-cluster.ts';
import { commandsOf, Guide } from './guide.ts';

const LONG = { timeout: 120_000 };
const LIBRARY =
  "#!lua name=shop\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)";
const [SAVE = '', RESTORE = '', ...COMPARE] = commandsOf('Move to a Redis Cluster', 'guides/migration.md');

/** Returns the type, the expiry and the value of a key. */
async function read(store: Store, key: string): Promise<unknown> {
  const type = await store.type(key);
  const values: Record<string, () => Promise<unknown>> = {
    string: () => store.get(key),
    hash: () => store.hgetall(key),
    list: () => store.lrange(key, 0, -1),
    set: async () => [...(await store.smembers(key))].sort(),
    zset: () => store.zrange(key, 0, -1, { withScores: true }),
    stream: () => store.xrange(key, '-', '+'),
  };
  return { type, expiry: await store.pexpiretime(key), value: await values[type]?.() };
}

async function readAll(store: Store): Promise<object> {
  const keys = await store.keys('*');
  return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await read(store, key)])));
}

describe.skipIf(redisVersion() === undefined)('the move to a Redis Cluster', () => {
  let guide: Guide;
  let peers: TestCluster;
  let masters: RedisCluster;
  let redis: Store;

  beforeAll(async () => {
    guide = new Guide();
    masters = await startRedisCluster(['repl-diskless-sync-delay 0']);
    peers = await TestCluster.open({ resp: { port: 0 }, shards: 2 });
    redis = await open({ redis: `redis://127.0.0.1:${masters.ports[0]}` });
    guide.replaced
      .set('10.0.0.1:6379', peers.respAddress('a'))
      .set('10.0.0.9:7000', `127.0.0.1:${masters.ports[1]}`);
  }, LONG.timeout);
  afterAll(() => Promise.all([redis, peers, masters, guide].map((part) => part?.[Symbol.asyncDispose]())));

  test('keeps each key, its expiry, the functions, and the last write of another peer', LONG, async () => {
    const store = peers.store('b');
    const sample = await writeSample(join(guide.cwd, 'sample.rdb'), 600);
    await store.load(sample.path);
    await store.call('FUNCTION', 'LOAD', LIBRARY);
    await store.set('last', 'write');
    for (const line of [SAVE, RESTORE, ...COMPARE]) await guide.run(line);

    const moved = await readAll(redis);
    expect(Object.keys(moved)).toHaveLength(sample.keys + 1);
    expect(moved).toEqual(await readAll(store));
    expect(await redis.call('FCALL', 'read', '1', 'last')).toBe('write');
    await redis.set('last', 'changed');
    await expect(guide.run(COMPARE.join(' && '))).rejects.toMatchObject({ code: 1 });
  });

  test(
    'names what it cannot move: other databases, and expiries of fields before Redis 7.4',
    LONG,
    async () => {
      const store = peers.store('b');
      await Promise.all([store.flushall(), redis.flushall()]);
      await store.hset('cart', { teapot: 1 });
      await store.call('HEXPIRE', 'cart', '1000', 'FIELDS', '1', 'teapot');
      await store.set('other', 'database');
      await store.call('MOVE', 'other', '1');
      await guide.run(SAVE);
      await expect(guide.run(RESTORE)).rejects.toThrow('not in database 0');
      await guide.run(`${RESTORE} --db 1 --prefix one: --on-conflict replace`);
      expect(await redis.get('one:other')).toBe('database');

      const restoring = guide.run(`${RESTORE} --db 0 --on-conflict replace`);
      if (Number.parseFloat(redisVersion() ?? '') >= 7.4) await restoring;
      else
        await expect(restoring).rejects.toMatchObject({ stdout: expect.stringContaining('refused: "cart"') });
    },
  );
});
