/** The flavours in which processes start without a bootstrap record, and find each other by a list of peers. */
import { TIMERS } from '../../../src/raft/limits.ts';
import type { Random } from '../random.ts';
import type { Swarm } from '../swarm.ts';
import { ROLLOUTS, restartInTurn } from './rollouts.ts';
import type { Play } from './script.ts';
import { TROUBLES, type Trouble } from './troubles.ts';

/** What the deployment of one schedule is like. */
export interface ListSwarm {
  /** Whether `peers` has names and addresses. Otherwise it is a DNS name. */
  readonly isFixed: boolean;
  /** The number of listed processes at the start, and of unlisted replicas. */
  readonly processes: number;
  readonly replicas: number;
  /** The wanted number of votes. With a fixed list, it equals `processes`. */
  readonly voters: number;
  /** The option `copies`. Only the checkers of the archive support it. */
  readonly copies?: number | undefined;
  /** The option `listLagMs`. */
  readonly lagMs: number;
  /** The option `closeTimeoutMs`. Default: the time that a call may take. */
  readonly closeTimeoutMs?: number;
  /** How old the answers of the DNS are. With `cached`, each process keeps an answer until it is almost `lagMs` old. */
  readonly lags: 'longest' | 'random' | 'uneven' | 'cached';
  /**
   * With `isFixed`: the peers have host names and get a new IP address at each start, and each process caches an address for
   * `ttlMs`. With `hasNat`, the address that a process sees on a connection does not lead back to the other side.
   */
  readonly hostNames?: { readonly ttlMs: number; readonly hasNat?: boolean } | undefined;
  /** The longest time for which the platform lists the address of a process that has ended. */
  readonly lingerMs: number;
  /** The chance that a process gets the address of one that has ended. */
  readonly reuse: number;
  readonly hosts: number;
  /** 0 if the processes have no option `zone`. */
  readonly zones: number;
  readonly weights: Readonly<Partial<Record<Trouble, number>>>;
  /** The option `peers` without `isFixed`. Applications whose `peers` is a function have the same one. */
  readonly dnsName?: string;
  /** A second application with the same secret. A scenario starts it by itself. */
  readonly neighbour?: ListSwarm;
  /** Whether all processes start from copies of the directory of a single store. Only for a neighbour. */
  readonly isCloned?: true;
  /** If it is set, it starts the first processes. */
  readonly start?: Play;
  /** If it is set, it takes the place of the random faults. */
  readonly play?: Play;
  /** Whether no call and no `close()` may fail, and no roll call may be held. */
  readonly isFaultless?: boolean;
}

/** Short timers, because a roll call waits for ten election timeouts. */
export const QUICK = { heartbeatMs: 40, leaseMs: 120, electionTimeoutMs: 150, stepDownMs: 200, drift: 0.1 };

/** Draws a deployment in which the `excluded` troubles never occur. */
export function platform(random: Random, excluded: readonly Trouble[]): ListSwarm {
  const voters = random.pick([1, 2, 3, 3, 3, 3, 5]);
  const drawn = TROUBLES.map((kind) => [
    kind,
    !excluded.includes(kind) && random.chance(0.6) ? random.next() : 0,
  ]);
  const weights: Record<Trouble, number> = Object.fromEntries(drawn);
  return {
    isFixed: false,
    processes: voters + random.pick([0, 0, 1, 2]),
    replicas: random.pick([0, 0, 1, 2]),
    voters,
    lagMs: random.pick([0, 500, 2_500]),
    lags: random.pick(['longest', 'random', 'uneven', 'cached'] as const),
    lingerMs: random.pick([0, 300, 2_000]),
    reuse: random.pick([0, 0.5, 1]),
    hosts: random.pick([1, 3, 6]),
    zones: random.pick([0, 2, 3]),
    weights: {
      ...weights,
      crashAll: 0.3 * weights.crashAll,
      crashAhead: 0.5 + weights.crashAhead,
      crashTwo: 0.3 + weights.crashTwo,
      heal: 1 + weights.heal,
    },
  };
}

