/** What probes, `safeToStop()` and errors say about full and hung disks (rule C20). */
import type { Problem, StoreStatus } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/raft/limits.ts';
import { Machines } from '../../chaos/machines.ts';
import { variants } from '../../support/effort.ts';
import { type PeerProcess, ProcessCluster } from '../../support/processes.ts';

const PATIENT = { timeout: 30_000 };
const HUNG_MS = 600_000;
/** More than fits into the reserve of a log. */
const VALUE = 'x'.repeat(20_000);
/** A key in each of four shards. */
const KEY_OF_SHARD = ['b', 'c', 'd', 'a'];

const problemsOf = async (peer: PeerProcess) =>
  (await peer.ask<Problem[]>('problems')).map(({ name, title }) => `${name}: ${title}`);

describe.skipIf(!Machines.areSupported())('bad disks (needs unshare)', { timeout: 90_000 }, () => {
  test.each(
    variants(
      [['DiskFull', {}]],
      [
        ['DiskHung', { fsync: 'everysec', shards: 4 }],
        ['DiskHung', { copies: 3, shards: 4 }],
      ],
    ),
  )('take one member out of the majority and the load balancer: %s %j', async (problem, options) => {
    await using machines = await Machines.open(['a', 'b', 'c']);
    await using cluster = await ProcessCluster.open(options, machines);
    const leader = await cluster.leader('a');
    const [bad = '', other = ''] = cluster.names.filter((name) => name !== leader);
    const peers = [bad, other, leader].map((name) => cluster.peer(name));
    const askAll = (method: string) => Promise.all(peers.map((peer) => peer.ask(method)));
    if (problem === 'DiskFull') await machines.fill(bad);
    else machines.slowDisk(bad, HUNG_MS);
    // A member still commits in the shards that it leads, through its followers.
    const { shards } = await cluster.peer(leader).ask<StoreStatus>('status');
    const key = KEY_OF_SHARD[shards.findLastIndex((shard) => shard.leader !== bad)];
    const afterWrite = (method: string) => async () => {
      await cluster.peer(leader).ask('call', 'SET', key, 'small');
      return askAll(method);
    };
    await cluster.peer(leader).ask('call', 'SET', key, VALUE);
    await expect.poll(afterWrite('safeToStop'), PATIENT).toEqual([true, false, false]);
    // The member keeps serving from memory until the leader's window of unacknowledged entries is full.
    await cluster.peer(leader).ask('setLong', key, LIMITS.inflightBytesMax);
    await expect.poll(afterWrite('health'), PATIENT).toEqual(['stalled', 'ready', 'ready']);
    for (const peer of peers)
      expect(await problemsOf(peer)).toContain(`${problem}: The log of ${bad} cannot be written`);
    if (problem !== 'DiskFull') return;
    await machines.free(bad);
    await expect.poll(() => askAll('safeToStop'), PATIENT).toEqual([true, true, true]);
    expect(await askAll('health')).toEqual(['ready', 'ready', 'ready']);
  });

  test.each(variants([{ names: ['a'], timeoutMs: 5_000 }], [{ names: ['a', 'b', 'c'], timeoutMs: 20_000 }]))(
    'leave every process ready if all of them hang, and are named in errors: $names',
    async (options) => {
      await using machines = await Machines.open(options.names);
      await using cluster = await ProcessCluster.open(options, machines);
      await cluster.peer('a').ask('call', 'SET', 'k', 'v');
      for (const name of cluster.names) machines.slowDisk(name, HUNG_MS);
      await expect(cluster.peer('a').ask('call', 'SET', 'k', 'late')).rejects.toMatchObject({
        code: 'TIMEOUT',
        message: expect.stringContaining(
          `The log in ${cluster.dir('a')} cannot be written, because the disk`,
        ),
      });
      for (const peer of cluster.names.map((name) => cluster.peer(name))) {
        await expect
          .poll(() => problemsOf(peer), PATIENT)
          .toContain('DiskHung: The log of a cannot be written');
        expect([await peer.ask('call', 'GET', 'k'), await peer.ask('health')]).toEqual(['v', 'ready']);
      }
    },
  );
});
