/** Records when, and for how long, this thread's event loop was blocked. */
import { PerformanceObserver } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Point } from './result.ts';

const TICK_MS = 1;
/** The length of the windows for which the longest delay is kept. */
const WINDOW_MS = 250;

/** What a {@link LoopWatch} has seen. */
export interface LoopRecord {
  /** For each window with a tick: its start in seconds, and the longest time between two ticks in milliseconds. */
  readonly delays: readonly Point[];
  /** This thread's total GC pause time, and its longest single pause. */
  readonly collectorMs: number;
  readonly longestCollectionMs: number;
}

/** Returns the longest delay of a record, in milliseconds. */
export const longestDelayMs = ({ delays }: LoopRecord): number => Math.max(...delays.map(([, ms]) => ms));

/**
 * Measures delays with a 1 ms timer, so 1 ms is the floor. `monitorEventLoopDelay` measures the same thing,
 * but keeps only a histogram with no timestamps.
 */
export class LoopWatch {
  readonly #startMs = performance.now();
  readonly #longest = new Map<number, number>();
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  readonly #observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      this.#collectorMs += duration;
      this.#longestCollectionMs = Math.max(this.#longestCollectionMs, duration);
    }
  });
  #lastMs = this.#startMs;
  #collectorMs = 0;
  #longestCollectionMs = 0;

  constructor() {
    this.#observer.observe({ type: 'gc' });
  }

  /** Stops recording after one more tick, which captures any delay that has only just ended. */
  async stop(): Promise<LoopRecord> {
    await sleep(2 * TICK_MS);
    clearInterval(this.#timer);
    this.#observer.disconnect();
    const delays = [...this.#longest].map(([window, ms]): Point => [(window * WINDOW_MS) / 1_000, ms]);
    return { delays, collectorMs: this.#collectorMs, longestCollectionMs: this.#longestCollectionMs };
  }

  #tick(): void {
    const nowMs = performance.now();
    // A delay belongs to the window in which it began.
    const window = Math.floor((this.#lastMs - this.#startMs) / WINDOW_MS);
    this.#longest.set(window, Math.max(this.#longest.get(window) ?? 0, nowMs - this.#lastMs));
    this.#lastMs = nowMs;
  }
}
