/**
 * Where a server differs from holdfast. Redis 8.8 is the reference for stored data and for the values of replies, so
 * it may appear here only for the text of an error or the order of checks.
 */
import type { ServerKind } from '../support/redis.ts';
import {
  type Comparable,
  isRefusal,
  type Meant,
  nameOf,
  type Request,
  sameDoubles,
} from './families/family.ts';

const OTHERS: readonly ServerKind[] = ['Redis 7.0', 'Valkey'];

const isOneOf = (request: Request, names: RegExp): boolean => names.test(nameOf(request));
/** Returns a reply of `XINFO` as text, without the counters from which the lag of a group is estimated. */
const withoutLag = (reply: Comparable): string =>
  JSON.stringify(reply).replaceAll(/"(entries-read|lag)",("-?\d+"|null)/g, '');
const refuses = (reply: Comparable, text: RegExp): boolean => isRefusal(reply) && text.test(reply.error);

/** Differences in replies that leave the same data on both sides. */
export const SERVER_REPLIES: readonly Meant[] = [
  {
    servers: ['Redis 7.0'],
    reason: 'Redis 7.0 checks the arguments of BITCOUNT and BITPOS only after the key',
    applies: (request, theirs, ours) =>
      isOneOf(request, /^BIT(COUNT|POS)$/) &&
      refuses(ours, /syntax error|not an integer/) &&
      (theirs === '0' || theirs === '-1' || refuses(theirs, /^WRONGTYPE/)),
  },
  {
    servers: OTHERS,
    reason: 'Redis 8 has corrected the lag of a group after deletions, and lowers an impossible ENTRIESREAD',
    applies: (request, theirs, ours) =>
      nameOf(request) === 'XINFO' && withoutLag(theirs) === withoutLag(ours),
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey can print the same score in another notation, and a zero with another sign',
    applies: (request, theirs, ours) => isOneOf(request, /^B?Z/) && sameDoubles(theirs, ours),
  },
  {
    servers: OTHERS,
    reason:
      'coordinates have 17 decimal places, and in Redis 8 the fewest digits that read back as the same double',
    applies: (request, theirs, ours) => isOneOf(request, /^GEO/) && sameDoubles(theirs, ours, 2e-17),
  },
  {
    servers: OTHERS,
    reason: 'Redis 8 does not sort an empty string, or one with a space or a zero byte, as a number',
    applies: (request, theirs, ours) =>
      isOneOf(request, /^SORT/) && refuses(ours, /can't be converted into double/) && Array.isArray(theirs),
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey accepts BITCOUNT with a start and without an end',
    applies: (request) => nameOf(request) === 'BITCOUNT' && request.length === 3,
  },
  {
    servers: ['Valkey'],
    reason: 'Valkey checks the unit of BITCOUNT before the end',
    applies: (request, theirs, ours) =>
      nameOf(request) === 'BITCOUNT' && refuses(theirs, /syntax error/) && refuses(ours, /not an integer/),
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
    servers: ['Valkey'],
    reason: 'for a negative offset of LIMIT, Valkey can return members, and Redis returns none',
    applies: (request) =>
      isOneOf(request, /^Z(REV)?RANGE/) &&
      request.some((word, i) => /^limit$/i.test(String(word)) && String(request[i + 1]).startsWith('-')),
  },
  {
    servers: OTHERS,
    reason: 'Redis 8 refuses the lowest count of LREM, which has no opposite',
    applies: (request) => nameOf(request) === 'LREM' && request[2] === '-9223372036854775808',
  },
];
