import { describe, expect, it } from 'vitest';
import { writeRate } from '../../src/cluster/shard/compaction.js';
import type { FollowerStatus } from '../../src/raft/types.js';

const follower = (id: number, match: number, state: FollowerStatus['state']): FollowerStatus => {
  return { id, votes: true, match, state, lostState: false, lacksData: false, isReplaying: false };
};

/** A leader of two followers, with a log of 1,000 entries of 1,000 bytes. */
const leader = (...followers: FollowerStatus[]) => ({
  followers: () => followers,
  bytesAfter: (index: number) => (1_000 - index) * 1_000,
});

describe('the rate of writes', () => {
  const bytesMax = 1_000_000;

  it('has no limit while followers follow', () => {
    const raft = leader(follower(2, 999, 'replicate'), follower(3, 0, 'replicate'));
    expect(writeRate(raft, new Map(), bytesMax)).toBe(Number.POSITIVE_INFINITY);
    expect(writeRate(raft, new Map([[2, 900]]), bytesMax)).toBe(Number.POSITIVE_INFINITY);
  });

  it('falls while a follower that was sent a snapshot lags, so that it never needs the next one', () => {
    const loading = leader(follower(2, 0, 'snapshot'), follower(3, 1_000, 'replicate'));
    expect(writeRate(loading, new Map([[2, 600]]), bytesMax)).toBe(Number.POSITIVE_INFINITY);
    expect(writeRate(loading, new Map([[2, 400]]), 100 * bytesMax)).toBe(Number.POSITIVE_INFINITY);
    const rate = writeRate(loading, new Map([[2, 400]]), bytesMax);
    expect(rate).toBeLessThan(Number.POSITIVE_INFINITY);
    expect(rate).toBeGreaterThan(0);
  });
});
