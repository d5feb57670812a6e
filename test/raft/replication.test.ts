import { describe, expect, it } from 'vitest';
import { transfereeOf, votersStatus } from '../../src/cluster/followers.ts';
import { LIMITS, STORE_WITHIN_MS, TIMERS } from '../../src/raft/limits.ts';
import type { Entry } from '../../src/raft/types.ts';
import type { FullAppend, FullMessage } from '../support/log-messages.ts';
import { between, Cluster, from, ofType, to, without } from './cluster.ts';

function led(options: ConstructorParameters<typeof Cluster>[0] = {}): Cluster {
  const cluster = new Cluster(options);
  cluster.elect(1);
  cluster.run(60);
  return cluster;
}

function entries(...terms: readonly number[]): Entry[] {
  return terms.map((term, at) => ({ index: at + 1, term, kind: 'normal', data: new Uint8Array(1) }));
}

function append(term: number, prev: Entry | undefined, tail: readonly Entry[]): FullAppend {
  const prevIndex = prev?.index ?? 0;
  return {
    type: 'append',
    quiet: false,
    from: 1,
    to: 2,
    term,
    prevIndex,
    prevTerm: prev?.term ?? 0,
    commit: 0,
    sentAt: 1,
    entries: tail,
  };
}

function acks(messages: readonly FullMessage[]): (number | string)[] {
  return messages.flatMap((message) =>
    message.type === 'appendReply' ? [message.ok ? message.index : `refused ${message.index}`] : [],
  );
}

describe('appending', () => {
  it('keeps its entries when a shorter or duplicated frame of the same term arrives late (R1; TR5)', () => {
    const cluster = new Cluster();
    const all = entries(1, 1, 1, 1);
    cluster.give(append(1, undefined, all));
    cluster.give(append(1, undefined, all.slice(0, 2)));
    cluster.give(append(1, all[0], all.slice(1, 3)));
    expect(cluster.log(2)).toBe('1 1 1 1');
    // Each acknowledgement confirms only the known common part of the logs.
    expect(acks(cluster.wire)).toEqual([4, 2, 3]);
  });

  it('truncates only where the logs differ (R1)', () => {
    const cluster = new Cluster();
    cluster.give(append(1, undefined, entries(1, 1, 1, 1)));
    const other = entries(1, 1, 2);
    cluster.give(append(2, other[0], other.slice(1)));
    expect(cluster.log(2)).toBe('1 1 2');
    expect(cluster.member(2).entries.map(({ term }) => term)).toEqual([1, 1, 2]);
  });

  it('treats overwriting a committed entry as an invariant violation (R1)', () => {
    const cluster = new Cluster();
    cluster.give({ ...append(1, undefined, entries(1, 1)), commit: 2 });
    expect(() => cluster.give(append(2, undefined, entries(2)))).toThrow(
      expect.objectContaining({ code: 'LOST_STATE', message: expect.stringContaining('committed') }),
    );
  });

  it('acks only durable entries of the current log, however writes and truncations interleave (R7)', () => {
    const cluster = new Cluster();
    cluster.member(2).autoSync = false;
    cluster.give(append(1, undefined, entries(1, 1, 1)));
    cluster.give(append(2, undefined, []));
    const grown = entries(1, 2, 2);
    cluster.give(append(2, grown[0], grown.slice(1)));
    const second = () => acks(cluster.wire.filter((message) => message.term === 2));
    // The first write contains other entries at these places, and the second one only the new term.
    cluster.sync(2, 2);
    cluster.give(append(2, grown[2], []));
    expect(second()).toEqual([0]);
    cluster.sync(2);
    // One acknowledgement stands for both waiting messages.
    expect(second()).toEqual([0, 3]);
  });

  it('commits nothing that only matched the leader of an earlier term', () => {
    const cluster = new Cluster();
    cluster.give(append(1, undefined, entries(1, 1, 1)));
    cluster.give({ ...append(2, entries(1)[0], []), commit: 3 });
    expect(cluster.raft(2).status().commit).toBe(1);
  });

  it("commits through the followers when the leader's disk is slow (R4)", () => {
    const cluster = led();
    cluster.member(1).autoSync = false;
    cluster.propose(1, 'x');
    cluster.deliver();
    expect(cluster.member(1).applied).toEqual(['x']);
    expect(cluster.member(1).entries).toHaveLength(1);
  });

  it('does not count the leader until the entry is on its disk (R4; TR9)', () => {
    const cluster = led();
    cluster.member(1).autoSync = false;
    cluster.propose(1, 'x');
    cluster.deliver(without(3));
    expect(cluster.raft(1).status().commit).toBe(1);
    cluster.sync(1);
    expect(cluster.raft(1).status().commit).toBe(2);
  });

  it("never commits an earlier term's entry by counting copies (R5; thesis 3.6.2)", () => {
    const cluster = new Cluster({ peers: 5, limits: { appendBytesMax: 1 } });
    cluster.elect(1);
    cluster.run(60);
    cluster.propose(1, 'old');
    cluster.deliver(between(1, 2));
    cluster.drop();
    cluster.do(5, (raft) => raft.campaign(cluster.now));
    cluster.deliver(
      (message) =>
        ![1, 2].includes(message.from) && ![1, 2].includes(message.to) && message.type !== 'append',
    );
    expect(cluster.raft(5).status()).toMatchObject({ role: 'leader', term: 2 });
    cluster.drop();
    cluster.do(1, (raft) => raft.stepDown(cluster.now));
    // 1 leads again; its old entry reaches a majority, its no-op does not.
    cluster.do(1, (raft) => raft.campaign(cluster.now));
    cluster.deliver((message) => without(5)(message) && ofType('vote', 'voteReply')(message));
    cluster.do(1, (raft) => raft.campaign(cluster.now));
    cluster.deliver((message) => without(5)(message) && ofType('vote', 'voteReply')(message));
    expect(cluster.raft(1).status().role).toBe('leader');
    const noop = cluster.raft(1).status().lastIndex;
    cluster.pass(TIMERS.leaseMs * 1.3, [1]);
    cluster.deliver((message) => {
      const carriesNoop = message.type === 'append' && message.entries.some(({ index }) => index === noop);
      return without(5)(message) && !carriesNoop;
    });
    expect(
      cluster
        .raft(1)
        .followers()
        .filter(({ match }) => match >= 2 && match < noop).length,
    ).toBeGreaterThanOrEqual(2);
    expect(cluster.raft(1).status().commit).toBe(1);
  });

  it('caps the uncommitted backlog, which drains back to zero (R8; TR7)', () => {
    const cluster = led({ limits: { uncommittedBytesMax: 10 } });
    cluster.propose(1, '12345');
    cluster.propose(1, '12345');
    expect(cluster.propose(1, '1')).toBe('busy');
    cluster.deliver();
    expect(cluster.propose(1, '1234567890')).toBe(4);
    cluster.deliver();
    expect(cluster.propose(1, 'larger than the cap')).toBe(5);
    expect(cluster.propose(2, 'x')).toBe('notLeader');
  });
});

