/** The client API with promises. */

import { isBug } from '../../base/bugs.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import type { Argument, Bytes, NativeHandle, ReplyValue } from '../../native/addon.ts';
import { timeSlice } from '../../native/time-slice.ts';
import { failureOf } from '../call-error.ts';
import { argvOf, encodeRequest, install, RUN, requestOf } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import type { AttemptRunner, Executor, Request } from '../executor.ts';
import { valueRunner } from '../executor.ts';
import {
  type BlockingCommands,
  type BlockingDefinition,
  installBlocking,
  WAIT,
} from '../families/blocking.ts';
import type { FieldValue } from '../families/hashes.ts';
import type { KeyScanOptions } from '../families/keys.ts';
import { FIRST_PAGE, SCAN_OPTIONS, type ScanOptions, scanFrom } from '../families/scan.ts';
import type { ScoredMember } from '../families/sorted-sets.ts';
import { type Commands, reads, writes } from '../families/table.ts';
import { GET_WITH_CLAIM } from '../json/claim.ts';
import { COMPUTATIONS, Computations } from '../json/computations.ts';
import type { Parsed, StandardSchema } from '../json/schema.ts';
import { JsonValues } from '../json/values.ts';
import { checkNames } from '../options.ts';
import type { Async, Bulk } from '../variants.ts';
import { compareAndSet } from './compare-and-set.ts';
import { type AsyncFastPathApi, fastAsyncReads, getWithClaim, HANDLE } from './fast-path.ts';
import { Lock, type LockOptions } from './lock.ts';
import { METER, type Meter } from './meter.ts';
import { type TransactionBody, type TransactionOptions, transact } from './optimistic.ts';
import { printAsSummary } from './summary.ts';
import { Transaction } from './transaction.ts';

// `install` below adds the methods that the interface declares.
export interface AsyncCommands<B extends Bulk> extends Commands<Async<B>>, BlockingCommands<B> {}

