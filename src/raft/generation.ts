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
