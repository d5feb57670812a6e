import { codeOf, messageOf } from '../../base/kinds.js';
import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { Failure } from '../protocol.js';

/** The maximum retry delay after a failure. It is short, because the backup lag grows in the meantime. */
const RETRY_MS_MAX = 2_000;

const LASTING_CODES = ['ARCHIVE', 'VERSION'] as const;

/** Whether an operator has to act, because retries will fail too. */
export function needsOperator(
  failure: Failure | undefined,
): failure is Failure & { code: (typeof LASTING_CODES)[number] } {
  return LASTING_CODES.some((code) => code === failure?.code);
}

/** Runs archive work one call at a time, with a delay after a failure. Failures are recorded, never thrown. */
export class Task {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #intervalMs: Milliseconds;
  readonly #onEnd: () => void;
  #isRunning = false;
  /** When the current run, or the current series of failed runs, started. */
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

  /** The failure to report to the operator. `IO` errors are suppressed until they have lasted for one interval. */
  get problem(): Failure | undefined {
    const isLasting = this.#clock.now() - this.#sinceMs >= this.#intervalMs;
    return this.#failure?.code !== 'IO' || isLasting ? this.#failure : undefined;
  }

  /** Starts `work`, unless the previous run is still in flight or its retry delay has not passed. */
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
      this.#failure = {
        code: LASTING_CODES.find((code) => code === codeOf(error)) ?? 'IO',
        message: messageOf(error),
      };
      this.#retryAtMs = this.#clock.now() + Math.min(this.#intervalMs / 2, RETRY_MS_MAX);
    }
    this.#isRunning = false;
    this.#onEnd();
  }
}
