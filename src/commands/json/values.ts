/** Typed values that are stored as JSON text in ordinary string keys. */

import { backOff } from '../../base/backoff.ts';
import { copyError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { whole } from '../../base/option-checks.ts';
import { untilAborted } from '../../base/wait.ts';
import type { Bytes } from '../../native/addon.ts';
import { bytes, positive } from '../arguments.ts';
import { claimIdOf } from '../claim-text.ts';
import { type ExpiryOptions, stringWrites } from '../families/strings.ts';
import { checkNames, checkSignal } from '../options.ts';
import { type ClaimCommands, readText } from './claim.ts';
import type { Computations, Job } from './computations.ts';
import { Deadline, DeadlineError } from './deadline.ts';
import {
  checkSchema,
  outputOf,
  type Parsed,
  parse,
  type SchemaResult,
  type StandardSchema,
  textOf,
} from './schema.ts';

const TIMEOUT_MS = 60_000;
const EXPIRY_NAMES = ['ex', 'px', 'exAt', 'pxAt'];

/**
 * Options for `getOrCompute`. The expiry applies to the computed value. Without one, the value stays until it is
 * deleted.
 */
export interface ComputeOptions extends ExpiryOptions {
  /**
   * Milliseconds to wait for the value, whichever process computes it, before rejecting with `TIMEOUT`. A computation
   * started by this call is aborted at the same deadline. Default: 60,000.
   */
  timeoutMs?: number | undefined;
  /** Cancels this caller's wait, which rejects with the signal's reason. A running computation continues. */
  signal?: AbortSignal | undefined;
}

/**
 * Reads and writes values as JSON text in string keys. `store.json()` returns it. Writes take `Input`, and reads return
 * `Output`. Without a schema, that is the JSON form of `Input`, so a `Date` is a string. A schema can convert it back.
 */
export class JsonValues<Input, Output = Parsed<Input>> {
  readonly #commands: ClaimCommands;
  readonly #computations: Computations;
  readonly #schema: StandardSchema<Input, Output> | undefined;

  /** @internal */
  constructor(
    commands: ClaimCommands,
    computations: Computations,
    schema: StandardSchema<Input, Output> | undefined,
  ) {
    checkSchema(schema);
    this.#commands = commands;
    this.#computations = computations;
    this.#schema = schema;
  }

  /**
   * Returns the value of a key, or `undefined` if the key does not exist or is being computed. `null` is a stored
   * value.
   *
   * @throws HoldfastError `INVALID_VALUE` if the string is not valid JSON, or if the schema rejects it; `WRONGTYPE`.
   * @example
   * const user = await store.json<{ name: string }>().get('user:42');
   * console.log(user?.name);
   */
  get(key: Bytes): Promise<Output | undefined> {
    return readText(this.#commands, bytes(key, 'key')).then((text) =>
      isValue(text) ? this.#decode(key, text) : undefined,
    );
  }

  /**
   * Sets a key to the JSON text of `value`. Without an expiry in `options`, an existing expiry is removed. The schema
   * validates the value after a JSON round trip, so it sees a `Date` as a string.
   *
   * @throws TypeError synchronously if `value` is `undefined`, or contains something that JSON would lose, such as a
   * Map or `NaN`.
   * @throws HoldfastError `INVALID_VALUE` if the schema rejects the value; any error from `set`.
   * @example
   * await store.json().set('user:42', { name: 'Ann' }, { ex: 3600 });
   */
  set(key: Bytes, value: Input, options: ExpiryOptions = {}): Promise<void> {
    checkNames('json().set', options, EXPIRY_NAMES);
    checkWrite(key, options);
    return this.#write(key, textOf(value), options);
  }

  /**
   * Returns the value of a key. If the key is missing, or its value fails validation, calls `compute` and stores the
   * result. Concurrent callers in all processes share one computation. If the computing process stops, another process
   * starts over after 5 seconds. If the key is written or deleted meanwhile, the result is returned but not stored.
   *
   * If `compute` throws, the callers in its process reject with that error, and another process with waiting callers
   * tries next. The signal for `compute` is aborted after `timeoutMs`, and when the store closes.
   *
   * @throws HoldfastError `TIMEOUT` after `timeoutMs`; `INVALID_VALUE` if the key does not hold valid JSON, or if the
   * schema rejects the result; `WRONGTYPE`; any write error.
   * @example
   * const load = async (signal: AbortSignal) => (await fetch('https://example.com/rates', { signal })).json();
   * const rates = await store.json().getOrCompute('rates', load, { ex: 60 });
   */
  getOrCompute(
    key: Bytes,
    compute: (signal: AbortSignal) => Input | PromiseLike<Input>,
    options: ComputeOptions = {},
  ): Promise<Output> {
    if (typeof compute !== 'function')
      throw new TypeError('compute must be a function that returns the value');
    checkNames('getOrCompute', options, [...EXPIRY_NAMES, 'timeoutMs', 'signal']);
    const { timeoutMs = TIMEOUT_MS, signal, ...expiry } = options;
    checkWrite(key, expiry);
    const job: Job = {
      key: typeof key === 'string' ? key : Buffer.from(key),
      expiry,
      timeoutMs: whole(timeoutMs, "option 'timeoutMs'", 1, limits.timerMsMax),
      compute: async (ending) => {
        const text = textOf(await compute(ending));
        if (this.#schema !== undefined) await this.#decode(job.key, text);
        return text;
      },
    };
    return this.#getOrCompute(job, checkSignal(signal));
  }

  async #getOrCompute(job: Job, signal: AbortSignal | undefined): Promise<Output> {
    // It starts with the first miss, so that a hit needs no timer.
    let limit: Deadline | undefined;
    try {
      for (let failures = 0; ; failures++) {
        const ending = limit?.signal ?? signal;
        ending?.throwIfAborted();
        const seen = await untilAborted(readText(this.#commands, job.key), ending);
        if (isValue(seen)) {
          // After a deployment with a new schema, the cache still has values of the old one. They count as missing.
          const result = await this.#validate(job.key, seen);
          if (!result.issues) return result.value;
        }
        limit ??= new Deadline(job, signal);
        const computed = await this.#computations.join(job, seen, limit.signal);
        // Each caller parses the text, so that no two callers share an object, and a miss returns the same as a hit.
        if (computed !== undefined) return await this.#decode(job.key, computed);
        // The next read normally finds the value or a claim. If the key keeps changing instead, the loop must not spin.
        if (failures > 1) await backOff(failures);
      }
    } catch (error) {
      // A timer has created the error, perhaps for several callers. The copy has this caller in its stack.
      throw error instanceof DeadlineError && error !== signal?.reason ? copyError(error) : error;
    } finally {
      limit?.clear();
    }
  }

  async #write(key: Bytes, text: string, options: ExpiryOptions): Promise<void> {
    if (this.#schema !== undefined) {
      // Most schemas are synchronous. Without an `await`, the write keeps its order with the caller's later commands.
      const result = this.#validate(key, text);
      outputOf(key, 'then' in result ? await result : result);
    }
    await this.#commands.set(key, text, options);
  }

  async #decode(key: Bytes, text: string): Promise<Output> {
    return outputOf(key, await this.#validate(key, text));
  }

  #validate(key: Bytes, text: string): SchemaResult<Output> | Promise<SchemaResult<Output>> {
    const value = parse(key, text);
    return this.#schema?.['~standard'].validate(value) ?? { value: value as Output };
  }
}

function isValue(text: string | null): text is string {
  return text !== null && claimIdOf(text) === undefined;
}

/** Throws at once for an invalid key or expiry. The store would refuse them only after the whole computation. */
function checkWrite(key: Bytes, expiry: ExpiryOptions): void {
  stringWrites.set.encode(key, '', expiry);
  const given = Object.entries(expiry).filter(([, time]) => time !== undefined);
  if (given.length > 1) throw new TypeError(`use only one of ${EXPIRY_NAMES.join(', ')}`);
  for (const [name, time] of given) positive(Number(time), `option '${name}'`);
}
