/** Plain Redis clients on a non-host: pipeline order, memory use, and commands that wait. */
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { PATIENT, portsKnown } from '../../support/discovery.ts';
import { heldShards, openNonHost, openPartialMode, tagOf } from '../../support/partial.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient, request } from '../raw-client.ts';
import { addressOf, connect, ending, portOf } from '../topology.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });

const TAGS = [0, 1, 2, 3].map((shard) => tagOf(shard));
const TAG = tagOf(1);
const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n));

/** Returns a function that sends `WAIT`, each time with twice the timeout. A slow machine needs longer to ask the leaders. */
function waitingLonger(redis: Redis, replicas: number): () => Promise<unknown> {
  let timeoutMs = 25;
  return () => {
    timeoutMs *= 2;
    return ask(redis, `WAIT ${replicas} ${timeoutMs}`);
  };
}

describe('three members with two copies', () => {
  let cluster: TestCluster;
  let nonHost: Store;
  beforeAll(async () => {
    const options = { copies: 2, timeoutMs: 60_000, resp: { port: 0 } };
    cluster = await openPartialMode({ names: ['a', 'b', 'c'], ...options });
    nonHost = await openNonHost(cluster);
  });
  afterAll(async () => {
    await nonHost.close();
    await cluster[Symbol.asyncDispose]();
  });

  test('reads see the earlier writes of their pipeline, and none of the later ones', async () => {
    for (const redis of [nonHost, ...cluster.stores].map((store) => connect(store))) {
      await Promise.all(TAGS.map((tag) => redis.set(`${tag}n`, 0)));
      for (let round = 0; round < 10; round++) {
        const read = () => TAGS.flatMap((tag) => times(3, () => redis.get(`${tag}n`)));
        const [before, written, after] = [read(), TAGS.map((tag) => redis.incr(`${tag}n`)), read()];
        const replies = await Promise.all([...before, ...written, ...after]);
        expect(replies.map(Number)).toEqual([...times(12, () => round), ...times(16, () => round + 1)]);
      }
    }
  });

  test("a connection's reads are monotonic while another process writes", async () => {
    const [redis, key] = [connect(nonHost), `${TAG}rising`];
    let isDone = false;
    const writing = (async () => {
      while (!isDone) await cluster.store('a').incr(key);
    })();
    const values: number[] = [];
    // `MULTI` takes the way through the dispatcher, and `GET` that of a batch.
    const read = (n: number) =>
      n % 9
        ? redis.get(key)
        : redis
            .multi()
            .get(key)
            .exec()
            .then((all) => all?.[0]?.[1]);
    while (new Set(values).size < 20) values.push(...(await Promise.all(times(100, read))).map(Number));
    isDone = true;
    await writing;
    expect(values).toEqual(values.toSorted((a, b) => a - b));
  });

  test.each([
    ['alone', '', request('GET', `${TAG}large`)],
    ['after a write', request('SET', `${TAG}x`, '1'), request('GET', `${TAG}large`)],
    ['in transactions', '', request('MULTI') + request('GET', `${TAG}large`) + request('EXEC')],
  ])('reads of large values wait until the client reads its replies: %s', async (_, first, read) => {
    const [count, redis] = [100, connect(nonHost)];
    await Promise.all([nonHost.set(`${TAG}large`, 'x'.repeat(2 ** 20)), nonHost.del('end')]);
    using client = await RawClient.connect(nonHost.respAddress);
    // Small replies must not lift the limit.
    for (let n = 0; n < 20; n++) await client.ask(['GET', `${TAG}missing`]);
    await redis.config('RESETSTAT');
    client.socket.pause();
    client.send(first + read.repeat(count) + request('SET', 'end', '1'));
    const calls = async () => Number(/\d+/.exec((await infoOf(redis)).cmdstat_get ?? ''));
    await expect.poll(calls, PATIENT).toBeGreaterThan(0);
    // These requests follow all that the port has sent to the log and to the leader.
    await redis.incr(`${TAG}x`);
    await redis.strlen(`${TAG}large`);
    expect(await calls()).toBeLessThan(count * 0.8);
    client.socket.removeAllListeners('data').resume();
    await expect.poll(() => nonHost.get('end'), PATIENT).toBe('1');
  });

  test('DEBUG DIGEST covers all shards', async () => {
    const digestOf = (store: Store) => ask(connect(store), 'DEBUG DIGEST');
    const before = await digestOf(nonHost);
    await nonHost.incr(`${TAG}digest`);
    const after = await digestOf(nonHost);
    expect(after).not.toBe(before);
    expect(await digestOf(cluster.store('a'))).toBe(after);
  });

  test('WAIT and WAITAOF count shard copies, not members', async () => {
    for (const store of [nonHost, ...cluster.stores]) {
      const redis = connect(store);
      await Promise.all(TAGS.map((tag) => redis.incr(`${tag}w`)));
      const local = Number(store !== nonHost);
      const replies = await Promise.all(['WAIT 1 0', `WAITAOF ${local} 1 0`].map((line) => ask(redis, line)));
      expect(replies).toEqual([1, [expect.toSatisfy((synced) => synced >= local), 1]]);
      await expect.poll(waitingLonger(redis, 2), PATIENT).toBe(1);
    }
    expect(await cluster.store('a').waitaof({ peers: 1, timeoutMs: 60_000 })).toEqual({
      local: true,
      peers: 1,
    });
  });

  test('memory reports are labelled as partial, and INFO keyspace counts all keys', async () => {
    const redis = connect(nonHost);
    await Promise.all(TAGS.map((tag) => redis.set(`${tag}e`, 1, 'EX', 100_000)));
    expect(await infoOf(redis)).toMatchObject({
      holdfast_hosted_shards: '1',
      holdfast_total_shards: '4',
      loading: '0',
    });
    expect(await ask(redis, 'MEMORY DOCTOR')).toContain('the 1 of 4 shards');
    expect(String(await ask(redis, 'MEMORY STATS'))).toContain('shards.hosted,1,shards.total,4');
    expect(await redis.info('keyspace')).toMatch(
      new RegExp(`db0:keys=${await nonHost.dbsize()},expires=4,avg_ttl=\\d{8}`),
    );
  });

  test('Sentinel clients, in-process clients and light clients use all keys', async () => {
    await portsKnown(() => [nonHost.status()], 4);
    const sentinel = ending(new Redis({ sentinels: [addressOf(nonHost)], name: 'mymaster' }));
    const inProcess = ending(createRedis(nonHost));
    await using light = await open({ connect: `127.0.0.1:${portOf(nonHost)}`, timeoutMs: 60_000 });
    for (const client of [sentinel, inProcess, light]) for (const tag of TAGS) await client.incr(`${tag}s`);
    for (const client of [sentinel, inProcess, light]) {
      expect(await Promise.all(TAGS.map((tag) => client.get(`${tag}s`)))).toEqual(TAGS.map(() => '3'));
      expect(await client.keys('*}s')).toHaveLength(4);
    }
  });

  test('WAITAOF on a non-host does not wait for a leader with everysec', async () => {
    await cluster.stop('b');
    await cluster.start('b', { fsync: 'everysec' });
    const [a, c] = [cluster.store('a'), cluster.store('c')];
    const shard = (await a.status()).shards.findIndex(({ voters }) => !voters?.includes('a'));
    const leaderAfterTransfer = async () => {
      await c.transfer(shard, 'b');
      return (await a.status()).shards[shard]?.leader;
    };
    await expect.poll(leaderAfterTransfer, PATIENT).toBe('b');
    const redis = connect(a);
    await redis.incr(`${TAGS[shard]}w`);
    expect(await ask(redis, 'WAITAOF 1 0 20000')).toEqual([1, 0]);
  });
});

test('WAIT does not count a copy that is missing the write', async () => {
  await using cluster = await openPartialMode({ timeoutMs: 60_000 });
  await using nonHost = await openNonHost(cluster, { resp: { port: 0 } });
  const redis = connect(nonHost);
  await redis.set(TAG, 1);
  expect(await ask(redis, 'WAIT 2 0')).toBe(2);
  await expect.poll(waitingLonger(redis, 3), PATIENT).toBe(2);
  const index = async () => Number(await nonHost.call('HOLDFAST.APPLIED'));
  const before = await index();
  await redis.set(tagOf(0), 1);
  expect(await index()).toBeGreaterThan(before);
  const held = await Promise.all(cluster.stores.map(heldShards));
  await cluster.stop(cluster.stores[held.findIndex((shards) => shards.includes(1))]?.name ?? '');
  await redis.set(TAG, 2);
  expect(await ask(redis, 'WAIT 1 0')).toBe(1);
  await expect.poll(waitingLonger(redis, 2), PATIENT).toBe(1);
});
