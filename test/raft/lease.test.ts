import { describe, expect, it } from 'vitest';
import { TIMERS } from '../../src/raft/limits.ts';
import { Rules } from '../../src/raft/rules.ts';
import { between, Cluster, configurationOf, from, ofType, without } from './cluster.ts';

const LEASE_MS = new Rules().leaseLength(TIMERS);

/** Peer 1 leads, has a lease, and everything is delivered. */
function led(peers = 3): Cluster {
  const cluster = new Cluster({ peers });
  cluster.elect(1);
  cluster.run(100);
  expect(cluster.leased(1)).toBe(true);
  return cluster;
}

describe('lease', () => {
  it('starts when a frame is sent, not when it is acked (E8; TL2)', () => {
    const cluster = led();
    cluster.drop();
    cluster.pass(60, [1]);
    cluster.deliver(ofType('heartbeat'));
    const sentAt = Math.max(
      ...cluster.wire.filter(ofType('heartbeatReply')).map((m) => ('sentAt' in m ? m.sentAt : 0)),
    );
    cluster.pass(0.9 * TIMERS.leaseMs, []);
    cluster.deliver(ofType('heartbeatReply'));
    expect(cluster.member(1).leaseUntil).toBeCloseTo(
      Math.max(0, sentAt + LEASE_MS) <= cluster.now ? 0 : sentAt + LEASE_MS,
    );
    expect(cluster.member(1).leaseUntil).toBeLessThan(cluster.now + 0.1 * TIMERS.leaseMs);
  });

  it('needs a majority: one of the four other voters is not enough (E8)', () => {
    const cluster = led(5);
    const until = cluster.member(1).leaseUntil;
    for (let step = 0; step < 80; step++) {
      cluster.pass(5, [1]);
      cluster.deliver(between(1, 2));
      cluster.drop();
    }
    expect(cluster.member(1).leaseUntil).toBeLessThanOrEqual(until + 50);
    expect(cluster.leased(1)).toBe(false);
  });

  it('is shorter than the promise at any pair of clock rates', () => {
    const { leaseMs, drift } = TIMERS;
    expect(LEASE_MS / (1 - drift)).toBeLessThan(leaseMs / (1 + drift));
  });

  it("serves nothing until the term's no-op is applied (E8; TL5)", () => {
    const cluster = led();
    cluster.propose(1, 'x');
    cluster.deliver();
    cluster.crash(1);
    cluster.disconnect(1);
    cluster.member(2).autoApply = false;
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.run(1_000, [2, 3]);
    const { role, commit, applied } = cluster.raft(2).status();
    expect({ role, behind: commit > applied }).toEqual({ role: 'leader', behind: true });
    expect(cluster.leased(2)).toBe(false);
    cluster.do(2, (raft) => raft.readIndex(cluster.now, 1));
    cluster.run(100, [2, 3]);
    expect(cluster.member(2).reads).toEqual([]);
    cluster.apply(2);
    cluster.run(100, [2, 3]);
    expect(cluster.leased(2)).toBe(true);
    expect(cluster.member(2).reads).toEqual([{ id: 1, index: commit }]);
  });

  it('commits only after a partitioned leader has stopped serving (E7; TL1)', () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.disconnect(1);
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(without(1));
    for (const id of [1, 2]) cluster.propose(id, `of ${id}`);
    expect(cluster.leased(1)).toBe(true);
    for (let ms = 0; ms < 1_000; ms += 5) {
      cluster.pass(5);
      cluster.deliver(without(1));
      if (cluster.leased(1)) expect(cluster.member(2).applied).toEqual([]);
    }
    expect(cluster.members.map(({ applied }) => applied)).toEqual([[], ['of 2'], ['of 2']]);
  });

  it('commits nothing before the barrier, and everything right after it (E7; TL12)', () => {
    const cluster = led();
    cluster.run(50);
    const promised = cluster.now;
    cluster.crash(1);
    cluster.elect(2);
    for (let write = 0; write < 1_000; write++) cluster.propose(2, `w${write}`);
    cluster.deliver();
    const { barrierUntil } = cluster.raft(2).status();
    expect(barrierUntil).toBeGreaterThan(promised + TIMERS.leaseMs - 60);
    const before = cluster.raft(2).status().commit;
    while (cluster.now + 5 < barrierUntil) {
      cluster.run(5, [2, 3]);
      expect(cluster.raft(2).status().commit).toBe(before);
      expect(cluster.leased(2)).toBe(false);
      expect(cluster.member(3).applied).toEqual([]);
    }
    cluster.run(10, [2, 3]);
    expect(cluster.member(2).applied).toHaveLength(1_000);
    expect(cluster.member(3).applied).toHaveLength(1_000);
  });

  it('reports the leases that earlier leaders may still hold, across several terms (E4, E5)', () => {
    const cluster = led();
    cluster.drop();
    const heard = cluster.now;
    cluster.pass(40, []);
    // Terms go by without a leader: the promise to the first leader stands.
    for (const _ of [1, 2, 3]) {
      cluster.do(2, (raft) => raft.campaign(cluster.now));
      cluster.drop();
    }
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(between(2, 3));
    const { role, barrierUntil } = cluster.raft(2).status();
    expect(role).toBe('leader');
    expect(barrierUntil).toBeGreaterThan(heard + LEASE_MS);
  });

  it('binds a restarted voter, but not a new one, to a promise it may have forgotten (E5)', () => {
    const cluster = led();
    cluster.crash(3);
    cluster.restart(3);
    cluster.pass(100, []);
    cluster.do(3, (raft) => raft.campaign(cluster.now));
    cluster.deliver(without(1));
    const reported = cluster.raft(3).status().barrierUntil - cluster.now;
    expect(reported).toBeGreaterThanOrEqual((TIMERS.leaseMs - 100) * 1.2);
    const fresh = new Cluster();
    fresh.elect(1);
    expect(fresh.raft(1).status().barrierUntil).toBeLessThanOrEqual(fresh.now);
  });

  it('announces a commit only after applying it locally (R6; TL6)', () => {
    const cluster = led();
    cluster.member(1).autoApply = false;
    cluster.propose(1, 'x');
    cluster.run(100);
    expect(cluster.raft(1).status().commit).toBe(2);
    expect(cluster.member(2).applied).toEqual([]);
    cluster.apply(1);
    cluster.deliver();
    expect(cluster.member(2).applied).toEqual(['x']);
  });
});

