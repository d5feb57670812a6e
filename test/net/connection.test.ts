/** A connection writes to the descriptor of its socket, and to the stream only what the system does not accept. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import { Connection } from '../../src/net/connection.ts';
import { HAS_FAST_PATH } from './runtime.ts';

const MiB = 1024 * 1024;

/** Returns a connection, and the other end of its socket, which is paused. */
async function connected(): Promise<{ sender: Connection; other: Socket }> {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[other]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
  onTestFinished(() => {
    for (const end of [socket, other]) end.destroy();
    server.close();
  });
  return { sender: new Connection(socket, 'other', MiB, { frame() {}, closed() {} }), other };
}

const frameOf = (shard: number, bytes: number): Buffer =>
  encodeFrame(FrameKind.propose, shard, Buffer.alloc(bytes, shard));

test('frames arrive whole and in order when the system accepts only a part of them', async () => {
  const { sender, other } = await connected();
  const frames = Array.from({ length: 60 }, (_, i) => frameOf(i, i % 2 === 0 ? MiB - 1_001 : i));
  let done = 0;
  for (const [i, frame] of frames.entries()) {
    sender.send(frame, () => done++);
    // The first write ends within a frame. The later frames must not overtake its rest.
    if (i >= 40) await new Promise(setImmediate);
    if (i === 40) expect(sender.queuedBytes).toBeGreaterThan(0);
  }
  const received: Buffer[] = [];
  const ended = once(other.on('data', (piece: Buffer) => received.push(piece)).resume(), 'end');
  await sender.closeWith(frameOf(99, 1), 30_000);
  await ended;
  expect(Buffer.concat(received).equals(Buffer.concat([...frames, frameOf(99, 1)]))).toBe(true);
  expect(done).toBe(frames.length);
});

test('`sendNow` copies the rest of a partial write, and later frames do not overtake it', async () => {
  const { sender, other } = await connected();
  const frames = [frameOf(1, 1), frameOf(2, 30 * MiB), frameOf(3, 1)];
  const reused = Buffer.alloc(31 * MiB);
  expect(frames.map((frame) => sender.sendNow(reused, frame.copy(reused), () => {}))).toEqual([
    HAS_FAST_PATH,
    false,
    false,
  ]);
  // A stream counts a write in full until all of it has left.
  expect(sender.queuedBytes < 30 * MiB).toBe(HAS_FAST_PATH);
  reused.fill(0);
  const [received] = await Promise.all([other.toArray(), sender.closeWith(frameOf(99, 1), 30_000)]);
  const expected = Buffer.concat([...frames, frameOf(99, 1)]);
  expect(Buffer.concat(received).equals(expected)).toBe(true);
});

test('the senders of frames that are lost with the connection are informed', async () => {
  const { sender } = await connected();
  const done = vi.fn();
  sender.send(frameOf(1, 30 * MiB), done);
  await new Promise(setImmediate);
  sender.send(frameOf(2, 1), done);
  sender.destroy();
  await vi.waitFor(() => expect(done).toHaveBeenCalledTimes(2));
});
