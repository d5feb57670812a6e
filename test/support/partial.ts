/** Clusters with partial replication for tests: their peers in this process. */

import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type OpenOptions, open, type Store, type StoreStatus } from 'holdfast';
import { expect, vi } from 'vitest';
import { SnapshotFiles } from '../../dist/disk/snapshot-files.js';
import { native } from '../../dist/native/addon.js';
import { shardOfSlot } from '../../dist/requests/route.js';
import { type ClusterOptions, freeAddress, TestCluster } from './cluster.ts';

/** Opens a cluster with `copies` and directories. Defaults: the peers a to d, 4 shards and 3 copies. */
export function openPartialMode(options: Omit<ClusterOptions, 'durable'> = {}): Promise<TestCluster> {
  return TestCluster.open({ names: ['a', 'b', 'c', 'd'], shards: 4, copies: 3, ...options, durable: true });
}

/** Opens a process without a vote, which lacks all shards but shard 0. The caller closes it. */
export function openNonHost(cluster: TestCluster, more: OpenOptions = {}): Promise<Store> {
  const { name: _, dir: __, ...options } = cluster.options('nonHost');
  return open({ ...options, replica: true, ...more });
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
  return (await store.status()).shards.filter(({ isHosted }) => isHosted).map(({ shard }) => shard);
}

/** Lets a non-host with a directory borrow shard 1 and drop it again. It then needs a snapshot to get that shard. */
export async function borrowAndDrop(nonHost: Store): Promise<void> {
  await nonHost.digest();
  const snapshots = async () => (await nonHost.status()).shards[1]?.snapshots;
  const patiently = { timeout: 30_000, interval: 50 };
  await vi.waitFor(
    async () => expect(await snapshots()).toMatchObject({ count: 1, runningMs: -1 }),
    patiently,
  );
}

/**
 * Creates directories with the names of the next drafts of shard 1 in `dir`, so that its snapshots fail, also after some
 * elections. Returns a function that removes them.
 */
export function blockDrafts(dir: string, { shards }: StoreStatus): () => void {
  const { term = 0, applied = 0 } = shards[1] ?? {};
  const entryIds = [0, 1, 2, 3].flatMap((elections) =>
    Array.from({ length: 25 }, (_, later) => ({ term: term + elections, index: applied + later })),
  );
  const files = SnapshotFiles.open(join(dir, 'shard-1'));
  const drafts = entryIds.flatMap((entryId) =>
    Array.from({ length: 12 }, (_, n) => `${files.path(entryId)}.${n + 1}.tmp`),
  );
  for (const draft of drafts) mkdirSync(draft);
  return () => {
    for (const draft of drafts) rmSync(draft, { recursive: true, force: true });
  };
}
