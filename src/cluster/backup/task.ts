import { isBug } from '../../base/bugs.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { Failure } from '../protocol.ts';

/** The maximum retry delay after a failure. It is short, because the backup lag grows in the meantime. */
const RETRY_MS_MAX = 2_000;

const LASTING_CODES = ['ARCHIVE', 'VERSION'] as const;

/** Whether an operator has to act, because retries will fail too. */
export function needsOperator(
  failure: Failure | undefined,
): failure is Failure & { code: (typeof LASTING_CODES)[number] } {
  return LASTING_CODES.some((code) => code === failure?.code);
}

/** Dependencies of a {@link Task}. */
export interface TaskDeps {
  readonly options: { readonly intervalMs: Milliseconds };
  /** Called after each run, so that the next step can start. */
  readonly onChange: () => void;
  /** Faults the store. */
  readonly onBug: (bug: unknown) => void;
}

/** Runs archive work one call at a time, with a delay after a failure. Failures are recorded, and a bug ends the task. */
export class Task {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #deps: TaskDeps;
  #isRunning = false;
  /** When the current run, or the current series of failed runs, started. */
  #sinceMs: Milliseconds = 0;
  #retryAtMs: Milliseconds = 0;
  #failure: Failure | undefined;

  constructor(clock: Pick<Clock, 'now'>, deps: TaskDeps) {
    this.#clock = clock;
    this.#deps = deps;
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
    const isLasting = this.#clock.now() - this.#sinceMs >= this.#deps.options.intervalMs;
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
      if (isBug(error)) return this.#deps.onBug(error);
      this.#failure = {
        code: LASTING_CODES.find((code) => code === codeOf(error)) ?? 'IO',
        message: messageOf(error),
      };
      this.#retryAtMs = this.#clock.now() + Math.min(this.#deps.options.intervalMs / 2, RETRY_MS_MAX);
    }
    this.#isRunning = false;
    this.#deps.onChange();
  }
}
