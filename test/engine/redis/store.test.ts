/** What a store on Redis does in addition to commands: connections, failures, and a changing cluster. */
import { open, type Store } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { failure } from '../../commands/suite/subject.ts';
import { freePort } from '../../support/ports.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { startRedisCluster } from '../../support/rivals/redis-cluster.ts';

const PATIENT = { timeout: 20_000 };
const urlOf = (port = 0): string => `redis://127.0.0.1:${port}`;

function adminOf(port = 0): Redis {
  const admin = new Redis({ host: '127.0.0.1', port, retryStrategy: () => null }).on('error', () => {});
  onTestFinished(() => admin.disconnect());
  return admin;
}

async function untilInfo(admin: Redis, line: string): Promise<void> {
  await expect.poll(() => admin.info(), PATIENT).toContain(`${line}\r\n`);
}

/** Increments a key in a transaction, and calls `meanwhile` after the first read. Returns the number of runs. */
async function increment(store: Store, key: string, meanwhile = (): unknown => 0): Promise<number> {
  let runs = 0;
  await store.transaction(async (tx) => {
    tx.set(key, Number(await tx.get(key)) + 1);
    if (runs++ === 0) await meanwhile();
  });
  return runs;
}

test('wrong options are misuse, and a missing server ends with the time or the signal', async () => {
  const redis = urlOf(await freePort());
  await expect(open({ redis, dir: 'data' })).rejects.toThrow(/with redis.*no option dir/);
  await expect(open({ redis: 'localhost:6379' })).rejects.toThrow(TypeError);
  expect((await failure(() => open({ redis, openTimeoutMs: 50 }))).code).toBe('IO');
  await expect(open({ redis, signal: AbortSignal.timeout(50) })).rejects.toMatchObject({
    name: 'TimeoutError',
  });
});

