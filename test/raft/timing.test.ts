/** When a peer sends, when it stops sending, and when it knows that it is isolated. */
import { describe, expect, it } from 'vitest';
import { TIMERS } from '../../src/raft/limits.ts';
import { encodeControl, encodeProposal } from '../support/payloads.ts';
import { Cluster, COMMIT_DELAY_MS, type Filter, from, to, without } from './cluster.ts';

const { heartbeatMs, leaseMs, electionTimeoutMs } = TIMERS;

function led(): Cluster {
  const cluster = new Cluster({ draws: [0.1, 0.8, 0.4, 0.95, 0.25], leaseReads: true });
  cluster.elect(1);
  cluster.run(2 * heartbeatMs + 10);
  return cluster;
}

/** Time passes, and messages that do not match are lost. */
function runWith(cluster: Cluster, ms: number, filter: Filter): void {
  for (let passed = 0; passed < ms; passed += 5) {
    cluster.pass(5);
    cluster.deliver(filter);
    cluster.drop();
  }
}

describe('the commit index (R10)', () => {
  const applied = ({ members }: Cluster) => members.map((member) => member.applied.length);
  /** Returns the number of messages. */
  const write = (cluster: Cluster, sender = 1) => {
    if (sender === 1) cluster.propose(1, 'x');
    else cluster.offer(sender, 1, encodeProposal(0, [encodeControl('HOLDFAST.SESSION', 'OPEN', 7, 0)]));
    return cluster.deliver().length;
  };

  it('of a single write is sent to all followers immediately, and needs no reply', () => {
    const cluster = led();
    expect(write(cluster)).toBe(6);
    expect(applied(cluster)).toEqual([1, 1, 1]);
  });

  it('piggybacks on the next entry in a series, and is sent alone after the last', () => {
    const cluster = led();
    expect([write(cluster), write(cluster), write(cluster)]).toEqual([6, 4, 4]);
    expect(applied(cluster)).toEqual([3, 2, 2]);
    expect(cluster.member(1).advanceAt).toBe(cluster.now + COMMIT_DELAY_MS);
    cluster.settle();
    expect(applied(cluster)).toEqual([3, 3, 3]);
  });

  it('is not delayed for a follower with a waiting write or read', () => {
    const cluster = led();
    expect([write(cluster), write(cluster, 2)]).toEqual([6, 5]);
    expect(applied(cluster)).toEqual([2, 2, 1]);
    cluster.do(3, (raft) => raft.readIndex(cluster.now, 7));
    cluster.deliver();
    expect(applied(cluster)).toEqual([2, 2, 2]);
  });
});

describe('a leader without a lease (E12)', () => {
  it('sends nothing if it receives nothing, so another peer leads after an election timeout (TE9)', () => {
    const cluster = led();
    const { leaseUntil } = cluster.member(1);
    let sentAt = 0;
    cluster.onSend = (message) => {
      if (message.from === 1 && message.term === 1) sentAt = cluster.now;
    };
    while (cluster.now < leaseUntil + 2 * electionTimeoutMs) {
      cluster.propose(1, 'unanswered');
      runWith(cluster, 10, (message) => message.to !== 1);
    }
    expect(sentAt).toBeLessThan(leaseUntil + heartbeatMs);
    expect(cluster.leased(2) || cluster.leased(3)).toBe(true);
  });

  it.each([
    ['itself', [2, 3]],
    ['both followers', [1]],
  ])('continues after a pause of %s', (_paused, running) => {
    const cluster = led();
    cluster.pass(leaseMs + heartbeatMs, running);
    expect(cluster.leased(1)).toBe(false);
    cluster.run(2 * heartbeatMs);
    expect([cluster.leased(1), cluster.raft(1).status().term]).toEqual([true, 1]);
  });
});

describe('isolation (2.17)', () => {
  const isolated = ({ members }: Cluster) => members.filter(({ raft }) => raft.isolated).map(({ id }) => id);

  it.each([1, 2])("lasts as long as a peer's connections are closed: peer %i", (id) => {
    const cluster = led();
    cluster.disconnect(id);
    expect(isolated(cluster)).toEqual([id]);
    cluster.connect(id);
    expect(isolated(cluster)).toEqual([]);
  });

  it.each([1, 2])('is reported only by the peer whose messages are lost: peer %i', (id) => {
    const cluster = led();
    for (let passed = 0; passed < 3 * electionTimeoutMs; passed += 5) {
      runWith(cluster, 5, without(id));
      expect(isolated(cluster).filter((other) => other !== id)).toEqual([]);
    }
    expect(isolated(cluster)).toEqual([id]);
    cluster.run(2 * heartbeatMs);
    expect(isolated(cluster)).toEqual([]);
  });

  it('is not reported by a peer that was merely paused', () => {
    const cluster = led();
    cluster.pass(heartbeatMs);
    cluster.deliver(from(1));
    cluster.pass(2 * electionTimeoutMs, []);
    cluster.propose(1, 'before the replies are read');
    expect(isolated(cluster)).toEqual([]);
    cluster.deliver(to(1));
    cluster.pass(5, [1]);
    expect(isolated(cluster)).toEqual([]);
  });
});
