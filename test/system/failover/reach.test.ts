/** What a peer can see and reach after a full cluster restart, and when one connection between two peers fails. */
import { open, type Store } from 'holdfast';
import { expect, test } from 'vitest';
import { cutter } from '../../rdb/tools/remote/cutter.ts';
import { freePeers, TestCluster } from '../../support/cluster.ts';

const proxyOf = (address = '') => cutter(address, 'up', Number.POSITIVE_INFINITY);

test('after a full restart, each peer sees every acknowledged write as soon as it opens', async () => {
  await using cluster = await TestCluster.open({ durable: true });
  await cluster.store('a').set('k', 'v');
  await Promise.all(cluster.names.map((name) => cluster.stop(name)));
  const restart = async (name: string) => (await cluster.start(name)).local.get('k');
  expect(await Promise.all(cluster.names.map(restart))).toEqual(['v', 'v', 'v']);
});

test('a peer that reaches the leader only through another peer still reads and writes', async () => {
  const listen = { ...(await freePeers(['a', 'b', 'c'])) };
  // Others reach a and b only through proxies. Both reach c directly.
  const [proxyOfA, proxyOfB] = [await proxyOf(listen.a), await proxyOf(listen.b)];
  const peers = { ...listen, a: proxyOfA.address, b: proxyOfB.address };
  const names = ['a', 'b', 'c'];
  const stores: Store[] = await Promise.all(
    names.map((name) => open({ name, peers, listen: listen[name] ?? '' })),
  );
  try {
    const [a, b, c] = stores;
    expect((await a?.status())?.shards[0]?.leader).toBe('a');
    await Promise.all([proxyOfA, proxyOfB].map((proxy) => proxy[Symbol.asyncDispose]()));
    await b?.set('k', 'from b');
    expect(await Promise.all(stores.map((store) => store.get('k')))).toEqual(Array(3).fill('from b'));
    expect((await c?.status())?.shards[0]?.leader).toBe('c');
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
});
