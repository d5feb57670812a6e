/** Checks the options of a light client, and of a store on Redis. */

import { checkSignal } from '../commands/options.js';
import type { Logger } from '../events.js';
import { parseAddress } from '../net/address.js';
import type { TlsSource } from '../net/tls-files.js';
import { socketPath, text, whole } from '../option-checks.js';
import { checkListeners, checkLogger, type OpenOptions, type StoreListeners } from '../options/open.js';
import { checkClientTls } from '../options/tls.js';
import { isSocketPath } from './connection.js';

/** Options of a light client with all defaults. */
export interface ConnectOptions {
  readonly name: string;
  /** At least one. */
  readonly addresses: readonly string[];
  /** `AUTH`, the user and the password. Empty without a password. */
  readonly auth: readonly string[];
  readonly timeoutMs: number;
  readonly openTimeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly on: StoreListeners;
  readonly logger: Logger | undefined;
  readonly tls: TlsSource | undefined;
}

const NAMES: readonly string[] = [
  'name',
  'username',
  'password',
  'timeoutMs',
  'openTimeoutMs',
  'signal',
  'on',
  'logger',
  'tls',
] satisfies readonly (keyof OpenOptions)[];

/** Checks the options and adds the defaults. Throws a `TypeError` or `RangeError` with the name of the option. */
export function checkConnectOptions(options: OpenOptions): ConnectOptions {
  const kind = options.redis === undefined ? 'connect' : 'redis';
  const others = Object.entries(options).filter(
    ([name, value]) => value !== undefined && name !== kind && !NAMES.includes(name),
  );
  if (others.length > 0) {
    const names = others.map(([name]) => name).join(', ');
    throw new TypeError(`with ${kind}, this process is no peer and has no option ${names}`);
  }
  const name = text(options.name ?? 'client', 'name');
  if (!/^[\w.:-]+$/.test(name)) {
    throw new TypeError(
      `with ${kind}, name must consist of letters, digits and ._:- , not ${JSON.stringify(name)}`,
    );
  }
  const addresses: readonly unknown[] = [options[kind]].flat();
  if (addresses.length === 0) throw new TypeError(`${kind} must not be empty`);
  return {
    name,
    addresses: addresses.map((address) => (kind === 'redis' ? text(address, kind) : addressOf(address))),
    auth: authOf(options),
    timeoutMs: whole(options.timeoutMs ?? 10_000, 'timeoutMs', 1, 2 ** 31 - 1),
    openTimeoutMs: whole(options.openTimeoutMs ?? 60_000, 'openTimeoutMs', 1, 2 ** 31 - 1),
    signal: checkSignal(options.signal),
    on: checkListeners(options.on ?? {}),
    logger: checkLogger(options.logger),
    tls: checkClientTls(options.tls),
  };
}

function authOf({ username, password, redis }: OpenOptions): string[] {
  if (username === undefined && password === undefined) return [];
  if (redis !== undefined) throw new TypeError('with redis, the address contains the user and the password');
  return ['AUTH', text(username ?? 'default', 'username'), text(password, 'password')];
}

function addressOf(value: unknown): string {
  const address = text(value, 'connect');
  // Errors and events contain the address.
  if (/:\/\/|:.*@/.test(address))
    throw new TypeError('connect must be host:port or a path; for credentials, set username and password');
  if (isSocketPath(address)) return socketPath(address, 'connect');
  const { port } = parseAddress(address);
  if (port === 0) throw new TypeError(`connect: port 0 is no address of a peer: ${address}`);
  return address;
}
