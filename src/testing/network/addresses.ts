/** The addresses that a test store takes over, and the one that it has for itself. */

import { isMisuse, messageOf } from '../../base/kinds.ts';
import { whole } from '../../base/option-checks.ts';
import { testGlobal } from '../../base/test-global.ts';
import { type Address, isAnyAddress, isLoopback, parseAddress } from '../../net/address.ts';
import { isRedisAddress, parseRedisAddress } from '../../resp/client/redis-address.ts';

/** A port, `host:port`, or a URL such as `redis://cache.internal:6380`. */
export type TestAddress = number | string;

/** The addresses with this port: on one host, or without `host` on the hosts of {@link isUsualHost}. */
export interface AddressPattern {
  readonly host?: string;
  readonly port: number;
}

/**
 * The port in the `url` of each store. It differs from that of Redis. A client that receives only the port then fails,
 * instead of silently using the store of the test file.
 */
export const OWN_PORT = 16_379;
/** Own addresses are on loopback, so that a connection from a child process cannot reach another machine. */
const OWN_NETWORK = '127.77.';

/** Returns the IP address of the store with this number. The numbers repeat after 65,536 stores. */
export const ownHostOf = (count: number): string => `${OWN_NETWORK}${(count >> 8) & 255}.${count & 255}`;

/** Whether the host belongs to a store, which may be closed by now. */
export const isOwnHost = (host: string): boolean => host.startsWith(OWN_NETWORK);

/** Whether the host is one of the many names of this machine. */
export const isLocal = (host: string): boolean =>
  !isOwnHost(host) && (isLoopback(host) || isAnyAddress(host));

/** Parses an address. Throws a `TypeError` or `RangeError` that starts with `name`, and contains no password. */
export function patternOf(address: TestAddress, name: string): AddressPattern {
  if (typeof address === 'number') return { port: whole(address, name, 1, 65_535) };
  // A port often comes from an environment variable.
  if (/^\d+$/.test(address)) return patternOf(Number(address), name);
  try {
    // Clients accept options after the database, which do not affect the address.
    const { host, port } = isRedisAddress(address)
      ? parseRedisAddress(address.replace(/\?[^@]*$/, ''))
      : parseAddress(address);
    return { host: host.toLowerCase(), port };
  } catch (error) {
    if (!isMisuse(error)) throw error;
    throw new TypeError(`${name} must be a port, host:port or a redis:// URL: ${messageOf(error)}`);
  }
}

/** Like {@link patternOf}, but returns an empty list for an invalid address, which a test may set on purpose. */
export function patternsInVariable(address: TestAddress): AddressPattern[] {
  try {
    return [patternOf(address, 'the address')];
  } catch (error) {
    if (!isMisuse(error)) throw error;
    return [];
  }
}

/** The names that a Redis server commonly has in Docker Compose and in the service containers of CI. */
const USUAL_NAMES = ['redis', 'valkey', 'cache', 'host.docker.internal'];

/** Whether `host` is this machine, has one of the usual names, or is the host in `REDIS_URL` or `REDIS_HOST`. */
function isUsualHost(host: string): boolean {
  if (isLocal(host) || USUAL_NAMES.includes(host)) return true;
  const { REDIS_URL = '', REDIS_HOST } = testGlobal().process.env;
  return host === REDIS_HOST?.toLowerCase() || host === patternsInVariable(REDIS_URL)[0]?.host;
}

/** Whether a client that dials `address` means `pattern`. */
export function matches(pattern: AddressPattern, address: Address): boolean {
  return covers(pattern, address) && (pattern.host !== undefined || isUsualHost(address.host));
}

/**
 * Whether `pattern` keeps `address` from the network. A port does so on all hosts, because an unusual host is either wrong
 * on purpose or a real server, and the connection has to fail in both cases.
 */
export function covers({ host, port }: AddressPattern, address: Address): boolean {
  if (port !== address.port) return false;
  return host === undefined || host === address.host || (isLocal(host) && isLocal(address.host));
}
