/** The capacity of a connection in memory. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { MemorySocket } from '../../dist/resp-server/endpoint/memory-socket.js';

const PIECE_BYTES = 1_024;
const PIECES = Array.from({ length: 2_000 }, (_, n) => Buffer.alloc(PIECE_BYTES, n));

/** Writes all pieces. Resolves when no further write ends, with an object that counts those that have. */
async function writeUntilFull(socket: MemorySocket): Promise<{ pieces: number }> {
  const written = { pieces: 0 };
  for (const piece of PIECES) socket.write(piece, () => written.pieces++);
  for (let turn = 0; turn < 100; turn++) await nextTurn();
  return written;
}

test.each([0, 1] as const)('end %i waits for an end that does not read, and loses nothing', async (at) => {
  const ends = MemorySocket.pair();
  const [writer, reader] = [ends[at], ends[at === 0 ? 1 : 0]];
  const written = await writeUntilFull(writer);
  expect(written.pieces * PIECE_BYTES).toBeLessThanOrEqual(3 * 64 * 1_024);
  expect(reader.readableLength).toBeGreaterThan(0);
  writer.end();
  expect(Buffer.concat(await reader.toArray()).equals(Buffer.concat(PIECES))).toBe(true);
});

test('the writes that wait for capacity end when the reader is destroyed', async () => {
  const [writer, reader] = MemorySocket.pair();
  const written = await writeUntilFull(writer);
  reader.destroy();
  await once(writer, 'close');
  await expect.poll(() => written.pieces).toBe(PIECES.length);
});

test.each(['ends', 'fails'])(
  'large replies arrive in pieces, and whole before the server %s',
  async (how) => {
    const [client, server] = MemorySocket.pair();
    const replies = [9, 3_000_000, 9, 70_000, 60_000, 200_000, 9].map((bytes) => randomBytes(bytes));
    const received: Buffer[] = [];
    const over = new Promise((resolve) => client.on('end', resolve).on('error', resolve));
    client.on('data', (piece) => received.push(piece));
    await nextTurn();
    for (const reply of replies) server.write(reply);
    await once(client, 'data');
    if (how === 'ends') server.end();
    else server.failAfterWrites(new Error('reset'));
    await over;
    expect(received[0]?.length).toBeLessThan(200_000);
    expect(Buffer.concat(received).equals(Buffer.concat(replies))).toBe(true);
  },
);

test('pieces stay in order when the reader pauses and resumes between them', async () => {
  const [client, server] = MemorySocket.pair();
  let received = '';
  server.on('data', (piece) => {
    received += piece;
    if (received.length % 3 === 0) server.pause();
  });
  for (const digit of '0123456789') {
    client.write(digit);
    await nextTurn();
    if (Number(digit) % 4 === 0) server.resume();
  }
  await expect.poll(() => server.resume() && received).toBe('0123456789');
});
