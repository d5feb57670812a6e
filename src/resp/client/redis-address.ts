/** Parses `redis://` and `rediss://` addresses. */
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { HoldfastError } from '../../base/errors.ts';
import { formatAddress, splitAddress } from '../../net/address.ts';
import { type ClientTlsOptions, checkClientTls } from '../../options/tls.ts';

/** Address and credentials of a Redis server. */
export interface RedisAddress {
  readonly host: string;
  readonly port: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** The database in the address. */
  readonly db: number | undefined;
  /** Set for `rediss://`. */
  readonly tls: ConnectionOptions | undefined;
  /** Connects to a store in this process. `host` and `port` then only name it in errors. */
  readonly dial?: () => Promise<Duplex>;
}

/** The port of a Redis server if its address has none. */
export const REDIS_PORT = 6379;
const DB_MAX = 2 ** 31 - 1;

/** Whether the text starts with `redis:` or `rediss:`, and is not a host of that name with its port. */
export function isRedisAddress(text: string): boolean {
  return /^rediss?:(?!\d+$)/i.test(text);
}

/**
 * Parses `redis[s]://[[user:]password@]host[:port][/database]`. A single name before `@` is the user.
 *
 * @throws TypeError with the reason. The message never contains the address, which can include a password.
 */
export function parseRedisAddress(text: string, tls?: ConnectionOptions): RedisAddress {
  const url = URL.parse(text);
  if (url === null || !isRedisAddress(text))
    throw new TypeError('the address is not redis://[user:password@]host[:port][/database]');
  const host = url.hostname.replace(/^\[|\]$/g, '');
  if (host === '') throw new TypeError('the address has no host');
  const name = url.pathname.slice(1);
  if (url.search !== '' || url.hash !== '' || !/^\d{0,10}$/.test(name) || Number(name) > DB_MAX)
    throw new TypeError('only a database number may follow the host of a redis:// address');
  const isSecure = url.protocol === 'rediss:';
  if (tls !== undefined && !isSecure) throw new TypeError('TLS options need a rediss:// address');
  return {
    host,
    port: url.port === '' ? REDIS_PORT : Number(url.port),
    user: decoded(url.username),
    password: decoded(url.password),
    db: name === '' ? undefined : Number(name),
    // The environment variable NODE_TLS_REJECT_UNAUTHORIZED of the application must not apply.
    tls: isSecure ? (tls ?? { rejectUnauthorized: true }) : undefined,
  };
}

/** Like {@link parseRedisAddress}, and reads the files of `tls`. Rejects with `TLS` if they cannot be used. */
export async function redisAt(text: string, tls: ClientTlsOptions | undefined): Promise<RedisAddress> {
  const source = checkClientTls(tls);
  await source?.load();
  return parseRedisAddress(text, source?.connectionOptions);
}

/** Returns `host:port`, without credentials. */
export const redisLabel = formatAddress;

/** Returns the address of another server of the same cluster, with the same credentials. */
export function serverAt(seed: RedisAddress, server: string): RedisAddress {
  return { ...seed, ...splitAddress(server) };
}

/** The error for a server that requires a password. */
export function passwordWanted(label: string): HoldfastError {
  const text = `${label}: the server requires a password, as in redis://:PASSWORD@host`;
  return new HoldfastError('NOAUTH', text);
}

function decoded(part: string): string | undefined {
  if (part === '') return undefined;
  try {
    return decodeURIComponent(part);
  } catch {
    // Catch-all: only the decoder runs here.
    throw new TypeError(
      'the name or the password in the address has a % that is not followed by two hex digits',
    );
  }
}
