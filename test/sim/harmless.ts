/** Schedules with default timers in which no fault justifies an election. */
import { TIMERS } from '../../src/raft/limits.ts';
import { check } from './checkers/violation.ts';
import type { Random } from './random.ts';
import type { Swarm } from './swarm.ts';
import type { World } from './world.ts';

const FAULTS = 20;
/** With the time since the last heartbeat and the drift of clocks, this is just below the election timeout. */
const PAUSE_MS_MAX = TIMERS.electionTimeoutMs - 2 * TIMERS.heartbeatMs;
/**
 * If connections are slow to fail, the leader can notice a partition long before the other members do. After 1.5 s, it
 * would rightly hand over to one that still reports more connections (rule G7).
 */
const partitionMsMax = ({ network }: Swarm): number => (network.noticeMs > 100 ? 1_200 : 2_000);

export function harmlessFaults(random: Random): Partial<Swarm> {
  return {
    isHarmless: true,
    peers: random.pick([3, 3, 5]),
    shards: 1,
    timers: TIMERS,
    limits: {},
    clients: 1,
    pendingMax: 1,
    thinkMs: random.pick([50, 5_000]),
    valueBytes: 0,
    network: {
      loss: 0,
      duplication: 0,
      delayMs: random.pick([0.2, 1, 3]),
      bytesPerMs: 100_000,
      reorder: false,
      queueBytesMax: 1e7,
      reconnectMs: 20,
      noticeMs: random.pick([5, 4_000]),
      resets: true,
    },
    disk: { syncMs: random.pick([1, 10, 50]), bytesPerMs: 100_000 },
  };
}

/** Pauses any peers for a short time, or cuts a follower off for a long one. */
async function disturb(world: World): Promise<void> {
  const { random, peers, network, scheduler } = world;
  if (random.chance(0.7)) {
    for (const { process } of peers) if (random.chance(0.5)) process?.pause();
    await world.run(scheduler.now + random.between(0, PAUSE_MS_MAX));
    for (const { process } of peers) process?.resume();
  } else {
    const { id } = random.pick(peers.filter((peer) => peer !== world.leader(0)));
    for (const other of world.ids) {
      network.cut(id, other);
      network.cut(other, id);
    }
    await world.run(scheduler.now + random.between(0, partitionMsMax(world.swarm)));
    network.heal();
  }
  await world.run(scheduler.now + random.between(300, 1_000));
}

/** Runs one cluster. Each election after its start is a failure. */
export async function runHarmless(world: World): Promise<void> {
  const term = () => world.leader(0)?.driver(0)?.raft.status().term ?? Number.NaN;
  for (const peer of world.peers) world.start(peer);
  await world.run(5_000);
  const first = term();
  for (let i = 0; i < FAULTS; i++) await disturb(world);
  check(term() === first, 'needless elections', () => `the term rose from ${first} to ${term()}`);
}
