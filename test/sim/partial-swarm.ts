/** The kinds of schedules with partial replication. */
import type { Random } from './random.ts';
import { addHostFaults, brisk, drawOrdinary, only, opensAndCloses, type Swarm } from './swarm.ts';

/** Heartbeats are most of the work of a simulation with many shards and peers, so these ones are rare. */
const TIMERS = { heartbeatMs: 80, leaseMs: 240, electionTimeoutMs: 300, stepDownMs: 300, drift: 0.1 };

/** Members are added, removed and replaced, while processes crash, lose their disks and are cut off. */
export const moves = (random: Random): Partial<Swarm> => {
  const swarm = brisk(random);
  const isUnruly = random.chance(0.3);
  return {
    ...swarm,
    network: {
      ...swarm.network,
      noticeMs: random.pick([20, 1_000]),
      ...(isUnruly && { loss: 0.02, duplication: 0.05, reorder: true }),
    },
    apply: { slowChance: random.pick([0, 0.05]), slowMs: 20 },
    partialMode: {
      copies: random.pick([1, 2, 3, 3, 3, 3]),
      zones: random.pick([0, 0, 2, 3]),
      membersMax: random.pick([4, 5]),
    },
    timers: TIMERS,
    limits: random.chance(0.5) ? { joinReplayBytesMin: 200 } : {},
    peers: random.pick([3, 4]),
    shards: random.pick([3, 5]),
    snapshotLogBytes: random.pick([3_000, 10_000, 1e9]),
    clients: 1,
    keys: 1,
    thinkMs: random.pick([50, 200]),
    pendingMax: 5,
    faultsMs: 15_000,
    faultEveryMs: random.pick([100, 200]),
    buggify: 0.03,
    weights: only({
      reshard: 3,
      borrow: 0.3,
      transfer: 0.5,
      campaign: 0.1,
      heal: 3,
      kill: 0.2,
      powerFailure: 0.1,
      endAll: 0.02,
      replace: 0.3,
      loseLog: 0.01,
      pause: 0.1,
      isolate: 0.2,
      cutPair: 0.2,
      oneWay: 0.1,
      halve: 0.05,
    }),
  };
};

/** Moves without faults. No call may fail. */
export const movesWithoutFaults = (random: Random): Partial<Swarm> => ({
  ...moves(random),
  ...brisk(random),
  partialMode: { copies: random.pick([1, 2, 3]), zones: 0, membersMax: 5, isFaultless: true },
  peers: 3,
  faultsMs: 5_000,
  buggify: 0,
  weights: only({ reshard: 1, borrow: 1, transfer: 1 }),
});

/** The same with a shard that fills its part of the memory, so that removals are refused and moves wait (rule H10). */
export const movesAtMemoryLimit = (random: Random): Partial<Swarm> => ({
  ...movesWithoutFaults(random),
  partialMode: {
    copies: 2,
    zones: 0,
    membersMax: 5,
    isFaultless: true,
    hasNewZone: random.chance(0.5),
    memory: { policy: random.pick(['noeviction', 'volatile-lru', 'allkeys-lru'] as const), partsMax: 3 },
  },
  peers: 4,
  shards: random.pick([4, 5]),
  faultsMs: 3_000,
});

/** The target of each move stands still for longer than a process keeps a shard that it does not use (rule H7). */
export const stalledMoves = (random: Random): Partial<Swarm> => ({
  ...movesWithoutFaults(random),
  partialMode: { copies: random.pick([2, 3]), zones: 0, membersMax: 4, stallMs: 2_000 },
  peers: 4,
  shards: 3,
  thinkMs: 5_000,
  faultsMs: 8_000,
  faultEveryMs: 300,
  weights: only({ reshard: 1 }),
});

/** A voter misses a move, and then campaigns among the processes that have dropped the shard. */
export const missedMoves = (random: Random): Partial<Swarm> => ({
  ...moves(random),
  partialMode: { copies: 3, zones: 0, membersMax: 5 },
  peers: 5,
  shards: 3,
  faultsMs: 8_000,
  faultEveryMs: 2_000,
  buggify: 0,
  weights: only({ exile: 1 }),
});

/** A shard loses its majority, and operators recover it. `recoveries.ts` causes the losses and crashes. */
export const shardRecoveries = (random: Random): Partial<Swarm> => ({
  ...moves(random),
  partialMode: { copies: random.pick([1, 2, 3, 3, 3]), zones: 0, membersMax: 0, losesMajority: true },
  peers: 5,
  shards: random.pick([2, 3]),
  thinkMs: 50,
  faultsMs: 1_000,
  faultEveryMs: 500,
  buggify: 0,
  weights: only({ transfer: 1, borrow: 1 }),
});

/** Any schedule, in which most processes lack most shards. Only the members stay the same. */
export const nonHostCalls = (random: Random): Partial<Swarm> => {
  const { weights, ...swarm } = addHostFaults(drawOrdinary(random), random);
  return {
    ...swarm,
    partialMode: { copies: random.pick([1, 2, 3, 3, 3]), zones: 0, membersMax: 0 },
    peers: random.pick([4, 5]),
    shards: random.pick([2, 2, 3]),
    weights: { ...weights, add: 0, remove: 0, borrow: random.pick([0, 1]) },
  };
};

/** Non-hosts write and read one key all the time, while their frames overtake each other. */
export const reorderedNonHostCalls = (random: Random): Partial<Swarm> => {
  const swarm = brisk(random);
  return {
    ...moves(random),
    network: { ...swarm.network, delayMs: 8, reorder: true, duplication: 0.1 },
    partialMode: { copies: 1, zones: 0, membersMax: 0 },
    peers: 3,
    shards: 2,
    thinkMs: 3,
    pendingMax: 20,
    faultsMs: 1_000,
    weights: only({ transfer: 1, borrow: 1 }),
  };
};

/** A platform replaces one process after the other, each with an empty directory, while shards move (rule C13). */
export const movesDuringRollout = (random: Random): Partial<Swarm> => ({
  ...opensAndCloses(random),
  partialMode: { copies: 3, zones: 0, membersMax: 5, stallMs: random.pick([0, 500, 1_500]) },
  storage: 'newDirectories',
  peers: random.pick([4, 5]),
  shards: random.pick([3, 4]),
});

/** Like `opensAndCloses`, where a closing process can have the only copy of a shard. */
export const opensAndClosesWithCopies = (random: Random): Partial<Swarm> => ({
  ...opensAndCloses(random),
  partialMode: { copies: random.pick([1, 2, 3, 3]), zones: 0, membersMax: 0 },
  storage: random.pick(['keptDirectories', 'keptDirectories', 'newDirectories']),
  peers: random.pick([2, 3, 4, 5]),
  shards: random.pick([2, 3, 4]),
});
