/** Both sides dial. Process a has the smaller name. */
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { describe, expect, it, vi } from 'vitest';
import type { LinkPeer } from '../../src/net/link.ts';
import type { TcpProxy } from '../support/tcp-proxy.ts';
import { makePeer, members, type Peer, until } from './links.ts';
import { openProxy } from './proxies.ts';

interface Pair {
  readonly a: Peer;
  readonly b: Peer;
  /** Between a, which dials, and b. */
  readonly toB: TcpProxy;
  /** Between b, which dials, and a. */
  readonly toA: TcpProxy;
  readonly peers: readonly [LinkPeer, LinkPeer];
}

/** Two processes that listen and do not dial yet. */
async function startPair(): Promise<Pair> {
  const peers = (await members(2)) as [LinkPeer, LinkPeer];
  const [a, b] = [makePeer(peers, 1, { peers: [] }), makePeer(peers, 2, { peers: [] })];
  await Promise.all([a.link.start(), b.link.start()]);
  const [toA, toB] = await Promise.all([openProxy(peers[0].address), openProxy(peers[1].address)]);
  return { a, b, toA, toB, peers };
}

const dial = (peer: Peer, name: string, { address }: { address: string }): void =>
  peer.link.setPeers([{ name, address }]);
const areUp = ({ a, b }: Pair): boolean => a.link.isUp(2) && b.link.isUp(1);

function expectOneConnection({ a, b }: Pair): void {
  expect([a.events, b.events]).toEqual([['up 2'], ['up 1']]);
  expect([...a.refused, ...b.refused]).toEqual([]);
}

describe('simultaneous dials', () => {
  it('use the connection of the smaller name if only its last proof is missing', async () => {
    const pair = await startPair();
    const { a, b, toA, toB } = pair;
    toB.chunksMax = 1;
    dial(a, 'b', toB);
    await until(() => toB.holds);
    dial(b, 'a', toA);
    await until(() => /another connection was faster/.test(b.link.lastErrors().get('a')?.message ?? ''));
    toB.release();
    await until(() => areUp(pair));
    expectOneConnection(pair);
  });

  it('use the connection of the smaller name if both last proofs arrive together', async () => {
    const pair = await startPair();
    const { a, b, toA, toB } = pair;
    toA.chunksMax = 1;
    toB.chunksMax = 1;
    dial(a, 'b', toB);
    dial(b, 'a', toA);
    await until(() => toA.holds && toB.holds);
    toA.release();
    toB.release();
    await until(() => areUp(pair));
    expect(a.link.lastErrors().get('b')).toBeUndefined();
    expectOneConnection(pair);
  });

  it('use the connection of the greater name if the smaller one has not reached it', async () => {
    const pair = await startPair();
    const { a, b, toA, toB } = pair;
    toB.chunksMax = 0;
    dial(a, 'b', toB);
    await until(() => toB.holds);
    dial(b, 'a', toA);
    await until(() => areUp(pair));
    toB.release();
    await until(() => toB.isIdle);
    expectOneConnection(pair);
  });

  it('ignore a proof that arrives after the other connection is established', async () => {
    const pair = await startPair();
    const { a, b, toA, toB } = pair;
    toA.chunksMax = 1;
    dial(b, 'a', toA);
    await until(() => toA.holds);
    dial(a, 'b', toB);
    await until(() => areUp(pair));
    toA.release();
    await until(() => toA.isIdle);
    expectOneConnection(pair);
  });

  it('lead to one pair of connections each time both sides lose it', async () => {
    const pair = await startPair();
    const { a, b, toA, toB } = pair;
    dial(a, 'b', toB);
    dial(b, 'a', toA);
    const rounds = 50;
    for (let events = 1; events <= 2 * rounds + 1; events += 2) {
      await until(() => areUp(pair) && a.events.length >= events && b.events.length >= events);
      if (events > 2 * rounds) break;
      toA.cut();
      toB.cut();
    }
    const again = (peer: number) => Array.from({ length: rounds }, () => [`down ${peer}`, `up ${peer}`]);
    expect(a.events).toEqual(['up 2', ...again(2).flat()]);
    expect(b.events).toEqual(['up 1', ...again(1).flat()]);
    expect([...a.refused, ...b.refused]).toEqual([]);
  });
});

