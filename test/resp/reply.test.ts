/** The values of encoded replies, from the log and from a Redis server that may be broken. */
import { expect, test } from 'vitest';
import { decodeMessages, decodeReplies, decodeReply, splitArray } from '../../src/resp/codec/reply.ts';

const LONG = 'é'.repeat(1000);

test.each<[string, unknown]>([
  ['+OK\r\n', 'OK'],
  ['+any status\r\n', 'any status'],
  [
    '-WRONG kind\r\n',
    expect.objectContaining({ name: 'HoldfastError', code: 'WRONG', message: 'WRONG kind' }),
  ],
  [':-5\r\n', -5],
  [':9007199254740993\r\n', 9007199254740993n],
  [',-inf\r\n', -Infinity],
  [',nan\r\n', NaN],
  ['#t\r\n', 1],
  ['*0\r\n', []],
  ['*3\r\n_\r\n$-1\r\n*-1\r\n', [null, null, null]],
  ['=7\r\ntxt:abc\r\n', 'txt:abc'],
  [`*2\r\n$2\r\né\r\n$2000\r\n${LONG}\r\n`, ['é', LONG]],
  ['~1\r\n:1\r\n', new Set([1])],
  ['%1\r\n+a\r\n,1.5\r\n', new Map([['a', 1.5]])],
  ['>2\r\n+a\r\n:1\r\n', [['a', 1]]],
  ['|1\r\n+a\r\n:1\r\n', [['a', 1]]],
])('decodes reply %# at an offset', (text, value) => {
  expect(decodeReply(Buffer.from(`skip${text}rest`), false, 4)).toEqual(value);
});

test('a Buffer is a copy, because the caller may reuse the input', () => {
  const resp = Buffer.from('*2\r\n$1\r\na\r\n+status\r\n');
  const value = decodeReply(resp, true);
  resp.fill(0);
  expect(value).toEqual([Buffer.from('a'), 'status']);
});

test.each(['', '(1\r\n', ':x\r\n', '$2\r\na', '*2\r\n:1\r\n', '>1\r\n:1\r\n', '*4000000000\r\n'])(
  'refuses %j',
  (text) => expect(() => decodeReply(Buffer.from(text), false)).toThrow(RangeError),
);

test('decodes consecutive replies and messages, and splits an array', () => {
  const replies = ':1\r\n*1\r\n$1\r\na\r\n';
  expect(decodeReplies(Buffer.from(replies), false)).toEqual([1, ['a']]);
  expect(decodeMessages(Buffer.from('>1\r\n+a\r\n*1\r\n+b\r\n'), false)).toEqual([['a'], ['b']]);
  expect(splitArray(Buffer.from(`*2\r\n${replies}`)).map(String)).toEqual([':1\r\n', '*1\r\n$1\r\na\r\n']);
});
