/** Optimistic transactions: a function reads and writes, and runs again if a key that it has read changes. */

import { backOff } from '../../base/backoff.ts';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { native, type ReplyValue } from '../../native/addon.ts';
import { keyId, positive } from '../arguments.ts';
import { failureOf } from '../call-error.ts';
import { encodeRequest, install, RUN } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import { copyArgv, type Request, type RequestRunner, type Watch } from '../executor.ts';
import { type ReadCommands, reads, type WriteCommands, writes } from '../families/table.ts';
import { checkNames, checkSignal } from '../options.ts';
import type { Async, Bulk, Deferred } from '../variants.ts';
import { failureOfAll } from './discarded.ts';
import { checkReplies } from './transaction.ts';
import { StoredWatch } from './watch.ts';

const ATTEMPTS = 100;

/** Options for `transaction`. */
export interface TransactionOptions {
  /** Maximum number of times to run the callback. Default: 100. */
  attempts?: number | undefined;
  /** Prevents the commit and further attempts. The call rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** A transaction callback. It may be retried, so it should have no side effects except through `tx`. */
export type TransactionBody<B extends Bulk, T> = (tx: OptimisticTransaction<B>) => T | Promise<T>;

/** The reads and writes of one run of the function. */
class Recording {
  readonly #runner: RequestRunner;
  readonly #watch: Watch;
  readonly #writes: Request[] = [];
  readonly #written = new Set<string>();
  /** Resolves when all keys of the earlier reads are watched. */
  #watched: Promise<unknown> = Promise.resolve();
  #hasWrittenAll = false;
  #hasEnded = false;

  constructor(runner: RequestRunner) {
    this.#runner = runner;
    this.#watch = runner.watch?.() ?? new StoredWatch(runner);
  }

  read(request: Request): Promise<ReplyValue> {
    const { name } = request.command;
    const keys = this.#keysOf(request);
    if (keys === null) throw new TypeError(`${name} can read any key, so a transaction cannot check it`);
    if (this.#hasWrittenAll || keys.some((key) => this.#written.has(keyId(key)))) {
      throw new TypeError(
        `${name} would not see an earlier write of this transaction; read before you write`,
      );
    }
    this.#watched = Promise.all([this.#watched, this.#watch.add(keys)]);
    return this.#watched.then(() => this.#runner.execute(request));
  }

  write(request: Request): void {
    const keys = this.#keysOf(request);
    this.#hasWrittenAll ||= keys === null;
    for (const key of keys ?? []) this.#written.add(keyId(key));
    this.#writes.push(request);
  }

  /** Runs the writes. Returns false, without any effect, if a key has changed since it was read. */
  commit(): Promise<boolean> {
    return this.#end(this.#writes);
  }

  /** Drops the writes. Returns false if a key is known to have changed since it was read. */
  discard(): Promise<boolean> {
    return this.#end([]).catch((error) => {
      logBug(error);
      return true;
    });
  }

  async #end(requests: readonly Request[]): Promise<boolean> {
    this.#hasEnded = true;
    await this.#watched.catch((error) => {
      this.#watch.release();
      throw error;
    });
    const replies = await this.#watch.commit(requests).catch(failureOfAll(requests));
    checkReplies(replies ?? [], requests);
    return replies !== null;
  }

  #keysOf({ argv }: Request): Buffer[] | null {
    if (this.#hasEnded)
      throw new TypeError('this transaction has finished; await all of its reads in the function');
    return native.keysOf(argv);
  }
}

// `install` below adds the methods that the interface declares.
export interface OptimisticTransaction<B extends Bulk>
  extends ReadCommands<Async<B>>,
    WriteCommands<Deferred<B>> {}

/**
 * The commands available inside a `transaction` callback. Reads return promises and watch their keys. Writes return
 * nothing: they are queued and run together after the callback returns.
 *
 * A read throws a `TypeError` if the transaction has already written the key, or if the command can read arbitrary
 * keys, as `scan` does.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: every method of the interface is installed
// biome-ignore lint/correctness/noUnusedVariables: the interface uses `B`
export class OptimisticTransaction<B extends Bulk> {
  readonly #recording: Recording;
  readonly #bytes: boolean;

  /** @internal */
  constructor(recording: Recording, bytes: boolean) {
    this.#recording = recording;
    this.#bytes = bytes;
  }

  /** @internal */
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): unknown {
    const { argv, command } = encodeRequest(definition, args);
    const request = { argv: copyArgv(argv), command };
    if (command.write) return this.#recording.write(request);
    return this.#recording
      .read(request)
      .then((reply) => definition.shape(reply, args, this.#bytes), failureOf(request));
  }
}

install(OptimisticTransaction.prototype, { ...reads, ...writes });

/** Runs `body` until it commits. Misuse throws at once. */
export function transact<B extends Bulk, T>(
  runner: RequestRunner,
  bytes: boolean,
  body: TransactionBody<B, T>,
  options: TransactionOptions = {},
): Promise<T> {
  if (typeof body !== 'function')
    throw new TypeError('transaction takes a function; multi() queues commands');
  checkNames('transaction', options, ['attempts', 'signal']);
  const attempts = positive(options.attempts ?? ATTEMPTS, "option 'attempts'");
  const signal = checkSignal(options.signal);
  return repeat(runner, attempts, async (recording) => {
    signal?.throwIfAborted();
    const result = await body(new OptimisticTransaction<B>(recording, bytes));
    signal?.throwIfAborted();
    return result;
  });
}

async function repeat<T>(
  runner: RequestRunner,
  attempts: number,
  run: (recording: Recording) => Promise<T>,
): Promise<T> {
  for (let failures = 0; failures < attempts; failures++) {
    if (failures > 0) await backOff(failures);
    const recording = new Recording(runner);
    // Catch-all: the application's function can throw anything, which is rethrown below.
    const [outcome] = await Promise.allSettled([run(recording)]);
    if (outcome.status === 'fulfilled' && (await recording.commit())) return outcome.value;
    // Reads from different points in time can cause an exception that no single state justifies.
    if (outcome.status === 'rejected' && (await recording.discard())) throw outcome.reason;
  }
  const text = `other writers changed the keys of the transaction in each of ${attempts} attempts`;
  throw new HoldfastError('CONFLICT', `${text}; raise \`attempts\`, or use a lock or a script`);
}
