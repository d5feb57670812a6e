/** Whether a process takes itself for connected to a quorum, when a peer is lost in the middle of a change (rule C1). */
import { describe, expect, it, onTestFinished } from 'vitest';
import { refuseIfWorking } from '../../src/cluster/worker/online-recovery.ts';
import type { Run } from '../../src/cluster/worker/run.ts';
import { type Configuration, revisionOf, rowOf, withOnlyVoter } from '../../src/raft/configuration.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import { UNTIMED } from './search.ts';
import type { Swarm } from './swarm.ts';
import { World } from './world.ts';

/** Returns a running cluster without callers and faults. Its processes notice the end of another one at once, and a cut late. */
async function started(swarm: Partial<Swarm>): Promise<World> {
  const network = {
    loss: 0,
    duplication: 0,
    delayMs: 1,
    bytesPerMs: 100_000,
    reorder: false,
    queueBytesMax: 1e7,
    reconnectMs: 1,
    noticeMs: 1_000,
    resets: true,
  };
  const world = new World(1, {
    flavour: 'movesWithoutFaults',
    swarm: { ...swarm, network, timers: TIMERS, clients: 0 },
  });
  onTestFinished(() => world.close());
  for (const peer of world.peers) world.start(peer);
  await world.run(2_000);
  return world;
}

function kill(world: World, peer: Peer): void {
  peer.end('kill');
  world.network.ended(peer.id);
}

function remove(world: World, { name }: Peer): void {
  const leader = world.leader(0);
  leader?.run(0, () => leader.process?.worker.change({ action: 'remove', name }));
}

it('the source of a move is needed until its removal is committed (C5)', UNTIMED, async () => {
  const world = await started({ peers: 3, shards: 2, partialMode: { copies: 1, zones: 0, membersMax: 0 } });
  const source = world.leader(1) as Peer;
  const status = () => source.process?.worker.status()[1];
  remove(world, source);
  await world.run(world.scheduler.now + 3_000, () => status()?.joint !== undefined);
  await world.run(world.scheduler.now + 3_000, () => status()?.voters.includes(source.id) === false);
  expect(source.members(1)?.committed).toBe(false);
  const leader = world.leader(1) as Peer;
  kill(world, leader);
  await world.run(world.scheduler.now + 1_000, () => !source.process?.run?.network.isUp(leader.id));
  expect(status()).toMatchObject({ voteState: 'nonHost', isEligible: true });
});

describe('recover()', UNTIMED, () => {
  const three = () => started({ peers: 3, shards: 1, partialMode: undefined });
  const recoverOn = ({ id, name, process }: Peer, shards = (process as Process).worker.status()) => {
    return () =>
      refuseIfWorking(name, shards, (other) => other === id || process?.run?.network.isUp(other) === true);
  };

  /** The leader begins to remove `removed`, and is lost before it has received a reply. Returns its two followers. */
  async function interruptedRemoval(
    reachesBoth: boolean,
  ): Promise<{ world: World; staying: Peer; removed: Peer }> {
    const world = await three();
    const leader = world.leader(0) as Peer;
    const [staying, removed] = world.peers.filter((peer) => peer !== leader) as [Peer, Peer];
    world.network.cut(staying.id, leader.id);
    if (!reachesBoth) world.network.cut(leader.id, staying.id);
    remove(world, removed);
    await world.run(world.scheduler.now + 20);
    kill(world, leader);
    await world.run(world.scheduler.now + 10_000);
    expect(world.leader(0)).toBeUndefined();
    return { world, staying, removed };
  }

  it('is accepted if two of three voters run, but only one of the two that stay', async () => {
    const { staying, removed } = await interruptedRemoval(true);
    expect(recoverOn(staying)).not.toThrow();
    expect(recoverOn(removed)).not.toThrow();
  });

  it('points to the other peers on a peer that has missed the change', async () => {
    const { staying, removed } = await interruptedRemoval(false);
    expect(recoverOn(staying)).toThrow(/If shard 0 stays without a leader, recover a peer that is connected/);
    expect(recoverOn(removed)).not.toThrow();
  });

  it.each(['staying', 'removed'] as const)(
    'makes the %s peer the only voter, although its log is joint',
    async (which) => {
      const { world, ...peers } = await interruptedRemoval(true);
      const survivor = peers[which];
      for (const peer of Object.values(peers)) if (peer !== survivor) kill(world, peer);
      const { network, shards } = (survivor.process as Process).run as Run;
      const previous = network.members as Configuration;
      const members = withOnlyVoter(previous.members, { id: survivor.id, name: survivor.name, address: '' });
      survivor.run(0, () => shards.recover({ ...previous, members, revision: revisionOf(previous) + 1 }));
      await world.run(world.scheduler.now + 2_000);
      expect(shards.status()).toMatchObject([
        { role: 'leader', hasLeaderLease: true, current: [survivor.id] },
      ]);
    },
  );

  it('is refused in a working cluster, also with a status from before the connections', async () => {
    const [peer] = (await three()).peers as [Peer];
    const early = peer.process?.worker
      .status()
      .map((shard) => ({ ...shard, isReady: false, hasMajority: false }));
    for (const shards of [undefined, early])
      expect(recoverOn(peer, shards)).toThrow(/needs no recovery\. If a peer is missing, start it$/);
  });
});

it(
  'a non-host counts the source of a move as a voter, until the shard has lost its majority',
  UNTIMED,
  async () => {
    const world = await started({ peers: 5, shards: 2, partialMode: { copies: 3, zones: 0, membersMax: 0 } });
    const row = () => {
      const names = rowOf(world.partialMode?.decided as Configuration, 1);
      return world.peers.filter(({ name }) => names.includes(name));
    };
    const before = row();
    const leader = world.leader(1) as Peer;
    const source = before.find((peer) => peer !== leader && peer !== world.leader(0)) as Peer;
    const others = world.peers.filter((peer) => !before.includes(peer));
    // The target cannot copy the shard, so the source keeps its vote.
    for (const { id } of others) world.network.cut(id, leader.id);
    remove(world, source);
    const knowsMove = ({ process }: Peer) =>
      !rowOf(process?.run?.network.members as Configuration, 1).includes(source.name);
    await world.run(world.scheduler.now + 500, () => others.every(knowsMove));
    expect(others.every(knowsMove)).toBe(true);
    const [target, nonHost] = others.sort(
      (a, b) => Number(row().includes(b)) - Number(row().includes(a)),
    ) as [Peer, Peer];
    expect(row()).toContain(target);
    const isIsolatedAfter = async (...lost: Peer[]) => {
      for (const peer of lost) kill(world, peer);
      const hasNoticed = () => lost.every(({ id }) => !nonHost.process?.run?.network.isUp(id));
      await world.run(world.scheduler.now + 5_000, hasNoticed);
      expect(nonHost.process?.run?.network.isUp(nonHost.driver(1)?.raft.status().leader ?? 0)).toBe(false);
      return nonHost.driver(1)?.hooks.isIsolated;
    };
    expect(await isIsolatedAfter(leader, target)).toBe(false);
    expect(await isIsolatedAfter(source)).toBe(true);
  },
);
