/** Linearizable reads from a follower's memory, through every interface of a store. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { RawClient, request } from '../../resp-server/raw-client.ts';
import { TestCluster } from '../../support/cluster.ts';
import { ProcessCluster } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 120_000 });
/** On a busy machine, a follower can be late, and is then without a lease for up to 32 s (rule F7). */
const PATIENT = { timeout: 90_000, interval: 20 };

async function shardOf(store: Store) {
  const shard = (await store.metrics()).cluster?.shards[0];
  if (shard === undefined) throw new Error(`${store.name} has no metrics of its shard`);
  return shard;
}

/** Returns how the reads of `work` were served. */
async function readsOf(store: Store, work: () => Promise<unknown>) {
  const before = (await shardOf(store)).reads;
  await work();
  const after = (await shardOf(store)).reads;
  return { readLease: after.readLease - before.readLease, barrier: after.barrier - before.barrier };
}

/** Repeats `work` until the read lease serves all of its `count` reads. */
const servedByLease = (store: Store, count: number, work: () => Promise<unknown>) =>
  expect.poll(() => readsOf(store, work), PATIENT).toEqual({ readLease: count, barrier: 0 });

describe('in a cluster of three', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.open({ resp: { port: 0 } });
    return () => cluster[Symbol.asyncDispose]();
  }, 60_000);
  const follower = async () => (await cluster.followers())[0] as Store;

  test('a follower that reads serves methods, transactions, scripts and ioredis from its memory', async () => {
    const store = await follower();
    await store.mset({ a: 1, b: 2 });
    const redis = createRedis(store);
    await servedByLease(store, 6, async () => {
      expect(await store.get('a')).toBe('1');
      expect(await store.mget(['a', 'b'])).toEqual(['1', '2']);
      expect(await store.multi().get('a').strlen('b').exec()).toEqual(['1', 1]);
      expect(await store.call('EVAL_RO', "return redis.call('GET', 'b')", 0)).toBe('2');
      expect(await store.keys('b')).toEqual(['b']);
      expect(await redis.get('b')).toBe('2');
    });
    await redis.quit();
  });

  test('store.leased still works only on the leader', async () => {
    const store = await follower();
    await servedByLease(store, 1, () => store.get('a'));
    expect(() => store.leased.get('a')).toThrow(expect.objectContaining({ code: 'NOT_LEASED' }));
  });

  test('each read sees the write that another peer has just acknowledged', async () => {
    const followers = await cluster.followers();
    const writes = [
      (store: Store, n: number) => store.set('n', n),
      (store: Store, n: number) => store.multi().del('n').incrby('n', n).exec(),
      (store: Store, n: number) => store.call('EVAL', "redis.call('SET', 'n', ARGV[1])", 0, n),
    ];
    let [n, underLease] = [0, 0];
    while (n < 300 || underLease < 100) {
      await writes[++n % 3]?.(cluster.stores[Math.floor(n / 3) % 3] as Store, n);
      for (const store of followers) void store.get('other');
      expect(await Promise.all(followers.map((store) => store.get('n')))).toEqual([`${n}`, `${n}`]);
      if (n % 10 === 0 && (await shardOf(followers[0] as Store)).hasReadLease) underLease += 10;
    }
  });

  test('the RESP server serves a pipeline under the lease, and keeps writes and reads in order', async () => {
    const store = await follower();
    await store.set('p', 'old');
    using client = await RawClient.connect(store.respAddress);
    const exchange = async (requests: string) => {
      client.send(requests);
      return client.ask(['ECHO', 'end'], 'end\r\n');
    };
    const get = request('GET', 'p');
    await servedByLease(store, 16, () => exchange(get.repeat(16)));
    expect(await exchange(get + request('SET', 'p', 'new') + get)).toBe(
      '$3\r\nold\r\n+OK\r\n$3\r\nnew\r\n$3\r\nend\r\n',
    );
  });

  test('a follower returns its lease after a few seconds without reads', async () => {
    const store = await follower();
    await servedByLease(store, 1, () => store.get('a'));
    using client = await RawClient.connect(store.respAddress);
    // Health checks are no reads, so the lease ends although they continue.
    const hasLeaseAfterPing = async () => {
      await client.ask(['PING'], 'PONG\r\n');
      return (await shardOf(store)).hasReadLease;
    };
    await expect.poll(hasLeaseAfterPing, PATIENT).toBe(false);
  });

  test('a client that always has a read in flight switches back from barriers to the lease', async () => {
    const store = await follower();
    const redis = createRedis(store);
    const busyReads = async () => {
      const replies: Promise<unknown>[] = [];
      for (let turn = 0; turn < 500; turn++) {
        replies.push(redis.get('a'));
        await setImmediate();
      }
      await Promise.all(replies);
    };
    await expect.poll(async () => (await readsOf(store, busyReads)).readLease, PATIENT).toBeGreaterThan(400);
    await redis.quit();
  });

  test('a replica holds a lease only if its options ask for one', async () => {
    const { peers } = cluster.options('a');
    await using plain = await open({ replica: true, peers: peers ?? {} });
    await using leaseholder = await open({ replica: true, peers: peers ?? {}, readLeases: true });
    await servedByLease(leaseholder, 1, () => Promise.all([plain.get('a'), leaseholder.get('a')]));
    await sleep(200);
    expect(await readsOf(plain, () => plain.get('a'))).toEqual({ readLease: 0, barrier: 1 });
  });
});

