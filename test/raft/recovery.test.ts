/** Power failures on peers that acknowledge entries before syncing them (rules P1 to P4). */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { nextRollCallTerm } from '../../src/raft/generation.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { Cluster, type Filter, ofType, without } from './cluster.ts';

const DRAWS = [0.1, 0.8, 0.4, 0.95, 0.25, 0.6, 0.05];
const RECOVERED_MS = 12_000;
/** The index of the entry 'old'. */
const SYNCED = 2;

/** Peer 1 has committed 'old' and 'new'. The peer `late` has not received 'new'. */
function written(late: MemberId = 0): Cluster {
  const cluster = new Cluster({ unsynced: true, draws: DRAWS });
  cluster.elect(1);
  cluster.propose(1, 'old');
  cluster.deliver();
  cluster.propose(1, 'new');
  cluster.settle(without(late));
  cluster.drop();
  return cluster;
}

const applied = ({ members }: Cluster) => members.map((member) => member.applied.join(' '));
const leaders = ({ members }: Cluster) =>
  members.filter(({ alive, raft }) => alive && raft.status().role === 'leader');

describe('after a power failure', () => {
  it('all peers continue without their unsynced entries (P3)', () => {
    const cluster = written();
    for (const id of cluster.ids) cluster.losePower(id, SYNCED);
    cluster.run(RECOVERED_MS);
    expect(applied(cluster)).toEqual(['old', 'old', 'old']);
  });

  it('a peer that has caught up joins the next election immediately (P2)', () => {
    const cluster = written();
    for (const id of cluster.ids) cluster.losePower(id, SYNCED);
    cluster.run(RECOVERED_MS);
    cluster.crash(leaders(cluster)[0]?.id ?? 0);
    cluster.run(1_500);
    expect(leaders(cluster)).toHaveLength(1);
  });

  it('a single peer does not elect a candidate without the entry (P2)', () => {
    const cluster = written(3);
    cluster.losePower(2, SYNCED);
    cluster.disconnect(2);
    cluster.crash(1);
    cluster.pass(RECOVERED_MS);
    cluster.drop();
    cluster.connect(2);
    cluster.run(2_500);
    expect(leaders(cluster)).toEqual([]);
    cluster.restart(1);
    cluster.run(RECOVERED_MS);
    expect(applied(cluster)).toEqual(Array(3).fill('old new'));
  });

  it.each([1, 2, 3])('nothing is lost if peer %i was not affected (P3)', (survivor) => {
    const cluster = written();
    cluster.do(1, (raft) => raft.stepDown(cluster.now));
    for (const id of cluster.ids) if (id !== survivor) cluster.losePower(id, SYNCED);
    cluster.run(RECOVERED_MS);
    expect(applied(cluster)).toEqual(Array(3).fill('old new'));
  });

  it('a peer stops waiting for a lost entry that a heartbeat has reported (P3)', () => {
    const cluster = written(3);
    cluster.pass(50);
    cluster.deliver(ofType('heartbeat'));
    cluster.drop();
    cluster.crash(1);
    cluster.losePower(2, SYNCED);
    cluster.run(RECOVERED_MS);
    expect(leaders(cluster)).toHaveLength(1);
  });

  it('a late peer fails if and only if it applied a lost entry, and never acknowledges it (P4)', async () => {
    const count = fc.nat(3);
    const property = fc.property(count, count, fc.boolean(), (lost, later, hasSnapshot) => {
      const cluster = written();
      for (let i = 0; i < lost; i++) cluster.propose(1, 'lost');
      cluster.settle();
      if (hasSnapshot) cluster.compact(3);
      for (const id of [1, 2]) cluster.losePower(id, SYNCED + 1);
      cluster.member(3).alive = false;
      cluster.run(RECOVERED_MS);
      const { id, raft } = leaders(cluster)[0] ?? expect.fail('no leader');
      for (let i = 0; i < later; i++) cluster.propose(id, 'later');
      cluster.deliver();
      cluster.member(3).alive = true;
      if (lost === 0) {
        cluster.run(1_000);
        expect(new Set(applied(cluster)).size).toBe(1);
        return;
      }
      expect(() => cluster.run(1_000)).toThrow(expect.objectContaining({ code: 'LOST_STATE' }));
      expect(raft.followers().find((follower) => follower.id === 3)?.match).toBeLessThanOrEqual(SYNCED + 1);
    });
    await fc.assert(property, { numRuns: 40 });
  });
});

it('a peer that missed a roll call votes despite having heard of a lost commit (I4)', () => {
  const cluster = new Cluster();
  cluster.elect(1);
  cluster.propose(1, 'lost');
  cluster.settle(without(3));
  cluster.pass(50);
  cluster.deliver(ofType('heartbeat'));
  cluster.drop();
  const isGranted = (term: number) => {
    cluster.give({ type: 'vote', from: 2, to: 3, term, lastIndex: 1, lastTerm: 1, transfer: false });
    return cluster.drop().some((reply) => reply.type === 'voteReply' && reply.granted);
  };
  expect([isGranted(2), isGranted(nextRollCallTerm(2) + 1)]).toEqual([false, true]);
});

describe('a peer that applied lost entries and has no entry from the next leader yet (P4)', () => {
  const LOST_STATE = expect.objectContaining({ code: 'LOST_STATE' });

  /** Peer 3 has applied more entries than the next leader has. It knows that leader from a heartbeat without a lease. */
  function diverged() {
    const cluster = written();
    for (let i = 0; i < 3; i++) cluster.propose(1, 'lost');
    cluster.settle();
    for (const id of [1, 2]) cluster.losePower(id, SYNCED);
    cluster.member(3).alive = false;
    cluster.run(RECOVERED_MS);
    cluster.member(3).alive = true;
    cluster.pass(50, [1, 2]);
    const heartbeat = cluster.drop(({ to }) => to === 3).find(({ type }) => type === 'heartbeat');
    if (heartbeat?.type !== 'heartbeat') return expect.fail('no heartbeat');
    cluster.give({ ...heartbeat, leased: false, echoAt: 0 });
    return { cluster, heartbeat };
  }

  it('does not count as fresh or ready after a heartbeat', () => {
    for (const proof of [{ leased: true }, { leased: false, echoAt: 1 }]) {
      const { cluster, heartbeat } = diverged();
      expect(() => cluster.give({ ...heartbeat, ...proof })).toThrow(LOST_STATE);
    }
  });

  it('passes no read barrier', () => {
    const { cluster } = diverged();
    cluster.do(3, (raft) => raft.readIndex(cluster.now, 7));
    const isDelivered: Filter = ({ to, type }) => to !== 3 || type === 'readIndexReply';
    expect(() => cluster.deliver(isDelivered)).toThrow(LOST_STATE);
    expect(cluster.member(3).reads).toEqual([]);
  });

  it('accepts no read lease', () => {
    const { cluster, heartbeat } = diverged();
    const { from, to, term, commit: index } = heartbeat;
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, true));
    cluster.give({ ...heartbeat, leased: false, echoAt: 0 });
    const grant = {
      type: 'leaseGrant',
      from,
      to,
      term,
      index,
      repliedAt: cluster.now,
      durationMs: 50,
    } as const;
    expect(() => cluster.give(grant)).toThrow(LOST_STATE);
    expect(cluster.member(3).readLeaseUntil).toBe(0);
  });
});
