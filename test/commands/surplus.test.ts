/** Arguments that a method does not take: JavaScript would drop them, and with them data. */
import { Keyspace, open } from 'holdfast';
import { afterAll, expect, test } from 'vitest';
import { AsyncCommands } from '../../dist/commands/api/async.js';
import { ReadOnlyCommands, SyncCommands } from '../../dist/commands/api/sync.js';
import { Transaction } from '../../dist/commands/api/transaction.js';
import { misuse } from './suite/subject.ts';

const keyspace = new Keyspace();
const store = await open({});
afterAll(async () => {
  keyspace.close();
  await store.close();
});

/** More arguments than any method takes. */
const ARGUMENTS_MAX = 10;
/** What takes any number of arguments, or is no method. */
const UNLIMITED = ['constructor', 'call', 'length'];
const CLASSES = [ReadOnlyCommands, SyncCommands, AsyncCommands, Transaction];

function methodsOf(surface: object): string[] {
  const own = CLASSES.filter((type) => surface instanceof type).map(({ prototype }) => prototype);
  return own.flatMap(Object.getOwnPropertyNames).filter((name) => !UNLIMITED.includes(name));
}

/** Why a method refuses these arguments, which the compiler would not let through. */
function refusal(surface: object, name: string, args: unknown[]): string {
  const error = misuse(() => Reflect.apply(Reflect.get(surface, name), surface, args));
  expect(error, name).toBeInstanceOf(TypeError);
  return error.message;
}

test.each([
  ['Keyspace', keyspace],
  ['Keyspace.bytes', keyspace.bytes],
  ['Keyspace.multi()', keyspace.multi()],
  ['Store', store],
  ['Store.bytes', store.bytes],
  ['Store.multi()', store.multi()],
  ['Store.local', store.local],
  ['Store.local.bytes', store.local.bytes],
  ['Store.leased', store.leased],
])('every method of %s refuses one too many, and does nothing', async (_, surface) => {
  keyspace.set('k', 'v');
  await store.set('k', 'v');
  const methods = methodsOf(surface);
  expect(methods).toContain('get');
  for (const name of methods) {
    const message = refusal(surface, name, Array(ARGUMENTS_MAX).fill('k'));
    const [, most = '0'] = /^\w+ takes (?:no arguments$|at most (\d) arguments?;)/.exec(message) ?? [];
    expect(refusal(surface, name, Array(Number(most) + 1).fill('k'))).toBe(message);
    expect(message).toMatch(new RegExp(`^${name} takes `));
  }
  if (surface instanceof Transaction) expect(surface.length).toBe(0);
  expect([keyspace.get('k'), keyspace.dbsize()]).toEqual(['v', 1]);
  expect([await store.get('k'), await store.dbsize()]).toEqual(['v', 1]);
});

test('the error contains the number of arguments', () => {
  expect(refusal(keyspace, 'del', ['a', 'b'])).toBe(
    'del takes at most 1 argument; pass several values as an array, an object or a Map',
  );
  expect(refusal(keyspace, 'multi', [[['set', 'k', 'v']]])).toBe('multi takes no arguments');
});

test('a second record of fields is refused', () => {
  expect(refusal(keyspace, 'hset', ['h', { f: 1 }, { g: 2 }])).toContain('hset takes all fields in one');
  expect(keyspace.exists('h')).toBe(0);
});

test('an optional argument may be undefined', () => {
  expect(keyspace.set('u', 'v', undefined)).toBe(true);
  expect(keyspace.pfadd('p', undefined)).toBe(true);
});

test.each([
  ['set', ['k', 'v', 'EX', 60], 'set takes at most 3 arguments; pass options as an object: { ex: 60 }'],
  ['set', ['k', 'v', 'px', 5, 'NX'], ': { px: 5, nx: true }'],
  ['set', ['k', 'v', 'KEEPTTL'], 'options of set must be an object: { keepTtl: true }'],
  ['getex', ['k', 'EXAT', 7], ': { exAt: 7 }'],
  ['zrange', ['z', 0, -1, 'WITHSCORES'], ': { withScores: true }'],
  ['zrange', ['z', 0, 9, 'REV', 'LIMIT', 0, 5], ': { rev: true, limit: { offset: 0, count: 5 } }'],
  ['zrange', ['z', 0, 9, 'BYSCORE', 'REV'], 'with any of: by, rev, limit, withScores'],
  ['scan', ['0', 'MATCH', 'secret:*', 'COUNT', 10], ': { match: ..., count: 10 }'],
  ['hscan', ['h', '0', 'COUNT', 10], ': { count: 10 }'],
  ['xtrim', ['s', 'MAXLEN', 10], ': { maxLen: 10 }'],
  ['eval', ['return 1', 1, 'k'], 'with any of: keys, args'],
  ['blpop', ['q', 5], 'with any of: timeoutMs, signal'],
  ['blpop', ['q', 'r', 5], 'with any of: timeoutMs, signal'],
  ['sadd', ['s', 'EX', 60], 'pass several values as an array, an object or a Map'],
])('%s%j in the style of ioredis is refused with the right form', (name, args, ending) => {
  for (const surface of [keyspace, store])
    expect(refusal(surface, name, args).slice(-ending.length)).toBe(ending);
});
