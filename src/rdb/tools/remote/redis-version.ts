/** Finds the RDB version that a server can read. */
import { HoldfastError } from '../../../base/errors.ts';

/** The first Redis version that reads each RDB version, the newest first. */
const READERS: readonly (readonly [server: number, format: number])[] = [
  [8.8, 14],
  [8.6, 13],
  [7.4, 12],
  [7.2, 11],
  [7, 10],
  [5, 9],
];
/** The RDB version of Valkey 9, which Redis cannot read. */
const VALKEY_9 = 80;

/**
 * Returns the newest RDB version that a server can read. `info` is its reply to `INFO server`.
 *
 * @throws HoldfastError `NOT_SUPPORTED` for a server before Redis 5, which has no `RESTORE ... ABSTTL`.
 */
export function formatOf(info: string): number {
  const valkey = /^valkey_version:(\d+)\./m.exec(info)?.[1];
  if (valkey !== undefined) return Number(valkey) >= 9 ? VALKEY_9 : 11;
  const [, major = '0', minor = '0'] = /^redis_version:(\d+)\.(\d+)/m.exec(info) ?? [];
  const server = Number(major) + Number(minor) / 10;
  const found = READERS.find(([oldest]) => server >= oldest);
  if (found !== undefined) return found[1];
  const text = `Redis ${major}.${minor} is too old: a restore needs Redis 5.0 or later`;
  throw new HoldfastError('NOT_SUPPORTED', text);
}

/**
 * Returns the newest version that both servers can read. Valkey 9 reads its own version and those up to 11.
 */
export function commonFormat(one: number, other: number): number {
  const known = [one, other].map((format) => (format === VALKEY_9 && one !== other ? 11 : format));
  return Math.min(...known);
}
