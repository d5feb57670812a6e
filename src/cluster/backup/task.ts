import { codeOf, messageOf } from '../../base/kinds.js';
import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { Failure } from '../protocol.js';

/** The longest pause after a failure. It is short, because the archive gets older meanwhile. */
const RETRY_MS_MAX = 2_000;

/** Work with the archive that runs once at a time, and pauses after a failure. A failure never affects the store. */
export class Task {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #intervalMs: Milliseconds;
  readonly #onEnd: () => void;
  #isRunning = false;
  /** When the present run or series of failed runs has begun. */
  #sinceMs: Milliseconds = 0;
  #retryAtMs: Milliseconds = 0;
  #failure: Failure | undefined;

  /** @param onEnd - Called after each run. */
  constructor(clock: Pick<Clock, 'now'>, intervalMs: Milliseconds, onEnd: () => void) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#onEnd = onEnd;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Why the last run has failed. Undefined after a success. */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  /** The failure that an operator should hear of. A single lost request is none, if a repetition succeeds within an interval. */
  get problem(): Failure | undefined {
    const isLasting = this.#clock.now() - this.#sinceMs >= this.#intervalMs;
    return this.#failure?.code !== 'IO' || isLasting ? this.#failure : undefined;
  }

  /** Starts `work`, unless the previous run has not ended, or has just failed. */
  start(work: () => Promise<void>): void {
    if (this.#isRunning || this.#clock.now() < this.#retryAtMs) return;
    this.#isRunning = true;
    if (this.#failure === undefined) this.#sinceMs = this.#clock.now();
    void this.#run(work);
  }

  async #run(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.#failure = undefined;
    } catch (error) {
      this.#failure = { code: codeOf(error) === 'ARCHIVE' ? 'ARCHIVE' : 'IO', message: messageOf(error) };
      this.#retryAtMs = this.#clock.now() + Math.min(this.#intervalMs / 2, RETRY_MS_MAX);
    }
    this.#isRunning = false;
    this.#onEnd();
  }
}
