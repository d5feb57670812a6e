import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { protocolError } from '../../src/base/errors.ts';
import { encodeFrame, FrameKind, noShard } from '../../src/net/codec/frame.ts';
import { decodeHeartbeatReplies, decodeHeartbeats } from '../../src/net/codec/message-codec.ts';
import { Connection } from '../../src/net/connection.ts';
import type { Link, LinkPeer } from '../../src/net/link.ts';
import { connectClient } from '../../src/net/status-client.ts';
import type { Heartbeat } from '../../src/raft/types.ts';
import { helloOf } from './hello.ts';
import { keysOf } from './keys.ts';
import { makeCluster, makePeer, members, type Peer, until } from './links.ts';
import { openProxy } from './proxies.ts';
import { HAS_FAST_PATH } from './runtime.ts';

const propose = (body: string): Buffer => encodeFrame(FrameKind.propose, 0, Buffer.from(body));
const heartbeat = (from: number, to: number, term: number): Heartbeat => ({
  type: 'heartbeat',
  from,
  to,
  term,
  commit: 0,
  sentAt: 1,
  readRound: 0,
  leased: false,
  isResting: false,
  echoAt: 0,
  time: new Uint8Array([1, 2]),
});

async function pairOf(...peers: readonly Peer[]): Promise<void> {
  await Promise.all(peers.map(({ link }) => link.start()));
}

