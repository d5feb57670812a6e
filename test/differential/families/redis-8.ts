/** The commands and options that Redis has added from 8.0 to 8.8. */
import type { Vocabulary } from '../vocabulary.ts';
import { type Family, nameOf, type Request, sameDoubles } from './family.ts';

const servers = ['Redis 8'] as const;

/** Few values, so that comparisons often hold. */
const value = (w: Vocabulary): string => w.pick('foo', 'abc', '1');
/** The digests of `foo` and `abc`, and one of neither. */
const digest = (w: Vocabulary): string => w.pick('ab6e5f64077e7d8a', '78AF5F94892F3950', 'z'.repeat(16));
const comparison = (w: Vocabulary): string[] =>
  w.random.once(2) ? [w.pick('IFEQ', 'IFNE', 'ifne'), value(w)] : [w.pick('IFDEQ', 'IFDNE'), digest(w)];
/** No time ends during a test. */
const life = (w: Vocabulary): string[] =>
  w.pick(['EX', '1000000'], ['PX', '900000000'], ['EXAT', '4102444800'], ['pxat', '4102444800500']);
const lifeOrNone = (w: Vocabulary): string[] =>
  w.pick(['PXAT', '1'], ['EX', '0'], ['PX', '-1'], life(w), life(w));

function bounds(w: Vocabulary, bound: () => string): string[] {
  const saturate = w.random.once(2) ? ['SATURATE'] : [];
  return [...w.maybe('LBOUND', bound()), ...w.maybe('UBOUND', bound()), ...saturate];
}

const counterLife = (w: Vocabulary): string[] => [
  ...w.pick([], [], ['PERSIST'], lifeOrNone(w)),
  ...(w.random.once(5) ? ['ENX'] : []),
];

function weighted(w: Vocabulary): string[] {
  const keys = w.keys(1, 3);
  const weights = w.maybe('WEIGHTS', ...keys.map(() => w.pick('1', '2', '-3', '0.5')));
  return [String(keys.length), ...keys, ...weights, 'AGGREGATE', 'COUNT'];
}

const strings: Family = {
  name: 'redis-8-strings',
  servers,
  weight: 2,
  rows: [
    { weight: 2, make: (w) => ['SET', w.key(), value(w)] },
    (w) => ['SET', w.key(), value(w), ...comparison(w), ...w.maybe(...w.pick(life(w), ['KEEPTTL']))],
    // For a digest of a wrong length, Redis would send the old value and then an error, which are two replies.
    { fixed: true, make: (w) => ['SET', w.key(), value(w), ...comparison(w), 'GET'] },
    (w) => ['DELEX', w.key(), ...(w.random.once(5) ? [] : comparison(w))],
    (w) => ['DIGEST', w.key()],
    (w) => {
      const keys = w.keys(1, 3);
      const options = [...w.maybe(w.pick('NX', 'XX')), ...w.pick([], ['KEEPTTL'], ['EX', '0'], life(w))];
      return ['MSETEX', String(keys.length), ...keys.flatMap((key) => [key, w.word()]), ...options];
    },
    {
      weight: 3,
      make: (w) => [
        'INCREX',
        w.key(),
        ...w.maybe('BYINT', w.number()),
        ...bounds(w, w.number),
        ...counterLife(w),
      ],
    },
    (w) => {
      // Redis also accepts two equal infinite bounds, which no number meets.
      const bound = () => w.pick('0', '-2.75', '0.5', '100', '1e17');
      return ['INCREX', w.key(), ...bounds(w, bound), 'BYFLOAT', w.float(), ...counterLife(w)];
    },
    (w) => ['SETRANGE', w.key(), w.pick('0', '3', '1020', '2500'), w.word()],
    { weight: 2, make: (w) => ['BITOP', w.pick('DIFF', 'DIFF1', 'ANDOR', 'one'), w.key(), ...w.keys(1, 4)] },
  ],
  meant: [
    {
      reason: '`call` returns the long doubles of INCREX as numbers',
      applies: (request, theirs, ours) => nameOf(request) === 'INCREX' && sameDoubles(theirs, ours),
    },
  ],
};

const sortedSets: Family = {
  name: 'redis-8-sorted-sets',
  servers,
  rows: [
    (w) => ['ZADD', w.key(), w.pick('1', '-2', 'inf'), w.text(), '5', 'member'],
    (w) => [w.pick('ZUNION', 'ZINTER'), ...weighted(w), 'WITHSCORES'],
    (w) => [w.pick('ZUNIONSTORE', 'ZINTERSTORE'), w.key(), ...weighted(w)],
  ],
};

/** Returns `FIELDS` and the options in either order. */
function fields(w: Vocabulary, options: string[], hasValues = false): Request {
  const names = w.random.some(1, 3, () => w.pick('a', 'b', 'c', '1'));
  const block = [
    'FIELDS',
    String(names.length),
    ...names.flatMap((name) => (hasValues ? [name, w.word()] : name)),
  ];
  return w.random.once(4) ? [...block, ...options] : [...options, ...block];
}

