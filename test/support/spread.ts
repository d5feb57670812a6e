/** Clusters with spread data for tests: their peers in this process. */

import { type OpenOptions, open, type Store } from 'holdfast';
import { shardOfSlot } from '../../src/engine/router.js';
import { native } from '../../src/native/addon.js';
import { type ClusterOptions, freeAddress, TestCluster } from './cluster.js';

/** Opens a cluster with `copies`. Defaults: the peers a to d, 4 shards and 3 copies. */
export function openSpread(options: ClusterOptions = {}): Promise<TestCluster> {
  return TestCluster.open({ names: ['a', 'b', 'c', 'd'], shards: 4, copies: 3, ...options });
}

/** Opens a process without a vote, which lacks all shards but shard 0. The caller closes it. */
export function openGuest(cluster: TestCluster, more: OpenOptions = {}): Promise<Store> {
  const { name: _, dir: __, ...options } = cluster.options('guest');
  return open({ ...options, role: 'replica', ...more });
}

/** Starts a further process, which `members.add(name)` can make a member. The cluster closes it. */
export async function startSpare(cluster: TestCluster, name: string, more: OpenOptions = {}): Promise<Store> {
  const peers = { ...cluster.options(name).peers, [name]: await freeAddress() };
  return cluster.start(name, { peers, ...more });
}

/** Returns the shard of a key. */
export function shardOf(key: string, shards = 4): number {
  return shardOfSlot(native.slotOf(key), shards);
}

/** Returns a hash tag, with its braces, that belongs to a shard. */
export function tagOf(shard: number, shards = 4): string {
  for (let n = 0; ; n++) if (shardOf(`{t${n}}`, shards) === shard) return `{t${n}}`;
}

/** Returns the numbers of the shards that a store holds. */
export async function heldShards(store: Store): Promise<number[]> {
  return (await store.status()).shards.filter(({ isHeld }) => isHeld).map(({ shard }) => shard);
}
