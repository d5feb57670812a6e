/** A stranger without the secret holds an address that a peer dials, and relays every byte. */
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseAddress } from '../../src/net/address.ts';
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import { encodeJson } from '../../src/net/codec/json-body.ts';
import { clientHello } from '../../src/net/handshake.ts';
import type { LinkOptions, LinkPeer } from '../../src/net/link.ts';
import { performHandshake } from '../../src/net/socket-handshake.ts';
import { connectClient, connectLocal, probePeer } from '../../src/net/status-client.ts';
import { connectTo, connectToPeer } from '../../src/net/tls.ts';
import { checkOpenOptions } from '../../src/options/open.ts';
import type { FolderSocket } from '../../src/platform/local-sockets.ts';
import { pemOf } from '../support/certificates.ts';
import { helloOf } from './hello.ts';
import { keysOf } from './keys.ts';
import { makePeer, members, until } from './links.ts';
import { openProxy } from './proxies.ts';
import { authorities } from './tls/support.ts';

const secret = keysOf('the secret of the peers');
const { dir, authority } = authorities();
const certificate = { ...pemOf(authority.issue()), peerName: 'holdfast-peer' };
const propose = (body: string): Buffer => encodeFrame(FrameKind.propose, 0, Buffer.from(body));

/** Starts the peer b, which records the status requests that it executes, and a relay in front of it. */
async function startTarget(options: Partial<LinkOptions> = {}) {
  const peers = (await members(2)) as [LinkPeer, LinkPeer];
  const requests: unknown[] = [];
  const b = makePeer(peers, 2, {
    secret,
    peers: [],
    status: (request) => requests.push(request),
    ...options,
  });
  await b.link.start();
  const { address } = peers[1];
  return { b, peers, address, requests, relay: await openProxy(address) };
}

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('a relay', () => {
  it('between peers sees no identity and no frame, and cannot add a frame', async () => {
    const { b, peers, relay } = await startTarget();
    const wire = relay.record();
    const a = makePeer(peers, 1, { secret, peers: [{ name: 'b', address: relay.address }] });
    await a.link.start();
    await until(() => a.link.isUp(2));
    a.link.send(2, 'bulk', propose('confidential'));
    await until(() => b.frames.length === 1);
    for (const hidden of ['confidential', a.hello.runId, b.hello.runId]) expect(wire()).not.toContain(hidden);

    relay.rewrite = () => propose('forged');
    a.link.send(2, 'bulk', propose('replaced'));
    await until(() => b.events.length > 1 || b.frames.length > 1);
    expect([b.events, b.frames.length]).toEqual([['up 1', 'down 1'], 1]);
  });

  it('of a status client can neither forge nor replay a request', async () => {
    const { requests, relay } = await startTarget();
    for (const attack of [
      () => encodeJson(FrameKind.statusRequest, 'forged'),
      (earlier: Buffer) => earlier,
    ]) {
      let last: Buffer = Buffer.alloc(0);
      relay.rewrite = (chunk) => {
        last = chunk;
        return chunk;
      };
      await using client = await connectClient(relay.address, { secret });
      await client.status('genuine');
      relay.rewrite = () => attack(last);
      await expect(client.status('replaced')).rejects.toMatchObject({ code: 'IO' });
    }
    expect(requests).toEqual(['genuine', 'genuine']);
  });

  it('with a valid certificate cannot pass the proof of the secret on', async () => {
    const { address } = await startTarget({ tls: certificate });
    const terminating = tls.createServer(certificate, (client) => {
      const server = connectTo(parseAddress(address), certificate);
      for (const socket of [client, server]) socket.on('error', () => {});
      client.pipe(server).pipe(client);
    });
    const credentials = { secret, tls: certificate };
    await probePeer(address, credentials, 5_000);
    await expect(probePeer(await addressOf(terminating), credentials, 5_000)).rejects.toThrow(
      'the secret differs',
    );
  });

  it('is refused by a discovered peer, which connects as soon as it has the real address', async () => {
    const { b, peers, address, relay } = await startTarget();
    const options = { secret, isDiscovered: true, refusesForwarding: true };
    const a = makePeer(peers, 1, { ...options, peers: [{ name: 'b', address: relay.address }] });
    await a.link.start();
    await until(() => a.refused.length > 0 || a.link.isUp(2));
    expect(a.refused[0]?.error.message).toContain(`${relay.address} forwards connections to ${address}`);
    expect(b.events).toEqual([]);
    a.link.setPeers([{ name: 'b', address }]);
    await until(() => a.link.isUp(2));
  });

  it('that reflects a connection does not end the search for a copy of the directory (I6)', async () => {
    const [own, contested] = (await members(2)) as [LinkPeer, LinkPeer];
    const mirror = await openProxy(own.address);
    const limits = { linkPingMs: 10 };
    const identity = { name: 'a', address: contested.address };
    const targets = [identity, { name: 'b', address: mirror.address }];
    const met: string[] = [];
    const a = makePeer([own], 1, {
      secret,
      limits,
      hello: () => helloOf(1, identity),
      checkPeer: ({ runId }) => {
        met.push(runId);
        return { code: 'FOREIGN', message: 'a copy' };
      },
    });
    await a.link.start();
    a.link.setPeers(targets);
    await until(() => /leads to this process itself/.test(a.link.lastErrors().get('b')?.message ?? ''));
    a.link.setPeers(targets);
    const original = makePeer([contested], 1, { secret, hello: () => helloOf(1, identity) });
    await original.link.start();
    await until(() => met.includes(original.hello.runId), 'meeting the original', 3_000);
  });
});