/** The commands for fields. They are apart from the others, because Redis 7.0 cannot replicate their expiries. */
export const redis8Hashes: Family = {
  name: 'field-expiry:redis-8',
  servers,
  apart: true,
  rows: [
    {
      weight: 3,
      make: (w) => {
        const options = [...w.maybe(w.pick('FNX', 'FXX')), ...w.pick([], ['KEEPTTL'], lifeOrNone(w))];
        return ['HSETEX', w.key(), ...fields(w, options, true)];
      },
    },
    { weight: 2, make: (w) => ['HGETEX', w.key(), ...fields(w, w.pick([], ['PERSIST'], lifeOrNone(w)))] },
    {
      fixed: true,
      make: (w) => [
        'HPEXPIREAT',
        w.key(),
        '4102444800700',
        ...fields(
          w,
          w.random.some(0, 2, () => w.pick('NX', 'GT')),
        ),
      ],
    },
    (w) => ['HGETDEL', w.key(), ...fields(w, [])],
    { fixed: true, weight: 2, make: (w) => ['HPEXPIRETIME', w.key(), ...fields(w, [])] },
  ],
};

const id = (w: Vocabulary): string => `${1 + w.random.below(2)}-${w.random.below(8)}`;
const group = (w: Vocabulary): string => w.pick('g', 'h');
const policy = (w: Vocabulary): string => w.pick('KEEPREF', 'DELREF', 'ACKED', 'acked');

function idsAndPolicy(w: Vocabulary): string[] {
  const ids = w.random.some(1, 5, () => id(w));
  const block = ['IDS', String(ids.length), ...ids];
  return w.pick(block, [policy(w), ...block], [policy(w), ...block], [...block, policy(w)]);
}

function trimming(w: Vocabulary): string[] {
  const [name = '', threshold = ''] = w.pick(['MAXLEN', w.pick('0', '3', '8', '120')], ['MINID', id(w)]);
  return w.random.once(3)
    ? [name, '~', threshold, ...w.maybe('LIMIT', w.pick('0', '5', '100'))]
    : [name, threshold];
}

/** Each id gets an idle time of its own, far from the others. So the order of claims does not depend on the clocks. */
function makeIdle(w: Vocabulary): Request {
  const chosen = id(w);
  const idleMs = (Number(chosen.replace('-', '')) * 7) % 31;
  return ['XCLAIM', w.key(), group(w), 'ann', '0', chosen, 'IDLE', `${idleMs + 1}000000`, 'JUSTID'];
}

function claimingRead(w: Vocabulary): Request {
  const minIdle = w.pick('900000', '900000', '900000', '15900000', '-1', 'x');
  const options = [...w.maybe('COUNT', w.pick('0', '1', '2')), 'CLAIM', minIdle, ...w.maybe('NOACK')];
  const command = w.random.once(20) ? ['XREAD'] : ['XREADGROUP', 'GROUP', group(w), 'bob'];
  return [...command, ...options, 'STREAMS', w.key(), w.pick('>', '>', '>', '0')];
}

/** Streams of their own with few ids, so that most requests meet pending entries. */
const streams: Family = {
  name: 'redis-8-streams',
  servers,
  weight: 3,
  apart: true,
  keys: ['redis-8-streams:0', 'redis-8-streams:1'],
  rows: [
    { weight: 12, fixed: true, make: (w) => ['XADD', w.key(), w.pick('1-*', '1-*', '1-*', '2-*'), 'f', 'v'] },
    { weight: 3, fixed: true, make: (w) => ['XGROUP', 'CREATE', w.key(), group(w), '0', 'MKSTREAM'] },
    {
      weight: 6,
      fixed: true,
      make: (w) => ['XREADGROUP', 'GROUP', group(w), 'ann', 'COUNT', '3', 'STREAMS', w.key(), '>'],
    },
    { weight: 8, fixed: true, make: makeIdle },
    { weight: 4, fixed: true, make: claimingRead },
    { weight: 2, fixed: true, make: (w) => ['XACK', w.key(), group(w), id(w), id(w), id(w), id(w)] },
    { weight: 2, fixed: true, make: (w) => ['XPENDING', w.key(), group(w), '-', '+', '100'] },
    {
      fixed: true,
      make: (w) => (w.random.once(2) ? ['DEL', w.key()] : ['XINFO', 'STREAM', w.key(), 'FULL']),
    },
    { weight: 2, make: (w) => ['XDELEX', w.key(), ...idsAndPolicy(w)] },
    { weight: 3, make: (w) => ['XACKDEL', w.key(), group(w), ...idsAndPolicy(w)] },
    (w) => ['XTRIM', w.key(), ...trimming(w), policy(w)],
    (w) => ['XADD', w.key(), policy(w), ...trimming(w), '2-*', 'f', 'v'],
  ],
};

/** Whether a request is `XADD` or `XTRIM` with one of the `options`. */
export const trimsWith = (request: Request, options: RegExp): boolean =>
  /^X(ADD|TRIM)$/.test(nameOf(request)) && request.some((word) => options.test(String(word)));

export const REDIS_8_FAMILIES: readonly Family[] = [strings, sortedSets, redis8Hashes, streams];
