/** The connections to one Redis server. */

import { detached } from '../../base/async-context.ts';
import { HoldfastError } from '../../base/errors.ts';
import { type RedisAddress, redisLabel } from '../../resp/client/redis-address.ts';
import type { ConnectLimits } from '../../resp/client/redis-client.ts';
import { RedisLink } from './link.ts';

/** A tenth of the default `maxclients` of Redis. */
const BORROWED_MAX = 1000;
const IDLE_MAX = 32;

export class RedisServer {
  readonly address: RedisAddress;
  readonly #limits: ConnectLimits;
  /** Each open connection, and a promise of its end. */
  readonly #open = new Map<RedisLink, Promise<unknown>>();
  readonly #idle: RedisLink[] = [];
  #shared: Promise<RedisLink> | undefined;
  #borrowed = 0;

  constructor(address: RedisAddress, limits: ConnectLimits) {
    this.address = address;
    this.#limits = limits;
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#open.size;
  }

  /** Whether no connection is open, borrowed or being opened. */
  get isUnused(): boolean {
    return this.#open.size === 0 && this.#borrowed === 0 && this.#shared === undefined;
  }

  /** Returns the connection for requests that neither block it nor change its state. */
  shared(): Promise<RedisLink> {
    return this.#shared ?? detached(() => this.#connectShared());
  }

  #connectShared(): Promise<RedisLink> {
    const forget = (): void => {
      this.#shared = undefined;
    };
    this.#shared = this.#connect();
    // Catch-all: the caller receives the error of `#shared`.
    this.#shared.then((link) => this.#open.get(link)).then(forget, forget);
    return this.#shared;
  }

  /** Returns a connection for the caller alone, until {@link giveBack}. */
  async borrow(): Promise<RedisLink> {
    if (this.#borrowed >= BORROWED_MAX) {
      const text = `${BORROWED_MAX} blocked calls, transactions and subscriptions already have a connection`;
      throw new HoldfastError('BUSY', `${redisLabel(this.address)}: ${text}; this call was not sent`);
    }
    this.#borrowed++;
    while (this.#idle.at(-1)?.isOpen === false) this.#idle.pop();
    try {
      return this.#idle.pop() ?? (await detached(() => this.#connect()));
    } catch (error) {
      this.#borrowed--;
      throw error;
    }
  }

  /** Accepts a borrowed connection. It must be closed, or in the state of a new one. */
  giveBack(link: RedisLink): void {
    this.#borrowed--;
    if (link.isOpen && this.#idle.length < IDLE_MAX) this.#idle.push(link);
    else link.close();
  }

  /** Closes all connections. The signal of the limits must be aborted before. */
  async close(): Promise<void> {
    for (const link of this.#open.keys()) link.close();
    await Promise.all(this.#open.values());
  }

  async #connect(): Promise<RedisLink> {
    const link = await RedisLink.open(this.address, this.#limits);
    const ended = new Promise((resolve) => link.client.once('end', () => resolve(this.#open.delete(link))));
    this.#open.set(link, ended);
    if (this.#limits.signal.aborted) link.close();
    return link;
  }
}
