/**
 * Key order is the same on all peers of a cluster, but differs between clusters. A scan can therefore resume
 * on another peer, and peers can compare their data piece by piece.
 */
import { describe, expect, test } from 'vitest';
import { ProcessCluster } from '../../support/processes.ts';

const PATIENCE_MS = 20_000;

interface Status {
  readonly shards: readonly { readonly lastIndex: number; readonly snapshotIndex: number }[];
}

/** Keys as a scan finds them that asks another peer for each page. */
const scanned = async (cluster: ProcessCluster): Promise<string[]> => {
  const keys: string[] = [];
  let cursor = '0';
  for (let page = 0; page === 0 || cursor !== '0'; page++) {
    const peer = cluster.peer(cluster.names[page % cluster.names.length] ?? '');
    const [next, found] = await peer.ask<[string, string[]]>('local', 'SCAN', cursor, 'COUNT', '10');
    keys.push(...found);
    cursor = next;
  }
  return keys;
};

/** The keys in their order, which is the same on all peers, as are the digests of all parts. */
const agreed = async (cluster: ProcessCluster): Promise<string[]> => {
  await cluster.settled();
  const keys = await scanned(cluster);
  for (const name of cluster.names) {
    const all = await cluster.peer(name).ask<[string, string[]]>('local', 'SCAN', '0', 'COUNT', '100000');
    expect(all).toEqual(['0', keys]);
  }
  const parts = await Promise.all(cluster.names.map((name) => cluster.peer(name).ask<string[]>('parts')));
  expect(new Set(parts.map((digests) => digests.join())).size).toBe(1);
  return keys;
};

describe('peers in separate processes', () => {
  test('agree on key order, even after a snapshot and a restart', { timeout: 120_000 }, async () => {
    await using cluster = await ProcessCluster.open({ snapshotLogBytes: 20_000 });
    const argv = Array.from({ length: 300 }, (_, i) => [`k${i}`, 'v']).flat();
    await cluster.peer('a').ask('call', 'MSET', ...argv);
    const order = await agreed(cluster);
    expect(order).toHaveLength(300);

    const leader = cluster.peer(await cluster.leader('a'));
    const away = cluster.names.find((name) => cluster.peer(name) !== leader) ?? '';
    const shard = async () => (await leader.ask<Status>('status')).shards[0];
    await cluster.peer(away).kill();
    const leftAt = (await shard())?.lastIndex ?? 0;
    for (let i = 0; i < 50; i++) await leader.ask('call', 'SET', 'k0', 'x'.repeat(1_000));
    await expect
      .poll(async () => (await shard())?.snapshotIndex, { timeout: PATIENCE_MS })
      .toBeGreaterThan(leftAt);
    await cluster.start(away);
    expect(await agreed(cluster)).toEqual(order);

    await Promise.all(cluster.names.map((name) => cluster.peer(name).kill()));
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    expect(await agreed(cluster)).toEqual(order);
  });
});
