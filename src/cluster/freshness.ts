/**
 * The freshness of a shard is the time on the lease clock before which this process has applied every acknowledged write
 * (section 2.6.4). It is 0 while unknown. On a leader without followers it is in the future, at the end of the lease (rule E14).
 */
import type { Milliseconds } from '../raft/types.js';

/** Returns the greatest possible age of a shard's memory, or undefined if it is unknown. */
export function stalenessOf(freshAt: Milliseconds, now: Milliseconds): Milliseconds | undefined {
  return freshAt > 0 ? Math.max(0, now - freshAt) : undefined;
}

/** Lets the memory of a shard age from `now` on. Must be called whenever a lease changes. */
export function limitFreshness(freshness: Float64Array, shard: number, now: Milliseconds): void {
  freshness[shard] = Math.min(freshness[shard] ?? 0, now);
}
