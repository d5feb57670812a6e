/**
 * The part of `maxMemory` that each shard may use. It follows from the placement table alone, so it is the same whichever
 * process leads the shard, and the fullest member stays within the limit.
 */
import type { ShardMemory } from '../../native/addon-spread.js';
import type { Configuration, Member, PlacementTable } from '../../raft/configuration.js';
import type { LeaderReports } from './leader-reports.js';
import { type Placed, plannedMoves, withMove } from './placement-table.js';

/** Returns the largest number of shards that the table assigns to one member, including shard 0. */
export function partsOf(table: PlacementTable): number {
  const counts = new Map<string, number>();
  for (const name of table.slice(1).flat()) counts.set(name, (counts.get(name) ?? 0) + 1);
  return 1 + Math.max(0, ...counts.values());
}

/** Returns {@link partsOf} the table after all planned moves. */
function finalPartsOf(placed: Placed): number {
  return partsOf(plannedMoves(placed).reduce(withMove, placed.placement ?? []));
}

/**
 * Returns why the cluster must not change to `members`, or undefined if it may. Fewer members, or a member in a new zone, can
 * make the part of each shard smaller. A shard above its part would then refuse all writes that need memory. With a
 * policy that evicts, the user has asked for keys to go at the limit, so nothing is refused.
 *
 * @param settings - Those of shard 0 in this process. Null without a memory limit.
 */
export function memoryConflict(
  current: Configuration,
  members: readonly Member[],
  settings: Pick<ShardMemory, 'maxMemory' | 'policy'> | null,
  reports: Pick<LeaderReports, 'get'>,
): string | undefined {
  if (settings?.policy !== 'noeviction') return undefined;
  const parts = finalPartsOf({ ...current, members });
  if (parts <= finalPartsOf(current)) return undefined;
  const sizes = (current.placement ?? []).map((_, shard) => reports.get(shard)?.usedBytes ?? 0);
  const usedBytes = Math.max(...sizes);
  const budgetBytes = Math.ceil(settings.maxMemory / parts);
  if (usedBytes <= budgetBytes) return undefined;
  return (
    `shard ${sizes.indexOf(usedBytes)} uses ${usedBytes} bytes, but could only use ${budgetBytes} after this change, because a ` +
    `member would hold ${parts} shards within a maxMemory of ${settings.maxMemory}. ` +
    `Delete keys, add another member first, or raise the limit to at least ${usedBytes * parts} with CONFIG SET maxmemory`
  );
}