describe('link', () => {
  it('connects three peers and carries frames in order on both connections', async () => {
    const cluster = await makeCluster(3);
    for (const [i, { link }] of cluster.entries()) {
      for (let to = 1; to <= 3; to += 1) {
        if (to === i + 1) continue;
        for (let n = 0; n < 100; n += 1) {
          expect(link.send(to, n % 2 === 0 ? 'bulk' : 'control', propose(`${n}`))).toBe(true);
        }
      }
    }
    await until(() => cluster.every(({ frames }) => frames.length === 200));
    for (const { frames, events } of cluster) {
      for (const from of new Set(frames.map((frame) => frame.from))) {
        const numbers = frames.filter((frame) => frame.from === from).map(({ frame }) => Number(frame.body));
        const even = numbers.filter((n) => n % 2 === 0);
        expect(even).toEqual(even.toSorted((a, b) => a - b));
        expect(numbers).toHaveLength(100);
      }
      expect(events.toSorted()).toEqual(events.filter((event) => event.startsWith('up')).toSorted());
    }
  });

  it('starts no timer after a heartbeat to a process whose path it cannot probe', async () => {
    const peers = await members(2);
    const limits = { linkStallMs: 54_321 };
    const [a, b] = [makePeer(peers, 1, { limits }), makePeer(peers, 2, { limits, peers: [] })];
    await pairOf(b, a);
    await until(() => a.link.isUp(2) && b.link.isUp(1));
    const countTimers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;
    const before = countTimers();
    b.link.sendHeartbeat(0, heartbeat(2, 1, 1));
    expect(countTimers()).toBe(before);
    a.link.sendHeartbeat(0, heartbeat(1, 2, 1));
    expect(countTimers()).toBe(before + 1);
  });

  it('copies the frames of the log that wait for a busy connection, and keeps their order', async () => {
    const [a, b] = (await makeCluster(2, { limits: { linkTurnBytes: 40 } })) as [Peer, Peer];
    const reused = Buffer.alloc(100);
    const send = (bodies: string) =>
      a.link.sendFrames(2, reused, Buffer.concat([...bodies].map(propose)).copy(reused));
    expect(send('ab')).toBe(HAS_FAST_PATH);
    a.link.send(2, 'bulk', propose('c'));
    // These follow a queued frame, exceed a turn, and follow frames that wait for their turn.
    expect(['d', 'efghi', 'jk'].map(send)).toEqual([false, false, false]);
    reused.fill(0);
    await until(() => b.frames.length === 11);
    expect(b.frames.map(({ frame }) => frame.body).join('')).toBe('abcdefghijk');
  });

  it('offers only the bytes of the bulk connection to `onBytes`', async () => {
    const offered: [number, Buffer][] = [];
    const [a, b] = (await makeCluster(2, {
      onBytes: (from, bytes, start) => {
        const frame = Buffer.from(bytes.subarray(start, start + propose('log').length));
        if (!frame.equals(propose('log'))) return start;
        offered.push([from, frame]);
        return start + frame.length;
      },
    })) as [Peer, Peer];
    a.link.send(2, 'control', propose('log'));
    for (const body of ['before', 'log', 'after']) a.link.send(2, 'bulk', propose(body));
    await until(() => b.frames.length + offered.length === 4);
    expect(offered).toEqual([[1, propose('log')]]);
    expect(b.frames.map(({ frame }) => String(frame.body)).toSorted()).toEqual(['after', 'before', 'log']);
  });

  it('carries a frame of several megabytes', async () => {
    const [a, b] = (await makeCluster(2)) as [Peer, Peer];
    const body = Buffer.alloc(9_000_000, 'x');
    expect(a.link.send(2, 'bulk', encodeFrame(FrameKind.propose, 5, body))).toBe(true);
    await until(() => b.frames.length === 1);
    expect(b.frames[0]?.frame.shard).toBe(5);
    expect(b.frames[0]?.frame.body.equals(body)).toBe(true);
  });

  it('lets shards take turns on the bulk connection (G3)', async () => {
    const [a, b] = (await makeCluster(2)) as [Peer, Peer];
    const long = Buffer.alloc(200_000);
    for (let n = 0; n < 50; n++) a.link.send(2, 'bulk', encodeFrame(FrameKind.propose, 1, long));
    a.link.send(2, 'bulk', encodeFrame(FrameKind.propose, 2, Buffer.from('short')));
    await until(() => b.frames.length === 51);
    expect(b.frames.findIndex(({ frame }) => frame.shard === 2)).toBeLessThan(5);
    expect(a.link.queuedBytes).toBe(0);
  });

  it('sends all heartbeats of a turn in one frame, the newest of each shard', async () => {
    const [a, b] = (await makeCluster(2)) as [Peer, Peer];
    for (let term = 1; term <= 3; term += 1) {
      for (let shard = 0; shard < 8; shard += 1) a.link.sendHeartbeat(shard, heartbeat(1, 2, term));
    }
    a.link.sendHeartbeat(4, {
      type: 'heartbeatReply',
      from: 1,
      to: 2,
      term: 9,
      sentAt: 1,
      readRound: 0,
      repliedAt: 2,
      wantsLease: true,
      wantsLog: true,
      lacksData: false,
      isReplaying: false,
      allowsRest: false,
    });
    await until(() => b.frames.length === 2);
    const [heartbeats, replies] = b.frames.map(({ frame }) => frame);
    expect(heartbeats?.kind).toBe(FrameKind.heartbeats);
    const carried = decodeHeartbeats(heartbeats?.body ?? Buffer.alloc(0)).map(({ shard, message }) => [
      shard,
      message.term,
    ]);
    expect(carried).toEqual([0, 1, 2, 3, 4, 5, 6, 7].map((shard) => [shard, 3]));
    expect(decodeHeartbeatReplies(replies?.body ?? Buffer.alloc(0))).toHaveLength(1);
    await sleep(20);
    expect(b.frames).toHaveLength(2);
  });

  it('notices at once that the other process is gone, and connects again when it is back', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1);
    const b = makePeer(peers, 2);
    await pairOf(a, b);
    await until(() => a.link.isUp(2));
    await b.link.close();
    await until(() => !a.link.isUp(2), 'down', 500);
    expect(a.link.send(2, 'bulk', propose('x'))).toBe(false);
    const again = makePeer(peers, 2);
    await again.link.start();
    await until(() => a.link.isUp(2) && again.link.isUp(1));
    expect(a.events).toEqual(['up 2', 'down 2', 'up 2']);
  });

  it('waits for a peer that starts later', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1);
    await a.link.start();
    await until(() => a.link.lastErrors().get('b') !== undefined);
    expect(a.link.lastErrors().get('b')?.message).toMatch(/^peer b at .*ECONNREFUSED/);
    const b = makePeer(peers, 2);
    await b.link.start();
    await until(() => a.link.isUp(2) && b.link.isUp(1));
    expect(a.refused).toEqual([]);
  });

  it('connects over IPv6 and names', async () => {
    const peers = (await members(2)).map((peer) => ({
      ...peer,
      address: peer.address.replace('127.0.0.1', peer.name === 'a' ? 'localhost' : '[::1]'),
    }));
    const [a, b] = [makePeer(peers, 1), makePeer(peers, 2)];
    await pairOf(a, b);
    await until(() => a.link.isUp(2) && b.link.isUp(1));
  });
});