/** Connections are TCP here: the reports and the roll call rely on their order, and lose frames only when they close. */
export function cluster(random: Random, lists: ListSwarm): Partial<Swarm> {
  return {
    lists,
    peers: 0,
    withoutDirectory: 1,
    shards: random.pick([1, 1, 2, 3]),
    timers: random.chance(0.85) ? QUICK : TIMERS,
    limits: {},
    network: {
      loss: 0,
      duplication: 0,
      reorder: false,
      delayMs: random.pick([0.3, 1, 5]),
      bytesPerMs: 100_000,
      queueBytesMax: 1e7,
      reconnectMs: 1,
      noticeMs: random.pick([20, 500, 4_000]),
      resets: random.chance(0.5),
    },
    disk: { syncMs: random.pick([0.1, 2]), bytesPerMs: 100_000 },
    apply: { slowChance: random.pick([0, 0, 0.1]), slowMs: 20 },
    snapshotLogBytes: random.pick([3_000, 1e9]),
    clients: 1,
    keys: random.int(1, 2),
    thinkMs: random.pick([60, 300]),
    pendingMax: random.pick([1, 5]),
    ...(random.chance(0.4) && { readers: { thinkMs: 100, writeShare: 0.1 } }),
    faultsMs: random.pick([4_000, 10_000]),
    faultEveryMs: random.pick([400, 1_000, 2_500]),
    buggify: random.pick([0, 0.1, 0.3]),
  };
}

function drawHostNames(random: Random): ListSwarm['hostNames'] {
  return { ttlMs: random.pick([500, 2_500, 6_000]), hasNat: random.chance(0.3) };
}

/** Named processes without directories crash, and start again at their addresses or under their host names. */
export const disklessRestarts = (random: Random): Partial<Swarm> => {
  const drawn = platform(random, ['failDns', 'grow', 'shrink', 'destroy']);
  const processes = Math.max(2, drawn.voters);
  const hostNames = random.chance(0.5) ? drawHostNames(random) : undefined;
  return cluster(random, { ...drawn, isFixed: true, processes, voters: processes, lagMs: 0, hostNames });
};

/** Processes without names and directories crash, and others start anywhere. The DNS is late. */
export const discovery = (random: Random): Partial<Swarm> => cluster(random, platform(random, ['destroy']));

/** The same with directories, which return at other addresses. A few are lost. */
export const discoveryWithDirectories = (random: Random): Partial<Swarm> => {
  const lists = { ...platform(random, ['shrink']), voters: 3, processes: 3 };
  return { ...cluster(random, lists), withoutDirectory: 0, faultsMs: 8_000 };
};

/** Two applications share a secret, and each gets addresses that the list of the other one still contains. */
export const reusedAddresses = (random: Random): Partial<Swarm> => {
  const shared = { reuse: 1, lagMs: random.pick([500, 2_500]) };
  const neighbour = { ...platform(random, []), ...shared, dnsName: 'blog' };
  return cluster(random, { ...platform(random, ['destroy']), ...shared, dnsName: 'shop', neighbour });
};

/** The processes of the second application start from copies of one directory, with or without names. */
export const clonedDirectories = (random: Random): Partial<Swarm> => {
  const copies = { processes: random.int(2, 4), replicas: 0, voters: 1, isFixed: random.chance(0.5) };
  const neighbour = { ...platform(random, []), ...copies, dnsName: 'blog', isCloned: true as const };
  return cluster(random, { ...platform(random, ['destroy']), dnsName: 'shop', neighbour });
};

/** Two orderly deployments in a row, with or without directories, of discovered processes or of a StatefulSet. */
export const rollouts = (random: Random): Partial<Swarm> => {
  const isFixed = random.chance(0.3);
  const voters = isFixed ? random.pick([3, 3, 5]) : random.pick([1, 2, 3, 3, 3]);
  const plays = [1, 2].map(() => (isFixed ? restartInTurn : random.pick<Play>(Object.values(ROLLOUTS))));
  const named = isFixed && {
    isFixed,
    processes: voters,
    replicas: 0,
    lagMs: 0,
    hostNames: drawHostNames(random),
  };
  const play: Play = async (script) => {
    for (const one of plays) await one(script);
  };
  const lists = { ...platform(random, []), voters, processes: 3, ...named, play, isFaultless: true };
  return { ...cluster(random, lists), timers: TIMERS, withoutDirectory: random.pick([0, 1]) };
};
