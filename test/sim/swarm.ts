import type { FsyncMode } from '../../src/disk/log-content.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import type { Limits, Timers } from '../../src/raft/types.ts';
import type { ArchiveSwarm } from './archive/swarm.ts';
import type { ConnectionSwarm } from './connections/swarm.ts';
import type { Storage } from './life-cycles.ts';
import type { ListSwarm } from './lists/swarm.ts';
import type { LoanSwarm } from './loans.ts';
import type { PartialModeSwarm } from './partial.ts';
import type { Random } from './random.ts';
import type { Readers } from './reader.ts';
import type { HandOver } from './replays.ts';
import type { SharingSwarm } from './sharing.ts';
import type { Scenario } from './stage.ts';

/** In schedules with this `snapshotLogBytes`, entries also count as work, so either cost can trigger a snapshot. */
export const MEDIUM_LOG_BYTES = 50_000;

/** What one schedule is like. Drawn per seed, so that each kind of trouble meets each other kind undiluted. */
export interface Swarm {
  /** Whether isolated peers reject calls at once. */
  readonly failFast?: boolean;
  readonly peers: number;
  readonly shards: number;
  readonly timers: Timers;
  readonly limits: Partial<Limits>;
  /** Replaces the sizes of segments and pages. */
  readonly logFiles?: { readonly segmentBytes: number; readonly pageBytes: number };
  readonly faultsMs: number;
  /** Clock rates lie within 1 +- this; `outlier`: one is as slow as may be and all others as fast. */
  readonly clockSpread: number;
  readonly clocks: 'uniform' | 'extremes' | 'outlier';
  readonly network: {
    readonly loss: number;
    readonly duplication: number;
    readonly delayMs: number;
    /** Of one connection. */
    readonly bytesPerMs: number;
    /** Bytes that wait for a connection, above which it takes no more frames. */
    readonly queueBytesMax: number;
    readonly reorder: boolean;
    /** Mean time from a heal or a restart to an open connection. */
    readonly reconnectMs: number;
    /** Mean time until a dead connection is noticed. */
    readonly noticeMs: number;
    /** Whether a crash closes the connections of the process at once (a killed process) or not (a dead host). */
    readonly resets: boolean;
  };
  readonly disk: { readonly syncMs: number; readonly bytesPerMs: number };
  readonly apply: { readonly slowChance: number; readonly slowMs: number };
  /** Bytes of log, above which a shard takes a snapshot. */
  readonly snapshotLogBytes: number;
  /** Size of the values that are written besides the lists; 0 for none. */
  readonly valueBytes: number;
  readonly clients: number;
  readonly keys: number;
  readonly thinkMs: number;
  /** Calls of one client at a time. */
  readonly pendingMax: number;
  /** Mean time between two faults, and the weight of each kind. */
  readonly faultEveryMs: number;
  readonly weights: Readonly<Record<FaultKind, number>>;
  /** Chance of a fault right after a rare action (a new leader and its first commits, a hand-over, a restart). */
  readonly buggify: number;
  /** If it is set, followers hold read leases. See `reader.ts`. */
  readonly readers?: Readers | undefined;
  /** If it is set, each process has Redis clients that pipeline their requests. See `connections/`. */
  readonly connections?: ConnectionSwarm;
  /** If it is set, each process starts with one of two releases. See `releases.ts`. */
  readonly rollbackWindowMs?: number;
  /** If it is set, the only trouble is that each round trip takes at least this time. See `slow-network.ts`. */
  readonly roundTripMs?: number;
  /** If it is set, the only trouble is that one follower applies nothing during this event. See `replays.ts`. */
  readonly replayDuring?: HandOver;
  /** If it is set, no fault justifies an election. See `harmless.ts`. */
  readonly isHarmless?: true;
  /** If it is set, clients block in all processes. See `turns/`. */
  readonly hasTurns?: true;
  /** If it is set, it causes all faults. See `scenarios.ts`. */
  readonly scenario?: Scenario;
  /** Chance that a peer has no directory. Its process must not restart, so it can only be replaced. */
  readonly withoutDirectory?: number;
  /** If it is set, processes open and close instead of failing. See `life-cycles.ts`. */
  readonly storage?: Storage;
  /** If it is set, further processes wait for the lock of each directory. See `sharing.ts`. */
  readonly sharing?: SharingSwarm;
  /** If it is set, workers lend their logs, and standbys with commit pages open lanes. See `loans.ts`. */
  readonly loans?: LoanSwarm | undefined;
  /** If it is set, each shard is on only some members. See `partial.ts`. */
  readonly partialMode?: PartialModeSwarm | undefined;
  /** If it is set, a platform starts processes that find each other by a list of peers. See `lists/`. */
  readonly lists?: ListSwarm;
  /** If it is set, those processes have the option `backup`. See `archive/`. */
  readonly archive?: ArchiveSwarm;
  /** Default: `always`. Only the checkers of `archive/` allow that a power failure loses committed entries. */
  readonly fsync?: FsyncMode;
}

