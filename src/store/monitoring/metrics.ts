/** The result of `Store.metrics`, and the parts of it that come from the meters and from the addon. */

import { logBug } from '../../base/bugs.ts';
import { addDuration, type Histogram, histogramOf, newDurations } from '../../base/histogram.ts';
import { residentBytes } from '../../base/shortage.ts';
import { countedCode, METER, type Meter } from '../../commands/api/meter.ts';
import type { Engine, LocalData } from '../../engine/engine.ts';
import { largestShardOf } from '../../engine/partial/shard-memory.ts';
import { native } from '../../native/addon.ts';
import type { SharedCounters } from '../../resp-server/shared/shared-counters.ts';
import type { StoreEvents } from '../../status/events.ts';
import type { ClusterMetrics, KeyspaceMetrics } from '../../status/metrics.ts';
import type { Problem } from '../../status/problems.ts';
import type { CertificateStatus } from '../../status/status.ts';

/** The origin of a call: a promise-based method, `store.local`, `store.leased`, or a Redis client or light client. */
export type CallSource = 'store' | 'local' | 'leased' | 'resp';

/** Call statistics for one command from one source. */
export interface CommandMetrics {
  /** In lower case, such as `get`. A transaction is `exec`. */
  readonly command: string;
  readonly source: CallSource;
  /** Number of calls, including the failed ones. */
  readonly calls: number;
  /** Number of calls that have failed or were refused. */
  readonly failed: number;
  /** Call latency. Frequently called methods are sampled, and blocking methods are not timed. */
  readonly latency: Histogram;
}

