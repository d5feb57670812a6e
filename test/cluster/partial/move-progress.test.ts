/** How a membership change tells advancing moves from stuck ones. */
import { describe, expect, it } from 'vitest';
import { LeaderReports } from '../../../src/cluster/leader-reports.ts';
import { Moves } from '../../../src/cluster/partial/moves.ts';
import {
  awaitsVoter,
  countsPredecessor,
  nextOfRow,
  replacesLostVote,
} from '../../../src/cluster/partial/row-members.ts';
import { MoveEvents } from '../../../src/cluster/partial/worker/move-events.ts';
import type { ShardReport } from '../../../src/cluster/protocol.ts';
import type { MemberReply } from '../../../src/engine/member-requests.ts';
import { Members, untilDone } from '../../../src/engine/members.ts';
import { MoveWatch } from '../../../src/engine/partial/move-watch.ts';
import { type Configuration, withOnlyVoter } from '../../../src/raft/configuration.ts';
import type { PendingMoves } from '../../../src/status/partial.ts';
import { activityText } from '../../../src/status/partial.ts';

function advances(...states: PendingMoves[]): boolean[] {
  const watch = new MoveWatch();
  return states.map((state) => watch.advances(state, 0));
}

describe('moves', () => {
  it('advance when fewer are left, but not when another change adds some', () => {
    const counts = [3, 3, 2, 5, 4].map((left) => ({ left }));
    expect(advances(...counts)).toEqual([true, false, true, false, true]);
  });

  it('advance during a transfer, unless it is retried endlessly', () => {
    const transfers = [...'1123344'].map((transfer) => ({ left: 2, transfer }));
    expect(advances(...transfers)).toEqual([true, true, true, true, true, false, false]);
    const next = { left: 1, transfer: '5' };
    expect(advances(...transfers, next, next).at(-1)).toBe(true);
  });

  it('advance in a fourth transfer that gets further than the earlier ones', () => {
    const failed = [...'123'].map((transfer) => ({ left: 2, transfer, sentBytes: 50 }));
    const fourth = [40, 60, 70, 70].map((sentBytes) => ({ left: 2, transfer: '4', sentBytes }));
    const fifth = { left: 2, transfer: '5', sentBytes: 70 };
    expect(advances({ left: 2 }, ...failed, ...fourth, fifth).slice(4)).toEqual([
      false,
      true,
      true,
      true,
      false,
    ]);
  });

  it('do not advance in a transfer that has sent nothing for minutes', () => {
    const watch = new MoveWatch();
    const at = (minutes: number, sentBytes: number) =>
      watch.advances({ left: 1, transfer: '1', sentBytes }, minutes * 60_000);
    expect([at(0, 0), at(0, 5), at(4, 5), at(6, 5), at(7, 6)]).toEqual([true, true, true, false, true]);
  });

  it.each([
    [
      'starts again with shard 0',
      (run: number) => [{ transfer: `0.${run}` }, { left: 2, transfer: `1.${run}` }],
    ],
    ['copies its other shards again', () => [{ left: 3 }, { left: 2 }]],
  ])('do not advance while a target is crash-looping, and %s', (_, statesOf) => {
    const runs = [...Array(9).keys()].flatMap<PendingMoves>(statesOf);
    expect(advances(...runs).slice(-6)).not.toContain(true);
    expect(advances(...runs, { left: 1 }).at(-1)).toBe(true);
  });

  it('advance only while the lag reaches new lows, which reset after a transfer', () => {
    const lags = [90, 80, 85, 82, 70].map((lag) => ({ left: 1, lag }));
    expect(advances(...lags).slice(1)).toEqual([true, false, false, true]);
    expect(advances(...lags, { left: 1, transfer: '1' }, { left: 1, lag: 500 }).at(-1)).toBe(true);
  });
});

