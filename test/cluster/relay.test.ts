/** A thread without sockets, as far as its network goes, and the sockets it sends through; both in this thread. */
import { MessageChannel } from 'node:worker_threads';
import { Keyspace } from 'holdfast';
import { afterAll, afterEach, expect, test } from 'vitest';
import { Membership, type MembershipDeps } from '../../dist/cluster/members/membership.js';
import type { SocketsSetup, WorkerSetup } from '../../dist/cluster/protocol.js';
import { RelayNetwork, type ToRelay } from '../../dist/cluster/worker/relay.js';
import { Sockets, type SocketsOwner } from '../../dist/cluster/worker/sockets.js';
import { limits } from '../../dist/limits.js';
import { backlogBytes } from '../../dist/net/backlog.js';
import { encodeFrame, FrameKind } from '../../dist/net/codec/frame.js';
import type { LinkPeer } from '../../dist/net/link.js';
import { TIMERS } from '../../dist/raft/limits.js';
import { helloOf } from '../net/hello.js';
import { makePeer, members, until } from '../net/links.js';

const CHUNK = Buffer.alloc(1024 * 1024);

const keyspace = new Keyspace();
afterAll(() => keyspace.close());
let opened: Sockets | undefined;
afterEach(() => opened?.close());

/** Member 1 of `peers`: the network of its second thread. */
async function openRelay(peers: readonly LinkPeer[]): Promise<RelayNetwork> {
  const { port1, port2 } = new MessageChannel();
  const backlog = backlogBytes();
  const shards = [{ replica: keyspace.id }];
  const [self = expect.fail('no peers')] = peers;
  const settings = { peers, listen: self.address, timers: TIMERS };
  const setup = { settings, backlog, shards } as unknown as WorkerSetup;
  const sockets: SocketsSetup = {
    secret: undefined,
    lostData: false,
    relays: [{ port: port1, shards: [1] }],
  };
  // Without a founding record, and without `start()`, it only makes the handshakes.
  const membership = new Membership({
    ...helloOf(1),
    self,
    peers,
    members: () => [],
  } as unknown as MembershipDeps);
  const owner = { up() {}, down() {}, refused() {}, transfer() {}, peers() {}, status: () => [] };
  const known = { self: { ...self, id: 1 }, membership, members: [] };
  opened = new Sockets(setup, sockets, known, owner as unknown as SocketsOwner);
  const relay = new RelayNetwork(port2, backlog);
  port2.on('message', (message: ToRelay) => {
    if (message.type === 'up') relay.connected.set(message.peer.id, message.peer);
    else if (message.type === 'down') relay.connected.delete(message.peer);
  });
  await opened.start();
  return relay;
}

/** Sends until it is refused. */
function fill(relay: RelayNetwork): number {
  for (let taken = 0; taken < 100; taken++) {
    if (!relay.send(2, 'bulk', encodeFrame(FrameKind.snapshotChunk, 1, CHUNK))) return taken;
  }
  return Number.POSITIVE_INFINITY;
}

test('a thread without sockets is refused what the link has no room for, and what it hands over arrives', async () => {
  const peers = await members(2);
  const other = makePeer(peers, 2);
  await other.link.start();
  const relay = await openRelay(peers);
  await until(() => relay.isUp(2));
  const taken = fill(relay);
  expect(taken).toBe(limits.linkQueueBytesMax / CHUNK.length);
  expect(relay.hasCapacity(2, 'bulk')).toBe(false);
  expect(relay.hasCapacity(2, 'control')).toBe(true);
  // The sockets also send frames of their own.
  const chunks = () => other.frames.filter(({ frame }) => frame.kind === FrameKind.snapshotChunk);
  await until(() => chunks().length === taken);
  await until(() => relay.hasCapacity(2, 'bulk'));

  // What is lost with a connection waits no longer.
  fill(relay);
  await other.link.close();
  await until(() => !relay.isUp(2));
  const again = makePeer(peers, 2);
  await again.link.start();
  await until(() => relay.isUp(2));
  expect(fill(relay)).toBe(taken);
});
