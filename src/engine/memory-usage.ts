import { native } from '../native/addon.js';
import type { MemoryUsage } from '../status/problems.js';
import { largestShardOf } from './partial/shard-memory.js';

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
