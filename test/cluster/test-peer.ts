/**
 * A real shard worker with native logs, mailbox and state machines. The test acts as its clock, event loop
 * and peers.
 */
import { expect, onTestFinished } from 'vitest';
import type { ShardClient } from '../../src/cluster/app/client.ts';
import { Mailbox } from '../../src/cluster/app/mailbox.ts';
import { bootstrapOf } from '../../src/cluster/members/bootstrap.ts';
import { withPlacement } from '../../src/cluster/partial/bootstrap.ts';
import { PartialModeMachine } from '../../src/cluster/partial/worker/partial-machine.ts';
import { CallerId, type FromWorker, type WorkerSetup } from '../../src/cluster/protocol.ts';
import { type Platform, processPlatform } from '../../src/cluster/shard/platform.ts';
import type { ReplicatedLog } from '../../src/cluster/shard/replicated-log.ts';
import type { ShardDriver } from '../../src/cluster/shard/shard-driver.ts';
import type { Network } from '../../src/cluster/transport.ts';
import { ShardSet } from '../../src/cluster/worker/shard-set.ts';
import { type Argument, native } from '../../src/native/addon.ts';
import { type Frame, FrameDecoder, FrameKind } from '../../src/net/codec/frame.ts';
import { decodeMessage } from '../../src/net/codec/message-codec.ts';
import { checkOpenOptions, workerSettingsOf } from '../../src/options/open.ts';
import { Field } from '../../src/raft/native-log.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import {
  decodeFullMessage,
  encodeFullMessage,
  type FullAppend,
  type FullAppendReply,
  type FullMessage,
} from '../support/log-messages.ts';
import { decodeProposal } from '../support/payloads.ts';
import { TestClock } from './test-clock.ts';

export const TIMEOUT_MS = 10_000;
/** The peer under test is member 1. */
export const ENVELOPE = { from: 2, to: 1, term: 1 } as const;

/** The clocks of a leader that has had no outage. */
export const timeAt = (ms = 1_600_000_000_000) => ({
  groupMs: ms,
  wallMs: ms,
  trustedMs: ms,
  addedMs: 0,
  outagePending: false,
});

/** Executes the entries of a stepped log. */
class SteppedMachine extends PartialModeMachine {
  declare log: ReplicatedLog;
  /** While set, an entry runs until the test calls {@link finish}. */
  slow = false;
  finish = (): void => expect.fail('no entry has begun');
  /** While set, replaces the outcomes of each entry. */
  outcomes: Buffer | undefined;

  override follow(log: ReplicatedLog): void {
    super.follow(log);
    this.log = log;
  }

  override awaitEntry(onEnd: () => void): void {
    if (this.slow) this.finish = onEnd;
    else onEnd();
  }

  override finishEntry(now: number): void {
    const { index, kind, data } = this.log.entry(this.applied + 1);
    const payload = kind === 'configuration' ? null : data;
    const outcomes = native.machineApply(this.id, index, payload, this.log.get(Field.executing), 60_000);
    this.log.native.finishEntry(now, this.outcomes ?? (outcomes || undefined));
  }
}

/** Counts its wake-ups. The worker reacts to each one at once, as it does when it has a processor of its own. */
class CountingMailbox extends Mailbox {
  wakeUps = 0;
  readonly #peer: TestPeer;

  constructor(peer: TestPeer, machines: readonly number[], caller: CallerId) {
    super(machines, caller, (message) => peer.worker.onCallerMessage(message));
    this.#peer = peer;
  }

  protected override wake(): void {
    this.wakeUps++;
    this.#peer.worker.logDriver.advance();
  }

  override now(): number {
    return this.#peer.clock.now();
  }

  override defer(work: () => void): void {
    this.#peer.clock.defer(work);
  }
}

/** Records what is sent. */
class RecordingNetwork implements Network {
  readonly connected = new Map();
  readonly members = undefined;
  /** The frames of each write to a connection. */
  readonly writes: { to: MemberId; frames: Frame[] }[] = [];
  readonly congested = new Set<MemberId>();
  isConnected = true;
  onSend = (): void => {};
  setMembers = (): void => {};
  isUp = () => this.isConnected;
  hasCapacity = (to: MemberId) => !this.congested.has(to);
  sendHeartbeat = () => true;
  send: Network['send'] = (to, _, frame) => this.sendFrames(to, frame, frame.length);

  sendFrames(to: MemberId, bytes: Uint8Array, length: number): boolean {
    const frames: Frame[] = [];
    new FrameDecoder(length).push(Buffer.from(bytes.subarray(0, length)), (frame) => frames.push(frame));
    this.onSend();
    this.writes.push({ to, frames });
    return this.hasCapacity(to);
  }
}

