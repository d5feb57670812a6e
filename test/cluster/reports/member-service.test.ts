import { describe, expect, it } from 'vitest';
import { processClock } from '../../../src/cluster/clock.ts';
import { votersStatus } from '../../../src/cluster/followers.ts';
import { Mesh } from '../../../src/cluster/members/mesh.ts';
import type { PeerInfo, ShardReport } from '../../../src/cluster/protocol.ts';
import { MemberService, type MemberServiceDeps } from '../../../src/cluster/reports/member-service.ts';
import { frameHeaderBytes } from '../../../src/net/codec/frame.ts';
import { Cluster, configurationOf } from '../../raft/cluster.ts';
import { rowOf } from '../connected.ts';

const REPORT: ShardReport = {
  shard: 0,
  term: 1,
  voters: [1, 2, 3],
  current: [1, 2, 3],
  revision: 0,
  version: { current: 1 },
};

/** Returns what process 2 knows, if the processes 1 and 3 report these connections. */
function meshOf(ofFirst: readonly number[], ofThird: readonly number[]): Mesh {
  const peerOf = (id: number, links: readonly number[]) =>
    [id, rowOf(id, { links: links.map((other) => ({ id: other })) })] as const;
  const connected = new Map([peerOf(1, ofFirst), peerOf(3, ofThird)]);
  return new Mesh({ self: 2, connected, sharesCluster: () => true });
}

/** The service of a process that is connected to the peers in `up`. */
function serviceOf(up: readonly string[], deps: Partial<MemberServiceDeps> = {}): MemberService {
  const peers: PeerInfo[] = ['a', 'b', 'c'].map((name, at) => {
    return {
      id: at + 1,
      name,
      address: `${name}:1`,
      isMember: true,
      hasVote: true,
      isConnected: up.includes(name),
      error: undefined,
    };
  });
  const service = new MemberService({
    shardCount: 1,
    network: { send: () => true, members: undefined, connected: new Map() },
    mesh: meshOf([2, 3], [1, 2]),
    needsSuccessor: false,
    status: () => [],
    leader: () => 'self',
    change: () => ({ done: true }),
    recover: () => ({ done: true }),
    peers: () => peers,
    clock: { ...processClock, now: () => 0 },
    ...deps,
  });
  service.reports.add([REPORT]);
  return service;
}

/** Returns a network that passes the body of each frame to `receive`. */
function networkTo(receive: (body: Buffer) => void): MemberServiceDeps['network'] {
  const send = (_to: number, _connection: string, frame: Uint8Array) => {
    queueMicrotask(() => receive(Buffer.from(frame).subarray(frameHeaderBytes)));
    return true;
  };
  return { send, members: undefined, connected: new Map() };
}

