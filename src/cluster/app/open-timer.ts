import { clearTimeout, setTimeout } from '../../base/timers.js';
import { native } from '../../native/addon.js';

/** The time limit of `open()`. It stands still while the process waits for `listLagMs` or restores its data, which can take longer. */
export class OpenTimer {
  readonly #expire: () => void;
  #leftMs: number;
  /** Undefined while the time does not count. */
  #running: { readonly timer: NodeJS.Timeout; readonly sinceMs: number } | undefined;

  constructor(timeoutMs: number, expire: () => void) {
    this.#leftMs = timeoutMs;
    this.#expire = expire;
  }

  /** The part of the limit that is left. */
  get leftMs(): number {
    const usedMs = this.#running === undefined ? 0 : native.boottimeMs() - this.#running.sinceMs;
    return Math.max(1, this.#leftMs - usedMs);
  }

  /** Lets the time count from now on, or not. */
  setRunning(isRunning: boolean): void {
    this.#leftMs = this.leftMs;
    clearTimeout(this.#running?.timer);
    this.#running = isRunning
      ? { timer: setTimeout(this.#expire, this.#leftMs), sinceMs: native.boottimeMs() }
      : undefined;
  }
}
