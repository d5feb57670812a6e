import { describe, expect, it } from 'vitest';
import { Proposals } from '../../src/cluster/shard/proposals.js';

describe('proposals', () => {
  const run = (bytes: number): Uint8Array => new Uint8Array(bytes);

  it('are appended at once while few entries are in progress, and wait otherwise', () => {
    const proposals = new Proposals();
    proposals.add(1, [run(10), run(20)]);
    proposals.add(2, [run(30)]);
    expect(proposals.next(4)).toEqual([]);
    expect(proposals.next(3)).toHaveLength(3);
    proposals.taken(3);
    expect(proposals.waiting).toBe(false);
  });

  it('share entries of a limited size, unless one run is larger', () => {
    const proposals = new Proposals();
    proposals.add(1, [run(1_000_000), run(200_000), run(100_000)]);
    expect(proposals.next(0)).toHaveLength(1);
    proposals.taken(1);
    expect(proposals.next(0)).toHaveLength(1);
  });

  it('of several processes take turns', () => {
    const proposals = new Proposals();
    proposals.add(1, [run(200_000), run(200_001), run(200_002)]);
    proposals.add(2, [run(1), run(2)]);
    const entries: number[][] = [];
    while (proposals.waiting) {
      const runs = proposals.next(0);
      entries.push(runs.map(({ length }) => length));
      proposals.taken(runs.length);
    }
    expect(entries).toEqual([[200_000, 1], [200_001, 2], [200_002]]);
  });

  it('are refused above the limit', () => {
    const proposals = new Proposals();
    expect(proposals.add(1, [run(33 * 1024 * 1024)])).toBe(true);
    expect(proposals.add(1, [run(1)])).toBe(false);
    expect([...proposals.drop()]).toEqual([1]);
    expect(proposals.add(1, [run(1)])).toBe(true);
  });
});

it('a full queue refuses only the senders that have runs in it', () => {
  const proposals = new Proposals();
  proposals.add(1, [new Uint8Array(33 * 1024 * 1024)]);
  expect([1, 2, 2].map((from) => proposals.add(from, [new Uint8Array(1)]))).toEqual([false, true, false]);
});