describe('whether a peer may stop', () => {
  it('is true while all members are connected and caught up', async () => {
    expect(await serviceOf(['a', 'b', 'c']).request({ action: 'stop', name: 'b' })).toEqual({ done: true });
  });

  it('turns false as soon as another member disconnects, before a leader reports it', async () => {
    const reply = await serviceOf(['b', 'c']).request({ action: 'stop', name: 'b' });
    expect(reply).toEqual({ done: false, reason: 'a must be connected and catch up with shard 0 first' });
  });

  it.each([[[2]], [[2, 3]]])(
    'is false unless the other two report that they are connected: %j',
    async (links) => {
      const service = serviceOf(['a', 'b', 'c'], { mesh: meshOf(links, [2]) });
      expect(await service.request({ action: 'stop', name: 'b' })).toEqual({
        done: false,
        reason: 'the voters a, c are not connected to each other',
      });
      // The console also asks for other peers. Without a, the connected b and c remain.
      expect(await service.request({ action: 'stop', name: 'a' })).toEqual({ done: true });
    },
  );

  it('is true for only one of two peers that reserve a stop, until it exits or its reservation expires', async () => {
    let nowMs = 0;
    const leader: MemberService = serviceOf(['a', 'b', 'c'], {
      clock: { ...processClock, now: () => nowMs },
      network: networkTo((body) => follower.replied(body)),
    });
    const follower: MemberService = serviceOf(['a', 'b', 'c'], {
      leader: () => 2,
      network: networkTo((body) => leader.requested(1, body)),
    });
    const reserve = (service: MemberService, name: string) =>
      service.request({ action: 'stop', name, reserves: true });
    for (const _ of [1, 2]) expect(await reserve(follower, 'a')).toEqual({ done: true });
    expect(await reserve(leader, 'b')).toEqual({ done: false, reason: 'a must stop and return first' });
    leader.down(1);
    expect(await reserve(leader, 'b')).toEqual({ done: true });
    expect(await reserve(follower, 'a')).toMatchObject({ done: false });
    nowMs += 10_001;
    leader.reports.add([REPORT]);
    expect(await reserve(follower, 'a')).toEqual({ done: true });
  });

  it('is false while the voters change, because the new voters may need it', async () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2], [1, 2, 3])));
    cluster.deliver();
    const service = serviceOf(['a', 'b', 'c']);
    service.reports.add([{ ...REPORT, ...votersStatus(cluster.raft(1)) }]);
    const reply = await service.request({ action: 'stop', name: 'b' });
    expect(reply).toEqual({ done: false, reason: 'shard 0 has a membership change in progress' });
  });

  it.each([
    ['spare', [1, 2], true],
    ['joining', [1, 2], false],
    ['spare', [1, 2, 3], false],
  ] as const)('is false on a spare that is being handed a vote: %s, %j', async (voteState, voters, done) => {
    const raft = { id: 3, role: 'follower', leader: 1, commit: 1, voters } as const;
    const own = { ...raft, shard: 0, voteState, isReady: true, revision: 0, hasMajority: true };
    const service = serviceOf(['a', 'b', 'c'], { status: () => [own] });
    service.reports.add([{ ...REPORT, voters: [1, 2], current: [1, 2] }]);
    expect(await service.request({ action: 'stop', name: 'c' })).toMatchObject({ done });
  });

  it("is false on a starting process that knows only the initial members' ids", async () => {
    const service = serviceOf([]);
    service.reports.add([{ ...REPORT, voters: [4, 5, 6], current: [4, 6] }]);
    expect(await service.request({ action: 'stop', name: 'c' })).toMatchObject({ done: false });
  });
});

it('a request waits longer after a late reply from the leader', async () => {
  let onReply = () => {};
  const send = (_to: number, _connection: string, frame: Uint8Array) => {
    const { id } = JSON.parse(Buffer.from(frame).toString('utf8', frameHeaderBytes));
    setTimeout(() => {
      service.replied(Buffer.from(JSON.stringify({ id, reply: { done: true } })));
      onReply();
    }, 1_100);
    return true;
  };
  const service = serviceOf([], {
    network: { send, connected: new Map(), members: undefined },
    leader: () => 2,
  });
  const isDone = async () => {
    const reply = service.request({ action: 'transfer', name: 'b' });
    await new Promise<void>((resolve) => {
      onReply = resolve;
    });
    return (await reply).done;
  };
  expect([await isDone(), await isDone()]).toEqual([false, true]);
});

it("a change completes when this process and all shards reach the leader's revision", async () => {
  const network = { send: () => true, connected: new Map(), members: configurationOf([1, 2, 3]) };
  const service = serviceOf(['a', 'b', 'c'], { network, change: () => ({ done: true, revision: 1 }) });
  const isDone = async () => (await service.request({ action: 'remove', name: 'c' })).done;
  expect(await isDone()).toBe(false);
  network.members = { ...configurationOf([1, 2]), revision: 1 };
  expect(await isDone()).toBe(false);
  service.reports.add([{ ...REPORT, voters: [1, 2], revision: 1 }]);
  expect(await isDone()).toBe(true);
});
