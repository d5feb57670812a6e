/**
 * The interface of the native addon. Only this file loads it. Its functions check their arguments, and throw
 * `TypeError`, `RangeError` or `HoldfastError`.
 */

import { createRequire } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import { HoldfastError } from '../base/errors.ts';
import { codeOf } from '../base/kinds.ts';
import type { CommandFact, KeyFlag } from './addon-commands.ts';
import type { GeneratedExports } from './addon-generated.ts';
import type { NativeNonblocking } from './addon-nonblocking.ts';
import type { NativeTickets } from './addon-tickets.ts';
import type { Joined } from './elements.ts';
import type { PipelineFunctions } from './pipeline.ts';
import { type Makers, makers } from './reply-makers.ts';
import { checkRuntime } from './runtime.ts';

export * from './addon-generated.ts';

/** Binary-safe input. Strings are encoded as UTF-8. */
export type Bytes = string | Uint8Array;
/** A command argument. Numbers are sent as decimal strings. */
export type Argument = Bytes | number | bigint;

/**
 * A reply as a JavaScript value. Bulk strings are strings, or Buffers in `bytes` variants. Integers above
 * 2^53 are bigints.
 */
export type ReplyValue =
  string | Buffer | number | bigint | null | HoldfastError | ReplyValue[] | ReplyMap | Set<ReplyValue>;
export interface ReplyMap extends Map<ReplyValue, ReplyValue> {}
/** Returns the value of the bulk string between `start` and `end`. */
type BulkOf = (resp: Buffer, start: number, end: number) => string | Buffer;

/** Version of the Redis protocol. */
export type RespProtocol = 2 | 3;

/**
 * How to encode a reply: for a Redis client, or 0 for the lossless encoding of the log and of light clients.
 * {@link Native.transcodeReply} and `decodeReply` read it.
 */
export type ReplyEncoding = RespProtocol | 0;
/** RESP. A string contains one byte in each character. Long replies are Buffers. */
export type Encoded = string | Buffer;

/**
 * What a handle may do.
 *
 * - `plain`: reads and writes a keyspace without a log. Its functions return `undefined` only while the thread is being
 *   terminated: see `answered`.
 * - `local`: reads a state machine that may be out of date. Its functions return `undefined` until the machine is
 *   ready.
 * - `leased`: reads a state machine on the leader. Its functions return `undefined` without a valid lease.
 * - `linearizable`: like `leased`, but also reads what the read lease of a follower allows.
 * - `afterBarrier`: like `local`, for callers that have waited for a read barrier. The metrics count these reads.
 */
export type HandleMode = 'plain' | 'local' | 'leased' | 'linearizable' | 'afterBarrier';

/**
 * What a blocked client waits for: an element of a list, a member of a sorted set, a new entry of a stream, or a
 * new entry for a consumer group.
 */
export type WaiterKind = 'list' | 'zset' | 'stream' | 'group';

/** See `Wait` in `native/src/command/families/blocking.rs`. */
export type NativeWait = [
  kind: WaiterKind,
  keysStart: number,
  keysEnd: number,
  timeoutMs: number,
  groupAt: number | undefined,
  minIdleMs: number | undefined,
];

/**
 * Functions for a keyspace, or for the shards of a store. The single commands read their arguments without
 * allocations.
 */
