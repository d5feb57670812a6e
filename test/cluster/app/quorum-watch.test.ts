/** When a process reports that the cluster, or one shard, has lost its quorum. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { QuorumWatch } from '../../../src/cluster/app/quorum-watch.ts';
import { ShardQuorumWatch } from '../../../src/cluster/partial/app/shard-quorum-watch.ts';
import { TIMERS } from '../../../src/raft/limits.ts';

// `QuorumWatch` gets the global timers, which the tests replace.
vi.mock('../../../src/base/timers.ts', () => ({
  setTimeout: (work: () => void, ms: number) => setTimeout(work, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
  setImmediate,
}));

test('a quorum is lost once for all shards, and not by a short election', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const changes: boolean[] = [];
  const watch = new QuorumWatch(2, TIMERS, (lost) => changes.push(lost));
  const pass = async (ms: number, ...leaders: boolean[]) => {
    for (const [shard, hasLeader] of leaders.entries()) watch.leaderChanged(shard, hasLeader);
    vi.advanceTimersByTime(ms);
    await nextTurn();
    return watch.hasQuorum;
  };
  expect([
    await pass(0),
    await pass(0, true, true),
    await pass(1_999, false),
    await pass(9_000, true),
  ]).toEqual([false, true, true, true]);
  expect([await pass(2_000, false, false), await pass(0, true), await pass(0, true, true)]).toEqual([
    false,
    false,
    true,
  ]);
  expect([changes, vi.getTimerCount()]).toEqual([[true, false], 0]);
});

test('with partial replication, a lost shard is reported by itself, unless the process is cut off', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const changes: string[] = [];
  const watch = new ShardQuorumWatch(
    3,
    TIMERS,
    (lost) => changes.push(`all ${lost ? 'lost' : 'back'}`),
    (shard, lost) => changes.push(`${shard} ${lost ? 'lost' : 'back'}`),
  );
  const pass = async (ms: number, leaders: Record<number, boolean> = {}) => {
    for (const [shard, hasLeader] of Object.entries(leaders)) watch.leaderChanged(Number(shard), hasLeader);
    vi.advanceTimersByTime(ms);
    await nextTurn();
    return changes.splice(0);
  };
  expect(await pass(9_000, { 0: true, 1: true })).toEqual([]);
  watch.opened();
  expect([await pass(2_000), watch.hasQuorum, watch.lostShards]).toEqual([['2 lost'], true, [2]]);
  expect(await pass(0, { 2: true })).toEqual(['2 back']);
  expect(await pass(2_000, { 0: false, 1: false, 2: false })).toEqual(['all lost']);
  expect(await pass(1_999, { 0: true })).toEqual(['all back']);
  expect(await pass(1, { 1: true })).toEqual(['2 lost']);

  watch.cutOffChanged(true);
  expect(await pass(1_999)).toEqual([]);
  expect([await pass(1), watch.hasQuorum]).toEqual([['all lost'], false]);
  expect(await pass(0, { 2: true })).toEqual(['2 back', 'all back']);
  expect(await pass(2_000, { 1: false })).toEqual(['1 lost', 'all lost']);
  watch.cutOffChanged(false);
  expect([await pass(9_000), watch.hasQuorum]).toEqual([['all back'], true]);
});
