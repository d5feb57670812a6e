/** `WAIT` and `WAITAOF`, where each shard has its own copies. */

import { limits } from '../../base/limits.ts';
import { within } from '../../base/wait.ts';
import type { LeaderReads } from '../../commands/partial-reads.ts';
import type { ShardStatus, StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import { connectedNames } from '../commands/wait.ts';
import type { Goal } from '../distribution.ts';

/**
 * Selects the shards that the client has written to. A connection without writes waits for all shards, because
 * `store.waitaof` and pools send the command on a connection of its own.
 */
export async function awaitedStatus(client: Client, server: ServerContext): Promise<StoreStatus> {
  const written = client.writtenShards;
  const status = await server.status();
  return { ...status, shards: status.shards.filter(({ shard }) => written.size === 0 || written.has(shard)) };
}

/**
 * This peer may not have applied the writes of its client, so it asks each leader for its last entry. Without that index, no
 * copy is known to have the writes. Rejects with the error of a shard that is unavailable.
 */
export async function awaitedIndexes<T>(
  reads: LeaderReads,
  goal: Goal<T>,
  status: StoreStatus,
  signal?: AbortSignal,
): Promise<number[]> {
  const unreached: number[] = [];
  for (const { shard } of status.shards) unreached[shard] = Number.POSITIVE_INFINITY;
  if (signal === undefined || goal.isEnough(goal.progressOf(unreached, status))) return unreached;
  const indexes: number[] = [];
  const ask = async ({ shard }: ShardStatus): Promise<void> => {
    indexes[shard] = Number(await reads.request(shard, ['HOLDFAST.APPLIED']));
  };
  const all = Promise.all(status.shards.map(ask)).then(() => indexes);
  const delayMs = Math.min(goal.timeoutMs || limits.timerMsMax, limits.timerMsMax);
  return within(all, delayMs, { signal, onLate: () => unreached }).catch((error) => {
    if (!signal.aborted) throw error;
    return unreached;
  });
}

/** Only the voters count, because another follower can drop the shard at any time. */
function copiesOf(status: StoreStatus, { voters }: ShardStatus): string[] {
  return connectedNames(status).filter((name) => voters?.includes(name) ?? true);
}

export function followersWith(indexes: readonly number[], status: StoreStatus): number {
  const counts = status.shards.map((own) => {
    const { shard, leader = status.name, followers, applied, isHosted } = own;
    const indexOf = (name: string) =>
      name === status.name && isHosted ? applied : (followers?.[name] ?? -1);
    return copiesOf(status, own).filter((name) => name !== leader && indexOf(name) >= (indexes[shard] ?? 0))
      .length;
  });
  return Math.min(...counts);
}

/**
 * The other peers differ between the shards, and any synced copy stands for this peer if that has none. Waiting for a
 * certain one, such as the leader, would never end if it has `fsync: 'everysec'`.
 */
export function disksWith(indexes: readonly number[], status: StoreStatus): [local: number, others: number] {
  const disks = status.shards.map((own) => {
    const { shard, synced, voters } = own;
    const names = copiesOf(status, own).filter((name) => (synced?.[name] ?? -1) >= (indexes[shard] ?? 0));
    const local = (voters?.includes(status.name) ?? true) ? status.name : names[0];
    const others = names.filter((name) => name !== local).length;
    return { isLocal: others < names.length, others };
  });
  return [Number(disks.every(({ isLocal }) => isLocal)), Math.min(...disks.map(({ others }) => others))];
}
