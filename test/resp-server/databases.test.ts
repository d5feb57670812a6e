/** Databases 0 to 15. */
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open, type Store } from 'holdfast';
import { restoreRdb } from 'holdfast/rdb';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { loadFile } from '../../dist/rdb/index.js';
import { TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import { repliesOf } from './raw-client.ts';

const resp = { port: 0 };

function clientOf(store: Store | number, db = 0): Redis {
  const redis = new Redis({ port: typeof store === 'number' ? store : (store.respAddress?.port ?? 0), db });
  redis.on('error', () => redis.disconnect());
  onTestFinished(() => redis.disconnect());
  return redis;
}

const COMMANDS = `SET k zero; SELECT 9; GET k; DBSIZE; RANDOMKEY; SCAN 0; DEL k; SET k nine EX 1000; RANDOMKEY;
  SELECT 16; SELECT -1; SELECT x; SELECT 99999999999; GET k; KEYS *; SCAN 0; DBSIZE;
  MOVE k 0; MOVE k 9; MOVE k 16; MOVE k x; MOVE k 99999999999; MOVE none 1; MOVE k 15; EXISTS k; SELECT 15;
  COPY k k; COPY k k DB 15; COPY k k DB 0; COPY k k DB 16; COPY k k DB 2; COPY k k DB 0 REPLACE; INFO keyspace;
  MULTI; APPEND k a; SELECT 2; APPEND k bb; SELECT 77; GET k; SELECT 0; GET k; SELECT 2; EXEC; GET k;
  MULTI; SELECT 3; DISCARD; GET k; MULTI; SELECT 3; GET; EXEC; GET k; MULTI; GET k; EXEC;
  EVAL "local own = redis.call('get', 'k') redis.call('select', 15) return {own, redis.call('get', 'k')}" 1 k; GET k;
  FLUSHDB; INFO keyspace; RPUSH l a b; BLPOP l 0; RESET; GET k`;
const SWAPS = `SWAPDB 0 2; GET k; LRANGE l 0 -1; SWAPDB 2 2; SWAPDB 15 7; SWAPDB x 1; SWAPDB 99 x; SWAPDB 0 16;
  SWAPDB 99999999999 1; MULTI; SWAPDB 0 7; GET k; EXEC; INFO keyspace`;

describe.each<[string, (dir: string) => OpenOptions]>([
  ['in memory', () => ({ resp })],
  ['with a log', (dir) => ({ resp, dir })],
  ['with two shards', (dir) => ({ resp, dir, shards: 2 })],
])('a store %s', (kind, optionsFor) => {
  const canSwap = kind !== 'with two shards';

  test.skipIf(redisVersion() === undefined)('replies as redis-server does', async () => {
    using dir = temporaryDirectory();
    await using store = await open(optionsFor(dir.path));
    await using redis = await startRedis();
    // With several shards, SCAN needs a call for each.
    const first = canSwap ? `${COMMANDS}; ${SWAPS}` : COMMANDS.replaceAll('SCAN 0;', '');
    const commands = `${first}; FLUSHALL; INFO keyspace`;
    expect(await repliesOf(store.respAddress?.port, commands)).toEqual(await repliesOf(redis.port, commands));
  });

  test('serves blocked clients, expires keys and evicts keys in their own database', async () => {
    using dir = temporaryDirectory();
    const limit = { maxMemory: 3_000_000, maxMemoryPolicy: 'volatile-lru' } as const;
    await using store = await open({ ...optionsFor(dir.path), ...limit });
    const [zero, five] = [clientOf(store), clientOf(store, 5)];
    const [moved, copied, swapped] = [1, 2, 3].map((db) => clientOf(store, db).blpop('q', 0));
    await expect.poll(() => zero.info('clients')).toContain('blocked_clients:3');
    await store.rpush('q', 'a');
    await zero.copy('q', 'q', 'DB', 2);
    expect(await copied).toEqual(['q', 'a']);
    await store.lset('q', 0, 'b');
    await zero.move('q', 1);
    expect(await moved).toEqual(['q', 'b']);
    await five.rpush('q', 'c');
    if (!canSwap) await expect(zero.swapdb(3, 5)).rejects.toThrow('not allowed with several shards');
    await (canSwap ? zero.swapdb(3, 5) : five.move('q', 3));
    expect(await swapped).toEqual(['q', 'c']);

    await five.hset('h', 'gone', 1, 'kept', 2);
    await five.call('HPEXPIRE', 'h', 1, 'FIELDS', 1, 'gone');
    await five.set('short', 'v', 'PX', 1);
    await expect.poll(() => five.hkeys('h')).toEqual(['kept']);
    await expect.poll(() => zero.info('keyspace'), { timeout: 10_000 }).toContain('db5:keys=1,expires=0');

    await store.set('0', 'same name');
    for (let i = 0; i < 40; i++) await five.set(String(i), 'x'.repeat(200_000), 'EX', 1000);
    expect(await five.dbsize()).toBeLessThan(25);
    expect(await store.get('0')).toBe('same name');
  });
});

test('the digest depends on the database of a key', async () => {
  using keyspace = new Keyspace();
  const digests = [await keyspace.digest()];
  for (const [name = '', ...args] of ['SET k v', 'MOVE k 1', 'SWAPDB 1 2'].map((line) => line.split(' '))) {
    keyspace.call(name, ...args);
    digests.push(await keyspace.digest());
  }
  expect(new Set(digests).size).toBe(4);
});

test.skipIf(redisVersion() === undefined)(
  'files keep the databases, also through Redis',
  async () => {
    using dir = temporaryDirectory();
    const file = join(dir.path, 'dump.rdb');
    await using source = await open({ resp });
    for (const db of [0, 3, 15]) {
      await clientOf(source, db).mset(Array.from({ length: 600 + 2 * db }, (_, i) => `${i % 2 && db}:${i}`));
    }
    const digest = await source.digest();
    await source.save(file);
    await using redis = await startRedis(['--dir', dir.path]);
    await clientOf(redis.port).save();

    using keyspace = new Keyspace();
    keyspace.set('old', 'v');
    keyspace.call('MOVE', 'old', 7);
    await loadFile(file, keyspace.id);
    expect(await keyspace.digest()).toBe(digest);
    keyspace.flushall();
    await keyspace.load(file);
    expect(await keyspace.digest()).toBe(digest);

    await using cluster = await TestCluster.open({ resp });
    const store = cluster.store('a');
    await using light = await open({ connect: `127.0.0.1:${store.respAddress?.port}` });
    for (const load of [
      () => store.load(file),
      () => light.load(file),
      () => restoreRdb(file, cluster.respAddress('b')),
    ]) {
      await store.flushall();
      await load();
      expect(await cluster.settled()).toEqual([digest, digest, digest]);
    }
    for (const peer of cluster.stores) expect(await clientOf(peer, 3).get('0:0')).toBe('3:1');
  },
  60_000,
);
