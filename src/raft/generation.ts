/**
 * Generations let one shard continue after it has lost its majority, while the rest of the cluster keeps running.
 *
 * Other processes may have committed entries that the survivor lacks. If the survivor reused their indexes, each part of
 * such a process would have to go back: its log, its keys, its read barriers. So a recovery only goes forward. It
 * continues at a term and an index above all that the previous generation can have reached. Every other process is then
 * an ordinary follower that lags, and a snapshot replaces its state.
 */
import type { MemberId, SnapshotMark, Term } from './types.js';

/**
 * The terms and indexes of one generation. At 10,000 entries a second, they last for 30 years. The safe integers have room
 * for 900 generations.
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

/** H13: the decision that a process continues shard 0. It is part of the founding record, because no log could commit it. */
export interface FirstShardRecovery extends Pick<ShardRecovery, 'generation' | 'id'> {
  /** For each shard, the highest generation that the survivors had reached. A process with a higher one must not join. */
  readonly surveyed: readonly number[];
  /** How many of the newest ancestors of the cluster may join with their data. A recovery by section 2.17 excludes all earlier ones. */
  readonly joinable: number;
}

/** The decision of shard 0 that a process continues a shard as its only voter. */
export interface ShardRecovery {
  readonly shard: number;
  /** The generation that the survivor begins. No other process ever receives the same one. */
  readonly generation: number;
  /** The survivor. */
  readonly id: MemberId;
  readonly name: string;
  /** Whether the operator has given up the keys, so that the survivor needs no copy. */
  readonly isEmpty: boolean;
}

/** Returns the generation to which a term belongs. It is 0 in a shard that was never recovered. */
export function generationOf(term: Term): number {
  return Math.floor(term / SPAN);
}

/** Returns the mark of the snapshot with which a generation begins. Its term has no leader. */
export function startOf(generation: number): SnapshotMark {
  return { index: generation * SPAN, term: generation * SPAN };
}

/**
 * The terms between two roll calls (rule L3). Each attempt uses a generation, so they are shorter than those above, and their
 * indexes do not jump. `SPAN` is a multiple, so a recovery of a shard also begins such a generation.
 */
const ROLL_CALL_SPAN = 1_000_000_000;

/** Returns the generation of a term, as roll calls count them. It is 0 in a shard that has never lost its majority. */
export function rollCallGenerationOf(term: Term): number {
  return Math.floor(term / ROLL_CALL_SPAN);
}

/** Returns the first term of the generation that follows the one of `term`. */
export function nextRollCallTerm(term: Term): Term {
  return (rollCallGenerationOf(term) + 1) * ROLL_CALL_SPAN;
}
