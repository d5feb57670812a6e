/**
 * Unions, intersections and differences of sorted sets. Sets are accepted, too: their members have the score
 * 1.
 */
import type { Argument, Bytes } from '../../native/addon.ts';
import { bytes, type OneOrMore, pushCounted, score } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { choice, countOption, flag, type OptionEncoders, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.ts';
import { type Ranged, scoredMembers } from './sorted-sets.ts';

/** Options for `zunionstore` and `zinterstore`. */
export interface ZunionstoreOptions {
  /** One score multiplier per key. Default: 1 for all. */
  weights?: readonly number[] | undefined;
  /**
   * How the scores of a member are combined. `count` (Redis 8.8) ignores them, and adds the weights of the keys that
   * have the member. Default: `sum`.
   */
  aggregate?: 'sum' | 'min' | 'max' | 'count' | undefined;
}

/** Options for `zunion` and `zinter`. */
export interface ZunionOptions<Scores extends Flag = Flag> extends ZunionstoreOptions {
  /** Return `{member, score}` instead of members. */
  withScores?: Scores;
}

/** Options for `zdiff`. */
export interface ZdiffOptions<Scores extends Flag = Flag> {
  /** Return `{member, score}` instead of members. */
  withScores?: Scores;
}

/** Options for `zintercard`. */
export interface ZintercardOptions {
  /** Stop counting at this number. Default: 0, no limit. */
  limit?: number | undefined;
}

/** Commands that return a combination of sorted sets. */
export interface SortedSetAlgebraReads<F extends Variant> {
  /**
   * Returns the union of sorted sets, ordered by score and then lexicographically. The sum of infinity and
   * -infinity is 0.
   *
   * Redis: `ZUNION`. O(n * log n) for the members of all sets.
   * @throws RangeError if the number of weights differs from the number of keys.
   */
  zunion<Scores extends Flag = false>(
    keys: OneOrMore<Bytes>,
    options?: ZunionOptions<Scores>,
  ): Reply<F, Ranged<Scores, F['bulk']>>;
  /**
   * Like {@link zunion}, but returns the intersection. Redis: `ZINTER`. O(members of the smallest set *
   * sets).
   */
  zinter<Scores extends Flag = false>(
    keys: OneOrMore<Bytes>,
    options?: ZunionOptions<Scores>,
  ): Reply<F, Ranged<Scores, F['bulk']>>;
  /**
   * Returns the members of the first sorted set that are in none of the others. Redis: `ZDIFF`. O(members of
   * all sets).
   */
  zdiff<Scores extends Flag = false>(
    keys: OneOrMore<Bytes>,
    options?: ZdiffOptions<Scores>,
  ): Reply<F, Ranged<Scores, F['bulk']>>;
  /** Returns the size of the intersection. Redis: `ZINTERCARD`. O(members of the smallest set * sets). */
  zintercard(keys: OneOrMore<Bytes>, options?: ZintercardOptions): Reply<F, number>;
}

/** Commands that store a combination of sorted sets. */
export interface SortedSetAlgebraWrites<F extends Variant> {
  /**
   * Stores the result of `zunion` as a sorted set at `destination`, and returns its size. Redis:
   * `ZUNIONSTORE`.
   */
  zunionstore(destination: Bytes, keys: OneOrMore<Bytes>, options?: ZunionstoreOptions): Reply<F, number>;
  /**
   * Stores the result of `zinter` as a sorted set at `destination`, and returns its size. Redis:
   * `ZINTERSTORE`.
   */
  zinterstore(destination: Bytes, keys: OneOrMore<Bytes>, options?: ZunionstoreOptions): Reply<F, number>;
  /**
   * Stores the result of `zdiff` as a sorted set at `destination`, and returns its size. Redis: `ZDIFFSTORE`.
   */
  zdiffstore(destination: Bytes, keys: OneOrMore<Bytes>): Reply<F, number>;
}

const storeOptions: OptionEncoders<ZunionstoreOptions> = {
  weights: (argv, weights) => {
    if (!Array.isArray(weights)) throw new TypeError("option 'weights' must be an array of numbers");
    argv.push('WEIGHTS', ...weights.map((weight, i) => score(weight, `weights[${i}]`)));
  },
  aggregate: (argv, aggregate, token, name) => {
    argv.push(token);
    pushAggregate(argv, aggregate, token, name);
  },
};

const pushAggregate = choice({ sum: 'SUM', min: 'MIN', max: 'MAX', count: 'COUNT' });

type PushOptions<O> = (argv: Argument[], options: O | undefined) => Argument[];

const unionOptions: OptionEncoders<ZunionOptions> = { ...storeOptions, withScores: flag };
const pushZunionOptions = optionsOf<ZunionOptions>('zunion', unionOptions);
const pushZinterOptions = optionsOf<ZunionOptions>('zinter', unionOptions);
const pushZdiffOptions = optionsOf<ZdiffOptions>('zdiff', { withScores: flag });
const pushZintercardOptions = optionsOf<ZintercardOptions>('zintercard', { limit: countOption });
const pushZunionstoreOptions = optionsOf<ZunionstoreOptions>('zunionstore', storeOptions);
const pushZinterstoreOptions = optionsOf<ZunionstoreOptions>('zinterstore', storeOptions);

/** Appends the number of keys, the keys and the options. Checks the number of weights. */
function pushWeighted<O extends ZunionstoreOptions>(
  argv: Argument[],
  keys: OneOrMore<Bytes>,
  options: O | undefined,
  push: PushOptions<O>,
): Argument[] {
  pushCounted(argv, keys);
  push(argv, options);
  const wanted = Array.isArray(keys) ? keys.length : 1;
  const given = options?.weights?.length ?? wanted;
  if (given !== wanted) throw new RangeError(`option 'weights' must have ${wanted} numbers, not ${given}`);
  return argv;
}

const ranged = (
  reply: Parameters<typeof shape.bulks>[0],
  [, options]: readonly [unknown, (ZdiffOptions | undefined)?],
) => (options?.withScores === true ? scoredMembers(reply) : shape.bulks(reply));

/** The definitions of {@link SortedSetAlgebraReads}. */
export const sortedSetAlgebraReads = {
  zunion: {
    encode: (keys, options) => pushWeighted(['ZUNION'], keys, options, pushZunionOptions),
    shape: ranged,
  },
  zinter: {
    encode: (keys, options) => pushWeighted(['ZINTER'], keys, options, pushZinterOptions),
    shape: ranged,
  },
  zdiff: {
    encode: (keys, options) => pushZdiffOptions(pushCounted(['ZDIFF'], keys), options),
    shape: ranged,
  },
  zintercard: {
    encode: (keys, options) => pushZintercardOptions(pushCounted(['ZINTERCARD'], keys), options),
    shape: shape.integer,
  },
} satisfies Definitions<SortedSetAlgebraReads<Sync<Bulk>>>;

/** The definitions of {@link SortedSetAlgebraWrites}. */
export const sortedSetAlgebraWrites = {
  zunionstore: {
    encode: (destination, keys, options) =>
      pushWeighted(['ZUNIONSTORE', bytes(destination, 'destination')], keys, options, pushZunionstoreOptions),
    shape: shape.integer,
  },
  zinterstore: {
    encode: (destination, keys, options) =>
      pushWeighted(['ZINTERSTORE', bytes(destination, 'destination')], keys, options, pushZinterstoreOptions),
    shape: shape.integer,
  },
  zdiffstore: {
    encode: (destination, keys) => pushCounted(['ZDIFFSTORE', bytes(destination, 'destination')], keys),
    shape: shape.integer,
  },
} satisfies Definitions<SortedSetAlgebraWrites<Sync<Bulk>>>;
