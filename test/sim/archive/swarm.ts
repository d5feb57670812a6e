/** The flavour in which clusters have the option `backup`. */
import { cluster, platform } from '../lists/swarm.ts';
import type { Random } from '../random.ts';
import type { Swarm } from '../swarm.ts';
import type { Outage } from './bucket.ts';
import { DISASTERS, type Disaster } from './disasters.ts';

/** What the archive of one schedule is like, and what happens to those who use it. */
export interface ArchiveSwarm {
  /** The options of `backup`. */
  readonly intervalMs: number;
  readonly retentionMs: number;
  /** The most that the logs of a process keep for the archive. After a longer outage, the archive has a gap. */
  readonly keptBytesMax: number;
  /** The longest time that a request or a reply takes without an outage. */
  readonly latencyMs: number;
  /** The number of deployments with the same options. They share nothing but the archive. */
  readonly sites: number;
  /** The mean time between two disasters, and the weight of each kind. The troubles of `lists/` come on top. */
  readonly disasterEveryMs: number;
  readonly weights: Readonly<Partial<Record<Disaster, number>>>;
  /** The kinds of the outages. Default: all. */
  readonly outages?: readonly Outage['kind'][];
  /** Whether an expiry rule deletes the old objects before the faults, or after them, when the store is idle. */
  readonly expiry?: 'never' | 'before' | 'after';
  /** For how long a survivor is cut off before its recovery. Default: up to 9 s. */
  readonly cutOffMs?: number;
}

/** The processes of each site. */
interface Shape {
  readonly hasDirectories: boolean;
  readonly processes: number;
  readonly copies?: number;
}

function drawShape(random: Random): Shape {
  const hasDirectories = random.chance(0.65);
  const processes = random.pick(hasDirectories ? [1, 1, 3, 3, 3] : [1, 2, 3, 3, 3]);
  if (!hasDirectories || processes === 1 || random.chance(0.6)) return { hasDirectories, processes };
  const copies = random.int(1, 3);
  return { hasDirectories, processes: Math.max(processes, copies + 1), copies };
}

/** Named processes, without directories or with `fsync: 'everysec'`, so that both kinds of lossy recovery occur. */
export function backups(
  random: Random,
  { hasDirectories, processes, copies } = drawShape(random),
): Partial<Swarm> {
  const drawn = platform(random, ['failDns', 'grow', 'shrink', 'destroy']);
  const lists = { ...drawn, isFixed: true, processes, voters: processes, replicas: 0, lagMs: 0 };
  const weights = DISASTERS.map((kind) => [kind, random.chance(0.7) ? random.next() : 0]);
  return {
    ...cluster(random, { ...lists, copies, closeTimeoutMs: 3_000 }),
    ...(copies !== undefined && { shards: random.int(2, 3) }),
    archive: {
      intervalMs: random.pick([200, 300, 500]),
      retentionMs: random.pick([1_500, 4_000, 4_000, 16_000, 1e9]),
      keptBytesMax: random.pick([500, 3_000, 1e9]),
      latencyMs: random.pick([2, 10, 30]),
      sites: random.pick([1, 1, 2]),
      disasterEveryMs: random.pick([1_500, 3_000]),
      weights: Object.fromEntries(weights),
      expiry: random.pick(['never', 'before', 'after'] as const),
    },
    withoutDirectory: hasDirectories ? 0 : 1,
    ...(hasDirectories && { fsync: 'everysec' }),
    clients: 0,
    readers: undefined,
    clockSpread: 0,
    snapshotLogBytes: random.pick([1_000, 3_000, 1e9]),
    thinkMs: random.pick([30, 100, 300]),
    faultsMs: random.pick([10_000, 25_000]),
    faultEveryMs: random.pick([1_500, 4_000, 10_000]),
  };
}
