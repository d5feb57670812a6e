/** Sorted set commands. */
import type { Argument, Bytes } from '../../native/addon.ts';
import {
  bytes,
  count,
  integer,
  type OneOrMore,
  oneOf,
  type Pairs,
  pushAll,
  pushCounted,
  pushPairs,
  score,
  scoreBound,
  withCount,
} from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { choice, countOption, flag, limitOption, type OptionEncoders, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Chosen, Flag, OneOrMany, OptionalCount, Reply, Sync, Variant } from '../variants.ts';
import { type Cursor, cursorArgument, pushScanOptions, type ScanOptions } from './scan.ts';

/** A member with its score. */
export interface ScoredMember<B extends Bytes = Bytes> {
  /** The member. */
  member: B;
  /** Any number except NaN. */
  score: number;
}

/** One or several members with their scores, or an object or Map from member to score. */
export type ScoredMembers =
  ScoredMember | readonly ScoredMember[] | ReadonlyMap<Bytes, number> | Readonly<Record<string, number>>;

/**
 * A bound of a score range: a number (inclusive), or Redis's notation: `'(5'` (exclusive), `'-inf'`,
 * `'+inf'`. In `zrange` without `by`, a rank.
 */
export type ScoreBound = number | Bytes;

/** Options for `zadd`. */
export interface ZaddOptions {
  /** Only add new members. */
  nx?: boolean | undefined;
  /** Only update existing members. */
  xx?: boolean | undefined;
  /** Only update a member if the new score is greater. */
  gt?: boolean | undefined;
  /** Only update a member if the new score is less. */
  lt?: boolean | undefined;
  /** Return the number of added and changed members. Default: only the added ones. */
  ch?: boolean | undefined;
}

/** Options for `zrangestore`. */
export interface ZrangestoreOptions {
  /**
   * The meaning of `start` and `stop`. Default: ranks. For `lex`: `'[a'` (inclusive), `'(a'` (exclusive),
   * `'-'`, `'+'`.
   */
  by?: 'score' | 'lex' | undefined;
  /** Return the highest scores first. With `by`, `start` is then the higher bound. */
  rev?: boolean | undefined;
  /** Skip `offset` members of the range, then return up to `count`; a negative `count` means all. Requires `by`. */
  limit?: { offset: number; count: number } | undefined;
}

/** Options for `zrange`. */
export interface ZrangeOptions<Scores extends Flag = Flag> extends ZrangestoreOptions {
  /** Return `{member, score}` instead of members. */
  withScores?: Scores;
}

/** An end of a sorted set: `min` has the lowest score. */
export type ScoreEnd = 'min' | 'max';

/** Options for `zmpop`. */
export interface ZmpopOptions {
  /** Maximum number of members to pop, at least 1. Default: 1. */
  count?: number | undefined;
}

/** The result of `zmpop`. */
export interface PoppedMembers<B extends Bytes = Bytes> {
  /** The sorted set from which the members were popped. */
  key: B;
  /** The members, in the order in which they were popped. */
  members: ScoredMember<B>[];
}

/** Members, or members with their scores. */
export type Ranged<Scores extends Flag, B extends Bulk> = Scores extends true ? ScoredMember<B>[] : B[];

/** A member's rank and score. */
export interface RankedScore {
  /** Number of members with a lower rank. */
  rank: number;
  score: number;
}

/** Options for `zrank` and `zrevrank`. */
export interface ZrankOptions<Score extends Flag = Flag> {
  /** Return `{rank, score}` instead of the rank. */
  withScore?: Score;
}

/** Options for `zincrby`. With any of them, the result is `null` if the condition is not met. */
export interface ZincrbyOptions {
  /** Only if the member does not exist. */
  nx?: boolean | undefined;
  /** Only if the member exists. */
  xx?: boolean | undefined;
  /** Update an existing member only if its score increases. */
  gt?: boolean | undefined;
  /** Update an existing member only if its score decreases. */
  lt?: boolean | undefined;
}

/** Options for `zrandmember`. */
export interface ZrandmemberOptions {
  /** Return `{member, score}` instead of members. Requires a count. */
  withScores?: boolean | undefined;
}

