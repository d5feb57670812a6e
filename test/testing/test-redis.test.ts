/** `testRedis`: its data, snapshots, seed, recorded commands and end. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { currentRedis, type TestRedis, testRedis } from 'holdfast/testing';
import { describe, expect, test } from 'vitest';
import { clientOf } from './clients.ts';

const LIBRARY = "#!lua name=numbers\nredis.register_function('one', function() return 1 end)";

describe('a test store', () => {
  test('has the same keys for its url, its client and its synchronous methods', async () => {
    await using redis = await testRedis();
    await using other = await testRedis();
    await clientOf(redis.url).set('a', '1');
    expect([redis.keys.get('a'), await redis.client.get('a'), other.keys.get('a')]).toEqual(['1', '1', null]);
  });

  test('starts with each kind of data', async () => {
    const long = Array.from({ length: 200_000 }, (_, n) => n);
    const data = { s: 'x', n: 7, b: Buffer.from([255]), l: ['p', 2], h: { f: 1 }, empty: [], long };
    await using redis = await testRedis({ data: { ...data, set: new Set(['m']), z: new Map([['m', 2.5]]) } });
    const { keys } = redis;
    expect([keys.get('s'), keys.get('n'), keys.bytes.get('b')]).toEqual(['x', '7', Buffer.from([255])]);
    expect([keys.lrange('l', 0, -1), keys.hget('h', 'f'), keys.llen('long')]).toEqual([
      ['p', '2'],
      '1',
      200_000,
    ]);
    expect([keys.type('set'), keys.zscore('z', 'm'), keys.type('empty')]).toEqual(['set', 2.5, 'none']);
  });

  test('wakes a blocked client after a synchronous write', async () => {
    await using redis = await testRedis();
    const popped = clientOf(redis.url).blpop('jobs', 0);
    await expect.poll(() => redis.commands('BLPOP')).toHaveLength(1);
    redis.keys.rpush('jobs', 'first');
    expect(await popped).toEqual(['jobs', 'first']);
  });

  test('expires keys after advance', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    await client.set('session', 'ann', 'EX', 86_400);
    await redis.advance('1d1s');
    expect(await client.get('session')).toBeNull();
  });

  test('records each command once, also if it has to wait', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    await Promise.all([client.blpop('none', 0.01), client.set('é', 1), client.multi().incr('n').exec()]);
    redis.keys.set('unrecorded', 1);
    expect(redis.commands().slice(-5)).toEqual([
      ['BLPOP', 'none', '0.01'],
      ['SET', 'é', '1'],
      ['MULTI'],
      ['INCR', 'n'],
      ['EXEC'],
    ]);
    expect(redis.commands('set', 'INCR')).toHaveLength(2);
  });

  test('drops the oldest commands above 64 MiB', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    for (const key of ['a', 'b', 'c']) await client.set(key, Buffer.alloc(24 * 1024 * 1024));
    expect(redis.commands().map(([, key]) => key)).toEqual(['b', 'c']);
  });
});

describe('reset', () => {
  test('undoes keys, functions, settings, users, faults and the time, and keeps the connection', async () => {
    await using redis = await testRedis({ data: { n: 1 } });
    const client = clientOf(redis.url);
    const [id, settings] = [await client.client('ID'), await client.config('GET', '*')];
    await client.multi().incr('n').select(3).set('other', 1).select(0).exec();
    await client.function('LOAD', LIBRARY);
    await client.acl('SETUSER', 'ann');
    await client.config('SET', 'requirepass', 'secret', 'timeout', 9, 'maxmemory', 1);
    await client.client('PAUSE', 100_000);
    await redis.advance('7d');
    const advancedMs = Date.now();
    redis.fail('GET');

    redis.reset();
    expect(redis.commands()).toEqual([]);
    expect(Date.now()).toBeLessThan(advancedMs);
    expect([await client.get('n'), await client.client('ID')]).toEqual(['1', id]);
    expect(await client.info('keyspace')).not.toContain('db3');
    expect([await client.function('LIST'), await client.acl('USERS')]).toEqual([[], ['default']]);
    expect(await client.config('GET', '*')).toEqual(settings);
  });

  test('clears the statistics, the slow log and the log of denials', async () => {
    await using redis = await testRedis({ checkCredentials: true });
    const client = clientOf(redis.url);
    await client.config('SET', 'slowlog-log-slower-than', 0);
    await client.get('missing');
    await expect(client.auth('ann', 'wrong')).rejects.toThrow('WRONGPASS');
    redis.reset();
    expect(await client.slowlog('GET')).not.toContainEqual(expect.arrayContaining([['get', 'missing']]));
    expect(await client.acl('LOG')).toEqual([]);
    expect(await client.info('commandstats')).not.toContain('cmdstat_get');
  });

  test('keeps cached scripts only while a client may remember them', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    const sha = String(await client.script('LOAD', 'return 1'));
    redis.reset();
    expect(await client.evalsha(sha, 0)).toBe(1);
    await client.quit();
    await expect
      .poll(() => {
        redis.reset();
        return redis.keys.call('SCRIPT', 'EXISTS', sha);
      })
      .toEqual([0]);
  });
});

test('a snapshot restores all databases, expiries and functions, also in another store', async () => {
  await using redis = await testRedis({ data: { h: { f: 1, g: 2 }, s: 'x' } });
  await using other = await testRedis({ data: { surplus: 1 } });
  const client = clientOf(redis.url);
  await client.multi().expire('s', 3600).xadd('log', '1-1', 'f', 'v').xgroup('CREATE', 'log', 'g', 0).exec();
  await client
    .multi()
    .select(5)
    .set(Buffer.from([255]), 1)
    .exec();
  redis.keys.call('HEXPIRE', 'h', 3600, 'FIELDS', 1, 'f');
  redis.keys.functionLoad(LIBRARY);
  const [snapshot, digest] = [redis.snapshot(), redis.keys.digest()];
  await client.flushall();
  for (const target of [redis, other]) {
    target.restore(snapshot);
    expect([target.keys.digest(), target.keys.call('FCALL', 'one', 0)]).toEqual([digest, 1]);
  }
  await redis.advance('2h');
  redis.restore(snapshot);
  expect([redis.keys.get('s'), redis.keys.hkeys('h')]).toEqual([null, ['g']]);
});

test('a seed repeats random commands, also after reset', async () => {
  const names = Array.from({ length: 200 }, (_, n) => `name-${n}`);
  const data = { ...Object.fromEntries(names.map((name) => [name, 1])), set: new Set(names) };
  const draw = ({ keys }: TestRedis) => [keys.call('SPOP', 'set', 10), keys.randomkey(), keys.keys('*')];
  await using first = await testRedis({ data, seed: 1 });
  await using second = await testRedis({ data, seed: 1 });
  await using third = await testRedis({ data, seed: 2 });
  const drawn = draw(first);
  expect(draw(second)).toEqual(drawn);
  expect(draw(third)).not.toEqual(drawn);
  first.reset();
  expect(draw(first)).toEqual(drawn);
});

describe('after close', () => {
  test('a client receives an error, and can still quit', async () => {
    const redis = await testRedis();
    const client = clientOf(redis.url);
    await client.ping();
    await Promise.all([redis.close(), redis.close()]);
    await expect(client.get('a')).rejects.toThrow('this test store is closed');
    expect(await client.quit()).toBe('OK');
    expect(() => redis.reset()).toThrow(expect.objectContaining({ code: 'CLOSED' }));
  });

  test('forgotten clients keep neither the process nor the memory', { timeout: 120_000 }, async () => {
    const program = fileURLToPath(new URL('programs/many-stores.mjs', import.meta.url));
    // The process keeps the most memory that V8's compilers, or the garbage between two collections, have ever needed.
    // Either would add tens of MB. A store that leaked would add 0.5 MB.
    const flags = ['--expose-gc', '--no-opt', '--no-maglev'];
    const { stdout } = await promisify(execFile)(process.execPath, [...flags, program, '300', '25']);
    const { residentBytes, heapBytes } = JSON.parse(stdout);
    expect(heapBytes).toBeLessThan(2 * 1024 * 1024);
    expect(residentBytes).toBeLessThan(24 * 1024 * 1024);
  });
});

test.each([
  [{ port: 6380 }, "addresses: ['localhost:6380']"],
  [{ adresses: [] }, "unknown option 'adresses'"],
  [{ addresses: 6380 }, 'must be an array'],
  [{ addresses: ['redis://:secret@'] }, /^addresses\[0\] must be a port(?!.*secret)/],
  [{ data: { user: { born: new Date(0) } } }, 'data["user"].born must be a string'],
  [{ data: { day: new Date(0) } }, 'use JSON.stringify'],
  [{ data: { h: new Map([['f', 'v']]) } }, 'write a hash as an object'],
  [{ cluster: true, sentinel: 'm' }, 'either cluster or sentinel'],
  [{ users: { ann: 'nonsense' } }, 'users.ann, rule 1'],
  [{ seed: 0.5 }, 'seed must be an integer'],
])('the options %j throw at once', (options, message) => {
  expect(() => testRedis(options as object)).toThrow(message);
});

test('misuse names the line to change', async () => {
  await using redis = await testRedis();
  expect(() => currentRedis()).toThrow("setupFiles: ['holdfast/testing/vitest']");
  expect(() => currentRedis(6380)).toThrow("testRedis({ addresses: ['localhost:6380'] })");
  expect(() => redis.failover()).toThrow("sentinel: 'mymaster'");
  expect(() => redis.fail('hGetAl')).toThrow("there is no command 'hGetAl'");
  expect(() => redis.fail('GET', { times: 2 } as never)).toThrow("fail('GET', 'ERR text', { times: 2 })");
  expect(() => redis.restore(undefined as never)).toThrow('call reset()');
});
