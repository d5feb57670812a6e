/** How a recovery chooses its survivors (rule H11). */
import { describe, expect, it } from 'vitest';
import {
  continuedEnds,
  gapOf,
  lateSurvivor,
  planFirstShard,
  planRecoveries,
  surveyedGenerations,
  withRecoveries,
} from '../../../src/cluster/partial/recovery-plan.ts';
import type { ShardCopy, Survey } from '../../../src/engine/partial-requests.ts';
import type { Configuration } from '../../../src/raft/configuration.ts';
import { startOf } from '../../../src/raft/partial/generation.ts';

const nameOf = (id: number) => `p${id}`;
const DECIDED: Configuration = {
  members: [1, 2, 3, 4, 5].map((id) => ({ id, name: nameOf(id), address: `${nameOf(id)}:1` })),
  outgoing: [],
  placement: [[], ['p1', 'p2', 'p3']],
};
const FENCE = startOf(1).term;
const NO_COPY = { hasCopy: false, isComplete: false, last: { index: 0, term: 0 } };

const at = (index: number, generation = 0) => {
  const start = startOf(generation);
  return { last: { index: start.index + index, term: start.term + 1 }, term: start.term + 1 };
};

/** Returns the survey of a process. By default, it has a copy of shard 1, in which 1, 2 and 3 vote. */
function survey(id: number, connected: number[], copy: Partial<ShardCopy> = {}): Survey {
  const usual = { hasCopy: true, isComplete: true, isInContact: false, voters: [1, 2, 3], outgoing: [] };
  return {
    id,
    name: nameOf(id),
    mayVote: true,
    connected,
    shards: [{ shard: 1, ...usual, ...at(10), ...copy }],
  };
}

function recordedOn(id: number, isEmpty = false): Configuration {
  return { ...DECIDED, recoveries: [{ shard: 1, generation: 1, id, name: nameOf(id), isEmpty }] };
}

describe('the recovery plan for shard 0', () => {
  const ofFirst = (id: number, connected: number[], copy: Partial<ShardCopy> = {}) =>
    survey(id, connected, { shard: 0, voters: [1, 2, 3, 4, 5], ...copy });

  it('chooses the newest log, and the same one on each process', () => {
    const surveys = [ofFirst(1, [2]), ofFirst(2, [1])];
    for (const order of [surveys, surveys.toReversed()])
      expect(planFirstShard(DECIDED, order, undefined)).toMatchObject({ id: 1, generation: 30 });
    expect(planFirstShard(DECIDED, [ofFirst(1, [2]), ofFirst(2, [1], at(11))], undefined)?.id).toBe(2);
  });

  it('waits for its survivor, and chooses another if that survivor fails', () => {
    const begun = { id: 1, generation: 30 };
    expect(planFirstShard(DECIDED, [ofFirst(1, [])], begun)).toMatchObject({ ...begun, replaces: 30 });
    const fenced = [ofFirst(2, [3, 4]), ofFirst(3, [2, 4]), ofFirst(4, [2, 3])];
    expect(planFirstShard(DECIDED, fenced, undefined)).toBeUndefined();
    expect(planFirstShard(DECIDED, fenced, begun)).toMatchObject({ id: 2, generation: 60 });
  });

  it('gives the other shards no generation that the previous or the next cluster can use', () => {
    const shards = [...ofFirst(1, [], at(1, 30)).shards, ...survey(1, []).shards];
    const [planned] = planRecoveries(DECIDED, [{ ...survey(1, []), shards }], []);
    expect([planned?.generation, planned?.warning]).toEqual([31, undefined]);
    expect(() => planRecoveries(DECIDED, [survey(1, [], at(1, 29))], [])).toThrow('too often');
  });

  it('records the highest generation of each shard that a term has reached', () => {
    expect(surveyedGenerations(2, [survey(1, []), survey(2, [], { term: FENCE })])).toEqual([0, 1]);
  });

  it('is complete once the survivors have fully reconnected', () => {
    const before = [survey(1, [2, 3]), survey(2, [1, 3]), survey(3, [1, 2])];
    expect(lateSurvivor(before, [survey(1, [2]), survey(2, [1])])).toBe('p3');
    expect(lateSurvivor(before, [survey(1, [2, 3]), survey(2, [1]), survey(3, [1])])).toBe('p2');
    expect(lateSurvivor(before, before)).toBeUndefined();
  });
});

