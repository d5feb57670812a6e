/** The kinds of schedules in which processes publish and subscribe (rule H9). */

import { moves } from '../partial-swarm.ts';
import type { Random } from '../random.ts';
import { only, type Swarm } from '../swarm.ts';

/** Leaders change, and shards move and are dropped, while processes crash and are cut off. */
export const pubSubDuringMoves = (random: Random) => {
  const swarm = moves(random) as Pick<Swarm, 'network' | 'weights'>;
  return {
    ...swarm,
    network: { ...swarm.network, queueBytesMax: random.pick([1e7, 1e7, 300]) },
    partialMode: { copies: random.pick([1, 2, 2, 3]), zones: 0, membersMax: 5, hasEvents: true },
    peers: 4,
    shards: random.pick([2, 2, 3]),
    thinkMs: 500,
    faultsMs: 3_000,
    faultEveryMs: 70,
    weights: { ...swarm.weights, reshard: 1, borrow: 1.5, transfer: 2, cutPair: 0.5 },
  };
};

/** Non-hosts gain a shard without a move, and lose it again. */
export const pubSubOnBorrowedShards = (random: Random): Partial<Swarm> => ({
  ...pubSubDuringMoves(random),
  partialMode: { copies: 1, zones: 0, membersMax: 0, hasEvents: true },
  shards: 3,
  faultsMs: 1_500,
  buggify: 0,
  weights: only({ borrow: 1 }),
});

/** Streams break all the time, and new leaders have applied fewer entries than their non-hosts have received. */
export const pubSubWithDisconnects = (random: Random): Partial<Swarm> => {
  const swarm = pubSubDuringMoves(random);
  return {
    ...swarm,
    network: { ...swarm.network, delayMs: 4, reorder: true, noticeMs: 1_000 },
    apply: { slowChance: 0.15, slowMs: 50 },
    partialMode: { copies: 2, zones: 0, membersMax: 0, hasEvents: true },
    shards: 2,
    faultsMs: 2_000,
    faultEveryMs: 20,
    buggify: 0,
    weights: only({ transfer: 4, oneWay: 0.5, heal: 1 }),
  };
};
