/** What the entry points for ioredis and node-redis have in common. */
// The store imports this module with its first client. Node remembers a failed import, so a lack of descriptors at
// that moment would refuse all later clients.
import '../../resp-server/endpoint/endpoint.ts';
import type { Duplex } from 'node:stream';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, isMisuse, messageOf } from '../../base/kinds.ts';
import { MemorySocket } from '../../resp-server/endpoint/memory-socket.ts';
import type { OpenPromise } from '../open/open-promise.ts';
import type { Store } from '../store.ts';
import { relay } from './relay.ts';

/** The delay before a reconnect grows by this time with each attempt, up to the maximum. */
export const RETRY_STEP_MS = 50;
const RETRY_MS_MAX = 2_000;

/** The store that Redis clients connect to. It may still be opening, or have failed to open. */
export class ClientTarget {
  /** Set while `open()` is pending. Never rejects, because the clients report the failure. */
  opening: PromiseLike<void> | undefined;
  #failure: Error | undefined;
  #store: Store | undefined;

  /** @throws TypeError if `source` is neither a store nor a promise. */
  constructor(source: Store | PromiseLike<Store>) {
    if (isStore(source)) this.#opened(source);
    else if (typeof source?.then !== 'function') throw notAStore();
    else {
      // `instanceof` would miss the promise from another copy of holdfast.
      const observe = (source as Partial<OpenPromise>).observe ?? source.then<void, void>;
      this.opening = observe.call(
        source,
        (store) => (isStore(store) ? this.#opened(store) : this.#failed(notAStore())),
        (reason) => this.#failed(reason),
      );
    }
  }

  /** What the clients report if `open()` has failed, or the store is faulted. */
  get failure(): Error | undefined {
    const fault = this.#store?.health.watched.fault;
    if (fault !== undefined) this.#failure ??= refusalOf(fault);
    return this.#failure;
  }

  /** Whether the store is closed, is faulted, or has failed to open. */
  get hasEnded(): boolean {
    return this.failure !== undefined || this.#store?.isClosed === true;
  }

  /** Whether the store is open, and its connections use no network. */
  get isInProcess(): boolean {
    return this.#store?.inProcessClients().isLightClient === false;
  }

  /**
   * Waits for the store, and opens a connection whose commands `close()` will finish.
   *
   * With `followsRestarts`, the connection of a light client moves to the next peer when its peer closes. node-redis needs
   * that, because it rejects pending commands after a disconnect. ioredis resends them itself, and has to see the
   * reconnect: it assumes that a script stays loaded for the life of a connection.
   *
   * With `isPatient`, commands wait out an outage (rule X8), except in a light client.
   */
  async connect({ followsRestarts = false, isPatient = false } = {}): Promise<Duplex> {
    if (this.opening !== undefined) await this.opening;
    const store = this.#store;
    if (store === undefined) throw this.failure;
    const { clients, timeoutMs } = store.inProcessClients();
    const dial = () => store.connectClient(followsRestarts, isPatient);
    const inMemory = (stream: Duplex) =>
      stream instanceof MemorySocket ? stream : relay(stream, { dial, timeoutMs });
    return clients.addPending(dial().then(inMemory)).catch((error) => {
      throw this.isFinalFailure(error) ? refusalOf(error) : error;
    });
  }

  /** Returns the milliseconds until a client reconnects after `attempts` failures, and lets `close()` wait for that attempt. */
  scheduleReconnect(attempts: number): number {
    const delayMs = Math.min(attempts * RETRY_STEP_MS, RETRY_MS_MAX);
    this.#store?.inProcessClients().clients.expectReconnect(delayMs);
    return delayMs;
  }

  /** Whether no further attempt to connect can succeed, after one has failed with `error`. */
  isFinalFailure(error: unknown): boolean {
    const hasFinalCode = ['CLOSED', 'NOT_SUPPORTED'].includes(codeOf(error) ?? '');
    return this.hasEnded || isMisuse(error) || hasFinalCode;
  }

  #opened(store: Store): void {
    this.opening = undefined;
    this.#store = store;
    // The application may call `close()` before a client has connected. This makes `close()` wait for its queued commands.
    store.inProcessClients();
  }

  #failed(reason: unknown): void {
    this.opening = undefined;
    this.#failure = refusalOf(reason);
  }
}

/**
 * Returns the error of a client that will never connect. Its message must contain `ECONNREFUSED`. BullMQ keeps the error of
 * a failed first connection, and a worker pauses between attempts only if it recognizes a connection error. After any other
 * error, it loops over the rejected promise and blocks the event loop forever.
 */
function refusalOf(cause: unknown): Error {
  const text = `${messageOf(cause)} (so Redis clients get ECONNREFUSED)`;
  if (isMisuse(cause)) return new TypeError(text, { cause });
  // An aborted `open()` rejects with the signal's reason, which can be any value.
  return new HoldfastError(cause instanceof HoldfastError ? cause.code : 'ABORTED', text, { cause });
}

/** A store can come from another copy of holdfast, with another class. */
function isStore(value: unknown): value is Store {
  return typeof (value as Store | undefined)?.connectClient === 'function';
}

function notAStore(): TypeError {
  return new TypeError('store must be the result of `open()` or `await open()`');
}

/** Throws if the function `name` has received an argument after the store, because it would silently ignore a database. */
export function refuseSurplus(surplus: unknown, name: string, example: string): void {
  if (surplus === undefined) return;
  throw new TypeError(`${name} takes only the store; add other options like this: ${example}`);
}
