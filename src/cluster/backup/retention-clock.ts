import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';

/**
 * The clock against which retention measures the age of objects (rule B9). It follows the storage's timestamps on the
 * manifests, and never reads this process's wall clock.
 */
export class RetentionClock {
  readonly #clock: Pick<Clock, 'awake'>;
  #last: { readonly storedAtMs: number; readonly nowMs: number; readonly awakeMs: Milliseconds } | undefined;

  constructor(clock: Pick<Clock, 'awake'>) {
    this.#clock = clock;
  }

  /**
   * Returns the current time for retention: a time that the storage's clock has already reached.
   *
   * A full bucket rejects new manifests, so while `storedAtMs` does not change, the result advances with the monotonic
   * clock. `storedAtMs` can also jump ahead, because files in a directory get their times from some host's wall clock.
   * So the result advances at most twice as fast as the monotonic clock, which is enough to catch up after an outage.
   *
   * @param storedAtMs - The timestamp of the newest manifest, which has just been read.
   */
  read(storedAtMs: number): number {
    const awakeMs = this.#clock.awake();
    const last = this.#last ?? { storedAtMs, nowMs: storedAtMs, awakeMs };
    const elapsedMs = awakeMs - last.awakeMs;
    const nowMs =
      storedAtMs === last.storedAtMs
        ? last.nowMs + elapsedMs
        : Math.min(storedAtMs, last.nowMs + 2 * elapsedMs);
    this.#last = { storedAtMs, nowMs, awakeMs };
    return nowMs;
  }
}
