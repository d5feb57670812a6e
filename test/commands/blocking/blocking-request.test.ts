/** A request blocks exactly if its command accepts it. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { inspectBlocking, mayBlock } from '../../../dist/commands/blocking/blocking-request.js';
import { requestOf } from '../../../dist/commands/client-api.js';
import { native } from '../../../dist/native/addon.js';

const inspect = (line: string) => inspectBlocking(requestOf(line.split(' ')));

/** Each request, its keys, and its attempt on the last of them. All wait for 1.5 s. */
const REQUESTS: readonly (readonly [request: string, keys: string, attempt?: string])[] = [
  ['blpop a b 1.5', 'a b', 'blpop b 1.5'],
  ['brpop a b 1.4991', 'a b', 'brpop b 1.4991'],
  ['bzpopmin a 15e-1', 'a'],
  ['bzpopmax a 0x1.8', 'a'],
  ['blmpop 1.5 2 a b LEFT', 'a b', 'blmpop 1.5 1 b LEFT'],
  ['bzmpop 1.5 1 a max COUNT 9223372036854775807', 'a'],
  ['blmove a b LEFT right 1.5', 'a'],
  ['brpoplpush a b 1.5', 'a'],
  ['xread BLOCK 1 COUNT 2 BLOCK 1500 STREAMS a b 0 0', 'a b'],
  ['xreadgroup GROUP STREAMS BLOCK BLOCK 1500 STREAMS a >', 'a'],
];

test('each command that may block has a request here', () => {
  const names = native.commandTable().flatMap((row) => (mayBlock(row) ? [row.name] : []));
  expect(new Set(REQUESTS.map(([request]) => request.split(' ')[0]))).toEqual(new Set(names));
});

test.for(REQUESTS)('%s waits for %s', ([request, keys, attempt = request]) => {
  const blocking = inspect(request);
  expect(blocking).toMatchObject({ keys: keys.split(' '), timeoutMs: 1500 });
  expect(blocking?.requestFor([blocking.keys.length - 1]).argv.join(' ')).toBe(attempt);
});

test('the last GROUP and CLAIM count', () => {
  const blocking = inspect('xreadgroup GROUP a c CLAIM 1 GROUP b c CLAIM 5000 BLOCK 0 STREAMS s >');
  expect(blocking).toMatchObject({ kind: 'group', group: 'b', repeatMs: 500, timeoutMs: undefined });
});

test.each([
  'blpop a inf',
  'blpop a -1',
  'blpop a 1e-400',
  'brpoplpush a b 1 surplus',
  'blmove a b UP LEFT 1',
  'blmpop 1 1 a LEFT COUNT 1 COUNT 1',
  'xread BLOCK 01 STREAMS a 0',
  'xread BLOCK 1 NOACK STREAMS a 0',
  'xread COUNT 1 STREAMS a 0',
])('%s does not block', (request) => expect(inspect(request)).toBeUndefined());

test.each(['-0', '0x10'])('a pop with the timeout %s waits for an element, as in Redis', async (timeout) => {
  await using store = await open();
  const popped = store.call('BLPOP', 'list', timeout);
  await store.rpush('list', 'a');
  expect(await popped).toEqual(['list', 'a']);
});
