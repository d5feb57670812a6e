/** The choice of the peer through which a restore writes to a holdfast cluster. */
import { HoldfastError } from '../../errors.js';
import { type RedisAddress, redisLabel } from '../../redis-client/redis-address.js';
import type { ConnectLimits } from '../../redis-client/redis-client.js';
import { RedisConnection } from '../../redis-client/redis-connection.js';
import { nodesOf } from '../../redis-client/redis-slots.js';
import type { Contact } from './first-contact.js';

/**
 * A machine that loses its power or its network closes no connection. So the restore continues at another peer after
 * this time without a reply. With its default `timeoutMs`, a peer that works replies earlier, at least with an error.
 */
const SILENCE_MS = 10_000;

/** The RESP ports of a cluster. Each peer forwards all keys, so one of them receives the keys until it fails. */
export class HoldfastPeers {
  /** `host:port` of each peer. The current one is the first. */
  #labels: readonly string[];

  private constructor(labels: readonly string[]) {
    this.#labels = labels;
  }

  /** Adds the peers that the contacted one announces to the `given` addresses, for the case that it fails. */
  static async discover(
    { address, connection }: Contact,
    given: readonly RedisAddress[],
  ): Promise<HoldfastPeers> {
    // The request fails during an election, or for a user without the permission. The restore can still begin.
    const slots = await connection.call('CLUSTER', 'SLOTS').catch(() => []);
    const labels = [redisLabel(address), ...given.map(redisLabel), ...nodesOf(slots, address)];
    return new HoldfastPeers([...new Set(labels)]);
  }

  /** `host:port` of the peer for the next keys. */
  get current(): string {
    return this.#labels[0] ?? '';
  }

  /** Continues with the next peer. Several batches can report the same failure, and only the first one counts. */
  leave(label: string): void {
    if (label === this.current) this.#labels = [...this.#labels.slice(1), label];
  }

  /**
   * Opens a connection that accepts the keys of all shards. Refuses a server that is no peer: an announced address such
   * as 127.0.0.1:6379 can lead to an unrelated Redis on the machine of the user, which must not receive the keys.
   */
  async connect(address: RedisAddress, limits: ConnectLimits): Promise<RedisConnection> {
    const connection = await RedisConnection.open(address, limits, this.#labels.length > 1 ? SILENCE_MS : 0);
    try {
      if (await connection.enableForwarding()) return connection;
      throw new HoldfastError('IO', `${redisLabel(address)}: the server is not a holdfast peer`);
    } catch (error) {
      connection.close();
      throw error;
    }
  }
}
