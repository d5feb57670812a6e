/** What other processes can do to a peer by connecting to it. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { HoldfastError } from '../../../dist/base/errors.js';
import { Peer } from '../../../dist/cluster/app/peer.js';
import { processPeerPlatform } from '../../../dist/cluster/app/platform.js';
import { RespPorts } from '../../../dist/cluster/reports/resp-ports.js';
import { encodeFrame, FrameKind } from '../../../dist/net/codec/frame.js';
import { encodeJson } from '../../../dist/net/codec/json-body.js';
import { type Hello, zeroId } from '../../../dist/net/handshake.js';
import { connectClient } from '../../../dist/net/status-client.js';
import { checkOpenOptions } from '../../../dist/options/open.js';
import { helloOf } from '../../net/hello.ts';
import { makePeer, until } from '../../net/links.ts';
import { freeAddress } from '../../support/cluster.ts';

const address = await freeAddress();
const problems: string[] = [];
const peer = new Peer({
  options: checkOpenOptions({ name: 'a', peers: { a: address }, shards: 2 }),
  platform: processPeerPlatform,
  lostData: false,
  onEvent: (event) => event.event === 'refused' && problems.push(event.code),
  onOptionsCompared: () => {},
  onUnsafeClose: () => {},
  onNotUploaded: () => {},
  onDamageLeft: () => {},
  onAbandoned: () => {},
  onFault: ({ message }) => problems.push(message),
});
let lastId = 1;
let cluster: Pick<Hello, 'clusterId' | 'historyId'> = { clusterId: zeroId };

/** Connects as a new replica. The first ones learn the id of the cluster, so that the peer accepts the frames of later ones. */
async function visit() {
  const id = ++lastId;
  const visitor = makePeer([{ name: 'a', address }], id, {
    hello: () => helloOf(id, { ...cluster, peerKind: 'replica', shards: 2, limits: {} }),
    onUp: (_, { clusterId, historyId }) => {
      cluster = { clusterId, historyId };
    },
  });
  await visitor.link.start();
  await until(() => visitor.link.isUp(peer.id) && peer.nameOf(id) !== undefined);
  return { ...visitor, id };
}

beforeAll(async () => {
  await peer.start();
  // The peer chooses its history id when it admits the first visitor, so only the second one learns it.
  await visit();
  cluster = { clusterId: zeroId };
  await visit();
});
afterAll(() => peer.close(new HoldfastError('CLOSED', 'the store is closed')));

test('a peer forgets the name of a departed replica', async () => {
  const { link, id } = await visit();
  await link.close();
  await until(() => peer.peers.every((other) => other.id !== id));
  expect(peer.nameOf(id)).toBeUndefined();
});

test("a member's port is forgotten if it is removed while down", () => {
  const ports = new RespPorts();
  const member = {
    id: 2,
    name: 'b',
    address,
    isMember: true,
    hasVote: true,
    isConnected: false,
    error: undefined,
  };
  ports.addTo([{ ...member, isConnected: true }], () => ({ address, isTls: false }));
  const noPort = () => undefined;
  expect(ports.addTo([member], noPort)[0]?.resp).toBeDefined();
  ports.addTo([], noPort);
  expect(ports.addTo([member], noPort)).toEqual([member]);
});

test.each([
  ['message', 0],
  ['message', 1],
  ['snapshotAck', 1],
  ['propose', 0],
  ['digest', 0],
  ['snapshotAck', 2],
] as const)('a malformed frame closes its connection: %s for shard %i', async (kind, shard) => {
  const { link, events } = await visit();
  link.send(peer.id, 'control', encodeFrame(FrameKind[kind], shard, Buffer.of(255)));
  await until(() => events.includes(`down ${peer.id}`) && problems.length > 0);
  expect(problems.splice(0)).toEqual(['PROTOCOL']);
});

/** Yields each variant of a JSON value in which one part, at any depth, has another type. */
function* withWrongTypes(value: unknown): Generator<unknown> {
  yield typeof value === 'string' ? 7 : 'a string';
  if (typeof value !== 'object' || value === null) return;
  yield null;
  for (const [key, part] of Object.entries(value))
    for (const wrong of withWrongTypes(part))
      yield Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [key]: wrong });
}

/** The first frame that the peer sends of a kind. */
async function sentByPeer(kind: FrameKind): Promise<unknown> {
  const known = cluster;
  // Only a process without a cluster receives the bootstrap record.
  if (kind === FrameKind.bootstrap) cluster = { clusterId: zeroId };
  const { link, frames } = await visit();
  cluster = known;
  const find = () => frames.find(({ frame }) => frame.kind === kind)?.frame.body;
  await until(() => find() !== undefined);
  await link.close();
  return JSON.parse(String(find()));
}

const leave = { action: 'leave', id: 99, runId: zeroId, isDurable: false, connected: [1] };

test.each([
  ['report', () => sentByPeer(FrameKind.report)],
  ['bootstrap', () => sentByPeer(FrameKind.bootstrap)],
  ['memberRequest', () => ({ id: 1, request: leave })],
  ['memberReply', () => ({ id: 1, reply: { done: false, reason: 'none', moves: { left: 1 } } })],
  ['siblings', () => ({ id: 1, request: { topic: 'metrics' }, answers: [{}] })],
  ['rollCall', () => ({ type: 'vote', subject: 0, term: 1 })],
] as const)(
  'a wrong JSON type anywhere in a frame only closes its connection: %s',
  { timeout: 60_000 },
  async (kind, example) => {
    for (const wrong of withWrongTypes(await example())) {
      const { link, events } = await visit();
      link.send(peer.id, 'control', encodeJson(FrameKind[kind], wrong));
      await until(
        () => events.includes(`down ${peer.id}`) && problems.length > 0,
        JSON.stringify(wrong),
        5_000,
      );
      await link.close();
      expect(problems.splice(0), JSON.stringify(wrong)).toEqual(['PROTOCOL']);
    }
  },
);

test('a status client gets an error for a malformed membership request', async () => {
  await using client = await connectClient(address);
  for (const members of withWrongTypes(leave))
    await expect(client.status({ members })).rejects.toMatchObject({ code: 'PROTOCOL' });
  expect(problems).toEqual([]);
});
