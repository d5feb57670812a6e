/** String commands. */
import type { Argument, Bytes, ReplyValue } from '../../native/addon.js';
import {
  argument,
  bytes,
  finite,
  integer,
  type OneOrMore,
  type Pairs,
  pushAll,
  pushPairs,
} from '../arguments.js';
import type { Definitions } from '../definition.js';
import {
  countOption,
  flag,
  integerOption,
  millisecondsOption,
  optionsOf,
  secondsOption,
} from '../options.js';
import * as shape from '../shapes.js';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.js';

/**
 * When a value expires: at most one of these. Without any, `set` removes an existing expiry and `getex` keeps
 * it.
 */
export interface ExpiryOptions {
  /** Expire after this number of seconds. */
  ex?: number | undefined;
  /** Expire after this number of milliseconds. */
  px?: number | undefined;
  /** Expire at this time: Unix time in seconds, or a Date. */
  exAt?: number | Date | undefined;
  /** Expire at this time: Unix time in milliseconds, or a Date. */
  pxAt?: number | Date | undefined;
}

/** Options of `set`. */
export interface SetOptions<Get extends Flag = Flag> extends ExpiryOptions {
  /** Keep the expiry of the key. Default: false, the expiry is removed. */
  keepTtl?: boolean | undefined;
  /** Only set the key if it does not exist. */
  nx?: boolean | undefined;
  /** Only set the key if it exists. */
  xx?: boolean | undefined;
  /** Return the previous value instead of whether the key was set. */
  get?: Get;
}

/** Options of `compareAndSet`. */
export type CompareAndSetOptions = Omit<SetOptions, 'nx' | 'xx' | 'get'>;

/** Options of `getex`. */
export interface GetexOptions extends ExpiryOptions {
  /** Remove the expiry. */
  persist?: boolean | undefined;
}

/** Options of `lcs`. */
export interface LcsOptions<Len extends Flag = Flag, Idx extends Flag = Flag> {
  /** Return only the length. */
  len?: Len;
  /** Return the length and the positions of all matching ranges. Not with `len`. */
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
   * @throws HoldfastError `WRONGTYPE` if the key holds no string.
   */
  get(key: Bytes): Reply<F, F['bulk'] | null>;
  /**
   * Returns the values of several keys in order, with `null` for each key that does not exist or holds no
   * string.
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
   * Returns the bytes from `start` to `end`, both inclusive. Negative positions count from the end, -1 is the
   * last byte. If the range cuts a UTF-8 character, the string contains replacement characters.
   *
   * Redis: `GETRANGE`. O(n) for n returned bytes.
   * @throws HoldfastError `WRONGTYPE`.
   */
  getrange(key: Bytes, start: number, end: number): Reply<F, F['bulk']>;
  /**
   * Returns the longest common subsequence of two strings. With `len` it returns the length, with `idx` the
   * positions of the matching ranges.
   *
   * Redis: `LCS`. O(n * m). Needs n * m / 8 bytes of memory.
   * @throws HoldfastError `ERR` if a key holds no string, or if n * m exceeds 2^27.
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
   * Sets a key to a string. An existing value of any type is replaced. Returns whether the key was set, which
   * `nx` and `xx` can prevent. With `get: true`, returns the previous value or `null`.
   *
   * Redis: `SET`. O(1).
   * @throws HoldfastError `ERR` for options that exclude each other or an invalid expiry; `WRONGTYPE` if
   * `get` finds another type.
   */
  set<Get extends Flag = false>(
    key: Bytes,
    value: Argument,
    options?: SetOptions<Get>,
  ): Reply<F, Get extends true ? F['bulk'] | null : boolean>;
  /**
   * Sets a key only if its value equals `expected`. `null` expects that the key does not exist. Returns whether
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
   * Adds 1 to an integer, and returns the sum. A missing key counts as 0. A sum above 2^53 is rounded to the
   * nearest number; `call` returns it exactly.
   *
   * Redis: `INCR`. O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the value is no integer or the sum exceeds 64 bits.
   */
  incr(key: Bytes): Reply<F, number>;
  /** Like {@link incr}, but subtracts 1. Redis: `DECR`. */
  decr(key: Bytes): Reply<F, number>;
  /** Like {@link incr}, but adds `by`. Redis: `INCRBY`. */
  incrby(key: Bytes, by: number | bigint): Reply<F, number>;
  /** Like {@link incr}, but subtracts `by`. Redis: `DECRBY`. */
  decrby(key: Bytes, by: number | bigint): Reply<F, number>;
  /**
   * Adds `by` to a number that may have a fraction, and returns the sum. A missing key counts as 0. As in
   * Redis, the key holds the sum as a long double. If it exceeds 1.8e308, the method returns `Infinity` or
   * `-Infinity`, and `get` returns all digits.
   *
   * Redis: `INCRBYFLOAT`. O(1).
   * @throws HoldfastError `WRONGTYPE`; `ERR` if the value is no number or the sum exceeds a long double
   * (1.2e4932).
   */
  incrbyfloat(key: Bytes, by: number): Reply<F, number>;
}

const expiry = {
  ex: integerOption,
  px: integerOption,
  exAt: secondsOption,
  pxAt: millisecondsOption,
};

const pushSetOptions = optionsOf<SetOptions>('set', {
  ...expiry,
  keepTtl: flag,
  nx: flag,
  xx: flag,
  get: flag,
});
const pushCompareOptions = optionsOf<CompareAndSetOptions>('compareAndSet', { ...expiry, keepTtl: flag });
const pushGetexOptions = optionsOf<GetexOptions>('getex', { ...expiry, persist: flag });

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

/** The definitions of {@link StringReads}. */
export const stringReads = {
  get: { encode: (key) => ['GET', bytes(key, 'key')], shape: shape.bulkOrNull },
  mget: {
    encode: (keys) => pushAll(['MGET'], keys, 'keys', bytes),
    shape: shape.arrayOf(shape.bulkOrNull),
  },
  strlen: { encode: (key) => ['STRLEN', bytes(key, 'key')], shape: shape.integer },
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
      pushSetOptions(['SET', bytes(key, 'key'), argument(value, 'value')], options),
    shape: (reply, [, , options]) => (options?.get === true ? shape.bulkOrNull(reply) : reply !== null),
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
  getdel: { encode: (key) => ['GETDEL', bytes(key, 'key')], shape: shape.bulkOrNull },
  getex: {
    encode: (key, options) => pushGetexOptions(['GETEX', bytes(key, 'key')], options),
    shape: shape.bulkOrNull,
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
} satisfies Definitions<StringWrites<Sync<Bulk>>>;
