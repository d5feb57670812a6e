/** Options that limit the memory of a keyspace or store. */
import type { MaxMemoryPolicy, NativeMemoryLimit } from '../native/addon.js';

/** Limits the memory of keys and values. */
export interface MemoryOptions {
  /**
   * Limit in bytes, compared with `memoryBytes` of `memory()`. Above it, {@link maxMemoryPolicy} applies.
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
   * Redis: `maxmemory`.
   */
  maxMemory?: number | undefined;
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
  /**
   * Number of keys that are compared to select one for eviction, 1 to 64. Default: 5. With 10 the choice is
   * close to exact.
   *
   * Redis: `maxmemory-samples`.
   */
  maxMemorySamples?: number | undefined;
}

/** The names of {@link MemoryOptions}. */
export const MEMORY_OPTIONS = ['maxMemory', 'maxMemoryPolicy', 'maxMemorySamples'] as const;

/** All policies. */
export const POLICIES: readonly MaxMemoryPolicy[] = [
  'noeviction',
  'allkeys-lru',
  'volatile-lru',
  'allkeys-lfu',
  'volatile-lfu',
  'allkeys-random',
  'volatile-random',
  'volatile-ttl',
];
const SAMPLES_DEFAULT = 5;
/** Maximum of `maxMemorySamples`. */
export const SAMPLES_MAX = 64;

/** Adds the defaults. Returns `undefined` if no option is set. Throws `TypeError` or `RangeError`. */
export function checkMemoryOptions(options: MemoryOptions): NativeMemoryLimit | undefined {
  const { maxMemory, maxMemoryPolicy: policy = 'noeviction', maxMemorySamples } = options;
  const samples = maxMemorySamples ?? SAMPLES_DEFAULT;
  if (maxMemory !== undefined) whole(maxMemory, 'maxMemory', Number.MAX_SAFE_INTEGER);
  if (!POLICIES.includes(policy)) {
    throw new TypeError(`maxMemoryPolicy must be one of: ${POLICIES.join(', ')}`);
  }
  whole(samples, 'maxMemorySamples', SAMPLES_MAX);
  const given = MEMORY_OPTIONS.some((name) => options[name] !== undefined);
  return given ? { bytes: maxMemory ?? 0, policy, samples } : undefined;
}

function whole(value: unknown, name: string, max: number): void {
  if (typeof value !== 'number') throw new TypeError(`${name} must be a number`);
  if (!Number.isInteger(value) || value < 1 || value > max) {
    throw new RangeError(`${name} must be an integer from 1 to ${max}, not ${value}`);
  }
}
