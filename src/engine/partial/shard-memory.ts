/** The memory of shards with partial replication, where each shard has its own part of `maxMemory`. */
import { native, type ShardMemory } from '../../native/addon.ts';

/** Returns the shard of this process that is closest to its limit, or `undefined` without partial replication or a limit. */
export function largestShardOf(
  keyspaces: readonly number[],
): Pick<ShardMemory, 'usedBytes' | 'budgetBytes'> | undefined {
  const shards = keyspaces.flatMap((id) => native.machineMemory(id) ?? []);
  const [first] = shards;
  if (first === undefined) return undefined;
  // Each process holds shard 0. The keyspace of a lacked shard misses `CONFIG SET`, so its budget can be outdated.
  return { usedBytes: Math.max(...shards.map(({ usedBytes }) => usedBytes)), budgetBytes: first.budgetBytes };
}