describe('lagging followers', () => {
  it('converge in one round per conflicting term, not per entry (R2; TR4)', () => {
    const cluster = new Cluster();
    const mine = entries(...Array.from({ length: 10_000 }, (_, at) => 2 * Math.floor(at / 250) + 1));
    const theirs = entries(...Array.from({ length: 10_000 }, (_, at) => 2 * Math.floor(at / 250) + 2));
    for (const [id, log] of [
      [1, mine],
      [2, theirs],
      [3, mine],
    ] as const) {
      const member = cluster.member(id);
      member.entries = [...log];
      member.hardState = { term: 80, vote: 0 };
      cluster.crash(id);
      cluster.restart(id);
    }
    cluster.member(1).entries = [...mine];
    cluster.do(1, (raft) => raft.campaign(cluster.now));
    cluster.deliver(between(1, 3));
    let refusals = 0;
    cluster.onSend = (message) => {
      if (message.type === 'appendReply' && !message.ok) refusals++;
    };
    cluster.run(2_000);
    expect(cluster.log(2)).toBe(cluster.log(1));
    expect(refusals).toBeLessThan(100);
  });

  it('get a snapshot instead of an append once the entries they need are compacted (TR3)', () => {
    const cluster = led();
    for (let write = 0; write < 5; write++) cluster.propose(1, `w${write}`);
    cluster.deliver(without(3));
    cluster.drop();
    const entryId = cluster.compact(1);
    cluster.run(1_000);
    expect(cluster.member(1).snapshots).toEqual([3]);
    expect(
      cluster
        .raft(1)
        .followers()
        .find(({ id }) => id === 3)?.state,
    ).toBe('snapshot');
    expect(cluster.install(3, entryId)).toBe('dropLog');
    cluster.do(1, (raft) => raft.snapshotSent(cluster.now, 3, entryId));
    cluster.propose(1, 'after');
    cluster.run(200);
    expect(cluster.raft(3).status().applied).toBe(cluster.raft(1).status().applied);
    expect(cluster.member(3).applied).toEqual(['after']);
  });

  it('treat an index covered by a snapshot as a match, even with an unknown commit index (R1; TR2)', () => {
    const cluster = led();
    for (let write = 0; write < 5; write++) cluster.propose(1, `w${write}`);
    cluster.settle();
    cluster.compact(2);
    cluster.propose(1, 'last');
    cluster.deliver();
    cluster.crash(2);
    cluster.restart(2);
    const before = cluster.log(2);
    cluster.drop();
    cluster.give({ ...append(1, { index: 2, term: 1, kind: 'normal', data: new Uint8Array() }, []) });
    expect(cluster.log(2)).toBe(before);
    expect(acks(cluster.wire)).toEqual([6]);
  });

  it('refuse a snapshot without new entries, and report their index (S3; TR14)', () => {
    const cluster = led();
    for (let write = 0; write < 3; write++) cluster.propose(1, `w${write}`);
    cluster.settle();
    expect(cluster.install(2, { index: 2, term: 1 })).toBe('refused');
    expect(cluster.wire).toMatchObject([{ type: 'snapshotReply', ok: false, index: 4 }]);
    expect(cluster.install(1, { index: 99, term: 1 })).toBe('refused');
  });

  it('accept no entries while loading a snapshot, which decides where their log starts (S3)', () => {
    const cluster = new Cluster();
    cluster.give(append(1, undefined, []));
    cluster.drop();
    cluster.do(2, (raft) => raft.installSnapshot(cluster.now, { index: 3, term: 1 }));
    cluster.give(append(1, undefined, entries(1, 1)));
    expect([cluster.log(2), cluster.member(2).entries, cluster.wire]).toEqual(['', [], []]);
  });

  it('keep the entries that follow a matching snapshot (S3)', () => {
    const cluster = new Cluster();
    cluster.give(append(1, undefined, entries(1, 1, 1, 1)));
    expect(cluster.install(2, { index: 3, term: 1 })).toBe('keepLog');
    expect(cluster.raft(2).status()).toMatchObject({ lastIndex: 4, commit: 3, applied: 3 });
  });

  it('catch up after a thousand writes with a full window and a flapping link (R3; TR6)', () => {
    const cluster = led({ limits: { inflightMessagesMax: 2, appendBytesMax: 1 } });
    for (let flip = 0; flip < 1_000; flip++) {
      cluster.propose(1, 'x');
      if (flip % 3 === 0) cluster.drop(between(1, 2));
      if (flip % 7 === 0) {
        cluster.do(1, (raft) => raft.peerDown(cluster.now, 2));
        cluster.do(1, (raft) => raft.peerUp(cluster.now, 2));
      }
      cluster.run(5);
    }
    cluster.run(3 * TIMERS.electionTimeoutMs);
    expect(
      cluster
        .raft(1)
        .followers()
        .map(({ match }) => match),
    ).toEqual([1_001, 1_001]);
  });

  it('are sent an entry again only if it was lost (R3)', () => {
    const cluster = led();
    const carried = (arrives: boolean) => {
      const copies: FullMessage[] = [];
      cluster.onSend = (message) => {
        if (message.type === 'append' && message.entries.length > 0 && message.to === 2) copies.push(message);
      };
      cluster.propose(1, 'x');
      if (!arrives) cluster.drop(to(2));
      // The slow connection keeps the order of its messages.
      for (let passed = 0; passed < 3 * TIMERS.electionTimeoutMs; passed += 5) {
        cluster.pass(5);
        cluster.deliver(arrives ? ofType('heartbeat', 'heartbeatReply') : undefined);
      }
      cluster.deliver();
      return copies.length;
    };
    expect(carried(true)).toBe(1);
    expect(carried(false)).toBe(2);
  });

  it('are probed again when a probe was answered by an older ack (R3)', () => {
    const cluster = led();
    for (let write = 0; write < 4; write++) cluster.propose(1, `w${write}`);
    cluster.deliver(without(3));
    cluster.drop();
    const entryId = cluster.compact(1);
    cluster.run(1_000);
    // While the snapshot is loaded the log goes on and is compacted again.
    cluster.do(3, (raft) => raft.installSnapshot(cluster.now, entryId));
    cluster.do(1, (raft) => raft.snapshotSent(cluster.now, 3, entryId));
    for (let write = 0; write < 4; write++) cluster.propose(1, `v${write}`);
    cluster.run(500);
    const newer = cluster.compact(1);
    cluster.run(500);
    cluster.do(3, (raft) => raft.snapshotInstalled(cluster.now, entryId, cluster.bootstrap));
    cluster.run(500);
    expect(cluster.install(3, newer)).toBe('dropLog');
    cluster.do(1, (raft) => raft.snapshotSent(cluster.now, 3, newer));
    cluster.run(300);
    expect(cluster.raft(3).status().applied).toBe(cluster.raft(1).status().applied);
  });

  it('are detected and not counted if they lost acknowledged entries (I4)', () => {
    const cluster = led();
    for (let write = 0; write < 3; write++) cluster.propose(1, `w${write}`);
    cluster.run(50);
    cluster.crash(3);
    cluster.member(3).entries = [];
    cluster.restart(3);
    cluster.do(1, (raft) => raft.peerDown(cluster.now, 3));
    cluster.do(1, (raft) => raft.peerUp(cluster.now, 3));
    cluster.run(200);
    expect(cluster.raft(1).followers()).toMatchObject([{ lostState: false }, { id: 3, lostState: true }]);
    cluster.drop(between(1, 2));
    const { commit } = cluster.raft(1).status();
    cluster.propose(1, 'x');
    cluster.drop(between(1, 2));
    cluster.deliver(from(3));
    expect(cluster.raft(1).status().commit).toBe(commit);
  });
});

