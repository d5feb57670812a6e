/** The sections for logged requests that a script cannot call: scripts, functions, transactions and internal requests. */
import { hash } from 'node:crypto';
import { type Argv, CASE, type Section } from '../replay.ts';
import { commandsIn, SETUP } from './keys.ts';
import { respOf } from './probes.ts';

const SCRIPT = 'return redis.call("INCR", KEYS[1])';
const SHA = hash('sha1', SCRIPT);
const library = (name: string, body: string) => `#!lua name=${name}\n${body}`;
const COUNTER = library(
  'counter',
  `redis.register_function('count', function() return redis.call('INCR', 'n') end)`,
);
/** The reply of `FUNCTION DUMP` for a library with the function `seven`. */
const DUMPED = atob(
  '9UBKIyFsdWEgbmFtZT1kdW1wZWQKcmVkaXMucmVnaXN0ZXJfZnVuY3Rpb24oInNldmVuIixmdW5jdGlvbigpIHJldHVybiA3IGVuZCkKADBLOsE1Z/mO',
);
const SHEBANGS = [
  '',
  ' flags=',
  ' flags=no-writes',
  ' flags=allow-oom,no-cluster',
  ' flags=x',
  ' name=a',
  'x',
];
const BAD_LIBRARIES = [
  'return 1',
  library('a-b', ''),
  library('empty', ''),
  library('syntax', '+'),
  library('calls', "redis.call('PING')"),
  library('twice', "redis.register_function('count', function() end)"),
  library('flags', "redis.register_function{ function_name = 'f', callback = type, flags = { 'x' } }"),
];

/** These run in order, so each one sees what the earlier ones have loaded or changed. */
const REQUESTS: readonly Argv[] = [
  ['EVALSHA', SHA, '1', 'n'],
  ...['1', '0', '2', '-1', 'x'].map((count) => ['EVAL', SCRIPT, count, 'n']),
  ...SHEBANGS.map((rest) => ['EVAL', `#!lua${rest}\n${SCRIPT}`, '1', 'n']),
  ...commandsIn(`
    EVALSHA ${SHA.toUpperCase()} 1 n
    SCRIPT EXISTS ${SHA} x
    SCRIPT FLUSH x
    SCRIPT FLUSH
    EVALSHA ${SHA} 1 n`),
  ['SCRIPT', 'LOAD', SCRIPT],
  ['HOLDFAST.CACHE', SCRIPT],
  ...commandsIn(`
    SCRIPT LOAD +
    SCRIPT KILL
    SCRIPT DEBUG NO
    SCRIPT DEBUG YES
    EVALSHA ${SHA} 1 n`),
  ...[COUNTER, COUNTER, ...BAD_LIBRARIES].map((code) => ['FUNCTION', 'LOAD', code]),
  ['FUNCTION', 'LOAD', 'REPLACE', COUNTER],
  ...[[], ['APPEND'], ['REPLACE'], ['x']].map((policy) => ['FUNCTION', 'RESTORE', DUMPED, ...policy]),
  ...commandsIn(`
    FCALL seven 0
    FCALL count 0
    FCALL COUNT 0
    FCALL count 1
    FCALL nosuch 0
    FUNCTION LIST LIBRARYNAME c* WITHCODE
    FUNCTION KILL
    FUNCTION RESTORE x
    FUNCTION DELETE nosuch
    FUNCTION DELETE counter
    FCALL count 0
    FUNCTION FLUSH x
    FUNCTION FLUSH
    HOLDFAST.DB 3 INCR n
    HOLDFAST.FROM 7 HOLDFAST.DB 3 INCR n
    HOLDFAST.WATCH 1 n other
    HOLDFAST.UNWATCH 1 other
    INCR n
    HOLDFAST.UNWATCH 1 n
    HOLDFAST.UNWATCH 2 n
    HOLDFAST.WATCH x n
    HOLDFAST.CONFIG set-max-intset-entries x
    HOLDFAST.CONFIG set-max-intset-entries -1
    HOLDFAST.CONFIG list-max-listpack-size 0
    HOLDFAST.CONFIG hash-max-listpack-value 1kb
    HOLDFAST.CONFIG hash-max-listpack-entries 99999
    HOLDFAST.FOLLOW "" one
    HOLDFAST.FOLLOW "" one REPLACE
    INCR n
    HOLDFAST.FOLLOW two three`),
  [
    'HOLDFAST.FOLLOW',
    'one',
    'two',
    'RUN',
    respOf(['SET', 'n', '5']) + respOf(['HOLDFAST.DB', '3', 'INCR', 'n']),
  ],
  ['HOLDFAST.FOLLOW', 'two', 'three', 'RUN', respOf(['INCR', 'n']) + respOf(['LPUSH', 'n', 'a'])],
  ...commandsIn('HOLDFAST.FOLLOW\nHOLDFAST.FOLLOW * ""\nINCR n\nHOLDFAST.DB 3 INCR n'),
];

/** Each runs between `WATCH n` and a transaction that depends on this watch, and then within that transaction. */
const WATCHED: readonly Argv[] = [
  ...commandsIn('INCR n\nDEL n\nLPUSH n a\nDEL n\nSPOP set:large 2\nHOLDFAST.DB 3 INCR n'),
  ['EVAL', 'return math.random(1e9)', '0'],
];
const WATCHING = {
  setup: SETUP,
  template: [
    [['HOLDFAST.WATCH', '1', 'n']],
    [[CASE]],
    [['HOLDFAST.UNWATCH', '1', 'n'], ['INCR', 'n'], [CASE], [CASE]],
  ],
  cases: WATCHED,
};

export const OTHER_REQUESTS: readonly Section[] = [
  { name: 'other requests', setup: [], template: [[[CASE]]], cases: REQUESTS },
  {
    name: 'other requests at the memory limit',
    setup: [],
    template: [[[CASE]]],
    cases: REQUESTS,
    isFull: true,
  },
  { name: 'transactions', ...WATCHING },
  { name: 'transactions at the memory limit', ...WATCHING, isFull: true },
  {
    name: 'reads in a writing transaction',
    setup: [],
    template: [[['INCR', 'n'], [CASE]]],
    cases: [
      ['GET', 'n'],
      ['EVAL_RO', 'return redis.pcall("INCR", "n").err', '0'],
    ],
  },
];
