/**
 * Fast paths: methods that call a native function for a single command, without a request object. Calls with
 * options or several keys use the definition of the method instead.
 *
 * The native functions check their arguments. They return `undefined` if this process may not read the key
 * now.
 */

import { HoldfastError } from '../../base/errors.ts';
import { isBytes } from '../../base/kinds.ts';
import type { Argument, Bytes, NativeHandle } from '../../native/addon.ts';
import { answered } from '../../native/answered.ts';
import { listed, recorded, scored } from '../../native/elements.ts';
import type { ReadHandle } from '../../native/read-handle.ts';
import { timeSlice } from '../../native/time-slice.ts';
import * as check from '../arguments.ts';
import { failureOf } from '../call-error.ts';
import { withoutClaim } from '../claim-text.ts';
import { encodeRequest, RUN } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import { hashReads, hashWrites } from '../families/hashes.ts';
import { keyReads, keyWrites } from '../families/keys.ts';
import { listReads, listWrites } from '../families/lists.ts';
import { setReads, setWrites } from '../families/sets.ts';
import {
  isScoredMember,
  type ScoreBound,
  type ScoredMember,
  sortedSetReads,
  sortedSetWrites,
  type ZrangeOptions,
} from '../families/sorted-sets.ts';
import { stringReads, stringWrites } from '../families/strings.ts';
import type { ReadCommands, WriteCommands } from '../families/table.ts';
import { bulkOrNull } from '../shapes.ts';
import type { Bulk, Fields, Sync } from '../variants.ts';
import { isTraced, METER, type Meter } from './meter.ts';

/** The native keyspace handle. A symbol, so that it is not part of the public API. */
export const HANDLE = Symbol('handle');
/** The method that throws if this process may not read the key now. */
export const REFUSE = Symbol('refuse');

/** What fast paths need from the synchronous client API. */
export interface FastPathApi<Handle = NativeHandle<Bulk>> {
  readonly [HANDLE]: Handle;
  [REFUSE](key: Argument | undefined): never;
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): R;
}

/** Fast paths for some methods of `S`. */
type FastPaths<S, Handle = NativeHandle<Bulk>> = {
  readonly [Name in keyof S]?: S[Name] extends (...args: infer A) => infer R
    ? (this: FastPathApi<Handle>, ...args: A) => R
    : never;
};

function isArgument(value: unknown): value is Argument {
  return isBytes(value) || typeof value === 'number' || typeof value === 'bigint';
}

/** Whether `seconds` can be converted to milliseconds exactly. */
function isMillisecondsExact(seconds: number): boolean {
  return Number.isSafeInteger(seconds) && Number.isSafeInteger(seconds * 1000);
}

function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

/** Whether the only options are `rev` and `withScores`. */
function isPlain(options: ZrangeOptions): boolean {
  if (typeof options !== 'object' || options === null) return false;
  for (const name in options) {
    if (name !== 'rev' && name !== 'withScores') return false;
    if (typeof options[name] !== 'boolean') return false;
  }
  return true;
}

/**
 * Returns members by rank. Returns `undefined` for other ranges, or if this process may not read the key now.
 */
function ranked(
  handle: ReadHandle<Bulk>,
  key: Bytes,
  start: ScoreBound,
  stop: ScoreBound,
  options: ZrangeOptions | undefined,
): Bulk[] | ScoredMember<Bulk>[] | undefined {
  if (!isIndex(start) || !isIndex(stop)) return undefined;
  if (options === undefined) return listed<Bulk>(handle.zrange(key, start, stop));
  if (!isPlain(options)) return undefined;
  if (options.withScores !== true) {
    const read = options.rev === true ? handle.zrevrange : handle.zrange;
    return listed<Bulk>(read(key, start, stop));
  }
  const read = options.rev === true ? handle.zrevrangeScored : handle.zrangeScored;
  const members = read(key, start, stop);
  return members === undefined ? undefined : scored<Bulk>(members);
}

/** Returns all fields of a hash, or `undefined` if this process may not read the key now. */
function fieldsOf(handle: ReadHandle<Bulk>, key: Bytes): Fields<Bulk> | undefined {
  const fields = handle.hgetall(key);
  return typeof fields === 'string' || Array.isArray(fields) ? recorded(fields) : fields;
}

