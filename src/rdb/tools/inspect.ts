import { whole } from '../../base/option-checks.ts';
import { checkOptions, listenerOf } from '../options.ts';
import { openSource, pathOf, type RdbSource } from '../source.ts';
import { runWatched, type Watched } from '../watched.ts';
import { toolWork } from './tasks.ts';
import { inspectFrom } from './tools.ts';

/** Options for {@link inspectRdb}. */
export interface InspectOptions extends Watched {
  /** Number of biggest keys to return, 0 to 10,000. Default: 20. */
  biggest?: number;
  /** Count keys by hash slot. Default: false. */
  slots?: boolean;
}

/** One of the biggest keys. */
export interface BigKey {
  db: number;
  /** The key as UTF-8, or one character per byte if it is not valid UTF-8. Truncated to 256 bytes. */
  key: string;
  type: string;
  encoding: string;
  rdbType: number;
  elements: number;
  bytes: number;
}

/** A histogram of keys by remaining TTL at the time of the call. Buckets are not cumulative. */
export interface TimesToLive {
  /** Keys without an expiry. */
  none: number;
  /** Expired keys. */
  past: number;
  lessThanMinute: number;
  lessThanHour: number;
  lessThanDay: number;
  lessThanWeek: number;
  lessThan30Days: number;
  lessThanYear: number;
  more: number;
}

/** Number of keys by hash slot. */
export interface SlotCounts {
  /** Number of slots with keys. */
  used: number;
  /** 16 ranges of 1,024 slots. */
  ranges: { from: number; to: number; keys: number; bytes: number }[];
  /** The 20 slots with the most bytes, in descending order. */
  heaviest: { slot: number; keys: number; bytes: number }[];
}

/** The result of {@link inspectRdb}. Key and value sizes are as encoded in the file. */
export interface Report {
  /** Size of the file up to the end of its checksum. */
  bytes: number;
  /** Number of bytes after the checksum. */
  trailingBytes: number;
  format: 'REDIS' | 'VALKEY';
  /** RDB version. */
  version: number;
  /** `disabled`: the file contains 0; `none`: its version has no checksum. A wrong checksum is an error. */
  checksum: 'right' | 'disabled' | 'none';
  /** The first 256 metadata fields. */
  aux: [string, string][];
  /** Number of keys in all databases. */
  keys: number;
  /** Number of keys with an expiry. */
  expires: number;
  /** Number of expired keys. */
  expired: number;
  timesToLive: TimesToLive;
  /** Number of function libraries. */
  functions: number;
  /** First line and size of the first 1,000 libraries. */
  libraries: { head: string; bytes: number }[];
  /** Modules with data in the file: number of keys, and of other records. */
  modules: { name: string; versions: number[]; keys: number; aux: number }[];
  /** Number of keys with module metadata (Redis 8.6). */
  keysWithMetadata: number;
  /** Number of keys in each database. */
  databases: { db: number; keys: number }[];
  /** Statistics for each type and encoding. */
  types: { type: string; encoding: string; rdbType: number; keys: number; elements: number; bytes: number }[];
  /** The biggest keys in descending order. */
  biggest: BigKey[];
  /** Only with the `slots` option. */
  slots?: SlotCounts;
}

const BIGGEST_DEFAULT = 20;
const BIGGEST_MAX = 10_000;

/**
 * Verifies the structure and checksum of an RDB file, and returns statistics. Paths are read by a worker thread, bytes
 * and streams incrementally by the calling thread. O(bytes) with constant memory.
 *
 * @throws HoldfastError `CORRUPT` (a `CorruptRdbError` with `offset` and `reason`); `IO`. RangeError or TypeError for
 * an invalid option.
 */
export async function inspectRdb(source: RdbSource, options: InspectOptions = {}): Promise<Report> {
  checkOptions(options, ['biggest', 'slots', 'onProgress', 'signal']);
  const { biggest = BIGGEST_DEFAULT, slots = false, signal } = options;
  whole(biggest, 'biggest', 0, BIGGEST_MAX);
  const path = pathOf(source);
  const toolOptions = { biggest, slots };
  if (path !== undefined) return runWatched(toolWork({ tool: 'inspect', path, toolOptions }), options);
  signal?.throwIfAborted();
  return inspectFrom(await openSource(source, signal), toolOptions, listenerOf(options));
}