/** Connection counts for this store's Redis clients and light clients. */
export interface ClientMetrics {
  /** Number of open connections. */
  readonly connected: number;
  /** Number of clients blocked in a command such as `BLPOP`. */
  readonly blocked: number;
  /** Number of accepted connections. */
  readonly accepted: number;
  /** Number of refused connections. */
  readonly rejected: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** A store's metrics in this process. Counters start at `open`. Sections that do not apply are absent. */
export interface StoreMetrics {
  /** Name of the store. */
  readonly name: string;
  /**
   * Distinguishes processes that share a directory: the pid plus a random suffix, since pids can collide across
   * containers.
   */
  readonly process: string;
  /**
   * Metrics from any other processes that share the directory, such as PM2 workers. Absent until there is one.
   * Processes that do not reply within a second are omitted.
   */
  readonly otherProcesses?: readonly StoreMetrics[] | undefined;
  /**
   * `member` or `replica` (see the `replica` option) for a store with `peers` or `dir`. Otherwise `memory`,
   * `light-client` or `redis`.
   */
  readonly kind: Engine['kind'];
  /** Milliseconds since `open` was called. */
  readonly uptimeMs: number;
  /** Resident memory of the whole process. Absent if the system does not report it. */
  readonly residentBytes?: number | undefined;
  /** The error from the `fault` event, if any. */
  readonly fault?: { readonly code: string; readonly message: string } | undefined;
  /** Problems known to this process, errors first, worded as in the console. Empty after `close`. */
  readonly problems: readonly Problem[];
  /** How many times each event was emitted. */
  readonly events: Readonly<Record<keyof StoreEvents, number>>;
  /** The commands that were called. */
  readonly commands: readonly CommandMetrics[];
  /** Failed calls by error code. */
  readonly errors: readonly { readonly code: string; readonly source: CallSource; readonly count: number }[];
  /** Method calls awaiting a reply, including blocking calls. */
  readonly pendingCalls: number;
  /** Absent if this process has no data, or cannot read it any more. */
  readonly keyspace?: KeyspaceMetrics | undefined;
  /** Client connection counts. Absent whenever `keyspace` is. */
  readonly clients?: ClientMetrics | undefined;
  /** With `peers` or `dir`. */
  readonly cluster?: ClusterMetrics | undefined;
  /** With `connect` or `redis`: the number of open connections for calls. */
  readonly serverConnections?: number | undefined;
  /** The certificates in use, as in `Store.certificates`. */
  readonly certificates: readonly CertificateStatus[];
}

/** Returns the metrics of each process that shares the directory, including this one. */
export function allProcesses(metrics: StoreMetrics): StoreMetrics[] {
  return [metrics, ...(metrics.otherProcesses ?? [])];
}

type CallMetrics = Pick<StoreMetrics, 'commands' | 'errors'>;
type DataMetrics = CallMetrics & Pick<StoreMetrics, 'keyspace' | 'clients'>;

/** Returns the metrics of calls, keys and clients. `meter` belongs to the methods with promises. */
export function dataMetrics(
  engine: Engine,
  { local, leased }: Pick<LocalData, 'local' | 'leased'>,
  meter: Meter,
  counters: SharedCounters | undefined,
): DataMetrics & Pick<StoreMetrics, 'pendingCalls' | 'serverConnections' | 'residentBytes'> {
  const data = nativeMetrics(engine.data, counters);
  const parts = [methodMetrics('store', meter), methodMetrics('local', local[METER]), data];
  if (leased !== local) parts.push(methodMetrics('leased', leased[METER]));
  return {
    ...data,
    pendingCalls: meter.pending,
    serverConnections: engine.remote?.connections,
    residentBytes: residentBytes(),
    commands: parts.flatMap(({ commands }) => commands),
    errors: parts.flatMap(({ errors }) => errors),
  };
}

function methodMetrics(source: CallSource, { commands, errors }: Meter): CallMetrics {
  return {
    commands: [...commands].map(([command, { calls, failed, durations }]) => {
      return { command, source, calls, failed, latency: histogramOf(durations) };
    }),
    errors: [...errors].map(([code, count]) => ({ code, source, count })),
  };
}

function nativeMetrics(data: LocalData | undefined, counters: SharedCounters | undefined): DataMetrics {
  if (data === undefined) return { commands: [], errors: [] };
  try {
    const { keyspaces } = data;
    return { keyspace: keyspaceMetrics(keyspaces), ...respMetrics(keyspaces[0] ?? 0, counters) };
  } catch (error) {
    // The keyspaces are closed or faulted.
    logBug(error);
    return { commands: [], errors: [] };
  }
}

function keyspaceMetrics(keyspaces: readonly number[]): KeyspaceMetrics {
  const shards = keyspaces.map((id) => ({ ...native.statistics(id), ...native.keyspaceCounters(id) }));
  const total = (name: Exclude<keyof KeyspaceMetrics, 'maxMemoryPolicy' | 'largestShard'>) =>
    shards.reduce((sum, shard) => sum + shard[name], 0);
  const { maxMemory = 0, maxMemoryPolicy = 'noeviction' } = shards[0] ?? {};
  return {
    keys: total('keys'),
    expires: total('expires'),
    memoryBytes: total('memoryBytes'),
    maxMemory,
    maxMemoryPolicy,
    largestShard: largestShardOf(keyspaces),
    expiredKeys: total('expiredKeys'),
    evictedKeys: total('evictedKeys'),
    hits: total('hits'),
    misses: total('misses'),
  };
}

function respMetrics(id: number, counters: SharedCounters | undefined): DataMetrics {
  const source = 'resp';
  const { errors, total } = native.activity(id);
  const counts = new Map<string, number>();
  for (const [word, count] of errors) {
    const code = countedCode(word);
    counts.set(code, (counts.get(code) ?? 0) + count);
  }
  return {
    commands: native.commandStatistics(id).map(({ name, calls, failed, rejected, micros, histogram }) => {
      const durations = newDurations();
      for (const [microsMax, count] of histogram) addDuration(durations, microsMax / 1000, count);
      const latency = { ...histogramOf(durations), sumMs: micros / 1000 };
      return { command: name, source, calls: calls + rejected, failed: failed + rejected, latency };
    }),
    errors: [...counts].map(([code, count]) => ({ code, source, count })),
    clients: {
      connected: counters?.get('connectedClients') ?? 0,
      blocked: counters?.get('blockedClients') ?? 0,
      accepted: counters?.get('connectionsReceived') ?? 0,
      rejected: counters?.get('connectionsRejected') ?? 0,
      receivedBytes: total.inputBytes,
      sentBytes: total.outputBytes,
    },
  };
}
