/** A shard's host on the real core and the real keyspace; time, peers and disk are the test's. */
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { DivergenceError } from '../../src/cluster/comparison.js';
import {
  decodeProposal,
  encodeControl,
  encodePayload,
  encodeTime,
  RequestWriter,
} from '../../src/cluster/entry-payload.js';
import type { FromWorker } from '../../src/cluster/protocol.js';
import { GroupClock, type GroupTime } from '../../src/cluster/shard/group-clock.js';
import { Session } from '../../src/cluster/shard/session.js';
import { ShardHost } from '../../src/cluster/shard/shard-host.js';
import { MemoryLog, type ShardLog } from '../../src/cluster/shard/shard-log.js';
import { Replica } from '../../src/cluster/shard/state-machine.js';
import { LogBudget } from '../../src/cluster/snapshot/log-budget.js';
import { type Network, ShardTransport } from '../../src/cluster/transport.js';
import { Alarm } from '../../src/cluster/worker/alarm.js';
import { native } from '../../src/native/addon.js';
import { FrameKind } from '../../src/net/codec/frame.js';
import { decodeMessage } from '../../src/net/codec/message-codec.js';
import { TIMERS } from '../../src/raft/limits.js';
import { Raft } from '../../src/raft/raft.js';
import type { MemberId, Message, Persist, ReadIndex } from '../../src/raft/types.js';
import { configurationOf } from '../raft/cluster.js';
import { TestClock } from './test-clock.js';

const HEADER_BYTES = 12;
const TIME: GroupTime = {
  groupMs: 1_600_000_000_000,
  wallMs: 1_600_000_000_000,
  trustedMs: 1_600_000_000_000,
  addedMs: 0,
  outagePending: false,
};

/** A log on a disk that is as slow as the test requires. */
class SlowLog extends MemoryLog implements ShardLog {
  override full = false;
  #waiting: Persist[] = [];
  slow = false;

  override append(persist: Persist): void {
    if (this.slow) this.#waiting.push(persist);
    else super.append(persist);
  }

  finish(): void {
    this.slow = false;
    this.full = false;
    for (const persist of this.#waiting.splice(0)) super.append(persist);
  }
}

/** A replica that executes its entries when the test allows it. */
class SlowReplica extends Replica {
  slow = false;
  #begun: Parameters<Replica['apply']> | undefined;