type Ranked<Score extends Flag> = (Score extends true ? RankedScore : number) | null;

type RandomMembers<Scores, N extends number | undefined, B extends Bulk> = Scores extends true
  ? ScoredMember<B>[]
  : OneOrMany<N, B>;

type Popped<N extends number | undefined, B extends Bulk> = N extends number
  ? ScoredMember<B>[]
  : ScoredMember<B> | null;

/** Sorted set commands that read. */
export interface SortedSetReads<F extends Variant> {
  /**
   * Returns the score of a member, or `null`.
   *
   * Redis: `ZSCORE`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds anything but a sorted set. This applies to all sorted set
   * commands.
   */
  zscore(key: Bytes, member: Bytes): Reply<F, number | null>;
  /**
   * Returns the scores of several members in order, with `null` for each missing member. Redis: `ZMSCORE`.
   * O(n).
   */
  zmscore(key: Bytes, members: OneOrMore<Bytes>): Reply<F, (number | null)[]>;
  /** Returns the number of members, or 0 if the key does not exist. Redis: `ZCARD`. O(1). */
  zcard(key: Bytes): Reply<F, number>;
  /** Returns the number of members with a score from `min` to `max`. Redis: `ZCOUNT`. O(log n). */
  zcount(key: Bytes, min: ScoreBound, max: ScoreBound): Reply<F, number>;
  /**
   * Returns the number of members from `min` to `max` in lexicographical order, if all scores are equal.
   * Redis: `ZLEXCOUNT`. O(log n).
   */
  zlexcount(key: Bytes, min: Bytes, max: Bytes): Reply<F, number>;
  /** Returns the rank of a member, or `null`. Rank 0 has the lowest score. Redis: `ZRANK`. O(log n). */
  zrank<Score extends Flag = false>(
    key: Bytes,
    member: Bytes,
    options?: ZrankOptions<Score>,
  ): Reply<F, Ranked<Score>>;
  /** Like {@link zrank}, but rank 0 has the highest score. Redis: `ZREVRANK`. */
  zrevrank<Score extends Flag = false>(
    key: Bytes,
    member: Bytes,
    options?: ZrankOptions<Score>,
  ): Reply<F, Ranked<Score>>;
  /**
   * Returns a random member, or `null` if the key does not exist. With `count`, returns an array of at most `count`
   * distinct members. With a negative `count`, returns exactly `-count` members, which may repeat.
   *
   * Redis: `ZRANDMEMBER`. O(log n) per member.
   */
  zrandmember<How extends [...OptionalCount, options?: ZrandmemberOptions | undefined]>(
    key: Bytes,
    ...how: How
  ): Reply<F, RandomMembers<Chosen<How[1], 'withScores'>, How[0], F['bulk']>>;
  /**
   * Returns the members of a range, ordered by score. Members with equal scores are in lexicographical order.
   * By default, `start` and `stop` are ranks from 0, both inclusive, and negative ranks count from the end.
   *
   * Redis: `ZRANGE`. O(log n + returned members).
   * @throws HoldfastError `ERR` for invalid bounds, or `limit` without `by`.
   * @example
   * const bestTen = await store.zrange('scores', 0, 9, { rev: true, withScores: true });
   * const above100 = await store.zrange('scores', '(100', '+inf', { by: 'score' });
   */
  zrange<Scores extends Flag = false>(
    key: Bytes,
    start: ScoreBound,
    stop: ScoreBound,
    options?: ZrangeOptions<Scores>,
  ): Reply<F, Ranged<Scores, F['bulk']>>;
  /**
   * Returns a batch of members with their scores, and the next cursor. Start with cursor 0. The scan is complete when
   * the returned cursor is `'0'`. A member that exists throughout the scan is returned at least once. `zscanIterator`
   * wraps `zscan`.
   *
   * Redis: `ZSCAN`. O(`count`) per call.
   */
  zscan(
    key: Bytes,
    cursor: Cursor,
    options?: ScanOptions,
  ): Reply<F, { cursor: string; members: ScoredMember<F['bulk']>[] }>;
}

