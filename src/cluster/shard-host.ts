/**
 * One shard on one peer. Runs on the worker thread of the shard and never blocks.
 *
 *     requests, messages, ticks  ->  Raft  ->  Ready: lease, messages, log, apply, reads
 */
import { type Configuration, votersOf } from '../raft/configuration.js';
import type { Raft } from '../raft/raft.js';
import type {
  Entry,
  LogIndex,
  MemberId,
  Message,
  Milliseconds,
  Persist,
  RaftStatus,
  Ready,
  SnapshotMark,
} from '../raft/types.js';
import { Applier } from './applier.js';
import { Barriers } from './barriers.js';
import type { Clock } from './clock.js';
import { compactIndex, lowestWriteRate, type SentSnapshots } from './compaction.js';
import {
  COMPARE_EVERY_ENTRIES,
  Comparisons,
  type DigestReport,
  DivergenceError,
  lostEntryError,
} from './comparison.js';
import { decodeOutcomes, encodeComparison, isComparison, newestTime, timeOf } from './entry-payload.js';
import { Evictions } from './evictions.js';
import { heirOf, votersStatus, withoutReplicas } from './followers.js';
import type { GroupClock } from './group-clock.js';
import { Observer } from './observer.js';
import { Proposals } from './proposals.js';
import type { FromWorker, HostStatus, ShardId } from './protocol.js';
import { type Abandoned, Inquiries, type Session } from './session.js';
import type { ShardLog } from './shard-log.js';
import type { SnapshotState } from './snapshot-store.js';
import type { StateMachine } from './state-machine.js';
import type { ShardTransport } from './transport.js';

/** After this time without a reply, a read barrier requests the index again. */
const READ_STALL_MS = 1_000;
/** How often an idle leader checks whether the group clock needs an entry (rule D3). */
const CLOCK_EVERY_MS = 20;
/** How often an idle session reports that it is in use, so that it does not expire. */
const TOUCH_EVERY_MS = 120_000;

/** Dependencies of a {@link ShardHost}. */
export interface ShardHostDeps {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly machine: StateMachine;
  readonly session: Session;
  readonly log: ShardLog;
  readonly transport: ShardTransport;
  readonly clock: Clock;
  /** Also used by `raft`, for the times in entries and heartbeats. */
  readonly groupClock: GroupClock;
  readonly post: (message: FromWorker) => void;
  /** For the application's thread: until when the memory of each shard is known to be complete. */
  readonly freshness: Float64Array;
  /** How long a request may wait for its outcome. */
  readonly timeoutMs: Milliseconds;
  /** Called for followers that need a snapshot. */
  readonly sendSnapshot: (to: MemberId) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** See the comment at the top of the file. */
export class ShardHost {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly #deps: ShardHostDeps;
  readonly #clock: Clock;
  readonly #groupClock: GroupClock;
  readonly #proposals = new Proposals();
  readonly #barriers: Barriers;
  readonly #inquiries = new Inquiries();
  readonly #evictions: Evictions;
  readonly #observer: Observer;
  readonly #applier: Applier;
  #flushing = false;
  #processing = false;
  #caughtUp = false;
  #stopped = false;
  /**
   * The commit index of the first heartbeat with `leased: true`. It covers every earlier acknowledged write.
   */
  #catchUpIndex: number | undefined;
  /** The newest entry proposed by this peer in this term. */
  #proposedIndex = 0;
  /** The newest entry at which peers compare digests. */
  #comparedIndex = 0;
  readonly #comparisons = new Comparisons();
  #requestedAtMs = 0;
  #clockAtMs = 0;
  /** Bytes per millisecond that this leader may append, and when it may append the next entry. */
  #writeRate = Number.POSITIVE_INFINITY;
  #writeAtMs = 0;
  /** The published end of the lease, or 0. */
  #leaseUntilMs: Milliseconds = 0;

  constructor(deps: ShardHostDeps) {
    this.shard = deps.shard;
    this.raft = deps.raft;
    this.#deps = deps;
    this.#clock = deps.clock;
    this.#groupClock = deps.groupClock;
    this.#barriers = new Barriers(deps.clock.random32() * 2 ** 16);
    this.#evictions = new Evictions(deps.machine);
    this.#observer = new Observer(deps.shard, (event) => deps.post({ type: 'event', event }));
    this.#applier = new Applier({
      clock: deps.clock,
      machine: deps.machine,
      session: () => deps.session.id,
      onEntry: (entry) => this.#entryApplied(entry),
      onApplied: (outcomes) => this.#applied(outcomes),
      guard: deps.guard,
    });
    deps.log.onDurable = (persist) => deps.guard(() => this.#durable(persist));
  }

