import type { Entries } from './entry.ts';

/** The commands on sorted sets. */
export const SORTED_SET: Entries = {
  'BZMPOP timeout numkeys key... <MIN|MAX> [COUNT count]': {
    since: '7.0.0',
    summary: 'Like ZMPOP, but waits for a member.',
  },
  'BZPOPMAX key... timeout': {
    since: '5.0.0',
    summary: 'Waits until a sorted set has members, and pops the highest.',
    history: [['6.0.0', 'The timeout can have a fraction.']],
  },
  'BZPOPMIN key... timeout': {
    since: '5.0.0',
    summary: 'Waits until a sorted set has members, and pops the lowest.',
    history: [['6.0.0', 'The timeout can have a fraction.']],
  },
  'ZADD key [NX|XX] [GT|LT] [CH] [INCR] <score member>...': {
    since: '1.2.0',
    summary: 'Writes the scores of members, and returns how many are new.',
    history: [
      ['2.4.0', 'One call can name several elements.'],
      ['3.0.2', 'New: NX, XX, CH, INCR.'],
      ['6.2.0', 'New: GT, LT.'],
    ],
  },
  'ZCARD key': { since: '1.2.0', summary: 'Counts the members.' },
  'ZCOUNT key min max': { since: '2.0.0', summary: 'Counts the members between two scores.' },
  'ZDIFF numkeys key... [WITHSCORES]': {
    since: '6.2.0',
    summary: 'Returns the members that only the first key has.',
  },
  'ZDIFFSTORE destination numkeys key...': { since: '6.2.0', summary: 'Stores the result of ZDIFF.' },
  'ZINCRBY key increment member': { since: '1.2.0', summary: 'Adds to a score.' },
  'ZINTER numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX|COUNT>] [WITHSCORES]': {
    since: '6.2.0',
    summary: 'Returns the members that all keys have.',
    history: [['8.8.0', 'New: COUNT.']],
  },
  'ZINTERCARD numkeys key... [LIMIT limit]': {
    since: '7.0.0',
    summary: 'Counts the members that all keys have.',
  },
  'ZINTERSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX|COUNT>]': {
    since: '2.0.0',
    summary: 'Stores the result of ZINTER.',
    history: [['8.8.0', 'New: COUNT.']],
  },
  'ZLEXCOUNT key min max': { since: '2.8.9', summary: 'Counts the members between two strings.' },
  'ZMPOP numkeys key... <MIN|MAX> [COUNT count]': {
    since: '7.0.0',
    summary: 'Pops members of the first sorted set that exists.',
  },
  'ZMSCORE key member...': { since: '6.2.0', summary: 'Reads several scores.' },
  'ZPOPMAX key [count]': { since: '5.0.0', summary: 'Pops the members with the highest scores.' },
  'ZPOPMIN key [count]': { since: '5.0.0', summary: 'Pops the members with the lowest scores.' },
  'ZRANDMEMBER key [count [WITHSCORES]]': {
    since: '6.2.0',
    summary: 'Picks members at random. A negative count allows repetitions.',
  },
  'ZRANGE key from to [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]': {
    since: '1.2.0',
    summary: 'Reads the members between two ranks, scores or strings.',
    history: [['6.2.0', 'New: BYSCORE, BYLEX, REV, LIMIT.']],
  },
  'ZRANGEBYLEX key min max [LIMIT offset count]': {
    since: '2.8.9',
    summary: 'Reads the members between two strings.',
  },
  'ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]': {
    since: '1.0.5',
    summary: 'Reads the members between two scores.',
    history: [['2.0.0', 'New: WITHSCORES.']],
  },
  'ZRANGESTORE destination source from to [BYSCORE|BYLEX] [REV] [LIMIT offset count]': {
    since: '6.2.0',
    summary: 'Stores the result of ZRANGE.',
  },
  'ZRANK key member [WITHSCORE]': {
    since: '2.0.0',
    summary: 'Counts the members before a member.',
    history: [['7.2.0', 'New: WITHSCORE.']],
  },
  'ZREM key member...': {
    since: '1.2.0',
    summary: 'Removes members, and returns how many existed.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'ZREMRANGEBYLEX key min max': { since: '2.8.9', summary: 'Removes the members between two strings.' },
  'ZREMRANGEBYRANK key start stop': { since: '2.0.0', summary: 'Removes the members between two ranks.' },
  'ZREMRANGEBYSCORE key min max': { since: '1.2.0', summary: 'Removes the members between two scores.' },
  'ZREVRANGE key start stop [WITHSCORES]': {
    since: '1.2.0',
    summary: 'Reads the members between two ranks, counted from the highest.',
  },
  'ZREVRANGEBYLEX key max min [LIMIT offset count]': {
    since: '2.8.9',
    summary: 'Like ZRANGEBYLEX, in descending order.',
  },
  'ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]': {
    since: '2.2.0',
    summary: 'Like ZRANGEBYSCORE, in descending order.',
    history: [['2.1.6', 'A range can exclude its ends.']],
  },
  'ZREVRANK key member [WITHSCORE]': {
    since: '2.0.0',
    summary: 'Counts the members after a member.',
    history: [['7.2.0', 'New: WITHSCORE.']],
  },
  'ZSCAN key cursor [MATCH pattern] [COUNT count]': {
    since: '2.8.0',
    summary: 'Returns some members with their scores, and the cursor for the next call.',
  },
  'ZSCORE key member': { since: '1.2.0', summary: 'Reads a score.' },
  'ZUNION numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX|COUNT>] [WITHSCORES]': {
    since: '6.2.0',
    summary: 'Returns the members that any of the keys has.',
    history: [['8.8.0', 'New: COUNT.']],
  },
  'ZUNIONSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX|COUNT>]': {
    since: '2.0.0',
    summary: 'Stores the result of ZUNION.',
    history: [['8.8.0', 'New: COUNT.']],
  },
};
