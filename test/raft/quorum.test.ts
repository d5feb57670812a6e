import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FollowerField } from '../../src/raft/native-log.ts';
import { majority, quorumValue } from '../../src/raft/quorum.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { encodeFullMessage } from '../support/log-messages.ts';
import { steppedLog } from './stepped-log.ts';

/** The obvious way: the largest value that a majority of some subset agrees on. */
function obvious(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => b - a);
  return sorted[Math.floor(values.length / 2)] ?? Number.NEGATIVE_INFINITY;
}

/** The quorum index of a native leader with the id 1, if each process has the entries up to `durable[id - 1]` on disk. */
function nativeQuorum(
  durable: readonly number[],
  voters?: readonly MemberId[],
  outgoing: readonly MemberId[] = [],
): number {
  const { logs, log, queue } = steppedLog();
  const ids = durable.map((_, at) => at + 1);
  const fields = new Float64Array(ids.length * Object.keys(FollowerField).length);
  log.native.follow(1, 0);
  log.native.lead(0);
  log.native.setMembers(0, voters ?? ids, outgoing, ids.slice(1), fields);
  while (log.lastIndex < Math.max(...durable))
    if (log.append(0, 'normal', new Uint8Array()) === durable[0]) queue.finish(queue.added());
  logs.advance(0, 0, true);
  const reply = {
    type: 'appendReply',
    to: 1,
    term: 1,
    ok: true,
    hintIndex: 0,
    hintTerm: 0,
    sentAt: 0,
  } as const;
  for (const from of ids.slice(1)) {
    const frame = encodeFullMessage(0, { ...reply, from, index: durable[from - 1] ?? 0 });
    logs.receive(0, from, frame, 0, frame.length);
  }
  return log.native.quorumIndex();
}

describe('quorum (TR8)', () => {
  it.each([
    [[5], 5],
    [[5, 3], 3],
    [[0, 9], 0],
    [[5, 3, 1], 3],
    [[4, 4, 1, 1], 1],
    [[9, 7, 5, 3], 5],
    [[9, 7, 5, 3, 1], 5],
    [[2, 2, 2, 0, 0, 0, 9], 2],
  ])('%j commits %i', (values, index) => {
    expect(quorumValue(values)).toBe(index);
    expect(nativeQuorum(values)).toBe(index);
  });

  it('matches a naive implementation', async () => {
    const vectors = fc.array(
      fc.constantFrom(0, 1, 2, 3, Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY),
      {
        minLength: 1,
        maxLength: 9,
      },
    );
    await fc.assert(
      fc.property(vectors, (values) => {
        expect(quorumValue(values)).toBe(obvious(values));
      }),
      { numRuns: 500 },
    );
  });

  it('in the native log needs both majorities during a change, and ignores non-voters (C1, C9)', async () => {
    const ids = [1, 2, 3, 4, 5, 6, 7];
    const indexes = fc.array(fc.nat(4), { minLength: ids.length, maxLength: ids.length });
    await fc.assert(
      fc.property(
        indexes,
        fc.subarray(ids, { minLength: 1 }),
        fc.subarray(ids),
        (durable, voters, outgoing) => {
          const sets = [voters, outgoing].filter((set) => set.length > 0);
          const reached = sets.map((set) => obvious(set.map((id) => durable[id - 1] ?? 0)));
          expect(nativeQuorum(durable, voters, outgoing)).toBe(Math.min(...reached));
        },
      ),
    );
  });

  it('always intersects any other quorum', () => {
    for (let voters = 1; voters <= 9; voters++) expect(2 * majority(voters)).toBeGreaterThan(voters);
  });
});
