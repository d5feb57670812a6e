import type { Entries } from './entry.ts';

/** The commands on sets. */
export const SET: Entries = {
  'SADD key member...': {
    since: '1.0.0',
    summary: 'Adds members, and returns how many are new.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'SCARD key': { since: '1.0.0', summary: 'Counts the members.' },
  'SDIFF key...': { since: '1.0.0', summary: 'Returns the members that only the first set has.' },
  'SDIFFSTORE destination key...': { since: '1.0.0', summary: 'Stores the result of SDIFF.' },
  'SINTER key...': { since: '1.0.0', summary: 'Returns the members that all sets have.' },
  'SINTERCARD numkeys key... [LIMIT limit]': {
    since: '7.0.0',
    summary: 'Counts the members that all sets have.',
  },
  'SINTERSTORE destination key...': { since: '1.0.0', summary: 'Stores the result of SINTER.' },
  'SISMEMBER key member': { since: '1.0.0', summary: 'Returns 1 if a set has a member.' },
  'SMEMBERS key': { since: '1.0.0', summary: 'Reads a whole set.' },
  'SMISMEMBER key member...': { since: '6.2.0', summary: 'Like SISMEMBER, for several members.' },
  'SMOVE source destination member': { since: '1.0.0', summary: 'Transfers a member to another set.' },
  'SPOP key [count]': {
    since: '1.0.0',
    summary: 'Pops members at random.',
    history: [['3.2.0', 'New: a count.']],
  },
  'SRANDMEMBER key [count]': {
    since: '1.0.0',
    summary: 'Picks members at random. A negative count allows repetitions.',
    history: [['2.6.0', 'New: a count.']],
  },
  'SREM key member...': {
    since: '1.0.0',
    summary: 'Removes members, and returns how many existed.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'SSCAN key cursor [MATCH pattern] [COUNT count]': {
    since: '2.8.0',
    summary: 'Returns some members, and the cursor for the next call.',
  },
  'SUNION key...': { since: '1.0.0', summary: 'Returns the members that any of the sets has.' },
  'SUNIONSTORE destination key...': { since: '1.0.0', summary: 'Stores the result of SUNION.' },
};