/** The promise-based command API. Invalid usage throws synchronously; all other errors reject. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: every method of the interface is installed
export class AsyncCommands<B extends Bulk> {
  /** @internal */
  readonly [HANDLE]: NativeHandle<Bulk> | undefined;
  /** @internal */
  readonly [METER]: Meter;
  /** @internal */
  readonly [COMPUTATIONS]: Computations = new Computations(this);
  readonly #executor: Executor;
  readonly #bytes: boolean;
  readonly #runner: AttemptRunner<ReplyValue>;

  static {
    printAsSummary(AsyncCommands);
  }

  /** @internal */
  constructor(executor: Executor, bytes: boolean, meter: Meter) {
    this[HANDLE] = executor.reads;
    this[METER] = meter;
    this.#executor = meter.around(executor);
    this.#bytes = bytes;
    // The attempts of a blocking command are not calls of their own.
    this.#runner = {
      ...valueRunner(executor.reads, bytes, (request) => executor.execute(request)),
      canTimeOut: executor.hasLog ?? false,
      findsNothing: executor.findsNothing?.bind(executor),
    };
  }

  /**
   * Runs any command by name, with raw arguments. Integers above 2^53 are returned as bigint. A blocking command waits
   * for up to its timeout argument.
   *
   * @throws TypeError synchronously if an argument has the wrong type. Command errors reject the promise.
   * @example
   * const encoding = await store.call('OBJECT', 'ENCODING', 'cart:42');
   */
  call(name: Bytes, ...argv: Argument[]): Promise<ReplyValue> {
    return this.#execute(argvOf(name, argv));
  }

  /**
   * Starts a transaction. Its methods queue commands, and `await exec()` runs them atomically.
   *
   * @example
   * const [left, orders] = await store.multi().decr('stock').rpush('orders', 'order 42').exec();
   */
  multi(): Transaction<B, 'promised', []> {
    return new Transaction((requests) => this.#executor.transaction(requests), this.#bytes);
  }

  /**
   * Runs an optimistic transaction: calls `body`, then commits its writes atomically. If a key that `body` read has
   * changed, retries from the start. Resolves to the return value of `body`. If `body` throws, nothing is written. All
   * keys must belong to one shard.
   *
   * @throws HoldfastError `CONFLICT` after the last attempt, and any error from `multi().exec()`.
   * @example
   * await store.transaction(async (tx) => {
   *   if (Number(await tx.get('stock')) > 0) tx.decr('stock');
   * });
   */
  transaction<T>(body: TransactionBody<B, T>, options?: TransactionOptions): Promise<T> {
    return transact(this.#executor, this.#bytes, body, options);
  }

  /**
   * Acquires a lock for `ttlMs` milliseconds, waiting if it is already held. Locks are neither reentrant nor fair.
   *
   * @throws HoldfastError `LOCKED` after `waitMs`, and any write error.
   * @example
   * const lock = await store.lock('invoices', { ttlMs: 30_000 });
   * try {
   *   console.log(`writing the invoices with the token ${lock.token}`);
   * } finally {
   *   await lock.release();
   * }
   */
  lock(name: string, options: LockOptions): Promise<Lock> {
    return Lock.acquire(this.#executor, name, options);
  }

  /**
   * Returns helpers that store values as JSON and compute a missing value once for all callers. With a `schema`, values
   * are validated on every read and write. A type argument alone validates nothing at runtime, and reads return its
   * JSON form, so a `Date` comes back as a string.
   *
   * @throws TypeError if `schema` is not a Standard Schema.
   * @example
   * const users = store.json<{ name: string }>(); // or, with Zod: store.json(z.object({ name: z.string() }))
   * await users.set('user:42', { name: 'Ann' }, { ex: 3600 });
   */
  json<Input = unknown, Output = Parsed<Input>>(
    schema?: StandardSchema<Input, Output>,
  ): JsonValues<Input, Output> {
    return new JsonValues(this, this[COMPUTATIONS], schema);
  }

  /**
   * Iterates over the keys with `SCAN`. Here and in the other iterators, an element that exists throughout the scan is
   * returned at least once. An element that is added or removed meanwhile may be missing.
   *
   * @example
   * for await (const key of store.scanIterator({ match: 'cart:*' })) console.log(key);
   */
  scanIterator(options?: KeyScanOptions): AsyncGenerator<B, void, undefined> {
    const pages = scanFrom(reads.scan, FIRST_PAGE, options);
    return this.#each(pages, ({ keys }) => keys as B[]);
  }

  /**
   * Iterates over the fields and values of a hash with `HSCAN`.
   *
   * @example
   * for await (const [field, value] of store.hscanIterator('cart:42')) console.log(field, value);
   */
  hscanIterator(key: Bytes, options?: ScanOptions): AsyncGenerator<FieldValue<B>, void, undefined> {
    checkNames('hscanIterator', options ?? {}, Object.keys(SCAN_OPTIONS));
    const pages = scanFrom(reads.hscan, key, FIRST_PAGE, options);
    return this.#each(pages, (page) => ('entries' in page ? page.entries : []) as FieldValue<B>[]);
  }

  /**
   * Iterates over the members of a set with `SSCAN`.
   *
   * @example
   * for await (const tag of store.sscanIterator('tags')) console.log(tag);
   */
  sscanIterator(key: Bytes, options?: ScanOptions): AsyncGenerator<B, void, undefined> {
    const pages = scanFrom(reads.sscan, key, FIRST_PAGE, options);
    return this.#each(pages, ({ members }) => members as B[]);
  }

  /**
   * Iterates over the members and scores of a sorted set with `ZSCAN`.
   *
   * @example
   * for await (const { member, score } of store.zscanIterator('scores')) console.log(member, score);
   */
  zscanIterator(key: Bytes, options?: ScanOptions): AsyncGenerator<ScoredMember<B>, void, undefined> {
    const pages = scanFrom(reads.zscan, key, FIRST_PAGE, options);
    return this.#each(pages, ({ members }) => members as ScoredMember<B>[]);
  }

  async *#each<Page extends { cursor: string }, T>(
    pages: Definition<[cursor: string], Page>,
    itemsOf: (page: Page) => readonly T[],
  ): AsyncGenerator<T, void, undefined> {
    let cursor = FIRST_PAGE;
    do {
      const page = await this[RUN](pages, [cursor]);
      // Even in a store without a log, because a full scan can take seconds.
      if (cursor !== FIRST_PAGE) timeSlice.note(stopwatchMs());
      yield* await timeSlice.resolve(itemsOf(page));
      cursor = page.cursor;
    } while (cursor !== FIRST_PAGE);
  }

  /** @internal */
  [GET_WITH_CLAIM](key: Bytes): Promise<Bulk | null> {
    return getWithClaim.call(this, key);
  }

  /** @internal */
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): Promise<R> {
    const request = encodeRequest(definition, args);
    return this.#executor
      .execute(request)
      .then((reply) => this.#shape(definition, args, request, reply), failureOf(request));
  }

  /** @internal */
  [WAIT]<A extends readonly unknown[], R>(definition: BlockingDefinition<A, R>, args: A): Promise<R | null> {
    const end = definition.waits(...args);
    const request = encodeRequest(definition, args);
    const reply = this.#executor.blockedClients.wait(request, this.#runner, end);
    return reply.then(
      (value) => this.#shape(definition, args, request, value),
      failureOf(request, end.signal),
    );
  }

  /** A `catch` after `then` would cost each call another promise. */
  #shape<A extends readonly unknown[], R>(
    definition: Definition<A, R>,
    args: A,
    request: Request,
    reply: ReplyValue,
  ): R {
    try {
      return definition.shape(reply, args, this.#bytes);
    } catch (error) {
      if (!isBug(error)) throw error;
      return failureOf(request)(error);
    }
  }

  async #execute(argv: readonly Argument[]): Promise<ReplyValue> {
    const request = requestOf(argv);
    return this.#executor.blockedClients.wait(request, this.#runner).catch(failureOf(request));
  }
}

install(
  AsyncCommands.prototype satisfies AsyncFastPathApi,
  { ...reads, ...writes },
  { ...fastAsyncReads, compareAndSet },
);
installBlocking(AsyncCommands.prototype);