/** Sorted set commands that write. */
export interface SortedSetWrites<F extends Variant> {
  /**
   * Adds members or updates their scores. Returns the number of added members. With `ch`, updated members count too.
   * Accepts a score and a member, `{member, score}`, an array of these, or an object or Map from member to score.
   *
   * Redis: `ZADD`. O(log n) per member.
   * @throws RangeError for a score that is NaN.
   * @throws HoldfastError `ERR` for mutually exclusive options.
   */
  zadd(
    key: Bytes,
    ...members: [score: number, member: Bytes] | [members: ScoredMembers, options?: ZaddOptions]
  ): Reply<F, number>;
  /**
   * Stores the result of `zrange` as a sorted set at `destination`, and returns its size.
   *
   * Redis: `ZRANGESTORE`. O(log n + stored members).
   */
  zrangestore(
    destination: Bytes,
    source: Bytes,
    start: ScoreBound,
    stop: ScoreBound,
    options?: ZrangestoreOptions,
  ): Reply<F, number>;
  /**
   * Removes members, and returns how many existed. An empty sorted set is deleted. Redis: `ZREM`. O(log n) per member.
   */
  zrem(key: Bytes, members: OneOrMore<Bytes>): Reply<F, number>;
  /**
   * Adds `by` to the score of a member, and returns the new score. A missing member counts as 0. With options, returns
   * `null` if the condition is not met.
   *
   * Redis: `ZINCRBY`, or `ZADD` with `INCR`. O(log n).
   * @throws HoldfastError `ERR` if the sum is NaN (infinity and -infinity), or for mutually exclusive options.
   */
  zincrby<O extends ZincrbyOptions | undefined = undefined>(
    key: Bytes,
    by: number,
    member: Bytes,
    options?: O,
  ): Reply<F, O extends undefined ? number : number | null>;
  /**
   * Removes and returns the member with the lowest score as `{member, score}`, or `null` if the key does not exist.
   * With `count`, returns an array of at most `count` members, the lowest score first.
   *
   * Redis: `ZPOPMIN`. O(log n) per member.
   */
  zpopmin<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, Popped<C[0], F['bulk']>>;
  /** Like {@link zpopmin}, but for the highest score. Redis: `ZPOPMAX`. */
  zpopmax<C extends OptionalCount>(key: Bytes, ...count: C): Reply<F, Popped<C[0], F['bulk']>>;
  /**
   * Removes members from one end of the first non-empty sorted set. Returns them with the key, or `null` if all sorted
   * sets are empty.
   *
   * Redis: `ZMPOP`. O(keys + members * log n).
   */
  zmpop(
    keys: OneOrMore<Bytes>,
    from: ScoreEnd,
    options?: ZmpopOptions,
  ): Reply<F, PoppedMembers<F['bulk']> | null>;
  /**
   * Removes the members in a range of ranks, and returns how many were removed. Redis: `ZREMRANGEBYRANK`. O(log n +
   * removed members).
   */
  zremrangebyrank(key: Bytes, start: number, stop: number): Reply<F, number>;
  /**
   * Removes the members in a range of scores, and returns how many were removed. Redis: `ZREMRANGEBYSCORE`. O(log n +
   * removed members).
   */
  zremrangebyscore(key: Bytes, min: ScoreBound, max: ScoreBound): Reply<F, number>;
  /**
   * Removes the members in a lexicographical range, and returns how many were removed. All scores must be equal. Redis:
   * `ZREMRANGEBYLEX`.
   */
  zremrangebylex(key: Bytes, min: Bytes, max: Bytes): Reply<F, number>;
}

const pushZrankOptions = optionsOf<ZrankOptions>('zrank', { withScore: flag });

const pushZrevrankOptions = optionsOf<ZrankOptions>('zrevrank', { withScore: flag });

const pushZrandmemberOptions = optionsOf<ZrandmemberOptions>('zrandmember', { withScores: flag });

const pushZincrbyOptions = optionsOf<ZincrbyOptions>('zincrby', { nx: flag, xx: flag, gt: flag, lt: flag });

const pushZmpopOptions = optionsOf<ZmpopOptions>('zmpop', { count: countOption });

export const SCORE_ENDS: readonly ScoreEnd[] = ['min', 'max'];

