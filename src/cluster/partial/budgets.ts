/**
 * Each shard's share of `maxMemory`. The share depends only on the placement table, so it is the same whichever process
 * leads the shard, and the member with the most shards stays within the limit.
 */
import type { ShardMemory } from '../../native/addon.ts';
import type { Configuration, Member, Placed, PlacementTable } from '../../raft/configuration.ts';
import type { LeaderReports } from '../leader-reports.ts';
import { type PlannedMove, targetOf, withMove } from './placement-table.ts';

/** Why the memory limit prevents a membership change. */
export interface MemoryConflict {
  readonly reason: string;
  /** Set if a shard leader's memory report is missing or may be stale. The membership change then waits for it. */
  readonly isPending?: true;
}

/** Returns the largest number of shards that the table assigns to one member, including shard 0. */
export function partsOf(table: PlacementTable): number {
  const counts = new Map<string, number>();
  for (const name of table.slice(1).flat()) counts.set(name, (counts.get(name) ?? 0) + 1);
  return 1 + Math.max(0, ...counts.values());
}

/**
 * Returns the first of `moves` that gives no member more shards than the fullest member has in `table` or `target`. A
 * full member thus gives a shard away before receiving another, and the memory shares do not shrink temporarily. When
 * full members swap shards, no such move exists, and the first move is returned.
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
 * Returns why the memory limit forbids changing the membership to `members`, or undefined if it is allowed. Fewer
 * members, or a member in a new zone, can shrink each shard's share.
 *
 * @param own - This process's memory settings for shard 0. Null without a memory limit.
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
  // The error message recommends `CONFIG SET`. Right after that command, reports still carry the previous limit.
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

/**
 * Returns why a shard would exceed its memory share after `move`, or undefined. A move that is already running is part
 * of the table, and is never rejected.
 */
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
 * Describes the largest shard that exceeds its memory share under `table`, and so might reject all writes that
 * allocate. Shards with an `allkeys` policy are exempt, because the user has opted into eviction. `volatile` policies
 * are not, because they may find nothing to evict.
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
    `member would host ${parts} shards within a maxMemory of ${maxMemory}. ` +
    `Delete keys, add another member first, or raise the limit to at least ${usedBytes * parts} with CONFIG SET maxmemory`
  );
}
