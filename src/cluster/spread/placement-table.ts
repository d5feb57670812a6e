/**
 * The placement table, and the moves that make it fit the members (rule H4). All functions are pure, so each leader of shard 0
 * plans the same moves from the same configuration. There are no scores and no measurements: a table that fits never changes.
 */
import type { ShardId } from '../../engine/router.js';
import { type Configuration, isNew, type Member, type PlacementTable } from '../../raft/configuration.js';

/** The change of one row. Without `from` the row grows, and without `to` it shrinks. */
export interface PlannedMove {
  readonly shard: ShardId;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
}

/** The parts of a configuration of shard 0 that determine the placement. */
export type Placed = Pick<Configuration, 'members' | 'placement' | 'copies'>;

/** Returns the names of the members that should hold a shard. Without spread data, and for shard 0, these are all. */
export function rowOf({ members, placement }: Placed, shard: ShardId): readonly string[] {
  return (shard === 0 ? undefined : placement?.[shard]) ?? members.map(({ name }) => name);
}

/** Returns the members that should hold a shard. A row can also name a member that a spare has replaced. */
export function membersOfRow(placed: Placed, shard: ShardId): Member[] {
  const row = rowOf(placed, shard);
  return placed.members.filter(({ name }) => row.includes(name));
}

/** Returns the table of a new cluster. */
export function firstPlacement(members: readonly Member[], shards: number, copies: number): PlacementTable {
  return new Planner({ members, copies, placement: Array.from({ length: shards }, () => []) }).solve();
}

/** Returns the table after a move. */
export function withMove(table: PlacementTable, { shard, from, to }: PlannedMove): PlacementTable {
  const others = (table[shard] ?? []).filter((name) => name !== from);
  return table.with(shard, to === undefined ? others : [...others, to]);
}

const plans = new WeakMap<Placed, readonly PlannedMove[]>();

/**
 * Returns the fewest moves to a table that fits the members. Rows that lack a copy come first, because their data is at
 * risk. Each move is valid by itself, so they can be made in any order.
 */
export function plannedMoves(placed: Placed): readonly PlannedMove[] {
  const known = plans.get(placed);
  if (known !== undefined) return known;
  const moves = new Planner(placed)
    .solve()
    .flatMap((row, shard) => movesBetween(shard, placed.placement?.[shard] ?? [], row));
  const hasSource = ({ from }: PlannedMove) => Number(placed.members.some(({ name }) => name === from));
  moves.sort((a, b) => hasSource(a) - hasSource(b));
  plans.set(placed, moves);
  return moves;
}

/** Returns the moves that turn the row `before` into `after`. */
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

/** The cheapest known way to pass one copy on to a member: over the copy of `shard` that `from` gives up. */
interface Step {
  readonly cost: number;
  readonly shard: ShardId;
  readonly from: string | undefined;
}

/**
 * Finds a table with these properties, in the order of their importance:
 *
 * 1. Each row has `copies` members, or all of them if there are fewer.
 * 2. The members of a row are spread over the zones as evenly as possible.
 * 3. The numbers of shards of the members are as even as possible.
 * 4. As many copies as possible stay where they are.
 *
 * This is a flow of minimum cost from the rows to the members, with one cost for each property. The planner adds one copy after
 * the other along the cheapest path, on which members can pass copies on. A greedy choice is shorter, but it can fill the
 * last rows only by moving copies that could have stayed.
 */
class Planner {
  readonly #before: PlacementTable;
  /** The zone of each member that can hold shards. Members without one count as different zones. */
  readonly #zones: ReadonlyMap<string, string>;
  readonly #copies: number;
  readonly #rows: string[][];
  readonly #loads = new Map<string, number>();
  /** A change of one property outweighs all possible changes of the next. */
  readonly #loadCost: number;
  readonly #zoneCost: number;

  constructor({ members, placement = [], copies = 0 }: Placed) {
    const staying = members.filter((member) => !member.isLeaving && !isNew(member));
    this.#before = placement;
    this.#zones = new Map(staying.map(({ name, zone }) => [name, zone ?? ` ${name}`]));
    this.#copies = Math.min(copies, staying.length);
    this.#rows = placement.map(() => []);
    this.#loadCost = placement.length * copies + 1;
    this.#zoneCost = this.#loadCost * this.#loadCost * placement.length;
  }

  solve(): PlacementTable {
    if (this.#copies === 0) return this.#before;
    for (let copy = 0; copy < this.#copies; copy++)
      for (let shard = 1; shard < this.#rows.length; shard++) this.#addCopy(shard);
    return this.#rows;
  }

  #addCopy(shard: ShardId): void {
    const steps = this.#cheapestSteps(shard);
    const total = (name: string) =>
      (steps.get(name)?.cost ?? 0) + this.#loadCost * (this.#loads.get(name) ?? 0);
    let name: string | undefined = [...steps.keys()].reduce((best, other) =>
      total(other) < total(best) ? other : best,
    );
    this.#loads.set(name, (this.#loads.get(name) ?? 0) + 1);
    while (name !== undefined) {
      const { shard, from } = steps.get(name) as Step;
      this.#rows[shard] = [...(this.#rows[shard] ?? []).filter((other) => other !== from), name];
      name = from;
    }
  }

  /** Returns the cheapest way to each member for a further copy of `first` (Bellman and Ford, with a queue). */
  #cheapestSteps(first: ShardId): Map<string, Step> {
    const steps = new Map<string, Step>();
    const changed = new Set<string>();
    const offer = (shard: ShardId, from: string | undefined, costBefore: number) => {
      const row = this.#rows[shard] ?? [];
      const others = row.filter((name) => name !== from);
      const saved = from === undefined ? 0 : this.#costOf(shard, others, from);
      for (const to of this.#zones.keys()) {
        if (row.includes(to)) continue;
        const cost = costBefore - saved + this.#costOf(shard, others, to);
        if (cost >= (steps.get(to)?.cost ?? Number.POSITIVE_INFINITY)) continue;
        steps.set(to, { cost, shard, from });
        changed.add(to);
      }
    };
    offer(first, undefined, 0);
    for (const from of changed) {
      changed.delete(from);
      for (const [shard, row] of this.#rows.entries())
        if (shard !== first && row.includes(from)) offer(shard, from, steps.get(from)?.cost ?? 0);
    }
    return steps;
  }

  /** The cost of a copy of `shard` on the member `name`, beside those on `others`. */
  #costOf(shard: ShardId, others: readonly string[], name: string): number {
    const zone = this.#zones.get(name);
    const neighbours = others.filter((other) => this.#zones.get(other) === zone).length;
    return neighbours * this.#zoneCost + Number(!this.#before[shard]?.includes(name));
  }
}