const pushZaddOptions = optionsOf<ZaddOptions>('zadd', { nx: flag, xx: flag, gt: flag, lt: flag, ch: flag });

const zrangestoreOptions: OptionEncoders<ZrangestoreOptions> = {
  by: choice({ score: 'BYSCORE', lex: 'BYLEX' }),
  rev: flag,
  limit: limitOption,
};

const pushZrangeOptions = optionsOf<ZrangeOptions>('zrange', { ...zrangestoreOptions, withScores: flag });

const pushZrangestoreOptions = optionsOf<ZrangestoreOptions>('zrangestore', zrangestoreOptions);

/**
 * Distinguishes `{member, score}` from an object that maps members to scores: all of its values are numbers.
 */
export function isScoredMember(value: object): value is ScoredMember {
  return 'member' in value && 'score' in value && typeof value.member !== 'number';
}

function pushScored(argv: Argument[], { member, score: value }: ScoredMember, name: string): void {
  argv.push(score(value, `score of ${name}`), bytes(member, `member of ${name}`));
}

function pushMembers(argv: Argument[], members: ScoredMembers): Argument[] {
  if (typeof members !== 'object' || members === null) {
    throw new TypeError('members must be {member, score}, an array of them, an object or a Map');
  }
  if (isScoredMember(members)) {
    pushScored(argv, members, 'members');
    return argv;
  }
  if (Array.isArray(members)) {
    if (members.length === 0) throw new RangeError('members must not be empty');
    members.forEach((scored: ScoredMember, i) => {
      if (typeof scored !== 'object' || scored === null)
        throw new TypeError(`members[${i}] must be {member, score}`);
      pushScored(argv, scored, `members[${i}]`);
    });
    return argv;
  }
  const pairs = members as Pairs<Bytes, number>;
  return pushPairs(argv, pairs, 'members', (member, value, name) => argv.push(score(value, name), member));
}

/** Converts pairs to members with scores. */
export function scoredMembers(reply: Parameters<typeof shape.pairs>[0]): ScoredMember<Bulk>[] {
  return shape.pairs(reply).map(([member, value]) => ({
    member: shape.bulk(member),
    score: shape.double(value),
  }));
}

function ranked(reply: Parameters<typeof shape.entry>[0]): RankedScore | number | null {
  if (!Array.isArray(reply)) return shape.integerOrNull(reply);
  const [rank, value] = shape.entry(reply);
  return { rank: shape.integer(rank), score: shape.double(value) };
}

/** The definitions of {@link SortedSetReads}. */
export const sortedSetReads = {
  zscore: {
    encode: (key, member) => ['ZSCORE', bytes(key, 'key'), bytes(member, 'member')],
    shape: shape.doubleOrNull,
  },
  zmscore: {
    encode: (key, members) => pushAll(['ZMSCORE', bytes(key, 'key')], members, 'members', bytes),
    shape: shape.arrayOf(shape.doubleOrNull),
  },
  zcard: { encode: (key) => ['ZCARD', bytes(key, 'key')], shape: shape.integer },
  zcount: {
    encode: (key, min, max) => ['ZCOUNT', bytes(key, 'key'), scoreBound(min, 'min'), scoreBound(max, 'max')],
    shape: shape.integer,
  },
  zlexcount: {
    encode: (key, min, max) => ['ZLEXCOUNT', bytes(key, 'key'), bytes(min, 'min'), bytes(max, 'max')],
    shape: shape.integer,
  },
  zrank: {
    encode: (key, member, options) =>
      pushZrankOptions(['ZRANK', bytes(key, 'key'), bytes(member, 'member')], options),
    shape: ranked,
  },
  zrevrank: {
    encode: (key, member, options) =>
      pushZrevrankOptions(['ZREVRANK', bytes(key, 'key'), bytes(member, 'member')], options),
    shape: ranked,
  },
  zrandmember: {
    encode: (key, n, options) => {
      if (n === undefined && options?.withScores === true) throw new TypeError('withScores needs a count');
      return pushZrandmemberOptions(withCount(['ZRANDMEMBER', bytes(key, 'key')], n, integer), options);
    },
    shape: (reply, [, n, options]) => {
      if (n === undefined) return shape.bulkOrNull(reply);
      return options?.withScores === true ? scoredMembers(reply) : shape.bulks(reply);
    },
  },
  zrange: {
    encode: (key, start, stop, options) =>
      pushZrangeOptions(
        ['ZRANGE', bytes(key, 'key'), scoreBound(start, 'start'), scoreBound(stop, 'stop')],
        options,
      ),
    shape: (reply, [, , , options]) =>
      options?.withScores === true ? scoredMembers(reply) : shape.bulks(reply),
  },
  zscan: {
    encode: (key, cursor, options) =>
      pushScanOptions(['ZSCAN', bytes(key, 'key'), cursorArgument(cursor)], options),
    shape: (reply) => {
      const { cursor, page } = shape.scanned(reply, scoredMembers);
      return { cursor, members: page };
    },
  },
} satisfies Definitions<SortedSetReads<Sync<Bulk>>>;