export interface NativeHandle<B extends string | Buffer = string | Buffer> extends PipelineFunctions {
  get(key: Bytes): B | null | undefined;
  set(key: Bytes, value: Argument): true | undefined;
  del(key: Bytes): number | undefined;
  exists(key: Bytes): number | undefined;
  strlen(key: Bytes): number | undefined;
  /** Above 2^53 a bigint. */
  incrby(key: Bytes, by: number): number | bigint | undefined;
  pexpire(key: Bytes, ms: number): number | undefined;
  pttl(key: Bytes): number | undefined;
  hset(key: Bytes, field: Bytes, value: Argument): number | undefined;
  hget(key: Bytes, field: Bytes): B | null | undefined;
  hdel(key: Bytes, field: Bytes): number | undefined;
  hexists(key: Bytes, field: Bytes): number | undefined;
  hlen(key: Bytes): number | undefined;
  lpush(key: Bytes, value: Argument): number | undefined;
  rpush(key: Bytes, value: Argument): number | undefined;
  lpop(key: Bytes): B | null | undefined;
  rpop(key: Bytes): B | null | undefined;
  llen(key: Bytes): number | undefined;
  sadd(key: Bytes, member: Argument): number | undefined;
  srem(key: Bytes, member: Argument): number | undefined;
  sismember(key: Bytes, member: Argument): number | undefined;
  scard(key: Bytes): number | undefined;
  zadd(key: Bytes, score: number, member: Bytes): number | undefined;
  zincrby(key: Bytes, by: number, member: Bytes): number | undefined;
  zscore(key: Bytes, member: Bytes): number | null | undefined;
  zrank(key: Bytes, member: Bytes): number | null | undefined;
  zcard(key: Bytes): number | undefined;
  zrem(key: Bytes, member: Bytes): number | undefined;
  /** Alternating fields and values, or a Map if the handle returns Buffers. */
  hgetall(key: Bytes): string[] | Joined | Map<Buffer, Buffer> | undefined;
  smembers(key: Bytes): B[] | Joined | undefined;
  lrange(key: Bytes, start: number, stop: number): B[] | Joined | undefined;
  /** By rank, in ascending order of scores. */
  zrange(key: Bytes, start: number, stop: number): B[] | Joined | undefined;
  /** By rank, in descending order of scores. */
  zrevrange(key: Bytes, start: number, stop: number): B[] | Joined | undefined;
  /** Like `zrange`, with alternating members and scores. An empty string if there are none. */
  zrangeScored(key: Bytes, start: number, stop: number): (B | number)[] | '' | undefined;
  /** Like `zrevrange`, with alternating members and scores. */
  zrevrangeScored(key: Bytes, start: number, stop: number): (B | number)[] | '' | undefined;
  /**
   * Runs any command. Its name and arguments are passed as arguments or, if there are more than 16, as an
   * array. Throws the error of the command.
   */
  call(...argv: Argument[]): ReplyValue | undefined;
  call(argv: readonly Argument[]): ReplyValue | undefined;
  /**
   * Runs commands atomically. Errors of commands are items of the array. Returns `undefined` as described in
   * {@link HandleMode}.
   */
  transaction(requests: readonly (readonly Argument[])[]): ReplyValue[] | undefined;
  /** Like `call`, but returns RESP, also for errors. */
  callEncoded(argv: readonly Argument[], encoding: ReplyEncoding): Encoded | undefined;
  /** Like `transaction`, but returns RESP. */
  transactionEncoded(
    requests: readonly (readonly Argument[])[],
    encoding: ReplyEncoding,
  ): Encoded | undefined;
  /**
   * Adds a blocked client that waits for keys of one shard, and returns its waiter id. The caller must make an
   * attempt at once, with {@link Native.beginAttempt}. `signature`: identifies the command and its other arguments, see
   * {@link Native.attemptOwner}; for the kind `group`, the name of the group. `socket`: the id of the wake-up socket to notify.
   */
  addWaiter(
    kind: WaiterKind,
    keys: readonly Argument[],
    signature: string | Uint8Array,
    socket: number,
    database: number,
  ): number;
  /**
   * Returns true if the blocking pop `argv` would return neither an element of `keys` nor an error. The handle checks
   * this as it does any read, but counts no misses and publishes no `keymiss`. A locked key never counts as missing.
   */
  findsNothing(argv: readonly Argument[], keys: readonly Argument[]): boolean | undefined;
  /** Releases the handle. Its functions then throw `CLOSED`. */
  release(): void;
}

export type { CommandFact };

/** Which keys are evicted at the limit. See {@link MemoryOptions.maxMemoryPolicy}. */
export type MaxMemoryPolicy =
  | 'noeviction'
  | 'allkeys-lru'
  | 'volatile-lru'
  | 'allkeys-lfu'
  | 'volatile-lfu'
  | 'allkeys-random'
  | 'volatile-random'
  | 'volatile-ttl';

/**
 * Why a blocked client attempts its command.
 *
 * - `called`: native code has reported a change of a key.
 * - `first`: the wait begins.
 * - `push`: the attempt directly follows a write that may have added elements.
 * - `script`: the attempt directly follows a script that names a key, and may or may not add to it.
 * - `last`: the timeout has expired.
 */
export type AttemptReason = 'called' | 'first' | 'push' | 'script' | 'last';

/** What `statistics` reports. */
export interface NativeStatistics {
  /** Number of keys, including expired keys that are not yet removed. */
  keys: number;
  /** Number of keys with an expiry. */
  expires: number;
  /** Bytes of keys, values and their hash tables. */
  memoryBytes: number;
  /** Additional bytes for a save in progress: values that changed since it began. */
  snapshotBytes: number;
  /** Number of keys removed because they expired. */
  expiredKeys: number;
  /** Number of keys evicted because of the memory limit. */
  evictedKeys: number;
  /** The limit in bytes, 0 if there is none. */
  maxMemory: number;
  /** What happens at the limit. */
  maxMemoryPolicy: MaxMemoryPolicy;
  /** Bytes in use for each type of value. */
  memoryByType: { string: number; hash: number; list: number; set: number; zset: number; stream: number };
}

