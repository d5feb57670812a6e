/** Rates and latencies from the difference between two results of `Store.metrics`. */
import { factOf } from '../../commands/facts.js';
import type { StoreMetrics } from '../../monitoring/metrics.js';
import type { Sample } from '../protocol.js';

/** The counts of all commands since the store was opened. */
function totalsOf({ commands }: StoreMetrics) {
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

export function sampleOf(atMs: number, earlier: StoreMetrics, metrics: StoreMetrics): Sample {
  const [before, after] = [totalsOf(earlier), totalsOf(metrics)];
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
    residentBytes: metrics.residentBytes ?? null,
    keys: metrics.keyspace?.keys ?? null,
    clients: metrics.clients?.connected ?? null,
  };
}
