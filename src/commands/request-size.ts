import type { Argument } from '../native/addon.ts';
import { errorOfLine } from '../resp/codec/reply.ts';

/** Maximum total size of a request's arguments. Redis applies this limit per argument (`proto-max-bulk-len`). */
const ARGUMENTS_BYTES_MAX = 512 * 1024 * 1024;
/** Strings shorter than this are far below the limit even as UTF-8, so their exact byte length is not computed. */
const ALWAYS_SHORT_LENGTH = ARGUMENTS_BYTES_MAX / 3 / 1024;

/** Returns the approximate size of arguments. */
export function argumentBytes(argv: readonly Argument[]): number {
  let bytes = 0;
  for (const argument of argv) {
    if (typeof argument === 'object') bytes += argument.byteLength;
    else if (typeof argument === 'string')
      bytes += argument.length < ALWAYS_SHORT_LENGTH ? argument.length : Buffer.byteLength(argument);
  }
  return bytes;
}

/** Whether the arguments of a request or a transaction exceed the limit. */
export const isOversized = (argv: readonly Argument[]): boolean => argumentBytes(argv) > ARGUMENTS_BYTES_MAX;

/** Throws if the arguments of a request or a transaction are too large. */
export function checkArgumentBytes(argv: readonly Argument[]): void {
  if (!isOversized(argv)) return;
  throw errorOfLine('ERR string exceeds maximum allowed size (proto-max-bulk-len)');
}
