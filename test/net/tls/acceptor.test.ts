/** Connections before they are admitted. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Acceptor, type AcceptorLimits, startsTls } from '../../../src/net/acceptor.ts';
import { encodeFrame, FrameKind, frameHeaderBytes, noShard } from '../../../src/net/codec/frame.ts';
import { connectTo, socketError } from '../../../src/net/tls.ts';
import { DAY_MS, LOCAL_NAMES, pemOf } from '../../support/certificates.ts';
import { authorities, WITHIN } from './support.ts';

const { authority, other } = authorities();
const pem = pemOf(authority.issue({ names: LOCAL_NAMES }));
const TLS_START = Buffer.from([0x16, 3, 1]);

async function listen(limits: Partial<AcceptorLimits> = {}, tls = pem) {
  const acceptor = new Acceptor({ timeoutMs: 600_000, pendingMax: 100, ...limits }, { tls });
  const admitted: Socket[] = [];
  const admit = (socket: Socket) => admitted.push(socket.resume().end('admitted'));
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    acceptor.accept(socket, { admit, refuse: ({ message }) => message }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    acceptor.close();
    await once(server.close(), 'close');
  });
  return { server, admitted, address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port } };
}

const closed = (socket: Socket) =>
  new Promise((resolve) =>
    socket
      .on('error', () => {})
      .on('close', resolve)
      .resume(),
  );

describe('an acceptor', WITHIN, () => {
  it.each([0, 1, 3])('closes a connection that is silent after %i bytes', async (bytes) => {
    const { address, admitted } = await listen({ timeoutMs: 50 });
    const socket = connect(address);
    socket.write(TLS_START.subarray(0, bytes));
    await closed(socket);
    expect(admitted).toEqual([]);
  });

  it('closes the oldest incomplete handshake for a new connection', async () => {
    const { server, address } = await listen({ pendingMax: 2 });
    const closings = [];
    for (let i = 0; i < 5; i++) {
      const socket = connect(address);
      socket.write(TLS_START);
      closings.push(closed(socket));
      await once(server, 'connection');
    }
    expect(await text(connectTo(address, pem))).toBe('admitted');
    await Promise.all(closings.slice(0, 4));
  });

  it('admits no random bytes', async () => {
    const { address, admitted } = await listen({ timeoutMs: 200 });
    const input = fc.tuple(fc.nat(3), fc.uint8Array({ maxLength: 300, size: 'max' }));
    const inputs = await fc.sample(input, { numRuns: 100 });
    const send = ([bytes, rest]: [number, Uint8Array]) =>
      closed(connect(address).end(Buffer.concat([TLS_START.subarray(0, bytes), rest])));
    await Promise.all(inputs.map(send));
    expect(admitted).toEqual([]);
  });

  it.each(['TLSv1.2', 'TLSv1.3'] as const)('resumes no session of %s', async (maxVersion) => {
    const { address } = await listen();
    const resumed = { ...address, maxVersion, ca: pem.ca };
    const first = connectTls({ ...resumed, ...pem }).on('session', (session) =>
      Object.assign(resumed, { session }),
    );
    expect(await text(first)).toBe('admitted');
    expect(await text(connectTls(resumed))).toBe('the port requires a client certificate');
  });

  it('distinguishes TLS from a frame with the same first two bytes', () => {
    const frame = encodeFrame(FrameKind.hello, noShard, Buffer.alloc(0x0316 + 4 - frameHeaderBytes));
    expect([frame[0], frame[1], startsTls(frame)]).toEqual([0x16, 3, false]);
  });
});

it.each([
  ['has expired', () => authority.issue({ untilMs: Date.now() - DAY_MS })],
  ['is not from a trusted authority', () => other.issue()],
  ['is missing the subject alternative name', () => authority.issue({ names: LOCAL_NAMES })],
])('a peer refuses a server with a certificate that %s', WITHIN, async (reason, issue) => {
  const { address } = await listen({}, pemOf(issue()));
  const socket = connectTo(address, { ...pem, peerName: 'holdfast-peer' });
  const [error] = await once(socket, 'error');
  expect(socketError(socket, error)).toMatchObject({ code: 'TLS', message: expect.stringContaining(reason) });
});
