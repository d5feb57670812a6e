/**
 * A shard's freshness is a time on the lease clock: this process has applied every write that was acknowledged before
 * that time (section 2.6.4). 0 means unknown. On a leader with a long lease, the freshness lies in the future, at the
 * expiry of the lease (rule E14).
 */
import type { Milliseconds } from '../raft/types.ts';

/** Returns an upper bound on how stale the local copy of a shard is, or undefined if that is unknown. */
export function stalenessOf(freshAt: Milliseconds, now: Milliseconds): Milliseconds | undefined {
  return freshAt > 0 ? Math.max(0, now - freshAt) : undefined;
}

/**
 * Caps `freshness[shard]`, the time up to which the local copy has every acknowledged write, at `now`. Must be called
 * whenever the lease changes: a sole voter sets that time to its lease expiry, which holds only under that lease.
 */
export function limitFreshness(freshness: Float64Array, shard: number, now: Milliseconds): void {
  freshness[shard] = Math.min(freshness[shard] ?? 0, now);
}
