/**
 * The part of `maxMemory` that each shard may use. It follows from the placement table alone, so it is the same whichever
 * process leads the shard, and the fullest member stays within the limit.
 */
import type { ShardMemory } from '../../native/addon-spread.js';
import type { Configuration, Member, Placed, PlacementTable } from '../../raft/configuration.js';
import type { LeaderReports } from '../leader-reports.js';
import { type PlannedMove, targetOf, withMove } from './placement-table.js';

/** Why the members must not change. */
export interface MemoryConflict {
  readonly reason: string;
  /** A report is missing or may be outdated, so the change waits instead of being refused. */
  readonly isPending?: true;
}

/** Returns the largest number of shards that the table assigns to one member, including shard 0. */
export function partsOf(table: PlacementTable): number {
  const counts = new Map<string, number>();
  for (const name of table.slice(1).flat()) counts.set(name, (counts.get(name) ?? 0) + 1);
  return 1 + Math.max(0, ...counts.values());
}

/**
 * Returns the first of `moves` that fills no member beyond the fullest one of `table` and `target`. So a member passes a shard
 * on before it receives the next one, and the parts do not shrink for a while. If full members exchange shards, there is no such
 * move, and one of them has to begin.
 */
export function firstThatFits(
  moves: readonly PlannedMove[],
  table: PlacementTable,
  target: PlacementTable,
): PlannedMove | undefined {
  if (moves.length === 0) return undefined;
  const partsMax = Math.max(partsOf(table), partsOf(target));
  return moves.find((move) => partsOf(withMove(table, move)) <= partsMax) ?? moves[0];
}

/**
 * Returns why the cluster must not change to `members`, or undefined if it may. Fewer members, or a member in a new zone, can
 * make the part of each shard smaller.
 *
 * @param own - The settings of shard 0 in this process. Null without a memory limit.
 */
export function memoryConflict(
  current: Configuration,
  members: readonly Member[],
  own: Pick<ShardMemory, 'maxMemory' | 'policy'> | null,
  reports: Pick<LeaderReports, 'get' | 'isSilent'>,
): MemoryConflict | undefined {
  const target = targetOf({ ...current, members });
  if (partsOf(target) <= partsOf(targetOf(current))) return undefined;
  const reason = excessIn(target, reports);
  // Right after `CONFIG SET`, which the reason recommends, the reports still have the previous limit.
  const isOutdated = (shard: number) => {
    const limit = reports.isSilent(shard) ? undefined : reports.get(shard)?.memoryLimit;
    return limit !== undefined && (limit.maxMemory !== own?.maxMemory || limit.policy !== own.policy);
  };
  if (reason !== undefined)
    return [...target.keys()].some(isOutdated) ? { reason, isPending: true } : { reason };
  const unknown = target.findIndex((_, shard) => !reports.get(shard) && !reports.isSilent(shard));
  return unknown < 0
    ? undefined
    : { reason: `shard ${unknown} has not reported its size yet`, isPending: true };
}

/** Returns why a shard would not fit into its part after `move`, or undefined. A move that runs is in the table already. */
export function excessAfter(
  { placement = [] }: Placed,
  move: PlannedMove,
  reports: Pick<LeaderReports, 'get'>,
): string | undefined {
  if (move.to === undefined || placement[move.shard]?.includes(move.to)) return undefined;
  const table = withMove(placement, move);
  return partsOf(table) > partsOf(placement) ? excessIn(table, reports) : undefined;
}

/**
 * Describes the largest shard that exceeds its part in `table`, and so could refuse all writes that need memory. With a policy
 * for all keys, the user has asked for keys to go at the limit. The `volatile` policies may find no key to evict.
 */
function excessIn(table: PlacementTable, reports: Pick<LeaderReports, 'get'>): string | undefined {
  const parts = partsOf(table);
  const excesses = table.flatMap((_, shard) => {
    const { usedBytes = 0, memoryLimit } = reports.get(shard) ?? {};
    if (memoryLimit === undefined || memoryLimit.policy.startsWith('allkeys-')) return [];
    const budgetBytes = Math.ceil(memoryLimit.maxMemory / parts);
    return usedBytes > budgetBytes ? { shard, usedBytes, budgetBytes, ...memoryLimit } : [];
  });
  const [largest] = excesses.sort((a, b) => b.usedBytes - a.usedBytes);
  if (largest === undefined) return undefined;
  const { shard, usedBytes, budgetBytes, maxMemory } = largest;
  return (
    `shard ${shard} uses ${usedBytes} bytes, but could only use ${budgetBytes} after this change, because a ` +
    `member would hold ${parts} shards within a maxMemory of ${maxMemory}. ` +
    `Delete keys, add another member first, or raise the limit to at least ${usedBytes * parts} with CONFIG SET maxmemory`
  );
}
