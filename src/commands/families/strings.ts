/** String commands. */
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import {
  argument,
  bytes,
  finite,
  integer,
  type OneOrMore,
  type Pairs,
  pushAll,
  pushPairs,
} from '../arguments.ts';
import { withoutClaim } from '../claim-text.ts';
import type { Definitions } from '../definition.ts';
import {
  bytesOption,
  countOption,
  flag,
  integerOption,
  millisecondsOption,
  numberOption,
  optionsOf,
  secondsOption,
  valueOption,
} from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.ts';

/** Expiry options. Set at most one. If none is set, `set` removes an existing expiry and `getex` keeps it. */
export interface ExpiryOptions {
  /** Expire after this many seconds. */
  ex?: number | undefined;
  /** Expire after this many milliseconds. */
  px?: number | undefined;
  /** Expire at this time: Unix time in seconds, or a Date. */
  exAt?: number | Date | undefined;
  /** Expire at this time: Unix time in milliseconds, or a Date. */
  pxAt?: number | Date | undefined;
}

/**
 * A condition on the current value. Set at most one of these. A missing key differs from every value. A condition that
 * is `undefined` throws a `TypeError`, because ignoring it would make the write unconditional.
 */
export interface ComparisonOptions {
  /** Only if the current value equals the given value. */
  ifEq?: Argument;
  /** Only if the current value differs from the given value. */
  ifNe?: Argument;
  /** Only if the current value's digest (see `digestOf`) matches. */
  ifDeq?: string;
  /** Only if the current value's digest (see `digestOf`) does not match. */
  ifDne?: string;
}

/** Options for `set`. A comparison cannot be combined with `nx` or `xx`. */
export interface SetOptions<Get extends Flag = Flag> extends ExpiryOptions, ComparisonOptions {
  /** Keep the expiry of the key. Default: false, the expiry is removed. */
  keepTtl?: boolean | undefined;
  /** Only set the key if it does not exist. */
  nx?: boolean | undefined;
  /** Only set the key if it exists. */
  xx?: boolean | undefined;
  /** Return the previous value instead of whether the key was set. */
  get?: Get;
}

/** Options for `compareAndSet`. */
export type CompareAndSetOptions = Omit<SetOptions, 'nx' | 'xx' | 'get' | keyof ComparisonOptions>;

/** Options for `msetex`. */
export interface MsetexOptions extends ExpiryOptions {
  /** Keep the expiry of each key. Default: false, the expiry is removed. */
  keepTtl?: boolean | undefined;
  /** Only set the keys if none of them exists. */
  nx?: boolean | undefined;
  /** Only set the keys if all of them exist. */
  xx?: boolean | undefined;
}

/** Options for `increx`. Without an expiry or `persist`, the key keeps its expiry. */
export interface IncrexOptions extends GetexOptions {
  /** The integer to add. Default: 1. */
  byInt?: number | bigint | undefined;
  /** The floating-point increment. Use it if the value or bounds can be fractional. Cannot be combined with `byInt`. */
  byFloat?: number | undefined;
  /** The lowest allowed result. Default: the lowest 64-bit integer, or with `byFloat` the lowest long double. */
  lBound?: number | bigint | undefined;
  /** The highest allowed result. Default: the highest 64-bit integer, or with `byFloat` the highest long double. */
  uBound?: number | bigint | undefined;
  /** Clamp an out-of-range result to the bound. Default: false, which leaves the key unchanged. */
  saturate?: boolean | undefined;
  /** Only set the expiry if the key has none, so that later calls do not extend the window of a rate limit. */
  enx?: boolean | undefined;
}

/** The result of `increx`. Integers above 2^53 are rounded to the nearest number. */
export interface Incremented {
  /** The value after the call. */
  value: number;
  /** The amount actually added, or 0 if a bound prevented the change. */
  increment: number;
}

/** Options for `getex` and `hgetex`. */
export interface GetexOptions extends ExpiryOptions {
  /** Remove the expiry. */
  persist?: boolean | undefined;
}

/** Options for `lcs`. */
export interface LcsOptions<Len extends Flag = Flag, Idx extends Flag = Flag> {
  /** Return only the length. */
  len?: Len;
  /** Return the length and the positions of all matching ranges. Cannot be combined with `len`. */
  idx?: Idx;
  /** With `idx`: the minimum length of the returned ranges in bytes. Default: 0. */
  minMatchLen?: number | undefined;
}

