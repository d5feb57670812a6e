/**
 * Under partial replication (`copies`), generations (disjoint ranges of terms and indexes) let one shard recover from
 * losing its majority while the rest of the cluster keeps running.
 *
 * One surviving copy is chosen to restart the shard. Other processes may have committed entries that this copy does not
 * have. If it reused those indexes, such a process would have to roll back its log, keys and read barriers. So a
 * recovery only moves forward: it resumes at a term and index above any that the previous generation can have reached.
 * Every other process is then an ordinary lagging follower, and a snapshot replaces its state.
 */
import type { EntryId, Term } from '../types.ts';

/**
 * The size of the range of terms and indexes (generation) that a shard jumps to when it recovers from quorum loss: 30
 * years' worth at 10,000 entries per second. The safe integers have room for 900 ranges. This is a multiple of the span
 * in `raft/generation.ts`, so a recovery also starts a new range of terms there.
 */
const SPAN = 10_000_000_000_000;

/**
 * How many generations (ranges of terms and indexes, one per recovery) one cluster id can use in each shard. A
 * recovery of shard 0 creates a new cluster id and starts the next block of this size. Meanwhile, the lost members may
 * keep the previous cluster running, and even recover shards there. If both clusters could assign the same generation,
 * two different logs would have the same terms and indexes.
 */
export const GENERATIONS_PER_CLUSTER = 30;

/**
 * Returns the generation (range of terms and indexes) that the next recovery of a shard begins, or undefined if none
 * is left.
 *
 * @param newest - The highest known generation of that shard.
 * @param ofFirstShard - That of shard 0.
 */
export function nextGeneration(shard: number, newest: number, ofFirstShard: number): number | undefined {
  const nextBlock = (Math.floor(ofFirstShard / GENERATIONS_PER_CLUSTER) + 1) * GENERATIONS_PER_CLUSTER;
  if (shard === 0)
    return Number.isSafeInteger((nextBlock + GENERATIONS_PER_CLUSTER) * SPAN) ? nextBlock : undefined;
  const next = Math.max(newest, ofFirstShard) + 1;
  return next < nextBlock ? next : undefined;
}

/**
 * Returns which range of terms `term` is in. Each recovery from a lost majority jumps to a higher range. The result is
 * 0 in a shard that was never recovered.
 */
export function generationOf(term: Term): number {
  return Math.floor(term / SPAN);
}

/** Returns the entry id of the snapshot from which a recovered shard restarts. Its term has no leader. */
export function startOf(generation: number): EntryId {
  return { index: generation * SPAN, term: generation * SPAN };
}
