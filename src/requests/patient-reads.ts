/** Retries the reads of one patient connection during an outage (rule X8). Its writes wait in the session instead. */

import { codeOf } from '../base/kinds.ts';
import type { Attempt } from '../commands/executor.ts';

/** What ends the retries of a read, besides a disconnect. */
interface RetryLimits {
  /** Set for a blocking read, which its own timeout can end. */
  readonly attempt?: Attempt | undefined;
  /** How many consecutive `TIMEOUT` errors are retried. Default: all. */
  readonly timeoutsMax?: number;
}

export class PatientReads {
  readonly #hasGone: () => boolean;
  /** The functions that send the pending reads, oldest first. */
  readonly #pending = new Set<() => void>();
  /** Counts the retries. Results from an earlier round are ignored. */
  #round = 0;

  /** @param hasGone - Whether the client has disconnected. Its reads then fail at their next timeout. */
  constructor(hasGone: () => boolean) {
    this.#hasGone = hasGone;
  }

  /** Calls `read` again whenever it times out. `read` must have no side effects, and must not throw. */
  run<R>(read: () => Promise<R>, limits: RetryLimits = {}): Promise<R> {
    const mayRetry = retryPolicy(limits);
    return new Promise((resolve, reject) => {
      const send = (): void => {
        const round = this.#round;
        const finish = () => round === this.#round && this.#pending.delete(send);
        const onError = (error: unknown): void => {
          if (round === this.#round && mayRetry(error) && !this.#hasGone()) this.#resendAll();
          else if (finish()) reject(error);
        };
        // Catch-all: only a timeout is retried, and a resent read would hit a bug again.
        read().then((reply) => finish() && resolve(reply), onError);
      };
      this.#pending.add(send);
      send();
    });
  }

  /** If only the failed read were resent, later reads would overtake it, and their replies could show older data. */
  #resendAll(): void {
    this.#round++;
    for (const send of this.#pending) send();
  }
}

/** Returns a function that receives each error of a read, and decides whether to retry. */
function retryPolicy({ attempt, timeoutsMax = Number.POSITIVE_INFINITY }: RetryLimits) {
  let timeouts = 0;
  return (error: unknown): boolean => {
    const code = codeOf(error);
    timeouts = code === 'TIMEOUT' ? timeouts + 1 : 0;
    return (code === 'NO_QUORUM' || code === 'TIMEOUT') && timeouts <= timeoutsMax && !attempt?.isIgnored;
  };
}
