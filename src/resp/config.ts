/** The settings that `CONFIG GET` returns for a store, under the names of Redis. `CONFIG SET` is not supported. */

import { limits } from '../limits.js';
import type { NativeMemoryLimit } from '../native/addon.js';
import type { CollectionLimits } from '../native/collection-limits.js';
import { redisNameOf } from '../native/collection-limits.js';

/** Values by name. */
export type Settings = ReadonlyMap<string, string>;

/** The checked options of a store that Redis has a setting for. */
export interface StoreConfig {
  readonly limits: CollectionLimits;
  readonly memoryLimit: NativeMemoryLimit | undefined;
  readonly dir: string | undefined;
  readonly fsync: 'always' | 'everysec';
}

/** Older names of the listpack limits. Redis still supports them. */
const OLD_NAMES: readonly (readonly [string, string])[] = [
  ['hash-max-ziplist-entries', 'hash-max-listpack-entries'],
  ['hash-max-ziplist-value', 'hash-max-listpack-value'],
  ['zset-max-ziplist-entries', 'zset-max-listpack-entries'],
  ['zset-max-ziplist-value', 'zset-max-listpack-value'],
  ['list-max-ziplist-size', 'list-max-listpack-size'],
];
const SAMPLES_DEFAULT = 5;
/** Longer patterns match nothing: no name is half as long. */
const PATTERN_CHARACTERS_MAX = 128;

/** Returns the settings of a store. Settings without a counterpart are missing, like unknown names in Redis. */
export function settingsOf({ limits: sizes, memoryLimit, dir, fsync }: StoreConfig): Settings {
  const settings = new Map<string, string>([
    ['maxmemory', String(memoryLimit?.bytes ?? 0)],
    ['maxmemory-policy', memoryLimit?.policy ?? 'noeviction'],
    ['maxmemory-samples', String(memoryLimit?.samples ?? SAMPLES_DEFAULT)],
    // Snapshots depend on the size of the log, not on time.
    ['save', ''],
    ['appendonly', dir === undefined ? 'no' : 'yes'],
    ['appendfsync', dir === undefined ? 'no' : fsync],
    ['dir', dir ?? ''],
    ['databases', String(limits.databases)],
    ['maxclients', String(limits.respConnectionsMax)],
    ['proto-max-bulk-len', String(limits.respBulkBytesMax)],
    ['timeout', '0'],
    ['requirepass', ''],
    ['cluster-enabled', 'no'],
    ['notify-keyspace-events', ''],
  ]);
  for (const [name, value] of Object.entries(sizes)) settings.set(redisNameOf(name), String(value));
  for (const [old, name] of OLD_NAMES) settings.set(old, settings.get(name) ?? '');
  return settings;
}

/** Returns the settings with names that match at least one of the patterns. */
export function settingsLike(settings: Settings, patterns: readonly string[]): [string, string][] {
  const wanted = patterns
    .filter(({ length }) => length <= PATTERN_CHARACTERS_MAX)
    .map((pattern) => pattern.toLowerCase());
  return [...settings].filter(([name]) => wanted.some((pattern) => matches(pattern, name)));
}

/** Matches `*` and `?`. It backtracks only to the last `*`, so the time is at most the product of both lengths. */
function matches(pattern: string, name: string): boolean {
  let [at, star, resume] = [0, -1, 0];
  for (let i = 0; i < name.length; ) {
    if (pattern[at] === '*') {
      [star, resume] = [at, i];
      at++;
    } else if (pattern[at] === '?' || pattern[at] === name[i]) {
      at++;
      i++;
    } else if (star >= 0) {
      resume++;
      [at, i] = [star + 1, resume];
    } else {
      return false;
    }
  }
  return /^\**$/.test(pattern.slice(at));
}
