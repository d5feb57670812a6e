import { describe, expect, it } from 'vitest';
import { between, Cluster, ofType, to, without } from './cluster.ts';

function led(leaseReads = false): Cluster {
  const cluster = new Cluster({ leaseReads });
  cluster.elect(1);
  cluster.run(60);
  cluster.propose(1, 'x');
  cluster.run(60);
  cluster.drop();
  return cluster;
}

describe('ReadIndex reads (2.10)', () => {
  it('are answered once a majority acknowledges a round that started after them', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 7));
    expect(cluster.member(1).reads).toEqual([]);
    cluster.deliver(between(1, 2));
    expect(cluster.member(1).reads).toEqual([{ id: 7, index: 2 }]);
  });

  it('never join a round that is already in flight', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 1));
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 2));
    const heartbeats = cluster.wire.filter(ofType('heartbeat')).filter(to(2));
    expect(heartbeats.map((heartbeat) => 'readRound' in heartbeat && heartbeat.readRound)).toEqual([1]);
    cluster.deliver();
    expect(cluster.member(1).reads.map(({ id }) => id)).toEqual([1, 2]);
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 3));
    for (const message of heartbeats) cluster.give(message);
    cluster.drop(ofType('heartbeat'));
    cluster.deliver(ofType('heartbeatReply'));
    expect(cluster.member(1).reads.map(({ id }) => id)).toEqual([1, 2]);
  });

  it('are not confirmed by a reply that was sent before them', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 1));
    cluster.deliver(ofType('heartbeat'));
    for (const id of [1, 3]) cluster.do(id, (raft) => raft.readIndex(cluster.now, id + 1));
    cluster.deliver(ofType('readIndex'));
    const answers = cluster.drop(ofType('heartbeatReply'));
    // The next heartbeat opens another round.
    cluster.pass(60, [1]);
    for (const answer of answers) cluster.give(answer);
    cluster.deliver(ofType('readIndexReply'));
    expect(cluster.members.map(({ reads }) => reads.map(({ id }) => id))).toEqual([[1], [], []]);
    cluster.deliver();
    expect(cluster.members.map(({ reads }) => reads.map(({ id }) => id))).toEqual([[1, 2], [], [4]]);
  });

  it('are batched into one round', () => {
    const cluster = led();
    for (let id = 1; id <= 100; id++) cluster.raft(1).readIndex(cluster.now, id);
    cluster.drain(cluster.member(1));
    expect(cluster.wire.filter(ofType('heartbeat'))).toHaveLength(2);
    cluster.deliver();
    expect(cluster.member(1).reads).toHaveLength(100);
  });

  it('go through the leader on a follower', () => {
    const cluster = led();
    cluster.do(3, (raft) => raft.readIndex(cluster.now, 9));
    cluster.deliver();
    expect(cluster.member(3).reads).toEqual([{ id: 9, index: 2 }]);
  });

  it('fail immediately if there is no leader, its links close, or it is deposed', () => {
    const cluster = led();
    cluster.do(2, (raft) => raft.readIndex(cluster.now, 1));
    cluster.do(2, (raft) => raft.peerDown(cluster.now, 1));
    cluster.do(2, (raft) => raft.readIndex(cluster.now, 2));
    expect(cluster.member(2).reads).toEqual([
      { id: 1, index: -1 },
      { id: 2, index: -1 },
    ]);
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 3));
    cluster.do(3, (raft) => raft.campaign(cluster.now));
    cluster.deliver(ofType('vote'));
    expect(cluster.member(1).reads).toEqual([{ id: 3, index: -1 }]);
  });

  it('are not answered by a leader that was deposed without knowing it', () => {
    const cluster = led();
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(without(1));
    cluster.drop();
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 1));
    cluster.deliver();
    expect(cluster.member(1).reads).toEqual([{ id: 1, index: -1 }]);
  });
});

describe('follower staleness (2.6.4)', () => {
  it("is measured on the follower's clock, from when the leader last heard from it", () => {
    const cluster = led();
    cluster.run(200);
    const { freshAt } = cluster.raft(2);
    expect(freshAt).toBeLessThan(cluster.now);
    expect(freshAt).toBeGreaterThan(cluster.now - 120);
    cluster.pass(500, [2]);
    expect(cluster.raft(2).freshAt).toBe(freshAt);
    expect(cluster.raft(1).freshAt).toBeGreaterThan(0);
  });
});

describe('ReadIndex reads under a leader lease', () => {
  it('are answered without a round, in one round trip from a follower', () => {
    const cluster = led(true);
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 7));
    expect(cluster.member(1).reads).toEqual([{ id: 7, index: 2 }]);
    cluster.do(3, (raft) => raft.readIndex(cluster.now, 8));
    cluster.deliver(between(1, 3));
    expect(cluster.member(3).reads).toEqual([{ id: 8, index: 2 }]);
  });

  it('need a round again once the lease expires', () => {
    const cluster = led(true);
    cluster.now += 1_000;
    cluster.do(1, (raft) => raft.readIndex(cluster.now, 7));
    expect(cluster.member(1).reads).toEqual([]);
  });
});
