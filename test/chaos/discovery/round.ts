/** One cluster of peers that are found by DNS, from its first start to the verdict. */
import { once } from 'node:events';
import { DISCOVERY_DEFAULTS } from '../../../src/options/member-rows.ts';
import { SeededRandom } from '../../support/random.ts';
import { Machines } from '../machines.ts';
import { Platform, type PlatformResult } from '../platform.ts';
import { DEFECT } from '../run.ts';
import { DiscoveredCluster, type Instance, POOL } from './cluster.ts';
import { NAME_SERVERS } from './kills.ts';
import { LateNameServer } from './late-dns.ts';
import { forgetPermittedLosses } from './losses.ts';

/** The short lag leaves a second for a busy host, on which the test passes on its lists later than planned. */
const SHORT = { listLagMs: 3_000, delayMs: 400, ttlMs: 200, cacheMs: 1_000 } as const;
/** Together, the two caches keep an answer for the TTL of CoreDNS in a cluster of kubeadm. */
const REALISTIC = {
  listLagMs: DISCOVERY_DEFAULTS.listLagMs,
  delayMs: 1_000,
  ttlMs: 15_000,
  cacheMs: 15_000,
} as const;
/** Named peers do not depend on `listLagMs`, so each cache can have the whole TTL. The lag only sets the patience of the test. */
const NAMED = { ...REALISTIC, ttlMs: 30_000, cacheMs: 30_000 } as const;
/** With these options, a new process loads snapshots. Otherwise it applies the whole log of the round. */
const EVEN_SEED_OPTIONS = { shards: 3, snapshotLogBytes: 100_000 } as const;
/** The time that a cluster gets to return, beyond twice the lag of its list. */
const RECOVERY_MS = 40_000;
/**
 * Light enough for twenty processes on two processors. Without ioredis, the calls begin as soon as a store is open.
 * There are no slow calls, because a new process may have to replay every write of the round.
 */
const LOAD = { tickMs: 20, onlyMethods: true, onlyFastCalls: true } as const;
/** Written before all processes are killed. */
const WITNESS_KEY = 'before the last kill';

/** Options of a round. */
export interface DiscoveryRound {
  /** Selects the victims and the delays. With an even seed, the cluster has three shards and frequent snapshots. */
  readonly seed: number;
  /** Whether each process has a directory. */
  readonly durable?: boolean;
  /** Whether the peers have names and default options, and each process caches their addresses for 30 s. */
  readonly isNamed?: boolean;
  /** If it is set, a call that takes longer is a violation. */
  readonly callMsMax?: number;
  /** Leaves all options at their defaults, and gives the records a TTL of 30 s. */
  readonly hasDefaults?: boolean;
  /** Whether all processes are killed in the end. */
  readonly killsAll?: boolean;
  /** What happens after the first start. */
  readonly play: (cluster: DiscoveredCluster) => Promise<void>;
  /** Ends the round early, with a violation. */
  readonly signal?: AbortSignal;
}

/** Result of a round. */
export interface DiscoveryResult extends Pick<PlatformResult, 'violations'> {
  /** Numbers that add up over several rounds, by name. */
  readonly counts: Readonly<Record<string, number>>;
  /** Durations in milliseconds, by name. */
  readonly times: ReadonlyMap<string, readonly number[]>;
  readonly journal: readonly string[];
}

