/** Hash commands. */
import { isUint8Array } from 'node:util/types';
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import {
  argument,
  bytes,
  finite,
  instant,
  integer,
  type OneOrMore,
  type Pairs,
  pushAll,
  pushPairs,
  withCount,
} from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { flag, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Chosen, Fields, OneOrMany, OptionalCount, Reply, Sync, Variant } from '../variants.ts';
import { checkCondition, type ExpireCondition } from './keys.ts';
import { type Cursor, cursorArgument, SCAN_OPTIONS, type ScanOptions } from './scan.ts';
import { EXPIRY_OPTIONS, type ExpiryOptions, type GetexOptions } from './strings.ts';

/** A field and its value. */
export type FieldValue<B extends Bulk> = [field: B, value: B];

/** Options for `hrandfield`. */
export interface HrandfieldOptions {
  /** Return `[field, value]` instead of fields. Requires a count. */
  withValues?: boolean | undefined;
}

/** Options for `hscan`. */
export interface HscanOptions extends ScanOptions {
  /**
   * Return `fields` instead of `entries`, so that large values are not copied. Requires Redis 7.4 on a Redis server.
   */
  noValues?: boolean | undefined;
}

/** Options for `hsetex`. Without an expiry or `keepTtl`, the fields lose their expiry. */
export interface HsetexOptions extends ExpiryOptions {
  /** Keep the expiry of each field. */
  keepTtl?: boolean | undefined;
  /** Only set the fields if none of them exists. */
  fnx?: boolean | undefined;
  /** Only set the fields if all of them exist. */
  fxx?: boolean | undefined;
}

type HashPage<NoValues, B extends Bulk> = NoValues extends true
  ? { cursor: string; fields: B[] }
  : { cursor: string; entries: FieldValue<B>[] };

const pushHscanOptions = optionsOf<HscanOptions>('hscan', { ...SCAN_OPTIONS, noValues: flag });

type RandomFields<Values, N extends number | undefined, B extends Bulk> = Values extends true
  ? FieldValue<B>[]
  : OneOrMany<N, B>;

