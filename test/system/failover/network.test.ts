/** Networks that drop packets, with real TCP retransmissions (rule G8). */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Machines } from '../../chaos/machines.ts';
import { ProcessCluster } from '../../support/processes.ts';

test.skipIf(!Machines.areSupported())(
  'a peer reconnects after a partition instead of waiting for TCP, but not after a pause (needs namespaces and nft)',
  { timeout: 60_000 },
  async () => {
    await using machines = await Machines.open(['a', 'b', 'c']);
    await using cluster = await ProcessCluster.open({ durable: false }, machines);
    const leader = await cluster.leader('a');
    const name = leader === 'c' ? 'b' : 'c';
    const follower = cluster.peer(name);
    const disconnects = () => cluster.peer(leader).ask<string[]>('disconnects');
    const before = await disconnects();

    follower.signal('SIGSTOP');
    await sleep(1_000);
    follower.signal('SIGCONT');
    expect(await follower.ask('call', 'INCR', 'n')).toBe(1);
    expect(await disconnects()).toEqual(before);

    // Too short for the timeout of silent connections.
    await machines.isolate(name);
    await sleep(1_900);
    await machines.heal();
    expect(await follower.ask('call', 'INCR', 'n')).toBe(2);
    await expect.poll(async () => (await disconnects()).slice(before.length)).toContain(name);
  },
);
