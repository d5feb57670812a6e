/** Voter selection in a discovered cluster (rule C8), and decoding of roll call messages. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type RunningProcess, Succession } from '../../../src/cluster/members/succession.ts';
import {
  decodeRollCall,
  encodeRollCall,
  type RollCallMessage,
} from '../../../src/cluster/roll-call/messages.ts';
import { frameHeaderBytes } from '../../../src/net/codec/frame.ts';
import { type Departure, type Member, memberOf } from '../../../src/raft/configuration.ts';

/** Returns a listed process. Its host is `h` and its id, unless `more` has an address. */
function process(id: number, more: Partial<RunningProcess> = {}): RunningProcess {
  const { address = `h${id}:1` } = more;
  return {
    id,
    name: `p${id}`,
    peerKind: 'member',
    runId: 'r',
    listing: { address, isTrusted: true },
    address,
    ...more,
  };
}

interface Case {
  /** The first one leads. */
  readonly running: readonly RunningProcess[];
  readonly members: readonly RunningProcess[];
  readonly voters?: number;
  readonly isVolatile?: boolean;
  readonly departures?: readonly Departure[];
  readonly overdue?: readonly number[];
  readonly copying?: readonly number[];
}

function next({
  running,
  members,
  voters = 3,
  isVolatile = true,
  departures = [],
  overdue = [],
  copying = [],
}: Case): readonly Member[] {
  const [self = process(1), ...connected] = running;
  return new Succession(
    { members: members.map(memberOf), outgoing: [], departures },
    {
      self,
      connected,
      voters,
      passesToSpares: true,
      isVolatile,
      isReadyToVote: (id) => id !== self.id && !copying.includes(id),
      isOverdue: ({ id }) => overdue.includes(id),
      stays: () => true,
    },
  ).next();
}

const idsOf = (example: Case) => next(example).map(({ id }) => id);
const [p1, p2, p3, p4, p5] = [process(1), process(2), process(3), process(4), process(5)];
const members = [p1, p2, p3];
const closing = (isDurable: boolean) => [{ id: 3, runId: 'r', isDurable }];

describe('voter selection in a discovered cluster', () => {
  test('keeps the current voters if a change gains nothing', () => {
    expect(idsOf({ members, running: [...members, p4, p5] })).toEqual([1, 2, 3]);
    expect(idsOf({ members, running: [p1, p2, p4] })).toEqual([1, 2, 3]);
  });

  test('drops an overdue voter, and promotes a spare if there is one', () => {
    expect(idsOf({ members, running: [p1, p2, p4], overdue: [3] })).toEqual([1, 2, 4]);
    expect(idsOf({ members, running: [p1, p2], overdue: [3] })).toEqual([1, 2]);
  });

  test('adds voters only when all voters want more, so that no new process waits in vain', () => {
    const wanting = (id: number, voters: number) =>
      process(id, { listing: { address: `h${id}:1`, isTrusted: true, voters } });
    const running = [wanting(1, 5), wanting(2, 3), wanting(3, 5), wanting(4, 5)];
    expect(idsOf({ members, running, voters: 5 })).toEqual([1, 2, 3]);
    expect(idsOf({ members, running: running.with(1, wanting(2, 5)), voters: 5 })).toEqual([1, 2, 3, 4]);
  });

  test('replaces a voter with a directory only once its successor has the data', () => {
    expect(idsOf({ members, running: [p1, p2], overdue: [3], isVolatile: false })).toEqual([1, 2, 3]);
    const departures = closing(true);
    expect(idsOf({ members, departures, running: [...members, p4] })).toEqual([1, 2, 4]);
    expect(idsOf({ members, departures, running: [...members, p4], copying: [4] })).toEqual([1, 2, 3]);
    expect(idsOf({ members, departures: closing(false), running: members })).toEqual([1, 2]);
  });

  test('skips replicas, and processes that have not found themselves in the list', () => {
    const running = [p1, p2, process(4, { peerKind: 'replica' }), process(5, { address: '' })];
    expect(idsOf({ members: [p1, p2], running })).toEqual([1, 2]);
  });

  test('follows the voters option, and keeps the leader', () => {
    expect(idsOf({ members, running: [...members, p4, p5], voters: 5 })).toEqual([1, 2, 3, 4, 5]);
    expect(idsOf({ members: [p1, p2], running: [p1, p2], voters: 1 })).toEqual([1]);
  });

  test('converges on as many zones and hosts as possible', async () => {
    const places = fc.array(fc.tuple(fc.nat(2), fc.nat(2)), { minLength: 3, maxLength: 8 });
    await fc.assert(
      fc.property(places, (drawn) => {
        const running = drawn.map(([zone, host], at) =>
          process(at + 1, { zone: `z${zone}`, address: `h${zone}-${host}:${at + 1}` }),
        );
        let chosen = running.slice(0, 3);
        const step = () => {
          // A leader that loses its vote has passed the leadership on before.
          const ids = idsOf({ members: chosen, running: [...new Set([...chosen, ...running])] });
          return running.filter(({ id }) => ids.includes(id));
        };
        for (let steps = 0; steps < 4; steps++) chosen = step();
        expect(step()).toEqual(chosen);
        for (const placeOf of [
          ({ zone }: RunningProcess) => zone,
          ({ address }: RunningProcess) => address.split(':')[0],
        ])
          expect(new Set(chosen.map(placeOf)).size).toBe(Math.min(3, new Set(running.map(placeOf)).size));
      }),
    );
  });
});

describe('a roll call message', () => {
  const position = { term: 2_000_000_000, last: { index: 7, term: 3 } };
  const answer = {
    hasRecord: true,
    isOpen: true,
    mayLead: true,
    bootstrap: null,
    shards: [position, null],
    addresses: ['a:1'],
  };
  const messages: RollCallMessage[] = [
    { type: 'ask', round: 1 },
    { type: 'answer', round: 1, answer },
    { type: 'call', subject: 'bootstrap', term: 1_000_000_000, position, roll: [1, 2] },
    { type: 'vote', subject: 3, term: 1_000_000_000 },
  ];
  const decoded = (value: unknown) => decodeRollCall(Buffer.from(JSON.stringify(value)));

  test.each(messages)('$type survives a round trip', (message) => {
    expect(decodeRollCall(encodeRollCall(message).subarray(frameHeaderBytes))).toEqual(message);
  });

  test('with any other value in a field is accepted or refused with PROTOCOL', async () => {
    const fields = ['round', 'answer', 'subject', 'term', 'position', 'roll', ...Object.keys(answer)];
    const changes = fc.dictionary(fc.constantFrom(...fields), fc.jsonValue({ maxDepth: 2 }), { maxKeys: 2 });
    await fc.assert(
      fc.property(fc.constantFrom(...messages), changes, (message, changed) => {
        try {
          decoded({ ...message, answer: { ...answer, ...changed }, ...changed });
        } catch (error) {
          expect(error).toMatchObject({ code: 'PROTOCOL' });
        }
      }),
      { numRuns: 1_000 },
    );
    for (const malformed of [
      null,
      3,
      { type: 'vote', subject: -1, term: 1 },
      { type: 'answer', round: 1, answer: null },
    ])
      expect(() => decoded(malformed)).toThrow('malformed');
  });
});
