/** Timeouts grow while messages are late, shrink afterwards, and stay short on a healthy network (E1, E13). */
import { describe, expect, it } from 'vitest';
import { isCurrent } from '../../src/cluster/followers.ts';
import { DELAY, TIMERS } from '../../src/raft/limits.ts';
import type { MemberId, PreVote } from '../../src/raft/types.ts';
import type { FullMessage } from '../support/log-messages.ts';
import { SeededRandom } from '../support/random.ts';
import { Cluster, configurationOf, type Filter, without } from './cluster.ts';

const { electionTimeoutMs, heartbeatMs, stepDownMs } = TIMERS;

/** A cluster in which each message arrives `oneWayMs` after it was sent. */
class SlowCluster extends Cluster {
  oneWayMs = 0;
  /** Messages that do not match are lost. */
  passes: Filter = () => true;
  readonly #sentAt = new WeakMap<FullMessage, number>();

  constructor(draws?: readonly number[]) {
    const random = new SeededRandom(1);
    super({ draws: draws ?? Array.from({ length: 997 }, () => random.below(1_000) / 1_000) });
    this.onSend = (message) => this.#sentAt.set(message, this.now);
  }

  override run(ms: number, ticking: readonly MemberId[] = this.ids): void {
    for (let passed = 0; passed < ms; passed += 5) {
      this.pass(5, ticking);
      this.drop((message) => !this.passes(message));
      this.deliver((message) => this.passes(message) && this.#hasArrived(message));
    }
  }

  #hasArrived(message: FullMessage): boolean {
    return this.now >= (this.#sentAt.get(message) ?? 0) + this.oneWayMs;
  }

  get leaders(): MemberId[] {
    return this.ids.filter((id) => this.raft(id).status().role === 'leader');
  }

  get timeouts(): number[] {
    return this.ids.map((id) => this.raft(id).electionTimeoutMs);
  }
}

/** Peer 1 leads, and the network has been this slow for some seconds. */
function led(oneWayMs = 0, draws?: readonly number[]): SlowCluster {
  const cluster = new SlowCluster(draws);
  cluster.elect(1);
  cluster.oneWayMs = oneWayMs;
  cluster.run(2_000);
  return cluster;
}

const CONFIGURED = [electionTimeoutMs, electionTimeoutMs, electionTimeoutMs];

describe('timeouts (E13)', () => {
  it('grow until an election succeeds, and shrink when the network is fast again', () => {
    const cluster = new SlowCluster();
    cluster.oneWayMs = 1_000;
    cluster.run(30_000);
    const [leader = 0] = cluster.leaders;
    const { term } = cluster.raft(leader).status();
    cluster.propose(leader, 'x');
    cluster.run(10_000);
    expect(cluster.members.map(({ applied }) => applied)).toEqual([['x'], ['x'], ['x']]);
    expect(cluster.members.filter(({ raft }) => raft.isolated)).toEqual([]);
    cluster.oneWayMs = 0;
    cluster.run(4.5 * DELAY.halfLifeMs);
    expect(cluster.timeouts).toEqual(CONFIGURED);
    expect(cluster.raft(leader).status()).toMatchObject({ role: 'leader', term });
  });

  it('are capped', () => {
    const cluster = new SlowCluster();
    cluster.oneWayMs = 5_000;
    let longest = 0;
    for (let passed = 0; passed < 30_000; passed += 5) {
      cluster.run(5);
      longest = Math.max(longest, ...cluster.timeouts);
    }
    expect(longest).toBe(DELAY.growthMax * electionTimeoutMs);
  });

  it('do not grow while all messages are lost', () => {
    const cluster = led();
    cluster.passes = () => false;
    cluster.run(10_000);
    expect(cluster.timeouts).toEqual(CONFIGURED);
    cluster.passes = () => true;
    cluster.run(3 * electionTimeoutMs);
    expect(cluster.leaders).toHaveLength(1);
    expect(cluster.timeouts).toEqual(CONFIGURED);
  });

  it('do not grow on a follower that is repeatedly partitioned', () => {
    const cluster = led();
    for (let cuts = 0; cuts < 3; cuts++) {
      cluster.passes = without(2);
      cluster.run(2_000);
      // G8: the peers connect anew when the network returns.
      cluster.disconnect(2);
      cluster.passes = () => true;
      cluster.connect(2);
      cluster.run(500);
    }
    expect(cluster.timeouts).toEqual(CONFIGURED);
  });

  it('do not grow when lost rounds are followed by a prompt refusal with a higher term', () => {
    const cluster = new SlowCluster();
    cluster.passes = () => false;
    for (const term of [5, 10, 15]) {
      cluster.run(2_000);
      while (cluster.wire.length === 0) cluster.pass(5, [1]);
      const { round } = cluster.wire[0] as PreVote;
      cluster.give({ type: 'preVoteReply', from: 2, to: 1, term, granted: false, round });
    }
    expect(cluster.timeouts).toEqual(CONFIGURED);
  });

  it('do not grow after one long pause of all peers, and the term stays the same', () => {
    const cluster = led();
    cluster.pass(heartbeatMs);
    cluster.pass(10 * stepDownMs, []);
    // The timers run before the waiting messages are read.
    cluster.run(1_000);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.timeouts).toEqual(CONFIGURED);
  });
});

it('a split vote after a partition costs only the short retry (E1; TE18)', () => {
  // With equal draws, both followers time out together.
  const draws = [0.5];
  const cluster = led(5, draws);
  cluster.passes = without(1);
  const isCandidate = (id: MemberId) => cluster.raft(id).status().role === 'candidate';
  for (let step = 0; step < 200 && !isCandidate(2); step++) cluster.run(5);
  expect([2, 3].map(isCandidate)).toEqual([true, true]);
  draws.splice(0, 1, 0.1, 0.9);
  cluster.run(electionTimeoutMs / 2);
  expect(cluster.leaders.filter((id) => id !== 1)).toHaveLength(1);
});

describe('with round trips that are longer than the lease', () => {
  it('a membership change is not aborted (C11)', () => {
    const cluster = led(70);
    const index = cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2], [1, 2, 3])));
    cluster.run(1_000);
    expect(cluster.leased(1)).toBe(false);
    expect(cluster.raft(1).status()).toMatchObject({ commit: index, lastIndex: index });
  });

  it('every peer knows how stale its data is (2.6.4)', () => {
    const cluster = led(70);
    for (const { raft } of cluster.members) expect(cluster.now - raft.freshAt).toBeLessThan(700);
  });

  it('the leader refuses pre-votes (E1)', () => {
    const cluster = led(70);
    cluster.give({ type: 'preVote', from: 2, to: 1, term: 2, lastIndex: 1, lastTerm: 1, round: 1 });
    expect(cluster.wire.at(-1)).toMatchObject({ type: 'preVoteReply', granted: false });
  });

  it('a follower counts as caught up while a lot of data is in flight (C3)', () => {
    const cluster = led(70);
    cluster.propose(1, 'x'.repeat(2 * 1024 * 1024));
    expect(isCurrent(cluster.raft(1), 3)).toBe(true);
    cluster.passes = without(3);
    cluster.run(200);
    expect(isCurrent(cluster.raft(1), 3)).toBe(false);
  });
});