export const FAULTS = [
  'kill',
  'powerFailure',
  'endAll',
  'pause',
  'isolate',
  'halve',
  'oneWay',
  'cutPair',
  'heal',
  'slowDisk',
  'transfer',
  'campaign',
  'stepDown',
  'usurp',
  'tug',
  'duel',
  'suspend',
  'suspendAll',
  'setClock',
  'loseLog',
  'replace',
  'add',
  'remove',
  'bypass',
  'transferPast',
  'returnLease',
  'reshard',
  'borrow',
  'exile',
  'badDisk',
] as const;
export type FaultKind = (typeof FAULTS)[number];

/** Faults of hosts, see {@link addHostFaults}. */
const HOST_FAULTS = [
  'suspend',
  'suspendAll',
  'setClock',
  'loseLog',
  'replace',
  'add',
  'remove',
  'badDisk',
] as const;

/** Adds suspended hosts, wrong wall clocks, lost logs, bad disks, changes of the members, full queues and large values to a schedule. */
export function addHostFaults(swarm: Swarm, random: Random): Swarm {
  const weights = { ...swarm.weights };
  for (const kind of HOST_FAULTS) weights[kind] = random.chance(0.6) ? random.next() : 0;
  weights.suspendAll *= 0.1;
  weights.loseLog *= 0.05;
  for (const kind of ['add', 'remove'] as const) weights[kind] *= 0.2;
  return {
    ...swarm,
    weights,
    network: { ...swarm.network, queueBytesMax: random.pick([1e7, 1e7, 5_000]) },
    valueBytes: random.pick([10, 3_000, 300_000]),
  };
}

/** Faults that only concern read leases, see {@link withReaders}. */
const READER_FAULTS = ['bypass', 'transferPast', 'returnLease'] as const;

/** Faults that only concern partial replication. */
const PARTIAL_MODE_FAULTS = ['reshard', 'borrow', 'exile'] as const;

/** Lets the followers of most schedules hold read leases. */
export function withReaders(swarm: Swarm, random: Random): Swarm {
  // Checking them takes most of the time in the long schedules with partial replication.
  if (swarm.readers !== undefined || random.chance(swarm.partialMode === undefined ? 0.25 : 0.75))
    return swarm;
  const weights = { ...swarm.weights };
  for (const kind of READER_FAULTS) weights[kind] = random.chance(0.5) ? random.between(0, 0.5) : 0;
  // These two cut peers off, and the checks of a faultless schedule rely on working connections.
  if (swarm.partialMode?.isFaultless) Object.assign(weights, { bypass: 0, transferPast: 0 });
  const readers = { thinkMs: random.pick([10, 30, 100]), writeShare: random.pick([0.05, 0.5]) };
  return { ...swarm, weights, readers };
}

function weights(random: Random): Record<FaultKind, number> {
  const drawn = {} as Record<FaultKind, number>;
  for (const kind of FAULTS) {
    const isAddedLater = [...HOST_FAULTS, ...READER_FAULTS, ...PARTIAL_MODE_FAULTS].some(
      (fault) => fault === kind,
    );
    drawn[kind] = !isAddedLater && random.chance(0.6) ? random.next() : 0;
  }
  drawn.endAll *= 0.15;
  drawn.heal += 0.4;
  return drawn;
}

function limits(random: Random): Partial<Limits> {
  if (random.chance(0.5)) return {};
  const drawn = {
    appendBytesMax: random.pick([64, 1_000, 10_000]),
    inflightBytesMax: random.pick([200, 5_000, 50_000]),
    inflightMessagesMax: random.pick([1, 2, 8, 64]),
    uncommittedBytesMax: random.pick([1_000, 20_000]),
    readsMax: random.pick([3, 100]),
  };
  // S6: a new process gets a snapshot as soon as the log needs more than one frame.
  return { ...drawn, joinReplayBytesMin: drawn.appendBytesMax };
}

