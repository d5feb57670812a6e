/** The `holdfast/ioredis` entry point: connects ioredis clients to an in-process store, with no TCP port. */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import ioredis, { type RedisOptions } from 'ioredis';
import { logBug } from '../base/bugs.ts';
import { object } from '../base/option-checks.ts';
import { checkPackageVersion } from '../base/optional-packages.ts';
import { clearTimeout, setTimeout } from '../base/timers.ts';
import { Waiters } from '../base/wait.ts';
import { ClientTarget, RETRY_STEP_MS, refuseSurplus } from '../store/clients/store-clients.ts';
import type { Store } from '../store/store.ts';

/** Before ioredis 5.2.5, the class is only the default export, and importing it by name is a syntax error. */
const Client = ioredis as unknown as typeof import('ioredis').default;
type Redis = import('ioredis').default;

/** The options that connect an ioredis client to a store. Compatible with ioredis 5 and 6. */
export interface StoreConnectionOptions {
  /** Opens the connections. With it, ioredis ignores `host`, `port` and `path`. */
  readonly Connector: new (
    options: unknown,
  ) => never;
  /** Returns the milliseconds before a reconnect, or `null` if the store is closed, is faulted or has failed to open. */
  readonly retryStrategy: (attempts: number) => number | null;
}

/**
 * Creates an ioredis client for a store, using your installed ioredis (version 5 or 6). The connection is an in-memory
 * stream, and commands run on the calling thread. For a light client, it is a socket to one of the configured
 * addresses.
 *
 * `duplicate()` opens another connection to the store. `store.close()` drains every client's pending commands and then
 * disconnects the clients.
 *
 * @param store - A store, or the promise from `open()`, so that a module can export its client at import time. Commands
 * wait until the store is open. If `open()` fails, the client emits an error with that `cause`, rejects its commands
 * with it, and ends. Unless the application handles the promise itself, the failure is also an uncaught exception.
 * @param options - Options of ioredis, such as `keyPrefix`. `host`, `port` and `path` are ignored, and so is
 * `socketTimeout` except in a light client. With `maxRetriesPerRequest: null`, commands wait out an outage, as with {@link redisOptions}.
 * @throws TypeError if `store` is neither a store nor a promise, or if `options` is not an object, for example a URL.
 * @throws HoldfastError `NEEDS_PACKAGE` if the installed ioredis is older than version 5.
 * @example
 * const redis = createRedis(store, { keyPrefix: 'shop:' });
 * await redis.set('greeting', 'hello', 'EX', 60);
 */
export function createRedis(
  store: Store | PromiseLike<Store>,
  options: Omit<RedisOptions, 'replyMapping'> = {},
): Redis {
  // Spreading a URL would drop its database, and the client would silently write to database 0.
  object(options, 'options of createRedis', '{ db: 2 }, without an address');
  if ('url' in options)
    throw new TypeError('createRedis has no option url; to select a database, pass { db: 2 }');
  // Not checked at the import, because `redisOptions` serves libraries that have their own copy of ioredis.
  checkPackageVersion('ioredis', 'createRedis');
  const target = new ClientTarget(store);
  return yieldAfterEnd(new Client({ ...optionsFor(target, false), ...options }), target);
}

/**
 * Delays the errors of a client and its duplicates after the store has closed or faulted. ioredis would reject in the same turn.
 * A library that retries without a pause would then block the event loop forever.
 */
function yieldAfterEnd(client: Redis, target: ClientTarget): Redis {
  // The methods are looked up for each call, because tracing libraries replace them.
  const { prototype } = Client;
  client.sendCommand = (command, stream) => {
    const send = () => prototype.sendCommand.call(client, command, stream);
    if (client.status !== 'end' || !target.hasEnded) return send();
    const { failure } = target;
    setTimeout(failure === undefined ? send : () => command.reject(failure), RETRY_STEP_MS);
    return command.promise;
  };
  client.duplicate = ((options) =>
    yieldAfterEnd(prototype.duplicate.call(client, options) as Redis, target)) as Redis['duplicate'];
  return client;
}

