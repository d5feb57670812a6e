/** How per-shard memory budgets restrict membership changes and the order of their moves (rule H10). */
import { describe, expect, it, vi } from 'vitest';
import { LeaderReports } from '../../../src/cluster/leader-reports.ts';
import { memoryConflict, partsOf } from '../../../src/cluster/partial/budgets.ts';
import { Moves } from '../../../src/cluster/partial/moves.ts';
import { firstPlacement } from '../../../src/cluster/partial/placement-table.ts';
import type { MaxMemoryPolicy } from '../../../src/native/addon.ts';
import type { Configuration, Member } from '../../../src/raft/configuration.ts';
import { membersOfRow } from '../../../src/raft/configuration.ts';
import { plannedMoves } from '../../support/planned-moves.ts';

// Planning all removals takes some seconds on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const membersOf = (zones: readonly (string | undefined)[]): Member[] =>
  zones.map((zone, at) => ({ name: 'abcdefgh'.charAt(at), address: '', id: at + 1, ...(zone && { zone }) }));

function clusterOf(members: Member[], shards: number, copies: number): Configuration {
  return { members, outgoing: [], copies, placement: firstPlacement(members, shards, copies) };
}

function withLeaving(configuration: Configuration, name: string): Configuration {
  const members = configuration.members.map((one): Member => {
    return one.name === name ? { ...one, isLeaving: true } : one;
  });
  return { ...configuration, members };
}

/** Adds the reports of shards that have followed their rows. With a policy, each uses a quarter of the limit. */
function report(
  reports: LeaderReports,
  configuration: Configuration,
  policy?: MaxMemoryPolicy,
): LeaderReports {
  for (const shard of configuration.placement?.keys() ?? []) {
    const row = membersOfRow(configuration, shard);
    const [voters, copies] = [row.map(({ id }) => id), row.map(({ name }) => name)];
    const memory = policy && { usedBytes: 250, memoryLimit: { maxMemory: 1_000, policy } };
    reports.add([
      { shard, term: 1, voters, current: voters, copies, revision: 1, version: { current: 1 }, ...memory },
    ]);
  }
  return reports;
}

const noReports = () => new LeaderReports({ now: () => 0 });

/** Makes all changes that are possible. `parts` has the divisor before the first one and after each. */
function settle(first: Configuration, policy?: MaxMemoryPolicy, absent = '') {
  const reports = noReports();
  const moves = new Moves(reports, () => []);
  const parts: number[] = [];
  let last = first;
  for (let next: Configuration | undefined = first; next !== undefined;) {
    last = next;
    parts.push(partsOf(last.placement ?? []));
    report(reports, last, policy);
    next = moves.next(last, ({ name }) => name !== absent);
  }
  return { parts, last, moves };
}

function* clusters(): Iterable<Configuration> {
  for (let count = 2; count <= 8; count++)
    for (const zones of [0, 2, 3]) {
      const members = membersOf(
        Array.from({ length: count }, (_, at) => (zones ? `z${at % zones}` : undefined)),
      );
      for (const shards of [2, 4, 7, 16])
        for (const copies of [1, 2, 3]) yield clusterOf(members, shards, copies);
    }
}

describe('shard moves', () => {
  it('for a removal never shrink the budgets below their size before and after it', () => {
    for (const cluster of clusters())
      for (const { name } of cluster.members) {
        const { parts, last } = settle(withLeaving(cluster, name));
        const what = `${name} leaves ${JSON.stringify(cluster)}: ${parts}`;
        expect(last.members.length, what).toBe(cluster.members.length - 1);
        expect(Math.max(...parts), what).toBe(Math.max(parts[0] ?? 0, parts.at(-1) ?? 0));
      }
  });

  it('start even if full members have to swap shards', () => {
    const placement = [[], ['a', 'b'], ['c', 'd']];
    const members = membersOf(['east', 'east', 'west', 'west']);
    expect(settle({ members, outgoing: [], copies: 2, placement }).parts).toEqual([2, 3, 2]);
  });
});

describe('a member in a new zone', () => {
  const east = ['east', 'east', 'east', 'east'];
  const current = clusterOf(membersOf(east), 5, 2);
  const members = membersOf([...east, 'west']);

  it('is refused if a shard would exceed its budget, unless it can evict any key', () => {
    const conflict = (policy?: MaxMemoryPolicy, next = members) =>
      memoryConflict(
        current,
        next,
        policy ? { maxMemory: 1_000, policy } : null,
        report(noReports(), current, policy),
      );
    for (const policy of ['noeviction', 'volatile-lru', 'volatile-ttl'] as const)
      expect(conflict(policy)).toEqual({ reason: expect.stringContaining('could only use 200') });
    expect(conflict('allkeys-lru')).toBeUndefined();
    expect(conflict(undefined)).toBeUndefined();
    expect(conflict('noeviction', membersOf([...east, 'east']))).toBeUndefined();
  });

  it("is checked against each shard's limit", () => {
    const reports = report(noReports(), current, 'allkeys-lru');
    const memoryLimit = { maxMemory: 900, policy: 'noeviction' } as const;
    reports.add([reports.get(3) ?? []].flat().map((old) => ({ ...old, memoryLimit })));
    expect(memoryConflict(current, members, null, reports)?.reason).toMatch(/^shard 3 .* could only use 180/);
  });

  it('waits for new reports after the limit changes', () => {
    const reports = report(noReports(), current, 'noeviction');
    const raised = { maxMemory: 2_000, policy: 'noeviction' } as const;
    expect(memoryConflict(current, members, raised, reports)).toMatchObject({ isPending: true });
  });

  it("waits for a shard's first report until it is overdue", () => {
    let now = 0;
    const reports = new LeaderReports({ now: () => now });
    expect(memoryConflict(current, members, null, reports)).toMatchObject({ isPending: true });
    expect(memoryConflict(current, membersOf([...east, 'east']), null, reports)).toBeUndefined();
    now = 60_000;
    expect(memoryConflict(current, members, null, reports)).toBeUndefined();
  });

  it('receives only the shards that fit, if no request was checked', () => {
    const { parts, last, moves } = settle({ ...current, members }, 'noeviction');
    expect(Math.max(...parts)).toBe(4);
    expect(moves.replyWhileMoving(last, 'e', () => true)).toMatchObject({
      reason: expect.stringMatching(/^cannot move .* to e: .* could only use 200/),
    });
    expect(plannedMoves(settle(last, 'allkeys-lru').last)).toEqual([]);
  });
});

it('a lost copy is replaced even if that puts the shards over budget', () => {
  const cluster = clusterOf(membersOf(['x', 'y', 'z']), 5, 2);
  const leaving = withLeaving(cluster, 'a');
  expect(settle(leaving, 'noeviction').parts.at(-1)).toBe(4);
  expect(settle(leaving, 'noeviction', 'a').parts.at(-1)).toBe(5);
  expect(settle({ ...cluster, members: cluster.members.slice(1) }, 'noeviction').parts.at(-1)).toBe(5);
});
