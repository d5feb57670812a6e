/** The choice of the peer through which a restore writes to a holdfast cluster. */

import { logBug, rethrowBug } from '../../../base/bugs.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { sleep } from '../../../base/timers.ts';
import { isLoopback, splitAddress } from '../../../net/address.ts';
import { type RedisAddress, redisLabel } from '../../../resp/client/redis-address.ts';
import type { ConnectLimits } from '../../../resp/client/redis-client.ts';
import { RedisConnection } from '../../../resp/client/redis-connection.ts';
import { nodesOf } from '../../../resp/client/redis-slots.ts';
import type { Contact } from './first-contact.ts';

/**
 * A machine that loses its power or its network closes no connection. A missing reply to a key does not show this, because
 * a large value can take long. So a second connection sends `PING`, to which a peer that works replies at once.
 */
const PROBE_EVERY_MS = 1_000;
const PROBE_REPLY_MS = 3_000;
/** The probe does not notice if a firewall drops only the connection of the keys. Half of the default `retryMs`. */
const SILENCE_MS = 30_000;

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
    const slots = await connection.call('CLUSTER', 'SLOTS').catch(rethrowBug);
    const labels = [
      redisLabel(address),
      ...given.map(redisLabel),
      ...reachable(nodesOf(slots, address), address),
    ];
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
   * Opens a connection that accepts the keys of all shards. Refuses a server that is no peer. An address from
   * the private network of the peers can lead to an unrelated Redis in that of the user.
   */
  async connect(address: RedisAddress, limits: ConnectLimits): Promise<RedisConnection> {
    const hasOthers = this.#labels.length > 1;
    const connection = await RedisConnection.open(address, limits, hasOthers ? SILENCE_MS : 0);
    if (hasOthers) void closeWhenSilent(connection, address, limits);
    try {
      if (await connection.enableForwarding()) return connection;
      throw new HoldfastError('IO', `${redisLabel(address)}: the server is not a holdfast peer`);
    } catch (error) {
      connection.close();
      throw error;
    }
  }
}

/**
 * Omits announced loopback addresses, unless the `contacted` address is one of them. Through a tunnel or from a container, a peer
 * announces 127.0.0.1:6379, where the machine of the user may have another store. That one would accept the remaining keys,
 * and the restore would report them as restored.
 */
function reachable(announced: readonly string[], contacted: RedisAddress): readonly string[] {
  const local = announced.filter((label) => isLoopback(splitAddress(label).host));
  const isSameMachine =
    isLoopback(contacted.host) && local.some((label) => splitAddress(label).port === contacted.port);
  return isSameMachine ? announced : announced.filter((label) => !local.includes(label));
}

/** Closes `connection` when its peer stops replying to `PING`. Ends with the connection, and never rejects. */
async function closeWhenSilent(
  connection: RedisConnection,
  address: RedisAddress,
  limits: ConnectLimits,
): Promise<void> {
  const replyMs = Math.max(limits.timeoutMs, PROBE_REPLY_MS);
  const signal = AbortSignal.any([limits.signal, connection.closing]);
  let probe: RedisConnection | undefined;
  try {
    for (;;) {
      await sleep(PROBE_EVERY_MS, { signal });
      probe ??= await RedisConnection.open(address, { ...limits, replyMs, signal });
      await probe.call('PING');
    }
  } catch (error) {
    if (!signal.aborted) logBug(error);
    // An error reply, such as for too many clients, shows that the peer works.
    if (!signal.aborted && error instanceof HoldfastError && error.code === 'IO') connection.close(error);
  } finally {
    probe?.close();
  }
}