describe('leadership transfer', () => {
  it('needs no barrier, and the old leader drops its lease before sending the token (E9)', () => {
    const cluster = led();
    cluster.onSend = (message) => {
      if (message.type === 'timeoutNow') expect(cluster.member(1).leaseUntil).toBe(0);
    };
    expect(cluster.do(1, (raft) => raft.transfer(cluster.now, 2))).toBe(true);
    cluster.deliver();
    expect(cluster.raft(2).status()).toMatchObject({ role: 'leader', term: 2, barrierUntil: 0 });
    expect(cluster.leased(2)).toBe(true);
    expect(cluster.leased(1)).toBe(false);
  });

  it('never restores the lease in that term; the old leader wins the next one instead (E9; TL3)', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    cluster.drop(ofType('timeoutNow'));
    expect(cluster.propose(1, 'x')).toBe('busy');
    for (let step = 0; step < 160 && cluster.raft(1).status().term === 1; step++) {
      cluster.run(5);
      if (cluster.raft(1).status().term === 1) expect(cluster.leased(1)).toBe(false);
    }
    cluster.run(100);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 2, barrierUntil: 0 });
    expect(cluster.leased(1)).toBe(true);
  });

  it('falls back to the old leader immediately if the target is gone (E9)', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    cluster.crash(2);
    cluster.disconnect(2);
    cluster.run(20, [1, 3]);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 2, barrierUntil: 0 });
  });

  it('waits until the target has the whole log, and aborts if that takes too long (E9)', () => {
    const cluster = led();
    cluster.propose(1, 'x');
    cluster.drop(between(1, 2));
    cluster.deliver(without(2));
    cluster.drop();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    expect(cluster.wire.filter(ofType('timeoutNow'))).toEqual([]);
    for (let step = 0; step < 140; step++) {
      cluster.pass(5, [1]);
      cluster.deliver(without(2));
      cluster.drop();
    }
    expect(cluster.raft(1).status().role).toBe('leader');
    expect(cluster.propose(1, 'y')).toBe(3);
  });

  it("is refused until the leader's own barrier has passed (E9; TL4)", () => {
    const cluster = led();
    cluster.crash(1);
    cluster.elect(2);
    expect(cluster.raft(2).status().barrierUntil).toBeGreaterThan(cluster.now);
    expect(cluster.do(2, (raft) => raft.transfer(cluster.now, 3))).toBe(false);
    cluster.run(400, [2, 3]);
    expect(cluster.do(2, (raft) => raft.transfer(cluster.now, 3))).toBe(true);
  });

  it('accepts a token only for the very next term (E9)', () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.transfer(cluster.now, 2));
    cluster.deliver(ofType('timeoutNow'));
    cluster.drop();
    // The campaign after the transfer reached no voter, so the next one has to wait for the promises.
    cluster.do(2, (raft) => raft.campaign(cluster.now));
    cluster.deliver(without(1));
    expect(cluster.raft(2).status()).toMatchObject({ role: 'leader', term: 3 });
    expect(cluster.raft(2).status().barrierUntil).toBeGreaterThan(cluster.now);
  });
});

