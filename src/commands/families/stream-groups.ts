/** Commands for consumer groups of streams. */
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import { bytes, count, integer, type OneOrMore, type Pairs, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { bytesOption, checkNames, countOption, flag, integerOption, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.ts';
import {
  entries,
  entriesByKey,
  factsOf,
  pushStreams,
  type StreamEntries,
  type StreamEntry,
  textOrNull,
  type XreadOptions,
} from './streams.ts';

/** Options for `xreadgroup`. */
export interface XreadgroupOptions extends XreadOptions {
  /** Acknowledge entries when they are delivered. Default: false. */
  noack?: boolean | undefined;
  /**
   * For the id `'>'`: first claim pending entries that were last delivered at least this many milliseconds ago. The
   * oldest come first. Each returned entry then has `idleMs` and `deliveries`. O(log n) per entry, after the first use
   * has built an index for the group.
   */
  claim?: number | undefined;
}

/** Options for `xgroupSetId`. */
export interface XgroupSetIdOptions {
  /** Number of entries read up to the id. Default: unknown. */
  entriesRead?: number | undefined;
}

/** Options for `xgroupCreate`. */
export interface XgroupCreateOptions extends XgroupSetIdOptions {
  /** Create an empty stream if the key does not exist. Default: false. */
  mkstream?: boolean | undefined;
}

/** Options for `xclaim`. */
export interface XclaimOptions<JustId extends Flag = Flag> {
  /** Set the time since the last delivery, in milliseconds. Default: 0. */
  idle?: number | undefined;
  /** Set the time of the last delivery, as Unix time in milliseconds. Default: now. */
  time?: number | undefined;
  /** Set the number of deliveries. Default: increment it. */
  retryCount?: number | undefined;
  /** Also claim entries that are not pending. Default: false. */
  force?: boolean | undefined;
  /** Return only ids, and do not increment the number of deliveries. Default: false. */
  justId?: JustId;
  /** Set the last delivered id of the group, if this one is greater. */
  lastId?: string | undefined;
}

/** Options for `xautoclaim`. */
export interface XautoclaimOptions<JustId extends Flag = Flag> {
  /** Maximum number of entries to claim, at least 1. Default: 100. */
  count?: number | undefined;
  /** Return only ids, and do not increment the number of deliveries. Default: false. */
  justId?: JustId;
}

/** Selects the pending entries that `xpending` returns. */
export interface PendingRange {
  /** The first id. `'-'` is the lowest, `'(1-0'` excludes 1-0. */
  start: string;
  /** The last id. `'+'` is the greatest. */
  end: string;
  /** Maximum number of entries. */
  count: number;
  /** Only entries of this consumer. */
  consumer?: Bytes | undefined;
  /** Only entries last delivered at least this many milliseconds ago. */
  idle?: number | undefined;
}

/** An entry that was delivered but not acknowledged. */
export interface PendingEntry<B extends Bulk = Bulk> {
  id: string;
  /** The consumer that received it last. */
  consumer: B;
  /** Milliseconds since the last delivery. */
  idleMs: number;
  /** Number of deliveries. */
  deliveries: number;
}

/** A summary of the pending entries of a group. */
export interface PendingSummary<B extends Bulk = Bulk> {
  /** Number of entries. */
  count: number;
  /** The lowest id, or `null`. */
  first: string | null;
  /** The greatest id, or `null`. */
  last: string | null;
  /** Number of pending entries of each consumer that has any. */
  consumers: { name: B; count: number }[];
}

/** The result of `xautoclaim`. */
export interface Autoclaimed<Claimed> {
  /** The `start` for the next call, or `'0-0'` when the scan is complete. */
  next: string;
  /** The claimed entries, or with `justId` their ids. */
  claimed: Claimed[];
  /** Ids that are no longer pending because their entries were deleted. */
  deleted: string[];
}

/** A group in the result of `xinfoGroups`. */
export interface GroupInfo<B extends Bulk = Bulk> {
  name: B;
  /** Number of consumers. */
  consumers: number;
  /** Number of entries delivered but not acknowledged. */
  pending: number;
  /** Id of the last delivered entry. */
  lastDeliveredId: string;
  /** Number of entries read up to this id; `null`: unknown. */
  entriesRead: number | null;
  /** Number of entries not yet delivered; `null`: unknown. */
  lag: number | null;
}

/** A consumer in the result of `xinfoConsumers`. */
export interface ConsumerInfo<B extends Bulk = Bulk> {
  name: B;
  /** Number of entries delivered to it but not acknowledged. */
  pending: number;
  /** Milliseconds since its last attempt to read. */
  idleMs: number;
  /** Milliseconds since it last received an entry; -1: never. */
  inactiveMs: number;
}

type Pending<Range, B extends Bulk> = Range extends PendingRange ? PendingEntry<B>[] : PendingSummary<B>;

/** Consumer group commands that read. */
export interface StreamGroupReads<F extends Variant> {
  /**
   * Returns a summary of a group's pending entries, or with `range` the entries.
   *
   * Redis: `XPENDING`. O(consumers), or O(log n + examined entries).
   * @throws HoldfastError `NOGROUP` if the group does not exist.
   */
  xpending<R extends [range?: PendingRange | undefined]>(
    key: Bytes,
    group: Bytes,
    ...range: R
  ): Reply<F, Pending<R[0], F['bulk']>>;
  /**
   * Returns the groups of a stream, ordered by name.
   *
   * Redis: `XINFO GROUPS`. O(groups).
   * @throws HoldfastError `ERR` if the key does not exist.
   */
  xinfoGroups(key: Bytes): Reply<F, GroupInfo<F['bulk']>[]>;
  /**
   * Returns the consumers of a group, ordered by name.
   *
   * Redis: `XINFO CONSUMERS`. O(consumers).
   * @throws HoldfastError `NOGROUP` if the group does not exist.
   */
  xinfoConsumers(key: Bytes, group: Bytes): Reply<F, ConsumerInfo<F['bulk']>[]>;
}

/** Consumer group commands that write. */
export interface StreamGroupWrites<F extends Variant> {
  /**
   * Creates a group that reads the entries after `id`. `'$'` is the last id of the stream.
   *
   * Redis: `XGROUP CREATE`. O(log groups).
   * @throws HoldfastError `BUSYGROUP` if the group exists; `ERR` if the key does not exist.
   */
  xgroupCreate(key: Bytes, group: Bytes, id: string, options?: XgroupCreateOptions): Reply<F, void>;
  /**
   * Sets the last delivered id of a group.
   *
   * Redis: `XGROUP SETID`. O(log groups).
   * @throws HoldfastError `NOGROUP` if the group does not exist; `ERR` if the key does not exist. This also
   * applies to `xgroupCreateConsumer` and `xgroupDelConsumer`.
   */
  xgroupSetId(key: Bytes, group: Bytes, id: string, options?: XgroupSetIdOptions): Reply<F, void>;
  /** Adds a consumer to a group. Returns false if it exists. Redis: `XGROUP CREATECONSUMER`. O(consumers). */
  xgroupCreateConsumer(key: Bytes, group: Bytes, consumer: Bytes): Reply<F, boolean>;
  /**
   * Removes a consumer, and returns how many pending entries it had. Those entries are no longer pending.
   *
   * Redis: `XGROUP DELCONSUMER`. O(consumers + entries).
   */
  xgroupDelConsumer(key: Bytes, group: Bytes, consumer: Bytes): Reply<F, number>;
  /** Removes a group. Returns whether it existed. Redis: `XGROUP DESTROY`. O(groups). */
  xgroupDestroy(key: Bytes, group: Bytes): Reply<F, boolean>;
  /**
   * Reads streams as a consumer of a group. `streams` maps each key to an id. `'>'` returns entries that were not yet
   * delivered to the group, which are then pending until `xack`. Any other id returns the pending entries of this
   * consumer after that id. Streams without matches are omitted. Does not block.
   *
   * Redis: `XREADGROUP`. O(log n + returned entries) per stream.
   * @throws HoldfastError `NOGROUP` if a key or group does not exist.
   */
  xreadgroup(
    group: Bytes,
    consumer: Bytes,
    streams: Pairs<Bytes, string>,
    options?: XreadgroupOptions,
  ): Reply<F, StreamEntries<F['bulk']>[]>;
  /** Acknowledges entries, and returns how many were pending. Redis: `XACK`. O(log n) per entry. */
  xack(key: Bytes, group: Bytes, ids: OneOrMore<string>): Reply<F, number>;
  /**
   * Assigns pending entries to another consumer, if their last delivery was at least `minIdleMs` milliseconds ago.
   * Returns the assigned entries.
   *
   * Redis: `XCLAIM`. O(log n) per entry.
   * @throws HoldfastError `NOGROUP` if the group does not exist.
   */
  xclaim<JustId extends Flag = false>(
    key: Bytes,
    group: Bytes,
    consumer: Bytes,
    minIdleMs: number,
    ids: OneOrMore<string>,
    options?: XclaimOptions<JustId>,
  ): Reply<F, JustId extends true ? string[] : StreamEntry<F['bulk']>[]>;
  /**
   * Like {@link xclaim}, for all pending entries from `start` on.
   *
   * Redis: `XAUTOCLAIM`. O(`count` * log n).
   * @throws HoldfastError `NOGROUP` if the group does not exist.
   */
  xautoclaim<JustId extends Flag = false>(
    key: Bytes,
    group: Bytes,
    consumer: Bytes,
    minIdleMs: number,
    start: string,
    options?: XautoclaimOptions<JustId>,
  ): Reply<F, Autoclaimed<JustId extends true ? string : StreamEntry<F['bulk']>>>;
}

const pushXreadgroupOptions = optionsOf<XreadgroupOptions>('xreadgroup', {
  count: countOption,
  noack: flag,
  claim: countOption,
});
const pushXgroupSetIdOptions = optionsOf<XgroupSetIdOptions>('xgroupSetId', { entriesRead: integerOption });
const pushXgroupCreateOptions = optionsOf<XgroupCreateOptions>('xgroupCreate', {
  entriesRead: integerOption,
  mkstream: flag,
});
const pushXclaimOptions = optionsOf<XclaimOptions>('xclaim', {
  idle: countOption,
  time: countOption,
  retryCount: countOption,
  force: flag,
  justId: flag,
  lastId: bytesOption,
});
const pushXautoclaimOptions = optionsOf<XautoclaimOptions>('xautoclaim', {
  count: countOption,
  justId: flag,
});

const ids = shape.arrayOf(shape.text);

function pendingArgv(key: Bytes, group: Bytes, range: PendingRange | undefined): Argument[] {
  const argv: Argument[] = ['XPENDING', bytes(key, 'key'), bytes(group, 'group')];
  if (range === undefined) return argv;
  checkNames('xpending', range, ['start', 'end', 'count', 'consumer', 'idle']);
  if (range.idle !== undefined) argv.push('IDLE', count(range.idle, "option 'idle'"));
  argv.push(bytes(range.start, "option 'start'"), bytes(range.end, "option 'end'"));
  argv.push(count(range.count, "option 'count'"));
  if (range.consumer !== undefined) argv.push(bytes(range.consumer, "option 'consumer'"));
  return argv;
}

function pendingEntry(reply: ReplyValue): PendingEntry {
  const [id = null, consumer = null, idleMs = null, deliveries = null] = shape.items(reply);
  return {
    id: shape.text(id),
    consumer: shape.bulk(consumer),
    idleMs: shape.integer(idleMs),
    deliveries: shape.integer(deliveries),
  };
}

function pendingSummary(reply: ReplyValue): PendingSummary {
  const [total = null, first = null, last = null, consumers = null] = shape.items(reply);
  const owners = consumers === null ? [] : shape.pairs(consumers);
  return {
    count: shape.integer(total),
    first: textOrNull(first),
    last: textOrNull(last),
    consumers: owners.map(([name, n]) => ({ name: shape.bulk(name), count: Number(shape.text(n)) })),
  };
}

function groupInfo(reply: ReplyValue): GroupInfo {
  const fact = factsOf(reply);
  return {
    name: shape.bulk(fact('name')),
    consumers: shape.integer(fact('consumers')),
    pending: shape.integer(fact('pending')),
    lastDeliveredId: shape.text(fact('last-delivered-id')),
    entriesRead: shape.integerOrNull(fact('entries-read')),
    lag: shape.integerOrNull(fact('lag')),
  };
}

function consumerInfo(reply: ReplyValue): ConsumerInfo {
  const fact = factsOf(reply);
  return {
    name: shape.bulk(fact('name')),
    pending: shape.integer(fact('pending')),
    idleMs: shape.integer(fact('idle')),
    // Redis 7.0 has a single time for both.
    inactiveMs: shape.integer(fact('inactive') ?? fact('idle')),
  };
}

/** Returns a request for a group: the command's name, the key, the group, and more arguments. */
function groupArgv(name: string[], key: Bytes, group: Bytes, ...more: Argument[]): Argument[] {
  return [...name, bytes(key, 'key'), bytes(group, 'group'), ...more];
}

/** The definitions of {@link StreamGroupReads}. */
export const streamGroupReads = {
  xpending: {
    encode: pendingArgv,
    shape: (reply, [, , range]) =>
      (range === undefined ? pendingSummary(reply) : shape.items(reply).map(pendingEntry)) as never,
  },
  xinfoGroups: { encode: (key) => ['XINFO', 'GROUPS', bytes(key, 'key')], shape: shape.arrayOf(groupInfo) },
  xinfoConsumers: {
    encode: (key, group) => groupArgv(['XINFO', 'CONSUMERS'], key, group),
    shape: shape.arrayOf(consumerInfo),
  },
} satisfies Definitions<StreamGroupReads<Sync<Bulk>>>;

/** The definitions of {@link StreamGroupWrites}. */
export const streamGroupWrites = {
  xgroupCreate: {
    encode: (key, group, id, options) =>
      pushXgroupCreateOptions(groupArgv(['XGROUP', 'CREATE'], key, group, bytes(id, 'id')), options),
    shape: shape.nothing,
  },
  xgroupSetId: {
    encode: (key, group, id, options) =>
      pushXgroupSetIdOptions(groupArgv(['XGROUP', 'SETID'], key, group, bytes(id, 'id')), options),
    shape: shape.nothing,
  },
  xgroupCreateConsumer: {
    encode: (key, group, consumer) =>
      groupArgv(['XGROUP', 'CREATECONSUMER'], key, group, bytes(consumer, 'consumer')),
    shape: shape.yes,
  },
  xgroupDelConsumer: {
    encode: (key, group, consumer) =>
      groupArgv(['XGROUP', 'DELCONSUMER'], key, group, bytes(consumer, 'consumer')),
    shape: shape.integer,
  },
  xgroupDestroy: {
    encode: (key, group) => groupArgv(['XGROUP', 'DESTROY'], key, group),
    shape: shape.yes,
  },
  xreadgroup: {
    encode: (group, consumer, streams, options) => {
      const argv: Argument[] = ['XREADGROUP', 'GROUP', bytes(group, 'group'), bytes(consumer, 'consumer')];
      return pushStreams(pushXreadgroupOptions(argv, options), streams);
    },
    shape: entriesByKey,
  },
  xack: {
    encode: (key, group, ids) => pushAll(groupArgv(['XACK'], key, group), ids, 'ids', bytes),
    shape: shape.integer,
  },
  xclaim: {
    encode: (key, group, consumer, minIdleMs, ids, options) => {
      const idle = integer(minIdleMs, 'minIdleMs');
      const argv = groupArgv(['XCLAIM'], key, group, bytes(consumer, 'consumer'), idle);
      return pushXclaimOptions(pushAll(argv, ids, 'ids', bytes), options);
    },
    shape: (reply, [, , , , , options]) => (options?.justId === true ? ids(reply) : entries(reply)) as never,
  },
  xautoclaim: {
    encode: (key, group, consumer, minIdleMs, start, options) => {
      const idle = integer(minIdleMs, 'minIdleMs');
      const more = [bytes(consumer, 'consumer'), idle, bytes(start, 'start')];
      return pushXautoclaimOptions(groupArgv(['XAUTOCLAIM'], key, group, ...more), options);
    },
    shape: (reply, [, , , , , options]) => {
      const [next = null, claimed = null, deleted = null] = shape.items(reply);
      const found = options?.justId === true ? ids(claimed) : entries(claimed);
      return { next: shape.text(next), claimed: found, deleted: ids(deleted) } as never;
    },
  },
} satisfies Definitions<StreamGroupWrites<Sync<Bulk>>>;
