import type { Vocabulary } from '../vocabulary.ts';
import { type Family, isRefusal, nameOf } from './family.ts';

const end = (w: Vocabulary): string => w.pick('LEFT', 'RIGHT', 'left', 'right');

/** Lists. */
export const lists: Family = {
  name: 'lists',
  rows: [
    (w) => [w.pick('LPUSH', 'RPUSH'), w.key(), ...w.many()],
    (w) => [w.pick('LPOP', 'RPOP'), w.key(), ...w.maybe(w.number())],
    (w) => ['LLEN', w.key()],
    (w) => [w.pick('LPUSHX', 'RPUSHX'), w.key(), w.word()],
    (w) => [
      'LPOS',
      w.key(),
      w.word(),
      ...w.maybe('RANK', w.number()),
      ...w.maybe('COUNT', w.number()),
      ...w.maybe('MAXLEN', w.number()),
    ],
    (w) => {
      const keys = w.keys(1, 3);
      return ['LMPOP', String(keys.length), ...keys, end(w), ...w.maybe('COUNT', w.number())];
    },
    (w) => ['RPOPLPUSH', w.key(), w.key()],
    (w) => ['LRANGE', w.key(), w.number(), w.number()],
    (w) => ['LINDEX', w.key(), w.number()],
    {
      // Redis 8.8 truncates the index to 32 bits, so it overwrites an element where holdfast reports a range error.
      make: (w) => ['LSET', w.key(), String(w.number()).slice(0, 9), w.word()],
      fixed: true,
    },
    (w) => ['LREM', w.key(), w.number(), w.word()],
    (w) => ['LTRIM', w.key(), w.number(), w.pick('-1', '-2', '50', '3')],
    (w) => ['LINSERT', w.key(), w.pick('BEFORE', 'after', 'x'), w.word(), w.word()],
    (w) => ['LMOVE', w.key(), w.key(), end(w), end(w)],
  ],
  state: { list: (key) => [['LRANGE', key, '0', '-1']] },
  meant: [
    {
      servers: ['Redis 7.0'],
      reason: '7.2 refuses the lowest rank of LPOS, which has no opposite',
      applies: (request, _redis, ours) =>
        nameOf(request) === 'LPOS' && isRefusal(ours) && request.includes('-9223372036854775808'),
    },
    {
      servers: ['Redis 7.0'],
      reason: '7.2 packs lists of one node into a listpack, which 7.0 does not',
      applies: (request, redis, ours) =>
        nameOf(request) === 'OBJECT' && redis === 'quicklist' && ours === 'listpack',
    },
  ],
};
