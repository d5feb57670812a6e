/** The names of discovered processes that lack the option `name`. */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';

/** The longest part of a host name in a made-up name, which appears in tables and in events. */
const HOST_LENGTH_MAX = 40;

/** Returns a name such as `orders-7d9f-x2k4-3fa9c1d2`. Its random part tells apart the processes of one host. */
export function makeUpName(): string {
  const host = /^[\w-]+/.exec(hostname())?.[0].slice(0, HOST_LENGTH_MAX) ?? 'peer';
  return `${host}-${randomBytes(4).toString('hex')}`;
}
