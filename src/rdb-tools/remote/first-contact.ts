/** Finds the server that a restore or a backup talks to, and whether it is a holdfast peer. */
import { HoldfastError } from '../../errors.js';
import { parseAddress } from '../../net/address.js';
import { isRedisAddress, type RedisAddress, redisAt } from '../../redis-client/redis-address.js';
import type { ConnectLimits } from '../../redis-client/redis-client.js';
import { RedisConnection } from '../../redis-client/redis-connection.js';
import type { RemoteOptions } from './index.js';

/** The addresses that the user has given. */
export type Addresses = readonly [RedisAddress, ...RedisAddress[]];

/** The first server that has replied. */
export interface Contact {
  readonly address: RedisAddress;
  /** The caller must close it. */
  readonly connection: RedisConnection;
  readonly isHoldfast: boolean;
}

/**
 * On its port for other peers, a peer closes the connection of a Redis client without a reply. A peer without the option
 * `resp` refuses the connection. In both cases, the error of the socket does not show the user what to change.
 */
const PORT_ADVICE =
  'For a holdfast peer, use its RESP port for Redis clients (option resp, or --resp-port), not its port in peers';

/**
 * Parses one `redis://` or `rediss://` address, or any number of `host:port`.
 *
 * @throws TypeError for an invalid address; HoldfastError `TLS` for files that cannot be used.
 */
export async function addressesOf(
  given: string | readonly string[],
  { password, tls }: RemoteOptions,
): Promise<Addresses> {
  const texts = typeof given === 'string' ? [given] : given;
  if (texts.length > 1 && texts.some(isRedisAddress))
    throw new TypeError('only one redis:// address is allowed');
  for (const text of texts) if (!isRedisAddress(text)) parseAddress(text);
  const urls = texts.map((text) => (isRedisAddress(text) ? text : `redis://${text}`));
  const addresses = await Promise.all(urls.map((url) => redisAt(url, tls)));
  const [first, ...others] = addresses.map((address) => ({
    ...address,
    password: address.password ?? password,
  }));
  if (first === undefined) throw new TypeError('at least one address is required');
  return [first, ...others];
}

/**
 * Tries the addresses in their order, until a server replies.
 *
 * @param moreAdvice - Follows the advice about the port, if no server replies.
 * @throws HoldfastError `IO` or `PROTOCOL` of the first address; the code of a server error.
 */
export async function firstContact(
  addresses: Addresses,
  limits: ConnectLimits,
  moreAdvice = '',
): Promise<Contact> {
  const failures: HoldfastError[] = [];
  for (const address of addresses) {
    let connection: RedisConnection | undefined;
    try {
      connection = await RedisConnection.open(address, limits);
      return { address, connection, isHoldfast: await connection.enableForwarding() };
    } catch (error) {
      connection?.close();
      limits.signal.throwIfAborted();
      if (!(error instanceof HoldfastError) || !['IO', 'PROTOCOL'].includes(error.code)) throw error;
      failures.push(error);
    }
  }
  const { code = 'IO', message = '', cause } = failures[0] ?? {};
  throw new HoldfastError(code, `${message.trim()}. ${PORT_ADVICE}${moreAdvice}`, { cause });
}
