/** Set commands. */
import type { Argument, Bytes } from '../../native/addon.ts';
import {
  argument,
  bytes,
  count,
  integer,
  type OneOrMore,
  pushAll,
  pushCounted,
  withCount,
} from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { countOption, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, OneOrMany, OptionalCount, Reply, Sync, Variant } from '../variants.ts';
import { type Cursor, cursorArgument, pushScanOptions, type ScanOptions } from './scan.ts';

/** Options for `sintercard`. */
export interface SintercardOptions {
  /** Stop counting at this number. Default: 0, no limit. */
  limit?: number | undefined;
}

/** Set commands that read. */
export interface SetReads<F extends Variant> {
  /**
   * Returns whether a value is a member.
   *
   * Redis: `SISMEMBER`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-set value. This applies to all set commands.
   */
  sismember(key: Bytes, member: Argument): Reply<F, boolean>;
  /** Returns whether each value is a member. Redis: `SMISMEMBER`. O(n). */
  smismember(key: Bytes, members: OneOrMore<Argument>): Reply<F, boolean[]>;
  /** Returns all members in unspecified order. Redis: `SMEMBERS`. O(n). */
  smembers(key: Bytes): Reply<F, F['bulk'][]>;
  /** Returns the number of members, or 0 if the key does not exist. Redis: `SCARD`. O(1). */
  scard(key: Bytes): Reply<F, number>;
  /**
   * Returns a random member, or `null` if the key does not exist. With `count`, returns an array of at most `count`
   * distinct members. With a negative `count`, returns exactly `-count` members, which may repeat.
   *
   * Redis: `SRANDMEMBER`. O(1) per member.
   */
  srandmember<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, OneOrMany<C[0], F['bulk']>>;
  /** Returns the union of sets. Redis: `SUNION`. O(members of all sets). */
  sunion(keys: OneOrMore<Bytes>): Reply<F, F['bulk'][]>;
  /** Returns the intersection of sets. Redis: `SINTER`. O(members of the smallest set * sets). */
  sinter(keys: OneOrMore<Bytes>): Reply<F, F['bulk'][]>;
  /**
   * Returns the members of the first set that are in none of the others. Redis: `SDIFF`. O(members of all
   * sets).
   */
  sdiff(keys: OneOrMore<Bytes>): Reply<F, F['bulk'][]>;
  /**
   * Returns the size of the intersection of sets. Redis: `SINTERCARD`. O(members of the smallest set * sets).
   */
  sintercard(keys: OneOrMore<Bytes>, options?: SintercardOptions): Reply<F, number>;
  /**
   * Returns a batch of members and the next cursor. Start with cursor 0. The scan is complete when the returned cursor
   * is `'0'`. A member that exists throughout the scan is returned at least once. `sscanIterator` wraps `sscan`.
   *
   * Redis: `SSCAN`. O(`count`) per call.
   */
  sscan(
    key: Bytes,
    cursor: Cursor,
    options?: ScanOptions,
  ): Reply<F, { cursor: string; members: F['bulk'][] }>;
}

/** Set commands that write. */
export interface SetWrites<F extends Variant> {
  /** Adds members, and returns the number of new ones. Redis: `SADD`. O(1) per member. */
  sadd(key: Bytes, members: OneOrMore<Argument>): Reply<F, number>;
  /** Removes members, and returns how many existed. An empty set is deleted. Redis: `SREM`. O(1) per member. */
  srem(key: Bytes, members: OneOrMore<Argument>): Reply<F, number>;
  /**
   * Moves a member from one set to another. Returns false if it was not in `source`.
   *
   * Redis: `SMOVE`. O(1).
   */
  smove(source: Bytes, destination: Bytes, member: Argument): Reply<F, boolean>;
  /** Stores the result of `sunion` as a set at `destination`, and returns its size. Redis: `SUNIONSTORE`. */
  sunionstore(destination: Bytes, keys: OneOrMore<Bytes>): Reply<F, number>;
  /** Stores the result of `sinter` as a set at `destination`, and returns its size. Redis: `SINTERSTORE`. */
  sinterstore(destination: Bytes, keys: OneOrMore<Bytes>): Reply<F, number>;
  /** Stores the result of `sdiff` as a set at `destination`, and returns its size. Redis: `SDIFFSTORE`. */
  sdiffstore(destination: Bytes, keys: OneOrMore<Bytes>): Reply<F, number>;
  /**
   * Removes and returns a random member, or `null` if the key does not exist. With `count`, returns an array of at most
   * `count` members.
   *
   * Redis: `SPOP`. O(1) per member.
   */
  spop<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, OneOrMany<C[0], F['bulk']>>;
}

