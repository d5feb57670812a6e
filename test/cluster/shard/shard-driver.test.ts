/** A shard driver on the real Raft core and keyspace. The test controls the clock, peers and disk. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DivergenceError } from '../../../src/cluster/comparison.ts';
import type { FromWorker } from '../../../src/cluster/protocol.ts';
import { LogStorage } from '../../../src/cluster/shard/log-storage.ts';
import { LogBudget } from '../../../src/cluster/snapshot/log-budget.ts';
import { ShardTransport } from '../../../src/cluster/transport.ts';
import { native } from '../../../src/native/addon.ts';
import { FrameKind } from '../../../src/net/codec/frame.ts';
import type { ReadIndex } from '../../../src/raft/types.ts';
import { encodeControl, encodePayload, encodeTime } from '../../support/payloads.ts';
import { ENVELOPE, TestPeer, timeAt } from '../test-peer.ts';

const TIME = timeAt();

const barriers = (posted: readonly FromWorker[]) => posted.filter(({ type }) => type === 'barriers');
const questions = (peer: TestPeer) =>
  peer.messages().filter((message): message is ReadIndex => message.type === 'readIndex');

/** Time passes, while the leader sends its heartbeats. */
function pass(peer: TestPeer, ms: number): void {
  for (let passed = 0; passed < ms; passed += 100) {
    peer.heartbeat(false);
    peer.tick(100);
  }
}

/** A single voter, and a function that sets whether the queue of its disk is full. */
async function leaderWithDisk() {
  const peer = await TestPeer.leader({ voters: 1 });
  using bytes = vi.spyOn(LogStorage.prototype, 'bytes', 'get');
  peer.driver.status();
  const log = bytes.mock.contexts[0] as LogStorage;
  const setFull = (full: boolean): void => {
    Object.assign(log, { full });
    peer.driver.flush();
  };
  return { peer, setFull };
}

