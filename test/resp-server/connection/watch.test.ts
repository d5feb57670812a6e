/** `WATCH` on stores and, with the same expectations, on redis-server. */
import { Keyspace, open } from 'holdfast';
import { Redis } from 'ioredis';
import { afterAll, test as anyTest, beforeAll, beforeEach, describe, expect } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { FAMILIES } from '../../differential/families/index.ts';
import { Generator } from '../../differential/generate.ts';
import { ONE_DATABASE } from '../../differential/pair.ts';
import { freePeers } from '../../support/cluster.ts';
import { SeededRandom } from '../../support/random.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { RawClient } from '../raw-client.ts';

const hasRedis = redisVersion() !== undefined;
const resp = { port: 0 };
const RAN = /\*1\r\n:\d+\r\n$/;
const ABORTED = /QUEUED\r\n\*-1\r\n$/;

/** Sends requests with pipelining, and returns all replies. */
async function run(client: RawClient, requests: string): Promise<string> {
  client.send(`${requests.replaceAll('; ', '\r\n')}\r\n`);
  return (await client.ask(['ECHO', 'end'], 'end\r\n')).replace('$3\r\nend\r\n', '');
}

describe.each([
  ['a store in memory', () => open({ resp })] as const,
  ['a store with a log', async () => open({ resp, name: 'a', peers: await freePeers(['a']) })] as const,
  ['redis-server', () => startRedis()] as const,
])('WATCH on %s', (name, start) => {
  const test = anyTest.skipIf(name === 'redis-server' && !hasRedis);
  let server: Awaited<ReturnType<typeof start>>;
  let client: RawClient;
  let other: RawClient;
  const exec = () => run(client, 'MULTI; INCR runs; EXEC');

  beforeAll(async () => {
    server = await start();
    const address = 'port' in server ? { host: '127.0.0.1', port: server.port } : server.respAddress;
    [client, other] = await Promise.all([RawClient.connect(address), RawClient.connect(address)]);
  });
  beforeEach(() => run(client, 'RESET; FLUSHALL'));
  afterAll(async () => {
    for (const each of [client, other]) each.socket.destroy();
    await server[Symbol.asyncDispose]();
  });

  test.each([
    ['SET k a; WATCH k; SET k b; SET k a', ABORTED],
    ['WATCH j k; SET k a; DEL k', ABORTED],
    ['WATCH k; SET k a; WATCH k', ABORTED],
    ['SET k a; WATCH k; EXPIRE k 100', ABORTED],
    ['SET k a; WATCH k; FLUSHALL', ABORTED],
    ['SET k a; WATCH k; FLUSHDB', ABORTED],
    ['WATCH k; SET k a; EXEC; DISCARD', ABORTED],
    [`WATCH k; EVAL "redis.call('SET', 'k', 1)" 0`, ABORTED],
    [`WATCH k; EVAL "redis.call('GET', 'k')" 1 k`, RAN],
    ['WATCH k k; WATCH k; SET j a; FLUSHALL', RAN],
    ['SADD k a; WATCH k; SADD k a; SREM k b; INCR k', RAN],
    ['WATCH k; SET k a; UNWATCH; WATCH k', RAN],
    ['WATCH k; SET k a; RESET', RAN],
    ['WATCH k; SET k a; MULTI; DISCARD', RAN],
    ['WATCH k; SET k a; MULTI; EXEC', RAN],
    ['WATCH k; SET k a; MULTI; GET; EXEC', RAN],
    ['WATCH k; SELECT 3; SET k a; FLUSHDB', RAN],
    ['SET k a; WATCH k; SELECT 3; FLUSHDB', RAN],
    ['WATCH k; SELECT 3; WATCH k; SET k a; SELECT 4', ABORTED],
    ['SELECT 3; WATCH k; SELECT 0; SET k a; MOVE k 3', ABORTED],
    ['SET k a; WATCH k; MOVE k 3', ABORTED],
    ['SET k a; WATCH k; SWAPDB 0 3', ABORTED],
    ['SET k a; SELECT 3; WATCH k; SWAPDB 0 3', ABORTED],
    ['SET j a; WATCH k; SWAPDB 0 3', RAN],
  ])('%s', async (requests, expected) => {
    expect(await run(client, `${requests}; MULTI; INCR runs; EXEC`)).toMatch(expected);
    expect(await run(client, 'EXISTS runs')).toBe(expected === RAN ? ':1\r\n' : ':0\r\n');
  });

  test('clients watch independently', async () => {
    await run(client, 'WATCH k');
    await run(other, 'WATCH k; UNWATCH');
    expect(await exec()).toMatch(RAN);
    await run(client, 'WATCH k');
    await run(other, 'WATCH k; MULTI; SET k a; EXEC; WATCH k');
    expect(await exec()).toMatch(ABORTED);
  });

  test('an expiry counts after WATCH, and not before it', async () => {
    await run(client, 'SET k a PX 200; WATCH k');
    await expect.poll(() => run(other, 'EXISTS k'), { timeout: 10_000 }).toBe(':0\r\n');
    expect(await exec()).toMatch(ABORTED);
    await run(client, 'SET k a PXAT 1; WATCH k; DEL k');
    expect(await exec()).toMatch(RAN);
  });

  test.each([
    ['WATCH k; MULTI; EVAL "return 7" 0; EXEC', RAN],
    ['WATCH k; MULTI; EXEC', /OK\r\n\*0\r\n$/],
    ['WATCH k; MULTI; UNWATCH; INCR k; EXEC', /\*2\r\n\+OK\r\n:1\r\n$/],
    ['WATCH k; SET k a; MULTI; UNWATCH; EXEC', ABORTED],
    ['HELLO 3; WATCH k; SET k a; MULTI; GET k; EXEC', /QUEUED\r\n_\r\n$/],
    ['HELLO 3; WATCH k; SET k a; MULTI; CLIENT ID; EXEC', /QUEUED\r\n_\r\n$/],
  ])('the reply to %s', async (requests, expected) => {
    expect(await run(client, requests)).toMatch(expected);
  });
});