/** Hash commands that read. */
export interface HashReads<F extends Variant> {
  /**
   * Returns the value of a field, or `null` if the field or key does not exist.
   *
   * Redis: `HGET`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-hash value. This applies to all hash commands.
   */
  hget(key: Bytes, field: Bytes): Reply<F, F['bulk'] | null>;
  /**
   * Returns the values of several fields in order, with `null` for each missing field.
   *
   * Redis: `HMGET`. O(n).
   */
  hmget(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, (F['bulk'] | null)[]>;
  /**
   * Returns all fields and values as a plain object, or as a Map in the `bytes` variants. It is
   * empty if the key does not exist. JavaScript orders fields that look like array indexes first.
   *
   * Redis: `HGETALL`. O(n).
   */
  hgetall(key: Bytes): Reply<F, Fields<F['bulk']>>;
  /** Returns whether a field exists. Redis: `HEXISTS`. O(1). */
  hexists(key: Bytes, field: Bytes): Reply<F, boolean>;
  /**
   * Returns the number of fields that have not expired, or 0 if the key does not exist. Redis: `HLEN`. O(1).
   */
  hlen(key: Bytes): Reply<F, number>;
  /**
   * Returns the length of a field's value in bytes, or 0 if the field does not exist. Redis: `HSTRLEN`. O(1).
   */
  hstrlen(key: Bytes, field: Bytes): Reply<F, number>;
  /**
   * Returns a random field, or `null` if the key does not exist. With `count`, returns an array of at most `count`
   * distinct fields. With a negative `count`, returns exactly `-count` fields, which may repeat.
   *
   * Redis: `HRANDFIELD`. O(1) per field.
   */
  hrandfield<How extends [...OptionalCount, options?: HrandfieldOptions | undefined]>(
    key: Bytes,
    ...how: How
  ): Reply<F, RandomFields<Chosen<How[1], 'withValues'>, How[0], F['bulk']>>;
  /** Returns all fields, in the hash's iteration order. Redis: `HKEYS`. O(n). */
  hkeys(key: Bytes): Reply<F, F['bulk'][]>;
  /** Returns all values, in the hash's iteration order. Redis: `HVALS`. O(n). */
  hvals(key: Bytes): Reply<F, F['bulk'][]>;
  /**
   * Returns a batch of fields and the next cursor. Start with cursor 0. The scan is complete when the returned cursor
   * is `'0'`. A field that exists throughout the scan is returned at least once. `hscanIterator` wraps `hscan`.
   *
   * Redis: `HSCAN`. O(`count`) per call.
   */
  hscan<How extends [options?: HscanOptions | undefined]>(
    key: Bytes,
    cursor: Cursor,
    ...how: How
  ): Reply<F, HashPage<Chosen<How[0], 'noValues'>, F['bulk']>>;
  /**
   * Returns each field's TTL in seconds, rounded up. -1: no expiry. -2: the field or key does not exist.
   *
   * Redis: `HTTL` (7.4). O(n).
   */
  httl(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number[]>;
  /** Like {@link httl}, in milliseconds. Redis: `HPTTL` (7.4). */
  hpttl(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number[]>;
  /**
   * Returns each field's expiry as Unix time in seconds, rounded up. -1: no expiry. -2: the field or key does not
   * exist.
   *
   * Redis: `HEXPIRETIME` (7.4). O(n).
   */
  hexpiretime(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number[]>;
  /** Like {@link hexpiretime}, in milliseconds. Redis: `HPEXPIRETIME` (7.4). */
  hpexpiretime(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number[]>;
}

/** Hash commands that write. */
export interface HashWrites<F extends Variant> {
  /**
   * Sets one or several fields, and returns the number of new ones. Removes the expiry of these fields.
   *
   * Redis: `HSET`. O(1) per field.
   */
  hset<T extends object>(
    key: Bytes,
    ...fields: [field: Bytes, value: Argument] | [fields: Pairs<Bytes, Argument, T>]
  ): Reply<F, number>;
  /**
   * Deletes fields, and returns how many existed. Removing the last field deletes the key.
   *
   * Redis: `HDEL`. O(n).
   */
  hdel(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number>;
  /**
   * Adds `by` to an integer field, and returns the sum. A missing field counts as 0. A sum above 2^53 is rounded to the
   * nearest number.
   *
   * Redis: `HINCRBY`. O(1).
   * @throws HoldfastError `ERR` if the value is not an integer or the sum exceeds 64 bits.
   */
  hincrby(key: Bytes, field: Bytes, by: number | bigint): Reply<F, number>;
  /**
   * Adds `by` to a floating-point field, and returns the sum. A missing field counts as 0. As in Redis, the field holds
   * the sum as a long double. If it exceeds 1.8e308, the method returns `Infinity` or `-Infinity`, and `hget` returns
   * all digits.
   *
   * Redis: `HINCRBYFLOAT`. O(1).
   * @throws HoldfastError `ERR` if the value is not a number or the sum exceeds a long double (1.2e4932).
   */
  hincrbyfloat(key: Bytes, field: Bytes, by: number): Reply<F, number>;
  /** Sets a field if it does not exist. Returns whether it was set. Redis: `HSETNX`. O(1). */
  hsetnx(key: Bytes, field: Bytes, value: Argument): Reply<F, boolean>;
  /**
   * Sets a TTL on fields. When the last field expires, the key disappears too.
   *
   * Returns for each field:
   * - 1: the expiry was set
   * - 2: `seconds` is 0, and the field was deleted
   * - 0: the condition is not met
   * - -2: the field or key does not exist
   *
   * Takes the same conditions as `expire`. For `GT` and `LT`, a field with no expiry is treated as having an infinite
   * TTL.
   *
   * Redis: `HEXPIRE` (7.4). O(n).
   * @throws HoldfastError `ERR` for a negative time, or if the milliseconds exceed 46 bits.
   */
  hexpire(
    key: Bytes,
    seconds: number,
    fields: OneOrMore<Bytes>,
    condition?: ExpireCondition,
  ): Reply<F, number[]>;
  /** Like {@link hexpire}, in milliseconds. Redis: `HPEXPIRE` (7.4). */
  hpexpire(
    key: Bytes,
    milliseconds: number,
    fields: OneOrMore<Bytes>,
    condition?: ExpireCondition,
  ): Reply<F, number[]>;
  /**
   * Like {@link hexpire}, with an absolute time: Unix time in seconds, or a Date. A field is deleted (2) if the time
   * has passed.
   *
   * Redis: `HEXPIREAT` (7.4).
   */
  hexpireat(
    key: Bytes,
    at: number | Date,
    fields: OneOrMore<Bytes>,
    condition?: ExpireCondition,
  ): Reply<F, number[]>;
  /** Like {@link hexpireat}, in milliseconds. Redis: `HPEXPIREAT` (7.4). */
  hpexpireat(
    key: Bytes,
    at: number | Date,
    fields: OneOrMore<Bytes>,
    condition?: ExpireCondition,
  ): Reply<F, number[]>;
  /**
   * Removes the expiry of fields. Returns for each: 1 if it had one, -1 if not, -2 if the field or key does
   * not exist.
   *
   * Redis: `HPERSIST` (7.4). O(n).
   */
  hpersist(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, number[]>;
  /**
   * Deletes fields, and returns their values in order, with `null` for each missing field.
   *
   * Redis: `HGETDEL` (8.0). O(n).
   */
  hgetdel(key: Bytes, fields: OneOrMore<Bytes>): Reply<F, (F['bulk'] | null)[]>;
  /**
   * Returns the values of fields like `hmget`, and changes their expiry. An expiry in the past deletes them.
   *
   * Redis: `HGETEX` (8.0). O(n).
   * @throws HoldfastError `ERR` for mutually exclusive options, or for a time that `hexpire` rejects.
   */
  hgetex(key: Bytes, fields: OneOrMore<Bytes>, options?: GetexOptions): Reply<F, (F['bulk'] | null)[]>;
  /**
   * Sets fields together with their expiry. Returns false if `fnx` or `fxx` prevented the write.
   *
   * Redis: `HSETEX` (8.0). O(n).
   * @throws HoldfastError `ERR` as for `hgetex`.
   */
  hsetex<T extends object>(
    key: Bytes,
    fields: Pairs<Bytes, Argument, T>,
    options?: HsetexOptions,
  ): Reply<F, boolean>;
}

function pushFields(
  argv: Argument[],
  first: Bytes | Pairs<Bytes, Argument, object>,
  value: Argument | undefined,
): Argument[] {
  if (typeof first === 'string' || isUint8Array(first)) {
    argv.push(first, argument(value as Argument, 'value'));
    return argv;
  }
  pushPairs(argv, first, 'fields', (field, item, name) => argv.push(field, argument(item, name)));
  if (value !== undefined) throw new TypeError('hset takes all fields in one object, Map or array of pairs');
  return argv;
}

const pushHrandfieldOptions = optionsOf<HrandfieldOptions>('hrandfield', { withValues: flag });

function hrandfieldArgv(
  key: Bytes,
  n: number | undefined,
  options: HrandfieldOptions | undefined,
): Argument[] {
  if (n === undefined && options?.withValues === true) throw new TypeError('withValues needs a count');
  const argv = withCount(['HRANDFIELD', bytes(key, 'key')], n, integer);
  return pushHrandfieldOptions(argv, options);
}

function fieldValues(reply: ReplyValue): FieldValue<Bulk>[] {
  return shape.pairs(reply).map(([field, value]) => [shape.bulk(field), shape.bulk(value)]);
}

/** Appends `FIELDS`, the number of fields, and the fields. */
function pushFieldNames(argv: Argument[], fields: OneOrMore<Bytes>): Argument[] {
  const at = argv.push('FIELDS', 0) - 1;
  pushAll(argv, fields, 'fields', bytes);
  argv[at] = argv.length - at - 1;
  return argv;
}

/** Defines a command that takes the names of fields, and returns an integer for each. */
function numberPerField(command: string) {
  const encode = (key: Bytes, fields: OneOrMore<Bytes>) =>
    pushFieldNames([command, bytes(key, 'key')], fields);
  return { encode, shape: shape.integers };
}

const pushHgetexOptions = optionsOf<GetexOptions>('hgetex', { ...EXPIRY_OPTIONS, persist: flag });
const pushHsetexOptions = optionsOf<HsetexOptions>('hsetex', {
  ...EXPIRY_OPTIONS,
  keepTtl: flag,
  fnx: flag,
  fxx: flag,
});

function hsetexArgv(
  key: Bytes,
  fields: Pairs<Bytes, Argument, object>,
  options: HsetexOptions | undefined,
): Argument[] {
  const argv = pushHsetexOptions(['HSETEX', bytes(key, 'key')], options);
  const start = argv.push('FIELDS', 0);
  pushPairs(argv, fields, 'fields', (field, value, name) => argv.push(field, argument(value, name)));
  argv[start - 1] = (argv.length - start) / 2;
  return argv;
}

function expireArgv(
  argv: Argument[],
  fields: OneOrMore<Bytes>,
  condition: ExpireCondition | undefined,
): Argument[] {
  if (condition !== undefined) argv.push(checkCondition(condition));
  return pushFieldNames(argv, fields);
}

/** The definitions of {@link HashReads}. */
export const hashReads = {
  hget: {
    encode: (key, field) => ['HGET', bytes(key, 'key'), bytes(field, 'field')],
    shape: shape.bulkOrNull,
  },
  hmget: {
    encode: (key, fields) => pushAll(['HMGET', bytes(key, 'key')], fields, 'fields', bytes),
    shape: shape.arrayOf(shape.bulkOrNull),
  },
  hgetall: { encode: (key) => ['HGETALL', bytes(key, 'key')], shape: shape.fields },
  hexists: {
    encode: (key, field) => ['HEXISTS', bytes(key, 'key'), bytes(field, 'field')],
    shape: shape.yes,
  },
  hlen: { encode: (key) => ['HLEN', bytes(key, 'key')], shape: shape.integer },
  hstrlen: {
    encode: (key, field) => ['HSTRLEN', bytes(key, 'key'), bytes(field, 'field')],
    shape: shape.integer,
  },
  hrandfield: {
    encode: hrandfieldArgv,
    shape: (reply, [, n, options]) => {
      if (n === undefined) return shape.bulkOrNull(reply);
      return options?.withValues === true ? fieldValues(reply) : shape.bulks(reply);
    },
  },
  hkeys: { encode: (key) => ['HKEYS', bytes(key, 'key')], shape: shape.bulks },
  hvals: { encode: (key) => ['HVALS', bytes(key, 'key')], shape: shape.bulks },
  hscan: {
    encode: (key, cursor, options) =>
      pushHscanOptions(['HSCAN', bytes(key, 'key'), cursorArgument(cursor)], options),
    shape: (reply, [, , options]) => {
      if (options?.noValues === true) {
        const { cursor, page } = shape.scanned(reply, shape.bulks);
        return { cursor, fields: page };
      }
      const { cursor, page } = shape.scanned(reply, fieldValues);
      return { cursor, entries: page };
    },
  },
  httl: numberPerField('HTTL'),
  hpttl: numberPerField('HPTTL'),
  hexpiretime: numberPerField('HEXPIRETIME'),
  hpexpiretime: numberPerField('HPEXPIRETIME'),
} satisfies Definitions<HashReads<Sync<Bulk>>>;

/** The definitions of {@link HashWrites}. */
export const hashWrites = {
  hset: {
    encode: (key, first, value?) => pushFields(['HSET', bytes(key, 'key')], first, value),
    shape: shape.integer,
  },
  hdel: {
    encode: (key, fields) => pushAll(['HDEL', bytes(key, 'key')], fields, 'fields', bytes),
    shape: shape.integer,
  },
  hincrby: {
    encode: (key, field, by) => ['HINCRBY', bytes(key, 'key'), bytes(field, 'field'), integer(by, 'by')],
    shape: shape.integer,
  },
  hincrbyfloat: {
    encode: (key, field, by) => ['HINCRBYFLOAT', bytes(key, 'key'), bytes(field, 'field'), finite(by, 'by')],
    shape: shape.double,
  },
  hsetnx: {
    encode: (key, field, value) => [
      'HSETNX',
      bytes(key, 'key'),
      bytes(field, 'field'),
      argument(value, 'value'),
    ],
    shape: shape.yes,
  },
  hexpire: {
    encode: (key, seconds, fields, condition) =>
      expireArgv(['HEXPIRE', bytes(key, 'key'), integer(seconds, 'seconds')], fields, condition),
    shape: shape.integers,
  },
  hpexpire: {
    encode: (key, ms, fields, condition) =>
      expireArgv(['HPEXPIRE', bytes(key, 'key'), integer(ms, 'milliseconds')], fields, condition),
    shape: shape.integers,
  },
  hexpireat: {
    encode: (key, at, fields, condition) =>
      expireArgv(['HEXPIREAT', bytes(key, 'key'), instant(at, 1000, 'at')], fields, condition),
    shape: shape.integers,
  },
  hpexpireat: {
    encode: (key, at, fields, condition) =>
      expireArgv(['HPEXPIREAT', bytes(key, 'key'), instant(at, 1, 'at')], fields, condition),
    shape: shape.integers,
  },
  hpersist: numberPerField('HPERSIST'),
  hgetdel: {
    encode: (key, fields) => pushFieldNames(['HGETDEL', bytes(key, 'key')], fields),
    shape: shape.arrayOf(shape.bulkOrNull),
  },
  hgetex: {
    encode: (key, fields, options) =>
      pushFieldNames(pushHgetexOptions(['HGETEX', bytes(key, 'key')], options), fields),
    shape: shape.arrayOf(shape.bulkOrNull),
  },
  hsetex: { encode: hsetexArgv, shape: shape.yes },
} satisfies Definitions<HashWrites<Sync<Bulk>>>;
