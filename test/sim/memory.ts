/** The memory of simulated shards, and the checks of rule H10. */
import { targetOf } from '../../src/cluster/partial/placement-table.ts';
import type { ShardMemory } from '../../src/native/addon.ts';
import { type Configuration, isNew, type PlacementTable, rowOf } from '../../src/raft/configuration.ts';
import { check } from './checkers/violation.ts';
import type { World } from './world.ts';

/** The memory limit of a schedule. The sizes are made up, because a real limit would refuse or evict the lists. */
export interface MemorySwarm {
  readonly policy: ShardMemory['policy'];
  /** The last shard fits as long as no member holds more shards than this, including shard 0. */
  readonly partsMax: number;
}

const MAX_MEMORY = 720_000;
const SMALL_BYTES = 1_000;

/** Counts without the help of `budgets.ts`, which is under test. */
function partsIn(table: PlacementTable = []): number {
  const names = table.flat();
  return 1 + Math.max(...names.map((name) => names.filter((other) => other === name).length));
}

/** Returns the most parts that a table may have now. At the end, the operator deletes keys, so that all moves can end. */
function partsAllowed({ swarm, isCalm }: World): number {
  const memory = swarm.partialMode?.memory;
  const isLimited = memory !== undefined && !memory.policy.startsWith('allkeys-') && !isCalm;
  return isLimited ? memory.partsMax : Number.POSITIVE_INFINITY;
}

/** Returns what the native replica of a shard would report. With an `allkeys` policy, the large shard stays large. */
export function memoryOf({ swarm, isCalm }: World, shard: number): ShardMemory | null {
  const { policy, partsMax = 1 } = swarm.partialMode?.memory ?? {};
  if (policy === undefined) return null;
  const budgetBytes = Math.floor(MAX_MEMORY / partsMax);
  const isLarge = shard === swarm.shards - 1 && (!isCalm || policy.startsWith('allkeys-'));
  return { usedBytes: isLarge ? budgetBytes : SMALL_BYTES, budgetBytes, maxMemory: MAX_MEMORY, policy };
}

/**
 * Checks a decision of shard 0 in a schedule without faults. No report is overdue there and no process closes, so the only
 * exception of the rule is a row that lacks a copy.
 */
export function checkMemory(world: World, before: Configuration, next: Configuration): void {
  const allowed = partsAllowed(world);
  const leaving = ({ members }: Configuration) => members.filter(({ isLeaving }) => isLeaving).length;
  if (leaving(next) > leaving(before)) {
    const planned = partsIn(targetOf(next));
    const fits = planned <= Math.max(allowed, partsIn(targetOf(before)));
    check(fits, 'memory after a removal', () => `a member will hold ${planned} shards, but ${allowed} fit`);
  }
  const parts = partsIn(next.placement);
  const restores = next.placement?.some((row, shard) => row.length > rowOf(before, shard).length);
  if (parts <= partsIn(before.placement) || restores) return;
  check(parts <= allowed, 'memory after a move', () => `a member holds ${parts} shards, but ${allowed} fit`);
  // Without zones, the planned table is even, and no full members have to exchange shards.
  const staying = next.members.filter((member) => !member.isLeaving && !isNew(member));
  if (staying.some(({ zone }) => zone !== undefined)) return;
  const even =
    1 + Math.ceil((Math.min(next.copies ?? 0, staying.length) * (world.swarm.shards - 1)) / staying.length);
  check(parts <= even, 'order of the moves', () => `a member holds ${parts} shards on the way to ${even}`);
}
