import type { Duplex } from 'node:stream';
import { backOff } from '../../base/backoff.ts';
import { HoldfastError, storeClosed } from '../../base/errors.ts';
import type { Executor } from '../../commands/executor.ts';
import type { Sources } from '../../commands/feeds/sources.ts';
import { parseRedisAddress, redisLabel } from '../../resp/client/redis-address.ts';
import type { Engine, RemoteData } from '../engine.ts';
import { openWithin } from '../light-client/engine.ts';
import type { ConnectOptions } from '../light-client/options.ts';
import { RedisExecutor } from './executor.ts';
import { type Destination, isRepeatable, isTimeout, RedisServers } from './servers.ts';
import { RedisSubscription } from './subscription.ts';
import { RedisWaits } from './waits.ts';

/** A store that keeps its data in Redis, Valkey or a Redis Cluster. The servers run all commands. */
export class RedisEngine implements Engine, RemoteData {
  readonly kind = 'redis';
  readonly remote: RemoteData = this;
  readonly #options: ConnectOptions;
  readonly #servers: RedisServers;
  readonly #waits: RedisWaits;
  /** Why the store is not open yet. */
  #reason: string;

  constructor(options: ConnectOptions) {
    const [first = '', ...others] = options.addresses;
    const tls = options.tls?.connectionOptions;
    const seed = parseRedisAddress(first, tls);
    this.#options = options;
    this.#servers = new RedisServers(
      [seed, ...others.map((other) => parseRedisAddress(other, tls))],
      options.timeoutMs,
    );
    this.#waits = new RedisWaits(this.#servers);
    this.#reason = `${redisLabel(seed)}: no reply`;
  }

  get connections(): number {
    return this.#servers.connections;
  }

  executor(bytes: boolean): Executor {
    return new RedisExecutor(this.#servers, this.#waits, bytes);
  }

  sources(): Pick<Sources, 'messages'> {
    return { messages: (subscribing) => new RedisSubscription(this.#servers, subscribing) };
  }

  /** Returns a socket that is authenticated and has selected the database. */
  dial(): Promise<Duplex> {
    if (this.#servers.isCluster) {
      const lack = 'has no single connection to a cluster; use Cluster of ioredis';
      throw new HoldfastError('NOT_SUPPORTED', `a store opened with \`redis\` ${lack}`);
    }
    // The store accepts connections until its Redis clients are drained.
    return this.#servers.run(0, borrowStream, { whileClosing: true });
  }

  start(): Promise<void> {
    const late = (ms: number) =>
      new HoldfastError('IO', `Redis was not reached within ${ms} ms: ${this.#reason}`);
    return openWithin(this.#options, this.#discover(), late);
  }

  async close(others: Promise<unknown>): Promise<void> {
    const closed = storeClosed();
    this.#waits.refuse(closed);
    await this.#servers.close(closed, others);
  }

  async #discover(): Promise<void> {
    for (let failures = 1; ; failures++) {
      try {
        return await this.#servers.discover();
      } catch (error) {
        if (!isTimeout(error) && !isRepeatable(error)) throw error;
        this.#reason = error.message;
        await backOff(failures);
      }
    }
  }
}

async function borrowStream({ server }: Destination): Promise<Duplex> {
  const link = await server.borrow();
  link.client.once('end', () => server.giveBack(link));
  return link.client.stream.removeAllListeners('data');
}
