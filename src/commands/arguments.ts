/**
 * Checks of arguments. Each function returns the value, or throws a `TypeError` for a wrong type or a
 * `RangeError` for a value that is out of range. The message contains the name of the argument.
 */
import { isDate, isMap, isUint8Array } from 'node:util/types';
import type { Argument, Bytes } from '../native/addon.ts';

/** A single item or an array. */
export type OneOrMore<T> = T | readonly T[];

/** An object with values of type `V`. Unlike `Record`, it accepts interfaces. It does not accept arrays. */
type Properties<T, V> = { readonly [Name in keyof T]: V } & { readonly [Symbol.iterator]?: never };

/** Pairs as an object, a Map, or an array of pairs. `T` infers the type of an object that is an interface. */
export type Pairs<K, V, T = never> =
  Readonly<Record<string, V>> | ReadonlyMap<K, V> | readonly (readonly [K, V])[] | Properties<T, V>;

function describe(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' ? 'an object' : typeof value;
}

const JSON_ADVICE = '; use JSON.stringify, or for a store, store.json().set(key, value)';

function wrongType(name: string, expected: string, value: unknown, advice = ''): TypeError {
  return new TypeError(`${name} must be ${expected}, not ${describe(value)}${advice}`);
}

/** A key, field, member or pattern. */
export function bytes(value: Bytes, name: string): Bytes {
  if (typeof value === 'string' || isUint8Array(value)) return value;
  throw wrongType(name, 'a string or a Uint8Array', value);
}

/** A value: bytes, or a number, which is sent as decimal text. */
export function argument(value: Argument, name: string): Argument {
  if (typeof value === 'string' || typeof value === 'bigint' || isUint8Array(value)) return value;
  if (typeof value !== 'number') {
    const advice = name === 'value' && typeof value === 'object' && value !== null ? JSON_ADVICE : '';
    throw wrongType(name, 'a string, a Uint8Array, a number or a bigint', value, advice);
  }
  if (!Number.isFinite(value)) throw new RangeError(`${name} must be a finite number, not ${value}`);
  return value;
}

/** An integer: a bigint or a safe integer. */
export function integer(value: number | bigint, name: string): number | bigint {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return value;
  if (typeof value !== 'number') throw wrongType(name, 'an integer', value);
  throw new RangeError(`${name} must be a safe integer, not ${value}`);
}

/** An integer that is not negative. */
export function count(value: number, name: string): number {
  if (typeof value !== 'number') throw wrongType(name, 'an integer', value);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new RangeError(`${name} must be a non-negative integer, not ${value}`);
}

/** A finite number. */
export function finite(value: number, name: string): number {
  if (typeof value !== 'number') throw wrongType(name, 'a number', value);
  if (Number.isFinite(value)) return value;
  throw new RangeError(`${name} must be a finite number, not ${value}`);
}

/** A score: any number except NaN. */
export function score(value: number, name: string): Argument {
  if (typeof value !== 'number') throw wrongType(name, 'a number', value);
  if (Number.isNaN(value)) throw new RangeError(`${name} must not be NaN`);
  return Number.isFinite(value) ? value : value > 0 ? '+inf' : '-inf';
}

/** A bound of a score range: a number, or Redis's notation, where `(5` excludes 5. */
export function scoreBound(value: number | Bytes, name: string): Argument {
  return typeof value === 'number' ? score(value, name) : bytes(value, name);
}

/** A Unix time. A Date becomes whole seconds (`unitMs` = 1000) or milliseconds (`unitMs` = 1). */
export function instant(value: number | Date, unitMs: number, name: string): number | bigint {
  if (!isDate(value)) return integer(value, name);
  const ms = value.getTime();
  if (Number.isNaN(ms)) throw new RangeError(`${name} must be a valid Date`);
  return Math.floor(ms / unitMs);
}

/** Returns the value in upper case if it is one of `allowed`. */
export function oneOf<T extends string>(value: T, name: string, allowed: readonly T[]): string {
  if (!allowed.includes(value)) throw new TypeError(`${name} must be one of: ${allowed.join(', ')}`);
  return value.toUpperCase();
}

/**
 * Appends an item or several items to `argv`. An empty array is refused, because Redis refuses the command.
 */
export function pushAll<T>(
  argv: Argument[],
  items: OneOrMore<T>,
  name: string,
  check: (item: T, name: string) => Argument,
): Argument[] {
  if (!Array.isArray(items)) {
    argv.push(check(items as T, name));
    return argv;
  }
  if (items.length === 0) throw new RangeError(`${name} must not be empty`);
  for (let i = 0; i < items.length; i++) argv.push(check(items[i], `${name}[${i}]`));
  return argv;
}

/** Appends the number of items and the items. */
export function pushCounted(argv: Argument[], items: OneOrMore<Bytes>, name = 'keys'): Argument[] {
  const at = argv.push(0) - 1;
  pushAll(argv, items, name, bytes);
  argv[at] = argv.length - at - 1;
  return argv;
}

/** Appends the count, if there is one. */
export function withCount(
  argv: Argument[],
  n: number | undefined,
  check: (n: number, name: string) => Argument,
): Argument[] {
  if (n !== undefined) argv.push(check(n, 'count'));
  return argv;
}

/** The entries of an object, a Map or an array of pairs. */
function entriesOf<K, V>(pairs: Pairs<K, V, object>, name: string): Iterable<readonly [K | string, V]> {
  if (Array.isArray(pairs) || isMap(pairs)) return pairs;
  if (typeof pairs !== 'object' || pairs === null || isUint8Array(pairs)) {
    throw wrongType(name, 'an object, a Map or an array of pairs', pairs);
  }
  return Object.entries(pairs);
}

/** Calls `push` for each pair. Throws if there are none. */
export function pushPairs<V>(
  argv: Argument[],
  pairs: Pairs<Bytes, V, object>,
  name: string,
  push: (first: Bytes, second: V, name: string) => void,
): Argument[] {
  const before = argv.length;
  for (const pair of entriesOf(pairs, name)) {
    if (!Array.isArray(pair)) throw wrongType(`each item of ${name}`, 'a pair', pair);
    if (pair.length !== 2)
      throw new TypeError(`each item of ${name} must be a pair, not ${pair.length} items`);
    push(bytes(pair[0], `a name in ${name}`), pair[1], `${name}[${JSON.stringify(String(pair[0]))}]`);
  }
  if (argv.length === before) throw new RangeError(`${name} must not be empty`);
  return argv;
}

/** Checks an integer that is at least 1. */
export function positive(value: number, name: string): number {
  if (count(value, name) === 0) throw new RangeError(`${name} must be at least 1`);
  return value;
}

/** Returns a string that is equal for equal keys. */
export function keyId(key: Argument): string {
  return Buffer.from(typeof key === 'object' ? key : String(key)).toString('latin1');
}
