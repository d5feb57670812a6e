/** A blocking pop whose first attempt finds nothing writes nothing (rule D5). */
import { type OpenOptions, open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ShardClient } from '../../../dist/cluster/app/client.js';
import { MethodExecutor } from '../../../dist/requests/method-executor.js';
import { emptyDirectory } from '../../disk/directories.ts';
import { ask, infoOf } from '../../resp-server/ask.ts';
import { RawClient } from '../../resp-server/raw-client.ts';
import { TestCluster } from '../../support/cluster.ts';
import { Workers } from '../sharing/workers.ts';

vi.setConfig({ testTimeout: 60_000 });
const SOON = { timeout: 10_000, interval: 5 };

const argvOf = (line: string) => line.split(' ') as [string, ...string[]];
const POPS = [
  'BLPOP a b 0.001',
  'BRPOP a 0.001',
  'BLMPOP 0.001 2 a b LEFT COUNT 2',
  'BZPOPMIN a 0.001',
  'BZPOPMAX a b 0.001',
  'BZMPOP 0.001 1 a MIN',
  'BLMOVE a target LEFT RIGHT 0.001',
  'BRPOPLPUSH a target 0.001',
].map(argvOf);

async function opened(options: OpenOptions = { dir: emptyDirectory(), resp: { port: 0 } }): Promise<Store> {
  const store = await open(options);
  onTestFinished(() => store.close());
  return store;
}

/** Returns how many entries the logs have gained during `work`. */
async function entriesOf(store: Store, work: () => Promise<unknown>): Promise<number> {
  const total = async () => (await store.status()).shards.reduce((sum, { applied }) => sum + applied, 0);
  const before = await total();
  await work();
  return (await total()) - before;
}

/** Repeats `work` until it logs nothing: a follower first needs its lease, and a busy machine can let a lease lapse. */
const expectNoEntries = (store: Store, work: () => Promise<unknown>) =>
  vi.waitFor(async () => expect(await entriesOf(store, work)).toBe(0), SOON);

const popAll = (store: Store) => async () => {
  for (const argv of POPS) expect(await store.call(...argv)).toBeNull();
};

const readAndPop = (store: Store) => () => store.get('a').then(popAll(store));

test('no empty pop is logged, from methods, in-process clients or the RESP server', async () => {
  const store = await opened();
  const redis = createRedis(store);
  using client = await RawClient.connect(store.respAddress);
  await store.rpush('target', 'moved earlier');
  await expectNoEntries(store, popAll(store));
  await expectNoEntries(store, async () => {
    for (const argv of POPS) expect(await redis.call(...argv)).toBeNull();
    for (const argv of POPS) expect(await client.ask(argv)).toBe('*-1\r\n');
  });
});

test('a standby logs no empty pop under its read lease', async () => {
  await using workers = new Workers();
  await workers.start();
  await using standby = await open({ dir: workers.dir });
  await expectNoEntries(standby, readAndPop(standby));
});

test('a follower requests a read lease for reads, but not for empty pops', async () => {
  await using cluster = await TestCluster.open();
  const [follower] = (await cluster.followers()) as [Store];
  for (let round = 0; round < 20; round++) {
    await popAll(follower)();
    expect((await follower.status()).shards[0]?.hasReadLease).toBe(false);
  }
  await expectNoEntries(follower, readAndPop(follower));
});

test('an empty XREADGROUP is logged', async () => {
  const store = await opened();
  const read = () => store.call(...argvOf('XREADGROUP GROUP g c BLOCK 1 STREAMS s >'));
  await expect(read()).rejects.toThrow(/NOGROUP/);
  await store.call(...argvOf('XGROUP CREATE s g $ MKSTREAM'));
  expect(await entriesOf(store, read)).toBeGreaterThan(0);
});

test('an empty pop counts no miss, and publishes no keymiss', async () => {
  const store = await opened({ dir: emptyDirectory(), notifyKeyspaceEvents: 'Em' });
  const [redis, subscriber] = [createRedis(store), createRedis(store)];
  const missed: string[] = [];
  await subscriber.on('message', (_, key) => missed.push(key)).subscribe('__keyevent@0__:keymiss');
  await expectNoEntries(store, popAll(store));
  await store.get('read');
  await expect.poll(() => missed, SOON).toEqual(['read']);
  await expect.poll(() => infoOf(redis), SOON).toMatchObject({ keyspace_hits: '0', keyspace_misses: '1' });
});

test('a pop inspects all its keys in its own database, where expired ones are missing', async () => {
  const store = await opened();
  const redis = createRedis(store);
  await redis.pipeline().rpush('a', 'in 0').select(1).rpush('b', 'in 1').exec();
  await expectNoEntries(store, async () => expect(await redis.blpop('a', 0.001)).toBeNull());
  expect(await redis.blpop('a', 'b', 0.001)).toEqual(['b', 'in 1']);
  await redis.multi().rpush('b', 'expires').pexpire('b', 1).exec();
  await expect.poll(() => redis.exists('b'), SOON).toBe(0);
  expect(await redis.blpop('b', 0.001)).toBeNull();
});

