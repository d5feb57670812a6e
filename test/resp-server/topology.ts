/** Clusters and clients that end with the test. */
import type { Store } from 'holdfast';
import { Redis, type RedisOptions } from 'ioredis';
import { expect, onTestFinished, vi } from 'vitest';
import { type ClusterOptions, TestCluster } from '../support/cluster.ts';
import { PATIENT, portsKnown } from '../support/discovery.ts';

type Peers = Pick<TestCluster, 'stores'>;

export const portOf = (store: Store): number => store.respAddress?.port ?? 0;
export const addressOf = (store: Store) => ({ host: '127.0.0.1', port: portOf(store) });

/** Disconnects `client` after the test. Its connections may fail. */
export function ending<T extends Pick<Redis, 'disconnect'> & NodeJS.EventEmitter>(client: T): T {
  onTestFinished(() => client.disconnect());
  return client.on('error', () => {});
}

export function connect(store: Store, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
  return ending(new Redis({ ...addressOf(store), ...options }));
}

export function allKnow(cluster: Peers, ports: number): Promise<void> {
  return portsKnown(() => cluster.stores.map((store) => store.status()), ports);
}

/** Opens three peers with ports. */
export async function openPeers(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.open({ ...options, resp: { port: 0, ...options.resp } });
  await allKnow(cluster, 3);
  return cluster;
}

/** Makes the peer `leaders[shard]` the leader of each shard, and waits until all peers know it. */
export async function lead(cluster: Peers, leaders: string): Promise<void> {
  const attempt = async (store: Store) => {
    const { shards } = await store.status();
    for (const { shard, role } of shards)
      if (role === 'leader' && leaders[shard] !== store.name) await store.transfer(shard, leaders[shard]);
    return shards.map(({ leader }) => leader).join('');
  };
  await vi.waitFor(async () => {
    for (const seen of await Promise.all(cluster.stores.map(attempt))) expect(seen).toBe(leaders);
  }, PATIENT);
}
