import { BlockList, isIP, isIPv6 } from 'node:net';
import { withoutCredentials } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';
import { isSocketPath } from '../platform/local-sockets.ts';

/** The address on which a peer listens. */
export interface Address {
  /** A host name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
}

const PORT_MAX = 65_535;
const hostName = /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?)*\.?$/i;
const allNumbers = /^[0-9.]+$/;

/**
 * Parses `name:port`, `192.0.2.1:port` or `[2001:db8::1]:port`. Port 0 selects any free port, and is only
 * valid for listening.
 *
 * @throws TypeError if `text` is not an address. The message contains the reason.
 */
export function parseAddress(text: string): Address {
  const bad = (reason: string): TypeError =>
    new TypeError(`address ${withoutCredentials(String(JSON.stringify(text)))}: ${reason}`);
  if (typeof text !== 'string') throw bad('not a string');
  if (text.includes('://')) throw bad('expected host:port, not a URL');
  const bracketed = /^\[([^\]]*)\]:(.*)$/.exec(text);
  const colon = text.lastIndexOf(':');
  if (/^\d{1,5}$/.test(text)) throw bad(`the host is missing; write host:port, such as 127.0.0.1:${text}`);
  if (bracketed === null && colon < 0) throw bad('the port is missing, expected host:port');
  const host = bracketed?.[1] ?? text.slice(0, colon);
  const port = bracketed?.[2] ?? text.slice(colon + 1);
  if (bracketed !== null ? !isIPv6(host) : host.includes('['))
    throw bad('the brackets contain no IPv6 address');
  if (bracketed === null && host.includes(':')) throw bad('an IPv6 address is written [address]:port');
  if (host === '') throw bad('the host is missing, expected host:port');
  if (isIP(host) === 0 && (allNumbers.test(host) || !hostName.test(host)))
    throw bad('the host is not a name or an IP address');
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) > PORT_MAX)
    throw bad(`the port is not between 0 and ${PORT_MAX}`);
  return { host, port: Number(port) };
}

/** Whether a text from another peer is `host:port`, or empty. */
export function isAddress(address: string): boolean {
  try {
    if (address !== '') parseAddress(address);
    return true;
  } catch {
    // Catch-all: only the parser runs here, and it refuses an address with a `TypeError`.
    return false;
  }
}

/** Like {@link parseAddress}, but also accepts the path of a Unix domain socket, which becomes the host. */
export function parseAddressOrPath(text: string): Address {
  return isSocketPath(text) ? { host: text, port: 0 } : parseAddress(text);
}

/** Formats an address for {@link parseAddress}. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Formats an address for `MOVED` and `CLUSTER NODES`. Redis Cluster writes IPv6 addresses without brackets there, and
 * its clients would take brackets for a part of the host.
 */
export function formatNodeAddress({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Splits the result of {@link formatAddress} or {@link formatNodeAddress}. Unlike {@link parseAddress}, it checks nothing. */
export function splitAddress(text: string): Address {
  const colon = text.lastIndexOf(':');
  return { host: text.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(text.slice(colon + 1)) };
}

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8);
LOOPBACK.addAddress('::1', 'ipv6');

/** Whether only this machine can reach the host. Returns false for names other than `localhost`. */
export function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || LOOPBACK.check(host, host.includes(':') ? 'ipv6' : 'ipv4');
}

/** Whether the host is `0.0.0.0` or `::`, which stand for all addresses of a machine. */
export function isAnyAddress(host: string): boolean {
  return /^[0.:]+$/.test(host);
}

/** Whether a process can connect to the address. Port 0 and `0.0.0.0` are only valid for listening. */
export function isDialable({ host, port }: Address): boolean {
  return port !== 0 && !isAnyAddress(host);
}

/** Returns a text for the user if each of `addresses` has refused the connection. `errors` has the error of each attempt. */
export function noListenerText(addresses: readonly string[], errors: readonly unknown[]): string | undefined {
  const areRefused = errors.every((error) => messageOf(error).includes('ECONNREFUSED'));
  return areRefused ? `no process listens at ${addresses.join(', ')}` : undefined;
}

/** Formats one end of a TCP connection, so that both ends get the same string. Returns undefined for a closed socket or a pipe. */
export function formatEndpoint(ip: string | undefined, port: number | undefined): string | undefined {
  if (ip === undefined || port === undefined) return undefined;
  // A socket on `::` reports IPv4 addresses with a prefix, and the zone of a link-local address differs between hosts.
  return formatAddress({ host: ip.replace(/^::ffff:(?=.*\.)|%.*$/g, ''), port });
}
