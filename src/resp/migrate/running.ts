/** The `MIGRATE` commands of a thread. They belong to its server, because they continue after their client has left. */
import { setMaxListeners } from 'node:events';
import { HoldfastError } from '../../errors.js';

/** The limit of clients does not bound them, because a client can start one and disconnect, again and again. */
const RUNNING_MAX = 1_024;

/** Lets a closing server finish the transfers that have begun, because an interrupted one leaves its keys on both sides. */
export class RunningMigrations {
  readonly #running = new Set<Promise<unknown>>();
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  /** Aborted when no further key may be sent. */
  readonly closing: AbortSignal = this.#closing.signal;
  /** Aborted when the connections to the targets must close. */
  readonly closed: AbortSignal = this.#closed.signal;

  constructor() {
    setMaxListeners(0, this.closed);
  }

  /** Runs a command. Rejects with `TRYAGAIN` if too many are running. */
  async run<T>(command: () => Promise<T>): Promise<T> {
    if (this.#running.size >= RUNNING_MAX)
      throw new HoldfastError('TRYAGAIN', `TRYAGAIN ${RUNNING_MAX} MIGRATE commands are already running`);
    const running = command();
    this.#running.add(running);
    return running.finally(() => this.#running.delete(running));
  }

  /** Lets each command end with `error` before its next batch of keys. Resolves when all have ended. */
  async finish(error: HoldfastError): Promise<void> {
    this.#closing.abort(error);
    await Promise.allSettled(this.#running);
  }

  /** Ends the transfers that still run. */
  abort(): void {
    this.#closed.abort();
  }
}
