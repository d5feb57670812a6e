/**
 * With `copies`, generations let one shard continue after it has lost its majority, while the rest of the cluster keeps running.
 *
 * Other processes may have committed entries that the survivor lacks. If the survivor reused their indexes, each part of
 * such a process would have to go back: its log, its keys, its read barriers. So a recovery only goes forward. It
 * continues at a term and an index above all that the previous generation can have reached. Every other process is then
 * an ordinary follower that lags, and a snapshot replaces its state.
 */
import type { SnapshotMark, Term } from '../types.js';

/**
 * The terms and indexes of one generation. At 10,000 entries a second, they last for 30 years. The safe integers have room
 * for 900 generations. It is a multiple of the span in `raft/generation.ts`, so a recovery also begins a generation of the roll calls.
 */
const SPAN = 10_000_000_000_000;

/**
 * The generations that one cluster id can use in each shard. A recovery of shard 0 creates a new cluster id, and begins the
 * next block of this size. The lost members can continue the previous cluster meanwhile, and even recover shards there. If
 * both clusters could give out the same generation, two different logs would have the same terms and indexes.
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
