import type { SnapshotCounts } from '../../status/status.ts';
import type { Clock } from '../clock.ts';

/** The number and duration of a shard's snapshots, and how many have failed since the last success. */
export class SnapshotStatistics {
  readonly #clock: Clock;
  readonly #counts = { count: 0, failures: 0, lastMs: -1 };
  #startedAtMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get counts(): SnapshotCounts {
    return {
      ...this.#counts,
      runningMs: this.#startedAtMs === undefined ? -1 : this.#clock.now() - this.#startedAtMs,
    };
  }

  /** Tracks a snapshot that has just started, and returns the same promise. */
  observe<T>(snapshot: Promise<T>): Promise<T> {
    this.#startedAtMs = this.#clock.now();
    this.#counts.count++;
    const end = (failures: number): void => {
      Object.assign(this.#counts, { failures, lastMs: this.counts.runningMs });
      this.#startedAtMs = undefined;
    };
    snapshot.then(
      () => end(0),
      // Catch-all: the caller gets the same promise.
      () => end(this.#counts.failures + 1),
    );
    return snapshot;
  }
}