  /** Whether this peer has caught up since it started. */
  get ready(): boolean {
    return this.#caughtUp;
  }

  /** The index of the last applied entry. */
  get applied(): number {
    return this.#deps.machine.applied;
  }

  /** Called every 10 ms. */
  tick(): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    this.#observer.tick(now);
    this.raft.tick(now);
    this.#tickRequests(now);
    this.#tickClock(now);
    this.#reportLosses();
    // The other peers commit without this peer's disk, so one of them can lead.
    if (this.#deps.log.full && this.leads) this.transfer(undefined);
    // Session runs may have waited for the disk queue or for a transfer, which can end without an event.
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  /** Handles a Raft message. */
  message(message: Message): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    this.#observer.tick(now);
    this.#observeLeader(message, now);
    this.raft.step(now, message);
    this.#processReady();
    // If a snapshot contains everything, no entry will be applied that triggers this check.
    this.#observeReady();
  }

  /** The connections to a peer are established. */
  peerUp(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerUp(this.#clock.now(), peer);
    if (peer === this.raft.status().leader) this.#leaderChanged();
    this.#processReady();
  }

  /** The connections to a peer are closed. */
  peerDown(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerDown(this.#clock.now(), peer);
    this.#processReady();
  }

  /** Accepts requests of this process. */
  requests(count: number, requests: Uint8Array): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    if (this.#deps.session.pending === 0) this.#inquiries.restart(now);
    this.#deps.session.add(count, requests, now + this.#deps.timeoutMs);
    this.#sendRequests(now);
  }

  /** Callers in this process cancelled these requests. */
  withdraw(ids: readonly number[]): void {
    if (!this.#stopped) this.#abandoned(this.#deps.session.withdraw(ids));
  }

  /** Accepts session runs of another process. */
  proposal(from: MemberId, runs: readonly Uint8Array[]): void {
    if (this.#stopped) return;
    if (this.raft.status().role !== 'leader' || !this.#proposals.add(from, runs)) {
      this.#deps.transport.refuse(from);
      return;
    }
    this.#scheduleFlush();
  }

  /** A leader refused the runs of this process. They are sent again at the next tick. */
  refused(from: MemberId): void {
    if (from === this.raft.status().leader) this.#deps.session.resend();
  }

  /** Starts a read barrier for the application. */
  barrier(): void {
    if (this.#stopped) return;
    this.#barriers.add(this.#clock.now() + this.#deps.timeoutMs);
    this.#requestBarrier();
    this.#processReady();
  }

  /**
   * Transfers leadership to `to`, or to the follower with the longest log. Returns whether a transfer
   * started.
   */
  transfer(to: MemberId | undefined): boolean {
    const target = to ?? heirOf(this.raft);
    const begun = target !== undefined && this.raft.transfer(this.#clock.now(), target);
    this.#processReady();
    return begun;
  }

  /** Changes the members, if this peer leads the shard (rule C1). */
  change(next: Configuration): void {
    this.raft.change(this.#clock.now(), next);
    this.#processReady();
  }

  get leads(): boolean {
    return this.raft.status().role === 'leader';
  }

  /** Resigns at once. */
  stepDown(reason: string): void {
    this.raft.stepDown(this.#clock.now(), reason);
    this.#processReady();
  }

  /** Campaigns at once. Used in a new cluster, to distribute the leaders. */
  campaign(): void {
    this.raft.campaign(this.#clock.now());
    this.#processReady();
  }

  /** Handles a digest report. `differs` and `lost` fault the store, other reports are for the leader. */
  compared(from: MemberId, report: DigestReport): void {
    const { id, role } = this.raft.status();
    const voters = votersOf(this.raft.members.configuration);
    if (report.lost) throw lostEntryError(this.shard, report.index);
    if (report.differs) throw new DivergenceError(this.shard, report.index);
    if (role !== 'leader') return;
    for (const member of this.#comparisons.add(from, report, voters)) {
      if (member === id) throw new DivergenceError(this.shard, report.index);
      this.#deps.transport.report(member, { ...report, differs: true });
    }
  }

  /** Applies no further entry until {@link releaseApply}. Resolves when none is being executed. */
  holdApply(): Promise<void> {
    return this.#applier.hold();
  }

  /** Ends one {@link holdApply}. */
  releaseApply(): void {
    this.#applier.release();
    this.#processReady();
  }

  /** Whether an entry is being executed. Meanwhile the state belongs to no single index. */
  get applying(): boolean {
    return this.#applier.executing;
  }

  /**
   * The snapshot of a leader is loaded into the keyspace. The caller has held {@link holdApply} since before
   * it accepted the snapshot.
   */
  snapshotLoaded(
    mark: SnapshotMark,
    { time, configuration }: Pick<SnapshotState, 'time' | 'configuration'>,
  ): void {
    this.#groupClock.observeEntry(time);
    this.#applier.drop(mark.index);
    this.raft.snapshotInstalled(this.#clock.now(), mark, configuration);
    const { machine, session } = this.#deps;
    session.entriesSkipped();
    if (session.pending > 0) this.#outcomes(machine.remembered(session.id, session.firstPendingSeq));
    this.#observeReady();
    this.#endBarriers();
  }

  /** A snapshot covers the log up to `mark`. Removes the entries that no follower needs. */
  compact(mark: SnapshotMark, logBytesMax: number, sent: SentSnapshots): void {
    const index = compactIndex(withoutReplicas(this.raft, this.#deps.transport), mark, logBytesMax, sent);
    for (const part of [this.raft, this.#deps.machine]) part.compact(index);
  }

  /** Slows writes down while a follower lags. See {@link lowestWriteRate}. */
  limitWrites(sent: SentSnapshots, logBytesMax: number): void {
    this.#writeRate = lowestWriteRate(withoutReplicas(this.raft, this.#deps.transport), sent, logBytesMax);
  }

  /** Returns the state of this shard. */
  status(): Omit<HostStatus, 'version'> {
    const now = this.#clock.now();
    const status = this.raft.status();
    return {
      ...status,
      shard: this.shard,
      leased: this.#leaseUntilMs > now,
      ready: this.#caughtUp,
      silentMs: status.role === 'leader' ? 0 : this.#observer.silentMs(now),
      logBytes: this.#deps.log.bytes,
      snapshotIndex: this.#deps.log.mark.index,
      ...votersStatus(this.raft),
    };
  }

  /** Whether requests of this process have no outcome yet. */
  get hasPending(): boolean {
    return this.#deps.session.pending > 0;
  }

  /** Stops this host. The application's thread rejects the pending calls. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#deps.machine.publishLease(0);
    this.#deps.machine.publishReady(false);
  }

  #processReady(): void {
    if (this.#processing || this.#stopped) return;
    this.#processing = true;
    try {
      for (;;) {
        const ready = this.raft.ready(this.#clock.now());
        if (ready === undefined) break;
        this.#handleReady(ready);
      }
      this.#publishFreshness();
    } finally {
      this.#processing = false;
    }
  }

  #handleReady(ready: Ready): void {
    if (ready.leaseUntil !== undefined) {
      this.#leaseUntilMs = ready.leaseUntil;
      this.#deps.machine.publishLease(ready.leaseUntil);
      this.#observeReady();
    }
    if (ready.status !== undefined) this.#statusChanged(ready.status);
    for (const message of ready.messages) this.#deps.transport.message(message);
    if (ready.persist !== undefined) {
      const time = newestTime(ready.persist.entries);
      if (time !== undefined) this.#groupClock.observeEntry(time);
      this.#deps.log.append(ready.persist);
    }
    if (ready.committed.length > 0) this.#applier.add(ready.committed);
    for (const { id, index } of ready.reads) this.#barriers.onReply(id, index);
    if (ready.reads.length > 0) this.#endBarriers();
    for (const follower of ready.snapshots) this.#deps.sendSnapshot(follower);
  }

  #compare(index: LogIndex): void {
    const { id, role, leader } = this.raft.status();
    this.#comparedIndex = index;
    const report = { index, digest: this.#deps.machine.digestAt(index) };
    if (role === 'leader') this.compared(id, report);
    else if (leader !== 0 && !this.raft.isWitness) this.#deps.transport.report(leader, report);
  }

  #durable(persist: Persist): void {
    if (this.#stopped) return;
    for (const message of persist.messages) this.#deps.transport.message(message);
    this.raft.persisted(this.#clock.now(), persist.seq);
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  #entryApplied(entry: Entry): void {
    if (this.#stopped) return;
    if (entry.kind === 'normal' && isComparison(entry.data)) this.#compare(entry.index);
    this.#observer.applied(entry.term, this.#clock.now(), this.#caughtUp);
  }

  /** Rule R6: the Raft core reports a commit only after this peer has applied it. */
  #applied(outcomes: readonly Buffer[]): void {
    if (this.#stopped) return;
    this.raft.applied(this.#clock.now(), this.applied);
    if (outcomes.length > 0) this.#outcomes(outcomes.length === 1 ? outcomes[0] : Buffer.concat(outcomes));
    this.#observeReady();
    this.#endBarriers();
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  /** Request ids depend on the current session, and an outcome can start a new one. */
  #outcomes(outcomes: Buffer | undefined): void {
    if (outcomes === undefined || outcomes.length === 0) return;
    const { session, post } = this.#deps;
    const base = session.requestIdOf(0);
    const { id, pending } = session;
    const abandoned: Abandoned[] = [];
    for (const outcome of decodeOutcomes(outcomes)) {
      // The remaining sequence numbers belong to the previous session.
      if (session.id !== id) break;
      abandoned.push(...session.settle(outcome));
    }
    if (session.pending < pending) this.#inquiries.restart(this.#clock.now());
    post({ type: 'outcomes', shard: this.shard, base, outcomes });
    this.#abandoned(abandoned);
    if (session.unsent) this.#sendRequests(this.#clock.now());
  }

  #abandoned(abandoned: readonly Abandoned[]): void {
    if (abandoned.length > 0) this.#deps.post({ type: 'abandoned', shard: this.shard, abandoned });
  }

  #sendRequests(now: Milliseconds): void {
    const { session, transport } = this.#deps;
    const { role, leader, id } = this.raft.status();
    this.#abandoned(session.renew(now));
    if (role !== 'leader' && (leader === 0 || !transport.isUp(leader))) return;
    while (session.unsent) {
      const hasCapacity = role === 'leader' ? !this.#proposals.full : transport.hasCapacity(leader);
      if (!hasCapacity) break;
      const runs = session.takeRuns(now);
      const taken = role === 'leader' ? this.#proposals.add(id, runs) : transport.propose(leader, runs);
      if (!taken) {
        session.unsend();
        break;
      }
    }
    if (role === 'leader') this.#scheduleFlush();
  }

  /** Runs after the I/O of the turn, so that all session runs of the turn share an entry. */
  #scheduleFlush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    this.#clock.defer(() => {
      this.#flushing = false;
      this.#deps.guard(() => this.#flush());
    });
  }

  #flush(): void {
    if (this.#stopped) return;
    for (;;) {
      if (this.#deps.log.full || this.#evictions.inProgress || this.#clock.now() < this.#writeAtMs) break;
      const inProgress = Math.max(0, this.#proposedIndex - this.applied);
      const runs = this.#proposals.next(inProgress);
      const taken = runs.length === 0 ? undefined : this.#propose(runs);
      if (taken === undefined) break;
      this.#proposals.taken(taken);
      this.#processReady();
    }
    if (this.#proposedIndex - this.#comparedIndex >= COMPARE_EVERY_ENTRIES) this.#proposeComparison();
    this.#processReady();
  }

  /** Returns the number of runs in the proposed entry, or undefined if none was proposed. */
  #propose(runs: readonly Uint8Array[]): number | undefined {
    const now = this.#clock.now();
    const seed = [this.#clock.random32(), this.#clock.random32()] as const;
    const { data, taken } = this.#evictions.encode(this.raft.version, this.#groupClock.read(), seed, runs);
    const index = this.raft.propose(now, data);
    if (typeof index !== 'number') return undefined;
    this.#evictions.proposed(index);
    this.#proposedIndex = index;
    this.#clockAtMs = now;
    this.#writeAtMs = now + data.byteLength / this.#writeRate;
    return taken;
  }

  #proposeComparison(): void {
    const now = this.#clock.now();
    const index = this.raft.propose(now, encodeComparison(this.raft.version, this.#groupClock.read()));
    if (typeof index === 'number') this.#comparedIndex = index;
  }

  #statusChanged(status: RaftStatus): void {
    if (!this.#observer.status(status)) return;
    this.#proposedIndex = 0;
    this.#evictions.clear();
    this.#comparedIndex = this.applied;
    this.#comparisons.clear();
    this.#leaderChanged();
  }

  /** The leader or the connection to it changed: resends requests, and refuses queued runs of other peers. */
  #leaderChanged(): void {
    const { session, transport } = this.#deps;
    const { id } = this.raft.status();
    for (const sender of this.#proposals.drop()) if (sender !== id) transport.refuse(sender);
    session.resend();
    this.#inquiries.restart(this.#clock.now());
    this.#sendRequests(this.#clock.now());
    this.#barriers.reset();
    this.#requestBarrier();
  }

  #requestBarrier(): void {
    const { role, leader } = this.raft.status();
    if (role !== 'leader' && leader === 0) return;
    const id = this.#barriers.nextRequest();
    if (id === undefined) return;
    this.#requestedAtMs = this.#clock.now();
    this.raft.readIndex(this.#requestedAtMs, id);
  }

  #endBarriers(): void {
    const count = this.#barriers.takePassed(this.applied);
    if (count === 0) return;
    this.#deps.post({ type: 'barriers', shard: this.shard, count, failure: undefined });
    this.#requestBarrier();
  }

  #tickRequests(now: Milliseconds): void {
    const { session, post, timeoutMs } = this.#deps;
    const leaderless = this.raft.status().leader === 0 || this.#observer.silentMs(now) > timeoutMs / 2;
    const code = leaderless ? 'NO_QUORUM' : 'TIMEOUT';
    this.#abandoned(session.expire(now, code));
    const count = this.#barriers.takeExpired(now);
    if (count > 0) {
      const message = `no leader confirmed the read within ${timeoutMs} ms`;
      post({ type: 'barriers', shard: this.shard, count, failure: { code, message } });
    }
    // Each inquiry is a log entry. A leader needs none, because its own requests cannot be lost.
    if (!this.leads && session.awaited && this.#inquiries.due(now)) this.#sendControl(session.inquiry());
    if (this.#barriers.isRequested && now - this.#requestedAtMs > READ_STALL_MS) this.#barriers.reset();
    if (session.unsent) this.#sendRequests(now);
    else if (session.needsTouch(now, TOUCH_EVERY_MS)) this.#sendControl(session.touch(now));
    this.#requestBarrier();
  }

  /** Informs peers that have lost acknowledged entries. The leader no longer counts them (rule I4). */
  #reportLosses(): void {
    for (const { id, match: index, lostState } of this.raft.followers()) {
      if (lostState) this.#deps.transport.report(id, { index, digest: '', lost: true });
    }
  }

  /** Sends a run that needs no outcome. */
  #sendControl(run: Uint8Array): void {
    const { role, leader, id } = this.raft.status();
    if (role === 'leader') {
      this.#proposals.add(id, [run]);
      this.#scheduleFlush();
    } else if (leader !== 0 && this.#deps.transport.isUp(leader)) {
      this.#deps.transport.propose(leader, [run]);
    }
  }

  /** An idle leader appends an entry when the clocks must change, because keys expire by them (rule D3). */
  #tickClock(now: Milliseconds): void {
    if (this.#leaseUntilMs > now) this.#observer.heard(this.raft.status().term, now);
    if (this.raft.status().role !== 'leader' || now - this.#clockAtMs < CLOCK_EVERY_MS) return;
    // Pending entries update the clock as well.
    if (this.#deps.log.full || this.#proposedIndex > this.applied) return;
    this.#clockAtMs = now;
    if (this.#groupClock.needsEntry(this.#deps.machine.nextExpiryMs())) this.#propose([]);
  }

  #observeLeader(message: Message, now: Milliseconds): void {
    if (message.type !== 'heartbeat' && message.type !== 'append') return;
    if (message.term < this.raft.status().term) return;
    if (message.type === 'heartbeat' && message.leased) this.#catchUpIndex ??= message.commit;
    this.#observer.heard(message.term, now);
    const time = message.type === 'heartbeat' ? timeOf(message.time) : undefined;
    if (time !== undefined) this.#groupClock.observe(time);
  }

  #observeReady(): void {
    if (this.#caughtUp) return;
    const caughtUp = this.#catchUpIndex !== undefined && this.applied >= this.#catchUpIndex;
    if (!caughtUp && this.#leaseUntilMs === 0) return;
    this.#caughtUp = true;
    this.#deps.machine.publishReady(true);
    this.#deps.post({ type: 'ready', shard: this.shard });
  }

  /** A leader's memory is current during its lease. That of a follower depends on heartbeats. */
  #publishFreshness(): void {
    const leading = this.raft.status().role === 'leader';
    const freshMs = leading ? Math.min(this.raft.freshAt, this.#leaseUntilMs) : this.raft.freshAt;
    const { freshness } = this.#deps;
    freshness[this.shard] = Math.max(freshness[this.shard] ?? 0, freshMs);
  }
}
