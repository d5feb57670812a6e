/** The time limit and the errors that all connections to Redis share. */

import { HoldfastError, withoutArguments } from '../../base/errors.ts';
import { isError, messageOf } from '../../base/kinds.ts';
import { within } from '../../base/wait.ts';
import { replyTimers } from '../../net/reply-timers.ts';
import { passwordWanted, type RedisAddress, redisLabel } from './redis-address.ts';

/** Limits for connecting and for single requests. They do not apply to pipelines. */
export interface ConnectLimits {
  readonly timeoutMs: number;
  /** A longer limit for the replies of a server that has accepted the connection. Default: `timeoutMs`. */
  readonly replyMs?: number;
  readonly signal: AbortSignal;
}

/** {@link failureOf} turns it into `IO`, with the address of the server. */
class LateReplyError extends Error {
  readonly code = 'ETIMEDOUT';
}

/** Rejects after the timeout. A stopped server still accepts connections, but never replies. */
export function inTime<T>(limits: ConnectLimits, answer: Promise<T>): Promise<T> {
  const timeoutMs = limits.replyMs ?? limits.timeoutMs;
  const onLate = (): never => {
    throw new LateReplyError(`no reply within ${timeoutMs} ms`);
  };
  return within(answer, timeoutMs, { signal: limits.signal, onLate, clock: replyTimers });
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
