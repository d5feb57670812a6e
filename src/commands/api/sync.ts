/** The synchronous client API: methods call a native keyspace handle. */

import type { HoldfastError } from '../../base/errors.ts';
import type { Argument, Bytes, NativeHandle, ReplyValue } from '../../native/addon.ts';
import { answered } from '../../native/answered.ts';
import type { ReadHandle } from '../../native/read-handle.ts';
import { bytes } from '../arguments.ts';
import { argvOf, encodeRequest, install, RUN, requestOf } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import type { Request, RequestRunner } from '../executor.ts';
import { type BlockingExecutor, valueRunner } from '../executor.ts';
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
import { type ReadCommands, reads, type WriteCommands, writes } from '../families/table.ts';
import { checkNames } from '../options.ts';
import type { Bulk, Sync } from '../variants.ts';
import { type FastPathApi, fastReads, fastWrites, HANDLE, REFUSE } from './fast-path.ts';
import { Lock, type LockOptions } from './lock.ts';
import { type TransactionBody, type TransactionOptions, transact } from './optimistic.ts';
import { printAsSummary } from './summary.ts';
import { Transaction } from './transaction.ts';

/**
 * Up to this number, the arguments of a command are passed as arguments of the native function. That is faster
 * than an array.
 */
const ARGUMENTS_MAX = 16;

/** The keyspace of a synchronous client API. */
export interface Backend<B extends Bulk> {
  /** The native functions. */
  readonly handle: ReadHandle<B>;
  /** Whether the handle returns Buffers. */
  readonly bytes: boolean;
  /**
   * Returns the error to throw if a native function has returned `undefined`, because this process may not
   * read the key now.
   */
  refusal(key: Argument | undefined): HoldfastError;
}

// `install` below adds the methods that the interface declares.
export interface ReadOnlyCommands<B extends Bulk> extends ReadCommands<Sync<B>> {}

/** Read-only commands that run synchronously against local memory. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: every method of the interface is installed
export class ReadOnlyCommands<B extends Bulk> {
  /** @internal */
  readonly [HANDLE]: ReadHandle<B>;
  readonly #backend: Backend<B>;

  static {
    printAsSummary(ReadOnlyCommands);
  }

  /** @internal */
  constructor(backend: Backend<B>) {
    this[HANDLE] = backend.handle;
    this.#backend = backend;
  }

  /**
   * Runs any read-only command by name, with raw arguments. Integers above 2^53 are returned as bigint.
   *
   * @throws TypeError for a write command.
   * @throws HoldfastError if the command fails.
   * @example
   * const encoding = store.local.call('OBJECT', 'ENCODING', 'cart:42');
   */
  call(name: Bytes, ...argv: Argument[]): ReplyValue {
    const request = requestOf(argvOf(name, argv));
    if (request.command.write) throw new TypeError(`${String(name)} writes, but this object is read-only`);
    const reply = this[HANDLE].call(request.argv);
    return reply === undefined ? this[REFUSE](argv[0]) : reply;
  }

  /**
   * Iterates over the keys with `SCAN`. Here and in the other iterators, an element that exists throughout the scan is
   * returned at least once. An element that is added or removed meanwhile may be missing.
   *
   * @example
   * for (const key of keyspace.scanIterator({ match: 'cart:*' })) console.log(key);
   */
  scanIterator(options?: KeyScanOptions): Generator<B, void, undefined> {
    const pages = scanFrom(reads.scan, FIRST_PAGE, options);
    return this.#each(pages, ({ keys }) => keys as B[]);
  }

  /**
   * Iterates over the fields and values of a hash with `HSCAN`.
   *
   * @example
   * for (const [field, value] of keyspace.hscanIterator('cart:42')) console.log(field, value);
   */
  hscanIterator(key: Bytes, options?: ScanOptions): Generator<FieldValue<B>, void, undefined> {
    checkNames('hscanIterator', options ?? {}, Object.keys(SCAN_OPTIONS));
    const pages = scanFrom(reads.hscan, key, FIRST_PAGE, options);
    return this.#each(pages, (page) => ('entries' in page ? page.entries : []) as FieldValue<B>[]);
  }

  /**
   * Iterates over the members of a set with `SSCAN`.
   *
   * @example
   * for (const tag of keyspace.sscanIterator('tags')) console.log(tag);
   */
  sscanIterator(key: Bytes, options?: ScanOptions): Generator<B, void, undefined> {
    const pages = scanFrom(reads.sscan, key, FIRST_PAGE, options);
    return this.#each(pages, ({ members }) => members as B[]);
  }

  /**
   * Iterates over the members and scores of a sorted set with `ZSCAN`.
   *
   * @example
   * for (const { member, score } of keyspace.zscanIterator('scores')) console.log(member, score);
   */
  zscanIterator(key: Bytes, options?: ScanOptions): Generator<ScoredMember<B>, void, undefined> {
    const pages = scanFrom(reads.zscan, key, FIRST_PAGE, options);
    return this.#each(pages, ({ members }) => members as ScoredMember<B>[]);
  }

  *#each<Page extends { cursor: string }, T>(
    pages: Definition<[cursor: string], Page>,
    itemsOf: (page: Page) => readonly T[],
  ): Generator<T, void, undefined> {
    let cursor = FIRST_PAGE;
    do {
      const page = this[RUN](pages, [cursor]);
      yield* itemsOf(page);
      cursor = page.cursor;
    } while (cursor !== FIRST_PAGE);
  }

  /** @internal */
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): R {
    const argv = definition.encode(...args);
    const reply = argv.length > ARGUMENTS_MAX ? this[HANDLE].call(argv) : this[HANDLE].call(...argv);
    return definition.shape(reply === undefined ? this[REFUSE](argv[1]) : reply, args, this.#backend.bytes);
  }

  /** @internal */
  [REFUSE](key: Argument | undefined): never {
    throw this.#backend.refusal(key);
  }
}