/** Fast paths for reads. */
export const fastReads = {
  get(key) {
    const value = this[HANDLE].get(key);
    return value === undefined ? this[REFUSE](key) : withoutClaim(value);
  },
  strlen(key) {
    return this[HANDLE].strlen(key) ?? this[REFUSE](key);
  },
  exists(keys) {
    if (!isBytes(keys)) return this[RUN](keyReads.exists, [keys]);
    return this[HANDLE].exists(keys) ?? this[REFUSE](keys);
  },
  pttl(key) {
    return this[HANDLE].pttl(key) ?? this[REFUSE](key);
  },
  hget(key, field) {
    const value = this[HANDLE].hget(key, field);
    return value === undefined ? this[REFUSE](key) : value;
  },
  hexists(key, field) {
    return (this[HANDLE].hexists(key, field) ?? this[REFUSE](key)) === 1;
  },
  hlen(key) {
    return this[HANDLE].hlen(key) ?? this[REFUSE](key);
  },
  hgetall(key) {
    return fieldsOf(this[HANDLE], key) ?? this[REFUSE](key);
  },
  llen(key) {
    return this[HANDLE].llen(key) ?? this[REFUSE](key);
  },
  lrange(key, start, stop) {
    if (!isIndex(start) || !isIndex(stop)) return this[RUN](listReads.lrange, [key, start, stop]);
    return listed<Bulk>(this[HANDLE].lrange(key, start, stop)) ?? this[REFUSE](key);
  },
  sismember(key, member) {
    return (this[HANDLE].sismember(key, member) ?? this[REFUSE](key)) === 1;
  },
  scard(key) {
    return this[HANDLE].scard(key) ?? this[REFUSE](key);
  },
  smembers(key) {
    return listed<Bulk>(this[HANDLE].smembers(key)) ?? this[REFUSE](key);
  },
  zscore(key, member) {
    const score = this[HANDLE].zscore(key, member);
    return score === undefined ? this[REFUSE](key) : score;
  },
  zrank(key, member, options) {
    if (options !== undefined) return this[RUN](sortedSetReads.zrank, [key, member, options]);
    const rank = this[HANDLE].zrank(key, member);
    return rank === undefined ? this[REFUSE](key) : rank;
  },
  zcard(key) {
    return this[HANDLE].zcard(key) ?? this[REFUSE](key);
  },
  zrange(key, start, stop, options) {
    const answer = ranked(this[HANDLE], key, start, stop, options);
    return answer ?? this[RUN](sortedSetReads.zrange, [key, start, stop, options]);
  },
} satisfies FastPaths<ReadCommands<Sync<Bulk>>, ReadHandle<Bulk>>;

/** Fast paths for writes. */
export const fastWrites = {
  set(key, value, options) {
    // The addon refuses an object, too, but without the advice to use JSON.
    if (options !== undefined || (typeof value === 'object' && !isBytes(value)))
      return this[RUN](stringWrites.set, [key, value, options]);
    return answered(this[HANDLE].set(key, value));
  },
  incr(key) {
    return Number(answered(this[HANDLE].incrby(key, 1)));
  },
  decr(key) {
    return Number(answered(this[HANDLE].incrby(key, -1)));
  },
  incrby(key, by) {
    if (!Number.isSafeInteger(by)) return this[RUN](stringWrites.incrby, [key, by]);
    return Number(answered(this[HANDLE].incrby(key, Number(by))));
  },
  decrby(key, by) {
    if (!Number.isSafeInteger(by)) return this[RUN](stringWrites.decrby, [key, by]);
    return Number(answered(this[HANDLE].incrby(key, -Number(by))));
  },
  del(keys) {
    return isBytes(keys) ? answered(this[HANDLE].del(keys)) : this[RUN](keyWrites.del, [keys]);
  },
  expire(key, seconds, condition) {
    if (condition !== undefined || !isMillisecondsExact(seconds)) {
      return this[RUN](keyWrites.expire, [key, seconds, condition]);
    }
    return answered(this[HANDLE].pexpire(key, seconds * 1000)) === 1;
  },
  pexpire(key, milliseconds, condition) {
    if (condition !== undefined || !Number.isSafeInteger(milliseconds)) {
      return this[RUN](keyWrites.pexpire, [key, milliseconds, condition]);
    }
    return answered(this[HANDLE].pexpire(key, milliseconds)) === 1;
  },
  hset(key, first, value?) {
    if (value === undefined || !isBytes(first)) return this[RUN](hashWrites.hset, [key, first, value]);
    return answered(this[HANDLE].hset(key, first, value));
  },
  hdel(key, fields) {
    return isBytes(fields)
      ? answered(this[HANDLE].hdel(key, fields))
      : this[RUN](hashWrites.hdel, [key, fields]);
  },
  lpush(key, values) {
    return isArgument(values)
      ? answered(this[HANDLE].lpush(key, values))
      : this[RUN](listWrites.lpush, [key, values]);
  },
  rpush(key, values) {
    return isArgument(values)
      ? answered(this[HANDLE].rpush(key, values))
      : this[RUN](listWrites.rpush, [key, values]);
  },
  lpop(key, count) {
    return count === undefined ? answered(this[HANDLE].lpop(key)) : this[RUN](listWrites.lpop, [key, count]);
  },
  rpop(key, count) {
    return count === undefined ? answered(this[HANDLE].rpop(key)) : this[RUN](listWrites.rpop, [key, count]);
  },
  sadd(key, members) {
    return isArgument(members)
      ? answered(this[HANDLE].sadd(key, members))
      : this[RUN](setWrites.sadd, [key, members]);
  },
  srem(key, members) {
    return isArgument(members)
      ? answered(this[HANDLE].srem(key, members))
      : this[RUN](setWrites.srem, [key, members]);
  },
  zadd(key, first, second?) {
    if (typeof first === 'number' && isBytes(second)) return addScored(this, key, first, second);
    if (second === undefined && typeof first === 'object' && first !== null && isScoredMember(first)) {
      return addScored(this, key, first.score, first.member);
    }
    return this[RUN](sortedSetWrites.zadd, [key, first, second]);
  },
  zincrby(key, by, member, options) {
    if (options !== undefined) return this[RUN](sortedSetWrites.zincrby, [key, by, member, options]);
    check.score(by, 'by');
    return answered(this[HANDLE].zincrby(key, by, member));
  },
  zrem(key, members) {
    return isBytes(members)
      ? answered(this[HANDLE].zrem(key, members))
      : this[RUN](sortedSetWrites.zrem, [key, members]);
  },
} satisfies FastPaths<WriteCommands<Sync<Bulk>>>;