describe('a process with a secret', () => {
  it.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'sends nothing to a server with a certificate and %s',
    async (minVersion) => {
      const secured = vi.fn();
      const address = await addressOf(tls.createServer({ ...certificate, minVersion }, secured));
      await expect(connectClient(address, { secret })).rejects.toMatchObject({
        code: 'TLS',
        message: expect.stringContaining('requires TLS certificates'),
      });
      expect(secured).not.toHaveBeenCalled();
    },
  );

  it.each([undefined, { ...certificate, optional: true }])(
    'never falls back to plain TCP: case %#',
    async (tls) => {
      const { b, peers, relay } = await startTarget({ secret: undefined });
      const wire = relay.record();
      const a = makePeer(peers, 1, { secret, tls, peers: [{ name: 'b', address: relay.address }] });
      await a.link.start();
      await until(() => a.refused.length >= 2);
      expect(a.refused[0]?.error).toMatchObject({
        code: 'FOREIGN',
        message: expect.stringContaining('it has no secret'),
      });
      expect(b.refused[0]?.error.message).toContain('uses a secret or TLS, but the port has none');
      expect(wire()).not.toContain(a.hello.runId);
    },
  );

  it('tells a stranger nothing about itself', async () => {
    const { b, relay } = await startTarget();
    const wire = relay.record();
    for (const credentials of [{}, { secret: keysOf('a guess') }])
      await expect(connectClient(relay.address, credentials)).rejects.toMatchObject({ code: 'FOREIGN' });
    expect(wire()).not.toContain(b.hello.runId);
  });

  it('executes no request of a probe', async () => {
    const { address, requests } = await startTarget();
    const kinds = await new Promise((resolve, reject) => {
      const received: FrameKind[] = [];
      performHandshake(connectToPeer(parseAddress(address), { secret }), {
        credentials: { secret },
        hello: clientHello('a probe'),
        dial: 'probe',
        label: address,
        timeoutMs: 5_000,
        leaveMs: 500,
        accept: () => undefined,
        onReady(connection) {
          const frame = ({ kind }: { kind: FrameKind }) => received.push(kind);
          connection.setOwner({ frame, closed: () => resolve(received) }, address, 1_024);
          connection.send(encodeJson(FrameKind.statusRequest, 'of a probe'));
        },
        onFailed: reject,
      });
    });
    expect([kinds, requests]).toEqual([[FrameKind.bye], []]);
  });

  it('encrypts the pipe of its directory, for several processes at a time', async () => {
    const { b } = await startTarget({ localSecret: () => 'of the directory' });
    const path = join(dir, 'pipe');
    const server = createServer({ pauseOnConnect: true }, (socket) => b.link.admitLocal(socket));
    await once(server.listen(path), 'listening');
    onTestFinished(() => void server.close());
    const ask = async (secret: string | undefined) => {
      await using client = await connectLocal({ path, secret } as FolderSocket, 'the pipe', 5_000);
      return await client.status();
    };
    expect((await Promise.all([ask('of the directory'), ask('of the directory')])).sort()).toEqual([1, 2]);
    await expect(ask('a guess')).rejects.toThrow('the secret differs');
    await expect(ask(undefined)).rejects.toThrow('the port requires a secret');
  });

  it('needs certificates on a runtime without the cipher', () => {
    const ciphers = vi.spyOn(tls, 'getCiphers').mockReturnValue(['tls_aes_128_gcm_sha256']);
    syncBuiltinESMExports();
    onTestFinished(() => {
      ciphers.mockRestore();
      syncBuiltinESMExports();
    });
    const options = { peers: 'orders.internal:7600', autoHeal: true, secret: 'the secret of the peers' };
    expect(() => checkOpenOptions(options)).toThrow(/does not have the TLS cipher .*; set tls/);
    expect(() => checkOpenOptions({ ...options, tls: authority.issue() })).not.toThrow();
  });
});
