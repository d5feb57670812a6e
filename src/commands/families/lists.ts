/** List commands. */
import type { Argument, Bytes } from '../../native/addon.ts';
import {
  argument,
  bytes,
  count,
  integer,
  type OneOrMore,
  oneOf,
  pushAll,
  pushCounted,
  withCount,
} from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { countOption, integerOption, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, OneOrMany, OptionalCount, Reply, Sync, Variant } from '../variants.ts';

/** An end of a list: `left` is the head, `right` the tail. */
export type ListEnd = 'left' | 'right';

/** Options for `lpos`. */
export interface LposOptions<N extends number | undefined = number | undefined> {
  /** Start with this match: 1 is the first from the head, -1 the first from the tail. Default: 1. */
  rank?: number | undefined;
  /** Return an array of at most `count` indexes; 0 means all. Default: a single index, without an array. */
  count?: N;
  /** Maximum number of items to compare. Default: 0, no limit. */
  maxLen?: number | undefined;
}

/** Options for `lmpop`. */
export interface LmpopOptions {
  /** Maximum number of items to pop, at least 1. Default: 1. */
  count?: number | undefined;
}

/** The result of `lmpop`. */
export interface PoppedItems<B extends Bytes = Bytes> {
  /** The list from which the items were popped. */
  key: B;
  /** The items, in the order in which they were popped. */
  items: B[];
}

/** List commands that read. */
export interface ListReads<F extends Variant> {
  /**
   * Returns the number of items, or 0 if the key does not exist.
   *
   * Redis: `LLEN`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-list value. This applies to all list commands.
   */
  llen(key: Bytes): Reply<F, number>;
  /**
   * Returns the items from `start` to `stop`, both inclusive. 0 is the head. Negative indexes count from the
   * tail, -1 is the last item.
   *
   * Redis: `LRANGE`. O(distance of `start` from the nearer end + returned items).
   */
  lrange(key: Bytes, start: number, stop: number): Reply<F, F['bulk'][]>;
  /**
   * Returns the item at an index, or `null`. A negative index counts from the tail. Redis: `LINDEX`.
   * O(distance from the nearer end).
   */
  lindex(key: Bytes, index: number): Reply<F, F['bulk'] | null>;
  /**
   * Returns the index of the first item equal to `value`, or `null`. With `count`, returns an array of
   * indexes.
   *
   * Redis: `LPOS`. O(n).
   * @throws HoldfastError `ERR` for a rank of 0.
   */
  lpos<N extends number | undefined = undefined>(
    key: Bytes,
    value: Argument,
    options?: LposOptions<N>,
  ): Reply<F, N extends number ? number[] : number | null>;
}

/** List commands that write. */
export interface ListWrites<F extends Variant> {
  /**
   * Inserts values at the head one after the other, so the last value becomes the head. Returns the new length.
   *
   * Redis: `LPUSH`. O(1) per value.
   */
  lpush(key: Bytes, values: OneOrMore<Argument>): Reply<F, number>;
  /** Like {@link lpush}, at the tail. Redis: `RPUSH`. */
  rpush(key: Bytes, values: OneOrMore<Argument>): Reply<F, number>;
  /** Like {@link lpush}, but returns 0 if the list does not exist. Redis: `LPUSHX`. */
  lpushx(key: Bytes, values: OneOrMore<Argument>): Reply<F, number>;
  /** Like {@link rpush}, but returns 0 if the list does not exist. Redis: `RPUSHX`. */
  rpushx(key: Bytes, values: OneOrMore<Argument>): Reply<F, number>;
  /**
   * Removes and returns the head, or `null` if the key does not exist. With `count`, returns an array of at most
   * `count` items, empty if the key does not exist. An empty list is deleted.
   *
   * Redis: `LPOP`. O(1) per item.
   */
  lpop<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, OneOrMany<C[0], F['bulk']>>;
  /** Like {@link lpop}, from the tail. Redis: `RPOP`. */
  rpop<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, OneOrMany<C[0], F['bulk']>>;
  /**
   * Removes items from one end of the first non-empty list. Returns them with the list's key, or `null` if all lists
   * are empty.
   *
   * Redis: `LMPOP`. O(keys + items).
   */
  lmpop(
    keys: OneOrMore<Bytes>,
    from: ListEnd,
    options?: LmpopOptions,
  ): Reply<F, PoppedItems<F['bulk']> | null>;
  /**
   * Replaces the item at an index.
   *
   * Redis: `LSET`. O(distance from the nearer end).
   * @throws HoldfastError `ERR` if the key or index does not exist.
   */
  lset(key: Bytes, index: number, value: Argument): Reply<F, void>;
  /**
   * Removes items equal to `value`, and returns the number removed. A positive `count` removes the first
   * `count` matches from the head, a negative one the first `-count` from the tail, 0 all.
   *
   * Redis: `LREM`. O(n).
   */
  lrem(key: Bytes, count: number, value: Argument): Reply<F, number>;
  /** Keeps only the items from `start` to `stop`, as in `lrange`. Redis: `LTRIM`. O(removed items). */
  ltrim(key: Bytes, start: number, stop: number): Reply<F, void>;
  /**
   * Inserts `value` before or after the first item equal to `pivot`, and returns the new length. Returns -1
   * if there is no such item, 0 if the key does not exist.
   *
   * Redis: `LINSERT`. O(n).
   */
  linsert(key: Bytes, where: 'before' | 'after', pivot: Argument, value: Argument): Reply<F, number>;
  /**
   * Moves an item from one end of `source` to one end of `destination`, which can be the same list. Returns
   * the item, or `null` if `source` does not exist.
   *
   * Redis: `LMOVE`. O(1).
   */
  lmove(source: Bytes, destination: Bytes, from: ListEnd, to: ListEnd): Reply<F, F['bulk'] | null>;
}