describe('pipelining', () => {
  it('batches the proposals from one turn into one frame', () => {
    const cluster = led();
    for (let write = 0; write < 10; write++) cluster.raft(1).propose(cluster.now, new Uint8Array(8));
    cluster.drain(cluster.member(1));
    const frames = cluster.wire.filter(to(2)).filter(ofType('append')) as FullAppend[];
    expect(frames.map((frame) => frame.entries.length)).toEqual([10]);
  });

  it('keeps frames within the window (R3)', () => {
    const cluster = led({ limits: { inflightMessagesMax: 4, appendBytesMax: 100, inflightBytesMax: 250 } });
    for (let write = 0; write < 20; write++) cluster.raft(1).propose(cluster.now, new Uint8Array(60));
    cluster.drain(cluster.member(1));
    expect(cluster.wire.filter(to(2)).filter(ofType('append'))).toHaveLength(4);
    cluster.deliver();
    expect(cluster.raft(1).status().commit).toBe(21);
  });

  it('allows several writes in flight, and acknowledges them together', () => {
    const cluster = led();
    cluster.member(2).autoSync = false;
    for (let write = 0; write < 3; write++) {
      cluster.propose(1, `w${write}`);
      cluster.deliver(between(1, 2));
    }
    expect(cluster.member(2).writes).toHaveLength(3);
    cluster.drop();
    cluster.sync(2);
    expect(acks(cluster.wire).at(-1)).toBe(4);
  });
});

