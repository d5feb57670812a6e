import type { Vocabulary } from '../vocabulary.ts';
import type { Family } from './family.ts';

const field = (w: Vocabulary): string => w.pick('a', 'b', 'c', '1', 'x');

function fields(w: Vocabulary): string[] {
  const names = w.random.some(1, 3, () => field(w));
  return ['FIELDS', String(names.length), ...names];
}

/** Only for absolute times: whether a relative one is later or earlier depends on the clock. */
const condition = (w: Vocabulary): string[] => w.maybe(w.pick('NX', 'XX', 'GT', 'LT', 'gt'));

/**
 * Hash fields that expire, which Redis 7.0 does not have. No request is spoilt, because a changed time could end
 * between the replies of the two sides.
 */
export const fieldExpiry: Family = {
  name: 'field-expiry',
  servers: ['Redis 8', 'Valkey'],
  // The other families would change and read the encoding of these hashes.
  apart: true,
  rows: [
    (w: Vocabulary) => ['HSET', w.key(), field(w), w.number(), field(w), w.word()],
    (w: Vocabulary) => ['HINCRBY', w.key(), field(w), '1'],
    (w: Vocabulary) => ['HDEL', w.key(), field(w)],
    (w: Vocabulary) => [
      'HEXPIRE',
      w.key(),
      w.pick('100000', '0'),
      ...w.maybe(w.pick('NX', 'XX')),
      ...fields(w),
    ],
    (w: Vocabulary) => ['HPEXPIRE', w.key(), w.pick('200000000', '0'), ...fields(w)],
    (w: Vocabulary) => [
      'HEXPIREAT',
      w.key(),
      w.pick('4102444800', '4102444801', '1'),
      ...condition(w),
      ...fields(w),
    ],
    (w: Vocabulary) => ['HPEXPIREAT', w.key(), '4102444800500', ...condition(w), ...fields(w)],
    (w: Vocabulary) => [w.pick('HTTL', 'HPTTL', 'HEXPIRETIME', 'HPEXPIRETIME'), w.key(), ...fields(w)],
    (w: Vocabulary) => ['HPERSIST', w.key(), ...fields(w)],
  ].map((make) => ({ make, fixed: true })),
  meant: [
    {
      reason: 'a server changes the encoding of a hash at the first HEXPIRE, even one that sets no time',
      applies: (request, theirs) =>
        String(request[2]).startsWith('field-expiry:') && (theirs === 'listpackex' || theirs === 'hashtable'),
    },
  ],
  replies: { HTTL: 'seconds', HPTTL: 'milliseconds', HEXPIRETIME: 'seconds', HPEXPIRETIME: 'milliseconds' },
};
