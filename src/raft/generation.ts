import type { Term } from './types.js';

/** The terms between two roll calls (rule L3). Each attempt begins a new generation of terms, but the indexes do not jump. */
const ROLL_CALL_SPAN = 1_000_000_000;

/** Returns the generation of a term. It is 0 in a shard that has never lost its majority. */
export function rollCallGenerationOf(term: Term): number {
  return Math.floor(term / ROLL_CALL_SPAN);
}

/** Returns the first term of the generation that follows the one of `term`. */
export function nextRollCallTerm(term: Term): Term {
  return (rollCallGenerationOf(term) + 1) * ROLL_CALL_SPAN;
}
