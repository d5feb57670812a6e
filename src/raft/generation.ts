import type { Term } from './types.ts';

/**
 * The number of terms in a generation. Each attempt at a roll call (the election that follows the loss of a majority)
 * jumps to the next multiple, past any term that the dead voters may have used (rule L3). Log indexes do not jump.
 */
const ROLL_CALL_SPAN = 1_000_000_000;

/** Returns which range of terms `term` is in: 0 at first, and higher after each loss of the shard's majority. */
export function rollCallGenerationOf(term: Term): number {
  return Math.floor(term / ROLL_CALL_SPAN);
}

/** Returns the term to jump to after quorum loss, which is above any term that the lost voters can have used. */
export function nextRollCallTerm(term: Term): Term {
  return (rollCallGenerationOf(term) + 1) * ROLL_CALL_SPAN;
}