describe('without read leases', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.open({
      readLeases: false,
      resp: { port: 0 },
      durable: true,
      fsync: 'everysec',
      closeTimeoutMs: 500,
    });
    return () => cluster[Symbol.asyncDispose]();
  }, 60_000);

  test('pipelined reads wait for a barrier, and stay in order with writes', async () => {
    const [leader, store] = [await cluster.leader(), (await cluster.followers())[0] as Store];
    using client = await RawClient.connect(store.respAddress);
    // Together, the replies are longer than one native call returns.
    const value = 'x'.repeat(10_000);
    for (let round = 0; round < 20; round++) {
      await leader.set('k', value + round);
      client.send(request('GET', 'k').repeat(20) + request('DEL', 'k') + request('GET', 'k'));
      const found = `$${`${value}${round}`.length}\r\n${value}${round}\r\n`;
      expect(await client.ask(['PING'], 'PONG\r\n')).toBe(`${found.repeat(20)}:1\r\n$-1\r\n+PONG\r\n`);
    }
    expect(await shardOf(store)).toMatchObject({ hasReadLease: false, reads: { readLease: 0 } });
  });

  test('a read run by the dispatcher does not overtake pipelined reads', async () => {
    const store = (await cluster.followers())[0] as Store;
    using client = await RawClient.connect(store.respAddress);
    // Each read of the script takes long enough for the worker to apply further increments.
    const slowRead = request(
      'EVAL_RO',
      "local n = redis.call('GET', 'i') for _ = 1, 2e5 do end return n",
      '0',
    );
    const leader = await cluster.leader();
    await leader.set('i', 0);
    let isWriting = true;
    const writer = (async () => {
      while (isWriting) await Promise.all([leader.incr('i'), sleep(0).then(() => leader.incr('i'))]);
    })();
    for (let round = 0; round < 100; round++) {
      client.send(request('GET', 'i') + slowRead);
      const [, first, , second] = (await client.ask(['PING'], 'PONG\r\n')).split('\r\n').map(Number);
      expect(second).toBeGreaterThanOrEqual(first ?? Number.NaN);
    }
    isWriting = false;
    await writer;
  });

  test('PING and ECHO need no majority', async () => {
    await Promise.all([cluster.stop('b'), cluster.stop('c')]);
    await expect.poll(async () => (await shardOf(cluster.store('a'))).hasLeaderLease, PATIENT).toBe(false);
    using client = await RawClient.connect(cluster.store('a').respAddress);
    client.send(request('PING'));
    expect(await client.ask(['ECHO', 'end'], 'end\r\n')).toBe('+PONG\r\n$3\r\nend\r\n');
  });
});

test('a leaseholder redirects a cluster client unless the client has sent READONLY', async () => {
  await using cluster = await TestCluster.open({ resp: { port: 0, cluster: true } });
  const store = (await cluster.followers())[0] as Store;
  using client = await RawClient.connect(store.respAddress);
  await servedByLease(store, 1, () => store.get('k'));
  await expect.poll(() => client.ask(['GET', 'k']), PATIENT).toMatch(/^-MOVED/);
  await client.ask(['READONLY']);
  await servedByLease(store, 1, async () => expect(await client.ask(['GET', 'k'])).toBe('$-1\r\n'));
});

test('a script without declared keys is linearizable in a store with several shards', async () => {
  await using cluster = await TestCluster.open({ shards: 2, readLeases: false });
  const store = (await cluster.followers(0))[0] as Store;
  const read = () => store.call('EVAL_RO', "return redis.call('GET', 'b')", 0);
  expect(await readsOf(store, read)).toEqual({ readLease: 0, barrier: 1 });
});

test('writes continue while a leaseholder is paused, and its first read afterwards is not stale', async () => {
  await using cluster = await ProcessCluster.open({});
  const leader = cluster.peer(await cluster.leader('a'));
  const leaseholder =
    cluster.names.map((name) => cluster.peer(name)).find((peer) => peer !== leader) ?? leader;
  const hasLease = async () => {
    await leaseholder.ask('call', 'GET', 'k');
    return (await leaseholder.ask<{ shards: { hasReadLease: boolean }[] }>('status')).shards[0]?.hasReadLease;
  };
  await expect.poll(hasLease, PATIENT).toBe(true);
  leaseholder.signal('SIGSTOP');
  await leader.ask('call', 'SET', 'k', 'new');
  const read = leaseholder.ask('call', 'GET', 'k');
  leaseholder.signal('SIGCONT');
  expect(await read).toBe('new');
});