/** Why a user may not run a request. */
export type Denial = NonNullable<ReturnType<Native['denialOf']>>;

/**
 * The exports of the addon. Ids are valid in all threads of the process. Only the raw callbacks of
 * `native/src/binding/exports.rs` are declared by hand, because napi does not know them.
 */
export interface Native extends GeneratedExports, NativeTickets, NativeNonblocking {
  /**
   * Sets the class for errors of commands and the functions that build replies. `isMain`: whether this is the
   * main thread.
   */
  register(errorClass: typeof HoldfastError, makers: Makers, isMain: boolean): void;
  /**
   * Creates a handle for a keyspace, or for the keyspaces of a store in the order of its shards. Throws
   * `CLOSED` if one of them does not exist. With `slots`, the reads of a `ReadHandle` throw `NOT_LOCAL` for other keys.
   */
  attach(ids: readonly number[], mode: HandleMode, bytes: false, slots?: number[]): NativeHandle<string>;
  attach(ids: readonly number[], mode: HandleMode, bytes: true, slots?: number[]): NativeHandle<Buffer>;
  /** Removes the id of a keyspace. Its memory is freed when the last handle is released or collected. */
  keyspaceClose(id: number): void;
  /** Throws `FAULTED` after a panic in a command of this keyspace. */
  checkNotFaulted(id: number): void;
  /** While a slow command runs in a store with a log, returns a recent sample instead of waiting. */
  statistics(id: number): NativeStatistics;
  /** The settings of a keyspace that `CONFIG SET` can change, with the names of Redis. */
  settings(id: number): [name: string, value: string][];
  /** The names of the settings whose value comes from `CONFIG SET`. */
  changedSettings(id: number): string[];
  /** The options that a store has last applied, with the names of their settings. Empty until it has recorded any (rule D8). */
  appliedOptions(id: number): [name: string, value: string][];
  /** The encoded position in the stream of the Redis server that a keyspace follows. Empty if there is none. */
  upstreamPosition(id: number): string;
  /** The number of keys, and the number of keys with an expiry, for each database. */
  databaseSizes(id: number): [keys: number, expires: number][];
  /** A digest of the content as 32 hex digits, independent of the order of insertion. Not atomic. */
  digest(id: number): string;
  commandTable(): CommandFact[];
  slotOf(key: Bytes): number;
  /** The shard of a request, or `null` for all. Throws `CROSSSLOT`, or the error for a wrong number of arguments. */
  route(argv: readonly Argument[], shards: number): number | null;
  /** The shard of a transaction. Throws `CROSSSLOT`, and ignores invalid requests. */
  routeTransaction(requests: readonly (readonly Argument[])[], shards: number): number;
  /** The keys of a request, or `null` if it may access any key. Throws if the number of arguments is wrong. */
  keysOf(argv: readonly Argument[]): Buffer[] | null;
  /** The flags of each item of `keyUses` for this request, because options such as `GET` of `SET` can change them. */
  keyFlagsOf(argv: readonly Argument[]): KeyFlag[][];
  /** Continues to parse a request. Returns the reason if it is invalid. See `native/src/binding/request_parser.rs`. */
  scanRequest(bytes: Uint8Array, at: number, limits: Float64Array, scan: Float64Array): string | null;
  /** Decodes the reply at `start`. `bulkOf` makes Buffers and long strings. Throws a `RangeError` for invalid data. */
  decodeReply(resp: Buffer, bytes: boolean, bulkOf: BulkOf, start: number): ReplyValue;
  /** Like {@link decodeReply}, for consecutive aggregates of any type. Each one becomes an array. */
  decodeMessages(resp: Buffer, bytes: boolean, bulkOf: BulkOf): ReplyValue[][];
  /** Converts a reply of the log to RESP. */
  transcodeReply(reply: Uint8Array, encoding: ReplyEncoding): Encoded;
  /** What a request waits for. `undefined` if it does not block, or is invalid. */
  waitOf(argv: readonly Argument[]): NativeWait | undefined;
  /**
   * Opens a wake-up socket. Returns its id, and the file descriptor to read from. The caller must close the
   * descriptor.
   */
  openWakeUpSocket(): [id: number, fd: number];
  /** Returns the waiter ids of this socket that may make an attempt, in order of arrival. */
  readyWaiters(socket: number): number[];
  /** Removes a wake-up socket after its descriptor was closed. */
  closeWakeUpSocket(socket: number): void;
  /**
   * Begins an attempt. Returns the indexes of the keys to try. If there are none, other clients come
   * first or the keys are empty, and the attempt counts as one that found nothing.
   */
  beginAttempt(waiter: number, reason: AttemptReason): number[];
  /**
   * Returns the waiter id that receives the reply of this waiter's attempt: the first one of this thread with the same keys
   * and signature. Only such clients make attempts at the same time.
   */
  attemptOwner(waiter: number): number;
  /** Ends an attempt that found nothing. Returns whether the client must try again, because a key has changed meanwhile. */
  endAttempt(waiter: number): boolean;
  /** Sets the `XREAD` of a waiter, so that a write copies the new entries before it wakes the waiter (rule Q6). */
  setStreamRead(waiter: number, argv: readonly Argument[]): void;
  /** Returns the reply with these entries, in encoding 0, or the id of the first one if they could not be copied. */
  takeCopiedEntries(waiter: number): Buffer | string | undefined;
  removeWaiter(waiter: number): void;
  /** Returns the number of blocked clients of a keyspace, in all threads. */
  waiterCount(id: number): number;
  /** The cluster versions that this release supports. See `native/src/version.rs`. */
  readonly clusterVersions: { readonly oldest: number; readonly newest: number };
}

