import type { Entries } from './entry.ts';

/** The commands on hashes. */
export const HASH: Entries = {
  'HDEL key field...': {
    since: '2.0.0',
    summary: 'Removes fields, and returns how many existed.',
    history: [['2.4.0', 'One call can name several elements.']],
  },
  'HEXISTS key field': { since: '2.0.0', summary: 'Returns 1 if a field exists.' },
  'HEXPIRE key seconds [NX|XX|GT|LT] <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Sets fields to expire after a number of seconds.',
  },
  'HEXPIREAT key unix-seconds [NX|XX|GT|LT] <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Sets fields to expire at a Unix time in seconds.',
  },
  'HEXPIRETIME key <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Returns the Unix seconds at which fields expire.',
  },
  'HGET key field': { since: '2.0.0', summary: 'Reads a field.' },
  'HGETALL key': { since: '2.0.0', summary: 'Reads a whole hash.' },
  'HGETDEL key <FIELDS numfields field...>': { since: '8.0.0', summary: 'Reads fields and removes them.' },
  [`HGETEX key [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|PERSIST]
    <FIELDS numfields field...>`]: {
    since: '8.0.0',
    summary: 'Reads fields and changes their expiry.',
  },
  'HINCRBY key field amount': { since: '2.0.0', summary: 'Adds an amount to the integer in a field.' },
  'HINCRBYFLOAT key field increment': {
    since: '2.6.0',
    summary: 'Adds a floating-point amount to a field.',
  },
  'HKEYS key': { since: '2.0.0', summary: 'Lists the names of the fields.' },
  'HLEN key': { since: '2.0.0', summary: 'Counts the fields.' },
  'HMGET key field...': { since: '2.0.0', summary: 'Reads several fields.' },
  'HMSET key <field value>...': { since: '2.0.0', summary: 'Writes fields, and returns OK.' },
  'HPERSIST key <FIELDS numfields field...>': { since: '7.4.0', summary: 'Removes the expiry of fields.' },
  'HPEXPIRE key milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Sets fields to expire after a number of milliseconds.',
  },
  'HPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Sets fields to expire at a Unix time in milliseconds.',
  },
  'HPEXPIRETIME key <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Returns the Unix milliseconds at which fields expire.',
  },
  'HPTTL key <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Returns the milliseconds until fields expire.',
  },
  'HRANDFIELD key [count [WITHVALUES]]': {
    since: '6.2.0',
    summary: 'Picks fields at random. A negative count allows repetitions.',
  },
  'HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]': {
    since: '2.8.0',
    summary: 'Returns some fields with their values, and the cursor for the next call.',
  },
  'HSET key <field value>...': {
    since: '2.0.0',
    summary: 'Writes fields, and returns how many are new.',
    history: [['4.0.0', 'One call can name several elements.']],
  },
  [`HSETEX key [NX|XX] [FNX|FXX] [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|KEEPTTL]
    <FIELDS numfields <field value>...>`]: {
    since: '8.0.0',
    summary: 'Writes fields together with their expiry.',
  },
  'HSETNX key field value': { since: '2.0.0', summary: 'Writes a field if it does not exist.' },
  'HSTRLEN key field': { since: '3.2.0', summary: 'Counts the bytes in a field.' },
  'HTTL key <FIELDS numfields field...>': {
    since: '7.4.0',
    summary: 'Returns the seconds until fields expire.',
  },
  'HVALS key': { since: '2.0.0', summary: 'Lists the values of the fields.' },
};