/** R11: keeps so little of the log in memory that followers, the archive and the state machine read it from many files. */
export function withSmallMemory(swarm: Swarm, random: Random): Swarm {
  return {
    ...swarm,
    limits: { ...swarm.limits, memoryBytesMax: random.pick([0, 500, 5_000]) },
    logFiles: { segmentBytes: random.pick([3_000, 50_000]), pageBytes: random.pick([50, 400, 2_000]) },
  };
}

function timers(random: Random): Timers {
  if (random.chance(0.5)) return TIMERS;
  const heartbeatMs = random.pick([10, 25, 50, 100]);
  const leaseMs = heartbeatMs * random.between(3, 10);
  const electionTimeoutMs = leaseMs * random.between(1, 3);
  return {
    heartbeatMs,
    leaseMs,
    electionTimeoutMs,
    stepDownMs: random.between(0.5, 2) * electionTimeoutMs,
    drift: 0.1,
  };
}

/** Returns weights with which no other faults than the chosen ones occur. */
export function only(chosen: Partial<Record<FaultKind, number>>): Record<FaultKind, number> {
  const none = Object.fromEntries(FAULTS.map((kind) => [kind, 0])) as Record<FaultKind, number>;
  return { ...none, ...chosen };
}

/** Links and disks on which a campaign takes a few milliseconds. */
export function brisk(random: Random) {
  const resets = random.chance(0.5);
  const delayMs = random.pick([0.3, 1, 3]);
  return {
    network: {
      loss: 0,
      duplication: 0,
      delayMs,
      bytesPerMs: 100_000,
      reorder: false,
      queueBytesMax: 1e7,
      reconnectMs: 1,
      noticeMs: 20,
      resets,
    },
    disk: { syncMs: random.pick([0.1, 0.5, 2]), bytesPerMs: 100_000 },
    apply: { slowChance: 0, slowMs: 0 },
    thinkMs: random.pick([20, 50]),
    pendingMax: 1,
    faultsMs: random.pick([1_000, 3_000]),
    peers: random.pick([3, 5, 5]),
    buggify: 0.5,
  } satisfies Partial<Swarm>;
}

/** One entry a frame, and a window of one frame. */
const NARROW = {
  limits: { appendBytesMax: 64, inflightBytesMax: 200, inflightMessagesMax: 1 },
} as const;

/** While a leader believes in its lease, others elect another one; clocks are at their bound. */
export const deposedLeaders = (random: Random) => ({
  ...brisk(random),
  timers: TIMERS,
  faultsMs: random.pick([1_000, 1_000, 4_000]),
  faultEveryMs: 400,
  clockSpread: 0.095,
  clocks: random.pick(['extremes', 'outlier'] as const),
  weights: only({ usurp: 2, heal: 2 }),
});

/** Elections faster than logs converge, and hardly a leader that lasts. */
export const rapidElections = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  ...NARROW,
  faultEveryMs: random.pick([10, 20, 50]),
  weights: { ...weights(random), isolate: 0.5, campaign: 2, heal: 2, kill: random.pick([0, 0.5]), tug: 1 },
});

/** Two leaders in turn, on slow disks and with short promises: entries of old terms meet new ones in the making. */
export const alternatingLeaders = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  ...NARROW,
  peers: 5,
  timers: {
    heartbeatMs: 10,
    leaseMs: 30,
    electionTimeoutMs: random.pick([60, 200]),
    stepDownMs: 100,
    drift: 0.1,
  },
  disk: { syncMs: random.pick([2, 5, 10, 30]), bytesPerMs: 100_000 },
  faultsMs: 5_000,
  faultEveryMs: 300,
  weights: only({ tug: 1 }),
});

/** The same with replies that arrive late, or wait while the leader is paused. */
export const pausedDeposedLeaders = (random: Random): Partial<Swarm> => {
  const swarm = deposedLeaders(random);
  const weights = only({ usurp: 1, pause: 3, heal: 2 });
  return { ...swarm, weights, network: { ...swarm.network, delayMs: 60 } };
};

/** Leadership is handed over all the time, and the old leader often hears nothing of what comes of it. */
export const leaderTransfers = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  timers: TIMERS,
  faultEveryMs: 300,
  weights: only({ transfer: 2, heal: 2 }),
});

/** Peers miss more than the others keep of their logs, so that they need snapshots. */
export const laggingFollowers = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  limits: {},
  disk: { syncMs: random.pick([0.5, 5, 30]), bytesPerMs: 100_000 },
  pendingMax: 50,
  snapshotLogBytes: random.pick([1_000, 3_000]),
  faultEveryMs: random.pick([100, 300]),
  weights: only({ isolate: 2, tug: 1, heal: 2, kill: 0.5, slowDisk: 0.2 }),
});

