/** Where Redis 8.8 and Valkey 9 differ from holdfast, in which the commands of Redis 7.2 keep the details of that version. */
import type { ServerKind } from '../support/redis.js';
import {
  type Comparable,
  isRefusal,
  type Meant,
  nameOf,
  type Request,
  sameDoubles,
} from './families/family.js';

const BOTH: readonly ServerKind[] = ['Redis 8', 'Valkey'];

const isOneOf = (request: Request, names: RegExp): boolean => names.test(nameOf(request));
const has = (request: Request, token: string): boolean =>
  request.some((word) => String(word).toUpperCase() === token);
const refuses = (reply: Comparable, text: RegExp): boolean => isRefusal(reply) && text.test(reply.error);

/** Differences in replies that leave the same data on both sides. */
export const NEWER_REPLIES: readonly Meant[] = [
  {
    servers: BOTH,
    reason: 'newer servers check the arguments of BITCOUNT and BITPOS before the key, 7.2 after it',
    applies: (request, theirs, ours) =>
      isOneOf(request, /^BIT(COUNT|POS)$/) &&
      refuses(theirs, /syntax error|not an integer/) &&
      (ours === '0' || ours === '-1' || refuses(ours, /^WRONGTYPE/)),
  },
  {
    servers: BOTH,
    reason: 'ZSCAN of a large sorted set prints scores with 17 digits, holdfast with the fewest',
    applies: (request, theirs, ours) => nameOf(request) === 'ZSCAN' && sameDoubles(theirs, ours),
  },
  {
    servers: BOTH,
    reason: 'a union or intersection with the weight 0 can have the score -0, which is 0 here',
    applies: (request, theirs, ours) =>
      isOneOf(request, /^Z/) && JSON.stringify(theirs).replaceAll('"-0"', '"0"') === JSON.stringify(ours),
  },
  {
    servers: BOTH,
    reason: 'coordinates near 0 have 17 decimal places here, as in 7.2, and an exponent in newer servers',
    applies: (request, theirs, ours) => isOneOf(request, /^GEO/) && sameDoubles(theirs, ours, 1e-17),
  },
  {
    servers: BOTH,
    reason: 'newer servers do not sort an empty string as the number 0',
    applies: (request, theirs, ours) =>
      isOneOf(request, /^SORT/) && refuses(theirs, /can't be converted into double/) && Array.isArray(ours),
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey accepts BITCOUNT with a start and without an end',
    applies: (request) => nameOf(request) === 'BITCOUNT' && request.length === 3,
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey checks the time of GETEX before the key',
    applies: (request, theirs, ours) =>
      nameOf(request) === 'GETEX' &&
      refuses(theirs, /invalid expire time|not an integer/) &&
      (ours === null || refuses(ours, /^WRONGTYPE/)),
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey names the missing member of a geographic search',
    applies: (_request, theirs, ours) =>
      refuses(theirs, /^ERR member .* does not exist/s) && refuses(ours, /could not decode/),
  },
];

/** Requests that are not sent to a server, because the two sides would have different data afterwards. */
export const NOT_SENT: readonly {
  servers: readonly ServerKind[];
  reason: string;
  applies(request: Request): boolean;
}[] = [
  {
    servers: ['Valkey'],
    reason: 'Valkey does not read hexadecimal numbers as scores',
    applies: (request) =>
      isOneOf(request, /^(Z|SORT)/) && request.some((word) => /^\(?-?0x/i.test(String(word))),
  },
  {
    servers: BOTH,
    reason: 'a numeric SORT with STORE can meet an empty string, which newer servers refuse',
    applies: (request) => nameOf(request) === 'SORT' && has(request, 'STORE') && !has(request, 'ALPHA'),
  },
  {
    servers: ['Valkey'],
    reason: 'for a negative offset of LIMIT, Valkey can return members, and Redis returns none',
    applies: (request) =>
      isOneOf(request, /^Z(REV)?RANGE/) &&
      request.some((word, i) => /^limit$/i.test(String(word)) && String(request[i + 1]).startsWith('-')),
  },
  {
    servers: ['Redis 8'],
    reason: 'Redis 8 refuses the lowest count of LREM, which has no opposite',
    applies: (request) => nameOf(request) === 'LREM' && request[2] === '-9223372036854775808',
  },
];
