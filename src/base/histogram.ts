/** Histograms of durations. All have the same buckets, so that those of threads and peers can be added. */
import { performance } from './timers.ts';

const BOUNDS_MS = [
  0.001, 0.005, 0.025, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000, 60_000,
];
/** The position of the sum. The position before it counts the durations above the last bound. */
const SUM = BOUNDS_MS.length + 1;

/** A latency histogram. */
export interface Histogram {
  /** Number of samples. */
  readonly count: number;
  /** Sum of all samples in milliseconds. */
  readonly sumMs: number;
  /** Cumulative buckets, with upper bounds from 1 microsecond to 1 minute. */
  readonly buckets: readonly { readonly upToMs: number; readonly count: number }[];
}

/** The counts of a histogram in shared memory. A single thread writes them, and they outlive this thread. */
export type Durations = Float64Array;

/** Returns the time for measurements, which no result depends on. */
export const stopwatchMs = (): number => performance.now();

/** Returns empty counts. */
export function newDurations(): Durations {
  return new Float64Array(new SharedArrayBuffer((SUM + 1) * Float64Array.BYTES_PER_ELEMENT));
}

/** Adds a duration `count` times. */
export function addDuration(durations: Durations, ms: number, count = 1): void {
  let bucket = 0;
  while (ms > (BOUNDS_MS[bucket] ?? ms)) bucket++;
  durations[bucket] = (durations[bucket] ?? 0) + count;
  durations[SUM] = (durations[SUM] ?? 0) + ms * count;
}

/** Returns the histogram of all `parts` together. */
export function histogramOf(...parts: readonly Durations[]): Histogram {
  const total = (at: number) => parts.reduce((sum, part) => sum + (part[at] ?? 0), 0);
  let count = 0;
  const buckets = BOUNDS_MS.map((upToMs, at) => {
    count += total(at);
    return { upToMs, count };
  });
  return { count: count + total(SUM - 1), sumMs: total(SUM), buckets };
}