/** Candidates of one term, and voters that restart between two requests. */
export const competingCandidates = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  faultEveryMs: random.pick([30, 100]),
  weights: only({ duel: 3, heal: 1, isolate: 0.3 }),
});

/** Peers lose their data and are replaced again and again, also during other changes of the members. */
export const replacements = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  timers: { heartbeatMs: 30, leaseMs: 90, electionTimeoutMs: 120, stepDownMs: 120, drift: 0.1 },
  limits: {},
  shards: random.pick([1, 1, 2]),
  snapshotLogBytes: random.pick([3_000, 10_000, 1e9]),
  clients: 1,
  thinkMs: random.pick([50, 200]),
  peers: random.pick([3, 5, 5, 7]),
  faultsMs: 20_000,
  faultEveryMs: random.pick([10, 20]),
  buggify: 0.1,
  weights: only({
    replace: 10,
    add: 0.2,
    remove: 0.2,
    transfer: 0.3,
    heal: 4,
    kill: 0.05,
    powerFailure: 0.03,
    isolate: 0.1,
    cutPair: 0.2,
    oneWay: 0.1,
    pause: 0.05,
  }),
});

/** Peers without directories lag or are replaced, so that snapshots are loaded while they are encoded (S4). */
export const streamedSnapshots = (random: Random): Partial<Swarm> => ({
  ...laggingFollowers(random),
  timers: { heartbeatMs: 30, leaseMs: 90, electionTimeoutMs: 120, stepDownMs: 120, drift: 0.1 },
  disk: { syncMs: random.pick([0.1, 0.5, 3]), bytesPerMs: 100_000 },
  withoutDirectory: random.pick([1, 1, 0.6]),
  faultsMs: 3_000,
  faultEveryMs: random.pick([30, 100]),
  buggify: 0,
  weights: only({ isolate: 2, cutPair: 1, heal: 3, transfer: 1, pause: 0.3, replace: 1, add: 0.3 }),
});

/** No faults, but processes open and close and the members change, all at once. */
export const opensAndCloses = (random: Random): Partial<Swarm> => {
  const swarm = brisk(random);
  const peers = random.pick([1, 2, 2, 3, 3, 3, 5]);
  return {
    ...swarm,
    network: {
      ...swarm.network,
      resets: true,
      delayMs: random.pick([0.3, 3, 15]),
      reconnectMs: random.pick([1, 30]),
    },
    storage: random.pick(['memory', 'memory', 'keptDirectories', 'newDirectories']),
    peers,
    timers: TIMERS,
    limits: {},
    shards: random.pick([1, 2, 3]),
    snapshotLogBytes: random.pick([3_000, 1e9]),
    clients: 1,
    thinkMs: random.pick([50, 200]),
    faultsMs: 4_000,
    faultEveryMs: random.pick([20, 100, 300]),
  };
};

/** Peers restart with the next release, and return to the previous one until the cluster version rises. */
export const upgrades = (random: Random): Partial<Swarm> => ({
  ...brisk(random),
  timers: { heartbeatMs: 30, leaseMs: 90, electionTimeoutMs: 120, stepDownMs: 120, drift: 0.1 },
  limits: {},
  peers: random.pick([3, 3, 5]),
  clients: 1,
  thinkMs: random.pick([50, 500]),
  faultsMs: 4_000,
  faultEveryMs: 120,
  buggify: 0.1,
  rollbackWindowMs: random.pick([0, 200, 800]),
  weights: only({ kill: 3, powerFailure: 1, endAll: 0.2, replace: 1, transfer: 1, isolate: 0.5, heal: 3 }),
});

/** The members change while connections fail, which the processes notice late. */
export const memberChanges = (random: Random): Partial<Swarm> => {
  const swarm = brisk(random);
  return {
    ...swarm,
    timers: { heartbeatMs: 30, leaseMs: 90, electionTimeoutMs: 120, stepDownMs: 300, drift: 0.1 },
    limits: {},
    shards: 1,
    peers: random.pick([3, 3, 5]),
    network: { ...swarm.network, noticeMs: random.pick([20, 1_000]) },
    snapshotLogBytes: random.pick([3_000, 1e9]),
    clients: 1,
    thinkMs: 50,
    faultsMs: 1_000,
    faultEveryMs: random.pick([20, 100]),
    buggify: 0,
    weights: only({ remove: 1, add: 1, replace: 1, isolate: 1, heal: 0.5 }),
  };
};