describe('a shard driver', () => {
  it('becomes ready without any write once it has caught up with the leader', async () => {
    expect((await TestPeer.follower()).posted).toContainEqual({ type: 'ready', shard: 0 });
  });

  it("is not ready until the leader holds a lease, because a new leader's commit index may be 0", async () => {
    const peer = await new TestPeer().begin();
    peer.heartbeat(false);
    expect(peer.posted).not.toContainEqual({ type: 'ready', shard: 0 });
    peer.heartbeat(true);
    expect(peer.posted).toContainEqual({ type: 'ready', shard: 0 });
  });

  it('starts barrier ids at random, so that a reply meant for an earlier run confirms none', async () => {
    const firstId = async (random: number) => {
      const peer = await TestPeer.follower({ random });
      peer.driver.barrier();
      return questions(peer)[0]?.id;
    };
    expect(await firstId(1)).toBeGreaterThan(0);
    expect(await firstId(1)).not.toBe(await firstId(2));
  });

  it('accepts a late reply to a read that it has retried', async () => {
    const peer = await TestPeer.follower();
    const { driver, posted, clock } = peer;
    driver.barrier();
    clock.pass(1_100);
    peer.heartbeat();
    driver.tick();
    const asked = questions(peer);
    expect(asked).toHaveLength(2);
    peer.message({ type: 'readIndexReply', ...ENVELOPE, id: asked[0]?.id ?? 0, index: 0 });
    expect(barriers(posted)).toHaveLength(1);
  });

  it('resumes a waiting read when a snapshot covers its index', async () => {
    const peer = await TestPeer.follower();
    peer.driver.barrier();
    peer.message({ type: 'readIndexReply', ...ENVELOPE, id: questions(peer)[0]?.id ?? 0, index: 10 });
    expect(barriers(peer.posted)).toEqual([]);
    peer.installSnapshot(10);
    expect(barriers(peer.posted)).toEqual([{ type: 'barriers', shard: 0, count: 1, failure: undefined }]);
  });

  it('retries a read with the next leader if it is waiting for an entry that may be lost', async () => {
    const peer = await TestPeer.follower();
    peer.driver.barrier();
    peer.message({ type: 'readIndexReply', ...ENVELOPE, id: questions(peer)[0]?.id ?? 0, index: 10 });
    peer.message({ ...peer.appendOf(), term: 2, entries: [] });
    peer.tick(20);
    const id = questions(peer).at(-1)?.id ?? 0;
    peer.message({ type: 'readIndexReply', ...ENVELOPE, term: 2, id, index: 0 });
    expect(barriers(peer.posted)).toEqual([{ type: 'barriers', shard: 0, count: 1, failure: undefined }]);
  });

  it.each([
    ['no leader confirmed the read', false],
    ['to apply earlier writes', true],
  ])('names what a late read has waited for: %s', async (reason, isConfirmed) => {
    const peer = await TestPeer.follower();
    peer.driver.barrier();
    const id = questions(peer)[0]?.id ?? 0;
    if (isConfirmed) peer.message({ type: 'readIndexReply', ...ENVELOPE, id, index: 10 });
    pass(peer, 10_000);
    const failure = { code: 'TIMEOUT', message: expect.stringContaining(reason) };
    expect(barriers(peer.posted)).toMatchObject([{ failure }]);
  });

  it('times out each read separately, even if an earlier read is still waiting', async () => {
    const peer = await TestPeer.follower();
    const { driver, posted } = peer;
    driver.barrier();
    peer.tick(9_999);
    driver.barrier();
    peer.tick(1);
    expect(barriers(posted)).toMatchObject([{ count: 1, failure: {} }]);
    peer.tick(9_998);
    expect(barriers(posted)).toHaveLength(1);
    peer.tick(1);
    expect(barriers(posted)).toHaveLength(2);
  });

  it('skips queued entries that a snapshot covers', async () => {
    const peer = await TestPeer.follower();
    await peer.driver.holdApply();
    peer.message(peer.appendOf(encodeTime(1, TIME), encodeTime(1, TIME)));
    expect(peer.driver.applied).toBe(0);
    peer.installSnapshot(10);
    peer.driver.releaseApply();
    peer.run();
    expect(peer.driver.applied).toBe(10);
  });

  it('gives up its lease before it sends the leadership transfer message (E9)', async () => {
    const { driver, machine, network } = await TestPeer.leader();
    expect(driver.status().hasLeaderLease).toBe(true);
    const leases: number[] = [];
    machine.publishLease = (until) => leases.push(until);
    const whenSent: (number | undefined)[] = [];
    network.onSend = () => whenSent.push(leases.at(-1));
    expect(driver.transfer(2)).toBe(true);
    expect(whenSent).toEqual([0]);
  });

  it('retries a lost read index request', async () => {
    const peer = await TestPeer.follower();
    peer.driver.barrier();
    expect(questions(peer)).toHaveLength(1);
    pass(peer, 1_200);
    expect(questions(peer)).toHaveLength(2);
  });

  it('resends a request only if the leader is missing it, however long it takes', async () => {
    const peer = await TestPeer.follower();
    const sizes = () => peer.sent(FrameKind.propose).map(({ length }) => Math.floor(length / 1_000));
    peer.network.isConnected = false;
    peer.driver.flush();
    await peer.submit(['SET', 'k', 'x'.repeat(5_000)]);
    pass(peer, 500);
    expect(sizes()).toEqual([]);
    peer.network.isConnected = true;
    pass(peer, 3_500);
    expect(sizes()).toEqual([5, 0, 0]);

    const [open, , inquiry] = peer.proposals().flat() as [Buffer, Buffer, Buffer];
    peer.message(peer.appendOf(encodePayload(1, TIME, [0, 0], [open, inquiry])));
    expect(sizes()).toEqual([5, 0, 0, 5]);
    pass(peer, 60_000);
    expect(sizes()).toEqual([5, 0, 0, 5, 0, 0, 0, 0]);
  });

  it('resends once per series of refusals, and backs off further each time (X3)', async () => {
    const peer = await TestPeer.follower();
    const { driver } = peer;
    const copies = () => peer.proposals().length;
    await peer.submit(['SET', 'k', 'v']);
    for (let refusal = 0; refusal < 5; refusal++) {
      driver.refused(2);
      peer.tick(10);
    }
    expect(copies()).toBe(1);
    peer.tick(10);
    expect(copies()).toBe(2);

    driver.refused(2);
    peer.tick(30);
    expect(copies()).toBe(2);
    peer.tick(10);
    expect(copies()).toBe(3);
  });

  it('neither stores nor skips an entry from a newer cluster version (V3)', async () => {
    const peer = await TestPeer.follower();
    const append = peer.appendOf(encodeTime(native.clusterVersions.newest + 1, TIME));
    expect(() => peer.message(append)).toThrow(
      expect.objectContaining({
        code: 'VERSION',
        message: expect.stringContaining('entry 1 has cluster version'),
      }),
    );
    expect([peer.log.lastIndex, peer.driver.applied]).toEqual([0, 0]);
  });

  it('appends nothing while one of its own requests is slow', async () => {
    const peer = await TestPeer.leader({ voters: 1 });
    const { driver, machine } = peer;
    machine.slow = true;
    await peer.submit(['SET', 'k', 'v']);
    const { lastIndex } = driver.raft.status();
    for (let second = 0; second < 60; second++) {
      peer.tick(1_000);
    }
    expect(driver.applying).toBe(true);
    expect(driver.raft.status().lastIndex).toBe(lastIndex);
  });

  it('ignores a digest meant for the leader, but acts on a divergence verdict', async () => {
    const peer = await TestPeer.follower();
    const { driver } = peer;
    const report = { index: 5, digest: 'other' };
    driver.onDigestReport(3, report);
    expect(() => driver.onDigestReport(2, { ...report, differs: true })).toThrow(DivergenceError);
  });

  it('appends held-back requests once the disk has room', async () => {
    const { peer, setFull } = await leaderWithDisk();
    setFull(true);
    await peer.submit(['SET', 'k', 'v']);
    expect(peer.log.lastIndex).toBe(1);
    setFull(false);
    await peer.turn();
    expect(peer.replies).toEqual(['OK']);
  });

  it('adds no clock entries to a full queue', async () => {
    const { peer, setFull } = await leaderWithDisk();
    await peer.submit(['SET', 'k', 'v', 'PX', '1']);
    const { lastIndex } = peer.log;
    setFull(true);
    for (let i = 0; i < 10; i++) peer.tick(30);
    expect(peer.log.lastIndex).toBe(lastIndex);
    setFull(false);
    peer.tick(30);
    expect(peer.log.lastIndex).toBe(lastIndex + 1);
  });

  it.each(['member', 'replica'])(
    'retains the log that follows a snapshot being sent to a %s',
    async (peerKind) => {
      const peer = await TestPeer.leader({}, [2]);
      const { driver } = peer;
      const isReplica = vi.spyOn(ShardTransport.prototype, 'isReplica');
      onTestFinished(() => isReplica.mockRestore());
      isReplica.mockImplementation((id) => id === 3 && peerKind === 'replica');
      for (let i = 0; i < 20; i++) {
        await peer.submit(['SET', 'k', 'x'.repeat(1_000)]);
        peer.message(peer.acknowledgement());
      }
      const { lastIndex } = driver.raft.status();
      expect(driver.applied).toBe(lastIndex);
      const entryId = { index: lastIndex, term: 1 };
      driver.compact(entryId, new LogBudget(1_000, 1).allowanceOf(0), new Map([[3, 5]]));
      expect([driver.raft.termAt(4), driver.raft.termAt(5)]).toEqual([undefined, 1]);
      driver.compact(entryId, new LogBudget(1_000, 1).allowanceOf(0), new Map());
      expect(driver.raft.termAt(lastIndex - 5)).toBeUndefined();
    },
  );

  it('retains the log tail after a snapshot', async () => {
    const peer = await TestPeer.leader({ voters: 1 });
    const { driver } = peer;
    for (let i = 0; i < 20; i++) {
      await peer.submit(['SET', 'k', 'x'.repeat(1_000)]);
    }
    const { lastIndex } = driver.raft.status();
    expect(lastIndex).toBe(21);
    driver.compact({ index: lastIndex, term: 1 }, new LogBudget(20_000, 1).allowanceOf(0), new Map());
    expect(driver.raft.termAt(lastIndex - 3)).toBe(1);
    expect(driver.raft.termAt(lastIndex - 10)).toBeUndefined();
  });

  it('takes part in the protocol while an entry is being executed', async () => {
    const peer = await TestPeer.follower();
    const { driver, machine, posted } = peer;
    const payloadOf = (session: number) =>
      encodePayload(1, TIME, [0, 0], [encodeControl('HOLDFAST.SESSION', 'OPEN', session, 0)]);
    machine.slow = true;
    peer.message(peer.appendOf(...[1, 2, 3].map(payloadOf)));
    expect(driver.applying).toBe(true);
    peer.tick(1_000);
    const vote = { from: 3, to: 1, term: 2, lastIndex: 3, lastTerm: 1, transfer: false };
    peer.message({ type: 'vote', ...vote });
    expect(peer.messages()).toContainEqual(
      expect.objectContaining({ type: 'voteReply', to: 3, granted: true }),
    );
    expect(driver.applied).toBe(0);
    const unchanging = driver.holdApply();
    machine.finish();
    peer.run();
    await unchanging;
    expect([driver.applied, driver.applying]).toEqual([1, false]);
    driver.releaseApply();
    peer.run();
    machine.slow = false;
    machine.finish();
    peer.run();
    expect(driver.applied).toBe(3);
    expect(posted).not.toContainEqual(expect.objectContaining({ type: 'fault' }));
  });

  it('reports the index of an entry that runs for more than 5 s, once', async () => {
    const peer = await TestPeer.leader({ voters: 1 });
    const { driver, machine, posted } = peer;
    const reports = () => posted.filter((sent) => sent.type === 'event' && sent.event.event === 'slowEntry');
    machine.slow = true;
    await peer.submit(['SET', 'k', 'v']);
    peer.tick(4_900);
    expect(reports()).toEqual([]);
    peer.tick(200);
    peer.tick(6_000);
    expect(reports()).toEqual([
      { type: 'event', event: { event: 'slowEntry', shard: 0, index: driver.applied + 1 } },
    ]);
  });

  it('drops the outcomes of an entry if its session ended while it was being executed', async () => {
    const peer = await TestPeer.leader({ voters: 1 });
    const { driver, machine } = peer;
    machine.slow = true;
    await peer.submit(['SET', 'k', 'v']);
    expect(driver.applying).toBe(true);
    // A new session starts when more than 1,024 chunks have timed out.
    for (let i = 0; i < 1_024; i++) await peer.submit(['SET', 'k', 'v']);
    peer.tick(60_000);
    await peer.submit(['ECHO', 'own']);
    machine.slow = false;
    machine.finish();
    peer.run();
    await peer.turn();
    expect(peer.replies).toEqual([...Array(1_025).fill(expect.stringMatching(/TIMEOUT|NO_QUORUM/)), 'own']);
  });

  it('resumes the group clock from a snapshot', async () => {
    const peer = await TestPeer.follower();
    peer.installSnapshot(10, TIME);
    peer.driver.campaign();
    peer.message({ type: 'voteReply', ...ENVELOPE, term: 2, granted: true, promiseRemaining: 0 });
    // Until the promise to the earlier leader has ended.
    peer.tick(400);
    peer.message({ ...peer.acknowledgement(), index: 11 });
    expect(peer.machine.applied).toBe(11);
    expect(peer.machine.save().time.groupMs).toBe(TIME.groupMs);
  });

  it("converts absolute times using the leader's wall clock (TD2)", async () => {
    const hourMs = 3_600_000;
    const peer = await TestPeer.leader({ voters: 1 });
    const { clock } = peer;
    clock.wallMs += hourMs;
    await peer.submit(['SET', 'k', 'v', 'PXAT', `${clock.wallMs + 10_000}`]);
    clock.wallMs -= 2 * hourMs;
    await peer.submit(['PEXPIRETIME', 'k']);
    await peer.submit(['PTTL', 'k']);
    expect(peer.replies).toEqual(['OK', clock.wallMs + 10_000, 10_000]);
  });

  it("advances its clock with a leader's first entry, before any read (TD8)", async () => {
    const peer = await new TestPeer({ voters: 1 }).begin();
    peer.log.native.recoverClock(peer.clock.now(), TIME, false);
    peer.tick(10);
    expect(peer.machine.applied).toBe(1);
    expect(peer.machine.save().time).toMatchObject({ groupMs: 1_700_000_000_010, addedMs: 1e11 });
  });
});
