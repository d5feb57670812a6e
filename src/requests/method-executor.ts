import { copyError, HoldfastError } from '../base/errors.ts';
import { addressedArgv, type Executor, type Request } from '../commands/executor.ts';
import { checkArgumentBytes } from '../commands/request-size.ts';
import type { Argument, NativeHandle, ReplyValue } from '../native/addon.ts';
import { timeSlice } from '../native/time-slice.ts';
import type { BlockedClients } from './blocking/blocked-clients.ts';
import type { RequestPath } from './path.ts';
import { type ReplyFormat, valueFormat } from './reply-format.ts';

/** Takes the calls of a store's methods to the request path, and returns promises of values. */
export class MethodExecutor implements Executor {
  readonly reads: NativeHandle;
  readonly blockedClients: BlockedClients;
  readonly hasLog: boolean;
  readonly #path: RequestPath;
  readonly #format: ReplyFormat<ReplyValue>;
  #refusal: HoldfastError | undefined;

  /** `bytes`: whether the handles of `path` return Buffers instead of strings. */
  constructor(path: RequestPath, bytes: boolean) {
    this.reads = path.handle;
    this.blockedClients = path.blockedClients;
    this.hasLog = path.logs !== undefined;
    this.#path = path;
    this.#format = valueFormat(bytes);
  }

  /** Rejects all future requests with `error`. Requests in flight are unaffected. */
  close(error: HoldfastError): void {
    this.#refusal = error;
  }

  execute(request: Request): Promise<ReplyValue> {
    try {
      if (this.hasLog) this.#check(request.argv);
      return this.#promiseOf(this.#path.execute(request, this.#format));
    } catch (error) {
      return this.hasLog ? timeSlice.reject(error) : Promise.reject(error);
    }
  }

  async transaction(requests: readonly Request[]): Promise<ReplyValue[]> {
    if (this.hasLog) this.#check(requests.flatMap(addressedArgv));
    const reply = this.#path.transaction(requests, this.#format);
    const replies = this.hasLog ? await this.#promiseOf(reply) : reply;
    if (Array.isArray(replies)) return replies;
    throw new HoldfastError('PROTOCOL', 'the reply to a transaction is not an array');
  }

  findsNothing(request: Request, keys: readonly Argument[]): boolean {
    this.#check(request.argv);
    return this.#path.findsNothing(request, keys, true);
  }

  #promiseOf(reply: ReplyValue | Promise<ReplyValue>): Promise<ReplyValue> {
    return this.hasLog && !(reply instanceof Promise) ? timeSlice.resolve(reply) : Promise.resolve(reply);
  }

  /** Throws if the store is closing, or if a request is too large. Without a log, the handle checks both. */
  #check(argv: readonly Argument[]): void {
    if (this.#refusal !== undefined) throw copyError(this.#refusal);
    checkArgumentBytes(argv);
  }
}
