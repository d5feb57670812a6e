import { native } from '../native/addon.ts';
import type { MemoryUsage } from '../status/problems.ts';
import { largestShardOf } from './partial/shard-memory.ts';

/**
 * Returns the memory usage, or undefined without a limit. Unlike the full metrics, it takes no segment locks, so a
 * long-running script cannot block the caller.
 */
export function memoryUsage(keyspaces: readonly number[] = []): MemoryUsage | undefined {
  const budget = keyspaces[0] === undefined ? null : native.memoryBudget(keyspaces[0]);
  if (budget === null) return undefined;
  const { usedBytes: memoryBytes, maxMemory, policy: maxMemoryPolicy } = budget;
  return { memoryBytes, maxMemory, maxMemoryPolicy, largestShard: largestShardOf(keyspaces) };
}
