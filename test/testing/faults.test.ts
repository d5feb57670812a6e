/** The faults of a test store, as a real client sees them. */
import { once } from 'node:events';
import { testRedis } from 'holdfast/testing';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { clientOf } from './clients.ts';

describe('fail', () => {
  test('replaces the selected commands by an error', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    redis.fail('incr', 'OOM no memory', { key: 'a', times: 2 });
    const replies = await client.pipeline().incr('a').incr('b').get('a').incr('a').incr('a').exec();
    const results = replies?.map(([error, value]) => error?.message ?? value);
    expect(results).toEqual(['OOM no memory', 1, null, 'OOM no memory', 1]);
  });

  test('lasts until it is removed', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    const remove = redis.fail('*', undefined, { times: Number.POSITIVE_INFINITY });
    await expect(client.get('a')).rejects.toThrow('injected');
    await expect(client.ping()).rejects.toThrow('injected');
    remove();
    expect(await client.ping()).toBe('PONG');
  });

  test.each(['INCR', 'EXEC'])('of %s discards the whole transaction', async (command) => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    redis.fail(command);
    await expect(client.multi().set('a', 1).incr('n').exec()).rejects.toThrow('EXECABORT');
    expect(await client.dbsize()).toBe(0);
  });
});

describe('delay', () => {
  test('holds back a command and its successors, but no other client, and reset runs them first', async () => {
    await using redis = await testRedis();
    const [slow, other] = [clientOf(redis.url), clientOf(redis.url)];
    redis.delay('SET', '1h');
    const first = [slow.set('a', 1), slow.get('a')];
    await expect.poll(() => redis.commands('SET')).toHaveLength(1);
    const replies = Promise.all([...first, slow.incr('n')]);
    expect(await other.get('a')).toBeNull();
    redis.reset();
    expect(await replies).toEqual(['OK', '1', 1]);
    expect([redis.keys.dbsize(), redis.commands()]).toEqual([0, []]);
  });

  test('ends by itself', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    await client.ping();
    redis.delay('INCR', 50);
    const startedMs = performance.now();
    expect(await client.incr('n')).toBe(1);
    expect(performance.now() - startedMs).toBeGreaterThan(40);
  });
});

describe('loseReply', () => {
  test('makes a client repeat a write, but not the one before it', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    await client.ping();
    redis.loseReply('INCR', { key: 'b' });
    expect(await Promise.all(['a', 'b', 'c'].map((key) => client.incr(key)))).toEqual([1, 2, 1]);
  });

  test('can leave the connection open and silent until reset', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url);
    await client.ping();
    client.options.commandTimeout = 20;
    redis.loseReply('INCR', { disconnect: false });
    const results = await Promise.allSettled([client.incr('n'), client.ping()]);
    expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    await expect.poll(() => redis.keys.get('n')).toBe('1');
    client.options.commandTimeout = undefined;
    redis.reset();
    expect([await client.get('n'), redis.commands()]).toEqual([null, [['GET', 'n']]]);
    redis.loseReply('INCR', { disconnect: false });
    expect(await Promise.all([client.incr('n'), client.quit()])).toEqual([1, 'OK']);
  });
});

test('a store that is down refuses connections, and has its keys after up', async () => {
  await using redis = await testRedis({ data: { a: 1 } });
  const client = clientOf(redis.url, { maxRetriesPerRequest: null });
  await client.ping();
  redis.down();
  expect(await once(client, 'error')).toMatchObject([{ code: 'ECONNREFUSED', port: redis.port }]);
  const value = client.get('a');
  redis.up();
  expect(await value).toBe('1');
});

test('a client reconnects if the store goes down while a write waits for capacity', async () => {
  await using redis = await testRedis();
  const client = clientOf(redis.url);
  redis.delay('SET', '1h');
  const first = client.set('first', 1);
  await expect.poll(() => redis.commands('SET')).toHaveLength(1);
  const writes = ['a', 'b', 'c'].map((key) => client.set(key, Buffer.alloc(200_000)));
  await redis.advance(0);
  redis.down();
  redis.up();
  expect(await Promise.all([first, ...writes])).toEqual(['OK', 'OK', 'OK', 'OK']);
});

test('a Sentinel client follows each failover, and the old master refuses writes', async () => {
  await using redis = await testRedis({ sentinel: 'shop', addresses: [26379], password: 'secret' });
  const sentinels = [{ host: 'redis', port: 26379 }];
  const client = new Redis({ sentinels, name: 'shop', password: 'secret', retryStrategy: () => 1 });
  onTestFinished(() => client.disconnect());
  // After the last sentinel of its list, ioredis reports an error and begins again with the first.
  client.on('error', () => {});
  const listener = clientOf('redis://localhost:26379');
  await listener.subscribe('+switch-master');
  const masterPort = async () => /tcp_port:(\d+)/.exec(await client.info('server'))?.[1];

  for (const count of [1, 2]) {
    const oldPort = await masterPort();
    const [[, message]] = await Promise.all([
      once(listener, 'message'),
      new Promise((resolve) => client.once('ready', resolve)),
      redis.failover(),
    ]);
    expect(message).toBe(`shop ${redis.host} ${oldPort} ${redis.host} ${await masterPort()}`);
    expect(await client.incr('n')).toBe(count);
    const old = clientOf(`redis://:secret@${redis.host}:${oldPort}`);
    await expect(old.incr('n')).rejects.toThrow('READONLY');
    expect([(await old.role())[0], await old.get('n')]).toEqual(['slave', String(count)]);
  }
});