describe('a membership change', () => {
  const change = (replies: MemberReply[]) =>
    untilDone({ action: 'add', name: 'd' }, async () => replies.shift() ?? { done: true }, 1);
  const moving = (moves: PendingMoves): MemberReply => ({ done: false, reason: 'the cause', moves });

  it('outlasts timeoutMs while its moves advance', async () => {
    const states = [
      { transfer: '0' },
      { left: 2 },
      { left: 2, transfer: '1' },
      { left: 2, lag: 9 },
      { left: 1 },
    ];
    expect(await change(states.map(moving))).toEqual({ done: true });
  });

  it('rejects with the reason when they are stuck', async () => {
    await expect(change([moving({ left: 2 }), moving({ left: 2 })])).rejects.toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringContaining('has made no progress for 1 ms: the cause'),
    });
  });
});

describe("a leader's reports", () => {
  const members = [...'abc'].map((name, at) => ({ name, address: '', id: at + 1 }));
  const placed = (name: string): Configuration => ({
    members,
    outgoing: [],
    copies: 1,
    placement: [[], [name]],
  });
  const reportsOf = () => new LeaderReports({ now: () => 0 });
  const report = (fields: Partial<ShardReport>): ShardReport[] => [
    {
      shard: 1,
      term: 7,
      voters: [1],
      current: [1],
      revision: 1,
      version: { current: 1 },
      copies: ['a'],
      ...fields,
    },
  ];

  it('show the progress in the status and in the reason', () => {
    const reports = reportsOf();
    const moves = new Moves(reports, () => []);
    const progress = { sentBytes: 120e6, totalBytes: 480e6 };
    reports.add(
      report({
        copying: [
          { id: 3, lag: 4 },
          { id: 2, transfer: 5, ...progress },
        ],
      }),
    );
    expect(moves.status(placed('b'))).toEqual([
      { shard: 1, from: 'a', to: 'b', isRunning: true, ...progress },
    ]);
    expect(moves.replyWhileMoving(placed('b'), 'b', () => true)).toEqual({
      done: false,
      reason: 'moving shard 1 from a to b (120 of about 480 MB sent, 1 move left)',
      moves: { left: 1, transfer: '1.7.5', sentBytes: 120e6 },
    });
  });

  it('show a member that is recopying its shards while its previous process has the vote', () => {
    const reports = reportsOf();
    const moves = new Moves(reports, () => []);
    const copying = [{ id: 1, transfer: 2, sentBytes: 1e6, totalBytes: 9e6 }];
    reports.add(report({ voters: [99], copying }));
    expect(moves.status(placed('a'))).toEqual([]);
    expect(moves.replyWhileMoving(placed('a'), 'c', () => true)).toEqual({
      done: false,
      reason: 'a is copying shard 1 again after its restart (1 of about 9 MB sent, 1 move left)',
      moves: { left: 1, transfer: '1.7.2', sentBytes: 1e6 },
    });
    reports.add(report({}));
    expect(moves.replyWhileMoving(placed('a'), 'c', () => true)).toBeUndefined();
  });

  it('finish a move, unless the table has already changed its target', () => {
    const [reports, seen] = [reportsOf(), [] as string[]];
    const events = new MoveEvents(reports, ({ from, to, state }) => seen.push(`${from}${to} ${state}`));
    reports.add(report({}));
    for (const name of 'aabbc') events.observe(placed(name), new Moves(reports, () => []));
    expect(seen.splice(0)).toEqual(['ab started', 'ab cancelled', 'bc started']);
    reports.add(report({ copies: ['c'] }));
    for (const name of 'cc') events.observe(placed(name), new Moves(reports, () => []));
    expect(seen).toEqual(['bc finished']);
  });
});

it.each([
  [true, /^the change is not complete after 1 ms: d is away\. .* d stays a member\. To undo it, remove d$/],
  [false, /^d is unchanged after 1 ms: d is away$/],
])('a timed-out addition reports whether it was recorded: %s', async (hasBegun, message) => {
  const ask = async () => ({ done: false, reason: 'd is away', hasBegun }) as const;
  await expect(untilDone({ action: 'add', name: 'd' }, ask, 1)).rejects.toThrow(message);
});