/** Like `deposedLeaders`, but the callers of a deposed leader and its followers keep reading while their writes wait. */
export const busyDeposedLeaders = (random: Random): Partial<Swarm> => ({
  ...deposedLeaders(random),
  peers: 5,
  shards: 1,
  clients: 1,
  keys: 1,
  pendingMax: 50,
  thinkMs: 20,
  faultsMs: 2_000,
  buggify: 0,
});

const readLeases = (random: Random) => ({
  ...brisk(random),
  timers: TIMERS,
  limits: {},
  shards: 1,
  peers: random.pick([3, 3, 5]),
  clients: 1,
  keys: 1,
  faultsMs: 2_000,
  faultEveryMs: 200,
  buggify: 0.1,
  clockSpread: 0.095,
  clocks: random.pick(['extremes', 'outlier'] as const),
  readers: { thinkMs: 15, writeShare: 0.5 },
});

/** Leaseholders lose their connections, lag, and return their leases, while entries are applied slowly. */
export const laggingLeaseholders = (random: Random): Partial<Swarm> => {
  const swarm = readLeases(random);
  const network = {
    ...swarm.network,
    delayMs: random.pick([1, 3, 8]),
    reorder: random.chance(0.5),
    noticeMs: 5,
  };
  return {
    ...swarm,
    network,
    faultEveryMs: random.pick([50, 200]),
    apply: { slowChance: random.pick([0, 0.3]), slowMs: 10 },
    snapshotLogBytes: random.pick([3_000, 1e9]),
    weights: only({ oneWay: 1, cutPair: 1, pause: 1, slowDisk: 0.2, returnLease: 4, kill: 0.2, heal: 3 }),
  };
};

/** Leaseholders return their leases all the time, while returns, grants and entries overtake each other or are lost. */
export const returnedReadLeases = (random: Random): Partial<Swarm> => {
  const swarm = readLeases(random);
  const network = { ...swarm.network, delayMs: 8, reorder: true, loss: 0.03, duplication: 0.3 };
  return { ...swarm, network, peers: 3, faultEveryMs: 20, buggify: 0, weights: only({ returnLease: 1 }) };
};

/** The leader changes while leaseholders hear nothing of it. Few writes keep the logs of the candidates up to date. */
export const bypassedLeaseholders = (random: Random): Partial<Swarm> => ({
  ...readLeases(random),
  faultEveryMs: 400,
  thinkMs: 2_000,
  readers: { thinkMs: 30, writeShare: 0.02 },
  weights: only({ bypass: 2, transferPast: 2, transfer: 1, cutPair: 1, usurp: 1, heal: 3 }),
});

/** Any cluster of peers with directories, under undirected faults. Each flavour overrides some of its fields. */
export function drawOrdinary(random: Random): Swarm {
  const calm = random.chance(0.2);
  return {
    peers: random.pick([1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 7]),
    shards: random.pick([1, 1, 1, 2, 3]),
    timers: timers(random),
    limits: limits(random),
    faultsMs: random.pick([500, 1_500, 4_000]),
    clockSpread: random.pick([0, 0.01, 0.095, 0.095]),
    clocks: random.pick(['uniform', 'extremes', 'outlier', 'outlier']),
    network: {
      loss: calm || random.chance(0.4) ? 0 : random.pick([0.001, 0.02, 0.2]),
      duplication: calm || random.chance(0.5) ? 0 : random.pick([0.01, 0.2]),
      delayMs: random.pick([0.1, 0.5, 2, 20, 60]),
      bytesPerMs: random.pick([10_000, 100_000]),
      queueBytesMax: 1e7,
      reorder: !calm && random.chance(0.4),
      reconnectMs: random.pick([1, 20, 300, 1_500]),
      noticeMs: random.pick([5, 100, 3_000]),
      resets: random.chance(0.6),
    },
    disk: { syncMs: random.pick([0.1, 0.5, 5, 40]), bytesPerMs: random.pick([10_000, 100_000]) },
    apply: { slowChance: random.pick([0, 0, 0.05, 0.5]), slowMs: random.pick([5, 100, 500]) },
    snapshotLogBytes: random.pick([5_000, MEDIUM_LOG_BYTES, 1e9]),
    valueBytes: 0,
    clients: random.int(1, 4),
    keys: random.int(1, 5),
    thinkMs: random.pick([5, 20, 100, 400]),
    pendingMax: random.pick([1, 1, 5, 50]),
    faultEveryMs: calm ? 5_000 : random.pick([150, 500, 1_500, 4_000]),
    weights: weights(random),
    buggify: random.pick([0, 0.1, 0.5]),
  };
}
