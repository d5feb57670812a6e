/** Peers that come, go and are replaced. */
import { describe, expect, it } from 'vitest';
import { HoldfastError } from '../../src/base/errors.ts';
import { encodeFrame, FrameKind } from '../../src/net/codec/frame.ts';
import type { LinkOptions, LinkPeer } from '../../src/net/link.ts';
import { memberIdOf } from '../../src/raft/configuration.ts';
import { helloOf } from './hello.ts';
import { makePeer, members, type Peer, until } from './links.ts';

/** Process a, and a function that starts others. They connect to a and accept no connections. */
async function startHub(options: Partial<LinkOptions> = {}) {
  const peers = await members(1);
  const a = makePeer(peers, 1, options);
  await a.link.start();
  const join = async (id: number, more: Partial<LinkOptions> = {}): Promise<Peer> => {
    const peer = makePeer(peers, id, more);
    await peer.link.start();
    return peer;
  };
  return { a, join };
}

describe('member ids', () => {
  it('are the first 48 bits of the incarnation, and never 0', () => {
    expect(memberIdOf('00000000000f'.padEnd(32, '7'))).toBe(15);
    expect(memberIdOf('f'.repeat(32))).toBe(2 ** 48 - 1);
    expect(memberIdOf('0'.repeat(32))).toBe(1);
  });
});

describe('a process that is not in the list of peers', () => {
  it('can connect, and is forgotten when it leaves', async () => {
    const { a, join } = await startHub();
    const replica = await join(2, { hello: () => helloOf(2, { peerKind: 'replica' }) });
    await until(() => a.link.isUp(2) && replica.link.isUp(1));
    expect(replica.link.address).toBeUndefined();
    expect(a.link.send(2, 'bulk', encodeFrame(FrameKind.propose, 0, Buffer.alloc(1)))).toBe(true);
    await until(() => replica.frames.length === 1);
    expect([...a.link.lastErrors().keys()]).toEqual(['b']);
    await replica.link.close();
    await until(() => a.link.lastErrors().size === 0);
    expect(a.events).toEqual(['up 2', 'down 2']);
  });

  it('is refused if too many others are connected, but a listed peer is not', async () => {
    const peers = (await members(2)) as [LinkPeer, LinkPeer];
    const { a, join } = await startHub({ peers: peers.slice(1), limits: { linkPeersMax: 2 } });
    const c = await join(3);
    await until(() => a.link.isUp(3));
    const d = await join(4);
    await until(() => d.refused.length > 0);
    expect(d.refused[0]?.error).toMatchObject({
      code: 'BUSY',
      message: 'peer a refuses this peer: at most 2 processes can connect',
    });
    await makePeer(peers, 2, { peers: [] }).link.start();
    await until(() => a.link.isUp(2));
    await c.link.close();
    await until(() => a.link.isUp(4));
  });
});

describe('a changed list of peers', () => {
  it('connects to new peers and keeps existing connections', async () => {
    const peers = (await members(3)) as [LinkPeer, LinkPeer, LinkPeer];
    const a = makePeer(peers, 1, { peers: [] });
    const b = makePeer(peers, 2, { peers: [] });
    const c = makePeer(peers, 3, { peers: [] });
    await Promise.all([a, b, c].map(({ link }) => link.start()));
    a.link.setPeers([peers[1]]);
    await until(() => a.link.isUp(2));
    a.link.setPeers([peers[2]]);
    await until(() => a.link.isUp(3));
    expect(a.events).toEqual(['up 2', 'up 3']);
    await b.link.close();
    await until(() => !a.link.isUp(2));
    expect([...a.link.lastErrors().keys()]).toEqual(['c']);
  });

  it('ends attempts to reach a peer that is no longer listed, or has another address', async () => {
    const peers = (await members(2)) as [LinkPeer, LinkPeer];
    const nowhere = { name: 'b', address: '127.0.0.1:1' };
    const a = makePeer(peers, 1, {
      peers: [nowhere],
      limits: { linkRetryMsMin: 59_000, linkRetryMsMax: 60_000 },
    });
    const b = makePeer(peers, 2, { peers: [] });
    await Promise.all([a.link.start(), b.link.start()]);
    await until(() => a.link.lastErrors().get('b') !== undefined);
    a.link.setPeers([]);
    expect(a.link.lastErrors().size).toBe(0);
    a.link.setPeers([nowhere]);
    await until(() => a.link.lastErrors().get('b') !== undefined);
    a.link.setPeers([peers[1]]);
    await until(() => a.link.isUp(2));
  });
});

describe('disconnect', () => {
  it('sends the reason', async () => {
    const { a, join } = await startHub();
    const b = await join(2);
    await until(() => a.link.isUp(2) && b.link.isUp(1));
    a.link.disconnect(2, new HoldfastError('FOREIGN', 'peer b was removed'));
    expect(a.events).toEqual(['up 2', 'down 2']);
    await until(() => b.refused.length === 1);
    expect(b.refused).toMatchObject([
      { peer: 'a', error: { code: 'FOREIGN', message: 'peer a refuses: peer b was removed' } },
    ]);
    expect(a.refused).toEqual([]);
    await until(() => a.link.isUp(2));
  });
});

describe('another process with the same name', () => {
  const otherB = { hello: () => helloOf(3, { name: 'b' }) };

  it('has connections of its own (C14)', async () => {
    const { a, join } = await startHub();
    const b = await join(2);
    await until(() => a.link.isUp(2));
    await join(3, otherB);
    await until(() => a.link.isUp(3));
    await b.link.close();
    await until(() => !a.link.isUp(2));
    expect(a.events).toEqual(['up 2', 'up 3', 'down 2']);
  });

  it('does not keep a peer from dialing the first one, which it also reaches itself', async () => {
    const [a, b] = await members(2);
    const peers = [a, b] as LinkPeer[];
    const dialsB = { peers: [{ ...(b as LinkPeer), id: 2 }] };
    const hub = makePeer(peers, 1, dialsB);
    const other = makePeer(peers, 3, { ...otherB, peers: [a as LinkPeer, ...dialsB.peers] });
    await Promise.all([hub.link.start(), other.link.start()]);
    await until(() => hub.link.isUp(3));
    await makePeer(peers, 2, { peers: [] }).link.start();
    await until(() => hub.link.isUp(2) && other.link.isUp(2));
    expect(hub.events).toEqual(['up 3', 'up 2']);
  });
});
