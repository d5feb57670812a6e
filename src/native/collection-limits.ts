/**
 * Size limits for compact encodings. They affect memory, speed, the order of set members, and the result of
 * `OBJECT ENCODING`. The limit of scripts is among them, because it must also be the same on all peers.
 */
import { object, unknownNames, whole } from '../base/option-checks.ts';

/** Limits for compact encodings and scripts, named after the Redis settings. All limits are inclusive. */
export interface CollectionLimits {
  /** Maximum fields in a listpack-encoded hash, 0 to 32,767. Default: 512. */
  readonly hashMaxListpackEntries: number;
  /** Maximum bytes per field or value in a listpack-encoded hash, 0 to 16,384. Default: 64. */
  readonly hashMaxListpackValue: number;
  /** Maximum members in an intset-encoded set, 0 to 1,073,741,823. Default: 512. */
  readonly setMaxIntsetEntries: number;
  /** Maximum members in a listpack-encoded set, 0 to 32,767. Default: 128. */
  readonly setMaxListpackEntries: number;
  /** Maximum bytes per member in a listpack-encoded set, 0 to 16,384. Default: 64. */
  readonly setMaxListpackValue: number;
  /** Maximum members in a listpack-encoded sorted set, 0 to 32,767. Default: 128. */
  readonly zsetMaxListpackEntries: number;
  /** Maximum bytes per member in a listpack-encoded sorted set, 0 to 16,384. Default: 64. */
  readonly zsetMaxListpackValue: number;
  /** Size of a list node: -1 to -5 for 4, 8, 16, 32 or 64 KiB, or 1 to 32,767 elements. Default: -2. */
  readonly listMaxListpackSize: number;
  /** Maximum bytes in a sparse HyperLogLog, 0 to 16,000. Default: 3,000. */
  readonly hllSparseMaxBytes: number;
  /** Maximum bytes per stream node, up to 1,048,576. 0 means 1,048,576. Default: 4,096. */
  readonly streamNodeMaxBytes: number;
  /** Maximum entries per stream node, up to 32,767. 0 means no limit. Default: 100. */
  readonly streamNodeMaxEntries: number;
  /**
   * A script's execution budget, in nominal milliseconds of 100,000 steps each. A script gets ten times as much after
   * its first write. A script that exceeds its budget fails with `SCRIPT_LIMIT`, and its earlier writes are not rolled
   * back. Values below 100 count as 100, and 0 counts as the default. Default: 5,000.
   */
  readonly luaTimeLimit: number;
}

type Name = keyof CollectionLimits;

interface Range {
  readonly byDefault: number;
  readonly min: number;
  readonly max: number;
}

const entries = (byDefault: number): Range => ({ byDefault, min: 0, max: 32_767 });
const value: Range = { byDefault: 64, min: 0, max: 16_384 };

/** The default and the range of each limit. */
export const LIMIT_RANGES: Readonly<Record<Name, Range>> = {
  hashMaxListpackEntries: entries(512),
  hashMaxListpackValue: value,
  setMaxIntsetEntries: { byDefault: 512, min: 0, max: 2 ** 30 - 1 },
  setMaxListpackEntries: entries(128),
  setMaxListpackValue: value,
  zsetMaxListpackEntries: entries(128),
  zsetMaxListpackValue: value,
  listMaxListpackSize: { byDefault: -2, min: -5, max: 32_767 },
  hllSparseMaxBytes: { byDefault: 3_000, min: 0, max: 16_000 },
  streamNodeMaxBytes: { byDefault: 4_096, min: 0, max: 2 ** 20 },
  streamNodeMaxEntries: entries(100),
  luaTimeLimit: { byDefault: 5_000, min: 0, max: 2 ** 31 - 1 },
};

const NAMES = Object.keys(LIMIT_RANGES) as readonly Name[];

/** Returns the Redis option of a limit: `hash-max-listpack-entries` for `hashMaxListpackEntries`. */
export function redisNameOf(limit: string): string {
  return limit.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** The limits by the name of their Redis option. */
export const LIMITS_BY_REDIS_NAME: ReadonlyMap<string, Name> = new Map(
  NAMES.map((name) => [redisNameOf(name), name]),
);

/** Returns the greatest value of the limit with this Redis name, or `undefined` if there is no such limit. */
export function greatestLimit(redisName: string): number | undefined {
  const name = LIMITS_BY_REDIS_NAME.get(redisName);
  return name && LIMIT_RANGES[name].max;
}

function checkLimit(name: Name, given: unknown): number {
  const { byDefault, min, max } = LIMIT_RANGES[name];
  if (given === undefined || given === null) return byDefault;
  if (name === 'listMaxListpackSize' && given === 0)
    throw new RangeError(`limits.${name} must be an integer from ${min} to ${max}, except 0`);
  return whole(given, `limits.${name}`, min, max);
}

/**
 * Checks the `limits` option, and adds the defaults. Throws a `TypeError` or `RangeError` with the name of the limit.
 */
export function checkLimits(given: unknown = {}): CollectionLimits {
  const limits = object(given, 'limits', "{ 'hash-max-listpack-entries': 512 }");
  unknownNames(limits, NAMES, 'limit');
  const checked = NAMES.map((name): [Name, number] => [name, checkLimit(name, Reflect.get(limits, name))]);
  return Object.fromEntries(checked) as Record<Name, number>;
}
