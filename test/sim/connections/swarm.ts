import type { Random } from '../random.ts';
import type { Swarm } from '../swarm.ts';

/** How the Redis clients of a schedule behave. */
export interface ConnectionSwarm {
  readonly perProcess: number;
  readonly keysPerShard: number;
  /** Mean time between two bursts of one client. */
  readonly thinkMs: number;
  /** The share of the commands that write. */
  readonly writeShare: number;
  /** For schedules without faults: how long a reply may take. */
  readonly replyMsMax?: number;
}

/** Adds Redis clients to a third of the schedules that can have them. */
export function withConnections(swarm: Swarm, random: Random): Swarm {
  // These schedules may lose acknowledged writes, and only know what must remain of the lists of `Client`.
  const mayLoseWrites = swarm.lists !== undefined || swarm.partialMode?.losesMajority;
  // These ones measure how long calls take, which a queue in a connection would distort.
  const isTimed = swarm.hasTurns || swarm.isHarmless || swarm.roundTripMs || swarm.replayDuring;
  if (mayLoseWrites || isTimed || !random.chance(1 / 3)) return swarm;
  const connections = {
    perProcess: random.int(1, 2),
    keysPerShard: random.int(1, 2),
    thinkMs: Math.max(4 * swarm.thinkMs, 50),
    writeShare: random.pick([0.1, 0.3, 0.6]),
  };
  return { ...swarm, connections };
}
