/** `CONFIG SET`. */
import { once } from 'node:events';
import { open, type Store } from 'holdfast';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { repliesOf } from '../raw-client.ts';

const resp = { port: 0 };

function clientOf(store: Store, db = 0): Redis {
  const redis = new Redis({ port: store.respAddress?.port ?? 0, db, retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  return redis;
}

const COMMANDS = `CONFIG SET a b; CONFIG SET maxmemory; CONFIG SET maxmemory 1 a; CONFIG SET maxmemory x;
  CONFIG SET maxmemory -1; CONFIG SET MAXMEMORY 1 maxmemory 2; CONFIG SET maxmemory-samples x; CONFIG SET databases 3;
  CONFIG SET maxmemory 5gb maxmemory-policy x; CONFIG GET maxmemor[xy]; CONFIG SET save "" appendonly no; CONFIG REWRITE;
  CONFIG SET maxmemory 2GB; CONFIG GET maxmemory; CONFIG SET maxmemory 90m; CONFIG GET maxmemory;
  HSET h a 1 b 2 c 3; SADD s 1 2 3; ZADD z 1 a 2 b 3 c;
  CONFIG SET hash-max-ziplist-entries 2 set-max-intset-entries 2 zset-max-listpack-entries 2 set-max-intset-entries 2;
  CONFIG SET hash-max-ziplist-entries 2 set-max-intset-entries 2 zset-max-listpack-entries 2;
  CONFIG GET hash-max-listpack-entries; CONFIG GET zset-max-ziplist-entries; COPY h h2; COPY s s2; COPY z z2;
  HSET h d 4; SADD s 4; ZADD z 4 d; ${['h', 's', 'z', 'h2', 's2', 'z2'].map((key) => `OBJECT ENCODING ${key}`).join(';')};
  CONFIG SET hash-max-listpack-entries 9 hash-max-listpack-value 1kb; HSET h2 d ${'x'.repeat(999)}; OBJECT ENCODING h2;
  CONFIG SET list-max-listpack-size 0; RPUSH l a b c; LINSERT l BEFORE b x; LRANGE l 0 -1;
  CONFIG SET stream-node-max-entries 2; XADD x 1 a 1; XADD x 2 a 1; XADD x 3 a 1; XTRIM x MAXLEN ~ 1;
  CONFIG SET hll-sparse-max-bytes 0; PFADD p a; STRLEN p;
  CONFIG SET maxmemory-policy ALLKEYS-LFU; CONFIG GET maxmemory-policy; SET k v; OBJECT FREQ k;
  CONFIG SET maxmemory-policy noeviction maxmemory 1; SET k w; GET k; CONFIG SET maxmemory 0; SET k w;
  CONFIG SET notify-keyspace-events Q; CONFIG SET notify-keyspace-events Elg; CONFIG GET notify-*;
  CONFIG SET slowlog-max-len x; CONFIG SET slowlog-max-len 3 maxmemory x; CONFIG GET slowlog-max-len;
  CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2; GET k; GET k; GET k; SLOWLOG LEN;
  MULTI; CONFIG SET maxmemory-samples 7; CONFIG GET maxmemory-samples; EXEC`;

test.skipIf(redisVersion() === undefined)('replies and effects are those of redis-server', async () => {
  await using redis = await startRedis();
  await using store = await open({ resp });
  await using cluster = await TestCluster.open({ resp, names: ['a'] });
  const expected = await repliesOf(redis.port, COMMANDS);
  for (const { respAddress } of [store, ...cluster.stores]) {
    expect(await repliesOf(respAddress?.port, COMMANDS)).toEqual(expected);
  }
});

test('a new memory limit counts the existing keys of all shards together', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ resp, dir: dir.path, shards: 2 });
  const redis = clientOf(store);
  await Promise.all(Array.from({ length: 60 }, (_, i) => store.set(`k${i}`, 'x'.repeat(100_000))));
  await redis.config('SET', 'maxmemory', '5mb');
  await expect(store.set('k', 'v')).rejects.toMatchObject({ code: 'OOM' });
  expect(await redis.info('memory')).toContain('maxmemory:5242880\r');
  await redis.config('SET', 'maxmemory-policy', 'allkeys-lru');
  await store.set('k', 'v');
  expect(await store.dbsize()).toBeLessThan(60);
});

test('settings, encodings and databases reach a peer by a snapshot, and survive a restart', async () => {
  await using cluster = await TestCluster.open({ resp, durable: true, snapshotLogBytes: 65_536 });
  await cluster.stop('c');
  const redis = clientOf(cluster.store('a'), 9);
  await redis.hset('old', 'a', 1, 'b', 2, 'c', 3);
  await redis.config(
    'SET',
    'hash-max-listpack-entries',
    2,
    'maxmemory',
    '1gb',
    'notify-keyspace-events',
    'Eg',
  );
  expect(await redis.config('REWRITE')).toBe('OK');
  const changedAt = (await cluster.store('a').status()).shards[0]?.applied ?? 0;
  for (const store of cluster.stores) {
    while (((await store.status()).shards[0]?.snapshotIndex ?? 0) < changedAt) {
      await store.set('filler', 'x'.repeat(50_000));
    }
  }
  await Promise.all(['a', 'b'].map((name) => cluster.stop(name)));
  await Promise.all(cluster.names.map((name) => cluster.start(name)));

  await cluster.store('c').hset('new', { a: 1, b: 2, c: 3 });
  for (const store of cluster.stores) {
    expect(await store.call('OBJECT', 'ENCODING', 'new')).toBe('hashtable');
    expect(await clientOf(store, 9).object('ENCODING', 'old')).toBe('listpack');
    expect(await clientOf(store).config('GET', 'maxmemory')).toEqual(['maxmemory', String(2 ** 30)]);
  }
  const subscriber = clientOf(cluster.store('c'));
  await subscriber.subscribe('__keyevent@9__:del');
  const message = once(subscriber, 'message');
  await clientOf(cluster.store('b'), 9).del('old');
  expect(await message).toEqual(['__keyevent@9__:del', 'old']);
}, 60_000);
