/** Slow disks and links delay the protocol, but cause no leader change (E2, E10, G4). */
import { describe, expect, it } from 'vitest';
import { MIN_BYTES_PER_MS, TIMERS } from '../../src/raft/limits.ts';
import type { MemberId } from '../../src/raft/types.ts';
import type { FullAppend } from '../support/log-messages.ts';
import { SeededRandom } from '../support/random.ts';
import { between, Cluster, ofType } from './cluster.ts';

/** Passes time while each sync takes `syncMs` and covers what was written before it began. */
class SlowDisks {
  readonly cluster: Cluster;
  readonly #syncMs: number;
  readonly #syncing = new Map<MemberId, { readonly writes: number; readonly until: number }>();

  constructor(cluster: Cluster, syncMs: number) {
    this.cluster = cluster;
    this.#syncMs = syncMs;
    for (const member of cluster.members) member.autoSync = false;
  }

  run(ms: number): void {
    const until = this.cluster.now + ms;
    while (this.cluster.now < until) {
      this.cluster.run(5);
      for (const id of this.cluster.ids) this.#sync(id);
    }
  }

  #sync(id: MemberId): void {
    const { now } = this.cluster;
    const syncing = this.#syncing.get(id);
    if (syncing !== undefined && syncing.until > now) return;
    if (syncing !== undefined) this.cluster.sync(id, syncing.writes);
    this.#syncing.delete(id);
    const writes = this.cluster.member(id).writes.length;
    if (writes > 0) this.#syncing.set(id, { writes, until: now + this.#syncMs });
  }
}

const leaders = (cluster: Cluster): MemberId[] =>
  cluster.ids.filter((id) => cluster.raft(id).status().role === 'leader');

describe('a cluster with slow disks', () => {
  it.each([
    [300, 1],
    [700, 2],
    [1_000, 3],
    [1_000, 4],
    [3_000, 5],
  ])('elects a stable leader when each sync takes %d ms (E2; TE15)', (syncMs, seed) => {
    const random = new SeededRandom(seed);
    const cluster = new Cluster({ draws: Array.from({ length: 1_000 }, () => random.below(1_000) / 1_000) });
    const disks = new SlowDisks(cluster, syncMs);
    disks.run(40 * TIMERS.electionTimeoutMs + 10 * syncMs);
    const [leader] = leaders(cluster);
    expect(leader).toBeDefined();
    const { term } = cluster.raft(leader ?? 0).status();
    for (let write = 0; write < 10; write++) {
      cluster.propose(leader ?? 0, `write ${write}`);
      disks.run(3 * syncMs);
    }
    expect(leaders(cluster)).toEqual([leader]);
    expect(cluster.raft(leader ?? 0).status()).toMatchObject({ term, commit: 11 });
  });

  it('wins an election that takes longer than its timeout (E2)', () => {
    const cluster = new Cluster();
    for (const member of cluster.members) member.autoSync = false;
    for (let round = 0; round < 20; round++) {
      cluster.pass(TIMERS.electionTimeoutMs + 50, [1]);
      for (const id of cluster.ids) cluster.sync(id);
      cluster.deliver();
    }
    expect(cluster.raft(1).status().role).toBe('leader');
  });

  it('sends each entry once while its followers sync (R3)', () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.run(400);
    const disks = new SlowDisks(cluster, 2_000);
    const copies: FullAppend[] = [];
    cluster.onSend = (message) => {
      if (message.type === 'append' && message.entries.length > 0) copies.push(message);
    };
    cluster.propose(1, 'x');
    disks.run(5_000);
    expect(copies).toHaveLength(2);
    expect(cluster.member(2).applied).toEqual(['x']);
  });
});

it('elects a leader soon after a long suspension, even with a write in flight (E2)', () => {
  const cluster = new Cluster();
  cluster.elect(1);
  cluster.run(400);
  cluster.member(3).autoSync = false;
  cluster.propose(1, 'x');
  cluster.deliver(between(1, 3));
  cluster.now += 11 * 60_000;
  cluster.sync(3);
  cluster.member(3).autoSync = true;
  // Peer 3 votes, the candidate fails, and the log of peer 2 is too short.
  cluster.drop();
  cluster.do(1, (raft) => raft.stepDown(cluster.now));
  cluster.do(1, (raft) => raft.campaign(cluster.now));
  cluster.deliver(ofType('vote'));
  cluster.crash(1);
  cluster.disconnect(1);
  cluster.run(40 * TIMERS.electionTimeoutMs);
  expect(cluster.raft(3).status().role).toBe('leader');
});

describe('a leader', () => {
  it('keeps leading while its disk accepts no writes, because no other leader could commit (E10)', () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.run(400);
    for (const member of cluster.members) member.autoSync = false;
    cluster.propose(1, 'x');
    cluster.run(40 * TIMERS.electionTimeoutMs);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1 });
    for (const id of cluster.ids) cluster.sync(id);
    cluster.run(400);
    expect(cluster.member(2).applied).toEqual(['x']);
  });

  it('keeps leading while a large value is in transit (E10; TE16)', () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.run(400);
    const deliver = (ms: number) => {
      for (let passed = 0; passed < ms; passed += 5) {
        cluster.pass(5);
        cluster.deliver(ofType('heartbeat', 'heartbeatReply'));
      }
    };
    cluster.propose(1, 'x'.repeat(3_000 * MIN_BYTES_PER_MS));
    deliver(8 * TIMERS.electionTimeoutMs + 2_900);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1 });
    deliver(1_000);
    expect(cluster.raft(1).status().role).toBe('follower');
  });
});

describe('a leader whose majority needs a snapshot (E10)', () => {
  const LIMIT_MS = 8 * TIMERS.electionTimeoutMs;

  /** Peer 2 is gone, and an entry waits while peer 3 has been receiving a snapshot for a long time. */
  const copying = () => {
    const cluster = new Cluster();
    cluster.elect(1);
    cluster.run(400);
    cluster.disconnect(3);
    cluster.propose(1, 'missed');
    cluster.run(100);
    const entryId = cluster.compact(1);
    cluster.connect(3);
    cluster.disconnect(2);
    cluster.propose(1, 'waiting');
    cluster.run(4 * LIMIT_MS);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1, commit: entryId.index });
    return { cluster, entryId };
  };

  it('keeps leading until the follower has received and loaded it, even on a retry', () => {
    const { cluster, entryId } = copying();
    cluster.do(1, (raft) => raft.snapshotFailed(cluster.now, 3));
    cluster.run(2 * LIMIT_MS);
    cluster.install(3, entryId);
    cluster.run(LIMIT_MS);
    expect(cluster.raft(1).status()).toMatchObject({ role: 'leader', term: 1, commit: entryId.index + 1 });
  });

  it('resigns if the transfers keep failing, because another leader may succeed', () => {
    const { cluster } = copying();
    for (let attempt = 0; attempt < 3; attempt++) {
      cluster.do(1, (raft) => raft.snapshotFailed(cluster.now, 3));
      cluster.run(2 * LIMIT_MS);
    }
    expect(cluster.raft(1).status().term).toBeGreaterThan(1);
  });
});
