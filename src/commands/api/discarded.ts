/**
 * Finds out why a transaction was discarded before its first command. Native code returns only the error of
 * `EXEC`, which does not name the command that caused it.
 */

import { HoldfastError } from '../../base/errors.ts';
import { native } from '../../native/addon.ts';
import { failureOf, subjectOf } from '../call-error.ts';
import type { Request } from '../executor.ts';
import { subcommandOf } from '../facts.ts';

/** Returns the rejection handler of a transaction. If a command was refused, its error names the first such command. */
export function failureOfAll(requests: readonly Request[]): (error: unknown) => never {
  return (error) => {
    if (error instanceof HoldfastError && error.code === 'EXECABORT') throwCause(error, requests);
    return failureOf(requests)(error);
  };
}

function throwCause(error: HoldfastError, requests: readonly Request[]): void {
  const [, shortage] = error.message.split(' because of: ');
  const refusalOf = shortage === undefined ? malformed : outOf(shortage);
  for (const [i, request] of requests.entries()) {
    const cause = refusalOf(request);
    if (cause === undefined) continue;
    const place = `command ${i + 1} of ${requests.length} in the transaction`;
    throw new HoldfastError(cause.code, `${place} was refused, and none was run: ${cause.message}`, {
      cause,
      ...subjectOf(request),
    });
  }
}

/** The error for an invalid request. It does not depend on the content of the keyspace. */
function malformed({ argv }: Request): HoldfastError | undefined {
  try {
    native.keysOf(argv);
    return undefined;
  } catch (error) {
    if (error instanceof HoldfastError) return error;
    throw error;
  }
}

/** Returns a function that returns the `OOM` error for a request that may need memory. */
function outOf(shortage: string): (request: Request) => HoldfastError | undefined {
  return ({ argv, command }) => {
    // Of the subcommands of `XGROUP`, only `CREATE` and `CREATECONSUMER` need memory. Libraries of `FUNCTION` are no keys.
    const { grows, keys } = subcommandOf(command, argv[1]) ?? command;
    return grows && keys !== 'none' ? new HoldfastError('OOM', shortage) : undefined;
  };
}