describe('a process that is dialed again', () => {
  it('replaces connections of which it has not noticed the end', async () => {
    const pair = await startPair();
    const { a, b, toB, peers } = pair;
    dial(a, 'b', toB);
    await until(() => areUp(pair));
    // The existing connections stay.
    dial(a, 'b', peers[1]);
    toB.chunksMax = 0;
    toB.cut();
    await until(() => a.events.length === 3 && b.events.length === 3);
    expect(a.events).toEqual(['up 2', 'down 2', 'up 2']);
    expect(b.events).toEqual(['up 1', 'down 1', 'up 1']);
    expect(toB.holds).toBe(true);
  });
});

describe('an old address', () => {
  it('at which nothing replies does not delay a connection from the other side', async () => {
    const pair = await startPair();
    const { a, b, peers } = pair;
    const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
    const reached = once(silent, 'connection');
    await once(silent, 'listening');
    const { port } = silent.address() as { port: number };
    dial(a, 'b', { address: `127.0.0.1:${port}` });
    await reached;
    dial(b, 'a', peers[0]);
    await until(() => areUp(pair), 'up', 1_500);
    expectOneConnection(pair);
    await new Promise((resolve) => silent.close(resolve));
  });

  it('at which another peer listens does not affect the connection to that peer', async () => {
    const peers = (await members(3)) as [LinkPeer, LinkPeer, LinkPeer];
    const [{ address }, b, c] = peers;
    const third = makePeer(peers, 3, { peers: [] });
    const first = makePeer(peers, 1, { peers: [{ ...b, address: c.address }, c] });
    await Promise.all([first.link.start(), third.link.start()]);
    await until(() => first.link.isUp(3) && first.refused.length >= 2);
    const second = makePeer(peers, 2, { peers: [{ name: 'a', address }] });
    await second.link.start();
    await until(() => first.link.isUp(2));
    expect(first.events).toEqual(['up 3', 'up 2']);
    expect(third.events).toEqual(['up 1']);
  });

  it('is not remembered: host names are looked up for each connection', async () => {
    const peers = (await members(2)) as [LinkPeer, LinkPeer];
    const { port } = new URL(`tcp://${peers[1].address}`);
    let host = '127.0.0.1';
    const { lookup } = dns;
    const spy = vi
      .spyOn(dns, 'lookup')
      .mockImplementation(((name: string, ...rest: [dns.LookupOptions, () => void]) =>
        lookup(name === 'moving.example' ? host : name, ...rest)) as typeof lookup);
    try {
      const a = makePeer(peers, 1, { peers: [{ name: 'b', address: `moving.example:${port}` }] });
      const before = makePeer(peers, 2, { peers: [] });
      await Promise.all([a.link.start(), before.link.start()]);
      await until(() => a.link.isUp(2));
      await before.link.close();
      host = '127.0.0.2';
      const after = makePeer(peers, 2, { peers: [], listen: `127.0.0.2:${port}` });
      await after.link.start();
      await until(() => after.link.isUp(1));
    } finally {
      spy.mockRestore();
    }
  });

  it('connects if each lookup takes longer than an attempt, with one lookup at a time', async () => {
    const peers = await members(2);
    const { lookup } = dns;
    const lookups = { running: 0, most: 0 };
    using _ = vi.spyOn(dns, 'lookup').mockImplementation(((name: string, ...rest: [object, () => void]) => {
      if (name !== 'slow.example') return lookup(name, ...rest);
      lookups.most = Math.max(lookups.most, ++lookups.running);
      setTimeout(() => {
        lookups.running--;
        lookup('127.0.0.1', ...rest);
      }, 700);
    }) as typeof lookup);
    const address = `slow.example:${peers[1]?.address.split(':')[1]}`;
    const a = makePeer(peers, 1, { peers: [{ name: 'b', address }], limits: { linkHandshakeMs: 500 } });
    await Promise.all([a.link.start(), makePeer(peers, 2, { peers: [] }).link.start()]);
    await until(() => a.link.isUp(2));
    expect(lookups.most).toBe(1);
  });
});
