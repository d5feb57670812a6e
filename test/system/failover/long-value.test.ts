/** A multi-megabyte value causes no leader change, because it is sent in parts (rules G3, G4, X6). */
import { describe, expect, test } from 'vitest';
import { Machines } from '../../chaos/machines.ts';
import { IS_LONG } from '../../support/effort.ts';
import { ProcessCluster } from '../../support/processes.ts';

const MiB = 1024 * 1024;
/** The shortest election timeout. */
const ELECTION_MS = 600;

describe('a large value triggers no election, and other processes can still use its shard', () => {
  /** Writes a value through `writer`, and increments a key of the same shard through `other` meanwhile. */
  const writeLong = async (cluster: ProcessCluster, writer: string, other: string, bytes: number) => {
    const { term, leader } = await cluster.shard(other);
    let isWritten = false;
    const written = cluster
      .peer(writer)
      .ask('setLong', 'long', bytes)
      .finally(() => {
        isWritten = true;
      });
    const durations: number[] = [];
    while (!isWritten) {
      const beganMs = performance.now();
      await cluster.peer(other).ask('call', 'INCR', 'count');
      durations.push(performance.now() - beganMs);
    }
    await written;
    expect(await cluster.peer(other).ask('call', 'STRLEN', 'long')).toBe(bytes);
    expect(await cluster.shard(other)).toMatchObject({ term, leader });
    expect(durations.length).toBeGreaterThan(10);
    expect(durations.sort((a, b) => a - b)[durations.length >> 1]).toBeLessThan(ELECTION_MS);
  };

  test('over loopback', { timeout: 300_000 }, async () => {
    await using cluster = await ProcessCluster.open({ timeoutMs: 120_000 });
    const leader = await cluster.leader('a');
    const [writer = '', other = ''] = cluster.names.filter((name) => name !== leader);
    await writeLong(cluster, writer, other, 128 * MiB);
    if (IS_LONG) await writeLong(cluster, leader, other, 128 * MiB);
  });

  test.runIf(IS_LONG && Machines.areSupported())('over 80 Mbit/s links', { timeout: 120_000 }, async () => {
    await using machines = await Machines.open(['a', 'b', 'c']);
    await using cluster = await ProcessCluster.open({ durable: false, timeoutMs: 100_000 }, machines);
    const leader = await cluster.leader('a');
    const [writer = '', other = ''] = cluster.names.filter((name) => name !== leader);
    await machines.limitNetwork(80);
    await writeLong(cluster, writer, other, 32 * MiB);
  });
});