describe('link refuses', () => {
  it('a peer with another secret, on both sides, and tries again slowly', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1, { secret: keysOf('one') });
    const b = makePeer(peers, 2, { secret: keysOf('two'), peers: [] });
    await pairOf(a, b);
    await until(() => a.refused.length >= 2 && b.refused.length >= 2);
    expect(a.refused[0]).toMatchObject({
      peer: 'b',
      error: { code: 'FOREIGN', message: `peer b at ${peers[1]?.address}: the secret differs` },
    });
    expect(b.refused[0]).toMatchObject({
      peer: undefined,
      error: { code: 'FOREIGN', message: expect.stringMatching(/^127.0.0.1:\d+: the secret differs$/) },
    });
    expect([...a.events, ...b.events]).toEqual([]);
  });

  it('a peer without a secret', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1);
    const b = makePeer(peers, 2, { secret: keysOf('two'), peers: [] });
    await pairOf(a, b);
    await until(() => a.refused.length > 0 && b.refused.length > 0);
    expect(a.refused[0]?.error.message).toMatch(
      /^peer b at .* refuses this peer: the port requires a secret, but the connection has none$/,
    );
  });

  it('a peer that its owner refuses, until the owner accepts it', async () => {
    const peers = await members(2);
    let foreign = true;
    const b = makePeer(peers, 2, {
      peers: [],
      checkPeer: ({ clusterId }) =>
        foreign ? { code: 'FOREIGN', message: `cluster ${clusterId.slice(0, 4)}` } : undefined,
    });
    const a = makePeer(peers, 1, { hello: () => helloOf(1, { clusterId: 'abcd'.repeat(8) }) });
    await pairOf(a, b);
    await until(() => a.refused.length > 0);
    expect(a.refused[0]?.error.message).toBe('peer b refuses this peer: cluster abcd');
    expect(b.refused[0]?.error.message).toBe('peer a: cluster abcd');
    foreign = false;
    await until(() => a.link.isUp(2) && b.link.isUp(1));
  });

  it('a process with another name than expected at an address, on both sides', async () => {
    const peers = await members(3);
    const [, b, c] = peers as [LinkPeer, LinkPeer, LinkPeer];
    const other = makePeer(peers, 3, { peers: [] });
    const a = makePeer(peers, 1, { peers: [{ name: 'b', address: c.address }] });
    await pairOf(a, other);
    await until(() => a.refused.length > 0 && other.refused.length > 0);
    const expected = `expected peer b at ${c.address}`;
    expect(a.refused[0]).toMatchObject({ peer: 'b', error: { message: `peer c: ${expected}` } });
    expect(other.refused[0]).toMatchObject({
      peer: 'a',
      error: { code: 'FOREIGN', message: `peer a refuses this peer: ${expected}` },
    });
    expect([...a.events, ...other.events]).toEqual([]);
    a.link.setPeers([b, c]);
    await until(() => a.link.isUp(3));
  });

  it('a second name with the id of a connected process', async () => {
    const peers = await members(3);
    const a = makePeer(peers, 1, { peers: [] });
    await pairOf(a, makePeer(peers, 2, { peers: peers.slice(0, 1) }));
    await until(() => a.link.isUp(2));
    const hello = () => helloOf(2, { name: 'd' });
    const twin = makePeer(peers, 3, { peers: peers.slice(0, 1), listen: undefined, hello });
    await twin.link.start();
    await until(() => twin.link.lastErrors().get('a') !== undefined);
    expect(twin.link.lastErrors().get('a')?.message).toMatch(/b is connected with the same id/);
    expect(a.events).toEqual(['up 2']);
  });

  it('to listen on a port that is in use, and names the port', async () => {
    const peers = await members(2);
    const first = makePeer(peers, 1);
    await first.link.start();
    const second = makePeer(peers, 1);
    await expect(second.link.start()).rejects.toMatchObject({
      code: 'IO',
      message: expect.stringContaining(`cannot listen on ${peers[0]?.address}`),
    });
  });

  it('options that make no sense', async () => {
    const peers = await members(2);
    expect(() => makePeer(peers, 1, { listen: 'nowhere' })).toThrow(TypeError);
    const { link } = makePeer(peers, 1);
    expect(() => link.setPeers([{ name: 'b', address: 'nowhere' }])).toThrow(TypeError);
  });
});

