/** Runs the blocking commands of a light client. The peer waits, and this process can end the wait. */

import { copyError, type HoldfastError } from '../../base/errors.ts';
import { unwatchAbort, watchAbort } from '../../base/wait.ts';
import { parseBlocking } from '../../commands/blocking/blocking-request.ts';
import { LongTimer } from '../../commands/blocking/long-timer.ts';
import { requestOf } from '../../commands/client-api.ts';
import type { AttemptRunner, BlockingExecutor, Request, WaitEnd } from '../../commands/executor.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { encodeCommand } from '../../resp/codec/request-encoder.ts';
import type { LightClient } from './client.ts';

/** Why this process has ended a wait: an error to throw, or `null` for its timeout. */
type Ending = { readonly error: unknown } | null;

export class Waits implements BlockingExecutor {
  readonly #client: LightClient;
  /** Ends each wait. */
  readonly #stops = new Set<(ending: Ending) => void>();
  #lastId = 0;

  constructor(client: LightClient) {
    this.#client = client;
  }

  async wait(request: Request, runner: AttemptRunner<ReplyValue>, end?: WaitEnd): Promise<ReplyValue> {
    end?.signal?.throwIfAborted();
    const parsed = parseBlocking(request);
    if (parsed === undefined) return runner.run(request);
    const run = (argv: readonly Argument[]) => runner.run(requestOf(argv));
    // An `await` that is not needed would change the order of the calls.
    const blocking = parsed.resolveIds === undefined ? parsed : await parsed.resolveIds(run);
    end?.signal?.throwIfAborted();
    const attempt = blocking.requestFor([...blocking.keys.keys()]);
    return this.#wait(attempt, runner.format === 'bytes', end ?? { timeoutMs: blocking.timeoutMs });
  }

  /** Ends all waits with a copy of `error`. A wait that has already removed an element still returns it. */
  refuse(error: HoldfastError): void {
    for (const stop of this.#stops) stop({ error: copyError(error) });
  }

  async #wait(
    { argv, command }: Request,
    bytes: boolean,
    { timeoutMs, signal }: WaitEnd,
  ): Promise<ReplyValue> {
    const waitId = ++this.#lastId;
    const resp = encodeCommand(['HOLDFAST.BLOCK', waitId, ...argv]);
    const call = this.#client.call({ resp, writes: command.write, bytes, waitId });
    const endings: Ending[] = [];
    const stop = (ending: Ending): void => {
      if (endings.push(ending) === 1) this.#client.unblock(call, encodeCommand(['HOLDFAST.UNBLOCK', waitId]));
    };
    const onAbort = (): void => stop({ error: signal?.reason });
    const timer = timeoutMs === undefined ? undefined : new LongTimer(timeoutMs, () => stop(null));
    if (signal !== undefined) watchAbort(signal, onAbort);
    this.#stops.add(stop);
    try {
      const result = await call.promise;
      const [ending] = endings;
      if (result === null && ending) throw ending.error;
      return result;
    } finally {
      timer?.clear();
      if (signal !== undefined) unwatchAbort(signal, onAbort);
      this.#stops.delete(stop);
    }
  }
}
