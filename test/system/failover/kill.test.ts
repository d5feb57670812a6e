/** Real processes are killed and paused under load. No acknowledged write is lost, and none is applied twice. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { repetitions } from '../../support/effort.ts';
import {
  assertEachWriteOnce,
  assertNothingLost,
  type HammerResult,
  ProcessCluster,
} from '../../support/processes.ts';

test.each([
  ['', '', 'no acknowledged write'],
  ['a', 'ab', 'lost, such as b'],
  ['aba', 'ab', 'repeated'],
  ['abc', 'ab', 'never acknowledged'],
])('the check rejects "%s" if "%s" was acknowledged', (stored, acknowledged, reason) => {
  const hammer = { acknowledged: [...acknowledged], unknown: [], refused: [], longestMs: 0 };
  expect(() => assertEachWriteOnce([...stored], [hammer])).toThrow(reason);
});

describe.each(repetitions([3], [1, 3]))('with %i shards', (shards) => {
  test('a killed leader is replaced, and rejoins', { timeout: 60_000 }, async () => {
    await using cluster = await ProcessCluster.open({ shards });
    const [list, key] = ['{h}list', '{h}count'];
    const hammer = { key, list, width: 20 };
    for (let round = 0; round < repetitions(1, 3); round++) {
      const victim = await cluster.leader('a', shards - 1);
      const others = cluster.names.filter((name) => name !== victim);
      await Promise.all(
        others.map((name) => cluster.peer(name).ask('startHammer', { ...hammer, tag: `${round}${name}` })),
      );
      await sleep(300);
      await cluster.peer(victim).kill();
      await sleep(1_500);
      const results = await Promise.all(
        others.map((name) => cluster.peer(name).ask<HammerResult>('stopHammer')),
      );
      for (const { unknown, refused, longestMs } of results) {
        expect([...unknown, ...refused]).toEqual([]);
        expect(longestMs).toBeLessThan(5_000);
      }
      await cluster.start(victim);
      expect(new Set(await cluster.settled()).size).toBe(1);
      const content = await cluster.peer(victim).ask<string[]>('local', 'LRANGE', list, '0', '-1');
      assertNothingLost(content, results);
      expect(Number(await cluster.peer(victim).ask('local', 'GET', key))).toBe(content.length);
    }
  });
});

describe('all peers', () => {
  test('keep every acknowledged write when killed simultaneously', { timeout: 60_000 }, async () => {
    await using cluster = await ProcessCluster.open();
    const hammer = { key: 'count', list: 'list', width: 20 };
    await Promise.all(
      cluster.names.map((name) => cluster.peer(name).ask('startHammer', { ...hammer, tag: name })),
    );
    const writers = cluster.names.map((name) => cluster.peer(name));
    for (const { acknowledged } of writers)
      await expect.poll(() => acknowledged.length, { timeout: 15_000 }).toBeGreaterThan(200);
    await Promise.all(writers.map((peer) => peer.kill()));
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    expect(new Set(await cluster.settled()).size).toBe(1);
    const content = await cluster.peer('a').ask<string[]>('local', 'LRANGE', 'list', '0', '-1');
    assertNothingLost(content, writers);
    expect(Number(await cluster.peer('b').ask('call', 'GET', 'count'))).toBe(content.length);
  });
});

describe('a leader that is paused and resumed', () => {
  test('does not serve reads after its lease expires', { timeout: 60_000 }, async () => {
    await using cluster = await ProcessCluster.open();
    const leader = await cluster.leader('a');
    const other = cluster.names.find((name) => name !== leader) ?? '';
    await cluster.peer(leader).ask('call', 'SET', 'k', 'before');
    expect(await cluster.peer(leader).ask('leased', 'GET', 'k')).toBe('before');
    cluster.peer(leader).signal('SIGSTOP');
    const first = cluster.peer(leader).ask<unknown[]>('leasedNow', 'k', 1_000);
    await cluster.peer(other).ask('call', 'SET', 'k', 'after');
    cluster.peer(leader).signal('SIGCONT');
    expect(new Set(await first)).toEqual(new Set(['NOT_LEASED']));
    expect(await cluster.peer(leader).ask('call', 'GET', 'k')).toBe('after');
    expect(new Set(await cluster.settled()).size).toBe(1);
  });
});
