import { clearTimeout, setTimeout } from '../../base/timers.js';
import { native } from '../../native/addon.js';

/**
 * The timeout of `open()`. It is paused while the process waits out `listLagMs` or restores a backup, because either
 * can take longer than the timeout.
 */
export class OpenTimer {
  readonly #expire: () => void;
  #leftMs: number;
  /** Undefined while the timer is paused. */
  #running: { readonly timer: NodeJS.Timeout; readonly sinceMs: number } | undefined;

  constructor(timeoutMs: number, expire: () => void) {
    this.#leftMs = timeoutMs;
    this.#expire = expire;
  }

  /** The remaining time, at least 1 ms. */
  get leftMs(): number {
    const usedMs = this.#running === undefined ? 0 : native.boottimeMs() - this.#running.sinceMs;
    return Math.max(1, this.#leftMs - usedMs);
  }

  /** Resumes or pauses the timer. */
  setRunning(isRunning: boolean): void {
    this.#leftMs = this.leftMs;
    clearTimeout(this.#running?.timer);
    this.#running = isRunning
      ? { timer: setTimeout(this.#expire, this.#leftMs), sinceMs: native.boottimeMs() }
      : undefined;
  }
}
