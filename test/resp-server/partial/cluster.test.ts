/** The RESP server as a Redis Cluster node, with partial replication. */
import type { Store } from 'holdfast';
import { Cluster, type ClusterOptions, type Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { firstSlotOf } from '../../../dist/requests/route.js';
import type { TestCluster } from '../../support/cluster.ts';
import { PATIENT } from '../../support/discovery.ts';
import { heldShards, openPartialMode, tagOf } from '../../support/partial.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient, request } from '../raw-client.ts';
import { addressOf, allKnow, connect, ending, lead, portOf } from '../topology.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });

const resp = { port: 0, cluster: true };
const KEYS = Array.from({ length: 100 }, (_, n) => `key:${n}`).sort();

type Place = [host: string, port: number, id: string, metadata: string[]];
type Range = [first: number, last: number, ...places: Place[]];

const clientOf = (store: Store, options: Omit<ClusterOptions, 'redisOptions'> = {}) =>
  ending(new Cluster([addressOf(store)], { slotsRefreshTimeout: 20_000, ...options }));

/** Returns the places of each shard in `CLUSTER SLOTS`. The first one is the master. */
async function placesOf(redis: Redis, shards: number): Promise<Place[][]> {
  const ranges = (await redis.call('CLUSTER', 'SLOTS')) as Range[];
  return Array.from({ length: shards }, (_, shard) => {
    const slot = firstSlotOf(shard, shards);
    const [, , ...places] = ranges.find(([first, last]) => first <= slot && slot <= last) ?? [0, 0];
    return places;
  });
}

// Two shards and four members: at least two members lead nothing, and two lack shard 1.
describe('two shards with two copies', () => {
  let cluster: TestCluster;
  /** `master` and `copy` hold shard 1. `first` leads shard 0, and `other` only follows it. */
  let master: Store;
  let copy: Store;
  let first: Store;
  let other: Store;
  const key = tagOf(1, 2);
  const slot = native.slotOf(key);
  beforeAll(async () => {
    cluster = await openPartialMode({ shards: 2, copies: 2, resp, timeoutMs: 60_000 });
    const held = await Promise.all(cluster.stores.map(heldShards));
    const hosting = (count: number) => cluster.stores.filter((_, at) => held[at]?.length === count);
    [master, copy, first, other] = [...hosting(2), ...hosting(1)] as [Store, Store, Store, Store];
    await allKnow(cluster, 4);
    await lead(cluster, first.name + master.name);
    await Promise.all([...KEYS, key].map((each) => other.set(each, each)));
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test('CLUSTER SLOTS lists only the copies of a range, and no master as a replica', async () => {
    for (const redis of cluster.stores.map((store) => connect(store))) {
      const ports = async () => (await placesOf(redis, 2)).map((places) => places.map(([, port]) => port));
      const followers = cluster.stores.filter((store) => store === copy || store === other);
      await expect
        .poll(ports, PATIENT)
        .toEqual([
          [first, ...followers.toSorted((a, b) => a.name.localeCompare(b.name))].map(portOf),
          [master, copy].map(portOf),
        ]);
      const names = [master.name, copy.name].sort().join();
      expect((await placesOf(redis, 2))[1]?.[0]?.[3]).toEqual([
        'holdfast',
        'redirecting',
        'holdfast-copies',
        names,
      ]);
    }
  });

  test("a node is a master's replica only if it hosts all of that master's shards", async () => {
    const redis = connect(other);
    const idOf = (store: Store) => ask(connect(store), 'CLUSTER MYID');
    const [masterId, otherId] = [await idOf(master), await idOf(other)];
    const nodes = String(await ask(redis, 'CLUSTER NODES'));
    expect(nodes).toMatch(new RegExp(`${otherId} \\S+ myself,slave ${await idOf(first)} `));
    expect(nodes).toMatch(new RegExp(`${masterId} \\S+ master .* 8192-16383\n`));
    expect(String(await ask(redis, `CLUSTER REPLICAS ${masterId}`))).not.toContain(otherId);
    const shards = (await ask(redis, 'CLUSTER SHARDS')) as unknown[];
    expect(String(shards.find((shard) => String(shard).includes('8192,16383')))).not.toContain(otherId);
    expect(await ask(redis, 'CLUSTER INFO')).toMatch(/cluster_state:ok.*cluster_size:2/s);
    expect(String(await ask(connect(master), 'ROLE'))).not.toContain(`,${portOf(other)},`);
  });

  test('after READONLY, a copy serves reads and another peer redirects them', async () => {
    const moved = `MOVED ${slot} 127.0.0.1:${portOf(master)}`;
    const firstReplies = (store: Store) => async () => {
      const redis = connect(store);
      return [await ask(redis, `GET ${key}`), await redis.readonly(), await ask(redis, `GET ${key}`)];
    };
    await expect.poll(firstReplies(copy), PATIENT).toEqual([moved, 'OK', key]);
    await expect.poll(firstReplies(other), PATIENT).toEqual([moved, 'OK', moved]);
    const redis = connect(other);
    await redis.readonly();
    await expect.poll(() => ask(redis, `GET ${key}`), PATIENT).toBe(key);
    await expect.poll(() => ask(redis, `GET ${key}`), PATIENT).toBe(moved);
  });

  test('a busy leader stays the master of its shard', async () => {
    const [redis, killer, plain] = [connect(other), connect(master), connect(other)];
    await Promise.all([redis.ping(), killer.ping(), plain.call('HOLDFAST.FORWARD')]);
    let isRunning = true;
    const script = plain.call('EVAL_RO', 'while true do end', 1, key).catch(() => {
      isRunning = false;
    });
    try {
      for (let n = 0; n < 2; n++) {
        const masterOfShard = async () => (await placesOf(redis, 2))[1]?.[0]?.[1];
        expect(await vi.waitFor(masterOfShard, PATIENT)).toBe(portOf(master));
      }
    } finally {
      await vi.waitUntil(() => ask(killer, 'SCRIPT KILL').then(() => !isRunning), PATIENT);
      await script;
    }
  });

  test('the masters together have each key once, and each peer finds the keys of a slot', async () => {
    const client = clientOf(other, { scaleReads: 'slave' });
    expect(await Promise.all(KEYS.map((each) => client.get(each)))).toEqual(KEYS);
    const onMasters = <T>(run: (node: Redis) => Promise<T>) => Promise.all(client.nodes('master').map(run));
    const all = [...KEYS, key];
    const keys = await onMasters((node) => node.keys('*'));
    expect(keys.flat().sort()).toEqual(all);
    expect((await onMasters((node) => node.scanStream({ count: 20 }).toArray())).flat(2).sort()).toEqual(all);
    expect(await onMasters((node) => node.dbsize())).toEqual(keys.map(({ length }) => length));
    const counted = keys.map(({ length }) => expect.stringContaining(`db0:keys=${length},`));
    expect(await onMasters((node) => node.info('keyspace'))).toEqual(counted);
    const redis = connect(other);
    expect(await ask(redis, `CLUSTER COUNTKEYSINSLOT ${slot}`)).toBe(1);
    expect(await ask(redis, `CLUSTER GETKEYSINSLOT ${slot} 9`)).toEqual([key]);
  });
});

test('a redirection waits while the peer reads its status, so no write overtakes a redirected one', async () => {
  await using cluster = await openPartialMode({ names: ['a', 'b', 'c'], shards: 2, resp, timeoutMs: 60_000 });
  await allKnow(cluster, 3);
  await lead(cluster, 'ab');
  using client = await RawClient.connect(cluster.store('c').respAddress);
  const argv = ['SET', tagOf(1, 2), '1'];
  await expect.poll(() => client.ask(argv), PATIENT).toMatch(/^-MOVED/);
  const moved = await client.ask(argv);
  let isDone = false;
  // Each change of the leader of shard 0 makes the peers read their status again.
  const changes = (async () => {
    for (const leaders of ['bb', 'ab', 'bb', 'ab']) await lead(cluster, leaders);
  })().finally(() => {
    isDone = true;
  });
  const replies = new Set<string>();
  while (!isDone) {
    client.send(request(...argv).repeat(20));
    for (const reply of (await client.ask(['ECHO', 'end'], 'end\r\n')).split(/(?<=\n)/)) replies.add(reply);
  }
  await changes;
  expect([...replies]).toEqual([moved, '$3\r\n', 'end\r\n']);
});

test('WAIT needs only the shards that its connection used, and a minority reports no slots', async () => {
  const options = { copies: 1, resp, timeoutMs: 60_000 };
  await using cluster = await openPartialMode({ names: ['a', 'b', 'c'], ...options });
  await allKnow(cluster, 3);
  const a = cluster.store('a');
  const [[, own = 0], [, lost = 0]] = [await heldShards(a), await heldShards(cluster.store('c'))];
  await cluster.stop('c');
  const redis = connect(a);
  await redis.call('HOLDFAST.FORWARD');
  expect(await ask(redis, 'WAIT 0 0')).toBe(0);
  expect(await redis.multi().call('WAIT', 1, 0).exec()).toEqual([[null, 0]]);
  await redis.set(tagOf(0), 1);
  expect(await ask(redis, 'WAIT 1 0')).toBe(1);
  await redis.multi().set(tagOf(own), 1).exec();
  expect(await ask(redis, 'WAITAOF 1 0 0')).toEqual([1, 0]);

  const other = connect(cluster.store('b'));
  const substitute = async () => (await placesOf(other, 4))[lost]?.[0]?.[1];
  await expect.poll(substitute, PATIENT).toBe(portOf(cluster.store('b')));
  expect(await ask(other, 'KEYS *')).toMatch(/^CLUSTERDOWN/);
  await cluster.stop('b');
  await expect.poll(() => ask(redis, 'CLUSTER SLOTS'), PATIENT).toMatch(/^CLUSTERDOWN/);
});

test('while a shard has no majority, new clients connect and use the other shards', async () => {
  await using cluster = await openPartialMode({ names: ['a', 'b', 'c'], copies: 1, resp });
  await allKnow(cluster, 3);
  const [a, lost = 0] = [cluster.store('a'), (await heldShards(cluster.store('c')))[1]];
  await cluster.stop('c');
  const redis = connect(a);
  const refusal = `CLUSTERDOWN shard ${lost} needs 1 of its members c, and this peer reaches 0`;
  await expect.poll(() => ask(redis, `GET ${tagOf(lost)}`), PATIENT).toBe(refusal);
  expect(await ask(redis, 'DBSIZE')).toBe(refusal);
  expect(await ask(redis, 'CLUSTER INFO')).toMatch(/cluster_state:ok.*cluster_slots_fail:4096/s);
  const client = clientOf(a);
  for (const shard of [0, 1, 2, 3]) if (shard !== lost) expect(await client.incr(tagOf(shard))).toBe(1);

  const plain = connect(a);
  await plain.call('HOLDFAST.FORWARD');
  expect(await plain.info()).not.toContain('Keyspace');
  expect(await infoOf(plain)).toMatchObject({ loading: '0' });
  expect(await ask(plain, 'WAIT 1 20')).toBe(0);
  expect(await ask(plain, 'INFO keyspace')).toContain(`shard ${lost} (on c)`);

  await cluster.start('c');
  await expect.poll(() => client.get(tagOf(lost)), PATIENT).toBe(null);
});