describe('link survives', () => {
  async function speak(address: string, ...pieces: Uint8Array[]): Promise<void> {
    const port = Number(address.split(':')[1]);
    const socket = connect(port, '127.0.0.1');
    socket.on('error', () => {});
    const closed = new Promise((resolve) => socket.on('close', resolve));
    for (const piece of pieces) {
      socket.write(piece);
      await sleep(2);
    }
    await closed;
  }

  it('a flood of connections, and reports only some in each interval', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1, { limits: { linkPingMs: 600_000 } });
    const b = makePeer(peers, 2, { limits: { linkPingMs: 10, linkRefusalsMax: 1 } });
    const knock = (at: number) => speak(peers[at]?.address ?? '', Buffer.from('GET / HTTP/1.1\r\n\r\n'));
    await a.link.start();
    await Promise.all(Array.from({ length: 30 }, () => knock(0)));
    expect(a.refused).toHaveLength(10);
    await b.link.start();
    while (b.refused.length < 2) await knock(1);
  });

  it('malformed frames, incomplete frames, oversize frames and silent connections, and reports their origin', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1, { limits: { linkHandshakeMs: 80 } });
    const b = makePeer(peers, 2);
    await pairOf(a, b);
    await until(() => a.link.isUp(2));
    const address = peers[0]?.address ?? '';
    const hello = encodeFrame(FrameKind.hello, noShard, Buffer.from('{"role":"bulk"'));
    const oversize = Buffer.alloc(12, 0xff);
    await Promise.all([
      speak(address, Buffer.from('GET / HTTP/1.1\r\n\r\n')),
      speak(address, Buffer.from('*1\r\n$4\r\nPING\r\n')),
      speak(address, oversize),
      speak(address, hello),
      speak(address, encodeFrame(FrameKind.heartbeats, 0, Buffer.alloc(3))),
      speak(address, hello.subarray(0, 7)),
      speak(address),
    ]);
    expect(a.refused).toHaveLength(5);
    for (const { peer, error } of a.refused) {
      expect(peer).toBeUndefined();
      expect(error.code).toBe('PROTOCOL');
      expect(error.message).toMatch(/^127\.0\.0\.1:\d+: /);
    }
    expect(a.events).toEqual(['up 2']);
  });

  it('more strangers than it has room for: the oldest go, and a peer gets in', async () => {
    const peers = await members(2);
    // Only a dials.
    const a = makePeer(peers, 1);
    const b = makePeer(peers, 2, {
      peers: [],
      limits: { linkHandshakesMax: 4, linkHandshakeMs: 60_000 },
    });
    await b.link.start();
    let gone = 0;
    for (let i = 0; i < 20; i++) void speak(peers[1]?.address ?? '').then(() => gone++);
    await until(() => gone === 16);
    await a.link.start();
    await until(() => a.link.isUp(2) && b.link.isUp(1));
    await until(() => gone === 17);
    expect([...a.refused, ...b.refused]).toEqual([]);
  });

  it('a flipped bit in the length of a frame: the pair reports it, and connects again', async () => {
    const peers = await members(2);
    const b = makePeer(peers, 2, { peers: [] });
    const proxy = await openProxy(peers[1]?.address ?? '');
    const a = makePeer(peers, 1, { peers: [{ name: 'b', address: proxy.address }] });
    proxy.rewrite = (chunk) => {
      const at = chunk.indexOf(propose('damaged'));
      // The frame now claims another megabyte.
      return at < 0 ? chunk : chunk.fill(0x10, at + 2, at + 3);
    };
    await pairOf(b, a);
    await until(() => a.link.isUp(2));
    a.link.send(2, 'bulk', propose('damaged'));
    await until(() => a.events.length === 3 && b.events.length === 3, 'a new connection', 3_000);
    expect(b.refused).toMatchObject([{ error: { message: 'peer a: a frame has a damaged length' } }]);
  });

  it('nonsense of a known peer: the pair goes down and comes up again', async () => {
    const peers = await members(2);
    const a = makePeer(peers, 1);
    const b = makePeer(peers, 2, {
      onFrame: () => {
        throw protocolError('entry 3 follows entry 1');
      },
    });
    await pairOf(a, b);
    await until(() => a.link.isUp(2));
    a.link.send(2, 'bulk', propose('x'));
    await until(() => a.events.length === 3 && b.events.length === 3);
    expect(b.refused).toMatchObject([{ peer: 'a', error: { message: 'peer a: entry 3 follows entry 1' } }]);
    expect(b.events).toEqual(['up 1', 'down 1', 'up 1']);
  });
});

