import type { Entries } from './entry.ts';

/** The commands on keys of any type. */
export const GENERIC: Entries = {
  'COPY source destination [DB index] [REPLACE]': {
    since: '6.2.0',
    summary: 'Copies a value and its expiry to another key.',
  },
  'DEL key...': { since: '1.0.0', summary: 'Removes keys, and returns how many existed.' },
  'DUMP key': { since: '2.6.0', summary: 'Returns a value in the format that RESTORE reads.' },
  'EXISTS key...': {
    since: '1.0.0',
    summary: 'Counts the given keys that exist.',
    history: [['3.0.3', 'One call can name several keys.']],
  },
  'EXPIRE key seconds [NX|XX|GT|LT]': {
    since: '1.0.0',
    summary: 'Sets a key to expire after a number of seconds.',
    history: [['7.0.0', 'New: conditions.']],
  },
  'EXPIREAT key unix-seconds [NX|XX|GT|LT]': {
    since: '1.2.0',
    summary: 'Sets a key to expire at a Unix time in seconds.',
    history: [['7.0.0', 'New: conditions.']],
  },
  'EXPIRETIME key': { since: '7.0.0', summary: 'Returns the Unix second at which a key expires.' },
  'KEYS pattern': { since: '1.0.0', summary: 'Searches the whole database for matching keys.' },
  'MOVE key index': { since: '1.0.0', summary: 'Transfers a key to a database that does not have it.' },
  OBJECT: { since: '2.2.3', helpSince: '6.2.0', summary: 'Shows how a value is stored and used.' },
  'OBJECT|ENCODING key': { summary: 'Returns the name of the representation of a value.' },
  'OBJECT|FREQ key': { since: '4.0.0', summary: 'Returns how often a key is used, on a logarithmic scale.' },
  'OBJECT|IDLETIME key': { summary: 'Returns the seconds since a key was used.' },
  'OBJECT|REFCOUNT key': { summary: 'Returns 1 for an existing key, because values are not shared.' },
  'PERSIST key': { since: '2.2.0', summary: 'Removes the expiry of a key.' },
  'PEXPIRE key milliseconds [NX|XX|GT|LT]': {
    since: '2.6.0',
    summary: 'Sets a key to expire after a number of milliseconds.',
    history: [['7.0.0', 'New: conditions.']],
  },
  'PEXPIREAT key unix-milliseconds [NX|XX|GT|LT]': {
    since: '2.6.0',
    summary: 'Sets a key to expire at a Unix time in milliseconds.',
    history: [['7.0.0', 'New: conditions.']],
  },
  'PEXPIRETIME key': { since: '7.0.0', summary: 'Returns the Unix millisecond at which a key expires.' },
  'PTTL key': {
    since: '2.6.0',
    summary: 'Returns the milliseconds until a key expires.',
    history: [['2.8.0', 'Returns -2 for a missing key.']],
  },
  RANDOMKEY: { since: '1.0.0', summary: 'Picks a key at random.' },
  'RENAME source destination': {
    since: '1.0.0',
    summary: 'Moves a value to another key, which it replaces.',
  },
  'RENAMENX source destination': {
    since: '1.0.0',
    summary: 'Moves a value to a key that does not exist yet.',
    history: [['3.2.0', 'Both keys can be equal.']],
  },
  'RESTORE key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ count]': {
    since: '2.6.0',
    summary: 'Stores a value that DUMP has returned.',
    history: [
      ['3.0.0', 'New: REPLACE.'],
      ['5.0.0', 'New: ABSTTL, IDLETIME, FREQ.'],
    ],
  },
  'SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]': {
    since: '2.8.0',
    summary: 'Returns some keys, and the cursor for the next call.',
    history: [['6.0.0', 'New: TYPE.']],
  },
  'TOUCH key...': { since: '3.2.1', summary: 'Marks keys as used, and returns how many exist.' },
  'TTL key': {
    since: '1.0.0',
    summary: 'Returns the seconds until a key expires.',
    history: [['2.8.0', 'Returns -2 for a missing key.']],
  },
  'TYPE key': { since: '1.0.0', summary: 'Returns the name of the type of a value.' },
  'UNLINK key...': { since: '4.0.0', summary: 'Removes keys, like DEL.' },
  'SORT key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination]': {
    since: '1.0.0',
    summary: 'Returns or stores the elements of a collection in order.',
  },
  'SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA]': {
    since: '7.0.0',
    summary: 'Returns the elements of a collection in order.',
  },
};
