/**
 * A shard's freshness is a time on the lease clock: this process has applied every write that was acknowledged before
 * that time (section 2.6.4). 0 means unknown. On a leader without followers, the freshness lies in the future, at the
 * expiry of the lease (rule E14).
 */
import type { Milliseconds } from '../raft/types.js';

/** Returns an upper bound on how stale the local copy of a shard is, or undefined if that is unknown. */
export function stalenessOf(freshAt: Milliseconds, now: Milliseconds): Milliseconds | undefined {
  return freshAt > 0 ? Math.max(0, now - freshAt) : undefined;
}

/**
 * Caps a shard's freshness at `now`. Must be called whenever the lease changes, because a freshness in the future is
 * only valid under the lease that it came from.
 */
export function limitFreshness(freshness: Float64Array, shard: number, now: Milliseconds): void {
  freshness[shard] = Math.min(freshness[shard] ?? 0, now);
}
