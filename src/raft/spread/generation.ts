/**
 * Under partial replication (`copies`), generations let one shard recover from losing its majority while the rest of
 * the cluster keeps running.
 *
 * Other processes may have committed entries that the survivor does not have. If the survivor reused those indexes,
 * such a process would have to roll back its log, keys and read barriers. So a recovery only moves forward: it resumes
 * at a term and index above any that the previous generation can have reached. Every other process is then an ordinary
 * lagging follower, and a snapshot replaces its state.
 */
import type { SnapshotMark, Term } from '../types.js';

/**
 * The number of terms and indexes in one generation: 30 years' worth at 10,000 entries per second. The safe integers
 * have room for 900 generations. This is a multiple of the span in `raft/generation.ts`, so a recovery also starts a
 * new roll call generation.
 */
const SPAN = 10_000_000_000_000;

/**
 * How many generations one cluster id can use in each shard. A recovery of shard 0 creates a new cluster id and starts
 * the next block of this size. Meanwhile, the lost members may keep the previous cluster running, and even recover
 * shards there. If both clusters could assign the same generation, two different logs would have the same terms and
 * indexes.
 */
export const GENERATIONS_PER_CLUSTER = 30;

/**
 * Returns the generation that the next recovery of a shard begins, or undefined if none is left.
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

/** Returns the generation to which a term belongs. It is 0 in a shard that was never recovered. */
export function generationOf(term: Term): number {
  return Math.floor(term / SPAN);
}

/** Returns the mark of the snapshot with which a generation begins. Its term has no leader. */
export function startOf(generation: number): SnapshotMark {
  return { index: generation * SPAN, term: generation * SPAN };
}
