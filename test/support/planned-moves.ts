import { movesTo, type PlannedMove, targetOf } from '../../src/cluster/partial/placement-table.ts';
import type { Placed } from '../../src/raft/configuration.ts';

/** Returns the moves to a table that fits the members. */
export function plannedMoves(placed: Placed): readonly PlannedMove[] {
  return movesTo(placed, targetOf(placed));
}