install(ReadOnlyCommands.prototype satisfies FastPathApi<ReadHandle<Bulk>>, reads, fastReads);

/** A keyspace that also accepts writes and blocking commands. */
export interface WritableBackend<B extends Bulk> extends Backend<B> {
  readonly handle: NativeHandle<B>;
  /** The callers that are blocked by commands such as `BLPOP`. */
  readonly blockedClients: BlockingExecutor;
}

// `install` below adds the methods that the interface declares.
export interface SyncCommands<B extends Bulk> extends WriteCommands<Sync<B>>, BlockingCommands<B> {}

/** All commands, run synchronously against local memory. Blocking commands return promises. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: every method of the interface is installed
export class SyncCommands<B extends Bulk> extends ReadOnlyCommands<B> {
  /** @internal The handle of a {@link WritableBackend} also has the functions that write. */
  declare readonly [HANDLE]: NativeHandle<B>;
  readonly #bytes: boolean;
  readonly #blockedClients: BlockingExecutor;
  readonly #runner: RequestRunner = {
    execute: async ({ argv }) => answered(this[HANDLE].call(argv)),
    transaction: async (requests) => this.#runTogether(requests),
  };

  /** @internal */
  constructor(backend: WritableBackend<B>) {
    super(backend);
    this.#bytes = backend.bytes;
    this.#blockedClients = backend.blockedClients;
  }

  /**
   * Runs any command by name, with raw arguments. Integers above 2^53 are returned as bigint. Blocking commands do not
   * wait, as in a transaction: they return `null`. Use their methods to wait.
   *
   * @throws HoldfastError if the command fails.
   * @example
   * const encoding = keyspace.call('OBJECT', 'ENCODING', 'cart:42');
   */
  override call(name: Bytes, ...argv: Argument[]): ReplyValue {
    return answered(this[HANDLE].call([bytes(name, 'name'), ...argv]));
  }

  /**
   * Starts a transaction. Its methods queue commands, and `exec()` runs them atomically.
   *
   * @example
   * const [left, orders] = keyspace.multi().decr('stock').rpush('orders', 'order 42').exec();
   */
  multi(): Transaction<B, 'now', []> {
    return new Transaction((requests) => this.#runTogether(requests), this.#bytes);
  }

  /**
   * Runs an optimistic transaction: calls `body`, then commits its writes atomically. If a key that `body` read has
   * changed, retries from the start. Resolves to the return value of `body`. If `body` throws, nothing is written.
   *
   * @throws HoldfastError `CONFLICT` after the last attempt, and any error from `multi().exec()`.
   * @example
   * await keyspace.transaction(async (tx) => {
   *   if (Number(await tx.get('stock')) > 0) tx.decr('stock');
   * });
   */
  transaction<T>(body: TransactionBody<B, T>, options?: TransactionOptions): Promise<T> {
    return transact(this.#runner, this.#bytes, body, options);
  }

  /**
   * Acquires a lock for `ttlMs` milliseconds, waiting if it is already held. Locks are neither reentrant nor fair.
   *
   * @throws HoldfastError `LOCKED` after `waitMs`, and any write error.
   * @example
   * const lock = await keyspace.lock('invoices', { ttlMs: 30_000 });
   * try {
   *   console.log(`writing the invoices with the token ${lock.token}`);
   * } finally {
   *   await lock.release();
   * }
   */
  lock(name: string, options: LockOptions): Promise<Lock> {
    return Lock.acquire(this.#runner, name, options);
  }

  #runTogether(requests: readonly Request[]): ReplyValue[] {
    return answered(this[HANDLE].transaction(requests.map(({ argv }) => argv)));
  }

  /** @internal */
  [WAIT]<A extends readonly unknown[], R>(definition: BlockingDefinition<A, R>, args: A): Promise<R | null> {
    const request = encodeRequest(definition, args);
    const runner = valueRunner(this[HANDLE], this.#bytes, ({ argv }) => answered(this[HANDLE].call(argv)));
    const reply = this.#blockedClients.wait(request, runner, definition.waits(...args));
    return reply.then((value) => definition.shape(value, args, this.#bytes));
  }
}

install(SyncCommands.prototype, writes, fastWrites);
installBlocking(SyncCommands.prototype);
