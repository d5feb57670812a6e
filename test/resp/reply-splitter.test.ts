/** The splitter finds the same replies in whatever pieces they arrive. */
import { expect, test } from 'vitest';
import { ReplySplitter } from '../../src/resp/codec/reply-splitter.ts';
import { SeededRandom } from '../support/random.ts';

const REPLIES = [
  '+OK\r\n',
  '-ERR a - b\r\n',
  ':-12\r\n',
  ',1.5\r\n',
  '_\r\n',
  '#t\r\n',
  '(17\r\n',
  '$-1\r\n',
  '*-1\r\n',
  '*0\r\n',
  '$0\r\n\r\n',
  '$4\r\na\r\nb\r\n',
  `$70000\r\n${'x'.repeat(70_000)}\r\n`,
  '*3\r\n:1\r\n*2\r\n$1\r\na\r\n_\r\n~1\r\n+b\r\n',
  '>2\r\n$1\r\na\r\n,1\r\n',
  '%2\r\n$1\r\na\r\n*0\r\n$1\r\nb\r\n%1\r\n:1\r\n:2\r\n',
  '|1\r\n$1\r\na\r\n*1\r\n:1\r\n',
];

function split(pieces: readonly Buffer[]): string[] {
  const splitter = new ReplySplitter();
  const replies: string[] = [];
  for (const piece of pieces) {
    splitter.push(piece);
    for (let reply = splitter.next(); reply !== undefined; reply = splitter.next())
      replies.push(reply.toString('latin1'));
  }
  return replies;
}

function cut(bytes: Buffer, length: () => number): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + length();
    pieces.push(bytes.subarray(at, end));
    at = end;
  }
  return pieces;
}

test('finds replies in one piece, and byte by byte', () => {
  const bytes = Buffer.from(REPLIES.join(''), 'latin1');
  expect(split([bytes])).toEqual(REPLIES);
  expect(split(cut(bytes, () => 1))).toEqual(REPLIES);
});

test.each([1, 2, 3, 4, 5])('finds replies in random pieces, seed %i', (seed) => {
  const random = new SeededRandom(seed);
  const replies = random.some(200, 300, () => REPLIES[random.below(REPLIES.length)] ?? '');
  const bytes = Buffer.from(replies.join(''), 'latin1');
  expect(split(cut(bytes, () => 1 + random.below(random.once(3) ? 50_000 : 20)))).toEqual(replies);
});

test.each(['HTTP/1.1 400\r\n', '$x\r\n', '*1.5\r\n', '*1:\r\n', '$9007199254740993\r\n', '!3\r\n'])(
  'refuses %j',
  (text) => {
    expect(() => split([Buffer.from(text)])).toThrow(expect.objectContaining({ code: 'PROTOCOL' }));
  },
);

test.each([
  ['a line without an end', `+${'x'.repeat(100)}`, 'a line is too long'],
  ['a bulk string, before its content has arrived', '$1000\r\n', 'a reply is too long'],
  ['an array, before its items have arrived', '*400\r\n', 'a reply is too long'],
])('the limits refuse %s', (_, input, message) => {
  const splitter = new ReplySplitter({ lineBytesMax: 64, replyBytesMax: 1000 });
  splitter.push(Buffer.from(input));
  expect(() => splitter.next()).toThrow(message);
});
