/** Slow commands and disks neither depose a live leader nor prevent replacing a dead one (rules E2, E10, G4). */
import { describe, expect, test } from 'vitest';
import { Machines } from '../../chaos/machines.ts';
import { IS_LONG, repetitions } from '../../support/effort.ts';
import { ProcessCluster } from '../../support/processes.ts';

describe('a command that takes longer than an election timeout', () => {
  const filled = async (): Promise<ProcessCluster> => {
    const cluster = await ProcessCluster.open({ durable: false, timeoutMs: 120_000 });
    for (let from = 0; from < 200_000; from += 10_000) {
      const members = Array.from({ length: 10_000 }, (_, i) => [String(i), `member:${from + i}`]).flat();
      await cluster.peer('a').ask('call', 'ZADD', 'large', ...members);
    }
    await cluster.settled();
    return cluster;
  };

  test('does not depose its leader', { timeout: 180_000 }, async () => {
    await using cluster = await filled();
    const { term, leader } = await cluster.shard('a');
    await cluster.peer('a').ask('copy', 'large', repetitions(10, 20));
    await cluster.settled();
    expect(await cluster.shard('a')).toMatchObject({ term, leader });
  });

  test.runIf(IS_LONG)(
    'does not keep a follower from voting for another leader',
    { timeout: 180_000 },
    async () => {
      await using cluster = await filled();
      const leader = await cluster.leader('a');
      const others = cluster.names.filter((name) => name !== leader);
      const [asked = ''] = others;
      const writing = cluster.peer(asked).ask('copy', 'large', 20);
      const busy = async (name: string) => {
        const { commit, applied } = await cluster.shard(name);
        return commit > applied;
      };
      // The leader has executed the commands, and its followers begin.
      await expect
        .poll(() => Promise.all(others.map(busy)), { timeout: 120_000, interval: 5 })
        .toEqual([true, true]);
      await cluster.peer(leader).kill();
      await expect
        .poll(async () => (await cluster.shard(asked)).leader, { timeout: 120_000, interval: 5 })
        .toSatisfy((name: string | undefined) => name !== undefined && name !== leader);
      expect(await busy(asked)).toBe(true);
      await writing;
      expect(await cluster.peer(asked).ask('call', 'ZCARD', 'large:copy')).toBe(200_000);
    },
  );
});

test.skipIf(!Machines.areSupported())(
  'a cluster with one-second syncs serves writes and replaces a leader',
  {
    timeout: 300_000,
  },
  async () => {
    await using machines = await Machines.open(['a', 'b', 'c']);
    await using cluster = await ProcessCluster.open({ timeoutMs: 120_000 }, machines);
    const leader = await cluster.leader('a');
    const [other = ''] = cluster.names.filter((name) => name !== leader);
    const { term } = await cluster.shard(other);
    for (const name of cluster.names) machines.slowDisk(name, 1_000);
    const writes = repetitions(2, 5);
    for (let i = 0; i < writes; i++) await cluster.peer(other).ask('call', 'SET', 'k', String(i));
    expect(await cluster.shard(other)).toMatchObject({ term, leader });
    await cluster.peer(leader).kill();
    expect(await cluster.peer(other).ask('call', 'INCR', 'k')).toBe(writes);
    expect((await cluster.shard(other)).term).toBeLessThan(term + 4);
  },
);
