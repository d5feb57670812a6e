/** What a process infers from the connections that its peers report (rules C13, C17 and C18). */
import { describe, expect, it } from 'vitest';
import { Mesh } from '../../../src/cluster/members/mesh.ts';
import { REPORT } from '../../../src/cluster/reports/report-shape.ts';
import { decodeJson } from '../../../src/net/codec/json-body.ts';
import { rowOf } from '../connected.ts';

const FIVE = { voters: [1, 2, 3, 4, 5] };

/** Returns what process 1 knows of five processes, of which all are connected except for the `cut` pairs, such as 23. */
function meshWithout(cut: readonly number[], sharesCluster = () => true): Mesh {
  const neighboursOf = (id: number) =>
    FIVE.voters.filter(
      (other) => other !== id && !cut.includes(10 * id + other) && !cut.includes(10 * other + id),
    );
  const linksOf = (id: number) => neighboursOf(id).map((other) => ({ id: other, host: `10.0.0.${other}` }));
  const peers = neighboursOf(1).map((id) => [id, rowOf(id, { links: linksOf(id) })] as const);
  return new Mesh({ self: 1, connected: new Map(peers), sharesCluster });
}

describe('the remaining four of five voters', () => {
  it.each([
    ['one connection is missing', [23], []],
    ['one of them reaches no other', [23, 24, 25], []],
    ['they form a ring', [23, 45], [2, 3, 4, 5]],
    ['they form a star', [23, 24, 34], [2, 3, 4]],
  ])('need three that are pairwise connected: %s', (_, cut, split) => {
    expect(meshWithout(cut).splitAmong(FIVE, [2, 3, 4, 5])).toEqual(split);
  });
});

it('a missing connection delays open() only if the next stop would depend on it', () => {
  expect(meshWithout([12]).blocksNextStop({ voters: [1, 2, 3] })).toBe(true);
  expect(meshWithout([12]).blocksNextStop(FIVE)).toBe(false);
  expect(meshWithout([23]).blocksNextStop({ voters: [1, 2, 3] })).toBe(false);
  // Process 2 is down, so waiting would not help.
  expect(meshWithout([12, 23, 24, 25]).blocksNextStop({ voters: [1, 2, 3] })).toBe(false);
});

describe('a reported address', () => {
  const members = [
    { id: 2, name: 'b', address: 'b.test:7002' },
    { id: 3, name: 'c', address: '192.0.2.3:7003' },
    { id: 4, name: 'd', address: '' },
  ];

  it('is dialed only for a disconnected member whose IP address is not in the log', () => {
    expect(meshWithout([12, 13, 14]).learnedTargets(members, 7600)).toEqual([
      { id: 2, name: 'b', address: '10.0.0.2:7002', isLearned: true },
      { id: 4, name: 'd', address: '10.0.0.4:7600', isLearned: true },
    ]);
    expect(meshWithout([15]).learnedTargets(members, 7600)).toEqual([]);
  });

  it('is ignored if a process of another cluster reports it', () => {
    expect(meshWithout([12], () => false).learnedTargets(members, 7600)).toEqual([]);
  });

  it.each([['2'], [[null]], [[{ id: '2' }]], [[{ id: 2, host: 7 }]], [[{ id: 2, host: 'evil.test' }]]])(
    'closes the connection if it is malformed: %j',
    (links) => {
      const body = Buffer.from(JSON.stringify({ clusterId: '', reach: 0, shards: [], links }));
      expect(() => decodeJson(body, REPORT, 'report')).toThrow(/invalid links/);
    },
  );
});
