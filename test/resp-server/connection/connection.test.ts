/** Input and output of a connection while a request takes long. */
import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { limits } from '../../../src/base/limits.ts';
import type { Encoded } from '../../../src/native/addon.ts';
import type { Dispatched } from '../../../src/resp-server/command.ts';
import { Connection } from '../../../src/resp-server/connection/connection.ts';
import type { Dispatcher } from '../../../src/resp-server/connection/dispatcher.ts';
import { StallWatch } from '../../../src/resp-server/connection/stall-watch.ts';
import { Waits } from '../../../src/resp-server/connection/waits.ts';

const KB = 1_000;

/** Returns a connection with these replies, the last one repeated, and the lengths of its writes. */
function setUp(...replies: readonly Dispatched[]) {
  const written: number[] = [];
  const socket = new Duplex({
    decodeStrings: false,
    read() {},
    write(piece: Encoded, _, done) {
      written.push(piece.length);
      done();
    },
  });
  let taken = 0;
  const dispatch = () => replies[Math.min(taken++, replies.length - 1)];
  const dispatcher = {
    dispatch,
    startPipeline() {},
    announceWrites() {},
    inputStarted() {},
    leave() {},
    waits: new Waits(),
    stall: new StallWatch({ timeoutMs: undefined }),
  };
  const events = { onInput() {}, onOutput() {}, checkInput() {}, checkPush() {}, onClosed() {} };
  const connection = new Connection(socket, dispatcher as unknown as Dispatcher, events);
  return {
    connection,
    socket,
    written,
    taken: () => taken,
    ask: (count: number) => socket.push('PING\r\n'.repeat(count)),
    turn: () => new Promise(setImmediate),
  };
}

function later() {
  const { promise: reply, resolve: answer } = Promise.withResolvers<Encoded>();
  return { reply, answer };
}

test('replies that wait for an earlier one count as output', async () => {
  for (const reply of [Buffer.alloc(100 * KB), 'x'.repeat(100 * KB), Promise.resolve('x'.repeat(100 * KB))]) {
    const first = later();
    const { written, taken, ask, turn } = setUp(first.reply, reply);
    for (let i = 0; i < 100; i++) {
      ask(1);
      await turn();
    }
    expect(taken()).toBe(1 + Math.ceil(limits.respOutputBytesMax / (100 * KB)));
    first.answer('+OK\r\n');
    await turn();
    await turn();
    expect(taken()).toBe(100);
    expect(written.reduce((sum, length) => sum + length)).toBe(5 + 99 * 100 * KB);
  }
});

test('texts that come together leave in pieces of a bounded length', async () => {
  const first = later();
  const { written, ask, turn } = setUp(
    first.reply,
    first.reply.then(() => 'x'.repeat(300 * KB)),
  );
  ask(10);
  await turn();
  first.answer('+OK\r\n');
  await turn();
  expect(written).toEqual([5 + 900 * KB, 900 * KB, 900 * KB]);
});

test('a pushed message follows the pending replies', async () => {
  const first = later();
  const { connection, written, ask, turn } = setUp(first.reply, later().reply);
  ask(1);
  await turn();
  connection.push(Buffer.alloc(7));
  first.answer('+OK\r\n');
  ask(1);
  await turn();
  expect(written).toEqual([5, 7]);
});