describe.skipIf(redisVersion() === undefined)('a store on Redis', { timeout: 60_000 }, () => {
  test('uses the password and the database, also for holdfast/ioredis', async () => {
    await using server = await startRedis(['--requirepass', 'sesame']);
    const at = (password: string, db: number) =>
      open({ redis: `redis://:${password}@127.0.0.1:${server.port}/${db}` });
    expect((await failure(() => at('wrong', 0))).code).toBe('WRONGPASS');
    await using store = await at('sesame', 3);
    await using other = await at('sesame', 0);
    await increment(store, 'n');
    const client = new Redis(redisOptions(store));
    expect([await client.incr('n'), await other.get('n')]).toEqual([2, null]);
    await client.quit();
  });

  test('refuses what needs a copy or peers', async () => {
    await using server = await startRedis();
    await using store = await open({ redis: urlOf(server.port) });
    const calls = [
      [() => store.local.get('k'), () => store.leased.bytes.hgetall('k'), () => store.changes()],
      [
        () => store.members.list(),
        () => store.members.add('d'),
        () => store.status(),
        () => store.transfer(),
      ],
      [() => store.save('x.rdb'), () => store.load('x.rdb'), () => store.digest()],
    ];
    for (const call of calls.flat()) expect((await failure(call)).code, String(call)).toBe('NOT_SUPPORTED');
    expect(await store.safeToStop()).toBe(true);
  });

  test('after lost connections, repeats reads, transactions and subscriptions, but no write', async () => {
    await using server = await startRedis();
    await using store = await open({ redis: urlOf(server.port) });
    const admin = adminOf(server.port);
    const kill = (type = 'normal') => admin.call('CLIENT', 'KILL', 'TYPE', type);
    await admin.call('CLIENT', 'PAUSE', 60_000, 'WRITE');
    const [write, read] = [failure(() => store.incr('n')), store.get('n')];
    await untilInfo(admin, 'blocked_clients:1');
    await Promise.all([kill(), admin.call('CLIENT', 'UNPAUSE')]);
    expect([await write, await read]).toMatchObject([{ code: 'IO', mayTakeEffect: true }, null]);
    expect(await increment(store, 'n', () => kill().then(() => store.get('n')))).toBe(2);
    expect(await store.get('n')).toBe('1');

    const feed = await store.psubscribe(['a*', 'b*'], { bytes: true });
    await kill('pubsub');
    await expect.poll(() => store.publish('b1', Buffer.of(255)), PATIENT).toBe(1);
    expect((await feed.next()).value).toEqual({
      pattern: Buffer.from('b*'),
      channel: Buffer.from('b1'),
      message: Buffer.of(255),
    });
  });

  test('times out on a silent server, and continues when it replies again', async () => {
    await using server = await startRedis();
    await using store = await open({ redis: urlOf(server.port), timeoutMs: 500 });
    process.kill(server.pid, 'SIGSTOP');
    expect(await failure(() => store.incr('n'))).toMatchObject({ code: 'TIMEOUT', mayTakeEffect: true });
    process.kill(server.pid, 'SIGCONT');
    await expect.poll(() => store.get('n'), PATIENT).toBe('1');
  });

  test('close completes writes, ends waits, and leaves no connection', async () => {
    await using server = await startRedis();
    const store = await open({ redis: urlOf(server.port) });
    const admin = adminOf(server.port);
    await store.lock('job', { ttlMs: 60_000 });
    const next = (await store.subscribe('news')).next();
    const waits = [() => store.blpop('q'), () => store.lock('job', { ttlMs: 1 })].map(failure);
    await untilInfo(admin, 'blocked_clients:1');
    waits.push(
      failure(() => increment(store, 'n', () => Promise.all([store.set('last', 1), store.close()]))),
    );
    expect((await Promise.all(waits)).map(({ code }) => code)).toEqual(['CLOSED', 'CLOSED', 'CLOSED']);
    expect([(await next).done, await admin.mget('n', 'last')]).toEqual([true, [null, '1']]);
    await untilInfo(admin, 'connected_clients:1');
  });

  test('uses all masters of a cluster, and follows moving slots and a lost master', async () => {
    await using cluster = await startRedisCluster();
    await using store = await open({
      redis: [await freePort(), ...cluster.ports].map((port) => urlOf(port)),
    });
    const keys = Array.from({ length: 60 }, (_, i) => `key:${i}`).sort();
    await Promise.all(keys.map((key) => store.set(key, 1)));
    const scanned = new Set<string>();
    for await (const key of store.scanIterator({ count: 3 })) scanned.add(key);
    expect([[...scanned].sort(), (await store.keys('*')).sort(), await store.dbsize()]).toEqual([
      keys,
      keys,
      60,
    ]);
    expect(keys).toContain(await store.randomkey());
    expect((await failure(() => store.mget(['a', 'b']))).code).toBe('CROSSSLOT');
    const feed = await store.subscribe('news');
    expect(await store.publish('news', 'é')).toBe(1);
    expect((await feed.next()).value).toEqual({ channel: 'news', message: 'é' });

    // The first master has the slots of `b` and `f`.
    const [from, to, third] = cluster.ports.map((port) => adminOf(port)) as [Redis, Redis, Redis];
    const [fromId, toId] = [await from.cluster('MYID'), await to.cluster('MYID')];
    const setSlot = (admin: Redis, key: string, ...args: string[]) =>
      admin.call('CLUSTER', 'SETSLOT', native.slotOf(key), ...args);
    const popped = store.blpop(['{b}x', '{b}y']);
    await untilInfo(from, 'blocked_clients:1');
    const beginMove = () =>
      setSlot(to, 'b', 'IMPORTING', fromId).then(() => setSlot(from, 'b', 'MIGRATING', toId));
    expect(await increment(store, 'b', beginMove)).toBe(2);
    expect(await store.multi().incr('b').incr('b').exec()).toEqual([2, 3]);
    for (const admin of [to, from, third]) await setSlot(admin, 'b', 'NODE', toId);
    await store.rpush('{b}y', 'item');
    expect([await popped, await to.get('b')]).toEqual([{ key: '{b}y', item: 'item' }, '3']);

    await from.shutdown('NOSAVE').catch(() => {});
    const read = store.get('f');
    for (const admin of [to, third]) await setSlot(admin, 'f', 'NODE', toId);
    expect([await read, await store.incr('f')]).toEqual([null, 1]);
  });
});
