/** Writes initial data to a keyspace, and copies its whole content. */
import { isMap, isSet, isUint8Array } from 'node:util/types';
import { record } from '../../base/option-checks.ts';
import { HANDLE } from '../../commands/api/fast-path.ts';
import { type Argument, native } from '../../native/addon.ts';
import { answered } from '../../native/answered.ts';
import type { Keyspace } from '../../store/keyspace.ts';

/**
 * The value of a key. An array is a list, a `Set` is a set, and an object is a hash. A `Map` from members to scores is a
 * sorted set. All other values are strings.
 */
export type TestValue =
  | Argument
  | readonly Argument[]
  | ReadonlySet<Argument>
  | ReadonlyMap<Argument, number>
  | { readonly [field: string]: Argument };

/** Keys and values for database 0. */
export type TestData = Readonly<Record<string, TestValue>>;

/** A request: the name of a command and its arguments. */
export type Write = readonly [name: string, ...args: Argument[]];

function argumentOf(value: unknown, place: string): Argument {
  if (isUint8Array(value)) return Buffer.from(value);
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint') return value;
  throw new TypeError(`${place} must be a string, a number or a Buffer; use JSON.stringify for other values`);
}

function scoreOf(value: unknown, place: string): number {
  if (typeof value === 'number' && !Number.isNaN(value)) return value;
  throw new TypeError(`${place} must be a number, because a Map is a sorted set; write a hash as an object`);
}

function writeOf(key: string, value: unknown): Write {
  const place = `data[${JSON.stringify(key)}]`;
  const items = (all: Iterable<unknown>) =>
    Array.from(all, (item) => argumentOf(item, `each item of ${place}`));
  if (Array.isArray(value)) return ['RPUSH', key, ...items(value)];
  if (isSet(value)) return ['SADD', key, ...items(value)];
  if (isMap(value)) {
    const scored = [...value].flatMap(([member, score]) => [
      scoreOf(score, `each value of ${place}`),
      member,
    ]);
    return ['ZADD', key, ...items(scored)];
  }
  // A `Date` or a promise has no fields, and would silently become no key at all.
  if (Object.prototype.toString.call(value) !== '[object Object]')
    return ['SET', key, argumentOf(value, place)];
  const fields = Object.entries(value as object);
  return ['HSET', key, ...fields.flatMap(([name, item]) => [name, argumentOf(item, `${place}.${name}`)])];
}

/**
 * Returns the requests that create `data`. Empty collections are left out, because Redis has none.
 *
 * @throws TypeError with the key of a value that Redis cannot store.
 */
export function writesOf(data: TestData): Write[] {
  return Object.entries(record(data, 'data', 'keys and their values'))
    .map(([key, value]) => writeOf(key, value))
    .filter((write) => write.length > 2);
}

/** Returns the requests that create the present keys of all databases, and the function libraries. */
export function contentOf({ id, bytes }: Keyspace): Write[] {
  const writes: Write[] = [['FUNCTION', 'RESTORE', bytes.call('FUNCTION', 'DUMP') as Buffer]];
  for (const [database, [count]] of native.databaseSizes(id).entries()) {
    const call = (...argv: Argument[]) => bytes.call('HOLDFAST.DB', database, ...argv);
    for (const key of count === 0 ? [] : (call('KEYS', '*') as Buffer[])) {
      const expiresAtMs = call('PEXPIRETIME', key) as number | bigint;
      const value = call('DUMP', key) as Buffer | null;
      // The key can expire between these commands.
      if (value === null) continue;
      // biome-ignore lint/complexity/useMathMinMax: `Math.max` throws for a bigint.
      const restore = ['RESTORE', key, expiresAtMs < 0 ? 0 : expiresAtMs, value, 'ABSTTL'];
      writes.push(['HOLDFAST.DB', database, ...restore]);
    }
  }
  return writes;
}

/** Removes all keys and function libraries, and then runs `writes`. */
export function replaceContent(keys: Keyspace, writes: readonly Write[]): void {
  keys.call('FLUSHALL');
  keys.functionFlush();
  runWrites(keys, writes);
}

/** Runs the result of {@link writesOf} or {@link contentOf}. */
export function runWrites(keys: Keyspace, writes: readonly Write[]): void {
  // A long list has more items than a function can have arguments.
  for (const write of writes) answered(keys[HANDLE].call(write));
}
