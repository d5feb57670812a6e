/** Real stores with the default timers, on connections that are too slow for a lease (rule E13). */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { openProxy } from '../../net/proxies.ts';
import { freePeers } from '../../support/cluster.ts';

const ROUND_TRIP_MS = 200;

test('a cluster without a lease opens, writes, reads and removes a member', {
  timeout: 180_000,
}, async () => {
  const listen = await freePeers(['a', 'b', 'c']);
  const peers: Record<string, string> = {};
  for (const [name, address] of Object.entries(listen)) {
    const proxy = await openProxy(address);
    proxy.delayMs = ROUND_TRIP_MS;
    peers[name] = proxy.address;
  }
  const start = (name: string) =>
    open({ name, peers, listen: listen[name] ?? '', timeoutMs: 60_000, openTimeoutMs: 60_000 });
  const stores = await Promise.all([start('a'), start('b'), start('c')]);
  try {
    const [a, b, c] = stores;
    await b.set('k', 'v');
    expect(await c.get('k')).toBe('v');
    for (const store of stores)
      expect(() => store.leased.get('k')).toThrow(expect.objectContaining({ code: 'NOT_LEASED' }));
    for (const store of stores) expect(store.local.staleness()).toBeLessThan(Number.POSITIVE_INFINITY);
    await b.members.remove('c');
    expect(await a.incr('n')).toBe(1);
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
});
