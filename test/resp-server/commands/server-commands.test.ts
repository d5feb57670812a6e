/** The method `waitaof`, the disks that `WAITAOF` counts, and random requests compared with Redis. */
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Vocabulary } from '../../differential/vocabulary.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { SeededRandom } from '../../support/random.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';

vi.setConfig({ testTimeout: 120_000 });

const PATIENT = { timeoutMs: 60_000 };

function clientOf(port: number | undefined): Redis {
  const client = new Redis({ host: '127.0.0.1', port: port ?? 0, retryStrategy: () => null });
  onTestFinished(() => client.disconnect());
  return client;
}

describe('waitaof', () => {
  test('counts only the peers with dir and always, and is refused with everysec', async () => {
    await using cluster = await TestCluster.open({ durable: true, shards: 2, resp: { port: 0 } });
    await cluster.stop('b');
    const everySecond = await cluster.start('b', { fsync: 'everysec' });
    const { peers } = cluster.options('a');
    await using replica = await open({ name: 'r', replica: true, shards: 2, ...(peers && { peers }) });
    await using light = await open({ connect: cluster.respAddress('a') });
    await cluster.store('a').set('k', 'v');
    for (const local of [true, false])
      await expect(everySecond.waitaof({ local })).rejects.toThrow("Start this peer with fsync: 'always'");
    expect(() => replica.waitaof({ timeoutMs: 0 })).toThrow(RangeError);
    await expect(replica.waitaof()).rejects.toThrow(/appendonly is disabled/);
    // After WAIT, this peer knows that b and the replica have the write, so only their options keep them from counting.
    expect(await clientOf(cluster.store('a').respAddress?.port).wait(3, 0)).toBe(3);
    for (const store of [cluster.store('a'), cluster.store('c'), light])
      expect(await store.waitaof({ peers: 1, ...PATIENT })).toEqual({ local: true, peers: 1 });
    expect(await replica.waitaof({ local: false, peers: 2, ...PATIENT })).toEqual({
      local: false,
      peers: 2,
    });
  });

  test('confirms the data of an earlier run, and a new write only after its sync', async () => {
    using dir = temporaryDirectory();
    for (let run = 0; run < 2; run++) {
      await using store = await open({ dir: dir.path });
      expect(await store.waitaof(PATIENT)).toEqual({ local: true, peers: 0 });
      const before = (await store.metrics()).cluster?.fsync.count ?? 0;
      await store.set('k', run);
      expect(await store.waitaof(PATIENT)).toEqual({ local: true, peers: 0 });
      expect((await store.metrics()).cluster?.fsync.count).toBeGreaterThan(before);
    }
  });
});

describe.skipIf(redisVersion('redis-server-8') === undefined)('with Redis 8.8', () => {
  function request(w: Vocabulary): string[] {
    const number = () => w.pick('0', '0', '1', '2', '-1', w.odd());
    const timeout = w.pick('1', '1', '-1', 'x', '9223372036854775807');
    return [number(), number(), timeout].slice(0, w.pick(2, 3, 3, 3));
  }

  test('random requests have the same replies', async () => {
    await using redis = await startRedis([], undefined, 'redis-server-8');
    await using store = await open({ resp: { port: 0 } });
    function run(client: Redis): Promise<unknown[]> {
      const w = new Vocabulary(new SeededRandom(8), [], []);
      const call = () => client.call('WAITAOF', ...request(w)).catch((error: Error) => error.message);
      return Promise.all(Array.from({ length: 120 }, call));
    }
    const theirs = await run(clientOf(redis.port));
    expect(await run(clientOf(store.respAddress?.port))).toEqual(theirs);
    for (const reply of ['appendonly', '[0,0]']) expect(JSON.stringify(theirs)).toContain(reply);
  });

  test('a store on Redis does not confirm syncs that it has not seen', async () => {
    await using redis = await startRedis([], undefined, 'redis-server-8');
    await using store = await open({ redis: `redis://127.0.0.1:${redis.port}` });
    await expect(store.waitaof()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  });
});
