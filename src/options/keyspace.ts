/** The options that a `Keyspace` and a store have in common. */

import type { Size } from '../base/option-checks.ts';
import type { MaxMemoryPolicy, NativeMemoryLimit } from '../native/addon.ts';
import type { Clock } from '../native/keyspace-clock.ts';
import { type Checked, isSet } from './rows.ts';
import type { OPTIONS } from './table.ts';

/** The default of `maxmemory-samples` in Redis. */
const EVICTION_SAMPLES = 5;

/** Limits the memory of keys and values. A store with a log remembers these options, so the defaults are those of a new one. */
export interface MemoryOptions {
  /**
   * Memory limit, in bytes or as a string such as `'512mb'`. {@link maxMemoryPolicy} applies once
   * `memory().memoryBytes` exceeds it. As in Redis, 0 means no limit. Default: no limit.
   *
   * An empty keyspace uses about 100,000 bytes, and retains up to 180,000 for deleted keys. A lower limit may reject
   * writes even when there are no keys.
   *
   * As in Redis, a command spends about half a millisecond evicting keys and then runs even if memory is still over the
   * limit, while a background thread keeps evicting. A burst of large writes can temporarily reach several times the
   * limit. With `dir` or `peers`, requests wait until enough keys have been evicted.
   *
   * With `copies`, each shard gets an equal budget: the limit divided by the number of shards on the member that hosts
   * the most.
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

/** Enables keyspace notifications. A store with a log remembers this option, so the default is that of a new one. */
export interface NotificationOptions {
  /**
   * Which events to publish on `__keyspace@0__:KEY` (`K`) and `__keyevent@0__:EVENT` (`E`). `'KEA'` selects all common
   * events, `'Ex'` expired keys. `docs/guides/pubsub.md` in the repository lists the letters. Default: none.
   *
   * Redis: `notify-keyspace-events`.
   */
  notifyKeyspaceEvents?: string | undefined;
}

/** Lets a test control the time. */
export interface ClockOptions {
  /**
   * A `TestClock` from `holdfast/testing`. Expiry, `TIME`, stream ids, key idle times and blocking-command timeouts
   * then follow the test's `Date`, including fake timers. Cannot be combined with `dir`, `peers`, `connect` or `redis`.
   * Default: the system clock.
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
