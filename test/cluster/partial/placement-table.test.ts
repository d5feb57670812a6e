import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { firstPlacement, targetOf, withMove } from '../../../src/cluster/partial/placement-table.ts';
import type { Member, Placed, PlacementTable } from '../../../src/raft/configuration.ts';
import { plannedMoves } from '../../support/planned-moves.ts';

const membersOf = (count: number, zones = 0): Member[] =>
  Array.from({ length: count }, (_, at) => ({
    name: `p${at}`,
    address: '',
    id: at + 1,
    ...(zones > 0 && { zone: `z${at % zones}` }),
  }));

const loadsOf = (members: readonly Member[], table: PlacementTable) =>
  members.map(({ name }) => table.filter((row) => row.includes(name)).length);

/** Returns the pairs of copies in one zone, the unevenness, and the number of new copies. Lower is better, in this order. */
function scoreOf({ members, placement = [] }: Placed, table: PlacementTable): number {
  const zoneOf = (name: string) => members.find((member) => member.name === name)?.zone ?? name;
  const pairs = table.flatMap((row) =>
    row.flatMap((name, at) => row.slice(at + 1).filter((other) => zoneOf(other) === zoneOf(name))),
  );
  const squares = loadsOf(members, table).reduce((sum, load) => sum + load * load, 0);
  const added = table.flatMap((row, shard) => row.filter((name) => !placement[shard]?.includes(name)));
  return pairs.length * 1e6 + squares * 1e3 + added.length;
}

function subsets(names: readonly string[], size: number): string[][] {
  return size === 0
    ? [[]]
    : names.flatMap((name, at) => subsets(names.slice(at + 1), size - 1).map((rest) => [name, ...rest]));
}

/** Any table and any members: rows can be short, and can name members that leave or do not exist. */
const placements = (membersMax: number, shardsMax: number) =>
  fc
    .record({ count: fc.integer({ min: 2, max: membersMax }), copies: fc.integer({ min: 1, max: 3 }) })
    .chain(({ count, copies }) => {
      const names = membersOf(count + 1).map(({ name }) => name);
      return fc
        .record({
          zones: fc.array(fc.constantFrom(undefined, 'x', 'y', 'z'), { minLength: count, maxLength: count }),
          rows: fc.array(fc.shuffledSubarray(names, { maxLength: copies }), {
            minLength: 1,
            maxLength: shardsMax,
            size: 'max',
          }),
          leaves: fc.boolean(),
        })
        .map(({ zones, rows, leaves }): Placed => {
          const members = membersOf(count).map((member, at): Member => {
            const zone = zones[at];
            return { ...member, ...(zone && { zone }), ...(leaves && at === 0 && { isLeaving: true }) };
          });
          return { members, copies, placement: [[], ...rows] };
        });
    });

describe('the placement table (H4)', () => {
  it('is optimal among all possible tables', async () => {
    await fc.assert(
      fc.property(placements(5, 3), (placed) => {
        const names = placed.members.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
        const rows = subsets(names, Math.min(placed.copies ?? 0, names.length));
        const tables = (placed.placement ?? [])
          .slice(1)
          .reduce<string[][][]>((all) => all.flatMap((table) => rows.map((row) => [...table, row])), [[[]]]);
        expect(scoreOf(placed, targetOf(placed))).toBe(
          Math.min(...tables.map((table) => scoreOf(placed, table))),
        );
      }),
      { numRuns: 300 },
    );
  });

  it('needs no further move after the planned ones, in any order', async () => {
    await fc.assert(
      fc.property(placements(12, 24), fc.boolean(), (placed, isReversed) => {
        const moves = isReversed ? plannedMoves(placed).toReversed() : plannedMoves(placed);
        const placement = moves.reduce(withMove, placed.placement ?? []);
        expect(plannedMoves({ ...placed, placement })).toEqual([]);
      }),
      { numRuns: 500 },
    );
  });

  it('swaps a copy within its zone to make room for another one', () => {
    const members = membersOf(5, 3).map(
      (member): Member => (member.name === 'p2' ? { ...member, isLeaving: true } : member),
    );
    const placement = [[], ['p0', 'p1', 'p4'], ['p3', 'p4', 'p0'], ['p0', 'p1', 'p2']];
    expect(plannedMoves({ members, placement, copies: 3 })).toEqual([{ shard: 3, from: 'p2', to: 'p3' }]);
  });

  it("moves only a new member's share", () => {
    for (let count = 3; count < 30; count += 4) {
      const moves = plannedMoves({
        members: membersOf(count + 1),
        copies: 3,
        placement: firstPlacement(membersOf(count), 64, 3),
      });
      expect(moves.map(({ to }) => to)).toEqual(Array(Math.floor((63 * 3) / (count + 1))).fill(`p${count}`));
    }
  });

  it('ignores a member that has never run, and keeps the rows of one that restarts', () => {
    const [first, ...others] = membersOf(4);
    const members = [
      { ...(first as Member), id: 0, hasLeft: true as const },
      ...others,
      { name: 'new', address: '', id: 0 },
    ];
    expect(plannedMoves({ members, copies: 3, placement: firstPlacement(membersOf(4), 16, 3) })).toEqual([]);
  });
});
