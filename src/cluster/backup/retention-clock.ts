import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/**
 * The time from which the retention counts back (rule B9). It follows the timestamps of the statuses, and never reads the wall
 * clock of this process.
 */
export class RetentionClock {
  readonly #clock: Pick<Clock, 'awake'>;
  #last: { readonly storedAtMs: number; readonly nowMs: number; readonly awakeMs: Milliseconds } | undefined;

  constructor(clock: Pick<Clock, 'awake'>) {
    this.#clock = clock;
  }

  /**
   * Returns a time that the clock of the storage has reached.
   *
   * A full bucket refuses the statuses, so while their timestamp stands still, the monotonic clock continues it. The timestamp
   * can also jump ahead, because a directory is dated by the wall clock of some host. So the result advances at most twice as
   * fast as the monotonic clock, which is enough to catch up after an outage.
   *
   * @param storedAtMs - The timestamp of the newest status, which has just been read.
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
