/** The fast path uses private parts of Node.js, so these tests also run on its other release lines. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Acceptor } from '../../src/net/acceptor.ts';
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import { Connection } from '../../src/net/connection.ts';
import { withSharedReadBuffer } from '../../src/net/socket-io.ts';
import { connectToPeer, type PeerCredentials } from '../../src/net/tls.ts';
import { LOCAL_NAMES, pemOf } from '../support/certificates.ts';
import { keysOf } from './keys.ts';
import { HAS_FAST_PATH } from './runtime.ts';
import { authorities } from './tls/support.ts';

const host = '127.0.0.1';
const tls = pemOf(authorities().authority.issue({ names: LOCAL_NAMES }));
const frameOf = (body: Buffer): Buffer => encodeFrame(FrameKind.propose, 0, body);
const FRAME = frameOf(Buffer.from('short'));

/** Returns the socket that `dial` opens, and its other end, which is paused. */
async function socketPair(dial = (port: number) => connect(port, host)): Promise<[Socket, Socket]> {
  const server = createServer({ pauseOnConnect: true }).listen(0, host);
  await once(server, 'listening');
  const dialed = dial((server.address() as AddressInfo).port);
  const [accepted] = await once(server, 'connection');
  onTestFinished(() => {
    for (const socket of [dialed, accepted]) socket.destroy();
    server.close();
  });
  return [dialed, accepted];
}

function recordingEnd(socket: Socket) {
  const bodies: Buffer[] = [];
  const take = vi.fn((_bytes: Buffer, start: number) => start);
  const closed = vi.fn();
  const connection = new Connection(socket, 'other', 2 ** 24, {
    frame: ({ body }) => bodies.push(body),
    take,
    closed,
  });
  return { socket, connection, bodies, take, closed };
}

/** Returns the dialing and the accepting end of an idle connection, and the sockets of a relay between them. */
async function connected(credentials: PeerCredentials) {
  const [outgoing, accepted] = await socketPair();
  const [dialed, incoming] = await socketPair((port) => connectToPeer({ host, port }, credentials));
  for (const socket of [incoming, outgoing]) socket.on('error', () => {});
  incoming.pipe(outgoing).pipe(incoming);
  const dialer = recordingEnd(dialed);
  const sent = new Promise<void>((resolve) => dialer.connection.send(FRAME, resolve));
  const acceptor = await new Promise<typeof dialer>((resolve) =>
    new Acceptor({ timeoutMs: 60_000, pendingMax: 1 }, credentials).accept(accepted, {
      admit: (socket) => resolve(recordingEnd(socket)),
      refuse: ({ message }) => expect.fail(message),
    }),
  );
  await sent;
  // This frame follows the TLS 1.3 session tickets. If they were unread, closing the dialer would send a reset.
  acceptor.connection.send(FRAME);
  for (const { bodies, take } of [acceptor, dialer]) {
    await expect.poll(() => bodies.pop()).toBeDefined();
    take.mockClear();
  }
  return { ends: [dialer, acceptor], relay: [incoming, outgoing] };
}

describe.each<[string, PeerCredentials]>([
  ['no encryption', {}],
  ['a secret', { secret: keysOf('the secret of this test') }],
  ['certificates', { tls }],
])('with %s', (_name, credentials) => {
  test.runIf(HAS_FAST_PATH)('both ends read into the shared buffer', async () => {
    const { ends } = await connected(credentials);
    for (const { connection } of ends) connection.send(FRAME);
    for (const { bodies } of ends) await expect.poll(() => bodies.length).toBe(1);
    expect(new Set(ends.map(({ take }) => take.mock.calls[0]?.[0])).size).toBe(1);
  });

  test.runIf(HAS_FAST_PATH)('`sendNow` has sent the frame when it returns', async () => {
    const { ends } = await connected(credentials);
    ends[0]?.connection.sendNow(FRAME, FRAME.length, () => {});
    ends[0]?.connection.destroy();
    await expect.poll(() => ends[1]?.bodies.length).toBe(1);
  });

  test('frames stay intact and in order while the buffers are reused', async () => {
    const { ends } = await connected(credentials);
    const sent = [1, 16_384, 5, 500_000, 70_000, 2].map((bytes) => randomBytes(bytes));
    const reused = Buffer.alloc(2 ** 19);
    for (const [i, body] of sent.entries()) {
      for (const { connection } of ends) connection.sendNow(reused, frameOf(body).copy(reused), () => {});
      if (i % 3 === 2) await new Promise(setImmediate);
    }
    for (const { bodies, connection } of ends) {
      await expect.poll(() => [bodies.length, connection.queuedBytes]).toEqual([sent.length, 0]);
      expect(Buffer.concat(bodies).equals(Buffer.concat(sent))).toBe(true);
    }
  });

  // TLS reports a read error without a buffer. With `onread`, that must not abort the process (nodejs/node#31823).
  test.each(['reads', 'writes'])('a reset closes an end that %s', async (action) => {
    const { ends, relay } = await connected(credentials);
    for (const socket of relay) socket.resetAndDestroy();
    if (action === 'writes')
      for (const { connection } of ends) connection.sendNow(FRAME, FRAME.length, () => {});
    for (const { closed } of ends) await expect.poll(() => closed).toHaveBeenCalledOnce();
  });
});

test('new bytes do not overtake those that wait in the stream', async () => {
  const [dialed, accepted] = await socketPair();
  accepted.on('readable', () => {}).unshift('first ');
  withSharedReadBuffer(accepted);
  dialed.write('second');
  await expect.poll(() => accepted.readableLength).toBe(12);
  expect(String(accepted.read(12))).toBe('first second');
});
