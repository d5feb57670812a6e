/** Finds the server that a restore or a save talks to, and whether it is a holdfast peer. */
import { backoffMs, type PauseRange } from '../../../base/backoff.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { performance, sleep } from '../../../base/timers.ts';
import { noListenerText, parseAddress } from '../../../net/address.ts';
import {
  isRedisAddress,
  type RedisAddress,
  redisAt,
  redisLabel,
} from '../../../resp/client/redis-address.ts';
import { type ConnectLimits, codeOf } from '../../../resp/client/redis-client.ts';
import { RedisConnection } from '../../../resp/client/redis-connection.ts';
import { patiently } from '../../../resp/client/replica.ts';
import { isTemporaryForReplica } from '../../../resp/client/temporary-errors.ts';
import type { RemoteOptions } from './index.ts';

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
 * How long a restore tries addresses at which no server replies. A script may have started the server a moment ago. But the
 * usual reason is a wrong port, and its error must not take the whole `retryMs`.
 */
const SERVER_START_MS = 5_000;
const RETRY_PAUSES: PauseRange = { minMs: 50, maxMs: 500 };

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
 * Tries the addresses in their order, until a server replies that is ready.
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
      if (!(error instanceof HoldfastError)) throw error;
      if (!['IO', 'PROTOCOL'].includes(error.code) && !isTemporaryForReplica(error.code)) throw error;
      failures.push(error);
    }
  }
  const notReady = failures.find(({ code }) => isTemporaryForReplica(code));
  if (notReady !== undefined) throw notReady;
  const { code = 'IO', message = '', cause } = failures[0] ?? {};
  const reason = noListenerText(addresses.map(redisLabel), failures) ?? message.trim();
  throw new HoldfastError(code, `${reason}. ${PORT_ADVICE}${moreAdvice}`, { cause });
}

/** Like {@link firstContact}, but waits for a server that is about to start, and for `retryMs` while it loads its data. */
export async function awaitContact(
  addresses: Addresses,
  limits: ConnectLimits,
  retryMs: number,
): Promise<Contact> {
  const { signal } = limits;
  const deadlineMs = performance.now() + Math.min(retryMs, SERVER_START_MS);
  for (let pauses = 0; ; pauses++) {
    try {
      return await patiently({ retryMs, signal }, () => firstContact(addresses, limits));
    } catch (error) {
      if (codeOf(error) !== 'IO' || performance.now() >= deadlineMs) throw error;
    }
    await sleep(backoffMs(pauses, RETRY_PAUSES), { signal });
  }
}
