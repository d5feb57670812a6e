/** Locks with a time limit and a fencing token. They consist of ordinary keys and commands. */
import { randomUUID } from 'node:crypto';
import { backOff } from '../../backoff.js';
import { HoldfastError } from '../../errors.js';
import { type Argument, native, type ReplyValue } from '../../native/addon.js';
import { performance } from '../../timers.js';
import { count, positive } from '../arguments.js';
import { failureOf } from '../call-error.js';
import { requestOf } from '../client-api.js';
import type { RequestRunner } from '../executor.js';
import { checkNames, checkSignal } from '../options.js';
import { Transaction } from './transaction.js';

const WAIT_MS = 10_000;
/** Number of counters for tokens. Names share them, so that a released lock leaves no key of its own. */
const COUNTERS = 256;

/** Options of `lock`. */
export interface LockOptions {
  /** The lock ends after this number of milliseconds, unless it is extended. */
  ttlMs: number;
  /** How long to wait for a lock that is held, in milliseconds. 0: not at all. Can be `Infinity`. Default: 10,000. */
  waitMs?: number | undefined;
  /** Ends the wait. The call rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** An acquired lock. `await using` releases it at the end of the block. */
export class Lock implements AsyncDisposable {
  /** The name of the lock. */
  readonly name: string;
  readonly #runner: RequestRunner;
  readonly #ttlMs: number;
  readonly #owner = randomUUID();
  readonly #counter: string;
  readonly #key: string;
  #token = 0;

  private constructor(runner: RequestRunner, name: string, ttlMs: number) {
    this.name = name;
    this.#runner = runner;
    this.#ttlMs = ttlMs;
    this.#counter = `holdfast:lock:{${native.slotOf(name) % COUNTERS}}`;
    this.#key = `${this.#counter}:${name}`;
  }

  /** @internal Waits for a lock. Misuse throws at once. */
  static acquire(runner: RequestRunner, name: string, options: LockOptions): Promise<Lock> {
    if (typeof name !== 'string') throw new TypeError('the name of a lock must be a string');
    if (options === undefined) throw new TypeError('lock needs a time limit, such as { ttlMs: 30_000 }');
    checkNames('lock', options, ['ttlMs', 'waitMs', 'signal']);
    const { ttlMs, waitMs = WAIT_MS, signal } = options;
    if (waitMs !== Number.POSITIVE_INFINITY) count(waitMs, "option 'waitMs'");
    return new Lock(runner, name, positive(ttlMs, "option 'ttlMs'")).#wait(waitMs, checkSignal(signal));
  }

  /**
   * The fencing token: a safe integer above those of all earlier holders. A holder can pause beyond its time
   * limit. So the protected resource should refuse tokens below the highest that it has seen.
   */
  get token(): number {
    return this.#token;
  }

  /**
   * Lets the lock end `ttlMs` milliseconds from now. Default: the original limit. Returns false if it has ended.
   *
   * @example
   * if (!(await lock.extend(30_000))) throw new Error('another process may hold the lock now');
   */
  extend(ttlMs = this.#ttlMs): Promise<boolean> {
    const expiry = ['PX', positive(ttlMs, 'ttlMs')];
    return this.#call('SET', this.#owner, 'IFEQ', this.#owner, ...expiry).then((reply) => reply !== null);
  }

  /**
   * Releases the lock. Returns false if it had ended before. A later holder is not affected.
   *
   * @example
   * if (!(await lock.release())) console.warn('the lock ended before the work was done');
   */
  async release(): Promise<boolean> {
    return (await this.#call('DELIFEQ', this.#owner)) === 1;
  }

  /** Calls {@link release}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  async #wait(waitMs: number, signal: AbortSignal | undefined): Promise<this> {
    const deadlineMs = performance.now() + waitMs;
    for (let failures = 0; ; failures++) {
      signal?.throwIfAborted();
      // A read adds nothing to the log.
      const mayBeFree = failures === 0 || (await this.#call('EXISTS')) === 0;
      if (mayBeFree && (await this.#take())) return this;
      const remainingMs = deadlineMs - performance.now();
      if (remainingMs <= 0) {
        throw new HoldfastError(
          'LOCKED',
          `the lock ${JSON.stringify(this.name)} was still held after ${waitMs} ms`,
        );
      }
      await backOff(failures + 1, remainingMs);
    }
  }

  async #take(): Promise<boolean> {
    const multi = new Transaction<string, 'promised', []>(
      (requests) => this.#runner.transaction(requests),
      false,
    );
    // A counter starts at the time in microseconds, so that tokens also grow after it was flushed or evicted.
    const [, token, isTaken] = await multi
      .setnx(this.#counter, Math.floor(native.wallMs()) * 1000)
      .incr(this.#counter)
      .set(this.#key, this.#owner, { nx: true, px: this.#ttlMs })
      .exec();
    this.#token = token;
    return isTaken;
  }

  #call(command: string, ...args: Argument[]): Promise<ReplyValue> {
    const request = requestOf([command, this.#key, ...args]);
    return this.#runner.execute(request).catch(failureOf(request));
  }
}
