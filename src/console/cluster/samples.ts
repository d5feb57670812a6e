/** Rates and latencies from the difference between two results of `Store.metrics`. */
import { factOf } from '../../commands/facts.ts';
import { allProcesses, type StoreMetrics } from '../../store/monitoring/metrics.ts';
import type { Sample } from '../protocol.ts';

/** The counts of all commands since these processes have opened the store. */
function totalsOf(processes: readonly StoreMetrics[]) {
  const commands = processes.flatMap((one) => one.commands);
  const totals = { reads: 0, writes: 0, errors: 0, timed: 0, buckets: new Map<number, number>() };
  for (const { command, calls, failed, latency } of commands) {
    const [name = ''] = command.split('|');
    totals[name === 'exec' || factOf(name)?.write ? 'writes' : 'reads'] += calls;
    totals.errors += failed;
    totals.timed += latency.count;
    for (const { upToMs, count } of latency.buckets)
      totals.buckets.set(upToMs, (totals.buckets.get(upToMs) ?? 0) + count);
  }
  return totals;
}

type Totals = ReturnType<typeof totalsOf>;

/** Interpolates within a bucket, as `histogram_quantile` of Prometheus does. */
function quantileOf(share: number, before: Totals, after: Totals): number | null {
  const rank = share * (after.timed - before.timed);
  if (rank <= 0) return null;
  let lower = { ms: 0, count: 0 };
  for (const [ms, total] of after.buckets) {
    const count = total - (before.buckets.get(ms) ?? 0);
    if (count >= rank) return lower.ms + ((ms - lower.ms) * (rank - lower.count)) / (count - lower.count);
    lower = { ms, count };
  }
  return lower.ms;
}

/** Returns those of `processes` that also appear in `other`. One that has started, exited or not replied has no rate. */
function alsoIn(processes: readonly StoreMetrics[], other: readonly StoreMetrics[]): StoreMetrics[] {
  return processes.filter((one) => other.some(({ process }) => process === one.process));
}

/** Calls, clients and resident memory are sums over the processes that share the directory. Each of them has all the data. */
export function sampleOf(atMs: number, earlier: StoreMetrics, metrics: StoreMetrics): Sample {
  const then = allProcesses(earlier);
  const now = allProcesses(metrics);
  const before = totalsOf(alsoIn(then, now));
  const after = totalsOf(alsoIn(now, then));
  const sumOf = (read: (one: StoreMetrics) => number | undefined) =>
    read(metrics) === undefined ? null : now.reduce((sum, one) => sum + (read(one) ?? 0), 0);
  const seconds = (metrics.uptimeMs - earlier.uptimeMs) / 1_000;
  // `CONFIG RESETSTAT` lowers the counts.
  const rateOf = (name: 'reads' | 'writes' | 'errors') => Math.max(0, after[name] - before[name]) / seconds;
  return {
    atMs,
    readsPerSecond: rateOf('reads'),
    writesPerSecond: rateOf('writes'),
    errorsPerSecond: rateOf('errors'),
    p50Ms: quantileOf(0.5, before, after),
    p99Ms: quantileOf(0.99, before, after),
    memoryBytes: metrics.keyspace?.memoryBytes ?? null,
    maxMemory: metrics.keyspace?.maxMemory ?? null,
    residentBytes: sumOf((one) => one.residentBytes),
    keys: metrics.keyspace?.keys ?? null,
    clients: sumOf((one) => one.clients?.connected),
  };
}
