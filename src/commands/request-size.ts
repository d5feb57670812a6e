import type { Argument } from '../native/addon.ts';
import { errorOfLine } from '../resp/codec/reply.ts';
import type { Request } from './executor.ts';
import { runsScript } from './script-caller.ts';

/** Maximum total size of a request's arguments. Redis applies this limit per argument (`proto-max-bulk-len`). */
const ARGUMENTS_BYTES_MAX = 512 * 1024 * 1024;
/** Strings shorter than this are far below the limit even as UTF-8, so their exact byte length is not computed. */
const ALWAYS_SHORT_LENGTH = ARGUMENTS_BYTES_MAX / 3 / 1024;

/** Maximum size of a script or a library, and of all libraries together, as in `native/src/script/`. */
const SOURCE_BYTES_MAX = 4 << 20;
const LIBRARIES_BYTES_MAX = 32 << 20;
/** The payload of `FUNCTION RESTORE` adds a few bytes to each library, which has many more than that. */
const PAYLOAD_BYTES_MAX = LIBRARIES_BYTES_MAX * 1.125;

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

/** Throws `SCRIPT_LIMIT` for Lua code that every peer would refuse, but only after it has stored and buffered all of it. */
export function checkCodeBytes(request: Request): void {
  const { argv, command } = request;
  if (command.name === 'script' || command.name === 'function') {
    const subcommand = String(argv[1]).toLowerCase();
    if (subcommand === 'load') checkSource(argv.at(-1));
    if (subcommand === 'restore' && exceeds(argv[2], PAYLOAD_BYTES_MAX))
      throw errorOfLine(`SCRIPT_LIMIT all libraries together would exceed ${LIBRARIES_BYTES_MAX} bytes`);
  } else if (typeof command.keys === 'object' && 'counted' in command.keys && runsScript(request)) {
    // The source, digest or name of a script precedes the number of its keys.
    checkSource(argv[command.keys.counted - 1]);
  }
}

function checkSource(source: Argument | undefined): void {
  if (!exceeds(source, SOURCE_BYTES_MAX)) return;
  throw errorOfLine(`SCRIPT_LIMIT the code is longer than ${SOURCE_BYTES_MAX} bytes; pass data as arguments`);
}

const exceeds = (argument: Argument | undefined, bytes: number): boolean =>
  argument !== undefined && argumentBytes([argument]) > bytes;
