import type { Clock } from '../clock.js';

/**
 * The timeout of `open()`. It is paused while the process waits out `listLagMs` or restores a backup, because either
 * can take longer than the timeout.
 */
export class OpenTimer {
  readonly #clock: Clock;
  readonly #expire: () => void;
  #leftMs: number;
  /** Undefined while the timer is paused. */
  #running: { readonly cancel: () => void; readonly sinceMs: number } | undefined;

  constructor(clock: Clock, timeoutMs: number, expire: () => void) {
    this.#clock = clock;
    this.#leftMs = timeoutMs;
    this.#expire = expire;
  }

  /** The remaining time, at least 1 ms. */
  get leftMs(): number {
    const usedMs = this.#running === undefined ? 0 : this.#clock.now() - this.#running.sinceMs;
    return Math.max(1, this.#leftMs - usedMs);
  }

  /** Resumes or pauses the timer. */
  setRunning(isRunning: boolean): void {
    this.#leftMs = this.leftMs;
    this.#running?.cancel();
    this.#running = isRunning
      ? { cancel: this.#clock.after(this.#leftMs, this.#expire), sinceMs: this.#clock.now() }
      : undefined;
  }
}