interface PeerOptions {
  /** Default: 3. */
  readonly voters?: number;
  readonly shards?: number;
  readonly copies?: number;
  /** The result of each `random32`. */
  readonly random?: number;
  readonly lockedAtMs?: number;
  readonly platform?: Partial<Platform>;
}

/** Member 1 of a cluster. It stops at the end of the test. Methods without a shard refer to shard 0. */
export class TestPeer {
  readonly clock: TestClock;
  readonly network = new RecordingNetwork();
  readonly worker: ShardSet;
  /** By {@link CallerId}. */
  readonly mailboxes: readonly [CountingMailbox, CountingMailbox];
  readonly machine: SteppedMachine;
  readonly posted: FromWorker[] = [];
  /** The replies and error codes of {@link submit}, in the order of the requests. Pending ones are undefined. */
  readonly replies: unknown[] = [];
  readonly #deferred: (() => void)[] = [];
  readonly #options: PeerOptions;
  readonly #setup: WorkerSetup;

  constructor(options: PeerOptions = {}) {
    const { shards = 1, random = 2 ** 31, lockedAtMs = 0, copies } = options;
    this.#options = options;
    this.clock = Object.assign(new TestClock(1_000), {
      random32: () => random,
      defer: (work: () => void) => this.#deferred.push(work),
      after: () => () => {},
    });
    const machines = Array.from({ length: shards }, () => native.machineCreate());
    this.machine = new SteppedMachine(machines[0] ?? 0);
    const given = { name: 'a', peers: { a: '127.0.0.1:1' }, rollbackWindowMs: 0, timeoutMs: TIMEOUT_MS };
    this.#setup = {
      settings: { ...workerSettingsOf(checkOpenOptions(given)), shards, copies },
      pid: 1,
      runId: 'run',
      lockedAtMs,
      shards: machines.map((keyspace, shard) => ({ shard, keyspace })),
      freshness: new Float64Array(shards),
      watchesStaleness: new Uint8Array(1),
      lostData: false,
    };
    this.worker = new ShardSet(
      this.#setup,
      this.network,
      (message) => this.#post(message),
      () => {},
      {
        ...processPlatform,
        clock: this.clock,
        lendsLogs: false,
        logs: (machine) => native.steppedLogsOpen(machine),
        machine: (id) => (id === this.machine.id ? this.machine : new SteppedMachine(id)),
        ...options.platform,
      },
    );
    const mailboxOf = (caller: CallerId) => new CountingMailbox(this, machines, caller);
    this.mailboxes = [mailboxOf(CallerId.application), mailboxOf(CallerId.respWorker)];
    onTestFinished(async () => {
      if (this.machine.slow && this.driver.applying) this.machine.finish();
      await this.worker.stop();
      this.worker.logDriver.logs.close();
      for (const machine of machines) native.machineClose(machine);
    });
  }

  /** A follower of member 2 in term 1. */
  static async follower(options?: PeerOptions): Promise<TestPeer> {
    const peer = await new TestPeer(options).begin();
    peer.heartbeat();
    return peer;
  }

  /** The leader of all shards in term 1. `followers` have acknowledged its first entry. */
  static async leader(options: PeerOptions = {}, followers = [2, 3]): Promise<TestPeer> {
    const peer = await new TestPeer(options).begin();
    for (const { shard } of peer.#setup.shards) {
      peer.worker.driver(shard)?.campaign();
      if (options.voters === 1) continue;
      peer.message({ type: 'voteReply', ...ENVELOPE, granted: true, promiseRemaining: 0 }, shard);
      for (const from of followers) peer.message({ ...peer.acknowledgement(), from }, shard);
    }
    peer.tick(10);
    peer.network.writes.length = 0;
    return peer;
  }

  /** Opens the shards. A peer that has not `restarted` campaigns at once. */
  async begin(restarted = true): Promise<this> {
    const { shards, timers, limits, copies } = this.#setup.settings;
    const names = ['a', 'b', 'c'].slice(0, this.#options.voters);
    const members = names.map((name, at) => ({ id: at + 1, name, address: `127.0.0.1:${at + 1}` }));
    const version = native.clusterVersions.newest;
    const full = bootstrapOf(members, { shards, timers, version, limits: { ...limits } });
    const bootstrap = copies === undefined ? full : withPlacement(full, copies);
    await this.worker.begin({
      type: 'bootstrapped',
      bootstrap,
      self: 1,
      restarted,
      isSameBoot: false,
      incomplete: false,
    });
    return this;
  }

  get driver(): ShardDriver {
    return this.worker.driver(0) as ShardDriver;
  }

  get log(): ReplicatedLog {
    return this.machine.log;
  }

  client(caller: CallerId = CallerId.application, shard = 0): ShardClient {
    return this.mailboxes[caller]?.clients[shard] as ShardClient;
  }

  /** Does all deferred work, and passes the replies to the callers. Throws the failure of a faulted store. */
  run(): void {
    while (this.#deferred.length > 0) this.#deferred.shift()?.();
    for (const mailbox of this.mailboxes) mailbox.takeReplies();
    const fault = this.posted.find((message) => message.type === 'fault');
    if (fault !== undefined) throw Object.assign(new Error(), fault.failure);
  }

  /** Ends a turn of the event loop, in which callers have sent requests or wait for replies. */
  async turn(): Promise<void> {
    await undefined;
    this.run();
    await undefined;
  }

  tick(ms: number): void {
    this.clock.pass(ms);
    this.driver.tick();
    this.run();
  }

  /** Sends one request chunk of the application. */
  submit(...requests: (readonly Argument[])[]): Promise<void> {
    for (const argv of requests) {
      const at = this.replies.push(undefined) - 1;
      const record = (reply: unknown) => this.replies.splice(at, 1, reply);
      this.client()
        .request(argv, decodeText)
        .then(record, ({ code }) => record(code));
    }
    return this.turn();
  }

  /** Passes frames on as a connection does: first to the native log, and the rest to the worker. */
  receive(from: MemberId, bytes: Buffer): void {
    const { worker } = this;
    const onFrame = ({ kind, shard, body }: Frame) =>
      kind === FrameKind.message
        ? worker.message(shard, decodeMessage(body))
        : worker.frame(from, kind, shard, body);
    new FrameDecoder(bytes.length).push(bytes, onFrame, (...part) => worker.logDriver.receive(from, ...part));
    this.run();
  }

  message(message: FullMessage, shard = 0): void {
    this.receive(message.from, encodeFullMessage(shard, message));
  }

  /** Receives a heartbeat of member 2 for each shard. */
  heartbeat(leased = true): void {
    const fields = {
      commit: 0,
      readRound: 0,
      isResting: false,
      echoAt: 0,
      time: new Uint8Array(),
      sentAt: this.clock.now(),
      leased,
    };
    for (const { shard } of this.#setup.shards)
      this.worker.message(shard, { type: 'heartbeat', ...ENVELOPE, ...fields });
    this.run();
  }

  /** Returns the message by which member 2 appends and commits entries with these payloads. */
  appendOf(...payloads: Uint8Array[]): FullAppend {
    const { index: prevIndex, term: prevTerm } = this.log.last;
    const entries = payloads.map(
      (data, at) => ({ index: prevIndex + at + 1, term: 1, kind: 'normal', data }) as const,
    );
    const [commit, sentAt] = [prevIndex + entries.length, this.clock.now()];
    return { type: 'append', ...ENVELOPE, prevIndex, prevTerm, commit, sentAt, quiet: false, entries };
  }

  /** Returns the message by which member 2 acknowledges the whole log. */
  acknowledgement(): FullAppendReply {
    const sentAt = this.clock.now();
    return {
      type: 'appendReply',
      ...ENVELOPE,
      ...this.log.last,
      ok: true,
      hintIndex: 0,
      hintTerm: 0,
      sentAt,
    };
  }

  /** Installs a snapshot of the replica's present keys and sessions. */
  installSnapshot(index: number, time = this.machine.save().time): void {
    const { driver, machine } = this;
    const entryId = { index, term: 1 };
    void driver.holdApply();
    expect(driver.raft.installSnapshot(this.clock.now(), entryId)).toBe('dropLog');
    machine.restore(entryId, { ...machine.save(), time });
    driver.snapshotLoaded(entryId, { time, configuration: driver.raft.members.configuration });
    driver.releaseApply();
    this.run();
  }

  /** Returns the bodies of the sent frames of a kind. */
  sent(kind: FrameKind): Buffer[] {
    return this.network.writes.flatMap(({ frames }) =>
      frames.flatMap((frame) => (frame.kind === kind ? [frame.body] : [])),
    );
  }

  messages(): FullMessage[] {
    return this.sent(FrameKind.message).map(decodeFullMessage);
  }

  /** Returns the session batches of each sent proposal. */
  proposals(): Buffer[][] {
    return this.sent(FrameKind.propose).map(decodeProposal);
  }

  /** Returns the requests that were reported to get no reply. */
  abandoned() {
    return this.posted.flatMap((message) => (message.type === 'abandoned' ? message.abandoned : []));
  }

  #post(message: FromWorker): void {
    this.posted.push(message);
    if (message.type === 'abandoned') this.client(message.caller, message.shard).receive(message);
  }
}
