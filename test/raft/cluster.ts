import { frameHeaderBytes, splitFrames } from '../../src/net/codec/frame.ts';
import type { Configuration } from '../../src/raft/configuration.ts';
import type { Core } from '../../src/raft/core.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import { Condition, Field } from '../../src/raft/native-log.ts';
import { PartialHosting } from '../../src/raft/partial/partial-hosting.ts';
import { Raft } from '../../src/raft/raft.ts';
import type {
  Entry,
  EntryId,
  HardState,
  Limits,
  LogIndex,
  MemberId,
  Milliseconds,
  ReadState,
  Timers,
} from '../../src/raft/types.ts';
import {
  decodeFullMessage,
  encodeFullMessage,
  type FullMessage,
  packMessage,
  unpackMessage,
} from '../support/log-messages.ts';
import { type SteppedLog, steppedLog, takeWrite, type Write } from './stepped-log.ts';

/** R10: how long the leader of a series of writes delays a commit index. */
export const COMMIT_DELAY_MS = 2;
/** Each applied entry takes one step of the log. No test has this many. */
const STEPS_MAX = 50_000;
const FRAMES = Buffer.alloc(64 * 1024);

/** One peer under manual control: its disk and its state machine act when told to, or at once. */
export interface Member extends SteppedLog {
  readonly id: MemberId;
  readonly raft: Raft;
  /** When the log has to advance again. */
  advanceAt: Milliseconds;
  alive: boolean;
  /** On disk. */
  hardState: HardState;
  snapshot: EntryId;
  entries: Entry[];
  /** Given out and not on disk yet. */
  writes: Write[];
  /** Contents of the batches that were applied, in order. */
  applied: string[];
  leaseUntil: Milliseconds;
  readLeaseUntil: Milliseconds;
  /** Each `boundIndex` of the read lease, in order. */
  bounds: LogIndex[];
  reads: ReadState[];
  snapshots: MemberId[];
  /** Writes and applies happen at once. */
  autoSync: boolean;
  autoApply: boolean;
}

export type Filter = (message: FullMessage) => boolean;

interface ClusterOptions {
  /** Voters of the first configuration. */
  readonly peers?: number;
  /** Further processes, which do not vote at first. */
  readonly replicas?: number;
  readonly timers?: Partial<Timers>;
  readonly limits?: Partial<Limits>;
  /** Draws of all peers, in order, then again from the first. */
  readonly draws?: readonly number[];
  /** Whether a lease stands for a round of heartbeats. Default here: no, so that the rounds can be seen. */
  readonly leaseReads?: boolean;
  readonly unsynced?: boolean;
  /** Whether processes without a vote get the log only on request (rule H1). */
  readonly isPartialMode?: boolean;
}

/**
 * Cores with their native logs, without a network: frames wait until they are delivered or dropped, by hand. As in production,
 * a core is called only for its timers, for a frame that the log leaves to it, and when the log reports something.
 */
export class Cluster {
  readonly members: readonly Member[];
  readonly ids: readonly MemberId[];
  readonly bootstrap: Configuration;
  now: Milliseconds = 10_000;
  wire: FullMessage[] = [];
  /** Told of every frame that leaves. */
  onSend: (message: FullMessage) => void = () => {};
  /** The debug output of all cores. */
  readonly debugLines: string[] = [];
  readonly #options: ClusterOptions;
  readonly #text = new TextEncoder();
  #drawn = 0;

  constructor(options: ClusterOptions = {}) {
    this.#options = options;
    const { peers = 3, replicas = 0 } = options;
    this.ids = Array.from({ length: peers + replicas }, (_, at) => at + 1);
    this.bootstrap = configurationOf(this.ids.slice(0, peers));
    const fresh = { hardState: { term: 0, vote: 0 }, snapshot: { index: 0, term: 0 }, entries: [] };
    this.members = this.ids.map((id) => ({
      id,
      ...this.#start(id, { ...fresh, restarted: false }),
      advanceAt: this.now,
      alive: true,
      ...fresh,
      entries: [],
      writes: [],
      applied: [],
      leaseUntil: 0,
      readLeaseUntil: 0,
      bounds: [],
      reads: [],
      snapshots: [],
      autoSync: true,
      autoApply: true,
    }));
    if (replicas > 0) for (const id of this.ids) this.connect(id);
  }

