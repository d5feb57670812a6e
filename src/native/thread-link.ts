/** Calls between two threads. They start in their order. */
import type { MessagePort, Worker } from 'node:worker_threads';
import { codeOf, isError, messageOf } from '../base/kinds.js';
import { copyError, HoldfastError } from '../errors.js';

/** With this number of pending calls, further ones are rejected with `BUSY`. */
const PENDING_CALLS_MAX = 10_000;

/** The functions that a thread offers. Arguments and results are structured clones. */
type Functions<T> = { readonly [Name in keyof T]: (...args: never[]) => unknown };

/** An error as plain data, because a structured clone has no `code`. */
interface SentError extends Pick<HoldfastError, 'code' | 'message' | 'mayTakeEffect'> {
  readonly cause?: unknown;
  readonly causeCode?: string | undefined;
}

type LinkMessage =
  | { readonly id: number; readonly name: string; readonly args: never[] }
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: SentError };

/** One end of the link. `Own` and `Other` are the functions of this thread and of the other one. */
export class ThreadLink<Own extends Functions<Own>, Other extends Functions<Other>> {
  readonly #port: MessagePort | Worker;
  readonly #functions: Own;
  readonly #pending = new Map<number, { resolve(result: unknown): void; reject(error: unknown): void }>();
  #lastId = 0;
  #refusal: HoldfastError | undefined;

  constructor(port: MessagePort | Worker, functions: Own) {
    this.#port = port;
    this.#functions = functions;
    port.on('message', (message: LinkMessage) => this.#receive(message));
  }

  /** Calls a function of the other thread. Rejects with its error, or with `BUSY`. */
  call<Name extends keyof Other>(
    name: Name,
    ...args: Parameters<Other[Name]>
  ): Promise<Awaited<ReturnType<Other[Name]>>> {
    return new Promise((resolve, reject) => {
      if (this.#refusal !== undefined) throw copyError(this.#refusal);
      if (this.#pending.size >= PENDING_CALLS_MAX) {
        throw new HoldfastError('BUSY', `${PENDING_CALLS_MAX} calls wait for a busy thread; try again later`);
      }
      const id = ++this.#lastId;
      this.#port.postMessage({ id, name, args });
      this.#pending.set(id, { resolve, reject });
    });
  }

  /** Rejects all pending and further calls. */
  refuse(error: HoldfastError): void {
    this.#refusal = error;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }

  #receive(message: LinkMessage): void {
    const { id } = message;
    if ('name' in message) {
      void this.#run(id, message.name as keyof Own, message.args);
      return;
    }
    if ('error' in message) this.#pending.get(id)?.reject(receivedError(message.error));
    else this.#pending.get(id)?.resolve(message.result);
    this.#pending.delete(id);
  }

  async #run(id: number, name: keyof Own, args: never[]): Promise<void> {
    try {
      this.#port.postMessage({ id, result: await this.#functions[name](...args) });
    } catch (thrown) {
      this.#port.postMessage({ id, error: sentError(thrown) });
    }
  }
}

function sentError(thrown: unknown): SentError {
  if (!(thrown instanceof HoldfastError))
    return { code: 'ERR', message: messageOf(thrown), mayTakeEffect: false };
  const { code, message, mayTakeEffect, cause } = thrown;
  return { code, message, mayTakeEffect, ...(isError(cause) && { cause, causeCode: codeOf(cause) }) };
}

function receivedError({ code, message, mayTakeEffect, cause, causeCode }: SentError): HoldfastError {
  if (cause) Object.assign(cause, { code: causeCode });
  return new HoldfastError(code, message, { mayTakeEffect, cause });
}
