/** Memory-only clusters with a fixed list heal by roll call (rules L1 to L6). Uses real processes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { StoreEvents, StoreStatus } from 'holdfast';
import { expect, test, vi } from 'vitest';
import {
  assertEachWriteOnce,
  type HammerResult,
  type PeerProcess,
  ProcessCluster,
} from '../../support/processes.ts';

vi.setConfig({ testTimeout: 90_000 });
const SOON = { timeout: 30_000 };
/** Ten of these election timeouts precede a roll call. */
const timers = { electionTimeoutMs: 150 };

const votersOf = async (peer: PeerProcess) =>
  (await peer.ask<StoreStatus>('status')).peers.filter(({ hasVote }) => hasVote).map(({ name }) => name);

test('a cluster heals after one member closes and another is killed', async () => {
  await using cluster = await ProcessCluster.open({ durable: false, shards: 3, timers });
  const keys = ['k1', 'k2', 'k3', 'k4'];
  for (const key of keys) await cluster.peer('c').ask('call', 'SET', key, 'kept');
  await cluster.peer('a').ask('close');
  await Promise.all(['a', 'b'].map((name) => cluster.peer(name).kill()));
  await Promise.all(['a', 'b'].map((name) => cluster.start(name)));

  for (const key of keys) expect(await cluster.peer('a').ask('call', 'GET', key)).toBe('kept');
  await expect.poll(() => votersOf(cluster.peer('b')), SOON).toEqual(['a', 'b', 'c']);
  const events = await cluster.peer('c').ask<StoreEvents['rollCall'][0][]>('rollCalls');
  expect(events.map(({ shard, leader }) => `${shard} ${leader}`).sort()).toEqual(['0 c', '1 c', '2 c']);
  expect(events[0]?.message).toContain('may be lost');
  expect(new Set(await cluster.settled()).size).toBe(1);
});

test("a survivor's writes take effect exactly once across two roll calls, and none fails", async () => {
  await using cluster = await ProcessCluster.open({ durable: false, timers, timeoutMs: 60_000 });
  const survivor = cluster.peer('c');
  await survivor.ask('startHammer', { key: '{x}n', list: '{x}list', width: 4, tag: 'c', pauseMs: 2 });
  for (let round = 0; round < 2; round++) {
    await sleep(100);
    await Promise.all(['a', 'b'].map((name) => cluster.peer(name).kill()));
    await Promise.all(['a', 'b'].map((name) => cluster.start(name)));
  }
  const result = await survivor.ask<HammerResult>('stopHammer');
  const stored = await cluster.peer('a').ask<string[]>('call', 'LRANGE', '{x}list', 0, -1);
  assertEachWriteOnce(stored, [result]);
});

test('a paused process blocks the roll call, because silence proves nothing', async () => {
  await using cluster = await ProcessCluster.open({ durable: false, timers });
  await cluster.peer('a').ask('call', 'SET', 'k', 'kept');
  await cluster.settled();
  cluster.peer('b').signal('SIGSTOP');
  await cluster.peer('a').kill();
  const started = cluster.start('a');
  await sleep(20 * timers.electionTimeoutMs);
  expect(await cluster.shard('c')).toMatchObject({ leader: undefined });
  cluster.peer('b').signal('SIGCONT');
  await started;
  expect(await cluster.peer('a').ask('call', 'GET', 'k')).toBe('kept');
  expect(await cluster.peer('c').ask('rollCalls')).toEqual([]);
});

test('with autoHeal: false, a cluster that has lost its majority waits for an operator', async () => {
  await using cluster = await ProcessCluster.open({
    durable: false,
    timers,
    autoHeal: false,
    own: { a: { openTimeoutMs: 5_000 } },
  });
  await Promise.all(['a', 'b'].map((name) => cluster.peer(name).kill()));
  cluster.start('b').catch(() => {});
  await expect(cluster.start('a')).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining('holdfast recover'),
  });
});
