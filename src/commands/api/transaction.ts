/** Transactions: methods queue commands, and `exec` runs them atomically. */

import { HoldfastError } from '../../base/errors.ts';
import { isMisuse } from '../../base/kinds.ts';
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import { type CallSubject, subjectOf } from '../call-error.ts';
import { argvOf, encodeRequest, install, RUN, requestOf } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import { copyArgv, type Request } from '../executor.ts';
import { type Commands, reads, writes } from '../families/table.ts';
import type { Bulk, Chained, Delivery } from '../variants.ts';
import { failureOfAll } from './discarded.ts';

/** The results of a transaction, or a promise of them. */
export type Delivered<D extends Delivery, T> = D extends 'now' ? T : Promise<T>;

/** Runs requests atomically. */
export type RunTogether<D extends Delivery> = (requests: readonly Request[]) => Delivered<D, ReplyValue[]>;

/**
 * The chainable API variant: each method queues a command and returns the transaction, whose type tracks the results.
 */
export interface Queued<B extends Bulk, D extends Delivery, Results extends readonly unknown[]>
  extends Chained {
  /** Type of values. */
  readonly bulk: B;
  /** The transaction, with the result of one more command. */
  readonly next: Transaction<B, D, [...Results, this['result']]>;
}

/** A queued command. */
interface QueuedCommand {
  readonly request: Request;
  shape(reply: ReplyValue): unknown;
}

/**
 * Thrown when a command inside a transaction fails. As in Redis there is no rollback: the other commands have taken
 * effect. `code` and `message` come from the first error.
 */
export class TransactionError extends HoldfastError {
  /** The replies of all commands in order, with a {@link HoldfastError} for each command that failed. */
  readonly replies: readonly ReplyValue[];

  constructor(refused: HoldfastError, replies: readonly ReplyValue[], subject?: CallSubject) {
    const at = replies.indexOf(refused) + 1;
    const message = `command ${at} of ${replies.length} in the transaction was refused: ${refused.message}`;
    super(refused.code, message, { mayTakeEffect: true, cause: refused, ...subject });
    this.replies = replies;
  }
}

/** Throws a {@link TransactionError} if a command has failed. */
export function checkReplies(replies: readonly ReplyValue[], requests: readonly Request[]): void {
  const refused = replies.find((reply) => reply instanceof HoldfastError);
  if (refused === undefined) return;
  throw new TransactionError(refused, replies, subjectOf(requests[replies.indexOf(refused)] ?? requests));
}

// `install` below adds the methods that the interface declares.
export interface Transaction<B extends Bulk, D extends Delivery, Results extends readonly unknown[]>
  extends Commands<Queued<B, D, Results>> {}

/**
 * Queues commands and runs them atomically. It has the same methods as the store or keyspace that created it.
 * Commands are sent only by `exec`, which can be called once.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: every method of the interface is installed
export class Transaction<B extends Bulk, D extends Delivery, Results extends readonly unknown[]> {
  readonly #run: RunTogether<D>;
  readonly #bytes: boolean;
  readonly #queued: QueuedCommand[] = [];
  #executed = false;

  /** @internal */
  constructor(run: RunTogether<D>, bytes: boolean) {
    this.#run = run;
    this.#bytes = bytes;
  }

  /** Number of queued commands. */
  get length(): number {
    return this.#queued.length;
  }

  /**
   * Queues any command by name, with raw arguments.
   *
   * @example
   * const [dump] = await store.multi().call('DUMP', 'cart:42').del('cart:42').exec();
   */
  call(name: Bytes, ...argv: Argument[]): Transaction<B, D, [...Results, ReplyValue]>;
  call(name: Bytes, ...argv: Argument[]): unknown {
    this.#queue(requestOf(argvOf(name, argv)), (reply) => reply);
    return this;
  }

  /**
   * Runs the queued commands, and returns their results in order.
   *
   * @throws TransactionError if a command fails. The others have taken effect.
   * @throws HoldfastError if the transaction was refused. No command has taken effect, and the message names
   * the command. The exception is `TOO_LARGE` with `mayTakeEffect`: a value is too long for a string. Use the
   * `bytes` variant for such values.
   * @example
   * const [visits] = await store.multi().incr('visits').expire('visits', 60).exec();
   */
  exec(): Delivered<D, Results>;
  exec(): unknown {
    this.#checkPending();
    this.#executed = true;
    const requests = this.#queued.map(({ request }) => request);
    let replies: ReplyValue[] | Promise<ReplyValue[]>;
    try {
      replies = this.#run(requests);
    } catch (error) {
      if (isMisuse(error)) throw error;
      return failureOfAll(requests)(error);
    }
    if (!(replies instanceof Promise)) return this.#shape(replies, requests);
    return replies.then((all) => this.#shape(all, requests), failureOfAll(requests));
  }

  /** @internal */
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): this {
    this.#queue(encodeRequest(definition, args), (reply) => definition.shape(reply, args, this.#bytes));
    return this;
  }

  #queue({ argv, command }: Request, shape: QueuedCommand['shape']): void {
    this.#checkPending();
    this.#queued.push({ request: { argv: copyArgv(argv), command }, shape });
  }

  #checkPending(): void {
    if (this.#executed) throw new TypeError('this transaction has been executed; call multi() again');
  }

  #shape(replies: readonly ReplyValue[], requests: readonly Request[]): unknown[] {
    checkReplies(replies, requests);
    return this.#queued.map(({ shape }, i) => shape(replies[i] ?? null));
  }
}

install(Transaction.prototype, { ...reads, ...writes });