/** The matching ranges of two strings. */
export interface LcsMatches {
  /** Length of the common subsequence in bytes. It includes ranges shorter than `minMatchLen`. */
  len: number;
  /** The matching ranges, the last one first. */
  matches: LcsMatch[];
}

/** A range that matches in both strings. Positions are in bytes and inclusive. */
export interface LcsMatch {
  /** Position in the first string. */
  first: [start: number, end: number];
  /** Position in the second string. */
  second: [start: number, end: number];
  /** Length in bytes. */
  len: number;
}

/** String commands that read. */
export interface StringReads<F extends Variant> {
  /**
   * Returns the value of a key, or `null` if it does not exist.
   *
   * Redis: `GET`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-string value.
   */
  get(key: Bytes): Reply<F, F['bulk'] | null>;
  /**
   * Returns the values of several keys in order, with `null` for each key that does not exist or holds a non-string
   * value.
   *
   * Redis: `MGET`. O(n).
   */
  mget(keys: OneOrMore<Bytes>): Reply<F, (F['bulk'] | null)[]>;
  /**
   * Returns the length of a value in bytes, or 0 if the key does not exist.
   *
   * Redis: `STRLEN`. O(1).
   * @throws HoldfastError `WRONGTYPE`.
   */
  strlen(key: Bytes): Reply<F, number>;
  /**
   * Returns the XXH3 hash of a value as 16 hexadecimal digits, or `null` if the key does not exist. The options `ifDeq`
   * and `ifDne` accept it, so that a comparison need not send a long value. The hash is not cryptographic.
   * `Store.digest` is unrelated: it covers all keys.
   *
   * Redis: `DIGEST` (8.4). O(n).
   * @throws HoldfastError `WRONGTYPE`.
   */
  digestOf(key: Bytes): Reply<F, string | null>;
  /**
   * Returns the bytes from `start` to `end`, both inclusive. Negative positions count from the end, -1 is the
   * last byte. If the range cuts a UTF-8 character, the string contains replacement characters.
   *
   * Redis: `GETRANGE`. O(n) for n returned bytes.
   * @throws HoldfastError `WRONGTYPE`.
   */
  getrange(key: Bytes, start: number, end: number): Reply<F, F['bulk']>;
  /**
   * Returns the longest common subsequence of two strings. With `len` it returns the length, with `idx` the positions
   * of the matching ranges.
   *
   * Redis: `LCS`. O(n * m). Needs n * m / 8 bytes of memory.
   * @throws HoldfastError `ERR` if a key holds a non-string value, or if n * m exceeds 2^27.
   */
  lcs<Len extends Flag = false, Idx extends Flag = false>(
    first: Bytes,
    second: Bytes,
    options?: LcsOptions<Len, Idx>,
  ): Reply<F, Idx extends true ? LcsMatches : Len extends true ? number : F['bulk']>;
}

