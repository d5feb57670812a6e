/** The limits of waits and computations in `getOrCompute`. */

import { AsyncResource } from 'node:async_hooks';
import { HoldfastError } from '../../base/errors.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import { unwatchAbort, watchAbort } from '../../base/wait.ts';
import type { Bytes } from '../../native/addon.ts';
import { keyNameOf } from './schema.ts';

/** The reason of an expired {@link Deadline}, as opposed to a `TIMEOUT` that the application's computation throws. */
export class DeadlineError extends HoldfastError {}

/** A signal that is aborted with `TIMEOUT` after `timeoutMs`, or earlier together with another signal. */
export class Deadline {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  readonly #outer: AbortSignal | undefined;
  readonly #timer: NodeJS.Timeout;
  /** Bound, because a computation's `abort` listeners must not run in the context of whoever closes the store. */
  readonly #follow = AsyncResource.bind(() => this.#controller.abort(this.#outer?.reason));

  constructor({ key, timeoutMs }: { key: Bytes; timeoutMs: number }, outer: AbortSignal | undefined) {
    this.#outer = outer;
    this.#timer = setTimeout(() => this.#controller.abort(timeoutOf(key, timeoutMs)), timeoutMs);
    if (outer?.aborted) this.#follow();
    else if (outer !== undefined) watchAbort(outer, this.#follow);
  }

  /** Removes the timer, and the listener from the other signal, which may live much longer. */
  clear(): void {
    clearTimeout(this.#timer);
    if (this.#outer !== undefined) unwatchAbort(this.#outer, this.#follow);
  }
}

function timeoutOf(key: Bytes, timeoutMs: number): HoldfastError {
  const name = keyNameOf(key);
  const text = `the value for ${JSON.stringify(name)} was not computed within ${timeoutMs} ms`;
  return new DeadlineError('TIMEOUT', `${text}; see the timeoutMs option of getOrCompute`, { key: name });
}
