/** Commands for keys of any type, and for the whole keyspace. */
import { HoldfastError } from '../../base/errors.ts';
import type { Argument, Bytes } from '../../native/addon.ts';
import { bytes, instant, integer, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { bytesOption, choice, countOption, flag, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';
import { type Cursor, cursorArgument, type ScanOptions } from './scan.ts';

/** The type of a key's value, or `none` if the key does not exist. */
export type KeyType = 'none' | 'string' | 'hash' | 'list' | 'set' | 'zset' | 'stream';

/**
 * When `expire` changes an expiry. `NX`: only if the key has none. `XX`: only if it has one. `GT`: only if
 * the new one is later. `LT`: only if the new one is earlier.
 */
export type ExpireCondition = 'NX' | 'XX' | 'GT' | 'LT';

/** Options for `scan`. */
export interface KeyScanOptions extends ScanOptions {
  /** Return only keys of this type. */
  type?: Exclude<KeyType, 'none'> | undefined;
}

/** Options for `copy`. */
export interface CopyOptions {
  /** Replace the destination if it exists. */
  replace?: boolean | undefined;
}

/** Key commands that read. */
export interface KeyReads<F extends Variant> {
  /** Returns the number of keys that exist. A repeated key counts each time. Redis: `EXISTS`. O(n). */
  exists(keys: OneOrMore<Bytes>): Reply<F, number>;
  /** Like {@link exists}. Redis: `TOUCH`. */
  touch(keys: OneOrMore<Bytes>): Reply<F, number>;
  /** Returns the type of a key's value. Redis: `TYPE`. O(1). */
  type(key: Bytes): Reply<F, KeyType>;
  /**
   * Returns a key's TTL rounded to seconds, -1 if it has no expiry, or -2 if the key does not exist. Redis: `TTL`.
   * O(1).
   */
  ttl(key: Bytes): Reply<F, number>;
  /**
   * Returns a key's TTL in milliseconds, -1 if it has no expiry, or -2 if the key does not exist. Redis: `PTTL`. O(1).
   */
  pttl(key: Bytes): Reply<F, number>;
  /**
   * Returns the Unix time in seconds at which a key expires, -1 if it has no expiry, or -2 if the key does not exist.
   *
   * Redis: `EXPIRETIME`. O(1).
   */
  expiretime(key: Bytes): Reply<F, number>;
  /** Like {@link expiretime}, in milliseconds. Redis: `PEXPIRETIME`. */
  pexpiretime(key: Bytes): Reply<F, number>;
  /**
   * Returns a batch of keys and the next cursor. Start with cursor 0. The scan is complete when the returned cursor is
   * `'0'`. A key that exists throughout the scan is returned at least once. `scanIterator` wraps `scan`.
   *
   * Redis: `SCAN`. O(`count`) per call.
   */
  scan(cursor: Cursor, options?: KeyScanOptions): Reply<F, { cursor: string; keys: F['bulk'][] }>;
  /**
   * Returns all keys that match a glob pattern. It examines every key, so use `scan` for large keyspaces. Not
   * atomic, except in a transaction: keys that are added or deleted meanwhile may be missing or included.
   *
   * Redis: `KEYS`. O(n) for n keys in the keyspace.
   */
  keys(pattern: Bytes): Reply<F, F['bulk'][]>;
  /**
   * Returns a random key, or `null` if there is none. Atomic only in a transaction. Redis: `RANDOMKEY`. O(1).
   */
  randomkey(): Reply<F, F['bulk'] | null>;
  /** Returns the number of keys. Atomic only in a transaction. Redis: `DBSIZE`. O(1). */
  dbsize(): Reply<F, number>;
}

/** Key commands that write. */
export interface KeyWrites<F extends Variant> {
  /**
   * Deletes keys, and returns how many existed. Redis: `DEL`. O(n) for n keys and elements of collections.
   */
  del(keys: OneOrMore<Bytes>): Reply<F, number>;
  /** Like {@link del}. Redis: `UNLINK`. */
  unlink(keys: OneOrMore<Bytes>): Reply<F, number>;
  /**
   * Sets the expiry of a key. If `seconds` is 0 or negative, the key is deleted immediately. Returns false if the key
   * does not exist, or if the condition is not met.
   *
   * Redis: `EXPIRE`. O(1).
   * @throws HoldfastError `ERR` for a time that exceeds 64 bits.
   */
  expire(key: Bytes, seconds: number, condition?: ExpireCondition): Reply<F, boolean>;
  /** Like {@link expire}, in milliseconds. Redis: `PEXPIRE`. */
  pexpire(key: Bytes, milliseconds: number, condition?: ExpireCondition): Reply<F, boolean>;
  /** Like {@link expire}, with an absolute time: Unix time in seconds, or a Date. Redis: `EXPIREAT`. */
  expireat(key: Bytes, at: number | Date, condition?: ExpireCondition): Reply<F, boolean>;
  /** Like {@link expire}, with an absolute time: Unix time in milliseconds, or a Date. Redis: `PEXPIREAT`. */
  pexpireat(key: Bytes, at: number | Date, condition?: ExpireCondition): Reply<F, boolean>;
  /** Removes the expiry of a key. Returns whether it had one. Redis: `PERSIST`. O(1). */
  persist(key: Bytes): Reply<F, boolean>;
  /**
   * Renames a key. The expiry is kept. A key that already has the new name is replaced.
   *
   * Redis: `RENAME`. O(1).
   * @throws HoldfastError `ERR` if `key` does not exist.
   */
  rename(key: Bytes, newKey: Bytes): Reply<F, void>;
  /**
   * Like {@link rename}, but only if `newKey` does not exist. Returns whether it was renamed. Redis:
   * `RENAMENX`.
   */
  renamenx(key: Bytes, newKey: Bytes): Reply<F, boolean>;
  /**
   * Copies a value with its expiry. Returns false if `source` does not exist, or if `destination` exists and
   * `replace` is not set.
   *
   * Redis: `COPY`. O(n) for the size of the value.
   */
  copy(source: Bytes, destination: Bytes, options?: CopyOptions): Reply<F, boolean>;
  /** Deletes all keys. Redis: `FLUSHALL`. O(n) for n keys. */
  flushall(): Reply<F, void>;
}

const pushType = choice<Exclude<KeyType, 'none'>>({
  string: 'string',
  hash: 'hash',
  list: 'list',
  set: 'set',
  zset: 'zset',
  stream: 'stream',
});

const pushKeyScanOptions = optionsOf<KeyScanOptions>('scan', {
  match: bytesOption,
  count: countOption,
  type: (argv, type, token, name) => {
    argv.push(token);
    pushType(argv, type, token, name);
  },
});

const pushCopyOptions = optionsOf<CopyOptions>('copy', { replace: flag });

const CONDITIONS: readonly string[] = ['NX', 'XX', 'GT', 'LT'];

/** Throws if the condition is invalid. */
export function checkCondition(condition: ExpireCondition): ExpireCondition {
  if (CONDITIONS.includes(condition)) return condition;
  throw new TypeError(`condition must be one of: ${CONDITIONS.join(', ')}`);
}

function expireArgv(
  name: string,
  key: Bytes,
  time: Argument,
  condition: ExpireCondition | undefined,
): Argument[] {
  const argv = [name, bytes(key, 'key'), time];
  return condition === undefined ? argv : [...argv, checkCondition(condition)];
}

const KEY_TYPES: readonly KeyType[] = ['none', 'string', 'hash', 'list', 'set', 'zset', 'stream'];

function keyType(reply: Parameters<typeof shape.text>[0]): KeyType {
  const type = shape.text(reply);
  const known = KEY_TYPES.find((one) => one === type);
  if (known !== undefined) return known;
  throw new HoldfastError('PROTOCOL', `unexpected reply: unknown type '${type}'`);
}

/** The definitions of {@link KeyReads}. */
export const keyReads = {
  exists: { encode: (keys) => pushAll(['EXISTS'], keys, 'keys', bytes), shape: shape.integer },
  touch: { encode: (keys) => pushAll(['TOUCH'], keys, 'keys', bytes), shape: shape.integer },
  type: { encode: (key) => ['TYPE', bytes(key, 'key')], shape: keyType },
  ttl: { encode: (key) => ['TTL', bytes(key, 'key')], shape: shape.integer },
  pttl: { encode: (key) => ['PTTL', bytes(key, 'key')], shape: shape.integer },
  expiretime: { encode: (key) => ['EXPIRETIME', bytes(key, 'key')], shape: shape.integer },
  pexpiretime: { encode: (key) => ['PEXPIRETIME', bytes(key, 'key')], shape: shape.integer },
  scan: {
    encode: (cursor, options) => pushKeyScanOptions(['SCAN', cursorArgument(cursor)], options),
    shape: (reply) => {
      const { cursor, page } = shape.scanned(reply, shape.bulks);
      return { cursor, keys: page };
    },
  },
  keys: { encode: (pattern) => ['KEYS', bytes(pattern, 'pattern')], shape: shape.bulks },
  randomkey: { encode: () => ['RANDOMKEY'], shape: shape.bulkOrNull },
  dbsize: { encode: () => ['DBSIZE'], shape: shape.integer },
} satisfies Definitions<KeyReads<Sync<Bulk>>>;

/** The definitions of {@link KeyWrites}. */
export const keyWrites = {
  del: { encode: (keys) => pushAll(['DEL'], keys, 'keys', bytes), shape: shape.integer },
  unlink: { encode: (keys) => pushAll(['UNLINK'], keys, 'keys', bytes), shape: shape.integer },
  expire: {
    encode: (key, seconds, condition) => expireArgv('EXPIRE', key, integer(seconds, 'seconds'), condition),
    shape: shape.yes,
  },
  pexpire: {
    encode: (key, ms, condition) => expireArgv('PEXPIRE', key, integer(ms, 'milliseconds'), condition),
    shape: shape.yes,
  },
  expireat: {
    encode: (key, at, condition) => expireArgv('EXPIREAT', key, instant(at, 1000, 'at'), condition),
    shape: shape.yes,
  },
  pexpireat: {
    encode: (key, at, condition) => expireArgv('PEXPIREAT', key, instant(at, 1, 'at'), condition),
    shape: shape.yes,
  },
  persist: { encode: (key) => ['PERSIST', bytes(key, 'key')], shape: shape.yes },
  rename: {
    encode: (key, newKey) => ['RENAME', bytes(key, 'key'), bytes(newKey, 'newKey')],
    shape: shape.nothing,
  },
  renamenx: {
    encode: (key, newKey) => ['RENAMENX', bytes(key, 'key'), bytes(newKey, 'newKey')],
    shape: shape.yes,
  },
  copy: {
    encode: (source, destination, options) =>
      pushCopyOptions(['COPY', bytes(source, 'source'), bytes(destination, 'destination')], options),
    shape: shape.yes,
  },
  flushall: { encode: () => ['FLUSHALL'], shape: shape.nothing },
} satisfies Definitions<KeyWrites<Sync<Bulk>>>;