it('remove() reports a member that is gone before its first reply', async () => {
  const names = new Set(['d']);
  const change = async () => {
    names.delete('d');
    return { done: true } as const;
  };
  const members = new Members(
    async () => [],
    change,
    'a',
    (name) => names.has(name),
  );
  expect([await members.remove('d'), await members.remove('d')]).toEqual([true, false]);
});

it('a move without a target is described as dropping a copy', () => {
  expect(activityText({ shard: 3, from: 'f' })).toBe('f is dropping its copy of shard 3');
  expect(activityText({ shard: 3, from: 'f', to: 'a' })).toBe('moving shard 3 from f to a');
});

describe('c, restarted without its data while a shard moves from c to d,', () => {
  const members = [...'abcd'].map((name, at) => ({ id: at + 1, name, address: '' }));
  const decided: Configuration = { members, outgoing: [], revision: 1, placement: [[], [...'abd']] };
  const moving = { voters: [1, 2, 3], copies: [...'abc'] };
  const waits = (report: Parameters<typeof countsPredecessor>[3], ...down: number[]) =>
    countsPredecessor(decided, 1, { id: 5, name: 'c' }, report, (id) => !down.includes(id));

  it('waits until a report shows that the move is done, even before it knows its own vote', () => {
    const moved = { voters: [1, 2, 4], copies: [...'abd'] };
    expect([waits(undefined), waits(moving), waits(moved)]).toEqual([true, true, false]);
  });

  it('waits during the last step of the move, in which the lost vote has no name', () => {
    const replaced = { ...decided, members: members.map((one) => (one.id === 3 ? { ...one, id: 5 } : one)) };
    const lastStep = { voters: [1, 2, 4, 3], joint: [[1, 2, 4], moving.voters] } as const;
    expect(replacesLostVote(replaced, lastStep)).toBe(true);
    // An ordinary move, in which process 3 is still the voter of c, delays no start.
    expect(replacesLostVote(decided, lastStep)).toBe(false);
  });

  it('waits only if the target takes part, whether or not the other voters are running', () => {
    expect([waits(moving, 2), waits(moving, 4)]).toEqual([true, false]);
    expect(waits({ ...moving, copying: [{ id: 4 }] }, 4)).toBe(true);
  });
});

it('a closing voter waits for a running process that is a pending voter in its shard (C12)', () => {
  const members = [...'abcd'].map((name, at) => ({ id: at + 1, name, address: '' }));
  const decided: Configuration = { members, outgoing: [], revision: 1, placement: [[], [...'abd']] };
  const shardOf = (names: string, revision = 1): Configuration => ({
    members: members.filter(({ name }) => names.includes(name)),
    outgoing: [],
    revision,
  });
  const waits = (committed: Configuration, down = 0) =>
    awaitsVoter(committed, decided, 1, (id) => id !== down);
  expect([waits(shardOf('abc')), waits(shardOf('abc'), 4), waits(shardOf('abd'))]).toEqual([
    true,
    false,
    false,
  ]);
  // The shard knows a newer table than this process, which therefore cannot tell who is due a vote.
  expect(waits(shardOf('abd', 2))).toBe(true);
});

describe('a working shard after a recovery of shard 0', () => {
  it('keeps its voters, even if only the survivor votes there and the others have not reconnected', () => {
    const members = ['a', 'b', 'c'].map((name, at) => ({ name, address: name, id: at + 1 }));
    const decided = {
      members: withOnlyVoter(members, { name: 'a', address: 'a', id: 1 }),
      outgoing: [],
      placement: [[], ['a', 'b', 'c']],
    };
    const view = { isReadyToVote: () => false, isRunning: (id: number) => id === 1 };
    expect(nextOfRow({ members, outgoing: [] }, decided, 1, view)).toEqual(members);
  });
});