describe('a sole voter without followers (E14)', () => {
  /** Peer 1 has led for some seconds without a single call. Peer 2 is not connected. */
  function asleep(): Cluster {
    const cluster = new Cluster({ peers: 1, replicas: 1 });
    cluster.disconnect(2);
    cluster.elect(1);
    cluster.run(5_500);
    return cluster;
  }

  it('ticks once a second, and serves leased reads and stays fresh in between', () => {
    const cluster = asleep();
    const { wakeAt, freshAt } = cluster.raft(1);
    expect(wakeAt - cluster.now).toBeGreaterThan(4 * TIMERS.heartbeatMs);
    expect(Math.min(cluster.member(1).leaseUntil, freshAt)).toBeGreaterThan(wakeAt);
  });

  it('loses its lease while its thread is blocked, because no key expires meanwhile', () => {
    const cluster = asleep();
    cluster.pass(3_000, []);
    expect(cluster.leased(1)).toBe(false);
    expect(cluster.raft(1).freshAt).toBeLessThan(cluster.now);
  });

  it('resigns if nothing commits and no disk is known to be the cause (E10)', () => {
    const cluster = asleep();
    cluster.member(1).autoSync = false;
    cluster.propose(1, 'x');
    cluster.run(20_000);
    expect(cluster.raft(1).leads).toBe(false);
  });

  it('keeps serving reads while its disk is full or hung (E10)', () => {
    const cluster = asleep();
    cluster.member(1).autoSync = false;
    cluster.propose(1, 'x');
    for (let seconds = 0; seconds < 60; seconds++) {
      cluster.pass(1_000, []);
      cluster.do(1, (raft) => raft.tick(cluster.now, true));
    }
    expect(cluster.leased(1)).toBe(true);
  });

  it('has an ordinary lease while a process is connected', () => {
    const cluster = asleep();
    cluster.connect(2);
    expect(cluster.member(1).leaseUntil).toBeCloseTo(cluster.now + LEASE_MS);
    expect(cluster.raft(1).freshAt).toBe(cluster.now);
    cluster.run(200);
    expect(cluster.raft(2).freshAt).toBeGreaterThan(cluster.now - 200);
    cluster.disconnect(2);
    expect(cluster.member(1).leaseUntil).toBeGreaterThan(cluster.now + 1_000);
  });

  it('loses its lease if a new voter does not reply', () => {
    const cluster = asleep();
    cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2], [1])));
    expect(cluster.member(1).leaseUntil).toBeCloseTo(cluster.now + LEASE_MS);
  });

  it('does not count its idle time towards any timeout', () => {
    const cluster = asleep();
    cluster.member(1).autoSync = false;
    cluster.propose(1, 'x');
    cluster.connect(2);
    cluster.run(200);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.raft(1).electionTimeoutMs).toBe(TIMERS.electionTimeoutMs);
  });
});

describe('stepping down (E10)', () => {
  it('happens when the leader loses its majority', () => {
    const cluster = led();
    cluster.pass(LEASE_MS + TIMERS.stepDownMs + 60, [1]);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'follower', term: 1, leader: 0 });
    expect(cluster.member(1).leaseUntil).toBe(0);
  });

  it('happens when the leader gets acks but commits nothing', () => {
    const cluster = led();
    for (const id of [2, 3]) cluster.member(id).autoSync = false;
    cluster.propose(1, 'x');
    cluster.run(8 * TIMERS.electionTimeoutMs + 100);
    expect(cluster.raft(1).status().role).not.toBe('leader');
  });

  it("gives up the lease at the driver's request, and keeps the vote (E3)", () => {
    const cluster = led();
    cluster.do(1, (raft) => raft.stepDown(cluster.now));
    expect(cluster.member(1).leaseUntil).toBe(0);
    const vote = { type: 'vote', to: 1, term: 1, lastIndex: 9, lastTerm: 1, transfer: false } as const;
    cluster.give({ ...vote, from: 3 });
    expect(cluster.wire.filter(from(1)).filter(ofType('voteReply'))).toMatchObject([{ granted: false }]);
  });
});
