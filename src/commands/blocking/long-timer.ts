import { limits } from '../../base/limits.ts';
import { clearTimeout, performance, setTimeout } from '../../base/timers.ts';

/**
 * A timer without a limit for its delay, which never fires early. Its deadline is on the clock by which the
 * timers run: with a second clock that stands still, it would set its timer again forever.
 */
export class LongTimer {
  readonly #deadlineMs: number;
  readonly #callback: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(delayMs: number, callback: () => void) {
    this.#deadlineMs = performance.now() + delayMs;
    this.#callback = callback;
    this.#start();
  }

  clear(): void {
    clearTimeout(this.#timer);
  }

  #start(): void {
    const leftMs = Math.ceil(this.#deadlineMs - performance.now());
    const onDelay = () => (performance.now() < this.#deadlineMs ? this.#start() : this.#callback());
    this.#timer = setTimeout(onDelay, Math.min(Math.max(leftMs, 0), limits.timerMsMax));
  }
}
