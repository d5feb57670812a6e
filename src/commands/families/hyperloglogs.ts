/**
 * HyperLogLog commands: estimate the number of distinct elements with a standard error of 0.81 %, in at most 12 KiB.
 */
import type { Argument, Bytes } from '../../native/addon.ts';
import { argument, bytes, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';

/** HyperLogLog commands that read. */
export interface HyperloglogReads<F extends Variant> {
  /**
   * Returns the approximate number of distinct elements in one or several keys, or 0 if none exists. Unlike Redis, it
   * does not cache the count in the key, because it is a read.
   *
   * Redis: `PFCOUNT`. O(1) per key, but reads 16,384 registers.
   * @throws HoldfastError `WRONGTYPE` if a key holds a non-HyperLogLog value (this applies to all HyperLogLog
   * commands); `INVALIDOBJ` if it is damaged.
   */
  pfcount(keys: OneOrMore<Bytes>): Reply<F, number>;
}

/** HyperLogLog commands that write. */
export interface HyperloglogWrites<F extends Variant> {
  /**
   * Adds elements. Returns false if they changed nothing, because all of them were probably added before. Without
   * elements, creates the key if it does not exist.
   *
   * Redis: `PFADD`. O(1) per element.
   */
  pfadd(key: Bytes, elements?: Argument | readonly Argument[]): Reply<F, boolean>;
  /**
   * Adds the elements of `sources` to `destination`.
   *
   * Redis: `PFMERGE`. O(1) per key, but reads 16,384 registers.
   */
  pfmerge(destination: Bytes, sources: OneOrMore<Bytes>): Reply<F, void>;
}

/** The definitions of {@link HyperloglogReads}. */
export const hyperloglogReads = {
  pfcount: { encode: (keys) => pushAll(['PFCOUNT'], keys, 'keys', bytes), shape: shape.integer },
} satisfies Definitions<HyperloglogReads<Sync<Bulk>>>;

/** The definitions of {@link HyperloglogWrites}. */
export const hyperloglogWrites = {
  pfadd: {
    encode: (key, elements) => {
      const argv: Argument[] = ['PFADD', bytes(key, 'key')];
      const none = elements === undefined || (Array.isArray(elements) && elements.length === 0);
      return none ? argv : pushAll(argv, elements, 'elements', argument);
    },
    shape: shape.yes,
  },
  pfmerge: {
    encode: (destination, sources) =>
      pushAll(['PFMERGE', bytes(destination, 'destination')], sources, 'sources', bytes),
    shape: shape.nothing,
  },
} satisfies Definitions<HyperloglogWrites<Sync<Bulk>>>;