describe('status client', () => {
  it('asks, and may do nothing else', async () => {
    const peers = await members(1);
    const a = makePeer(peers, 1, {
      secret: keysOf('s'),
      status: (request) => {
        if (request === 'fail') throw new Error('no status');
        return { request, term: 4 };
      },
    });
    await a.link.start();
    const client = await connectClient(peers[0]?.address ?? '', { secret: keysOf('s') });
    expect(client.hello.name).toBe('a');
    expect(await client.status({ shard: 1 })).toEqual({ request: { shard: 1 }, term: 4 });
    await expect(client.status('fail')).rejects.toMatchObject({
      message: expect.stringMatching(/peer a at .*no status/),
    });
    expect(await client.status()).toEqual({ request: null, term: 4 });
    await client.close();
    await client.close();
    await expect(client.status()).rejects.toMatchObject({ code: 'CLOSED' });
  });

  it('reports a wrong secret, an unreachable peer and a closed connection', async () => {
    const peers = await members(1);
    const address = peers[0]?.address ?? '';
    await expect(connectClient(address)).rejects.toMatchObject({ code: 'IO' });
    const a = makePeer(peers, 1, { secret: keysOf('s'), status: () => new Promise(() => {}) });
    await a.link.start();
    await expect(connectClient(address, { secret: keysOf('other') })).rejects.toMatchObject({
      code: 'FOREIGN',
      message: `${address}: the secret differs`,
    });
    await expect(connectClient('nonsense')).rejects.toThrow(TypeError);
    const client = await connectClient(address, { secret: keysOf('s') });
    const answer = client.status();
    await expect(client.status()).rejects.toMatchObject({ code: 'BUSY' });
    const lost = expect(answer).rejects.toMatchObject({ code: 'IO' });
    await a.link.close();
    await lost;
  });

  it('rejects a reply that is not JSON', async () => {
    const peers = await members(1);
    await makePeer(peers, 1, { status: () => 'intact' }).link.start();
    await using client = await connectClient(peers[0]?.address ?? '');
    const { send } = Connection.prototype;
    const damaging = vi.spyOn(Connection.prototype, 'send');
    onTestFinished(() => damaging.mockRestore());
    damaging.mockImplementation(function (this: Connection, frame) {
      const isReply = Buffer.from(frame).includes('intact');
      return send.call(this, isReply ? encodeFrame(FrameKind.statusReply, noShard, Buffer.from('{')) : frame);
    });
    await expect(client.status()).rejects.toMatchObject({ code: 'PROTOCOL' });
  });
});

describe('close', () => {
  it('is idempotent, disconnects its peers, and prevents a restart', async () => {
    const cluster = await makeCluster(3);
    const [a, b, c] = cluster as [Peer, Peer, Peer];
    const closing = a.link.close();
    expect(a.link.close()).toBe(closing);
    await closing;
    await until(() => !b.link.isUp(1) && !c.link.isUp(1), 'down', 500);
    await expect(a.link.start()).rejects.toMatchObject({ code: 'CLOSED' });
    expect(b.link.isUp(3)).toBe(true);
    const never: Link = makePeer(await members(2), 1).link;
    await never.close();
  });
});
