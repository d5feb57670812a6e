/** Measures commits and snapshots on a shard worker. The application's thread reads the results from shared memory. */
import { addDuration, type Durations, newDurations } from '../histogram.js';
import { Raft } from '../raft/raft.js';
import type { Rules } from '../raft/rules.js';
import type { LogIndex, Milliseconds, RaftOptions, Ready } from '../raft/types.js';
import type { Platform, SnapshotIo } from './worker/platform.js';

/** The durations of one shard. */
export type ShardTimings = Readonly<Record<'commit' | 'save' | 'load', Durations>>;

/** Returns empty timings. */
export function newTimings(): ShardTimings {
  return { commit: newDurations(), save: newDurations(), load: newDurations() };
}

/** A Raft core that measures the time from each proposal to its commit. */
export class TimedRaft extends Raft {
  readonly #durations: Durations;
  /** The uncommitted proposals of the current leadership, in order. */
  #proposals: { readonly index: LogIndex; readonly atMs: Milliseconds }[] = [];

  constructor(options: RaftOptions, rules: Rules, durations = newDurations()) {
    super(options, rules);
    this.#durations = durations;
  }

  override propose(...args: Parameters<Raft['propose']>): ReturnType<Raft['propose']> {
    const [now] = args;
    const index = super.propose(...args);
    if (typeof index === 'number') this.#proposals.push({ index, atMs: now });
    return index;
  }

  override ready(now: Milliseconds): Ready | undefined {
    const ready = super.ready(now);
    if (ready?.status !== undefined && ready.status.role !== 'leader') this.#proposals = [];
    const commit = ready?.committed.at(-1)?.index ?? 0;
    while (this.#proposals[0] !== undefined && this.#proposals[0].index <= commit) {
      addDuration(this.#durations, now - this.#proposals[0].atMs);
      this.#proposals.shift();
    }
    return ready;
  }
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
