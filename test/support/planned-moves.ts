import { movesTo, type PlannedMove, targetOf } from '../../src/cluster/partial/placement-table.js';
import type { Placed } from '../../src/raft/configuration.js';

/** Returns the moves to a table that fits the members. */
export function plannedMoves(placed: Placed): readonly PlannedMove[] {
  return movesTo(placed, targetOf(placed));
}
