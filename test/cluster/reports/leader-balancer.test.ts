import { describe, expect, it } from 'vitest';
import type { DriverStatus } from '../../../src/cluster/protocol.ts';
import { LeaderBalancer, type LeaderTransfer } from '../../../src/cluster/reports/leader-balancer.ts';
import { rowOf } from '../connected.ts';

/** The status of shards with these leaders, as member 1 reports it. */
const shardsOf = (...leaders: number[]): DriverStatus[] =>
  leaders.map((leader, shard) => ({
    id: 1,
    shard,
    leader,
    role: leader === 1 ? 'leader' : 'follower',
    hasLeaderLease: leader === 1,
    hasReadLease: false,
    term: 1,
    commit: 0,
    applied: 0,
    lastIndex: 0,
    barrierUntil: 0,
    isReady: true,
    silentMs: 0,
    logBytes: 0,
    snapshotIndex: 0,
    voters: [1, 2, 3],
    current: [],
    voteState: 'voter',
    revision: 0,
    hasMajority: true,
    version: { current: 1, available: 1, blockedBy: [] },
  }));

/** A `LeaderBalancer` with its own table of connected processes. */
class TestBalancer extends LeaderBalancer {
  readonly #rows: Map<number, ReturnType<typeof rowOf>>;

  constructor(rows = new Map()) {
    super(rows);
    this.#rows = rows;
  }

  up(id: number, sinceMs: number): void {
    this.#rows.set(id, rowOf(id, undefined, { sinceMs }));
  }

  down(id: number): void {
    this.#rows.delete(id);
  }

  reported(id: number, reach: number): void {
    Object.assign(this.#rows.get(id) ?? {}, { report: { reach } });
  }
}

/** Member 1 of three, connected to both others for a minute. */
const settled = (): TestBalancer => {
  const balancer = new TestBalancer();
  for (const peer of [2, 3]) {
    balancer.up(peer, 0);
    balancer.reported(peer, 2);
  }
  return balancer;
};

const MINUTE = 60_000;

describe('the leader balancer', () => {
  it('never transfers a shard to a non-voter', () => {
    const balancer = settled();
    balancer.up(4, 0);
    balancer.reported(4, 9);
    const moves = balancer.moves(1, shardsOf(1, 1, 1, 2), MINUTE);
    expect(
      moves.concat(balancer.moves(1, shardsOf(1, 1, 1, 2), 2 * MINUTE)).map(({ to }) => to),
    ).not.toContain(4);
  });

  it.each([2, 9])('moves no shard until it has removed a member, whose reach is %i', (reach) => {
    const balancer = settled();
    balancer.reported(3, reach);
    const shards = shardsOf(1, 1, 1).map((status) =>
      status.shard === 0 ? { ...status, voters: [1, 2] } : status,
    );
    for (const nowMs of [MINUTE, 2 * MINUTE]) expect(balancer.moves(1, shards, nowMs)).toEqual([]);
  });

  it('balances a shard that keeps a lost voter after a recovery of shard 0', () => {
    const shards = shardsOf(1, 1, 1).map((status) =>
      status.shard === 0 ? status : { ...status, voters: [1, 2, 4] },
    );
    expect(settled().moves(1, shards, MINUTE)).toMatchObject([{ shard: 2, to: 2 }]);
  });

  it('hands a shard to a peer that leads at least two fewer, one at a time', () => {
    const balancer = settled();
    expect(balancer.moves(1, shardsOf(1, 1, 1, 2), MINUTE)).toMatchObject([{ shard: 2, to: 3 }]);
    expect(balancer.moves(1, shardsOf(1, 1, 1, 2), MINUTE + 1_000)).toEqual([]);
    expect(balancer.moves(1, shardsOf(1, 1, 1, 2), MINUTE + 5_000)).toMatchObject([{ shard: 2, to: 3 }]);
    expect(balancer.moves(1, shardsOf(3, 1, 1, 2), MINUTE + 10_000)).toEqual([]);
  });

  it('needs no lease, which a leader on a slow network never has', () => {
    const shards = shardsOf(1, 1, 1, 2).map((shard) => ({ ...shard, hasLeaderLease: false }));
    expect(settled().moves(1, shards, MINUTE)).toMatchObject([{ shard: 2, to: 3 }]);
  });

  it('distributes shards evenly, independent of the previous leaders', () => {
    const balancer = settled();
    const leaders = [1, 1, 1, 1, 1, 1];
    const moves: LeaderTransfer[] = [];
    for (let now = MINUTE; now < 2 * MINUTE; now += 500) {
      for (const move of balancer.moves(1, shardsOf(...leaders), now)) {
        leaders[move.shard] = move.to;
        moves.push(move);
      }
    }
    expect(leaders.toSorted()).toEqual([1, 1, 2, 2, 3, 3]);
    expect(moves).toHaveLength(4);
  });

  it('skips a peer that has just connected or is about to close', () => {
    const balancer = settled();
    balancer.down(3);
    balancer.up(3, MINUTE - 5_000);
    balancer.reported(3, 2);
    balancer.reported(2, 0);
    expect(balancer.moves(1, shardsOf(1, 1, 1), MINUTE)).toEqual([]);
    expect(balancer.moves(1, shardsOf(1, 1, 1), MINUTE + 5_000)).toMatchObject([{ shard: 2, to: 3 }]);
  });

  it('balances around a peer that is replaying a shard (G9)', () => {
    const replayed = (...numbers: number[]) =>
      shardsOf(1, 1, 1).map((status) => ({
        ...status,
        replaying: numbers.includes(status.shard) ? [2] : [],
      }));
    expect(settled().moves(1, replayed(), MINUTE)).toMatchObject([{ shard: 2, to: 2 }]);
    expect(settled().moves(1, replayed(2), MINUTE)).toMatchObject([{ shard: 1, to: 2 }]);
    expect(settled().moves(1, replayed(1, 2), MINUTE)).toMatchObject([{ shard: 2, to: 3 }]);
  });

  it('hands a shard to a better-connected peer even if it is replaying (G9)', () => {
    const balancer = settled();
    balancer.down(2);
    const shards = shardsOf(1).map((status) => ({ ...status, replaying: [3] }));
    balancer.moves(1, shards, MINUTE);
    expect(balancer.moves(1, shards, MINUTE + 1_500)).toMatchObject([{ shard: 0, to: 3 }]);
  });

  it('hands all shards to a peer that stays better connected', () => {
    const balancer = settled();
    balancer.down(2);
    expect(balancer.moves(1, shardsOf(1, 3), MINUTE)).toEqual([]);
    expect(balancer.moves(1, shardsOf(1, 3), MINUTE + 1_500)).toMatchObject([{ shard: 0, to: 3 }]);
    balancer.up(2, MINUTE + 1_600);
    expect(balancer.moves(1, shardsOf(1, 3), MINUTE + 1_600)).toEqual([]);
  });
});

it('a transfer stays announced until it must have failed', () => {
  const balancer = new TestBalancer();
  balancer.up(2, 0);
  balancer.reported(2, 1);
  const led = [0, 1].map((shard) => ({ shard, role: 'leader', leader: 1, voters: [1, 2], barrierUntil: 0 }));
  const announced = [20_000, 20_500, 24_000].map((nowMs) => {
    balancer.moves(1, led as never, nowMs);
    return [0, 1].filter((shard) => balancer.isResigning(shard));
  });
  expect(announced).toEqual([[1], [1], []]);
});