  #start(
    id: MemberId,
    disk: { hardState: HardState; snapshot: EntryId; entries: readonly Entry[]; restarted: boolean },
    incomplete = false,
  ): SteppedLog & { raft: Raft } {
    const { limits, draws = [0.5], leaseReads = false, unsynced = false } = this.#options;
    const timers = { ...TIMERS, ...this.#options.timers };
    const { index: baseIndex, term: baseTerm } = disk.snapshot;
    const { logs, log, queue } = steppedLog(
      {
        ...limits,
        id,
        baseIndex,
        baseTerm,
        heartbeatMs: timers.heartbeatMs,
        isUnsynced: unsynced || incomplete,
      },
      this.#configurationAt(id, baseIndex),
      disk.entries,
    );
    const options = {
      id,
      log,
      timers,
      limits: limits ?? {},
      random: () => draws[this.#drawn++ % draws.length] ?? 0.5,
      now: this.now,
      leaseReads,
      unsynced,
      incomplete,
      hardState: disk.hardState,
      restarted: disk.restarted,
      debug: (line: string) => this.debugLines.push(`p${id} ${line}`),
    };
    const partial = (core: Core) => new PartialHosting(core, { isOnRequest: true, isDropped: false });
    const raft = new Raft(options, undefined, this.#options.isPartialMode ? partial : undefined);
    return { raft, logs, log, queue };
  }

  /** The configuration at a snapshot, which is part of the snapshot. */
  #configurationAt(id: MemberId, index: LogIndex): Configuration {
    return index === 0 ? this.bootstrap : this.raft(id).configurationAt(index);
  }

  member(id: MemberId): Member {
    const member = this.members[id - 1];
    if (member === undefined) throw new RangeError(`no member ${id}`);
    return member;
  }

  raft(id: MemberId): Raft {
    return this.member(id).raft;
  }

  /** Runs an input on a core and does what it asks for. */
  do<T>(id: MemberId, input: (raft: Raft) => T): T {
    const member = this.member(id);
    const result = input(member.raft);
    this.drain(member);
    return result;
  }

  drain(member: Member): void {
    this.#flush(member);
    this.#advance(member);
  }

  /** Advances the log until it has no work, like `LogDriver`. */
  #advance(member: Member): void {
    const { logs, log } = member;
    let steps = 0;
    do {
      if (++steps > STEPS_MAX) throw new Error(`the log of member ${member.id} never runs out of work`);
      member.advanceAt = logs.advance(this.now, this.now, true);
      while (logs.nextReceiver() !== 0) {
        const taken = logs.takeFrames(FRAMES);
        const bytes = typeof taken === 'number' ? Buffer.from(FRAMES.subarray(0, taken)) : taken;
        for (const frame of splitFrames(bytes))
          this.#send(decodeFullMessage(frame.subarray(frameHeaderBytes)));
      }
      logs.nextExecuting();
      if (member.autoApply && log.get(Field.executing) >= 0) this.#finishEntry(member);
      if (logs.nextReport() >= 0) this.#flush(member);
      const write = takeWrite(member.queue);
      if (write !== undefined) member.writes.push(write);
      if (member.autoSync) this.#sync(member);
    } while (member.advanceAt === Number.NEGATIVE_INFINITY);
  }

  /** Does what the core asks for, like `ShardDriver.flush`. */
  #flush(member: Member): void {
    if (member.log.get(Field.isPaused) === 1) member.log.native.resume(this.now);
    for (;;) {
      const ready = member.raft.ready(this.now);
      if (ready === undefined) break;
      if (ready.leaseUntil !== undefined) member.leaseUntil = ready.leaseUntil;
      member.readLeaseUntil = ready.readLease?.until ?? member.readLeaseUntil;
      if (ready.readLease?.boundIndex !== undefined) member.bounds.push(ready.readLease.boundIndex);
      for (const message of ready.messages) this.#send(unpackMessage(message));
      member.reads.push(...ready.reads);
      member.snapshots.push(...ready.snapshots);
    }
    member.log.set(Condition.reportsApplied, member.raft.awaitsApplied);
    member.advanceAt = Number.NEGATIVE_INFINITY;
  }

  #send(message: FullMessage): void {
    this.onSend(message);
    this.wire.push(message);
  }

  /** Makes the first `writes` outstanding writes durable. */
  sync(id: MemberId, writes = Number.POSITIVE_INFINITY): void {
    this.#sync(this.member(id), writes);
    this.drain(this.member(id));
  }

  #sync(member: Member, writes = Number.POSITIVE_INFINITY): void {
    for (const write of member.writes.splice(0, writes)) {
      if (write.hardState !== undefined) member.hardState = write.hardState;
      for (const entry of write.entries) {
        while ((member.entries.at(-1)?.index ?? 0) >= entry.index) member.entries.pop();
        member.entries.push(entry);
      }
      member.queue.finish(write.number);
      member.advanceAt = Number.NEGATIVE_INFINITY;
    }
  }

  /** Applies all committed entries. */
  apply(id: MemberId): void {
    const member = this.member(id);
    while (member.log.get(Field.executing) >= 0) {
      this.#finishEntry(member);
      this.#advance(member);
    }
  }

  #finishEntry(member: Member): void {
    const { kind, data } = member.log.entry(member.log.applied + 1);
    if (kind === 'normal') member.applied.push(new TextDecoder().decode(data));
    member.log.native.finishEntry(this.now, undefined);
    member.advanceAt = Number.NEGATIVE_INFINITY;
  }

  /** Lets time pass in steps of 5 ms. After each one, the timers of the living processes run if they are due. */
  pass(ms: Milliseconds, ticking: readonly MemberId[] = this.ids): void {
    const until = this.now + ms;
    while (this.now < until) {
      this.now = Math.min(until, this.now + 5);
      for (const id of ticking) if (this.member(id).alive) this.#runTimers(this.member(id));
    }
  }

  #runTimers(member: Member): void {
    if (this.now >= member.raft.wakeAt) this.do(member.id, (raft) => raft.tick(this.now));
    else if (this.now >= member.advanceAt) this.#advance(member);
  }

  /** Time passes and frames travel without loss. */
  run(ms: Milliseconds, ticking: readonly MemberId[] = this.ids): void {
    for (let passed = 0; passed < ms; passed += 5) {
      this.pass(5, ticking);
      this.deliver();
    }
  }

  /** Delivers what matches, and what that brings about, until nothing is left. */
  deliver(filter: Filter = () => true): FullMessage[] {
    const delivered: FullMessage[] = [];
    for (;;) {
      const at = this.wire.findIndex(filter);
      const [message] = at < 0 ? [] : this.wire.splice(at, 1);
      if (message === undefined) return delivered;
      delivered.push(message);
      this.give(message);
    }
  }

  /** Like {@link deliver}, and waits for a delayed commit index (R10). */
  settle(filter?: Filter): void {
    this.deliver(filter);
    this.pass(COMMIT_DELAY_MS);
    this.deliver(filter);
  }

  /** A frame arrives, once more perhaps. */
  give(message: FullMessage): void {
    const { from, to } = message;
    if (this.member(to).alive && !this.offer(from, to, encodeFullMessage(0, message)))
      this.do(to, (raft) => raft.step(this.now, packMessage(message)));
  }

  /** Offers a frame to the native log of `to`. Returns false if the log leaves it to the core. */
  offer(from: MemberId, to: MemberId, frame: Buffer): boolean {
    const member = this.member(to);
    if (member.logs.receive(this.now, from, frame, 0, frame.length) === 0) return false;
    this.#advance(member);
    return true;
  }

  drop(filter: Filter = () => true): FullMessage[] {
    const dropped = this.wire.filter(filter);
    this.wire = this.wire.filter((message) => !filter(message));
    return dropped;
  }

  /** Starts an election and delivers all messages. `id` then leads, unless an earlier lease delays it. */
  elect(id: MemberId): void {
    this.do(id, (raft) => raft.campaign(this.now));
    this.deliver();
  }

  propose(id: MemberId, text: string): ReturnType<Raft['propose']> {
    return this.do(id, (raft) => raft.propose(this.now, this.#text.encode(text)));
  }

  /** Ends a process: what is not on disk is gone. */
  crash(id: MemberId): void {
    const member = this.member(id);
    member.alive = false;
    member.writes = [];
    member.applied = [];
    member.leaseUntil = 0;
    member.readLeaseUntil = 0;
  }

  /** Restarts a process without the entries after `synced`. */
  losePower(id: MemberId, synced: LogIndex): void {
    const member = this.member(id);
    this.crash(id);
    member.entries = member.entries.filter(({ index }) => index <= synced);
    this.restart(id, true);
  }

  restart(id: MemberId, incomplete = false): void {
    const member = this.member(id);
    member.alive = true;
    const entries = member.entries.filter((entry) => entry.index > member.snapshot.index);
    Object.assign(member, this.#start(id, { ...member, entries, restarted: true }, incomplete));
    this.drain(member);
  }

  /** Takes a snapshot at the applied index, and removes the log entries that it covers. */
  compact(id: MemberId): EntryId {
    const member = this.member(id);
    const index = member.raft.status().applied;
    const entryId = { index, term: member.raft.termAt(index) ?? 0 };
    member.snapshot = entryId;
    this.do(id, (raft) => raft.compact(index));
    return entryId;
  }

  /** All bytes of a snapshot arrive, and it is loaded at once unless it is refused. */
  install(id: MemberId, entryId: EntryId): ReturnType<Raft['installSnapshot']> {
    const member = this.member(id);
    const leader = this.members.find(({ raft }) => raft.termAt(entryId.index) === entryId.term);
    const configuration = leader?.raft.configurationAt(entryId.index) ?? this.bootstrap;
    const verdict = this.do(id, (raft) => raft.installSnapshot(this.now, entryId));
    if (verdict === 'refused') return verdict;
    member.snapshot = entryId;
    if (verdict === 'dropLog') member.entries = [];
    this.do(id, (raft) => raft.snapshotInstalled(this.now, entryId, configuration));
    return verdict;
  }

  /** Closes the connections of a peer on both ends. */
  disconnect(id: MemberId): void {
    this.wire = this.wire.filter((message) => message.from !== id && message.to !== id);
    for (const other of this.ids) {
      if (other === id) continue;
      if (this.member(other).alive) this.do(other, (raft) => raft.peerDown(this.now, id));
      if (this.member(id).alive) this.do(id, (raft) => raft.peerDown(this.now, other));
    }
  }

  connect(id: MemberId): void {
    for (const other of this.ids) {
      if (other === id) continue;
      this.do(other, (raft) => raft.peerUp(this.now, id));
      this.do(id, (raft) => raft.peerUp(this.now, other));
    }
  }

  /** Whether `id` would serve a leased read now. */
  leased(id: MemberId): boolean {
    return this.now < this.member(id).leaseUntil;
  }

  log(id: MemberId): string {
    const { lastIndex } = this.raft(id).status();
    const terms: string[] = [];
    for (let index: LogIndex = 1; index <= lastIndex; index++)
      terms.push(String(this.raft(id).termAt(index) ?? '-'));
    return terms.join(' ');
  }
}

/** A configuration in which these processes vote, and `outgoing` before a change. */
export function configurationOf(
  voters: readonly MemberId[],
  outgoing: readonly MemberId[] = [],
): Configuration {
  return { members: voters.map((id) => ({ id, name: `p${id}`, address: '' })), outgoing };
}

/** Frames between these two. */
export function between(a: MemberId, b: MemberId): Filter {
  return ({ from, to }) => (from === a && to === b) || (from === b && to === a);
}

export function from(id: MemberId): Filter {
  return (message) => message.from === id;
}

export function to(id: MemberId): Filter {
  return (message) => message.to === id;
}

export function ofType(...types: readonly FullMessage['type'][]): Filter {
  return ({ type }) => types.includes(type);
}

export function without(id: MemberId): Filter {
  return (message) => message.from !== id && message.to !== id;
}
