/** Peers connect, and stay connected, on a network with long round trips. */
import { once } from 'node:events';
import { type AddressInfo, createServer, Socket } from 'node:net';
import { expect, it, vi } from 'vitest';
import { PathProbe } from '../../src/net/path-probe.ts';
import { makePeer, members, until } from './links.ts';
import { openProxy } from './proxies.ts';

it('peers connect if the whole handshake takes longer than the limit for one step', async () => {
  const peers = await members(2);
  const limits = { linkHandshakeMs: 1_000 };
  const [a, b] = [makePeer(peers, 1, { peers: [], limits }), makePeer(peers, 2, { peers: [], limits })];
  await Promise.all([a.link.start(), b.link.start()]);
  const proxy = await openProxy(peers[1]?.address ?? '');
  proxy.delayMs = 550;
  a.link.setPeers([{ name: 'b', address: proxy.address }]);
  await until(() => a.link.isUp(2) && b.link.isUp(1));
});

it.each([
  ['is only overtaken', 700, false],
  ['gets no reply', undefined, true],
])('a probe reports a cut only if its first attempt is lost: it %s', async (_how, firstMs, wasCut) => {
  const server = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { connect } = Socket.prototype;
  // The second attempt starts 100 ms after the first one, and so connects 100 ms before it.
  const delays = [firstMs, 500];
  using _ = vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, ...args) {
    const delayMs = delays.shift();
    if (delayMs !== undefined) setTimeout(() => this.destroyed || connect.apply(this, args), delayMs);
    return this;
  });
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const reached = new Promise((resolve) => new PathProbe().start(address, () => true, resolve));
  expect(await reached.finally(() => server.close())).toBe(wasCut);
});