const pushSintercardOptions = optionsOf<SintercardOptions>('sintercard', { limit: countOption });

/** The definitions of {@link SetReads}. */
export const setReads = {
  sismember: {
    encode: (key, member) => ['SISMEMBER', bytes(key, 'key'), argument(member, 'member')],
    shape: shape.yes,
  },
  smismember: {
    encode: (key, members) => pushAll(['SMISMEMBER', bytes(key, 'key')], members, 'members', argument),
    shape: shape.arrayOf(shape.yes),
  },
  smembers: { encode: (key) => ['SMEMBERS', bytes(key, 'key')], shape: shape.bulks },
  scard: { encode: (key) => ['SCARD', bytes(key, 'key')], shape: shape.integer },
  srandmember: {
    encode: (key, n) => withCount(['SRANDMEMBER', bytes(key, 'key')], n, integer),
    shape: (reply, [, n]) => (n === undefined ? shape.bulkOrNull(reply) : shape.bulks(reply)),
  },
  sunion: { encode: (keys) => pushAll(['SUNION'], keys, 'keys', bytes), shape: shape.bulks },
  sinter: { encode: (keys) => pushAll(['SINTER'], keys, 'keys', bytes), shape: shape.bulks },
  sdiff: { encode: (keys) => pushAll(['SDIFF'], keys, 'keys', bytes), shape: shape.bulks },
  sintercard: {
    encode: (keys, options) => pushSintercardOptions(pushCounted(['SINTERCARD'], keys), options),
    shape: shape.integer,
  },
  sscan: {
    encode: (key, cursor, options) =>
      pushScanOptions(['SSCAN', bytes(key, 'key'), cursorArgument(cursor)], options),
    shape: (reply) => {
      const { cursor, page } = shape.scanned(reply, shape.bulks);
      return { cursor, members: page };
    },
  },
} satisfies Definitions<SetReads<Sync<Bulk>>>;

/** The definitions of {@link SetWrites}. */
export const setWrites = {
  sadd: {
    encode: (key, members) => pushAll(['SADD', bytes(key, 'key')], members, 'members', argument),
    shape: shape.integer,
  },
  srem: {
    encode: (key, members) => pushAll(['SREM', bytes(key, 'key')], members, 'members', argument),
    shape: shape.integer,
  },
  smove: {
    encode: (source, destination, member) => [
      'SMOVE',
      bytes(source, 'source'),
      bytes(destination, 'destination'),
      argument(member, 'member'),
    ],
    shape: shape.yes,
  },
  sunionstore: {
    encode: (destination, keys) =>
      pushAll(['SUNIONSTORE', bytes(destination, 'destination')], keys, 'keys', bytes),
    shape: shape.integer,
  },
  sinterstore: {
    encode: (destination, keys) =>
      pushAll(['SINTERSTORE', bytes(destination, 'destination')], keys, 'keys', bytes),
    shape: shape.integer,
  },
  sdiffstore: {
    encode: (destination, keys) =>
      pushAll(['SDIFFSTORE', bytes(destination, 'destination')], keys, 'keys', bytes),
    shape: shape.integer,
  },
  spop: {
    encode: (key, n) => withCount(['SPOP', bytes(key, 'key')], n, count),
    shape: (reply, [, n]) => (n === undefined ? shape.bulkOrNull(reply) : shape.bulks(reply)),
  },
} satisfies Definitions<SetWrites<Sync<Bulk>>>;
