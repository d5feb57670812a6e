/** Runs a deployment from its first start, through faults or rollouts, until it has healed. */
import { electorateOf } from '../../../src/raft/configuration.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import type { Deployment } from './deployment.ts';
import { Script } from './script.ts';
import { Troubles } from './troubles.ts';

/** Returns the running processes, after the cluster has returned to its wanted state without an operator. */
export async function runDeployment(world: World, deployment: Deployment): Promise<Peer[]> {
  const { isFixed, processes, replicas, play, start } = deployment.swarm;
  const script = new Script(world, deployment);
  const troubles = new Troubles(world, deployment);
  if (start !== undefined) await start(script);
  else for (let slot = 1; slot <= processes; slot++) deployment.add(isFixed ? { slot } : {});
  for (let i = 0; i < replicas; i++) deployment.add({ peerKind: 'replica' });
  if (play === undefined) {
    await world.neighbour?.start();
    // Most faults should meet a cluster with data, and only some its bootstrap.
    if (world.random.chance(0.75)) await script.opened(deployment.running);
    troubles.start();
    await script.wait(world.swarm.faultsMs);
  } else {
    await script.opened(deployment.running);
    await play(script);
  }
  world.trace(() => 'heal');
  world.isCalm = true;
  world.extraDelayMs = undefined;
  deployment.heal();
  world.neighbour?.heal();
  await script.require(() =>
    troubles.missing > 0
      ? 'a process does not close'
      : (unhealed(world, deployment) ?? world.neighbour?.unhealed),
  );
  return deployment.running;
}

/** Returns what is not as it should be yet. */
function unhealed(world: World, deployment: Deployment): string | undefined {
  for (const { id, process } of deployment.running) {
    if (deployment.lineage.isOutdated(process)) return `${id} has lost data, and is not faulted`;
    if (process?.isClosing) return `${id} does not close`;
    if (process?.isPaused) return `${id} is paused`;
  }
  const shard = world.truths.findIndex((_, at) => world.leader(at) === undefined);
  if (shard >= 0) return `shard ${shard} has no leader`;
  const late = deployment.running.find(({ process }) => !process?.isOpen);
  if (late !== undefined) return `${late.id} does not open`;
  return world.truths.map((_, at) => misplacedVotes(world, deployment, at)).find(Boolean);
}

/** C8: a shard has the wanted number of votes, all on listed processes, and no other choice is more diverse. */
function misplacedVotes(world: World, deployment: Deployment, shard: number): string | undefined {
  const { listed, swarm } = deployment;
  const members = world.leader(shard)?.members(shard);
  const ids = members?.committed ? electorateOf(members.configuration) : [];
  const voters = listed.filter(({ id }) => ids.includes(id));
  const wanted = Math.min(swarm.voters, listed.length);
  if (ids.length !== wanted || voters.length !== wanted)
    return `shard ${shard} has the voters [${ids}], and not ${wanted} of [${listed.map(({ id }) => id)}]`;
  // Each host is in one zone, so the best choice has as many zones and as many hosts as there are, up to its size.
  const narrow = (['zone', 'host'] as const).find((part) => {
    const count = (peers: Peer[]) => new Set(peers.map((peer) => deployment.placeOf(peer)[part])).size;
    return count(voters) < Math.min(wanted, count(listed));
  });
  return narrow && `the voters [${ids}] of shard ${shard} could be in more ${narrow}s`;
}
