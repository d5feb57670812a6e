/**
 * Schedules in which one follower stores the log but applies nothing, while a leader chooses its successor (rule G9).
 * Nothing else goes wrong, so no call of the other processes may wait for that follower.
 */
import { TIMERS } from '../../src/raft/limits.ts';
import { check } from './checkers/violation.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import { brisk, type Swarm } from './swarm.ts';
import type { World } from './world.ts';

/** Why a leader passes a shard on: it leads too many (G5), its process closes, or its member is removed (C6). */
export const HAND_OVERS = ['balance', 'close', 'removal'] as const;
export type HandOver = (typeof HAND_OVERS)[number];

/** Much longer than a transfer. The follower is held back for longer still, so a call that waits for it exceeds this. */
const WAIT_MS_MAX = 1_000;
/** The balance begins when the connections have lasted 10 s, and then makes a transfer every 5 s. */
const PATIENCE_MS = 30_000;
const STEP_MS = 50;

export function replayingFollower(random: Random): Partial<Swarm> {
  return {
    ...brisk(random),
    replayDuring: random.pick(HAND_OVERS),
    timers: TIMERS,
    // A few writes exceed this limit.
    limits: { replayBytesMax: 300 },
    peers: random.pick([3, 4]),
    shards: 3,
    snapshotLogBytes: 1e9,
    clients: 1,
    thinkMs: 200,
    pendingMax: 5,
  };
}

/** Runs the schedule until the follower has caught up, and returns the peers that run. */
export async function runReplay(world: World, handOver: HandOver): Promise<Peer[]> {
  for (const peer of world.peers) world.start(peer);
  const leader = world.random.pick(world.peers);
  const others = world.peers.filter((peer) => peer !== leader);
  // Among equal followers, a leader chooses the first. So that one is usually held back.
  const follower = (world.random.chance(0.7) ? others[0] : world.random.pick(others)) as Peer;
  await gatherShards(world, leader);
  // A call that the follower has already made would wait for the follower itself, and could time out.
  await until(world, 'a call', () => world.clients.every(({ waitsFor }) => waitsFor === undefined));
  const release = (follower.process as Process).holdBack();
  await until(world, 'the growth of the backlog', () => hasBacklog(world, follower));
  // The leader learns of the backlog with the next heartbeat.
  await watchFor(world, 3 * TIMERS.heartbeatMs);
  await ACTS[handOver](world, leader);
  await watchFor(world, 2 * WAIT_MS_MAX);
  release();
  world.isCalm = true;
  return world.peers.filter(({ isAlive }) => isAlive);
}

/** Each one resolves when `leader` has passed on what it has to. */
const ACTS: Readonly<Record<HandOver, (world: World, leader: Peer) => Promise<void>>> = {
  balance: (world, leader) =>
    until(world, 'the balance', () => ledBy(world, leader).length < world.swarm.shards),
  async close(world, leader) {
    const process = leader.process as Process;
    void process.close();
    await until(world, 'close()', () => process.engine.peer.state.isIn('closed'));
    leader.end('kill');
    world.network.ended(leader.id);
  },
  async removal(world, leader) {
    await until(world, 'the removal', () => {
      const asked = world.leader(0);
      asked?.run(0, () => asked.process?.worker.change({ action: 'remove', name: leader.name }));
      return ledBy(world, leader).length === 0;
    });
  },
};

/** Makes `leader` the leader of all shards, and waits until all peers are open. */
async function gatherShards(world: World, leader: Peer): Promise<void> {
  await until(world, 'the start', () => {
    const shards = [...world.truths.keys()];
    const areReady = world.peers.every((peer) => shards.every((shard) => peer.driver(shard)?.isReady));
    for (const shard of areReady ? shards : [])
      world.leader(shard)?.run(shard, (driver) => driver.transfer(leader.id));
    return areReady && ledBy(world, leader).length === shards.length;
  });
}

function ledBy(world: World, peer: Peer): number[] {
  return [...world.truths.keys()].filter((shard) => world.leader(shard) === peer);
}

/** Whether `peer` exceeds `replayBytesMax` in all shards. The log of the checkers decides, not the flag that is tested. */
function hasBacklog({ truths, swarm }: World, peer: Peer): boolean {
  const bytes = swarm.limits.replayBytesMax ?? 0;
  return truths.every(({ logs }, shard) => (peer.driver(shard)?.applied ?? 0) < logs.before(2 * bytes).index);
}

async function watchFor(world: World, ms: number): Promise<void> {
  const endMs = world.scheduler.now + ms;
  await until(world, 'a pause', () => world.scheduler.now >= endMs);
}

/** Runs until `isDone` returns true, and checks the waiting calls meanwhile. */
async function until(world: World, what: string, isDone: () => boolean): Promise<void> {
  const endMs = world.scheduler.now + PATIENCE_MS;
  while (!isDone()) {
    check(world.scheduler.now < endMs, 'liveness', () => `${what} does not end`);
    await world.run(world.scheduler.now + STEP_MS);
    const slow = world.clients.find((client) => client.waitedMs > WAIT_MS_MAX);
    check(slow === undefined, 'no wait for a replay', () => `${slow?.waitsFor}, and waits since ${what}`);
  }
}
