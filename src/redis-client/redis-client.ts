/**
 * The time limit and the errors of a connection to Redis, and the connection of a store with the option `redis`. Only
 * that store needs the package `ioredis`, which is loaded on demand.
 */

import type { Redis, RedisOptions } from 'ioredis';
import { isError, messageOf } from '../base/kinds.js';
import { within } from '../base/wait.js';
import { HoldfastError, withoutArguments } from '../errors.js';
import { serverNameOf } from '../net/tls.js';
import { passwordWanted, type RedisAddress, redisLabel } from './redis-address.js';

/** Limits for connecting and for single requests. They do not apply to pipelines. */
export interface ConnectLimits {
  readonly timeoutMs: number;
  /** A longer limit for the replies of a server that has accepted the connection. Default: `timeoutMs`. */
  readonly replyMs?: number;
  readonly signal: AbortSignal;
}

/**
 * Connects, authenticates and selects the database.
 *
 * @throws HoldfastError `NEEDS_PACKAGE` with the command that installs it; `IO`; the code of a server error.
 */
export async function openRedis(
  address: RedisAddress,
  limits: ConnectLimits,
  options: Pick<RedisOptions, 'protocol' | 'stringNumbers' | 'keepAlive'> = {},
): Promise<Redis> {
  const Redis = await loadClient();
  const { host, port, user, password, db = 0, tls } = address;
  let trouble: Error | undefined;
  const redis = new Redis({
    ...options,
    host,
    port,
    lazyConnect: true,
    connectTimeout: limits.timeoutMs,
    enableReadyCheck: false,
    ...(user !== undefined && { username: user }),
    ...(password !== undefined && { password }),
    ...(tls && { tls: { ...serverNameOf(host), ...tls } }),
    // The caller decides whether to repeat a request, because it may have taken effect.
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    enableOfflineQueue: false,
    retryStrategy: () => null,
    // A stopped server never closes its side of the connection.
    disconnectTimeout: 0,
  });
  redis.on('error', (error: Error) => {
    trouble ??= error;
  });
  try {
    await inTime(limits, greet(redis, db));
  } catch (error) {
    redis.disconnect();
    throw failureOf(trouble ?? error, address);
  }
  return redis;
}

/** `ioredis` is an optional package. */
async function loadClient(): Promise<typeof Redis> {
  const { Redis } = await import('ioredis').catch((cause: unknown) => {
    const isMissing = isError(cause) && 'code' in cause && cause.code === 'ERR_MODULE_NOT_FOUND';
    const reason = isMissing ? 'is not installed' : `cannot be loaded (${messageOf(cause)})`;
    const text = `connecting to Redis needs the package ioredis, which ${reason}: npm install ioredis`;
    throw new HoldfastError('NEEDS_PACKAGE', text, { cause });
  });
  return Redis;
}

async function greet(redis: Redis, db: number): Promise<void> {
  await redis.connect();
  // ioredis reports a failed `AUTH` only as an event. `PING` fails if authentication is required.
  await redis.ping();
  // Not with the option `db`: ioredis would continue with database 0 if the server has no such database.
  if (db !== 0) await redis.select(db);
}

/** Rejects after the timeout. A stopped server still accepts connections, but never replies. */
export function inTime<T>(limits: ConnectLimits, answer: Promise<T>): Promise<T> {
  const timeoutMs = limits.replyMs ?? limits.timeoutMs;
  const onLate = (): never => {
    throw new Error(`no reply within ${timeoutMs} ms`);
  };
  return within(answer, timeoutMs, { signal: limits.signal, onLate });
}

/** Returns the first word of a server error, or `undefined` for an error of the connection. */
export function codeOf(error: unknown): string | undefined {
  if (error instanceof HoldfastError) return error.code;
  return isError(error) ? /^([A-Z][A-Z0-9]+)(?: |$)/.exec(error.message)?.[1] : undefined;
}

/** Returns an error with the address of the server. */
export function failureOf(error: unknown, address: RedisAddress): HoldfastError {
  if (codeOf(error) === 'NOAUTH') return passwordWanted(redisLabel(address));
  const message = withoutArguments(messageOf(error).trim());
  // ioredis adds the failed request to its error, even `AUTH`.
  const cause = isError(error) && 'command' in error ? undefined : error;
  return new HoldfastError(codeOf(error) ?? 'IO', `${redisLabel(address)}: ${message}`, { cause });
}
