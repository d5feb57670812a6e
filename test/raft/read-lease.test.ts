import { describe, expect, it } from 'vitest';
import { GRANT_PAUSE_MS, TIMERS } from '../../src/raft/limits.ts';
import type { MemberId } from '../../src/raft/types.ts';
import type { FullMessage } from '../support/log-messages.ts';
import { between, Cluster, ofType, to, without } from './cluster.ts';

/** Peer 1 leads, and `leaseholder` has just received a grant. */
function withLeaseholder(leaseholder: MemberId = 3, replicas = 0): Cluster {
  const cluster = new Cluster({ leaseReads: true, replicas });
  cluster.elect(1);
  cluster.do(leaseholder, (raft) => raft.wantReadLease(cluster.now, true));
  cluster.run(2 * TIMERS.heartbeatMs);
  return cluster;
}

const holds = (cluster: Cluster, id: MemberId) => cluster.now < cluster.member(id).readLeaseUntil;
const commitOf = (cluster: Cluster, id = 1) => cluster.raft(id).status().commit;

/** Lets time pass until `isDone`, while only the messages of `filter` arrive. Returns the time. */
function runUntil(
  cluster: Cluster,
  filter: (message: FullMessage) => boolean,
  isDone: () => boolean,
): number {
  const startedAt = cluster.now;
  for (cluster.deliver(filter); !isDone() && cluster.now < startedAt + 60_000; cluster.deliver(filter)) {
    cluster.drop();
    cluster.pass(5);
  }
  expect(isDone()).toBe(true);
  return cluster.now - startedAt;
}

/** Sends the next heartbeat, and returns the grants that follow from it without delivering them. */
function nextGrants(cluster: Cluster): FullMessage[] {
  cluster.pass(TIMERS.heartbeatMs);
  cluster.deliver((message) => message.type !== 'leaseGrant');
  return cluster.drop(ofType('leaseGrant'));
}

describe('a read lease (F1)', () => {
  it('goes only to a follower that asks, and is renewed without a gap', () => {
    const cluster = withLeaseholder();
    for (let step = 0; step < 100; step++) {
      expect([holds(cluster, 2), holds(cluster, 3)]).toEqual([false, true]);
      cluster.run(5);
    }
  });

  it("starts at the request, and expires before the leader's lease at any clock rate", () => {
    const cluster = withLeaseholder();
    const grants = nextGrants(cluster);
    const [askedAt, { drift }] = [cluster.now, TIMERS];
    cluster.pass(30);
    for (const grant of grants) cluster.give(grant);
    const longestMs = (cluster.member(3).readLeaseUntil - askedAt) / (1 - drift);
    expect(longestMs).toBeCloseTo((cluster.member(1).leaseUntil - askedAt) / (1 + drift));
  });

  it('is not granted before a quorum has replied to the same heartbeat', () => {
    const cluster = withLeaseholder(4, 1);
    cluster.pass(TIMERS.heartbeatMs);
    expect(cluster.deliver(between(1, 4)).filter(ofType('leaseGrant'))).toEqual([]);
    expect(cluster.deliver().filter(ofType('leaseGrant'))).toHaveLength(1);
  });

  it('is not granted if the round trip to the follower would use most of it', () => {
    const cluster = withLeaseholder();
    cluster.pass(TIMERS.heartbeatMs);
    cluster.deliver(without(3));
    cluster.pass(40);
    expect(cluster.deliver().filter(ofType('leaseGrant'))).toEqual([]);
  });

  it('granted to an earlier run is ignored', () => {
    const cluster = withLeaseholder();
    const grants = nextGrants(cluster);
    cluster.crash(3);
    cluster.restart(3);
    for (const grant of grants) cluster.give(grant);
    expect(holds(cluster, 3)).toBe(false);
  });
});

describe('a write (F2)', () => {
  it('waits for a leaseholder, but not for other followers', () => {
    const cluster = withLeaseholder();
    cluster.propose(1, 'x');
    cluster.deliver(without(2));
    expect(commitOf(cluster)).toBe(2);
    cluster.propose(1, 'y');
    cluster.deliver(without(3));
    expect(commitOf(cluster)).toBe(2);
    cluster.deliver();
    expect(commitOf(cluster)).toBe(3);
  });

  it.each([
    ['member', 3, 0],
    ['replica', 4, 1],
  ])('waits for a disconnected %s until its lease expires', (_, leaseholder, replicas) => {
    const cluster = withLeaseholder(leaseholder, replicas);
    cluster.disconnect(leaseholder);
    cluster.propose(1, 'x');
    const waitedMs = runUntil(cluster, without(leaseholder), () => commitOf(cluster) === 2);
    expect(holds(cluster, leaseholder)).toBe(false);
    expect(waitedMs).toBeLessThan(TIMERS.leaseMs);
  });

  it('waits only once for a leaseholder with a full disk that still answers heartbeats', () => {
    const cluster = withLeaseholder();
    cluster.member(3).autoSync = false;
    cluster.propose(1, 'x');
    const all = () => true;
    expect(runUntil(cluster, all, () => commitOf(cluster) === 2)).toBeLessThanOrEqual(2 * TIMERS.heartbeatMs);
    cluster.run(5_000);
    cluster.propose(1, 'y');
    cluster.deliver();
    expect([commitOf(cluster), holds(cluster, 3)]).toEqual([3, false]);
  });

  it('that a leaseholder delays suspends its lease, with exponential backoff (F7)', () => {
    const cluster = withLeaseholder();
    const all = () => true;
    const pauseMs = (): number => {
      cluster.member(3).autoSync = false;
      cluster.propose(1, 'x');
      runUntil(cluster, all, () => !holds(cluster, 3));
      cluster.member(3).autoSync = true;
      cluster.sync(3);
      return runUntil(cluster, all, () => holds(cluster, 3));
    };
    const { first, forgotten } = GRANT_PAUSE_MS;
    expect([pauseMs(), pauseMs(), pauseMs()]).toEqual([first, 2 * first, 4 * first]);
    cluster.run(forgotten + 100);
    expect(pauseMs()).toBe(first);
  });
});