/** String commands that write. */
export interface StringWrites<F extends Variant> {
  /**
   * Sets a key to a string. An existing value of any type is replaced. Returns false if a condition prevented the
   * write. With `get: true`, returns the previous value or `null`.
   *
   * Redis: `SET`. O(1).
   * @throws HoldfastError `ERR` for mutually exclusive options or an invalid expiry; `WRONGTYPE` if `get` or a
   * comparison finds another type.
   */
  set<Get extends Flag = false>(
    key: Bytes,
    value: Argument,
    options?: SetOptions<Get>,
  ): Reply<F, Get extends true ? F['bulk'] | null : boolean>;
  /**
   * Sets a key only if its value equals `expected`. Pass `null` to require that the key does not exist. Returns whether
   * the key was set.
   *
   * Redis 8.4 and Valkey 8.1: `SET` with `IFEQ`. O(n) for n compared bytes.
   * @throws HoldfastError `WRONGTYPE`; `ERR` as for `set`.
   */
  compareAndSet(
    key: Bytes,
    expected: Argument | null,
    value: Argument,
    options?: CompareAndSetOptions,
  ): Reply<F, boolean>;
  /**
   * Deletes a key only if its value equals `expected`. Returns whether the key was deleted.
   *
   * Valkey 9: `DELIFEQ`. O(n) for n compared bytes.
   * @throws HoldfastError `WRONGTYPE`.
   */
  compareAndDelete(key: Bytes, expected: Argument): Reply<F, boolean>;
  /**
   * Deletes a key if its value meets the condition, and returns whether it was deleted. Without a condition, it deletes
   * a key of any type.
   *
   * Redis: `DELEX` (8.4). O(n) for n compared or hashed bytes.
   * @throws HoldfastError `ERR` for several conditions, or for a condition on a key that holds a non-string value.
   */
  delex(key: Bytes, condition?: ComparisonOptions): Reply<F, boolean>;
  /**
   * Deletes a key and returns its value, or `null` if it does not exist.
   *
   * Redis: `GETDEL`. O(1).
   * @throws HoldfastError `WRONGTYPE`.
   */
  getdel(key: Bytes): Reply<F, F['bulk'] | null>;
  /**
   * Changes the expiry of a key and returns its value, or `null` if it does not exist.
   *
   * Redis: `GETEX`. O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` as for `set`.
   */
  getex(key: Bytes, options?: GetexOptions): Reply<F, F['bulk'] | null>;
  /**
   * Sets a key if it does not exist. Returns whether it was set.
   *
   * Redis: `SETNX`. O(1).
   */
  setnx(key: Bytes, value: Argument): Reply<F, boolean>;
  /**
   * Sets several keys atomically.
   *
   * Redis: `MSET`. O(n).
   */
  mset<T extends object>(values: Pairs<Bytes, Argument, T>): Reply<F, void>;
  /**
   * Sets several keys atomically, but only if none of them exists. Returns whether they were set.
   *
   * Redis: `MSETNX`. O(n).
   */
  msetnx<T extends object>(values: Pairs<Bytes, Argument, T>): Reply<F, boolean>;
  /**
   * Sets several keys atomically, all with the same expiry. Returns false if `nx` or `xx` prevented the write.
   *
   * Redis: `MSETEX` (8.4). O(n).
   * @throws HoldfastError `ERR` as for `set`.
   */
  msetex<T extends object>(values: Pairs<Bytes, Argument, T>, options?: MsetexOptions): Reply<F, boolean>;
  /**
   * Appends to a string, and returns its new length in bytes. A missing key counts as an empty string.
   *
   * Redis: `APPEND`. Amortized O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the string would exceed 512 MB.
   */
  append(key: Bytes, value: Argument): Reply<F, number>;
  /**
   * Overwrites the bytes from `offset` on, and returns the new length in bytes. A gap between the old end and
   * `offset` is filled with zero bytes.
   *
   * Redis: `SETRANGE`. O(n) for a `value` of n bytes.
   * @throws HoldfastError `WRONGTYPE`; `ERR` for a negative offset, or if the string would exceed 512 MB.
   */
  setrange(key: Bytes, offset: number, value: Argument): Reply<F, number>;
  /**
   * Adds 1 to an integer, and returns the sum. A missing key counts as 0. A sum above 2^53 is rounded to the nearest
   * number; `call` returns it exactly.
   *
   * Redis: `INCR`. O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the value is not an integer or the sum exceeds 64 bits.
   */
  incr(key: Bytes): Reply<F, number>;
  /** Like {@link incr}, but subtracts 1. Redis: `DECR`. */
  decr(key: Bytes): Reply<F, number>;
  /** Like {@link incr}, but adds `by`. Redis: `INCRBY`. */
  incrby(key: Bytes, by: number | bigint): Reply<F, number>;
  /** Like {@link incr}, but subtracts `by`. Redis: `DECRBY`. */
  decrby(key: Bytes, by: number | bigint): Reply<F, number>;
  /**
   * Adds `by` to a floating-point value, and returns the sum. A missing key counts as 0. As in Redis, the key holds the
   * sum as a long double. If it exceeds 1.8e308, the method returns `Infinity` or `-Infinity`, and `get` returns all
   * digits.
   *
   * Redis: `INCRBYFLOAT`. O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the value is not a number or the sum exceeds a long double (1.2e4932).
   */
  incrbyfloat(key: Bytes, by: number): Reply<F, number>;
  /**
   * Adds to a number within bounds, and changes its expiry in the same step. A missing key counts as 0. If the sum
   * would cross a bound, neither the value nor the expiry changes, unless `saturate` is set.
   *
   * Redis: `INCREX` (8.8). O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the value is not a number of the requested kind, or for mutually
   * exclusive options.
   * @example
   * const { increment } = await store.increx('requests:ann', { uBound: 100, ex: 60, enx: true });
   * if (increment === 0) console.log('more than 100 requests in this minute');
   */
  increx(key: Bytes, options?: IncrexOptions): Reply<F, Incremented>;
}

