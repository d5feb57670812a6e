/** Types and helpers of `SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`. */
import type { Argument, Bytes } from '../../native/addon.ts';
import { bytes, integer } from '../arguments.ts';
import type { Definition } from '../definition.ts';
import { copyArgv } from '../executor.ts';
import { bytesOption, countOption, optionsOf } from '../options.ts';

/** The cursor of a scan: 0 for the first call, then the cursor returned by the previous call. */
export type Cursor = string | number | bigint;

/** The cursor of the first call. When a call returns it, the scan is complete. */
export const FIRST_PAGE = '0';

/** Options for the scan commands. */
export interface ScanOptions {
  /** Return only elements that match this glob pattern: `*`, `?`, `[a-z]`, and `\` to escape a character. */
  match?: Bytes | undefined;
  /** Approximate number of elements to examine in a call. Default: 10. */
  count?: number | undefined;
}

/**
 * Returns a definition with the cursor as its only argument, for iterators. The other arguments are checked
 * and copied at once.
 */
export function scanFrom<A extends readonly unknown[], R>(
  definition: Definition<A, R>,
  ...args: A
): Definition<[cursor: string], R> {
  const argv = copyArgv(definition.encode(...args));
  // `SCAN` has no key before the cursor.
  const at = argv[0] === 'SCAN' ? 1 : 2;
  return {
    encode: (cursor) => argv.with(at, cursor),
    shape: (reply, _, bytes) => definition.shape(reply, args, bytes),
  };
}

/** Checks a cursor. */
export function cursorArgument(cursor: Cursor): Argument {
  return typeof cursor === 'string' ? bytes(cursor, 'cursor') : integer(cursor, 'cursor');
}

/** The encoders of the options that all scans of collections have. */
export const SCAN_OPTIONS = { match: bytesOption, count: countOption };

/** Appends the options of `sscan` and `zscan`. */
export const pushScanOptions = optionsOf<ScanOptions>('scan', SCAN_OPTIONS);
