/** A healthy three-peer cluster, as an application sees it. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { HoldfastError, type Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

const refusal = (work: () => unknown): HoldfastError => {
  try {
    work();
  } catch (error) {
    if (error instanceof HoldfastError) return error;
    throw error;
  }
  throw new Error('nothing was thrown');
};

describe.each([1, 3])('three peers with %i shards', (shards) => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.open({ shards });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test('a write acknowledged on one peer is immediately visible on all others', async () => {
    for (const [i, writer] of cluster.stores.entries()) {
      for (let n = 0; n < 20; n++) {
        await writer.set(`k${n}`, `${i}:${n}`);
        for (const reader of cluster.stores) expect(await reader.get(`k${n}`)).toBe(`${i}:${n}`);
      }
    }
  });

  test('a peer reads its own writes from its memory', async () => {
    for (const store of cluster.stores) {
      await store.set('own', store.name);
      expect(store.local.get('own')).toBe(store.name);
    }
  });

  test.each(['get', 'local.get'])(
    'a loop over %s sees its own unawaited write while others are in flight',
    async (read) => {
      for (const store of cluster.stores) {
        const key = `{loop}${read}:${store.name}`;
        // Without a lease, a read waits for the worker, and so lets the turn end.
        await expect.poll(() => Promise.race([store.get(key), setImmediate('waits')])).toBeNull();
        const writes: Promise<unknown>[] = [store.incr('{loop}other')];
        await undefined;
        writes.push(store.set(key, 'v'));
        // A write reaches the mailbox in a microtask. Neither loop lets the turn end after that.
        await undefined;
        const deadline = performance.now() + 5_000;
        let value: string | null = null;
        while (value === null && performance.now() < deadline)
          value = read === 'get' ? await store.get(key) : store.local.get(key);
        expect(value).toBe('v');
        await Promise.all(writes);
      }
    },
  );

  test('a call uses its arguments as they were at call time, on every peer', async () => {
    await cluster.store('a').set('{b}key', 'v');
    for (const store of cluster.stores) {
      const key = Buffer.from('{b}key');
      const calls = [store.get(key), store.getrange(key, 0, -1), store.append(key, '')];
      key.write('{b}xxx');
      expect(await Promise.all(calls)).toEqual(['v', 'v', 1]);
    }
  });

  test('concurrent increments from all peers add up', async () => {
    const each = 500;
    await Promise.all(
      cluster.stores.flatMap((store) => Array.from({ length: each }, () => store.incr('{n}counter'))),
    );
    for (const store of cluster.stores) expect(await store.get('{n}counter')).toBe(String(3 * each));
  });

  test('replies arrive in call order', async () => {
    const [, store] = cluster.stores;
    const replies = await Promise.all(Array.from({ length: 200 }, () => store?.incr('{o}order')));
    expect(replies).toEqual(Array.from({ length: 200 }, (_, i) => i + 1));
  });

  test('a transaction is one write', async () => {
    const [a, b] = cluster.stores as [Store, Store];
    await a.set('{t}stock', '5');
    const [stock, orders] = await b.multi().decr('{t}stock').rpush('{t}orders', '42').exec();
    expect([stock, orders]).toEqual([4, 1]);
    const [read, list] = await a.multi().get('{t}stock').lrange('{t}orders', 0, -1).exec();
    expect([read, list]).toEqual(['4', ['42']]);
  });

  test('an invalid command fails with the Redis error message on every peer', async () => {
    await cluster.store('a').set('{w}text', 'x');
    for (const store of cluster.stores) {
      await expect(store.lpush('{w}text', 'y')).rejects.toMatchObject({ code: 'WRONGTYPE' });
      await expect(store.incr('{w}text')).rejects.toMatchObject({ code: 'ERR' });
      await expect(store.hget('{w}text', 'f')).rejects.toMatchObject({ code: 'WRONGTYPE' });
    }
  });

  test('leased reads succeed on the leader, and other peers name the leader', async () => {
    await cluster.store('a').set('{l}k', 'v');
    const slotsShard = async () => {
      for (let shard = 0; shard < shards; shard++) {
        const leader = await cluster.leader(shard);
        try {
          if (leader.leased.get('{l}k') === 'v') return { leader, shard };
        } catch {
          // Leads another shard.
        }
      }
      throw new Error('no peer answers a leased read');
    };
    const { leader } = await slotsShard();
    for (const store of cluster.stores) {
      if (store === leader) continue;
      const error = refusal(() => store.leased.get('{l}k'));
      expect(error).toMatchObject({ code: 'NOT_LEASED' });
      expect(error.message).toContain(`${leader.name} leads`);
    }
  });

  test('local reads know how stale they may be', async () => {
    for (const store of cluster.stores) {
      await store.set('{s}k', 'v');
      await store.get('{s}k');
      expect(store.local.staleness()).toBeLessThan(2_000);
    }
  });

  test('staleness is known as soon as open() resolves', async () => {
    await using restarted = await TestCluster.open({ shards, durable: true });
    const [{ name }] = (await restarted.followers()) as [Store];
    await restarted.stop(name);
    const beforeMs = performance.now();
    const store = await restarted.start(name);
    expect(store.local.staleness()).toBeLessThan(performance.now() - beforeMs + 1_000);
  });

  test("keys expire by the log's clock on every peer", async () => {
    const [a] = cluster.stores as [Store];
    await a.set('{e}k', 'v', { px: 100_000 });
    expect(await a.get('{e}k')).toBe('v');
    expect(await a.pttl('{e}k')).toBeGreaterThan(0);
    expect(await a.pexpire('{e}k', 300)).toBe(true);
    for (const store of cluster.stores) {
      while ((await store.get('{e}k')) !== null) await sleep(10);
      expect(store.local.exists('{e}k')).toBe(0);
    }
  });

  test('misuse throws before anything is sent', () => {
    const [a] = cluster.stores as [Store];
    // @ts-expect-error an option that does not exist
    expect(() => a.set('k', 'v', { pxx: 5 })).toThrow(TypeError);
    expect(() => a.zadd('z', Number.NaN, 'm')).toThrow();
  });

  test('all peers end up with the same data', async () => {
    const digests = await cluster.settled();
    expect(new Set(digests).size).toBe(1);
  });
});

describe('shards', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.open({ shards: 3 });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test('get a leader on each peer', { timeout: 60_000 }, async () => {
    // A peer that starts late loses the first election of its shard, and receives a shard when the leaders are balanced.
    const leaders = () => Promise.all([0, 1, 2].map(async (shard) => (await cluster.leader(shard)).name));
    await expect.poll(async () => (await leaders()).sort(), { timeout: 50_000 }).toEqual(['a', 'b', 'c']);
  });

  test('refuse a command unless all its keys are in one shard', async () => {
    const [a] = cluster.stores as [Store];
    await expect(a.mset({ k1: '1', k2: '2', k3: '3' })).rejects.toMatchObject({ code: 'CROSSSLOT' });
    await expect(a.multi().set('k1', '1').set('k2', '2').set('k3', '3').exec()).rejects.toMatchObject({
      code: 'CROSSSLOT',
    });
    await expect(a.mget(['k1', 'k2', 'k3'])).rejects.toMatchObject({ code: 'CROSSSLOT' });
    await a.mset({ '{tag}1': '1', '{tag}2': '2', '{tag}3': '3' });
    expect(await a.mget(['{tag}1', '{tag}2', '{tag}3'])).toEqual(['1', '2', '3']);
  });

  test('sort within one shard, and refuse patterns that could match any key', async () => {
    const [a, b] = cluster.stores as [Store, Store];
    await a.rpush('{tag}l', ['2', '1']);
    expect(await b.sort_ro('{tag}l')).toEqual(['1', '2']);
    expect(await b.sort('{tag}l', { store: '{tag}sorted' })).toBe(2);
    const refused = { code: 'CROSSSLOT', message: expect.stringContaining('A pattern in request') };
    await expect(a.sort_ro('{tag}l', { by: 'w:*{tag}' })).rejects.toMatchObject(refused);
    await expect(a.sort('{tag}l', { get: 'x:*' })).rejects.toMatchObject(refused);
    await expect(a.sort('{tag}l', { store: 'foo' })).rejects.toMatchObject({ code: 'CROSSSLOT' });
    await a.zadd('{tag}z', { m: 1 });
    expect(await b.zunionstore('{tag}u', ['{tag}z', '{tag}none'])).toBe(1);
    await expect(b.zunionstore('foo', '{tag}z')).rejects.toMatchObject({ code: 'CROSSSLOT' });
  });

  test('look like one keyspace to commands that cover all keys', async () => {
    const [a, b] = cluster.stores as [Store, Store];
    await a.flushall();
    const names = Array.from({ length: 300 }, (_, i) => `key${i}`);
    await Promise.all(names.map((name) => a.set(name, '1')));
    expect(await b.dbsize()).toBe(300);
    expect((await b.keys('*')).sort()).toEqual([...names].sort());
    const scanned = await Array.fromAsync(b.scanIterator());
    expect(new Set(scanned)).toEqual(new Set(names));
    await b.flushall();
    expect(await a.dbsize()).toBe(0);
  });
});
