/** Locks with a time limit and a fencing token. They consist of ordinary keys and commands. */
import { randomUUID } from 'node:crypto';
import { backOff } from '../../base/backoff.ts';
import { HoldfastError } from '../../base/errors.ts';
import { performance } from '../../base/timers.ts';
import { type Argument, native, type ReplyValue } from '../../native/addon.ts';
import { count, positive } from '../arguments.ts';
import { failureOf } from '../call-error.ts';
import { requestOf } from '../client-api.ts';
import type { RequestRunner } from '../executor.ts';
import { checkNames, checkSignal } from '../options.ts';

const WAIT_MS = 10_000;
/** Number of counters for tokens. Names share them, so that a released lock leaves no key of its own. */
const COUNTERS = 256;

/**
 * Takes the lock `KEYS[1]` for the owner `ARGV[1]` and for `ARGV[2]` milliseconds. Returns the token, or 0 if the lock is held.
 *
 * The counter `KEYS[2]` makes each token higher than the previous one, whatever the clocks do. But a store can lose its last
 * writes, and the counter would then repeat their tokens. So a token is also at least the time in microseconds. That has
 * to be the time of the store: a request can wait through the whole outage, so the time of its caller can be older than
 * a lost token. Only a missing counter starts at the caller's time `ARGV[3]`, because a test can stop the clock of the store.
 */
const TAKE = `
if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end
local time = redis.call('TIME')
local token = math.max((redis.call('GET', KEYS[2]) or ARGV[3]) + 1, time[1] * 1000000 + time[2])
redis.call('SET', KEYS[2], string.format('%.0f', token))
return token`;

/** Options for `lock`. */
export interface LockOptions {
  /** Milliseconds until the lock expires, unless it is extended. */
  ttlMs: number;
  /** Milliseconds to wait if the lock is held: 0 fails immediately, `Infinity` waits forever. Default: 10,000. */
  waitMs?: number | undefined;
  /** Cancels the wait. The call rejects with the signal's reason. */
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
    if (typeof name !== 'string') throw new TypeError('the lock name must be a string');
    if (options === undefined) throw new TypeError('lock needs a time limit, such as { ttlMs: 30_000 }');
    checkNames('lock', options, ['ttlMs', 'waitMs', 'signal']);
    const { ttlMs, waitMs = WAIT_MS, signal } = options;
    if (waitMs !== Number.POSITIVE_INFINITY) count(waitMs, "option 'waitMs'");
    return new Lock(runner, name, positive(ttlMs, "option 'ttlMs'")).#wait(waitMs, checkSignal(signal));
  }

  /**
   * The fencing token: a safe integer greater than that of every previous owner. An owner can stall past its TTL, so
   * the protected resource should reject any token lower than the highest it has seen. Tokens keep increasing even if
   * the store loses its latest writes, unless its clock has also been set back.
   */
  get token(): number {
    return this.#token;
  }

  /**
   * Resets the TTL to `ttlMs` milliseconds (default: the original TTL). Returns false if the lock is no longer held.
   *
   * @example
   * if (!(await lock.extend(30_000))) throw new Error('another process may hold the lock now');
   */
  extend(ttlMs = this.#ttlMs): Promise<boolean> {
    const expiry = ['PX', positive(ttlMs, 'ttlMs')];
    return this.#call('SET', this.#owner, 'IFEQ', this.#owner, ...expiry).then((reply) => reply !== null);
  }

  /**
   * Releases the lock. Returns false if it was no longer held. Never affects a later owner.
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
    const startUs = Math.floor(native.wallMs()) * 1000;
    const request = requestOf(['EVAL', TAKE, 2, this.#key, this.#counter, this.#owner, this.#ttlMs, startUs]);
    this.#token = Number(await this.#runner.execute(request).catch(failureOf(request)));
    return this.#token > 0;
  }

  #call(command: string, ...args: Argument[]): Promise<ReplyValue> {
    const request = requestOf([command, this.#key, ...args]);
    return this.#runner.execute(request).catch(failureOf(request));
  }
}