/** The encoders of {@link ExpiryOptions}. */
export const EXPIRY_OPTIONS = {
  ex: integerOption,
  px: integerOption,
  exAt: secondsOption,
  pxAt: millisecondsOption,
};

const comparisons = { ifEq: valueOption, ifNe: valueOption, ifDeq: bytesOption, ifDne: bytesOption };

const COMPARISON_NAMES = Object.keys(comparisons) as (keyof ComparisonOptions)[];

const pushSetOptions = optionsOf<SetOptions>('set', {
  ...EXPIRY_OPTIONS,
  ...comparisons,
  keepTtl: flag,
  nx: flag,
  xx: flag,
  get: flag,
});
const pushCompareOptions = optionsOf<CompareAndSetOptions>('compareAndSet', {
  ...EXPIRY_OPTIONS,
  keepTtl: flag,
});
const pushGetexOptions = optionsOf<GetexOptions>('getex', { ...EXPIRY_OPTIONS, persist: flag });
const pushDelexOptions = optionsOf<ComparisonOptions>('delex', comparisons);
const pushMsetexOptions = optionsOf<MsetexOptions>('msetex', {
  ...EXPIRY_OPTIONS,
  keepTtl: flag,
  nx: flag,
  xx: flag,
});
const pushIncrexOptions = optionsOf<IncrexOptions>('increx', {
  ...EXPIRY_OPTIONS,
  persist: flag,
  byInt: integerOption,
  byFloat: numberOption,
  lBound: numberOption,
  uBound: numberOption,
  saturate: flag,
  enx: flag,
});

/**
 * An optional comparison that is `undefined` by mistake would turn a conditional write into an unconditional one, as
 * in `{ ifEq: tokens.get(name) }`. So unlike other options, a comparison must have a value if it is named.
 */
function checkComparisons<O extends ComparisonOptions | undefined>(options: O): O {
  if (typeof options !== 'object' || options === null) return options;
  for (const name of COMPARISON_NAMES) {
    if (name in options && options[name] === undefined)
      throw new TypeError(`option '${name}' must not be undefined; omit it to write without this condition`);
  }
  // A store on Redis 7.0 replaces `IFEQ` by a script, and looks for it before the other options.
  return 'ifEq' in options ? Object.assign({ ifEq: options.ifEq }, options) : options;
}

const pushLcsOptions = optionsOf<LcsOptions>('lcs', {
  len: flag,
  idx: (argv, value, token, name) => {
    flag(argv, value, token, name);
    if (value) argv.push('WITHMATCHLEN');
  },
  minMatchLen: countOption,
});

function rangeOf(reply: ReplyValue | undefined): [start: number, end: number] {
  const [start = null, end = null] = shape.items(reply ?? null);
  return [shape.integer(start), shape.integer(end)];
}

function matchOf(reply: ReplyValue): LcsMatch {
  const [first, second, len = null] = shape.items(reply);
  return { first: rangeOf(first), second: rangeOf(second), len: shape.integer(len) };
}

function lcsMatches(reply: ReplyValue): LcsMatches {
  const told = new Map(shape.pairs(reply).map(([name, value]) => [shape.text(name), value]));
  return {
    len: shape.integer(told.get('len') ?? null),
    matches: shape.items(told.get('matches') ?? null).map(matchOf),
  };
}

function pushValues(argv: Argument[], values: Pairs<Bytes, Argument, object>): Argument[] {
  return pushPairs(argv, values, 'values', (key, value, name) => argv.push(key, argument(value, name)));
}

/** The value of a string key. A claim of `getOrCompute` is no value yet. */
const valueOrNull = (reply: ReplyValue): Bulk | null => withoutClaim(shape.bulkOrNull(reply));

function isConditional({ nx, xx, ifEq, ifNe, ifDeq, ifDne }: SetOptions): boolean {
  return nx === true || xx === true || (ifEq ?? ifNe ?? ifDeq ?? ifDne) !== undefined;
}

