/**
 * Plans the placement table, which has a row of member names for each shard, and the moves that rebalance it (rule H4).
 * All functions are pure, so every leader of shard 0 plans the same moves from the same configuration. Load is not
 * measured: a balanced table never changes.
 */

import { isNew, type Member, type Placed, type PlacementTable } from '../../raft/configuration.ts';
import { invariant } from '../../raft/invariant.ts';
import type { ShardId } from '../../requests/route.ts';

/** A change to the members that host one shard. Without `from` it adds a copy, and without `to` it removes one. */
export interface PlannedMove {
  readonly shard: ShardId;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
}

/** Returns a new cluster's placement table: the members that host each shard. */
export function firstPlacement(members: readonly Member[], shards: number, copies: number): PlacementTable {
  return new Planner({ members, copies, placement: Array.from({ length: shards }, () => []) }).solve();
}

/** Returns the table after one copy of a shard has moved to another member. */
export function withMove(table: PlacementTable, { shard, from, to }: PlannedMove): PlacementTable {
  const others = (table[shard] ?? []).filter((name) => name !== from);
  return table.with(shard, to === undefined ? others : [...others, to]);
}

/** Returns the balanced table that is closest to the current one. Takes a few milliseconds for 64 shards. */
export function targetOf(placed: Placed): PlacementTable {
  return new Planner(placed).solve();
}

/**
 * Returns the fewest moves from the current table to `target`. Under-replicated shards come first, because their data
 * is at risk. Each move is valid on its own, so they can run in any order. Rule H10 picks the order.
 */
export function movesTo({ members, placement }: Placed, target: PlacementTable): PlannedMove[] {
  const hasSource = ({ from }: PlannedMove) => Number(members.some(({ name }) => name === from));
  const moves = target.flatMap((row, shard) => movesBetween(shard, placement?.[shard] ?? [], row));
  return moves.sort((a, b) => hasSource(a) - hasSource(b));
}

/** Returns the moves that change a shard's hosts from `before` to `after`. */
export function movesBetween(
  shard: ShardId,
  before: readonly string[],
  after: readonly string[],
): PlannedMove[] {
  const sources = before.filter((name) => !after.includes(name));
  const targets = after.filter((name) => !before.includes(name));
  return Array.from({ length: Math.max(sources.length, targets.length) }, (_, at) => {
    return { shard, from: sources[at], to: targets[at] };
  });
}

/** Marks the start of a path, where there is no previous member. */
const NONE = -1;

/** For each member, the cheapest known way to gain a copy: by taking `shards[member]` from `sources[member]`. */
interface Paths {
  readonly costs: Float64Array;
  readonly shards: Int32Array;
  readonly sources: Int32Array;
}

/**
 * Finds a placement table (one row of hosting members per shard) with these properties, in order of priority:
 *
 * 1. Each row has `copies` members, or all members if there are fewer.
 * 2. Each row's members are spread across zones as evenly as possible.
 * 3. Members host as equal a number of shards as possible.
 * 4. As many copies as possible stay where they are.
 *
 * This is a minimum-cost flow from rows to members, with a cost term per property. The planner adds one copy at a time
 * along the cheapest augmenting path, on which members can pass copies to each other. A greedy algorithm would be
 * shorter, but could fill the last rows only by moving copies that could have stayed.
 */
class Planner {
  readonly #before: PlacementTable;
  /** The members that can host shards. Elsewhere in this class, a member is a position in this list. */
  readonly #names: readonly string[];
  /** Each member's zone, as the index of the first member in that zone. A member without a zone gets its own. */
  readonly #zones: readonly number[];
  readonly #copies: number;
  readonly #rows: number[][];
  /** Indexed by shard, then member: the cost of adding a copy there, or Infinity if the member already has one. */
  readonly #costs: Float64Array[];
  /** The shards of each member. */
  readonly #held: Set<ShardId>[];
  /** Cost weights, scaled so that zone spread always outweighs load balance, which outweighs avoiding shard moves. */
  readonly #loadCost: number;
  readonly #zoneCost: number;

