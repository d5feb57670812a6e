/** `SORT` and `SORT_RO`. */
import type { Argument, Bytes } from '../../native/addon.ts';
import { bytes, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { bytesOption, flag, limitOption, type OptionEncoders, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';

/**
 * Options for `sort_ro`.
 *
 * `by` and `get` are patterns. A pattern is a key in which the first `*` is replaced by the element, such as
 * `'weight:*'`. With `->` it selects a field of a hash, such as `'user:*->name'`. The pattern `'#'` is the element
 * itself.
 */
export interface SortRoOptions<Get extends OneOrMore<Bytes> | undefined = OneOrMore<Bytes> | undefined> {
  /**
   * Sort by the values of this pattern instead of the elements. Missing values count as 0. With a pattern
   * without `*`, lists keep their order, and sorted sets are ordered by score.
   */
  by?: Bytes | undefined;
  /**
   * Return the values of this pattern instead of the elements. With an array of patterns, return an array for
   * each element.
   */
  get?: Get;
  /** Skip `offset` elements, then return up to `count`; a negative `count` means all. */
  limit?: { offset: number; count: number } | undefined;
  /** Sort in descending order. */
  desc?: boolean | undefined;
  /** Compare bytes instead of numbers. */
  alpha?: boolean | undefined;
}

/** Options for `sort`. */
export interface SortOptions<
  Get extends OneOrMore<Bytes> | undefined = OneOrMore<Bytes> | undefined,
  Store extends Bytes | undefined = Bytes | undefined,
> extends SortRoOptions<Get> {
  /** Store the result in this key as a list, and return its length. Missing values become empty strings. */
  store?: Store;
}

/**
 * The elements. With `get`, the values found for them, `null` if missing. With several patterns, an array for
 * each element.
 */
export type Sorted<Get, B extends Bulk> = Get extends readonly Bytes[]
  ? (B | null)[][]
  : Get extends Bytes
    ? (B | null)[]
    : B[];

/** The sort command that only reads. */
export interface SortReads<F extends Variant> {
  /**
   * Returns the sorted elements of a list, set or sorted set, or an empty array if the key does not exist. With several
   * shards, `by` and `get` must not contain `*`, because their keys can belong to other shards.
   *
   * Redis: `SORT_RO`. O(n * log n).
   * @throws HoldfastError `ERR` if a compared value is not a number and `alpha` is not set; `CROSSSLOT` with several
   * shards.
   */
  sort_ro<const Get extends OneOrMore<Bytes> | undefined = undefined>(
    key: Bytes,
    options?: SortRoOptions<Get>,
  ): Reply<F, Sorted<Get, F['bulk']>>;
}

/** The sort command that can write. */
export interface SortWrites<F extends Variant> {
  /**
   * Like `sort_ro`, but can also store the result in a list. It counts as a write even without `store`, so prefer
   * `sort_ro`.
   *
   * Redis: `SORT`. O(n * log n).
   */
  sort<
    const Get extends OneOrMore<Bytes> | undefined = undefined,
    Store extends Bytes | undefined = undefined,
  >(
    key: Bytes,
    options?: SortOptions<Get, Store>,
  ): Reply<F, Store extends Bytes ? number : Sorted<Get, F['bulk']>>;
}

const readOptions: OptionEncoders<SortRoOptions> = {
  by: bytesOption,
  get: (argv, patterns, _token, name) => {
    const checked = pushAll([], patterns, `option '${name}'`, bytes);
    for (const pattern of checked) argv.push('GET', pattern);
  },
  limit: limitOption,
  desc: flag,
  alpha: flag,
};

const pushSortRoOptions = optionsOf<SortRoOptions>('sort_ro', readOptions);

const pushSortOptions = optionsOf<SortOptions>('sort', { ...readOptions, store: bytesOption });

function shaped(reply: Parameters<typeof shape.bulks>[0], get: OneOrMore<Bytes> | undefined) {
  const values = shape.arrayOf(shape.bulkOrNull)(reply);
  if (!Array.isArray(get)) return values;
  const width = get.length;
  return Array.from({ length: values.length / width }, (_, i) => values.slice(i * width, (i + 1) * width));
}

/** The definitions of {@link SortReads}. */
export const sortReads = {
  sort_ro: {
    encode: (key, options): Argument[] => pushSortRoOptions(['SORT_RO', bytes(key, 'key')], options),
    shape: (reply, [, options]) => shaped(reply, options?.get) as Bulk[],
  },
} satisfies Definitions<SortReads<Sync<Bulk>>>;

/** The definitions of {@link SortWrites}. */
export const sortWrites = {
  sort: {
    encode: (key, options): Argument[] => pushSortOptions(['SORT', bytes(key, 'key')], options),
    shape: (reply, [, options]) =>
      options?.store === undefined ? (shaped(reply, options?.get) as Bulk[]) : shape.integer(reply),
  },
} satisfies Definitions<SortWrites<Sync<Bulk>>>;
