/** The entry point `holdfast/ioredis`: ioredis clients that use a store of this process, without a port. */
import type { Duplex } from 'node:stream';
import { Redis, type RedisOptions } from 'ioredis';
import type { Store } from './store.js';

/** The delay before a reconnect grows by this time with each attempt, up to the maximum. */
const RETRY_STEP_MS = 50;
const RETRY_MS_MAX = 2_000;

/** The options that connect an ioredis client to a store. Their types fit ioredis 5 and 6. */
export interface StoreConnectionOptions {
  /** Opens the connections. With it, ioredis ignores `host`, `port` and `path`. */
  readonly Connector: new (
    options: unknown,
  ) => never;
  /** Returns the milliseconds before a reconnect, or `null` if the store is closed. */
  readonly retryStrategy: (attempts: number) => number | null;
}

/**
 * Returns a client of the installed ioredis, version 5 or 6, for a store. Its connection is a stream in memory, and
 * its commands run on this thread. For a light client, the connection is a socket to one of its addresses.
 *
 * `duplicate()` opens another connection to the store. All clients end when the store is closed.
 *
 * @param options - Options of ioredis, such as `keyPrefix`. Addresses are ignored.
 * @throws TypeError if `store` is not a store.
 */
export function createRedis(store: Store, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
  return new Redis({ ...redisOptions(store), ...options });
}

/**
 * Returns connection options for libraries that create their own ioredis clients, such as
 * `new Queue('mail', { connection: redisOptions(store) })`. The clients behave as those of {@link createRedis}.
 *
 * @throws TypeError if `store` is not a store.
 */
export function redisOptions(store: Store): StoreConnectionOptions {
  if (typeof store?.connectClient !== 'function') {
    throw new TypeError('store must be the result of `await open()`');
  }
  class Connector extends StoreConnector {
    constructor(options: RedisOptions) {
      super(store, options);
    }
  }
  return {
    Connector: Connector as StoreConnectionOptions['Connector'],
    retryStrategy: (attempts) => (store.isClosed ? null : Math.min(attempts * RETRY_STEP_MS, RETRY_MS_MAX)),
  };
}

/** The connector of one client. It does not extend a class of ioredis, so that it works with every copy of it. */
class StoreConnector {
  readonly #store: Store;
  readonly #options: RedisOptions;
  #stream: Duplex | undefined;
  #isWanted = false;

  constructor(store: Store, options: RedisOptions) {
    this.#store = store;
    this.#options = options;
  }

  /** Accepts every role, because each peer accepts writes. */
  check(): boolean {
    return true;
  }

  async connect(): Promise<Duplex> {
    this.#isWanted = true;
    this.#stream = await this.#store.connectClient();
    if (!this.#isWanted) this.#stream.destroy();
    return this.#stream;
  }

  disconnect(): void {
    this.#isWanted = false;
    const stream = this.#stream;
    if (stream === undefined || stream.destroyed) return;
    const timer = setTimeout(() => stream.destroy(), this.#options.disconnectTimeout);
    stream.once('close', () => clearTimeout(timer));
    stream.end();
  }
}