/**
 * Returns connection options for libraries that create their own ioredis clients, such as
 * `new Queue('mail', { connection: redisOptions(store) })`. The clients connect and disconnect like those from
 * {@link createRedis}, and `store` can also be the promise from `open()`.
 *
 * During an outage, commands wait instead of failing after `timeoutMs`, unless the store has `failFast` or is a light
 * client. So do BullMQ's `queue.add()` and `worker.close()`. `store.close()` ends the wait; `socketTimeout` does not.
 *
 * @throws TypeError if `store` is neither a store nor a promise.
 * @example
 * const connection = redisOptions(store); // for BullMQ: new Queue('mail', { connection })
 */
export function redisOptions(store: Store | PromiseLike<Store>): StoreConnectionOptions;
export function redisOptions(store: Store | PromiseLike<Store>, surplus?: unknown): StoreConnectionOptions {
  refuseSurplus(surplus, 'redisOptions', '{ ...redisOptions(store), db: 2 }');
  return optionsFor(new ClientTarget(store), true);
}

/**
 * `maxRetriesPerRequest: null` is how an ioredis client asks to wait out an outage. BullMQ sets it only on its blocking
 * connection, but would record a timeout on the other one as the job's failure. So libraries are always patient.
 */
function optionsFor(target: ClientTarget, isForLibrary: boolean): StoreConnectionOptions {
  class Connector extends StoreConnector {
    constructor(options: RedisOptions) {
      super(target, options, isForLibrary || options.maxRetriesPerRequest === null);
    }
  }
  return {
    Connector: Connector as StoreConnectionOptions['Connector'],
    retryStrategy: (attempts) => (target.hasEnded ? null : target.scheduleReconnect(attempts)),
  };
}

/** The connector of one client. It does not extend a class of ioredis, so that it works with every copy of it. */
class StoreConnector {
  readonly #target: ClientTarget;
  readonly #options: RedisOptions;
  readonly #isPatient: boolean;
  #stream: Duplex | undefined;
  #isWanted = false;
  /** `open()` can take minutes, so `disconnect()` also ends the wait for it. */
  readonly #openWait = new Waiters();
  /** ioredis emits this error if `connect` returns a destroyed stream. */
  firstError: unknown;

  constructor(target: ClientTarget, options: RedisOptions, isPatient: boolean) {
    this.#target = target;
    this.#options = options;
    this.#isPatient = isPatient;
  }

  /** Accepts every role, because each peer accepts writes. */
  check(): boolean {
    return true;
  }

  async connect(): Promise<Duplex> {
    this.#isWanted = true;
    this.firstError = undefined;
    const { opening } = this.#target;
    if (opening !== undefined) {
      opening.then(() => this.#openWait.wake());
      await this.#openWait.wait();
      if (!this.#isWanted) return new Socket().destroy();
    }
    // No network can stall this connection. After each timeout, ioredis would resend a write that is still waiting for the log.
    if (this.#target.isInProcess) Object.assign(this.#options, { socketTimeout: undefined });
    this.#stream = await this.#target
      .connect({ isPatient: this.#isPatient })
      .catch((error) => {
        if (this.#target.isFinalFailure(error)) throw error;
        logBug(error);
        return this.#failedStream(error);
      })
      .finally(this.#deferErrors);
    this.#stream.once('close', this.#deferErrors);
    if (!this.#isWanted) this.#stream.destroy();
    return this.#stream;
  }

  /**
   * If a connector rejects, ioredis ends its client for good. But the peer of a light client may only be restarting. After a
   * destroyed stream, ioredis keeps its queued commands and tries again.
   */
  #failedStream(error: unknown): Duplex {
    this.firstError = error;
    return new Socket().destroy();
  }

  /**
   * Like {@link yieldAfterEnd}, for clients that a library has created. A connector has only the options of its client.
   * With automatic pipelining, commands wait for the next turn of the event loop.
   */
  readonly #deferErrors = (): void => {
    if (this.#target.hasEnded) this.#options.enableAutoPipelining = true;
  };

  disconnect(): void {
    this.#isWanted = false;
    this.#openWait.wake();
    const stream = this.#stream;
    if (stream === undefined || stream.destroyed) return;
    const timer = setTimeout(() => stream.destroy(), this.#options.disconnectTimeout);
    stream.once('close', () => clearTimeout(timer));
    stream.end();
  }
}
