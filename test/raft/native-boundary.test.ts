/** The native log handles most messages without the Raft core, whose later decisions must still account for them. */
import { expect, it } from 'vitest';
import { TIMERS } from '../../src/raft/limits.ts';
import { encodeFullMessage, type FullAppend, type FullMessage } from '../support/log-messages.ts';
import { between, Cluster, configurationOf, from, ofType, to } from './cluster.ts';

const { heartbeatMs, leaseMs, electionTimeoutMs } = TIMERS;

/** An `append` without entries. The core receives no report of it, because there is nothing to write. */
const PROBE: FullAppend = {
  type: 'append',
  from: 1,
  to: 2,
  term: 1,
  prevIndex: 1,
  prevTerm: 1,
  commit: 1,
  sentAt: 1,
  quiet: false,
  entries: [],
};
const SECOND_TERM: FullAppend = { ...PROBE, from: 3, term: 2 };

function led(): Cluster {
  const cluster = new Cluster();
  cluster.elect(1);
  cluster.run(2 * heartbeatMs);
  return cluster;
}

/** Delivers a message, which the log must not leave to the core. */
function giveToLog(cluster: Cluster, message: FullMessage): void {
  expect(cluster.offer(message.from, message.to, encodeFullMessage(0, message))).toBe(true);
}

it('a vote reports the promise made for an append that only the native log saw (E4)', () => {
  const cluster = led();
  cluster.now += leaseMs;
  giveToLog(cluster, PROBE);
  cluster.now += 20;
  cluster.give({ type: 'vote', from: 3, to: 2, term: 2, lastIndex: 1, lastTerm: 1, transfer: false });
  expect(cluster.drop()).toMatchObject([
    { type: 'appendReply', ok: true },
    { type: 'voteReply', granted: true, promiseRemaining: leaseMs - 20 },
  ]);
  // A further acknowledgement would extend the old lease beyond the reported promise.
  expect(cluster.offer(1, 2, encodeFullMessage(0, PROBE))).toBe(false);
});

it('a log truncation reverts to the previous configuration (C1)', () => {
  const cluster = led();
  const joint = configurationOf([1, 2], [1, 2, 3]);
  cluster.do(1, (raft) => raft.change(cluster.now, joint));
  cluster.deliver(to(2));
  cluster.give(SECOND_TERM);
  expect(cluster.raft(2).members).toMatchObject({ configuration: joint, committed: false });
  giveToLog(cluster, {
    ...SECOND_TERM,
    entries: [{ index: 2, term: 2, kind: 'noop', data: new Uint8Array() }],
  });
  expect(cluster.raft(2).members).toEqual({ configuration: cluster.bootstrap, committed: true });
});

it('the log stays idle while a follower persists a configuration', () => {
  const cluster = led();
  cluster.member(2).autoSync = false;
  cluster.do(1, (raft) => raft.change(cluster.now, configurationOf([1, 2], [1, 2, 3])));
  cluster.deliver(to(2));
  expect(cluster.member(2).writes).toHaveLength(1);
  expect(cluster.member(2).advanceAt).toBeGreaterThan(cluster.now);
});

it('appends without heartbeats keep a follower from campaigning (E1)', () => {
  const cluster = led();
  for (let passed = 0; passed < 4 * electionTimeoutMs; passed += heartbeatMs) {
    giveToLog(cluster, PROBE);
    cluster.pass(heartbeatMs, [2]);
  }
  expect(cluster.wire.some(ofType('preVote'))).toBe(false);
  cluster.pass(2 * electionTimeoutMs, [2]);
  expect(cluster.wire.some(ofType('preVote'))).toBe(true);
});

it('a follower that acknowledges entries no longer counts as silent (E12)', () => {
  const cluster = led();
  cluster.propose(1, 'x');
  cluster.deliver(to(2));
  const delayed = cluster.drop(from(2));
  cluster.pass(leaseMs + 2 * heartbeatMs, [1]);
  cluster.drop();
  cluster.propose(1, 'y');
  expect(cluster.wire).toEqual([]);
  for (const reply of delayed) giveToLog(cluster, reply);
  expect(cluster.wire.filter(to(3))).toEqual([]);
  cluster.deliver(between(1, 2));
  expect([cluster.member(1).applied, cluster.leased(1)]).toEqual([['x', 'y'], true]);
});

it('the log sends no reply until the term is durable (2.11)', () => {
  const cluster = led();
  cluster.member(2).autoSync = false;
  cluster.give(SECOND_TERM);
  giveToLog(cluster, SECOND_TERM);
  giveToLog(cluster, { ...SECOND_TERM, prevIndex: 9 });
  expect(cluster.wire).toEqual([]);
  cluster.sync(2);
  const reply = (ok: boolean) => expect.objectContaining({ type: 'appendReply', to: 3, term: 2, ok });
  expect(cluster.wire).toEqual(expect.arrayContaining([reply(true), reply(false)]));
});