anyTest('with several shards, EXEC refuses watched keys of another shard', async () => {
  await using store = await open({ resp, shards: 2, name: 'a', peers: await freePeers(['a']) });
  using client = await RawClient.connect(store.respAddress);
  expect(await run(client, 'WATCH a; MULTI; INCR b; EXEC')).toMatch(/QUEUED\r\n-CROSSSLOT/);
  expect(await run(client, 'WATCH a b; MULTI; INCR b; EXEC')).toMatch(/^-CROSSSLOT.*-EXECABORT/s);
  expect(await run(client, 'WATCH a; MULTI; INCR {a}b; EXEC')).toMatch(RAN);
  expect(await store.get('b')).toBeNull();
});

anyTest('an eviction and the expiry of a field are conflicts', async () => {
  using keyspace = new Keyspace({ maxMemory: 2_000_000, maxMemoryPolicy: 'allkeys-random' });
  const readAnd = (next: () => unknown) =>
    keyspace.transaction((tx) => tx.hlen('k').then(next), { attempts: 1 });
  keyspace.hset('k', { a: 1, b: 2 });
  keyspace.hpexpire('k', 200, 'a');
  const expiry = readAnd(async () => await expect.poll(() => keyspace.hlen('k')).toBe(1));
  await expect(expiry).rejects.toMatchObject({ code: 'CONFLICT' });
  const eviction = readAnd(() => {
    for (let i = 0; keyspace.exists('k'); i++) keyspace.set(`other:${i}`, Buffer.alloc(100_000));
  });
  await expect(eviction).rejects.toMatchObject({ code: 'CONFLICT' });
});

anyTest('the writes with a fast path are conflicts', async () => {
  using db = new Keyspace();
  const writes = [
    [() => db.set('k', 1), () => db.incr('k'), () => db.pexpire('k', 100_000), () => db.del('k')],
    [() => db.hset('k', 'f', 1), () => db.hdel('k', 'f'), () => db.lpush('k', 'a'), () => db.rpop('k')],
    [() => db.sadd('k', 'a'), () => db.srem('k', 'a')],
    [() => db.zadd('k', 1, 'a'), () => db.zincrby('k', 1, 'a'), () => db.zrem('k', 'a')],
  ];
  for (const write of writes.flat()) {
    const transaction = db.transaction((tx) => tx.exists('k').then<unknown>(write), { attempts: 1 });
    await expect(transaction, String(write)).rejects.toMatchObject({ code: 'CONFLICT' });
  }
});

function orUndefined<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

anyTest.skipIf(!hasRedis)(
  'random commands end the same watches as in Redis',
  { timeout: 120_000 },
  async () => {
    await using server = await startRedis(ONE_DATABASE);
    using keyspace = new Keyspace();
    const redis = new Redis({ port: server.port, host: '127.0.0.1' });
    const random = new SeededRandom(1);
    const generator = new Generator(
      random,
      FAMILIES.filter(({ name }) => name !== 'blocking'),
    );
    const outcomes = Array.from({ length: 3000 }, async () => {
      const [name = '', ...args] = generator.next();
      const keys = orUndefined(() => native.keysOf([name, ...args]));
      const key = keys?.length ? random.pick(keys) : 'none';
      keyspace.call('HOLDFAST.WATCH', 1, key);
      orUndefined(() => keyspace.call(name, ...args));
      const isChanged = orUndefined(() => keyspace.call('HOLDFAST.UNWATCH', 1, key)) === undefined;
      const command = () => redis.call(String(name).toUpperCase(), ...args).catch(() => {});
      const replies = await Promise.all([
        redis.watch(key),
        command(),
        redis.call('MULTI'),
        redis.call('EXEC'),
      ]);
      return isChanged === (replies[3] === null)
        ? []
        : [`${name} ${args.join(' ').slice(0, 80)}: ${key} ${isChanged}`];
    });
    const differences = (await Promise.all(outcomes)).flat();
    redis.disconnect();
    // Redis stores the result of PFCOUNT in the key. Version 7.0 misses that a failed BITFIELD extends the string.
    expect(
      differences.filter((difference) => !/^pfcount |^bitfield .* fail .* true$/i.test(difference)),
    ).toEqual([]);
  },
);

anyTest('above the limit, the oldest watches end as conflicts', () => {
  using keyspace = new Keyspace();
  for (let watcher = 0; watcher <= 4096; watcher++) keyspace.call('HOLDFAST.WATCH', watcher, 'key');
  expect(() => keyspace.call('HOLDFAST.UNWATCH', 1023, 'key')).toThrow('CONFLICT');
  expect(keyspace.call('HOLDFAST.UNWATCH', 1024, 'key')).toBe('OK');
});