describe('the bound of a read lease (F4)', () => {
  it('covers an entry that was committed without the follower, and not applied by the leader', () => {
    const cluster = withLeaseholder(2);
    cluster.member(1).autoApply = false;
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, true));
    cluster.propose(1, 'x');
    cluster.drop(to(3));
    cluster.run(TIMERS.heartbeatMs);
    expect(holds(cluster, 3)).toBe(true);
    expect(cluster.member(3).bounds).toEqual([2]);
    expect(commitOf(cluster, 3)).toBe(1);
  });

  it('covers the entries that arrived before the first grant, and is not raised by renewals', () => {
    const cluster = withLeaseholder(2);
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, true));
    const grants = nextGrants(cluster);
    cluster.propose(1, 'x');
    cluster.deliver();
    for (const grant of grants) cluster.give(grant);
    for (const text of ['y', 'z']) {
      cluster.propose(1, text);
      cluster.run(TIMERS.heartbeatMs);
    }
    expect(cluster.member(3).bounds).toEqual([2]);
  });

  it('covers entries that the follower has acknowledged and then lost (I4)', () => {
    const cluster = withLeaseholder(4, 1);
    cluster.propose(1, 'x');
    cluster.deliver(between(1, 4));
    const withheld = cluster.drop();
    cluster.crash(4);
    cluster.member(4).entries.pop();
    cluster.restart(4);
    cluster.do(4, (raft) => raft.wantReadLease(cluster.now, true));
    cluster.run(TIMERS.heartbeatMs);
    for (const message of withheld) cluster.give(message);
    cluster.deliver(without(4));
    expect([commitOf(cluster), holds(cluster, 4)]).toEqual([2, true]);
    expect(cluster.member(4).bounds.at(-1)).toBe(2);
  });
});

describe('the next leader', () => {
  it("waits for a read lease that only the old leader's vote reports (F5)", () => {
    const cluster = withLeaseholder();
    const until = cluster.now + TIMERS.leaseMs;
    runUntil(cluster, without(2), () => cluster.now >= until);
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(without(3));
    expect([cluster.raft(2).status().role, holds(cluster, 3)]).toEqual(['leader', true]);
    runUntil(cluster, without(3), () => commitOf(cluster, 2) === 2);
    expect(holds(cluster, 3)).toBe(false);
  });

  it('starts immediately if all leaseholders return their leases (F6)', () => {
    const cluster = withLeaseholder();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    expect(cluster.wire.map(({ type }) => type)).toEqual(['leaseRecall']);
    cluster.deliver();
    expect([commitOf(cluster, 2), holds(cluster, 3)]).toEqual([2, false]);
  });

  it('waits for the lease of an unresponsive leaseholder to expire (F6)', () => {
    const cluster = withLeaseholder();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    const waitedMs = runUntil(cluster, without(3), () => commitOf(cluster, 2) === 2);
    expect(holds(cluster, 3)).toBe(false);
    expect(waitedMs).toBeLessThan(TIMERS.leaseMs);
  });
});

describe('returning a lease (F6)', () => {
  it('unblocks writes, and voids an in-flight grant', () => {
    const cluster = withLeaseholder();
    const grants = nextGrants(cluster);
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, false));
    cluster.deliver();
    for (const grant of grants) cluster.give(grant);
    cluster.propose(1, 'x');
    cluster.deliver(without(3));
    expect([commitOf(cluster), holds(cluster, 3)]).toEqual([2, false]);
  });

  it.each([0, TIMERS.heartbeatMs])('late does not cancel a lease requested %i ms afterwards', (ms) => {
    const cluster = withLeaseholder();
    cluster.pass(TIMERS.heartbeatMs);
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, false));
    const returns = cluster.drop(ofType('leaseReturn'));
    cluster.do(3, (raft) => raft.wantReadLease(cluster.now, true));
    cluster.deliver();
    cluster.run(ms);
    for (const message of returns) cluster.give(message);
    cluster.propose(1, 'x');
    cluster.deliver(without(3));
    expect([commitOf(cluster), holds(cluster, 3)]).toEqual(ms === 0 ? [2, false] : [1, true]);
  });
});