it('a follower with the whole log is the last choice for leader until it has applied it (G9)', () => {
  const cluster = led();
  const leader = cluster.raft(1);
  const write = (bytes: number) => {
    cluster.propose(1, 'x'.repeat(bytes));
    cluster.run(3 * TIMERS.heartbeatMs);
  };
  const replaying = () => votersStatus(leader).replaying;
  cluster.member(2).autoApply = false;
  write(LIMITS.replayBytesMax / 2);
  expect([replaying(), transfereeOf(leader)]).toEqual([[], 2]);
  write(LIMITS.replayBytesMax / 2);
  expect([replaying(), transfereeOf(leader)]).toEqual([[2], 3]);
  cluster.apply(2);
  cluster.run(2 * TIMERS.heartbeatMs);
  expect([replaying(), transfereeOf(leader)]).toEqual([[], 2]);
});

it('a replaying follower is a better choice for leader than one missing much of the log (G9)', () => {
  const cluster = led();
  cluster.member(2).autoApply = false;
  cluster.member(3).autoSync = false;
  cluster.propose(1, 'x'.repeat(2 * LIMITS.replayBytesMax));
  cluster.run(3 * TIMERS.heartbeatMs);
  const leader = cluster.raft(1);
  expect(leader.followers()).toMatchObject([
    { isReplaying: true },
    { state: 'replicate', isReplaying: false },
  ]);
  expect(transfereeOf(leader)).toBe(2);
});

it.each([1, 2])('member %i is not caught up once it is overdue with one small entry (C20)', (id) => {
  const cluster = led();
  cluster.run(2 * STORE_WITHIN_MS);
  cluster.member(id).autoSync = false;
  cluster.propose(1, 'x');
  cluster.run(100);
  const isCounted = (now: number) => votersStatus(cluster.raft(1), now).current.includes(id);
  expect(isCounted(cluster.now)).toBe(true);
  expect(isCounted(cluster.now + STORE_WITHIN_MS), 'after a pause of the leader').toBe(false);
  cluster.run(STORE_WITHIN_MS);
  expect(isCounted(cluster.now)).toBe(false);
  cluster.sync(id);
  cluster.run(100);
  expect(isCounted(cluster.now)).toBe(true);
});