test('a pop that has to fail does not wait', async () => {
  const store = await opened({ dir: emptyDirectory(), shards: 2 });
  const redis = createRedis(store);
  await store.set('{a}text', 'x'.repeat(100_000));
  expect(await ask(redis, 'BLPOP {a}missing {a}text 1')).toMatch(/^WRONGTYPE/);
  expect(await ask(redis, 'BRPOPLPUSH a b 1')).toMatch(/^CROSSSLOT/);
  await expect(store.call('BRPOPLPUSH', 'a', 'a', 1, 'surplus')).rejects.toThrow(/wrong number/);
  {
    using _ = vi.spyOn(ShardClient.prototype, 'isOutOfSpace', 'get').mockReturnValue(true);
    await expect(store.call('BLPOP', 'a', 1)).rejects.toMatchObject({ code: 'DISK_FULL' });
  }
  await redis.config('SET', 'maxmemory', 1_000);
  await expect.poll(() => ask(redis, 'SET a 1'), SOON).toMatch(/^OOM/);
  await store.del('a');
  expect(await ask(redis, 'BRPOPLPUSH a a 1')).toMatch(/^OOM/);
});

test('a pop fails on a store that follows a Redis master', async () => {
  const store = await opened();
  await store.call('HOLDFAST.FOLLOW', '', '{}');
  await expect(store.call('BLPOP', 'a', 1)).rejects.toMatchObject({ code: 'READONLY' });
});

test('a locked key does not count as missing', async () => {
  const store = await opened({ dir: emptyDirectory(), resp: { port: 0 }, timeoutMs: 60_000 });
  const redis = createRedis(store);
  using client = await RawClient.connect(store.respAddress);
  await store.rpush('a', 'element');
  client.command('EVAL', 'redis.call("LLEN", KEYS[1]) for _ = 1, 1e8 do end', '1', 'a');
  await expect.poll(() => ask(redis, 'SCRIPT KILL'), SOON).toMatch(/^UNKILLABLE/);
  expect(await store.call('BLPOP', 'a', 0.05)).toEqual(['a', 'element']);
});

test('a pop does not overtake a pending write of its store or connection', async () => {
  const store = await opened();
  const light = await opened({ connect: `127.0.0.1:${store.respAddress?.port}` });
  for (const caller of [store, light]) {
    for (const write of ['RPUSH a element', 'BLMOVE source a LEFT LEFT 1']) {
      await store.rpush('source', 'element');
      const replies = [write, 'BLPOP a 1', 'RPOP a'].map((line) => caller.call(...argvOf(line)));
      expect((await Promise.all(replies)).slice(1)).toEqual([['a', 'element'], null]);
    }
  }
  using client = await RawClient.connect(store.respAddress);
  client.send('LPUSH a x\r\nBLPOP a 0.001\r\n');
  expect(await client.ask(['PING'], 'PONG\r\n')).toBe(':1\r\n*2\r\n$1\r\na\r\n$1\r\nx\r\n+PONG\r\n');
});

test('blocked clients get pushed elements in order, before an RPOP that follows the push', async () => {
  const store = await opened();
  const [first, second, pusher] = [createRedis(store), createRedis(store), createRedis(store)];
  const blocked = (count: number) =>
    expect.poll(() => infoOf(pusher), SOON).toMatchObject({ blocked_clients: String(count) });
  const pops = [first.blpop('a', 5)];
  await blocked(1);
  pops.push(second.blpop('a', 5));
  await blocked(2);
  const replies = await pusher.pipeline().rpush('a', 1, 2).rpop('a').exec();
  expect(replies?.[1]).toEqual([null, null]);
  expect((await Promise.all(pops)).map((reply) => reply?.[1])).toEqual(['1', '2']);
});

test('a push that is applied right after the read wakes the client', async () => {
  const { findsNothing } = MethodExecutor.prototype;
  using read = vi.spyOn(MethodExecutor.prototype, 'findsNothing');
  const store = await opened();
  using client = await RawClient.connect(store.respAddress);
  read.mockImplementation(function (this: MethodExecutor, ...args) {
    const isEmpty = findsNothing.apply(this, args);
    client.command('RPUSH', 'a', 'element');
    while (store.local.llen('a') === 0);
    return isEmpty;
  });
  expect(await store.call('BLPOP', 'a', 10)).toEqual(['a', 'element']);
});

test.each([{}, { readLeases: false }, { copies: 1, shards: 3, durable: true }])(
  'every peer pops what another one has just pushed: %o',
  async (options) => {
    await using cluster = await TestCluster.open(options);
    for (const popper of cluster.stores) {
      for (let round = 0; round < 30; round++) {
        const key = `list ${round}`;
        // The read keeps the read lease.
        await popper.get(key);
        expect(await popper.call('BLPOP', key, 0.001)).toBeNull();
        await cluster.stores[round % 3]?.rpush(key, 'element');
        const replies = [popper.call('BLPOP', key, 1), popper.rpop(key)];
        expect(await Promise.all(replies)).toEqual([[key, 'element'], null]);
      }
    }
  },
);
