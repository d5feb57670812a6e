/** `CLUSTER`, and the port as a node of a Redis Cluster. */
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { restoreRdb, saveRdb } from 'holdfast/rdb';
import { Cluster, type ClusterOptions, Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { firstSlotOf, shardOfSlot } from '../../../dist/requests/route.js';
import { type TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { nodesOf, outputOf, PATIENT, shapeOf } from '../../support/discovery.ts';
import { freePort } from '../../support/ports.ts';
import { ProcessCluster } from '../../support/processes.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient, repliesOf, request } from '../raw-client.ts';
import { addressOf, connect, ending, lead, openPeers, portOf } from '../topology.ts';

vi.setConfig({ testTimeout: 120_000 });

const KEYS = Array.from({ length: 300 }, (_, n) => `key:${n}`).sort();
const LIBRARY =
  "#!lua name=lib\nredis.register_function('get', function(keys) return redis.call('GET', keys[1]) end)";

const clientOf = (seed: { port: number }, options: Omit<ClusterOptions, 'redisOptions'> = {}) =>
  ending(new Cluster([{ host: '127.0.0.1', port: seed.port }], options));
const fill = (store: Pick<Store, 'set'>) => Promise.all(KEYS.map((key) => store.set(key, key)));
const onMasters = <T>(client: Cluster, run: (node: Redis) => Promise<T>) =>
  Promise.all(client.nodes('master').map(run));

/** Checks that the masters together return each key once. */
async function expectEachKeyOnce(client: Cluster): Promise<void> {
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS);
  const sizes = await onMasters(client, (node) => node.dbsize());
  expect(sizes.reduce((sum, size) => sum + size)).toBe(KEYS.length);
  expect((await onMasters(client, (node) => node.keys('*'))).flat().sort()).toEqual(KEYS);
  const pages = await onMasters(client, (node) => node.scanStream({ count: 20 }).toArray());
  expect(pages.flat(2).sort()).toEqual(KEYS);
}

/** Checks `open({ redis })`, saves and restores through the port of `store`, which has {@link KEYS}. */
async function expectOwnToolsWork(store: Store): Promise<void> {
  using dir = temporaryDirectory();
  const [url, path] = [`redis://127.0.0.1:${portOf(store)}`, join(dir.path, 'dump.rdb')];
  await using remote = await open({ redis: url });
  await saveRdb(url, path);
  await remote.flushall();
  expect(await store.dbsize()).toBe(0);
  await restoreRdb(path, url);
  expect([await store.dbsize(), await remote.dbsize()]).toEqual([KEYS.length, KEYS.length]);
  expect((await remote.keys('*')).sort()).toEqual(KEYS);
  expect(await remote.get('key:7')).toBe('key:7');
}

test('the ranges of slots are those of the router', () => {
  for (let shards = 1; shards <= 64; shards++) {
    for (let shard = 1; shard <= shards; shard++) {
      const first = firstSlotOf(shard, shards);
      expect([shardOfSlot(first - 1, shards), shardOfSlot(first, shards)]).toEqual([shard - 1, shard]);
    }
  }
});

// With 3 shards, the keys b, c and a belong to the shards 0, 1 and 2.
describe('with the option cluster', () => {
  let cluster: TestCluster;
  let a: Store;
  let b: Store;
  let c: Store;
  async function start(): Promise<void> {
    cluster = await openPeers({ shards: 3, resp: { cluster: true } });
    [a, b, c] = [cluster.store('a'), cluster.store('b'), cluster.store('c')];
  }
  /** Tests with unevenly placed leaders need new peers, because rule G5 moves leaders to peers that are 10 s old. */
  async function startAnew(): Promise<void> {
    await cluster[Symbol.asyncDispose]();
    await start();
    await move('abc');
  }
  beforeAll(start);
  afterAll(() => cluster[Symbol.asyncDispose]());
  beforeEach(async () => {
    await a.flushall();
    await move('abc');
  });

  test('single requests, pipelines, transactions and scripts are redirected', async () => {
    const moved = `-MOVED 7365 127.0.0.1:${portOf(b)}`;
    using raw = await RawClient.connect(addressOf(a));
    const lines = ['SET b 1', 'SET c 1', 'GET c', 'INCR b', 'INCR c', 'GET b', 'QUIT'];
    raw.send(lines.map((line) => request(...line.split(' '))).join(''));
    expect((await raw.rest()).split('\r\n')).toEqual([
      '+OK',
      moved,
      moved,
      ':2',
      moved,
      '$1',
      '2',
      '+OK',
      '',
    ]);
    const others = 'WATCH c; BLPOP c 0; EVAL return 1 c; XREAD STREAMS c 0; SPUBLISH c m; MEMORY USAGE c';
    expect((await repliesOf(portOf(a), others)).slice(0, -2)).toEqual(Array(6).fill(moved));
    expect(await repliesOf(portOf(a), 'MULTI; INCR b; INCR c; EXEC; MGET b c')).toEqual([
      ...[
        '+OK',
        '+QUEUED',
        moved,
        expect.stringMatching(/^-EXECABORT/),
        expect.stringMatching(/^-CROSSSLOT/),
      ],
      ...['+OK', ''],
    ]);
    expect(await repliesOf(portOf(a), 'READONLY; EXISTS c; DEL c; READWRITE; ASKING; EXISTS c')).toEqual([
      ...['+OK', ':0', moved, '+OK', '+OK', moved, '+OK', ''],
    ]);
    // A client whose slots still list this peer as a replica repeats its read here, and must not get `MOVED` for ever.
    expect(await repliesOf(portOf(a), 'READONLY; READWRITE; EXISTS c; EXISTS c; DEL c')).toEqual([
      ...['+OK', '+OK', moved, ':0', moved, '+OK', ''],
    ]);
    expect([await a.get('b'), await a.get('c')]).toEqual(['2', null]);
  });

  test('light clients and in-process clients use all shards on one peer', async () => {
    await fill(a);
    await using light = await open({ connect: `127.0.0.1:${portOf(a)}` });
    expect([await light.incr('c'), await light.dbsize()]).toEqual([1, 301]);
    for (const redis of [createRedis(a), createRedis(light)].map(ending)) {
      expect([await redis.set('c', 1), await redis.dbsize()]).toEqual(['OK', 301]);
      expect(await infoOf(redis)).toMatchObject({ cluster_enabled: '0' });
    }
    expect(await infoOf(connect(b))).toMatchObject({
      cluster_enabled: '1',
      redis_mode: 'cluster',
      role: 'master',
    });
  });

  test('the commands for all masters use each shard once', async () => {
    await fill(a);
    const client = clientOf(addressOf(a));
    await expectEachKeyOnce(client);
    expect(await onMasters(client, (node) => node.function('LOAD', LIBRARY))).toEqual(['lib', 'lib', 'lib']);
    const [sha = ''] = await onMasters(client, (node) => node.script('LOAD', 'return KEYS[1]'));
    expect(await Promise.all(KEYS.map((key) => client.fcall('get', 1, key)))).toEqual(KEYS);
    expect(await Promise.all(KEYS.map((key) => client.evalsha(String(sha), 1, key)))).toEqual(KEYS);
    expect(await onMasters(client, (node) => node.function('DELETE', 'lib'))).toEqual(['OK', 'OK', 'OK']);
    const node = connect(b);
    const own = await node.keys('*');
    expect(own).toContain(await node.randomkey());
    await node.flushall();
    expect((await a.keys('*')).sort()).toEqual(KEYS.filter((key) => !own.includes(key)));
  });

  /** Moves the leaders, and waits until each port redirects to them. */
  async function move(leaders: string): Promise<void> {
    await lead(cluster, leaders);
    for (const store of cluster.stores) {
      const expected = [...leaders].map((name) =>
        name === store.name ? ':0' : expect.stringContaining(`:${portOf(cluster.store(name))}`),
      );
      await expect
        .poll(() => repliesOf(portOf(store), 'EXISTS b; EXISTS c; EXISTS a'), PATIENT)
        .toEqual([...expected, '+OK', '']);
    }
  }

  test('a client with an old list of masters misses no key', async () => {
    await startAnew();
    await fill(a);
    await move('abb');
    const first = connect(a);
    await first.ping();
    await move('abc');
    // ioredis connects to most masters only at their first command.
    const masters = [first, connect(b)];
    const found = async (read: (node: Redis) => Promise<string[]>) =>
      new Set((await Promise.all(masters.map(read))).flat(2)).size;
    expect.soft(await found((node) => node.scanStream({ count: 50 }).toArray())).toBe(KEYS.length);
    expect.soft(await found((node) => node.keys('*'))).toBe(KEYS.length);
    expect.soft(String(await ask(first, 'DBSIZE'))).toMatch(/^TRYAGAIN/);
    expect(await first.dbsize()).toBe(await connect(a).dbsize());
    await Promise.all(masters.map((node) => node.function('LOAD', 'REPLACE', LIBRARY)));
    expect.soft(await ask(connect(c), 'FCALL get 1 a')).toBe(null);
    await Promise.all(masters.map((node) => node.function('FLUSH')));
    expect(await ask(connect(c), 'FCALL get 1 a')).toMatch(/not found/);
    await Promise.all(masters.map((node) => node.flushall()));
    expect(await a.dbsize()).toBe(0);
  });

  test('a former master returns all keys, also on a new connection', async () => {
    await startAnew();
    await fill(a);
    await move('bbb');
    const node = connect(a);
    const [keys, pages] = [await node.keys('*'), await node.scanStream({ count: 50 }).toArray()];
    expect([keys.length, pages.flat().length, await node.dbsize()]).toEqual(Array(3).fill(KEYS.length));
  });

  test('a cursor keeps its shards on a new connection, after one of them has moved', async () => {
    await startAnew();
    await fill(a);
    await move('abb');
    const own = await connect(b).keys('*');
    let [cursor, keys] = await connect(b).scan(0);
    await move('abc');
    for (const node = connect(b); cursor !== '0';) {
      const [next, page] = await node.scan(cursor, 'COUNT', 50);
      cursor = next;
      keys.push(...page);
    }
    expect(own.filter((key) => !keys.includes(key)).length).toBe(0);
  });

  test('a subscription and a blocked client continue when their shard moves', async () => {
    const client = clientOf(addressOf(a), { shardedSubscribers: true });
    const messages: string[] = [];
    client.on('smessage', (_, message) => messages.push(message));
    await client.ssubscribe('c');
    const popped = connect(b).blpop('c', 0);
    await expect.poll(() => infoOf(connect(b)), PATIENT).toMatchObject({ blocked_clients: '1' });
    await lead(cluster, 'acb');
    await c.call('SPUBLISH', 'c', 'hello');
    await expect.poll(() => messages, PATIENT).toEqual(['hello']);
    await client.rpush('c', 'job');
    expect(await popped).toEqual(['c', 'job']);
  });

  test('COUNTKEYSINSLOT and GETKEYSINSLOT find the keys of a slot in a large shard', async () => {
    await Promise.all(Array.from({ length: 6_000 }, (_, n) => a.set(n % 2 ? `{c}${n}` : `other${n}`, 1)));
    const node = connect(b);
    expect(await ask(node, 'CLUSTER KEYSLOT x{c}')).toBe(7365);
    expect(await ask(node, 'CLUSTER COUNTKEYSINSLOT 7365')).toBe(3_000);
    expect(await ask(node, 'CLUSTER GETKEYSINSLOT 7365 3')).toEqual(
      Array(3).fill(expect.stringMatching(/^\{c\}/)),
    );
  });

  test('open({ redis }), saves and restores work', async () => {
    await fill(a);
    await expectOwnToolsWork(b);
  });

  test.runIf(redisVersion())('redis-cli and redis-benchmark work', async () => {
    expect(await outputOf('redis-cli', '-c', '-p', portOf(a), 'INCR', 'c')).toBe('1\n');
    const check = await outputOf('redis-cli', '--cluster', 'check', `127.0.0.1:${portOf(a)}`);
    expect(check).toMatch(/1 keys in 3 masters.*All nodes agree.*All 16384 slots covered/s);
    await outputOf('redis-benchmark', '--cluster', '-p', portOf(a), '-t', 'incr', '-n', 300, '-c', 3, '-q');
    expect(await Promise.all([a, b, c].map((store) => connect(store).keys('counter:*')))).not.toContainEqual(
      [],
    );
  });
});

test('a peer that leads no shard is a replica, and a Unix domain socket serves all keys', async () => {
  using dir = temporaryDirectory();
  await using cluster = await openPeers({ shards: 2, resp: { cluster: true } });
  await cluster.stop('c');
  const path = join(dir.path, 'c.sock');
  const [a, c] = [cluster.store('a'), await cluster.start('c', { resp: { port: 0, path, cluster: true } })];
  await lead(cluster, 'ab');
  await fill(a);
  const [master, replica] = [connect(a), connect(c)];
  const [masterId, id] = [await ask(master, 'CLUSTER MYID'), await ask(replica, 'CLUSTER MYID')];
  await expect
    .poll(() => ask(master, `CLUSTER REPLICAS ${masterId}`), PATIENT)
    .toEqual([expect.stringMatching(`^${id} 127.0.0.1:${portOf(c)}@\\d+ slave ${masterId} `)]);
  expect(await infoOf(replica)).toMatchObject({ role: 'slave', master_port: String(portOf(a)) });
  expect((await replica.keys('*')).sort()).toEqual(KEYS);
  expect(await ask(replica, 'DBSIZE')).toMatch(/^TRYAGAIN this peer is not a master/);
  expect(await ask(replica, 'FLUSHALL')).toMatch(/^READONLY/);
  await replica.readonly();
  expect(await replica.dbsize()).toBe(await master.dbsize());
  await expectEachKeyOnce(clientOf(addressOf(c), { scaleReads: 'slave' }));
  const local = ending(new Redis({ path }));
  expect([await local.dbsize(), await local.incr('c')]).toEqual([KEYS.length, 1]);
});

test('without the option, one master has all slots and each peer forwards', async () => {
  await using cluster = await openPeers({ shards: 3 });
  await lead(cluster, 'bac');
  const [b, c] = [cluster.store('b'), cluster.store('c')];
  await fill(c);
  const client = clientOf(addressOf(c));
  await expectEachKeyOnce(client);
  expect(client.nodes('master').map(({ options }) => options.port)).toEqual([portOf(b)]);
  const redis = connect(c);
  expect(await Promise.all(KEYS.map((key) => redis.get(key)))).toEqual(KEYS);
  expect(await infoOf(redis)).toMatchObject({ cluster_enabled: '0', redis_mode: 'standalone' });
  expect(await ask(redis, 'CLUSTER FAILOVER')).toMatch(/^ERR .* not supported: .*close a peer/);
  expect(await ask(redis, 'CLUSTER MEET 127.0.0.1 1')).toMatch(
    /^ERR CLUSTER MEET is not supported: .*holdfast members/,
  );
  await expectOwnToolsWork(c);
});

test('ioredis follows the shards after SIGKILL, and the last peer reports CLUSTERDOWN', async () => {
  await using cluster = await ProcessCluster.open({
    shards: 4,
    durable: false,
    resp: { port: 0, cluster: true },
  });
  const [first, second = first, last = first] = await nodesOf(cluster);
  const client = clientOf(first);
  await Promise.all(KEYS.slice(0, 150).map((key) => client.set(key, key)));
  await cluster.peer(first.name).kill();
  await Promise.all(KEYS.slice(150).map((key) => client.set(key, key)));
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS);
  const redis = ending(new Redis(last.port));
  expect(await ask(redis, 'CLUSTER NODES')).toMatch(
    new RegExp(`:${first.port}@\\d+ slave,fail .* disconnected\n`),
  );
  expect(await ask(redis, 'CLUSTER INFO')).toContain('cluster_state:ok');

  await cluster.peer(second.name).kill();
  await expect.poll(() => ask(redis, 'CLUSTER INFO'), PATIENT).toContain('cluster_slots_ok:0');
  for (const line of ['CLUSTER SLOTS', 'SET c 1', 'GET b', 'DBSIZE'])
    expect(await ask(redis, line), line).toMatch(/^CLUSTERDOWN this peer reaches 1 of the 2 members/);
});

