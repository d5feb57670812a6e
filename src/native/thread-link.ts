/**
 * Calls between two threads, which start in their order. To add one, declare a method in the interface of the thread that
 * executes it, and implement it there.
 */

import type { MessagePort, Transferable, Worker } from 'node:worker_threads';
import { isBug } from '../base/bugs.ts';
import { type ErrorTag, tagged, tagOf } from '../base/error-tags.ts';
import { copyError, HoldfastError, postableBug, toHoldfastError } from '../base/errors.ts';
import { codeOf, isError } from '../base/kinds.ts';
import { type Deferred, deferred } from '../base/wait.ts';

/** By default, with this number of pending calls, further ones are rejected with `BUSY`. */
const PENDING_CALLS_MAX = 10_000;

/** The functions that a thread offers. Arguments and results are structured clones. */
type Functions<T> = { readonly [Name in keyof T]: (...args: never[]) => unknown };

/** The cause of an error as plain data. `shortageOf` needs its `code` and `syscall`. */
type SentCause = Pick<NodeJS.ErrnoException, 'name' | 'message' | 'stack' | 'code' | 'syscall'>;

/** An error as plain data. A structured clone would lose its `code`, or fail on a property that cannot be cloned. */
interface SentError extends Pick<HoldfastError, 'code' | 'message' | 'mayTakeEffect'> {
  readonly tag?: ErrorTag | undefined;
  readonly cause?: SentCause | undefined;
}

/** A call or its reply. A call without an `id` gets no reply. */
export type LinkMessage =
  | { readonly id?: number; readonly name: string; readonly args: unknown[] }
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: SentError };

type Post = (message: LinkMessage, transfer?: Transferable[]) => void;
type Result<F extends (...args: never[]) => unknown> = Promise<Awaited<ReturnType<F>>>;

/** One end of the link. `Own` and `Other` are the functions of this thread and of the other one. */
export class ThreadLink<Own extends Functions<Own>, Other extends Functions<Other>> {
  readonly #post: Post;
  readonly #functions: Own;
  readonly #pendingMax: number;
  readonly #pending = new Map<number, Deferred<unknown>>();
  #lastId = 0;
  #refusal: HoldfastError | undefined;

  /** For a port that also carries other messages. Its owner passes those of the link to {@link receive}. */
  constructor(post: Post, functions: Own, pendingMax = PENDING_CALLS_MAX) {
    this.#post = post;
    this.#functions = functions;
    this.#pendingMax = pendingMax;
  }

  /** Returns a link that has `port` for itself. */
  static over<Own extends Functions<Own>, Other extends Functions<Other>>(
    port: MessagePort | Worker,
    functions: Own,
  ): ThreadLink<Own, Other> {
    const link = new ThreadLink<Own, Other>(
      (message, transfer = []) => port.postMessage(message, transfer),
      functions,
    );
    port.on('message', (message: LinkMessage) => link.receive(message));
    return link;
  }

  /** Calls a function of the other thread. Rejects with its error as {@link toHoldfastError} converts it, or with `BUSY`. */
  call<Name extends keyof Other & string>(name: Name, ...args: Parameters<Other[Name]>): Result<Other[Name]> {
    return this.callWith([], name, ...args);
  }

  /** Like {@link call}, and transfers `ports`, which are part of the arguments. */
  callWith<Name extends keyof Other & string>(
    ports: Transferable[],
    name: Name,
    ...args: Parameters<Other[Name]>
  ): Result<Other[Name]> {
    const reply = deferred<Awaited<ReturnType<Other[Name]>>>();
    try {
      if (this.#refusal !== undefined) throw copyError(this.#refusal);
      if (this.#pending.size >= this.#pendingMax)
        throw new HoldfastError(
          'BUSY',
          `${this.#pendingMax} calls are waiting for a busy thread; try again later`,
        );
      this.#post({ id: ++this.#lastId, name, args }, ports);
      this.#pending.set(this.#lastId, reply);
    } catch (error) {
      reply.reject(error);
    }
    return reply.promise;
  }

  /** Calls a function of the other thread without a reply, also after {@link refuse}. An exception is uncaught there. */
  tell<Name extends keyof Other & string>(name: Name, ...args: Parameters<Other[Name]>): void {
    this.#post({ name, args });
  }

  /** Rejects all pending and further calls. The first error stays, so that a fault is still reported after `close()`. */
  refuse(error: HoldfastError): void {
    this.#refusal ??= error;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }

  /** Handles a message of the other end. */
  receive(message: LinkMessage): void {
    if ('name' in message) {
      const run = () => this.#functions[message.name as keyof Own](...(message.args as never[]));
      if (message.id === undefined) run();
      else void this.#reply(message.id, run);
      return;
    }
    if ('error' in message) this.#pending.get(message.id)?.reject(receivedError(message.error));
    else this.#pending.get(message.id)?.resolve(message.result);
    this.#pending.delete(message.id);
  }

  /** A result that is no promise is sent at once, so that no later message of this thread overtakes it. */
  async #reply(id: number, run: () => unknown): Promise<void> {
    try {
      const result = run() as PromiseLike<unknown> | undefined;
      this.#post({ id, result: typeof result?.then === 'function' ? await result : result });
    } catch (thrown) {
      this.#post({ id, error: sentError(toHoldfastError(thrown)) });
    }
  }
}

function sentError(error: HoldfastError): SentError {
  const { code, message, mayTakeEffect } = error;
  const cause = isBug(error) ? postableBug(error) : error.cause;
  const sent = isError(cause) ? sentCause(cause) : undefined;
  return { code, message, mayTakeEffect, tag: tagOf(error), cause: sent };
}

function sentCause(cause: NodeJS.ErrnoException): SentCause {
  const { name, message, stack, syscall } = cause;
  const fields = Object.entries({ name, message, stack, syscall, code: codeOf(cause) });
  return Object.fromEntries(fields.filter(([, value]) => typeof value === 'string')) as SentCause;
}

function receivedError({ code, message, mayTakeEffect, tag, cause: sent }: SentError): HoldfastError {
  const cause = sent && Object.assign(new Error(sent.message), sent);
  return tagged(tag, new HoldfastError(code, message, { mayTakeEffect, cause }));
}