  override apply(...entry: Parameters<Replica['apply']>): ReturnType<Replica['apply']> {
    if (!this.slow) return super.apply(...entry);
    expect(this.#begun, 'one entry at a time').toBeUndefined();
    this.#begun = entry;
    return 'pending';
  }

  override collect(): ReturnType<Replica['collect']> {
    const begun = this.#begun ?? expect.fail('no entry has begun');
    this.#begun = undefined;
    const outcomes = super.apply(...begun);
    return outcomes === 'pending' ? super.collect() : outcomes;
  }
}

const replicas: number[] = [];
afterEach(() => {
  for (const replica of replicas.splice(0)) native.replicaClose(replica);
});

const open = (voters: readonly MemberId[], random32 = () => 1) => {
  const replica = native.replicaCreate();
  replicas.push(replica);
  const machine = new SlowReplica(replica, 60_000);
  const posted: FromWorker[] = [];
  const sent: { kind: number; body: Buffer }[] = [];
  const way = { open: true, onSend: () => {} };
  const network: Network = {
    connected: new Map(),
    members: undefined,
    setMembers: () => {},
    isUp: () => true,
    hasCapacity: () => way.open,
    send: (_to, _connection, frame) => {
      const bytes = Buffer.from(frame);
      way.onSend();
      sent.push({ kind: bytes.readUInt8(5), body: bytes.subarray(HEADER_BYTES) });
      return true;
    },
    sendHeartbeat: () => true,
  };
  const clock = Object.assign(new TestClock(1_000), { random32 });
  const groupClock = new GroupClock(clock);
  let sessions = 76;
  const log = new SlowLog();
  const nothing = { index: 0, term: 0 };
  const raft = new Raft({
    configuration: configurationOf(voters),
    id: 1,
    timers: TIMERS,
    random: () => 0.5,
    now: clock.nowMs,
    restarted: false,
    entries: [],
    hardState: { term: 0, vote: 0 },
    snapshot: nothing,
    time: () => encodeTime(1, groupClock.read()),
  });
  const host = new ShardHost({
    shard: 0,
    raft,
    machine,
    log,
    timeoutMs: 10_000,
    failFast: false,
    readLeases: true,
    alarm: new Alarm(clock, () => {}),
    session: new Session(() => ++sessions),
    transport: new ShardTransport(0, network),
    clock,
    groupClock,
    post: (message) => posted.push(message),
    freshness: new Float64Array(1),
    sendSnapshot: () => {},
    guard: (work) => work(),
  });
  const tick = (ms: number) => {
    clock.pass(ms);
    host.tick();
  };
  const messages = (): Message[] =>
    sent.filter(({ kind }) => kind === FrameKind.message).map(({ body }) => decodeMessage(body));
  return {
    host,
    raft,
    machine,
    log,
    posted,
    sent,
    way,
    tick,
    messages,
    now: () => clock.nowMs,
    clock,
    groupClock,
  };
};

const time = new Uint8Array(0);
/** From member 2, the leader of term 1, without `sentAt` and `leased`. */
const HEARTBEAT = {
  type: 'heartbeat',
  from: 2,
  to: 1,
  term: 1,
  commit: 0,
  readRound: 0,
  echoAt: 0,
  time,
} as const;

/** A follower of member 2 in term 1. */
const follow = () => {
  const opened = open([1, 2, 3]);
  const { host, now } = opened;
  const envelope = { from: 2, to: 1, term: 1 } as const;
  host.message({ ...HEARTBEAT, sentAt: now(), leased: true });
  return { ...opened, envelope };
};

const request = (...argv: string[]): Uint8Array => {
  const writer = new RequestWriter();
  writer.write(argv);
  return writer.take();
};

const turn = () => new Promise((resolve) => setImmediate(resolve));
const outcomes = (posted: readonly FromWorker[]) => posted.filter(({ type }) => type === 'outcomes').length;
const barriers = (posted: readonly FromWorker[]) => posted.filter(({ type }) => type === 'barriers');

describe('a host', () => {
  it('is ready when its leader has nothing that is new to it, and nothing is written', () => {
    expect(follow().posted).toContainEqual({ type: 'ready', shard: 0 });
  });

  it('is not ready before its leader holds a lease: the commit index of a new leader may be 0', () => {
    const { host, posted, now } = open([1, 2, 3]);
    host.message({ ...HEARTBEAT, sentAt: now(), leased: false });
    expect(posted).not.toContainEqual({ type: 'ready', shard: 0 });
    host.message({ ...HEARTBEAT, sentAt: now(), leased: true });
    expect(posted).toContainEqual({ type: 'ready', shard: 0 });
  });

  it('numbers its read barriers from a random id, so that no reply to an earlier run confirms one', () => {
    const firstId = (random: number): number | undefined => {
      const { host, messages, now } = open([1, 2, 3], () => random);
      host.message({ ...HEARTBEAT, sentAt: now(), leased: true });
      host.barrier();
      return messages().find((message): message is ReadIndex => message.type === 'readIndex')?.id;
    };
    expect(firstId(1)).toBeGreaterThan(0);
    expect(firstId(1)).not.toBe(firstId(2));
  });

  it('accepts the late reply to a read that it has repeated', () => {
    const { host, posted, messages, envelope, now, clock } = follow();
    host.barrier();
    clock.pass(1_100);
    host.message({ ...HEARTBEAT, sentAt: now(), leased: true });
    host.tick();
    const asked = messages().filter((message): message is ReadIndex => message.type === 'readIndex');
    expect(asked).toHaveLength(2);
    host.message({ type: 'readIndexReply', ...envelope, id: asked[0]?.id ?? 0, index: 0 });
    expect(barriers(posted)).toHaveLength(1);
  });

  it('lets a read go on that waited for what a snapshot brought', () => {
    const { host, raft, machine, posted, messages, envelope, now } = follow();
    host.barrier();
    const asked = messages().find((message): message is ReadIndex => message.type === 'readIndex');
    host.message({ type: 'readIndexReply', ...envelope, id: asked?.id ?? 0, index: 10 });
    expect(barriers(posted)).toEqual([]);
    const mark = { index: 10, term: 1 };
    host.holdApply();
    expect(raft.installSnapshot(now(), mark)).toBe('dropLog');
    machine.restore(mark, machine.save());
    host.snapshotLoaded(mark, { time: machine.save().time, configuration: configurationOf([1, 2]) });
    host.releaseApply();
    expect(barriers(posted)).toEqual([{ type: 'barriers', shard: 0, count: 1, failure: undefined }]);
  });

  it('rejects each read after its own time, also if an earlier read waits', () => {
    const { host, posted, tick } = follow();
    host.barrier();
    tick(9_999);
    host.barrier();
    tick(1);
    expect(barriers(posted)).toMatchObject([{ count: 1, failure: {} }]);
    tick(9_998);
    expect(barriers(posted)).toHaveLength(1);
    tick(1);
    expect(barriers(posted)).toHaveLength(2);
  });

  it('applies no waiting entry that a snapshot contains', () => {
    const { host, raft, machine, envelope, now } = follow();
    host.holdApply();
    const noop = (index: number) => ({ index, term: 1, kind: 'noop', data: time }) as const;
    const append = { ...envelope, prevIndex: 0, prevTerm: 0, commit: 2, sentAt: now() };
    host.message({ type: 'append', quiet: false, ...append, entries: [noop(1), noop(2)] });
    const mark = { index: 10, term: 1 };
    expect(raft.installSnapshot(now(), mark)).toBe('dropLog');
    machine.restore(mark, machine.save());
    host.snapshotLoaded(mark, { time: machine.save().time, configuration: configurationOf([1, 2]) });
    host.releaseApply();
    expect(host.applied).toBe(10);
  });

  it('ends its lease before it sends the message that hands leadership over (E9)', () => {
    const { host, machine, way, tick, now } = open([1, 2, 3]);
    host.campaign();
    const envelope = { from: 2, to: 1, term: 1 } as const;
    host.message({ type: 'voteReply', ...envelope, granted: true, promiseRemaining: 0 });
    tick(10);
    const ack = { ok: true, index: 1, hintIndex: 0, hintTerm: 0, sentAt: now() };
    const leases: number[] = [];
    machine.publishLease = (until) => leases.push(until);
    host.message({ type: 'appendReply', ...envelope, ...ack });
    expect(leases.at(-1)).toBeGreaterThan(now());
    const whenSent: (number | undefined)[] = [];
    way.onSend = () => whenSent.push(leases.at(-1));
    expect(host.transfer(2)).toBe(true);
    expect(whenSent).toEqual([0]);
  });

  it('asks again when the question of a read was lost', () => {
    const { host, messages, tick, envelope, now } = follow();
    const questions = () => messages().filter(({ type }) => type === 'readIndex').length;
    host.barrier();
    expect(questions()).toBe(1);
    for (let i = 0; i < 12; i++) {
      const heartbeat = { ...envelope, commit: 0, sentAt: now(), readRound: 0, leased: false, echoAt: 0 };
      host.message({ type: 'heartbeat', ...heartbeat, time: new Uint8Array(0) });
      tick(100);
    }
    expect(questions()).toBe(2);
  });

  it('sends a request once, however long it takes, and again when the leader lacks it', () => {
    const { host, sent, way, tick, envelope, now } = follow();
    const runs = () => sent.filter(({ kind }) => kind === FrameKind.propose).map(({ body }) => body);
    const sizes = () => runs().map(({ length }) => Math.floor(length / 1_000));
    const pass = (ms: number) => {
      for (let passed = 0; passed < ms; passed += 100) {
        const heartbeat = { ...envelope, commit: 0, sentAt: now(), readRound: 0, leased: false, echoAt: 0 };
        host.message({ type: 'heartbeat', ...heartbeat, time: new Uint8Array(0) });
        tick(100);
      }
    };
    way.open = false;
    host.requests(1, request('SET', 'k', 'x'.repeat(5_000)));
    pass(500);
    expect(sizes()).toEqual([]);
    way.open = true;
    pass(3_500);
    expect(sizes()).toEqual([5, 0, 0]);

    const [inquiry = expect.fail('it was sent')] = decodeProposal(runs()[1] ?? Buffer.alloc(0));
    const open = encodeControl('HOLDFAST.SESSION', 'OPEN', 77, 0);
    const data = encodePayload(1, TIME, [0, 0], [open, inquiry], false);
    const entries = [{ index: 1, term: 1, kind: 'normal', data } as const];
    const append = { ...envelope, prevIndex: 0, prevTerm: 0, commit: 1, sentAt: now(), entries };
    host.message({ type: 'append', quiet: false, ...append });
    expect(sizes()).toEqual([5, 0, 0, 5]);
    pass(60_000);
    expect(sizes()).toEqual([5, 0, 0, 5, 0, 0, 0, 0]);
  });

  it('sends its requests once for a series of refusals, and pauses longer each time (X3)', () => {
    const { host, sent, tick } = follow();
    const copies = () => sent.filter(({ kind }) => kind === FrameKind.propose).length;
    host.requests(1, request('SET', 'k', 'v'));
    for (let refusal = 0; refusal < 5; refusal++) {
      host.refused(2);
      tick(10);
    }
    expect(copies()).toBe(1);
    tick(10);
    expect(copies()).toBe(2);

    host.refused(2);
    tick(30);
    expect(copies()).toBe(2);
    tick(10);
    expect(copies()).toBe(3);
  });

  it('neither stores nor skips an entry of a later cluster version (V3)', () => {
    const { host, log, envelope, now } = follow();
    const data = encodePayload(native.clusterVersions.newest + 1, TIME, [0, 0], []);
    const entries = [{ index: 1, term: 1, kind: 'normal', data } as const];
    const append = { ...envelope, prevIndex: 0, prevTerm: 0, commit: 1, sentAt: now(), entries };
    expect(() => host.message({ type: 'append', quiet: false, ...append })).toThrow(
      expect.objectContaining({
        code: 'VERSION',
        message: expect.stringContaining('entry 1 has cluster version'),
      }),
    );
    expect(log.bytes).toBe(0);
    expect(host.applied).toBe(0);
  });

  it('appends nothing while a request of its own takes long', async () => {
    const { host, machine, tick } = open([1]);
    tick(10);
    machine.slow = true;
    host.requests(1, request('SET', 'k', 'v'));
    await turn();
    const { lastIndex } = host.raft.status();
    for (let second = 0; second < 60; second++) {
      tick(1_000);
      await turn();
    }
    expect(host.applying).toBe(true);
    expect(host.raft.status().lastIndex).toBe(lastIndex);
  });

  it('takes a digest that was meant for a leader for nothing, and a verdict for what it is', () => {
    const { host } = follow();
    const report = { index: 5, digest: 'other' };
    host.compared(3, report);
    expect(() => host.compared(2, { ...report, differs: true })).toThrow(DivergenceError);
  });

  it('appends what waited for the disk when the disk has hasCapacity', async () => {
    const { host, log, posted, tick } = open([1]);
    tick(10);
    tick(10);
    log.slow = true;
    log.full = true;
    host.requests(1, request('SET', 'k', 'v'));
    await turn();
    expect(host.raft.status().lastIndex).toBe(1);
    log.finish();
    tick(10);
    await turn();
    expect(outcomes(posted)).toBe(1);
  });

  it('does not let the clock fill a queue that is full', async () => {
    const { host, log, tick } = open([1]);
    tick(10);
    host.requests(1, request('SET', 'k', 'v', 'PX', '1'));
    await turn();
    const { lastIndex } = host.raft.status();
    log.full = true;
    for (let i = 0; i < 10; i++) tick(30);
    expect(host.raft.status().lastIndex).toBe(lastIndex);
    log.finish();
    tick(30);
    expect(host.raft.status().lastIndex).toBe(lastIndex + 1);
  });

  it.each(['member', 'replica'])('keeps the log after a snapshot that is sent to a %s', async (role) => {
    const { host, raft, tick } = open([1, 2, 3]);
    const isReplica = vi.spyOn(ShardTransport.prototype, 'isReplica');
    onTestFinished(() => isReplica.mockRestore());
    isReplica.mockImplementation((id) => id === 3 && role === 'replica');
    host.campaign();
    const envelope = { from: 2, to: 1, term: 1 } as const;
    host.message({ type: 'voteReply', ...envelope, granted: true, promiseRemaining: 0 });
    tick(10);
    expect(host.leads).toBe(true);
    for (let i = 0; i < 20; i++) {
      host.requests(1, request('SET', 'k', 'x'.repeat(1_000)));
      await turn();
      const index = raft.status().lastIndex;
      host.message({
        type: 'appendReply',
        ...envelope,
        ok: true,
        index,
        hintIndex: 0,
        hintTerm: 0,
        sentAt: 0,
      });
    }
    const { lastIndex } = raft.status();
    expect(host.applied).toBe(lastIndex);
    const mark = { index: lastIndex, term: 1 };
    host.compact(mark, new LogBudget(1_000, 1).allowanceOf(0), new Map([[3, 5]]));
    expect([raft.termAt(4), raft.termAt(5)]).toEqual([undefined, 1]);
    host.compact(mark, new LogBudget(1_000, 1).allowanceOf(0), new Map());
    expect(raft.termAt(lastIndex - 5)).toBeUndefined();
  });

  it('keeps the newest part of the log after a snapshot', async () => {
    const { host, raft, tick } = open([1]);
    tick(10);
    for (let i = 0; i < 20; i++) {
      host.requests(1, request('SET', 'k', 'x'.repeat(1_000)));
      await turn();
    }
    const { lastIndex } = raft.status();
    expect(lastIndex).toBe(21);
    host.compact({ index: lastIndex, term: 1 }, new LogBudget(20_000, 1).allowanceOf(0), new Map());
    expect(raft.termAt(lastIndex - 3)).toBe(1);
    expect(raft.termAt(lastIndex - 10)).toBeUndefined();
  });

  it('takes part in the protocol while an entry is being executed', async () => {
    const { host, machine, posted, messages, tick, envelope, now } = follow();
    const entry = (index: number) => {
      const data = encodePayload(
        1,
        TIME,
        [0, 0],
        [encodeControl('HOLDFAST.SESSION', 'OPEN', index, 0)],
        false,
      );
      return { index, term: 1, kind: 'normal', data } as const;
    };
    machine.slow = true;
    const append = { ...envelope, prevIndex: 0, prevTerm: 0, commit: 3, sentAt: now() };
    host.message({ type: 'append', quiet: false, ...append, entries: [entry(1), entry(2), entry(3)] });
    expect(host.applying).toBe(true);
    tick(1_000);
    const vote = { from: 3, to: 1, term: 2, lastIndex: 3, lastTerm: 1, transfer: false };
    host.message({ type: 'vote', ...vote });
    expect(messages()).toContainEqual(expect.objectContaining({ type: 'voteReply', to: 3, granted: true }));
    expect(host.applied).toBe(0);
    const unchanging = host.holdApply();
    machine.onFinished();
    await unchanging;
    expect([host.applied, host.applying]).toEqual([1, false]);
    host.releaseApply();
    machine.slow = false;
    machine.onFinished();
    expect(host.applied).toBe(3);
    expect(posted).not.toContainEqual(expect.objectContaining({ type: 'fault' }));
  });

  it('reports the index of an entry that runs for more than 5 s, once', async () => {
    const { host, machine, posted, tick } = open([1]);
    const reports = () => posted.filter((sent) => sent.type === 'event' && sent.event.event === 'slowEntry');
    tick(10);
    machine.slow = true;
    host.requests(1, request('SET', 'k', 'v'));
    await turn();
    tick(4_900);
    expect(reports()).toEqual([]);
    tick(200);
    tick(6_000);
    expect(reports()).toEqual([
      { type: 'event', event: { event: 'slowEntry', shard: 0, index: host.applied + 1 } },
    ]);
  });

  it('drops the outcomes of an entry if its session ended while it was being executed', async () => {
    const { host, machine, posted, tick } = open([1]);
    tick(10);
    machine.slow = true;
    host.requests(1, request('SET', 'k', 'v'));
    await turn();
    expect(host.applying).toBe(true);
    // A new session starts when more than 1,024 chunks have timed out.
    for (let i = 0; i < 1_024; i++) host.requests(1, request('SET', 'k', 'v'));
    tick(60_000);
    host.requests(1, request('SET', 'k', 'w'));
    await turn();
    machine.slow = false;
    machine.onFinished();
    await vi.waitFor(() => expect(posted.some(({ type }) => type === 'outcomes')).toBe(true));
    expect(posted.filter(({ type }) => type === 'outcomes')).toEqual([
      expect.objectContaining({ type: 'outcomes', base: 1_025 }),
    ]);
  });

  it('continues the group clock from a snapshot', async () => {
    const { host, raft, machine, tick, envelope, now } = follow();
    const mark = { index: 10, term: 1 };
    host.holdApply();
    raft.installSnapshot(now(), mark);
    machine.restore(mark, { ...machine.save(), time: TIME });
    host.snapshotLoaded(mark, { time: TIME, configuration: configurationOf([1, 2]) });
    host.releaseApply();
    host.campaign();
    host.message({ type: 'voteReply', ...envelope, term: 2, granted: true, promiseRemaining: 0 });
    // Until the promise to the earlier leader has ended.
    tick(400);
    const ack = { ok: true, index: 11, hintIndex: 0, hintTerm: 0, sentAt: now() };
    host.message({ type: 'appendReply', ...envelope, term: 2, ...ack });
    expect(machine.applied).toBe(11);
    expect(machine.save().time.groupMs).toBe(1_600_000_000_000);
  });

  it('converts absolute times by the wall clock of the leader (TD2)', async () => {
    const hourMs = 3_600_000;
    const { host, posted, clock, tick } = open([1]);
    tick(10);
    clock.wallMs += hourMs;
    host.requests(1, request('SET', 'k', 'v', 'PXAT', `${clock.wallMs + 10_000}`));
    await turn();
    clock.wallMs -= 2 * hourMs;
    host.requests(1, request('PEXPIRETIME', 'k'));
    host.requests(1, request('PTTL', 'k'));
    await turn();
    const outcomes = posted.flatMap((message) => (message.type === 'outcomes' ? [message.outcomes] : []));
    const replies = Buffer.concat(outcomes).toString('latin1');
    expect(replies).toContain(`:${clock.wallMs + 10_000}\r\n`);
    expect(replies).toContain(':10000\r\n');
  });

  it('moves its clock with the first entry of a leader, before any read (TD8)', () => {
    const opened = open([1]);
    opened.groupClock.recover(TIME, false);
    opened.tick(10);
    expect(opened.machine.applied).toBe(1);
    expect(opened.machine.save().time).toMatchObject({ groupMs: 1_700_000_000_010, addedMs: 1e11 });
  });
});
