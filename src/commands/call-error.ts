/** Relates the error of an executor to the call that has failed. */

import { isBug } from '../base/bugs.ts';
import { copyError, HoldfastError, internalError } from '../base/errors.ts';
import { native } from '../native/addon.ts';
import type { Request } from './executor.ts';
import { isOversized } from './request-size.ts';

/** Longer keys are cut off in errors. */
const KEY_BYTES_MAX = 200;

/** The command and the first key of a call. */
export interface CallSubject {
  readonly command: string;
  readonly key: string | undefined;
}

/** Returns the name and the first key of a request. A transaction has the name `exec`. */
export function subjectOf(call: Request | readonly Request[]): CallSubject {
  if ('argv' in call) return { command: call.command.name, key: firstKey(call) };
  return { command: 'exec', key: call.map(firstKey).find((key) => key !== undefined) };
}

function firstKey({ argv }: Request): string | undefined {
  try {
    return native.keysOf(argv)?.[0]?.toString('utf8', 0, KEY_BYTES_MAX);
  } catch {
    // Catch-all: the addon refuses a malformed or oversized request, whose own error describes the problem.
    return undefined;
  }
}

/**
 * Returns a rejection handler that throws a copy of the error, with the command and the key. V8 adds the awaiting
 * functions to the stack of an error from such a handler. So calls that succeed capture no stack.
 *
 * A bug becomes `INTERNAL`. The reason of `signal` passes unchanged, because the application can choose any value.
 */
export function failureOf(
  call: Request | readonly Request[],
  signal?: AbortSignal,
): (thrown: unknown) => never {
  return (thrown) => {
    const requests = [call].flat();
    const isAbort = signal?.aborted === true && thrown === signal.reason;
    // Without a log, only the addon refuses an oversized request, with a `RangeError`.
    const hasHitBug = isBug(thrown) && !isAbort && !isOversized(requests.flatMap(({ argv }) => argv));
    const error = hasHitBug ? internalError(thrown) : thrown;
    if (!(error instanceof HoldfastError)) throw error;
    const { code, message, cause } = error;
    const mayTakeEffect = error.mayTakeEffect || (hasHitBug && requests.some(({ command }) => command.write));
    const { command, key } = subjectOf(call);
    const place = key === undefined ? command : `${command} ${JSON.stringify(key)}`;
    // Programs compare the texts of Redis and of their scripts, so these stay unchanged.
    const text = message.includes(code) ? message : `${message} (${place})`;
    throw new HoldfastError(code, text, { cause, mayTakeEffect, command, key });
  };
}

/**
 * Like {@link failureOf}, for calls that are not commands. An error from a timer or another thread has no application code
 * in its stack. Subclasses pass unchanged, because a copy would lose their fields. So does the reason of `signal`, because
 * callers recognize their own abort by comparing the error with it.
 */
export function throwWithCaller(error: unknown, signal?: AbortSignal): never {
  if (error === signal?.reason) throw error;
  throw error instanceof HoldfastError && error.constructor === HoldfastError ? copyError(error) : error;
}