/** The definitions of {@link SortedSetWrites}. */
export const sortedSetWrites = {
  zadd: {
    encode: (key, first, second?) => {
      const argv: Argument[] = ['ZADD', bytes(key, 'key')];
      if (typeof first !== 'number') return pushMembers(pushZaddOptions(argv, second as ZaddOptions), first);
      argv.push(score(first, 'score'), bytes(second as Bytes, 'member'));
      return argv;
    },
    shape: shape.integer,
  },
  zrangestore: {
    encode: (destination, source, start, stop, options) => {
      const argv: Argument[] = ['ZRANGESTORE', bytes(destination, 'destination'), bytes(source, 'source')];
      argv.push(scoreBound(start, 'start'), scoreBound(stop, 'stop'));
      return pushZrangestoreOptions(argv, options);
    },
    shape: shape.integer,
  },
  zrem: {
    encode: (key, members) => pushAll(['ZREM', bytes(key, 'key')], members, 'members', bytes),
    shape: shape.integer,
  },
  zincrby: {
    encode: (key, by, member, options) => {
      const argv: Argument[] = [options === undefined ? 'ZINCRBY' : 'ZADD', bytes(key, 'key')];
      if (options !== undefined) pushZincrbyOptions(argv, options).push('INCR');
      argv.push(score(by, 'by'), bytes(member, 'member'));
      return argv;
    },
    shape: (reply) => shape.doubleOrNull(reply) as number,
  },
  zpopmin: {
    encode: (key, n) => withCount(['ZPOPMIN', bytes(key, 'key')], n, count),
    shape: (reply, [, n]) => (n === undefined ? (scoredMembers(reply)[0] ?? null) : scoredMembers(reply)),
  },
  zpopmax: {
    encode: (key, n) => withCount(['ZPOPMAX', bytes(key, 'key')], n, count),
    shape: (reply, [, n]) => (n === undefined ? (scoredMembers(reply)[0] ?? null) : scoredMembers(reply)),
  },
  zmpop: {
    encode: (keys, from, options) => {
      const argv = pushCounted(['ZMPOP'], keys);
      argv.push(oneOf(from, 'from', SCORE_ENDS));
      return pushZmpopOptions(argv, options);
    },
    shape: (reply) => {
      if (reply === null) return null;
      const [key, members] = shape.entry(reply);
      return { key: shape.bulk(key), members: scoredMembers(members) };
    },
  },
  zremrangebyrank: {
    encode: (key, start, stop) => [
      'ZREMRANGEBYRANK',
      bytes(key, 'key'),
      integer(start, 'start'),
      integer(stop, 'stop'),
    ],
    shape: shape.integer,
  },
  zremrangebyscore: {
    encode: (key, min, max) => [
      'ZREMRANGEBYSCORE',
      bytes(key, 'key'),
      scoreBound(min, 'min'),
      scoreBound(max, 'max'),
    ],
    shape: shape.integer,
  },
  zremrangebylex: {
    encode: (key, min, max) => ['ZREMRANGEBYLEX', bytes(key, 'key'), bytes(min, 'min'), bytes(max, 'max')],
    shape: shape.integer,
  },
} satisfies Definitions<SortedSetWrites<Sync<Bulk>>>;
