import { describe, expect, it } from 'vitest';
import {
  compactIndex,
  indexForStandbys,
  keptBytesMax,
  writeRate,
} from '../../../src/cluster/shard/compaction.ts';
import { LogBudget } from '../../../src/cluster/snapshot/log-budget.ts';
import type { FollowerStatus } from '../../../src/raft/types.ts';

const follower = (id: number, match: number, state: FollowerStatus['state']): FollowerStatus => {
  return { id, votes: true, match, state, lostState: false, lacksData: false, isReplaying: false };
};

/** A leader of two followers, with a log of 1,000 entries of 1,000 bytes. */
const leader = (...followers: FollowerStatus[]) => ({
  followers: () => followers,
  bytesAfter: (index: number) => (1_000 - index) * 1_000,
});

describe('the write rate', () => {
  const bytesMax = 1_000_000;
  const alone = { shardCount: 1, otherLagBytes: 0 };

  it('is unlimited while followers keep up', () => {
    const raft = leader(follower(2, 999, 'replicate'), follower(3, 0, 'replicate'));
    expect(writeRate(raft, new Map(), alone, bytesMax)).toBe(Number.POSITIVE_INFINITY);
    expect(writeRate(raft, new Map([[2, 900]]), alone, bytesMax)).toBe(Number.POSITIVE_INFINITY);
  });

  it('is throttled while a follower catches up after a snapshot, so that it never needs another', () => {
    const loading = leader(follower(2, 0, 'snapshot'), follower(3, 1_000, 'replicate'));
    expect(writeRate(loading, new Map([[2, 600]]), alone, bytesMax)).toBe(Number.POSITIVE_INFINITY);
    expect(writeRate(loading, new Map([[2, 400]]), alone, 100 * bytesMax)).toBe(Number.POSITIVE_INFINITY);
    const rate = writeRate(loading, new Map([[2, 400]]), alone, bytesMax);
    expect(rate).toBeLessThan(Number.POSITIVE_INFINITY);
    expect(rate).toBeGreaterThan(0);
  });
});

describe('the log for standbys (S5)', () => {
  const base = { index: 100, term: 1 };
  const needed = (hasAbsentStandby: boolean, ...followers: FollowerStatus[]) =>
    indexForStandbys({ ...leader(...followers), base }, { isStandby: (id) => id > 2, hasAbsentStandby });

  it('follows the slowest standby, and no other follower', () => {
    const member = follower(2, 200, 'replicate');
    expect(needed(false, member)).toBeUndefined();
    expect(needed(false, member, follower(3, 900, 'replicate'), follower(4, 800, 'replicate'))).toBe(800);
  });

  it('stays while a standby is absent, or has just reconnected', () => {
    expect(needed(true, follower(3, 900, 'replicate'))).toBe(base.index);
    expect(needed(false, follower(3, 0, 'probe'))).toBe(base.index);
  });
});

describe('the shards of a process (S5)', () => {
  const MiB = 2 ** 20;
  /** Returns how many entries of 1 MiB shard 0 keeps, and its rate of writes, if its follower lacks `lag` of them. */
  function decide(budget: LogBudget, lag: number) {
    const raft = {
      followers: () => [follower(2, 1_000 - lag, 'replicate')],
      bytesAfter: (index: number) => (1_000 - index) * MiB,
      lowestIndexWithin: (index: number, bytes: number) => index - Math.floor(bytes / MiB),
    };
    const [allowance, sent] = [budget.allowanceOf(0), new Map([[2, 0]])];
    const kept = 1_000 - compactIndex(raft, { index: 1_000, term: 1 }, allowance, sent);
    return { kept, isSlowed: Number.isFinite(writeRate(raft, sent, allowance)) };
  }

  it('do not throttle writes for a new follower that starts a large log on disk', () => {
    const raft = { followers: () => [follower(2, 0, 'snapshot')], bytesAfter: () => 390 * MiB };
    const allowance = new LogBudget(400 * MiB, 1).allowanceOf(0);
    const rate = writeRate(raft, new Map([[2, 0]]), allowance, keptBytesMax(allowance, true));
    expect(rate).toBe(Number.POSITIVE_INFINITY);
  });

  it('share one budget for the entries retained for followers', () => {
    const budget = new LogBudget(64 * MiB, 16);
    expect(decide(budget, 100)).toEqual({ kept: 100, isSlowed: false });
    budget.usageOf(1).lagBytes = 200 * MiB;
    expect(decide(budget, 100)).toEqual({ kept: 56, isSlowed: true });
    budget.usageOf(1).lagBytes = 300 * MiB;
    expect(decide(budget, 5)).toEqual({ kept: 5, isSlowed: false });
  });

  it('retain old entries in the shards that receive the writes', () => {
    const budget = new LogBudget(64 * MiB, 16);
    budget.compacted(0, 64 * MiB);
    expect(decide(budget, 0).kept).toBe(16);
    budget.compacted(1, 32 * MiB);
    expect(decide(budget, 0).kept).toBe(8);
  });

  it('get a larger default budget as their data grows, but keep a configured budget', () => {
    const budgetMiB = (
      configured: number | undefined,
      shards: number,
      shardMiB: number,
      isDurable = true,
    ) => {
      const budget = new LogBudget(configured, shards, isDurable);
      for (let shard = 0; shard < shards; shard++) budget.usageOf(shard).dataBytes = shardMiB * MiB;
      return budget.bytesMax / MiB;
    };
    expect([0, 12, 96, 768].map((size) => budgetMiB(undefined, 16, size))).toEqual([64, 64, 512, 4096]);
    expect([budgetMiB(undefined, 1, 1200), budgetMiB(8 * MiB, 16, 1024)]).toEqual([400, 8]);
    expect(budgetMiB(undefined, 1, 1200, false)).toBe(64);
  });

  it('take a snapshot for work in proportion to their data', () => {
    const budget = new LogBudget(undefined, 2, true);
    Object.assign(budget.usageOf(0), { coverableBytes: MiB, coverableMs: 2_000 });
    Object.assign(budget.usageOf(1), { coverableBytes: 100, coverableMs: 3_000 });
    const due = (dataBytes: number) => {
      budget.usageOf(0).dataBytes = dataBytes;
      return [0, 1].filter((shard) => budget.isDue(shard, 1));
    };
    expect([due(0), due(5e8), due(1e9)]).toEqual([[1], [1], []]);
  });

  it('take the snapshot that frees the most, and a second one only at twice the limit', () => {
    const budget = new LogBudget(100, 3);
    const due = (...sizes: number[]) => {
      for (const [shard, bytes] of sizes.entries()) budget.usageOf(shard).coverableBytes = bytes;
      return [...sizes.keys()].filter((shard) => budget.isDue(shard, 1));
    };
    expect([due(0, 99, 0), due(30, 50, 40)]).toEqual([[], [1]]);
    budget.usageOf(1).saves = 1;
    expect([due(60, 0, 70), due(100, 0, 110)]).toEqual([[], [2]]);
  });
});