describe('a recovery plan', () => {
  it('is compared with the archive using the logs that it keeps (B6)', () => {
    const endsOf = (surveys: Survey[], emptyShards: number[]) =>
      continuedEnds(planRecoveries(DECIDED, surveys, emptyShards), surveys);
    const replica = { ...survey(6, [], at(20)), mayVote: false };
    expect(endsOf([survey(1, []), replica], [])).toEqual([{ shard: 1, last: at(10).last }]);
    const dropped = survey(1, [], { hasCopy: false });
    expect(endsOf([dropped, replica], [1])).toEqual([{ shard: 1, last: NO_COPY.last }]);
  });

  it('resumes a record only until its survivor has reached the generation', () => {
    const decided = recordedOn(4, true);
    const pending = planRecoveries(decided, [survey(4, [], { ...NO_COPY, term: FENCE })], []);
    expect(pending).toMatchObject([{ id: 4, generation: 1 }]);
    expect(withRecoveries(decided, pending)).toBeUndefined();

    const movedAway = [survey(4, [], { ...NO_COPY, ...at(5, 1) })];
    expect(() => planRecoveries(decided, movedAway, [])).toThrow('no copy is left of shard 1');
    const next = withRecoveries(decided, planRecoveries(decided, movedAway, [1]));
    expect(next?.recoveries).toMatchObject([{ id: 4, generation: 2, isEmpty: true }]);
  });

  it.each([
    ['another copy with the newest log can elect', {}],
    ['its leader was surveyed before its last entry', { ...at(9), isInContact: true }],
  ])('leaves a shard alone if %s', (_, second) => {
    const surveys = [survey(1, []), survey(2, [3], second), survey(3, [2], at(9))];
    expect(() => planRecoveries(DECIDED, surveys, [])).toThrow('needs no recovery');
  });

  it("does not let a shard's first few entries replace a replica's complete copy", () => {
    const surveys = [survey(4, [9], { ...at(2), isComplete: false }), { ...survey(9, [4]), mayVote: false }];
    expect(() => planRecoveries(DECIDED, surveys, [])).toThrow('p9');
  });

  it('recovers a shard although its leader has not yet noticed the loss', () => {
    expect(planRecoveries(DECIDED, [survey(1, [], { isInContact: true })], [])).toMatchObject([{ id: 1 }]);
  });

  it('ignores a leader from an earlier generation, and warns about its copy', () => {
    const surveys = [survey(1, [2], { isInContact: true, stalenessMs: 5 }), survey(2, [1])];
    const [planned] = planRecoveries(recordedOn(3), surveys, []);
    expect(planned).toMatchObject({ generation: 2, warning: expect.stringContaining('earlier recovery') });
    expect(planned).not.toHaveProperty('stalenessMs');
  });

  it('names a process that was not surveyed', () => {
    expect(gapOf(DECIDED, [survey(4, [5]), survey(5, [4])], 'p4')).toBeUndefined();
    expect(gapOf(DECIDED, [survey(4, [5]), survey(5, [4, 1])], 'p4')).toContain('p5 is connected to p1');
  });

  it('waits for the connection to a spare only on a member', () => {
    const surveys = [survey(4, [5]), survey(5, [4, 99])];
    expect(gapOf(DECIDED, surveys, 'p4')).toContain('p5 is connected to a spare');
    expect(() => gapOf(DECIDED, surveys, 'replica')).toThrow('Retry on a member, such as p5');
  });

  it('accepts only one of two plans, although the second planner has seen the fence', () => {
    const first = planRecoveries(DECIDED, [survey(1, [])], []);
    const second = planRecoveries(DECIDED, [survey(1, [], { term: FENCE })], []);
    const decided = withRecoveries(DECIDED, first) as Configuration;
    expect(decided.recoveries).toEqual(recordedOn(1).recoveries);
    expect(second).toMatchObject([{ generation: 2 }]);
    expect(withRecoveries(decided, second)).toBeUndefined();
  });

  it('uses a lagging copy only if no other is as recent, and warns', () => {
    const unproven = survey(4, [], { isComplete: false });
    const [preferred] = planRecoveries(DECIDED, [unproven, survey(5, [])], []);
    expect([preferred?.id, preferred?.warning]).toEqual([5, undefined]);
    expect(planRecoveries(DECIDED, [unproven], [])).toMatchObject([
      { id: 4, isEmpty: false, warning: expect.stringContaining('has not caught up') },
    ]);
    expect(() => planRecoveries(DECIDED, [unproven], [1])).toThrow('cannot be emptied');
  });
});
