/** The addresses that a test store takes over, and the one that it has for itself. */
import { messageOf } from '../../kinds.js';
import { type Address, isAnyAddress, isLoopback, parseAddress } from '../../net/address.js';
import { whole } from '../../option-checks.js';
import { isRedisAddress, parseRedisAddress } from '../../redis-client/redis-address.js';

/** A port on any host, `host:port`, or a URL such as `redis://cache.internal:6380`. */
export type TestAddress = number | string;

/** The addresses with this port: on one host, or without `host` on all of them. */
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
    throw new TypeError(`${name} must be a port, host:port or a redis:// URL: ${messageOf(error)}`);
  }
}

/** Whether a client that dials `address` means `pattern`. */
export function matches({ host, port }: AddressPattern, address: Address): boolean {
  if (port !== address.port) return false;
  return host === undefined || host === address.host || (isLocal(host) && isLocal(address.host));
}
