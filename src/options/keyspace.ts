/** The options that a `Keyspace` and a store have in common. */

import type { Size } from '../base/option-checks.js';
import type { MaxMemoryPolicy, NativeMemoryLimit } from '../native/addon.js';
import type { Clock } from '../native/keyspace-clock.js';
import { type Checked, isSet } from './rows.js';
import type { OPTIONS } from './table.js';

/** The default of `maxmemory-samples` in Redis. */
const EVICTION_SAMPLES = 5;

/** Limits the memory of keys and values. */
export interface MemoryOptions {
  /**
   * Limit in bytes or as a text such as `'512mb'`, compared with `memoryBytes` of `memory()`. Above it, {@link maxMemoryPolicy} applies.
   * Default: no limit.
   *
   * An empty keyspace needs about 100,000 bytes, and keeps up to 180,000 for deleted keys. With a lower
   * limit, writes may be refused although there are no keys.
   *
   * As in Redis, a command evicts keys for about half a millisecond and then runs, even if memory is still
   * above the limit. A background thread continues. A series of large writes can exceed the limit
   * several times over for a while. In a store with a log (`dir` or `peers`), requests wait until enough keys
   * are evicted.
   *
   * With `copies`, each shard has an equal part of the limit: the limit divided by the number of shards on the fullest member.
   *
   * Redis: `maxmemory`.
   */
  maxMemory?: Size | undefined;
  /**
   * What happens at the limit. Default: `'noeviction'`.
   *
   * - `'noeviction'`: commands that may need memory fail with `OOM` and change nothing.
   * - `'allkeys-lru'`: evicts the least recently used keys.
   * - `'allkeys-lfu'`: evicts the least frequently used keys.
   * - `'allkeys-random'`: evicts random keys.
   * - `'volatile-lru'`, `'volatile-lfu'`, `'volatile-random'`: the same, but only keys with an expiry.
   * - `'volatile-ttl'`: evicts the keys that expire first.
   *
   * As in Redis, LRU and LFU are approximated by sampling. If no key can be evicted, commands fail as with
   * `'noeviction'`.
   *
   * Redis: `maxmemory-policy`.
   */
  maxMemoryPolicy?: MaxMemoryPolicy | undefined;
}

/** Enables keyspace notifications. */
export interface NotificationOptions {
  /**
   * The events that are published in the channels `__keyspace@0__:KEY` (`K`) and `__keyevent@0__:EVENT` (`E`).
   * `'KEA'` selects all usual events, `'Ex'` expired keys. `docs/guides/pubsub.md` in the repository lists the
   * letters. Default: none.
   *
   * Redis: `notify-keyspace-events`.
   */
  notifyKeyspaceEvents?: string | undefined;
}

/** Lets a test control the time. */
export interface ClockOptions {
  /**
   * A `TestClock` of `holdfast/testing`. Expiry, `TIME`, stream ids, idle times of keys and the timeouts of blocking
   * commands then follow the `Date` of the test, including fake timers. Only for data in the memory of this process, so
   * not with `dir`, `peers`, `connect` or `redis`. Default: the clock of the system.
   */
  clock?: Clock | undefined;
}

/**
 * Returns the memory options in the form of the addon, or `undefined` if the application has set none of them.
 * `checked` contains the same options with their defaults.
 */
export function memoryLimitOf(
  given: MemoryOptions,
  checked: Checked<typeof OPTIONS, 'keyspace'>,
): NativeMemoryLimit | undefined {
  if (!isSet(given.maxMemory ?? given.maxMemoryPolicy)) return undefined;
  return { bytes: checked.maxMemory ?? 0, policy: checked.maxMemoryPolicy, samples: EVICTION_SAMPLES };
}