test.runIf(redisVersion()?.startsWith('7.0.'))('the replies have the shapes of Redis Cluster', async () => {
  using dir = temporaryDirectory();
  const bus = ['--cluster-port', String(await freePort())];
  await using server = await startRedis(['--dir', dir.path, '--cluster-enabled', 'yes', ...bus]);
  await using store = await open({ resp: { port: 0, cluster: true } });
  const [theirs, ours] = [ending(new Redis(server.port)), connect(store)];
  await ask(theirs, 'CLUSTER ADDSLOTSRANGE 0 16383');
  const slots = ['0', 'x', '16384'].flatMap((slot) => [`COUNTKEYSINSLOT ${slot}`, `GETKEYSINSLOT ${slot} 1`]);
  for (const line of ['SLOTS', 'SHARDS', 'MYID', 'KEYSLOT', 'REPLICAS x', 'GETKEYSINSLOT 0 -1', ...slots])
    expect(await shapeOf(portOf(store), `CLUSTER ${line}`), line).toEqual(
      await shapeOf(server.port, `CLUSTER ${line}`),
    );
  const layoutOf = async (redis: Redis) => [
    String(await ask(redis, 'CLUSTER INFO')).replaceAll(/:\w+/g, ''),
    String(await ask(redis, 'CLUSTER NODES')).replace(/^[0-9a-f]{40} [\d.]*:\d+@\d+/, ''),
  ];
  expect(await layoutOf(ours)).toEqual(await layoutOf(theirs));
});
