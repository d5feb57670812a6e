import type { Entries } from './entry.ts';

/** The commands on strings. */
export const STRING: Entries = {
  'APPEND key value': {
    since: '2.0.0',
    summary: 'Adds bytes to the end of a string, and returns its length.',
  },
  'DECR key': { since: '1.0.0', summary: 'Subtracts 1 from an integer.' },
  'DECRBY key amount': { since: '1.0.0', summary: 'Subtracts an amount from an integer.' },
  'DELEX key [IFEQ expected|IFNE expected|IFDEQ digest|IFDNE digest]': {
    since: '8.4.0',
    summary: 'Removes a key if its value meets a condition.',
  },
  'DELIFEQ key expected': { summary: 'Removes a string if it has the expected value.' },
  'DIGEST key': { since: '8.4.0', summary: 'Returns the XXH3 hash of a string.' },
  'GET key': { since: '1.0.0', summary: 'Reads a string.' },
  'GETDEL key': { since: '6.2.0', summary: 'Reads a string and removes it.' },
  'GETEX key [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|PERSIST]': {
    since: '6.2.0',
    summary: 'Reads a string and changes its expiry.',
  },
  'GETRANGE key start stop': {
    since: '2.4.0',
    summary: 'Reads the bytes between two positions, including both.',
  },
  'GETSET key value': { since: '1.0.0', summary: 'Replaces a string, and returns the old one.' },
  'INCR key': { since: '1.0.0', summary: 'Adds 1 to an integer.' },
  'INCRBY key amount': { since: '1.0.0', summary: 'Adds an amount to an integer.' },
  'INCRBYFLOAT key increment': { since: '2.6.0', summary: 'Adds a floating-point amount to a number.' },
  [`INCREX key [BYFLOAT increment|BYINT amount] [SATURATE] [LBOUND lowest] [UBOUND highest]
    [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|PERSIST] [ENX]`]: {
    since: '8.8.0',
    summary: 'Adds to a number within bounds, and changes its expiry.',
  },
  'LCS key1 key2 [LEN] [IDX] [MINMATCHLEN count] [WITHMATCHLEN]': {
    since: '7.0.0',
    summary: 'Computes the longest subsequence that two strings share.',
  },
  'MGET key...': { since: '1.0.0', summary: 'Reads several strings.' },
  'MSET <key value>...': { since: '1.0.1', summary: 'Writes several strings atomically.' },
  [`MSETEX numkeys <key value>... [NX|XX]
    [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|KEEPTTL]`]: {
    since: '8.4.0',
    summary: 'Writes several strings with the same expiry atomically.',
  },
  'MSETNX <key value>...': { since: '1.0.1', summary: 'Writes several strings if none of the keys exists.' },
  'PSETEX key milliseconds value': {
    since: '2.6.0',
    summary: 'Writes a string that expires after a number of milliseconds.',
  },
  [`SET key value [NX|XX|IFEQ expected|IFNE expected|IFDEQ digest|IFDNE digest] [GET]
    [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|KEEPTTL]`]: {
    since: '1.0.0',
    summary: 'Writes a string, which replaces a value of any type.',
    history: [
      ['2.6.12', 'New: conditions and relative expiries.'],
      ['6.0.0', 'New: KEEPTTL.'],
      ['6.2.0', 'New: GET, and absolute expiries.'],
      ['7.0.0', 'GET works with NX.'],
      ['8.4.0', 'New: IFEQ, IFNE, IFDEQ, IFDNE.'],
    ],
  },
  'SETEX key seconds value': {
    since: '2.0.0',
    summary: 'Writes a string that expires after a number of seconds.',
  },
  'SETNX key value': { since: '1.0.0', summary: 'Writes a string if the key does not exist.' },
  'SETRANGE key offset value': {
    since: '2.2.0',
    summary: 'Writes bytes at a position, and fills a gap with zeros.',
  },
  'STRLEN key': { since: '2.2.0', summary: 'Counts the bytes of a string.' },
  'SUBSTR key start stop': { since: '1.0.0', summary: 'An older name of GETRANGE.' },
};
