import type { Term } from './types.js';

/**
 * The number of terms in a generation. Each attempt at a roll call (the election that follows the loss of a majority)
 * jumps to the next multiple, past any term that the dead voters may have used (rule L3). Log indexes do not jump.
 */
const ROLL_CALL_SPAN = 1_000_000_000;

/** Returns the generation of a term. It is 0 in a shard that has never lost its majority. */
export function rollCallGenerationOf(term: Term): number {
  return Math.floor(term / ROLL_CALL_SPAN);
}

/** Returns the first term of the generation after the one that `term` belongs to. */
export function nextRollCallTerm(term: Term): Term {
  return (rollCallGenerationOf(term) + 1) * ROLL_CALL_SPAN;
}