  constructor({ members, placement = [], copies = 0 }: Placed) {
    const staying = members.filter((member) => !member.isLeaving && !isNew(member));
    this.#before = placement;
    this.#names = staying.map(({ name }) => name);
    this.#zones = staying.map(({ zone }, at) =>
      zone === undefined ? at : staying.findIndex((other) => other.zone === zone),
    );
    this.#copies = Math.min(copies, staying.length);
    this.#rows = placement.map(() => []);
    this.#held = staying.map(() => new Set());
    this.#loadCost = placement.length * copies + 1;
    this.#zoneCost = this.#loadCost * this.#loadCost * placement.length;
    this.#costs = placement.map((_, shard) => this.#costsOf(shard));
  }

  solve(): PlacementTable {
    if (this.#copies === 0) return this.#before;
    for (let copy = 0; copy < this.#copies; copy++)
      for (let shard = 1; shard < this.#rows.length; shard++) this.#addCopy(shard);
    return this.#rows.map((row) => row.map((member) => this.#names[member] as string));
  }

  #addCopy(first: ShardId): void {
    const { costs, shards, sources } = this.#cheapestPaths(first);
    const totals = costs.map((cost, member) => cost + this.#loadCost * (this.#held[member]?.size ?? 0));
    for (let member = totals.indexOf(Math.min(...totals)); member !== NONE;) {
      const shard = shards[member] as ShardId;
      const source = sources[member] as number;
      this.#rows[shard] = [...(this.#rows[shard] ?? []).filter((other) => other !== source), member];
      this.#costs[shard] = this.#costsOf(shard);
      this.#held[member]?.add(shard);
      this.#held[source]?.delete(shard);
      member = source;
    }
  }

  /** Returns the cheapest path to each member for an additional copy of shard `first` (queue-based Bellman-Ford). */
  #cheapestPaths(first: ShardId): Paths {
    const count = this.#names.length;
    const costs = Float64Array.from(this.#costs[first] ?? []);
    const paths = {
      costs,
      shards: new Int32Array(count).fill(first),
      sources: new Int32Array(count).fill(NONE),
    };
    const changed = new Set(costs.keys());
    let visits = 0;
    for (const source of changed) {
      invariant(visits++ <= count * count, 'H4: no cycle of moves improves the table');
      changed.delete(source);
      for (const shard of this.#held[source] ?? []) this.#passOn(paths, shard, source, changed);
    }
    return paths;
  }

  /** Relaxation step: updates the members for which taking `shard` from `source` beats their best known path. */
  #passOn({ costs, shards, sources }: Paths, shard: ShardId, source: number, changed: Set<number>): void {
    const zones = this.#zones;
    const added = this.#costs[shard] as Float64Array;
    const before = (costs[source] as number) - this.#costOf(shard, source);
    for (let member = 0; member < costs.length; member++) {
      const freed = zones[member] === zones[source] ? this.#zoneCost : 0;
      const cost = before + (added[member] as number) - freed;
      if (cost >= (costs[member] as number)) continue;
      costs[member] = cost;
      shards[member] = shard;
      sources[member] = source;
      changed.add(member);
    }
  }

  #costsOf(shard: ShardId): Float64Array {
    return Float64Array.from(this.#names, (_, member) =>
      this.#rows[shard]?.includes(member) ? Number.POSITIVE_INFINITY : this.#costOf(shard, member),
    );
  }

  /** The cost of placing `shard` on `member`, given the shard's other hosts. */
  #costOf(shard: ShardId, member: number): number {
    let cost = this.#before[shard]?.includes(this.#names[member] as string) ? 0 : 1;
    for (const other of this.#rows[shard] ?? [])
      if (other !== member && this.#zones[other] === this.#zones[member]) cost += this.#zoneCost;
    return cost;
  }
}
