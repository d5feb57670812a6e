import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Elections } from './checkers/elections.ts';
import { ListHistory, linearizable, type Push, type Read } from './checkers/lists.ts';
import { Logs } from './checkers/logs.ts';
import { type Call, ConnectionOrder } from './checkers/order.ts';

const push = (start: number, end: number): Push => ({
  element: '',
  start,
  end,
  outcome: 'unknown',
  length: 0,
});
const read = (start: number, end: number, length: number): Read => ({ start, end, length });

/** Tries every order of the calls in which a call that ended before another one started comes first. */
function hasOrder(pushes: readonly Push[], reads: readonly Read[], length = 0): boolean {
  const rest = [...pushes, ...reads];
  if (rest.length === 0) return true;
  const earliestEnd = Math.min(...rest.map(({ end }) => end));
  const [next, ...later] = pushes;
  if (next !== undefined && next.start <= earliestEnd && hasOrder(later, reads, length + 1)) return true;
  return reads.some(
    (one, at) =>
      one.length === length &&
      one.start <= earliestEnd &&
      hasOrder(
        pushes,
        reads.filter((_, other) => other !== at),
        length,
      ),
  );
}

describe('the checker of lists', () => {
  it('accepts calls that overlap in either order', () => {
    expect(linearizable([push(0, 10)], [read(5, 6, 0), read(7, 8, 1)])).toBe(true);
    expect(linearizable([push(0, 10)], [read(5, 6, 1), read(7, 8, 1)])).toBe(true);
  });

  it('finds a stale read', () => {
    expect(linearizable([push(0, 1)], [read(2, 3, 0)])).toBe(false);
    expect(linearizable([push(0, 10)], [read(2, 3, 1), read(4, 5, 0)])).toBe(false);
  });

  it('agrees with a search through all orders', async () => {
    const interval = fc.tuple(fc.nat(12), fc.integer({ min: 1, max: 6 }), fc.boolean());
    const pushes = interval.map(([start, length, ends]) => push(start, ends ? start + length + 0.5 : 1e9));
    const reads = fc
      .tuple(interval, fc.nat(3))
      .map(([[start, length], value]) => read(start, start + length + 0.5, value));
    const calls = fc.tuple(fc.array(pushes, { maxLength: 3 }), fc.array(reads, { maxLength: 4 }));
    await fc.assert(
      fc.property(calls, ([written, seen]) => {
        expect(linearizable(written, seen)).toBe(hasOrder(written, seen));
      }),
      { numRuns: 2_000 },
    );
  });

  it('finds writes that are lost, repeated or refused', () => {
    const list = new ListHistory('k');
    const first = list.begin('a', 1);
    list.executed(first, 1, 2);
    list.begin('b', 3).outcome = 'refused';
    expect(() => list.check(['a'])).not.toThrow();
    expect(() => list.check([])).toThrow('lost write');
    expect(() => list.check(['a', 'a'])).toThrow('exactly once');
    expect(() => list.check(['a', 'b'])).toThrow('refused write');
    expect(() => list.check(['a', 'c'])).toThrow('known element');
  });

  it('compares a read with the writes that were acknowledged before it', () => {
    const list = new ListHistory('k');
    list.executed(list.begin('a', 1), 1, 5);
    expect(() => list.read('leased', 4, 9, 0)).not.toThrow();
    expect(() => list.read('leased', 6, 9, 0)).toThrow('fresh leased read');
  });
});

describe('the checkers of a shard', () => {
  it('permit one leader for each term, also a late one of an earlier term (TE14)', () => {
    const elections = new Elections();
    elections.leads(1, 5);
    elections.leads(2, 4);
    expect(() => elections.leads(3, 5)).toThrow('election safety');
  });

  it('find peers that apply different entries or reach different states', () => {
    const entry = { index: 1, term: 1, checksum: 7, digest: 'x' };
    const logs = new Logs();
    expect(logs.applies(1, entry, 1)).toBe(true);
    expect(logs.applies(2, entry, 1)).toBe(false);
    expect(() => logs.applies(3, { ...entry, checksum: 8 }, 1)).toThrow('state machine safety');
    expect(() => logs.applies(3, { ...entry, digest: 'y' }, 1)).toThrow('equal states');
    expect(() => logs.leads(3, 2, () => false)).toThrow('leader completeness');
    // A late winner of an earlier term is legal, and cannot commit.
    expect(() => logs.leads(3, 1, () => false)).not.toThrow();
  });
});

describe('the checker of connections', () => {
  const call = (list: string, length?: number, start = 0, end = 10): Call => ({
    text: list,
    list,
    start,
    ...(length !== undefined && { reply: { end, length } }),
  });
  /** The only write to a list. */
  const write = (list: string, isAnswered = true) => ({
    ...call(list, isAnswered ? 1 : undefined),
    element: list,
  });
  const checking = (...connections: Call[][]) => {
    const order = new ConnectionOrder();
    for (const [name, calls] of connections.entries()) for (const one of calls) order.begin(`${name}`, one);
    return () => order.check(new Map(['a', 'b'].map((list) => [list, [list]])));
  };

  it('accepts reads that see exactly the earlier writes', () => {
    expect(checking([call('a', 0), write('a'), call('a', 1)])).not.toThrow();
  });

  it('finds a read that misses an earlier write, sees a later one, or is older than an earlier read', () => {
    expect(checking([write('a'), call('a', 0)])).toThrow(/must follow/);
    expect(checking([call('a', 1), write('a')])).toThrow(/must follow/);
    expect(checking([write('a')], [call('a', 1), call('a', 0)])).toThrow(/must follow/);
  });

  it('lets a write with an unknown outcome take effect late, but not early', () => {
    expect(checking([write('a', false), call('a', 0)])).not.toThrow();
    expect(checking([call('a', 1), write('a', false)])).toThrow(/must follow/);
  });

  it('finds writes to two lists that other connections see in the wrong order', () => {
    const writes = [write('a'), write('b')];
    expect(checking(writes, [call('b', 1), call('a', 0)])).toThrow(/must follow/);
    expect(checking(writes, [call('b', 1, 1, 2)], [call('a', 0, 3, 4)])).toThrow(/the later call/);
    expect(checking(writes, [call('b', 1, 1, 3)], [call('a', 0, 2, 4)])).not.toThrow();
  });
});