const HOW_TO_BUILD =
  'To build an addon, run "npm ci --ignore-scripts" and "npm run package" in a checkout of holdfast on this platform, and ' +
  'install the tarball from build/npm. That needs Rust and a C compiler: see docs/start/installation.md in the package';

/**
 * The endings of the names of addons, on systems that have several C libraries or compilers. npm installs only the
 * package for the C library of the system. Other package managers may install both, but the wrong one does not load.
 */
const VARIANTS: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  linux: ['-gnu', '-musl'],
  win32: ['-msvc', '-gnu'],
};

/** Loads the addon from `build/`, or from the package of this platform. */
function loadAddon(): Native {
  checkRuntime();
  const require = createRequire(import.meta.url);
  const { platform, arch } = process;
  const system = `${platform}-${arch}`;
  let failure: unknown;
  for (const name of (VARIANTS[platform] ?? ['']).map((variant) => system + variant)) {
    for (const path of [`../../build/holdfast.${name}.node`, `@holdfast/native-${name}`]) {
      try {
        return require(path) as Native;
      } catch (error) {
        // Catch-all: the first failure is thrown below.
        if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') failure ??= error;
      }
    }
  }
  if (codeOf(failure) === 'ERR_DLOPEN_DISABLED') {
    const remedy = 'start it without --no-addons, and with --allow-addons if you use --permission';
    const message = `Node.js refuses to load the holdfast addon; ${remedy}`;
    throw new HoldfastError('NOT_SUPPORTED', message, { cause: failure });
  }
  if (failure !== undefined) {
    const { message } = failure as Error;
    throw new HoldfastError(
      'NEEDS_PACKAGE',
      `the holdfast addon failed to load: ${message}. ${HOW_TO_BUILD}`,
      { cause: failure },
    );
  }
  const library = platform === 'linux' ? ` (${isGlibc() ? 'glibc' : 'musl'})` : '';
  throw new HoldfastError(
    'NEEDS_PACKAGE',
    `holdfast has no prebuilt addon for ${system}${library}. Check that its tarball and node_modules were made for this ` +
      `platform, that npm ran without --omit=optional, ` +
      `and that no bundle includes holdfast (in Next.js, set serverExternalPackages: ['holdfast']). ${HOW_TO_BUILD}`,
  );
}

function isGlibc(): boolean {
  const { header } = process.report.getReport() as { header?: { glibcVersionRuntime?: string } };
  return header?.glibcVersionRuntime !== undefined;
}

const addon = loadAddon();

/**
 * The addon for this platform.
 *
 * `attach` and `attachAsync` copy the object that native code returns. V8 stores objects with properties set by native code
 * as dictionaries, and calls of their functions are ten times as slow.
 */
export const native: Native = {
  ...addon,
  attach: ((...args: Parameters<Native['attach']>) => ({ ...addon.attach(...args) })) as Native['attach'],
  attachAsync: (...args) => ({ ...addon.attachAsync(...args) }),
};
native.register(HoldfastError, makers, isMainThread);