function addScored(api: FastPathApi, key: Bytes, score: number, member: Bytes): number {
  check.score(score, 'score');
  return answered(api[HANDLE].zadd(key, score, member));
}

/** What fast paths need from the client API with promises. */
export interface AsyncFastPathApi {
  readonly [METER]: Meter;
  /** Its functions return `undefined` if a read cannot run on the memory of this process now. Missing without such a memory. */
  readonly [HANDLE]: ReadHandle<Bulk> | undefined;
  [RUN]<A extends readonly unknown[], R>(definition: Definition<A, R>, args: A): Promise<R>;
}

/** Returns a method that reads from memory if possible, and otherwise runs the command's definition. */
function readAtOnce<A extends readonly unknown[], R>(
  command: string,
  definition: Definition<A, R>,
  read: (handle: ReadHandle<Bulk>, ...args: A) => R | undefined,
): (this: AsyncFastPathApi, ...args: A) => Promise<R> {
  return function (...args) {
    const handle = this[HANDLE];
    if (handle === undefined || isTraced()) return this[RUN](definition, args);
    const meter = this[METER];
    const counts = meter.of(command);
    const startedAtMs = meter.start(counts);
    try {
      const answer = read(handle, ...args);
      if (answer === undefined) return this[RUN](definition, args);
      counts.end(startedAtMs);
      // Calling `timeSlice.resolve` every time would make a read about 10% slower.
      const mustYield = timeSlice.overdueTurn !== undefined && meter.yields;
      return mustYield ? timeSlice.resolve(answer) : Promise.resolve(answer);
    } catch (error) {
      // Other errors report invalid arguments, and are thrown at once.
      if (!(error instanceof HoldfastError)) throw error;
      meter.fail(counts, error, startedAtMs);
      // Encoding throws for invalid arguments. A promise that was rejected before would then have no handler.
      const request = encodeRequest(definition, args);
      return (meter.yields ? timeSlice.reject(error) : Promise.reject(error)).catch(failureOf(request));
    }
  };
}

const isOne = (count: number | undefined): boolean | undefined =>
  count === undefined ? undefined : count === 1;

/** Like `get`, but also returns a claim of `getOrCompute`. */
export const getWithClaim = readAtOnce('get', { ...stringReads.get, shape: bulkOrNull }, (handle, key) =>
  handle.get(key),
);

/** Fast paths for reads with promises. */
export const fastAsyncReads = {
  get: readAtOnce('get', stringReads.get, (handle, key) => withoutClaim(handle.get(key))),
  strlen: readAtOnce('strlen', stringReads.strlen, (handle, key) => handle.strlen(key)),
  hget: readAtOnce('hget', hashReads.hget, (handle, key, field) => handle.hget(key, field)),
  hexists: readAtOnce('hexists', hashReads.hexists, (handle, key, field) =>
    isOne(handle.hexists(key, field)),
  ),
  hlen: readAtOnce('hlen', hashReads.hlen, (handle, key) => handle.hlen(key)),
  hgetall: readAtOnce('hgetall', hashReads.hgetall, fieldsOf),
  llen: readAtOnce('llen', listReads.llen, (handle, key) => handle.llen(key)),
  sismember: readAtOnce('sismember', setReads.sismember, (handle, key, member) =>
    isOne(handle.sismember(key, member)),
  ),
  lrange: readAtOnce('lrange', listReads.lrange, (handle, key, start, stop) =>
    isIndex(start) && isIndex(stop) ? listed<Bulk>(handle.lrange(key, start, stop)) : undefined,
  ),
  scard: readAtOnce('scard', setReads.scard, (handle, key) => handle.scard(key)),
  smembers: readAtOnce('smembers', setReads.smembers, (handle, key) => listed<Bulk>(handle.smembers(key))),
  zscore: readAtOnce('zscore', sortedSetReads.zscore, (handle, key, member) => handle.zscore(key, member)),
  zrank: readAtOnce('zrank', sortedSetReads.zrank, (handle, key, member, options) =>
    options === undefined ? handle.zrank(key, member) : undefined,
  ),
  zcard: readAtOnce('zcard', sortedSetReads.zcard, (handle, key) => handle.zcard(key)),
  zrange: readAtOnce('zrange', sortedSetReads.zrange, ranked),
};
