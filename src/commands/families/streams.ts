/** Stream commands. */

import { trueOrFalse } from '../../base/option-checks.ts';
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import {
  argument,
  bytes,
  count,
  type OneOrMore,
  type Pairs,
  pushAll,
  pushCounted,
  pushPairs,
} from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { bytesOption, checkNames, choice, countOption, flag, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.ts';
import type { FieldValue } from './hashes.ts';

/**
 * An entry of a stream. Fields keep their order and can repeat. If none repeats, use
 * `Object.fromEntries(entry.fields)`.
 */
export interface StreamEntry<B extends Bulk = Bulk> {
  /** Unix time in milliseconds and a sequence number, such as `'1700000000000-0'`. */
  id: string;
  /** Fields and values. Empty if a delivered entry was deleted afterwards. */
  fields: FieldValue<B>[];
  /** Only with the option `claim` of `xreadgroup`: milliseconds since the previous delivery, or 0 for a new entry. */
  idleMs?: number;
  /** Only with the option `claim` of `xreadgroup`: the number of previous deliveries. */
  deliveries?: number;
}

/** Entries of one of several streams. */
export interface StreamEntries<B extends Bulk = Bulk> {
  /** Key of the stream. */
  key: B;
  entries: StreamEntry<B>[];
}

/**
 * What happens to an entry that a consumer group has not read or not acknowledged yet:
 * - `'keepRef'`: it is deleted, and its id stays pending in the groups that have received it
 * - `'delRef'`: it is deleted, and no longer pending in any group
 * - `'acked'`: it stays, so that only entries that all groups have processed are deleted. Trimming visits
 *   each pending entry that it skips, so a consumer that never acknowledges makes it slow
 */
export type DeletionPolicy = 'keepRef' | 'delRef' | 'acked';

/** Options for `xdelex` and `xackdel`. */
export interface StreamDeleteOptions {
  /** How consumer groups affect the deletion (Redis 8.2). Default: `'keepRef'`. */
  policy?: DeletionPolicy | undefined;
}

/** Which of the oldest entries to delete: `maxLen` or `minId`, not both. */
export interface StreamTrimOptions extends StreamDeleteOptions {
  /** Keep this many of the newest entries. */
  maxLen?: number | undefined;
  /** Keep entries with this id or a greater one. */
  minId?: string | undefined;
  /** Delete only whole blocks, which is faster, but can keep more entries. Default: false. */
  approximate?: boolean | undefined;
  /** With `approximate`: maximum number of entries to delete, 0 for no limit. Default: 10,000. */
  limit?: number | undefined;
}

/** Options for `xadd`. */
export interface XaddOptions<Nomkstream extends Flag = Flag> extends StreamTrimOptions {
  /**
   * The id, greater than that of any earlier entry. `'<ms>-*'` generates the sequence number. Default: `'*'`,
   * generated from the current time.
   */
  id?: string | undefined;
  /** If the stream does not exist, return `null` instead of creating it. Default: false. */
  nomkstream?: Nomkstream;
}

/** Options for `xrange` and `xrevrange`. */
export interface XrangeOptions {
  /** Maximum number of entries. Default: all. */
  count?: number | undefined;
}

/** Options for `xread`. */
export interface XreadOptions {
  /** Maximum number of entries from each stream. Default: all. */
  count?: number | undefined;
}

/** Options for `xsetid`. */
export interface XsetidOptions {
  /** Number of entries ever added. */
  entriesAdded?: number | undefined;
  /** Greatest id that was deleted. */
  maxDeletedId?: string | undefined;
}

/** The result of `xinfoStream`. */
export interface StreamInfo<B extends Bulk = Bulk> {
  /** Number of entries. */
  length: number;
  /** Number of blocks with entries. */
  radixTreeKeys: number;
  /** Number of nodes, counting both the entry blocks and their index. */
  radixTreeNodes: number;
  /** Greatest id ever added. */
  lastGeneratedId: string;
  /** Greatest id that was deleted. */
  maxDeletedEntryId: string;
  /** Number of entries ever added. */
  entriesAdded: number;
  /** Id of the first entry; `'0-0'` if there is none. */
  recordedFirstEntryId: string;
  /** Number of consumer groups. */
  groups: number;
  /** The first entry, or `null`. */
  firstEntry: StreamEntry<B> | null;
  /** The last entry, or `null`. */
  lastEntry: StreamEntry<B> | null;
}

/** Stream commands that read. */
export interface StreamReads<F extends Variant> {
  /**
   * Returns the number of entries, or 0 if the key does not exist.
   *
   * Redis: `XLEN`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-stream value. This applies to all stream commands.
   */
  xlen(key: Bytes): Reply<F, number>;
  /**
   * Returns the entries with ids from `start` to `end`, both inclusive. `'-'` is the first id, `'+'` the
   * last, and `'(1-0'` excludes 1-0. An id without a sequence number stands for its whole millisecond.
   *
   * Redis: `XRANGE`. O(log n + returned entries).
   */
  xrange(key: Bytes, start: string, end: string, options?: XrangeOptions): Reply<F, StreamEntry<F['bulk']>[]>;
  /** Like {@link xrange}, in descending order. Redis: `XREVRANGE`. */
  xrevrange(
    key: Bytes,
    end: string,
    start: string,
    options?: XrangeOptions,
  ): Reply<F, StreamEntry<F['bulk']>[]>;
  /**
   * Returns the entries after an id from several streams. `streams` maps each key to an id. `'$'` is the last id of a
   * stream, `'+'` returns its last entry. Streams without matches are omitted. Does not block.
   *
   * Redis: `XREAD`. O(log n + returned entries) per stream.
   */
  xread(streams: Pairs<Bytes, string>, options?: XreadOptions): Reply<F, StreamEntries<F['bulk']>[]>;
  /**
   * Returns counters and the first and last entry of a stream. `call('XINFO', 'STREAM', key, 'FULL')` returns
   * more.
   *
   * Redis: `XINFO STREAM`. O(1).
   * @throws HoldfastError `ERR` if the key does not exist.
   */
  xinfoStream(key: Bytes): Reply<F, StreamInfo<F['bulk']>>;
}

/** Stream commands that write. */
export interface StreamWrites<F extends Variant> {
  /**
   * Adds an entry, and returns its id. With options, also deletes old entries.
   *
   * Redis: `XADD`. O(1), and O(n) for n deleted or skipped entries.
   * @throws HoldfastError `ERR` if the id is not greater than all earlier ones.
   */
  xadd<Nomkstream extends Flag = false, T extends object = never>(
    key: Bytes,
    fields: Pairs<Bytes, Argument, T>,
    options?: XaddOptions<Nomkstream>,
  ): Reply<F, Nomkstream extends true ? string | null : string>;
  /** Deletes entries, and returns how many existed. An empty stream is kept. Redis: `XDEL`. O(log n) per entry. */
  xdel(key: Bytes, ids: OneOrMore<string>): Reply<F, number>;
  /**
   * Deletes entries according to a consumer group `policy`. Returns for each id: 1 if the entry was deleted, -1 if it
   * does not exist, and 2 if the `'acked'` policy prevented the deletion.
   *
   * Redis: `XDELEX` (8.2). O(log n) per entry and group.
   */
  xdelex(key: Bytes, ids: OneOrMore<string>, options?: StreamDeleteOptions): Reply<F, number[]>;
  /**
   * Acknowledges entries in a group, and deletes them. Returns for each id: 1 if it was acknowledged and deleted, and
   * -1 if it was not pending in the group. 2 means that it was acknowledged, but the `'acked'` policy has kept it for
   * another group.
   *
   * Redis: `XACKDEL` (8.2). O(log n) per entry and group.
   */
  xackdel(
    key: Bytes,
    group: Bytes,
    ids: OneOrMore<string>,
    options?: StreamDeleteOptions,
  ): Reply<F, number[]>;
  /** Deletes the oldest entries, and returns how many were removed. Redis: `XTRIM`. O(deleted or skipped entries). */
  xtrim(key: Bytes, options: StreamTrimOptions): Reply<F, number>;
  /**
   * Sets the last id of a stream. The next entry must have a greater one.
   *
   * Redis: `XSETID`. O(1).
   * @throws HoldfastError `ERR` if the key does not exist, or if an entry has a greater id.
   */
  xsetid(key: Bytes, id: string, options?: XsetidOptions): Reply<F, void>;
}

const TRIM_NAMES = ['maxLen', 'minId', 'approximate', 'limit', 'policy'] as const;

const pushPolicy = choice<DeletionPolicy>({ keepRef: 'KEEPREF', delRef: 'DELREF', acked: 'ACKED' });
const pushXdelexOptions = optionsOf<StreamDeleteOptions>('xdelex', { policy: pushPolicy });
const pushXackdelOptions = optionsOf<StreamDeleteOptions>('xackdel', { policy: pushPolicy });

/** Appends `IDS`, the number of ids, and the ids. */
function pushIds(argv: Argument[], ids: OneOrMore<string>): Argument[] {
  argv.push('IDS');
  return pushCounted(argv, ids, 'ids');
}

/** Appends the trim options in the order that Redis requires. */
function pushTrimming(argv: Argument[], options: StreamTrimOptions): Argument[] {
  const { maxLen, minId, approximate = false, limit, policy } = options;
  const sign = trueOrFalse(approximate, "option 'approximate'") ? '~' : '=';
  if (maxLen !== undefined) argv.push('MAXLEN', sign, count(maxLen, "option 'maxLen'"));
  if (minId !== undefined) argv.push('MINID', sign, bytes(minId, "option 'minId'"));
  if (approximate && maxLen === undefined && minId === undefined) {
    throw new TypeError("option 'approximate' needs maxLen or minId");
  }
  if (limit !== undefined) argv.push('LIMIT', count(limit, "option 'limit'"));
  if (policy !== undefined) pushPolicy(argv, policy, 'POLICY', 'policy');
  return argv;
}

function xaddArgv(
  key: Bytes,
  fields: Pairs<Bytes, Argument, object>,
  given: XaddOptions | undefined,
): Argument[] {
  const options = given ?? {};
  checkNames('xadd', options, [...TRIM_NAMES, 'id', 'nomkstream']);
  const argv: Argument[] = ['XADD', bytes(key, 'key')];
  flag(argv, options.nomkstream ?? false, 'NOMKSTREAM', 'nomkstream');
  pushTrimming(argv, options).push(bytes(options.id ?? '*', "option 'id'"));
  return pushPairs(argv, fields, 'fields', (field, value, name) => argv.push(field, argument(value, name)));
}

/** Appends the keys and then their ids. */
export function pushStreams(argv: Argument[], streams: Pairs<Bytes, string>): Argument[] {
  const ids: Argument[] = [];
  argv.push('STREAMS');
  pushPairs(argv, streams, 'streams', (key, id, name) => {
    argv.push(key);
    ids.push(bytes(id, name));
  });
  for (const id of ids) argv.push(id);
  return argv;
}

const pushCount = optionsOf<XrangeOptions>('xrange', { count: countOption });
const pushXreadOptions = optionsOf<XreadOptions>('xread', { count: countOption });
const pushXsetidOptions = optionsOf<XsetidOptions>('xsetid', {
  entriesAdded: countOption,
  maxDeletedId: bytesOption,
});
function entry(reply: ReplyValue): StreamEntry {
  const [id, fields, idleMs = null, deliveries] = shape.items(reply);
  const pairs = fields === null || fields === undefined ? [] : shape.pairs(fields);
  return {
    id: shape.text(id ?? null),
    fields: pairs.map(([field, value]) => [shape.bulk(field), shape.bulk(value)]),
    ...(deliveries !== undefined && { idleMs: shape.integer(idleMs), deliveries: shape.integer(deliveries) }),
  };
}

export const entries = shape.arrayOf(entry);

function entriesOrNone(reply: ReplyValue): StreamEntry[] {
  return reply === null ? [] : entries(reply);
}

/** Converts the reply of `XREAD`. `null` becomes an empty array. */
export function entriesByKey(reply: ReplyValue): StreamEntries[] {
  if (reply === null) return [];
  return shape.pairs(reply).map(([key, found]) => ({ key: shape.bulk(key), entries: entries(found) }));
}

export function textOrNull(reply: ReplyValue): string | null {
  return reply === null ? null : shape.text(reply);
}

/** Returns a function that looks up a value of an `XINFO` reply by name. */
export function factsOf(reply: ReplyValue): (name: string) => ReplyValue {
  const facts = new Map(shape.pairs(reply).map(([name, value]) => [shape.text(name), value]));
  return (name) => facts.get(name) ?? null;
}

function streamInfo(reply: ReplyValue): StreamInfo {
  const fact = factsOf(reply);
  const entryOrNull = (name: string): StreamEntry | null => {
    const found = fact(name);
    return found === null ? null : entry(found);
  };
  return {
    length: shape.integer(fact('length')),
    radixTreeKeys: shape.integer(fact('radix-tree-keys')),
    radixTreeNodes: shape.integer(fact('radix-tree-nodes')),
    lastGeneratedId: shape.text(fact('last-generated-id')),
    maxDeletedEntryId: shape.text(fact('max-deleted-entry-id')),
    entriesAdded: shape.integer(fact('entries-added')),
    recordedFirstEntryId: shape.text(fact('recorded-first-entry-id')),
    groups: shape.integer(fact('groups')),
    firstEntry: entryOrNull('first-entry'),
    lastEntry: entryOrNull('last-entry'),
  };
}

/** The definitions of {@link StreamReads}. */
export const streamReads = {
  xlen: { encode: (key) => ['XLEN', bytes(key, 'key')], shape: shape.integer },
  xrange: {
    encode: (key, start, end, options) =>
      pushCount(['XRANGE', bytes(key, 'key'), bytes(start, 'start'), bytes(end, 'end')], options),
    shape: entriesOrNone,
  },
  xrevrange: {
    encode: (key, end, start, options) =>
      pushCount(['XREVRANGE', bytes(key, 'key'), bytes(end, 'end'), bytes(start, 'start')], options),
    shape: entriesOrNone,
  },
  xread: {
    encode: (streams, options) => pushStreams(pushXreadOptions(['XREAD'], options), streams),
    shape: entriesByKey,
  },
  xinfoStream: { encode: (key) => ['XINFO', 'STREAM', bytes(key, 'key')], shape: streamInfo },
} satisfies Definitions<StreamReads<Sync<Bulk>>>;

/** The definitions of {@link StreamWrites}. */
export const streamWrites = {
  xadd: { encode: xaddArgv, shape: (reply) => textOrNull(reply) as never },
  xdel: {
    encode: (key, ids) => pushAll(['XDEL', bytes(key, 'key')], ids, 'ids', bytes),
    shape: shape.integer,
  },
  xdelex: {
    encode: (key, ids, options) => pushIds(pushXdelexOptions(['XDELEX', bytes(key, 'key')], options), ids),
    shape: shape.integers,
  },
  xackdel: {
    encode: (key, group, ids, options) =>
      pushIds(pushXackdelOptions(['XACKDEL', bytes(key, 'key'), bytes(group, 'group')], options), ids),
    shape: shape.integers,
  },
  xtrim: {
    encode: (key, options) => {
      checkNames('xtrim', options, TRIM_NAMES);
      if (options.maxLen === undefined && options.minId === undefined) {
        throw new TypeError('options of xtrim must have maxLen or minId');
      }
      return pushTrimming(['XTRIM', bytes(key, 'key')], options);
    },
    shape: shape.integer,
  },
  xsetid: {
    encode: (key, id, options) => pushXsetidOptions(['XSETID', bytes(key, 'key'), bytes(id, 'id')], options),
    shape: shape.nothing,
  },
} satisfies Definitions<StreamWrites<Sync<Bulk>>>;
