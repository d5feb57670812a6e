/** Scenarios with full and hung disks (rules C20, E10 and X7). */
import { TIMERS } from '../../../src/raft/limits.ts';
import { STORED_WITHIN_MS } from '../checkers/stops.ts';
import { check } from '../checkers/violation.ts';
import { DISK_TROUBLES, type DiskTrouble } from '../disk.ts';
import type { Peer } from '../peer.ts';
import type { Swarm } from '../swarm.ts';
import { scenario } from './scenarios.ts';
import type { Play, Script } from './script.ts';

/** Longer than the commit timeout of a leader whose own disk hangs (rule E10). */
const OUTAGE_MS = 17_000;

/** Named peers with directories and two shards. */
function withDisks(processes: number, play: Play): Partial<Swarm> {
  const lists = { isFixed: true, processes, voters: processes, play };
  return scenario(lists, { withoutDirectory: 0, timers: TIMERS, shards: 2 });
}

/** Keeps asking every process whether it is safe to stop. Returns those that said yes in the last round. */
async function askAll(script: Script, ms: number, writer?: Peer): Promise<Peer[]> {
  let safe: Peer[] = [];
  for (const untilMs = script.world.scheduler.now + ms; script.world.scheduler.now < untilMs;) {
    if (writer !== undefined) await script.write(writer, 1);
    await script.wait(400);
    safe = [];
    for (const peer of script.deployment.listed) if (await script.isSafe(peer)) safe.push(peer);
  }
  return safe;
}

/** One disk of three fails, while small writes continue or just before the cluster goes idle. Role 0 is the leader. */
function oneBadDisk(role: number, trouble: DiskTrouble): Partial<Swarm> {
  return withDisks(3, async (script) => {
    const [victim, writer] = [script.byRole[role], script.byRole[2]] as [Peer, Peer];
    victim.disk.trouble = trouble;
    await script.write(writer, 1);
    const safe = await askAll(
      script,
      STORED_WITHIN_MS + 1_000,
      script.world.random.chance(0.5) ? writer : undefined,
    );
    check(safe.includes(victim), 'liveness', () => `${victim.id} may not stop to have its disk repaired`);
    victim.disk.trouble = undefined;
    await script.untilSafe(writer);
  });
}

/** So many disks fail that nothing commits. No successor could be elected, so the leader must keep serving reads. */
function noWritableQuorum(processes: number, victimsOf: (byRole: Peer[]) => Peer[]): Partial<Swarm> {
  return withDisks(processes, async (script) => {
    const [leader, victims] = [script.byRole[0] as Peer, victimsOf(script.byRole)];
    for (const [at, { disk }] of victims.entries())
      disk.trouble = at === 0 ? 'hung' : script.world.random.pick(DISK_TROUBLES);
    await script.write(leader, 1);
    const safe = await askAll(script, OUTAGE_MS);
    check(processes === 1 || safe.length === 0, 'storing majority', () => `${safe[0]?.id} is safe to stop`);
    const transfers = leader.process?.worker.transfer(0, undefined);
    check(!transfers, 'storing majority', () => `${leader.id} transfers to a member with a bad disk`);
    const isLeased = leader.driver(0)?.status().hasLeaderLease === true;
    check(isLeased, 'reads without disks', () => `${leader.id} has given up its lease`);
    for (const { disk } of victims) disk.trouble = undefined;
  });
}

/** Checks whether every process refuses a write, once the disks have met one and the reports have arrived. */
async function checkRefusals(script: Script, peers: readonly Peer[], isExpected: boolean): Promise<void> {
  await script.write(peers[0] as Peer, 1);
  await script.wait(3_000);
  for (const { id, process } of peers) {
    const refuses = process?.clients[0]?.isOutOfSpace;
    check(refuses === isExpected, 'refusals without space', () => `${id} refuses writes: ${refuses}`);
  }
}

/** X7: the followers' disks fill one after the other, and then one of them has space again. */
function fullMajority(): Partial<Swarm> {
  return withDisks(3, async (script) => {
    const peers = script.byRole;
    const [, first, second] = peers as [Peer, Peer, Peer];
    first.disk.trouble = 'full';
    await checkRefusals(script, peers, false);
    second.disk.trouble = 'full';
    await checkRefusals(script, peers, true);
    first.disk.trouble = undefined;
    await checkRefusals(script, peers, false);
    second.disk.trouble = undefined;
  });
}

export const DISK_SCENARIOS = {
  fullFollower: oneBadDisk(1, 'full'),
  fullMajority: fullMajority(),
  hungFollower: oneBadDisk(1, 'hung'),
  hungLeader: oneBadDisk(0, 'hung'),
  hungSoleVoter: noWritableQuorum(1, (all) => all),
  badFollowerDisks: noWritableQuorum(3, (all) => all.slice(1)),
  allDisksBad: noWritableQuorum(3, (all) => all),
} as const satisfies Readonly<Record<string, Partial<Swarm>>>;
