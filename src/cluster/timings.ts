/** Measures commits and snapshots on a shard worker. The application's thread reads the results from shared memory. */
import { type Durations, newDurations } from '../base/histogram.ts';

/** The latency histograms of one shard: commits, snapshot saves and snapshot loads. */
export type ShardTimings = Readonly<Record<'commit' | 'save' | 'load', Durations>>;

/** Returns empty timings. */
export function newTimings(): ShardTimings {
  return { commit: newDurations(), save: newDurations(), load: newDurations() };
}