const pushLposOptions = optionsOf<LposOptions>('lpos', {
  rank: integerOption,
  count: countOption,
  maxLen: countOption,
});

const pushLmpopOptions = optionsOf<LmpopOptions>('lmpop', { count: countOption });

export const ENDS: readonly ListEnd[] = ['left', 'right'];

/** The definitions of {@link ListReads}. */
export const listReads = {
  llen: { encode: (key) => ['LLEN', bytes(key, 'key')], shape: shape.integer },
  lrange: {
    encode: (key, start, stop) => [
      'LRANGE',
      bytes(key, 'key'),
      integer(start, 'start'),
      integer(stop, 'stop'),
    ],
    shape: shape.bulks,
  },
  lindex: {
    encode: (key, index) => ['LINDEX', bytes(key, 'key'), integer(index, 'index')],
    shape: shape.bulkOrNull,
  },
  lpos: {
    encode: (key, value, options) =>
      pushLposOptions(['LPOS', bytes(key, 'key'), argument(value, 'value')], options),
    shape: (reply, [, , options]) =>
      options?.count === undefined ? shape.integerOrNull(reply) : shape.integers(reply),
  },
} satisfies Definitions<ListReads<Sync<Bulk>>>;

/** The definitions of {@link ListWrites}. */
export const listWrites = {
  lpush: {
    encode: (key, values) => pushAll(['LPUSH', bytes(key, 'key')], values, 'values', argument),
    shape: shape.integer,
  },
  rpush: {
    encode: (key, values) => pushAll(['RPUSH', bytes(key, 'key')], values, 'values', argument),
    shape: shape.integer,
  },
  lpushx: {
    encode: (key, values) => pushAll(['LPUSHX', bytes(key, 'key')], values, 'values', argument),
    shape: shape.integer,
  },
  rpushx: {
    encode: (key, values) => pushAll(['RPUSHX', bytes(key, 'key')], values, 'values', argument),
    shape: shape.integer,
  },
  lpop: {
    encode: (key, n) => withCount(['LPOP', bytes(key, 'key')], n, count),
    shape: (reply, [, n]) => (n === undefined ? shape.bulkOrNull(reply) : shape.bulksOrNone(reply)),
  },
  rpop: {
    encode: (key, n) => withCount(['RPOP', bytes(key, 'key')], n, count),
    shape: (reply, [, n]) => (n === undefined ? shape.bulkOrNull(reply) : shape.bulksOrNone(reply)),
  },
  lmpop: {
    encode: (keys, from, options) => {
      const argv = pushCounted(['LMPOP'], keys);
      argv.push(oneOf(from, 'from', ENDS));
      return pushLmpopOptions(argv, options);
    },
    shape: (reply) => {
      if (reply === null) return null;
      const [key, items] = shape.entry(reply);
      return { key: shape.bulk(key), items: shape.bulks(items) };
    },
  },
  lset: {
    encode: (key, index, value) => [
      'LSET',
      bytes(key, 'key'),
      integer(index, 'index'),
      argument(value, 'value'),
    ],
    shape: shape.nothing,
  },
  lrem: {
    encode: (key, n, value) => ['LREM', bytes(key, 'key'), integer(n, 'count'), argument(value, 'value')],
    shape: shape.integer,
  },
  ltrim: {
    encode: (key, start, stop) => [
      'LTRIM',
      bytes(key, 'key'),
      integer(start, 'start'),
      integer(stop, 'stop'),
    ],
    shape: shape.nothing,
  },
  linsert: {
    encode: (key, where, pivot, value) => [
      'LINSERT',
      bytes(key, 'key'),
      oneOf(where, 'where', ['before', 'after']),
      argument(pivot, 'pivot'),
      argument(value, 'value'),
    ],
    shape: shape.integer,
  },
  lmove: {
    encode: (source, destination, from, to) => [
      'LMOVE',
      bytes(source, 'source'),
      bytes(destination, 'destination'),
      oneOf(from, 'from', ENDS),
      oneOf(to, 'to', ENDS),
    ],
    shape: shape.bulkOrNull,
  },
} satisfies Definitions<ListWrites<Sync<Bulk>>>;
