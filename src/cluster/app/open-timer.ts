import { ProgressWatch, type Work } from '../../status/progress.ts';
import type { Clock } from '../clock.ts';

/**
 * The timeout of `open()`, which limits the time without progress (rule S7). Measured progress restarts it. A wait that
 * ends by itself only pauses it, so that an endless series of such waits still times out.
 */
export class OpenTimer {
  readonly #clock: Clock;
  readonly #expire: () => void;
  readonly #timeoutMs: number;
  readonly #watch = new ProgressWatch();
  #leftMs: number;
  /** Undefined while the timer is paused. */
  #running: { readonly cancel: () => void; readonly sinceMs: number } | undefined;

  /** Starts the timer with `leftMs`, which earlier attempts have left of `timeoutMs`. */
  constructor(clock: Clock, timeoutMs: number, leftMs: number, expire: () => void) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#leftMs = leftMs;
    this.#expire = expire;
    this.#run();
  }

  /** The remaining time, at least 1 ms. */
  get leftMs(): number {
    const usedMs = this.#running === undefined ? 0 : this.#clock.now() - this.#running.sinceMs;
    return Math.max(1, this.#leftMs - usedMs);
  }

  /** Takes everything that `open()` is waiting for now. Returns the work that has advanced since the last call. */
  observe(waits: readonly (Work | Pick<Work, 'endsByItself'>)[]): Work[] {
    const advancing = this.#watch.advancing(waits.filter((wait) => 'step' in wait));
    this.stop();
    if (advancing.length > 0) this.#leftMs = this.#timeoutMs;
    if (!waits.some(({ endsByItself }) => endsByItself)) this.#run();
    return advancing;
  }

  stop(): void {
    this.#leftMs = this.leftMs;
    this.#running?.cancel();
    this.#running = undefined;
  }

  #run(): void {
    this.#running = { cancel: this.#clock.after(this.#leftMs, this.#expire), sinceMs: this.#clock.now() };
  }
}
