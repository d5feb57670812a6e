/** Replies that depend on the process are the same on all peers, so that scripts can store them. */
import { createRedis } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

/** Builds values that show their history in their memory or encoding. A peer that loads them from a snapshot has none. */
const BUILD = `
  redis.call('SET', 'raw', 'a') redis.call('APPEND', 'raw', 'b')
  redis.call('SADD', 'wide', 1, 2, '9000000000') redis.call('SREM', 'wide', '9000000000')
  redis.call('ZADD', 'scores', '-0', 'a', 1.5, 'b')
  redis.call('HSET', 'timed', 'a', 1, 'b', 2, 'c', 3) redis.call('HEXPIRE', 'timed', 5000, 'FIELDS', 1, 'b')
  for i = 1, 700 do
    redis.call('HSET', 'hash', i, i) redis.call('SADD', 'set', 'm' .. i) redis.call('ZADD', 'zset', i % 7, i)
    redis.call('RPUSH', 'list', ('x'):rep(30) .. i) redis.call('XADD', 'stream', i, 'f', i)
    redis.call('SET', 'short:' .. i, 1, 'PX', i)
  end
  redis.call('HEXPIRE', 'hash', 5000, 'FIELDS', 2, 700, 697) redis.call('HPEXPIRE', 'hash', 1, 'FIELDS', 1, 694)
  redis.call('XGROUP', 'CREATE', 'stream', 'g', 0)
  for _, name in ipairs{ 'zoe', 'ann' } do redis.call('XREADGROUP', 'GROUP', 'g', name, 'COUNT', 5, 'STREAMS', 'stream', '>') end
  for i = 1, 690, 2 do
    redis.call('HDEL', 'hash', i) redis.call('SREM', 'set', 'm' .. i) redis.call('ZREM', 'zset', i)
    redis.call('LREM', 'list', 1, ('x'):rep(30) .. i) redis.call('XDEL', 'stream', i)
  end`;
const KEYS = ['raw', 'wide', 'scores', 'timed', 'hash', 'set', 'zset', 'list', 'stream'];

/** Stores each reply in its own field of the hash `ARGV[1]`, so that a difference shows its command. */
const STORE = `
  local function store(...)
    redis.call('HSET', ARGV[1], table.concat({ ... }, ' '), redis.sha1hex(cmsgpack.pack(redis.pcall(...))))
  end
  for _, key in ipairs(KEYS) do
    store('OBJECT', 'IDLETIME', key) store('OBJECT', 'FREQ', key) store('OBJECT', 'ENCODING', key)
    store('MEMORY', 'USAGE', key) store('DUMP', key)
  end
  for i = 1, 20 do redis.call('HSET', ARGV[1], i, redis.call('RANDOMKEY')) end
  store('INFO') store('PUBSUB', 'CHANNELS') store('PUBSUB', 'NUMPAT') store('PUBSUB', 'NUMSUB', 'news')
  store('HSCAN', 'hash', 0, 'NOVALUES')
  redis.call('HSET', ARGV[1], 'receivers', redis.call('PUBLISH', 'news', 'hello'))
  return redis.call('HGET', ARGV[1], 'receivers')`;

test('peers store the same replies, after a snapshot and in a replay of the log', {
  timeout: 180_000,
}, async () => {
  await using cluster = await TestCluster.open({ durable: true });
  await cluster.store('a').eval(BUILD);
  await cluster.settled();
  const redis = createRedis(cluster.store('c'));
  await redis.bgrewriteaof();
  redis.disconnect();
  const snapshotIndex = async () => (await cluster.store('c').status()).shards[0]?.snapshotIndex;
  await expect.poll(snapshotIndex, { timeout: 60_000 }).toBeGreaterThan(0);
  await cluster.stop('c');
  // The options of the memory are not replicated, and differ while a deployment changes them.
  await cluster.start('c', { maxMemory: 500_000_000, maxMemoryPolicy: 'volatile-lfu' });

  const news = await cluster.store('b').subscribe('news');
  for (const name of cluster.names) {
    const store = cluster.store(name);
    await expect.poll(() => store.call('PUBSUB', 'NUMSUB', 'news'), { timeout: 60_000 }).toEqual(['news', 1]);
    expect(await store.eval(STORE, { keys: KEYS, args: [`replies:${name}`] })).toBe('1');
  }
  news.close();
  const expected = await Promise.all(
    cluster.names.map((name) => cluster.store('a').hgetall(`replies:${name}`)),
  );
  const expectEqualPeers = async () => {
    const digests = await cluster.settled();
    for (const { local } of cluster.stores)
      expect(cluster.names.map((name) => local.hgetall(`replies:${name}`))).toEqual(expected);
    expect(new Set(digests).size).toBe(1);
  };
  await expect.poll(() => cluster.store('a').keys('short:*'), { timeout: 60_000 }).toEqual([]);
  await expectEqualPeers();

  // The subscription has ended when the peers run the scripts again.
  for (const name of ['a', 'c']) {
    await cluster.stop(name);
    await cluster.start(name);
  }
  await expectEqualPeers();
});