/** The definitions of {@link StringReads}. */
export const stringReads = {
  get: { encode: (key) => ['GET', bytes(key, 'key')], shape: valueOrNull },
  mget: {
    encode: (keys) => pushAll(['MGET'], keys, 'keys', bytes),
    shape: shape.arrayOf(valueOrNull),
  },
  strlen: { encode: (key) => ['STRLEN', bytes(key, 'key')], shape: shape.integer },
  digestOf: {
    encode: (key) => ['DIGEST', bytes(key, 'key')],
    shape: (reply) => (reply === null ? null : shape.text(reply)),
  },
  getrange: {
    encode: (key, start, end) => [
      'GETRANGE',
      bytes(key, 'key'),
      integer(start, 'start'),
      integer(end, 'end'),
    ],
    shape: shape.bulk,
  },
  lcs: {
    encode: (first, second, options) =>
      pushLcsOptions(['LCS', bytes(first, 'first'), bytes(second, 'second')], options),
    shape: (reply, [, , options]) => {
      if (options?.idx) return lcsMatches(reply);
      return options?.len ? shape.integer(reply) : shape.bulk(reply);
    },
  },
} satisfies Definitions<StringReads<Sync<Bulk>>>;

/** The definitions of {@link StringWrites}. */
export const stringWrites = {
  set: {
    encode: (key, value, options) =>
      pushSetOptions(['SET', bytes(key, 'key'), argument(value, 'value')], checkComparisons(options)),
    shape: (reply, [, , options]) => {
      if (options?.get !== true) return reply !== null;
      // With a condition, the previous value tells whether the key was set. `null` in place of a claim would invert that.
      return isConditional(options) ? shape.bulkOrNull(reply) : valueOrNull(reply);
    },
  },
  compareAndSet: {
    encode: (key, expected, value, options) => {
      const condition = expected === null ? ['NX'] : ['IFEQ', argument(expected, 'expected')];
      return pushCompareOptions(['SET', bytes(key, 'key'), argument(value, 'value'), ...condition], options);
    },
    shape: (reply) => reply !== null,
  },
  compareAndDelete: {
    encode: (key, expected) => ['DELIFEQ', bytes(key, 'key'), argument(expected, 'expected')],
    shape: shape.yes,
  },
  delex: {
    encode: (key, condition) => pushDelexOptions(['DELEX', bytes(key, 'key')], checkComparisons(condition)),
    shape: shape.yes,
  },
  getdel: { encode: (key) => ['GETDEL', bytes(key, 'key')], shape: valueOrNull },
  getex: {
    encode: (key, options) => pushGetexOptions(['GETEX', bytes(key, 'key')], options),
    shape: valueOrNull,
  },
  setnx: {
    encode: (key, value) => ['SETNX', bytes(key, 'key'), argument(value, 'value')],
    shape: shape.yes,
  },
  mset: {
    encode: (values) => pushValues(['MSET'], values),
    shape: shape.nothing,
  },
  msetnx: { encode: (values) => pushValues(['MSETNX'], values), shape: shape.yes },
  msetex: {
    encode: (values, options) => {
      const argv = pushValues(['MSETEX', 0], values);
      argv[1] = (argv.length - 2) / 2;
      return pushMsetexOptions(argv, options);
    },
    shape: shape.yes,
  },
  append: {
    encode: (key, value) => ['APPEND', bytes(key, 'key'), argument(value, 'value')],
    shape: shape.integer,
  },
  setrange: {
    encode: (key, offset, value) => [
      'SETRANGE',
      bytes(key, 'key'),
      integer(offset, 'offset'),
      argument(value, 'value'),
    ],
    shape: shape.integer,
  },
  incr: { encode: (key) => ['INCR', bytes(key, 'key')], shape: shape.integer },
  decr: { encode: (key) => ['DECR', bytes(key, 'key')], shape: shape.integer },
  incrby: { encode: (key, by) => ['INCRBY', bytes(key, 'key'), integer(by, 'by')], shape: shape.integer },
  decrby: { encode: (key, by) => ['DECRBY', bytes(key, 'key'), integer(by, 'by')], shape: shape.integer },
  incrbyfloat: {
    encode: (key, by) => ['INCRBYFLOAT', bytes(key, 'key'), finite(by, 'by')],
    shape: shape.double,
  },
  increx: {
    encode: (key, options) => pushIncrexOptions(['INCREX', bytes(key, 'key')], options),
    shape: (reply, [, options]) => {
      const [value, increment] = shape.entry(reply);
      const numberOf = options?.byFloat === undefined ? shape.integer : shape.double;
      return { value: numberOf(value), increment: numberOf(increment) };
    },
  },
} satisfies Definitions<StringWrites<Sync<Bulk>>>;
