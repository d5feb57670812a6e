/** Measures commits and snapshots on a shard worker. The application's thread reads the results from shared memory. */
import { addDuration, type Durations, newDurations } from '../base/histogram.js';
import type { Platform, SnapshotIo } from './worker/platform.js';

/** The durations of one shard. */
export type ShardTimings = Readonly<Record<'commit' | 'save' | 'load', Durations>>;

/** Returns empty timings. */
export function newTimings(): ShardTimings {
  return { commit: newDurations(), save: newDurations(), load: newDurations() };
}

/** Returns file operations that measure each successful save and load. */
export function timedIo({ io, clock }: Platform, timings: ShardTimings | undefined): SnapshotIo {
  if (timings === undefined) return io;
  const timed = <T>(durations: Durations, start: () => Promise<T>): Promise<T> => {
    const startedAtMs = clock.now();
    const work = start();
    work.then(() => addDuration(durations, clock.now() - startedAtMs)).catch(() => {});
    return work;
  };
  const timedStream = <S extends { ended: Promise<unknown> }>(durations: Durations, stream: S): S => {
    void timed(durations, () => stream.ended);
    return stream;
  };
  return {
    ...io,
    save: (...args) => timed(timings.save, () => io.save(...args)),
    load: (...args) => timed(timings.load, () => io.load(...args)),
    saveStream: (...args) => timedStream(timings.save, io.saveStream(...args)),
    loadStream: (...args) => timedStream(timings.load, io.loadStream(...args)),
  };
}