/** Runs a round, and ends all of its processes. */
export async function runDiscoveryRound(round: DiscoveryRound): Promise<DiscoveryResult> {
  const { seed, durable = false, isNamed = false, hasDefaults = isNamed, callMsMax, signal } = round;
  const { listLagMs, ...lateness } = isNamed ? NAMED : hasDefaults ? REALISTIC : SHORT;
  await using machines = await Machines.open([...POOL, ...NAME_SERVERS]);
  await using first = await LateNameServer.start(machines, NAME_SERVERS[0] ?? '', lateness);
  await using second = await LateNameServer.start(machines, NAME_SERVERS[1] ?? '', lateness);
  await using platform = new Platform(LOAD);
  const nameServers = [first, second];
  const options = hasDefaults ? {} : { listLagMs, ...(seed % 2 === 0 && EVEN_SEED_OPTIONS) };
  const [random, patienceMs] = [new SeededRandom(seed), 2 * listLagMs + RECOVERY_MS];
  const cluster = new DiscoveredCluster({
    platform,
    machines,
    nameServers,
    random,
    durable,
    isNamed,
    options,
    patienceMs,
  });
  const ends = [
    play(cluster, round),
    ...nameServers.map((server, at) => server.follow(() => cluster.records, new SeededRandom(seed + at + 1))),
    ...(signal ? [rejectOnAbort(signal)] : []),
  ];
  await Promise.race(ends).catch((error) =>
    cluster.violations.push(`the round has ended early: ${error.message}`),
  );
  const result = await judgeRound(cluster);
  const [longestCallMs = 0] = result.times.get('longest call') ?? [];
  if (longestCallMs > (callMsMax ?? longestCallMs))
    result.violations.push(`a call has taken ${longestCallMs} ms`);
  const oldestMs = Math.max(first.oldestListMs, second.oldestListMs) + lateness.cacheMs;
  result.times.set('oldest DNS answer', [oldestMs]);
  if (!isNamed && oldestMs > listLagMs && result.violations.length > 0)
    result.violations.unshift(`the host was too busy: an answer was ${oldestMs} ms old, which breaks M5`);
  return result;
}

async function rejectOnAbort(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort');
  signal.throwIfAborted();
}

async function play(cluster: DiscoveredCluster, { play, killsAll }: DiscoveryRound): Promise<void> {
  const started = cluster.timed('first start', () => cluster.replenish());
  // The host names have never been looked up, so no name server has cached them yet.
  if (cluster.site.isNamed) cluster.refreshNameServers();
  await started;
  await play(cluster);
  await cluster.recover();
  await cluster.site.platform.finish(cluster.open);
  if (killsAll) await cluster.timed('kill of all processes', () => killAll(cluster));
}

/** The next processes must form one cluster. It has the data if the directories return, and is empty otherwise. */
async function killAll(cluster: DiscoveredCluster): Promise<void> {
  const { durable, platform } = cluster.site;
  const victims = cluster.open;
  await (victims[0] as Instance).process.ask('call', 'SET', WITNESS_KEY, '10');
  await cluster.kill(victims);
  platform.isRecording = false;
  await Promise.all(victims.map(({ dir }) => cluster.start(dir)));
  await cluster.recover();
  for (const [at, { tag, process }] of cluster.open.entries()) {
    const [value, expected] = [await process.ask('call', 'INCR', WITNESS_KEY), (durable ? 11 : 1) + at];
    if (value !== expected)
      cluster.violations.push(
        `after the kill of all processes, ${tag} counts ${value} instead of ${expected}`,
      );
  }
}

async function judgeRound({
  site: { platform, durable },
  instances,
  losses,
  violations,
  outages,
  times,
}: DiscoveredCluster) {
  platform.isRecording = false;
  const { history, journal } = platform;
  const lost = losses.reduce((sum, loss) => sum + forgetPermittedLosses(history, loss), 0);
  const result = await platform.judge(({ error, beganMs, endedMs }) => {
    // The call of a killed process has neither an error nor an end.
    const lastMs = error === undefined ? Number.POSITIVE_INFINITY : endedMs;
    return (
      !DEFECT.test(error ?? '') &&
      outages.some(({ fromMs, untilMs }) => beganMs <= untilMs && lastMs >= fromMs)
    );
  });
  const rollCalls = journal.filter((line) => line.includes(': rollCall: '));
  times.set('longest call', [result.longestCallMs]).set('longest close()', [result.longestCloseMs]);
  const counts = {
    processes: instances.length,
    calls: result.calls,
    'failed calls': history.calls.filter(({ error }) => error !== undefined).length,
    'rollCall events': rollCalls.length,
    'last writes of the dead that were lost': lost,
  };
  const mayHeal = outages.length > 0 && !durable;
  const needless = mayHeal
    ? []
    : rollCalls.map((line) => `a roll call without a fault, or with dir: ${line}`);
  return { violations: [...violations, ...needless, ...result.violations], counts, times, journal };
}
