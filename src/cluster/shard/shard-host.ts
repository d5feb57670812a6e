import type { ShardId } from '../../engine/router.js';
import type { Configuration } from '../../raft/configuration.js';
import type { Raft } from '../../raft/raft.js';
import type {
  Entry,
  LogIndex,
  MemberId,
  Message,
  Milliseconds,
  Persist,
  RaftStatus,
  ReadState,
  Ready,
  SnapshotMark,
} from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { DigestReport } from '../comparison.js';
import { isComparison, newestTime, timeOf } from '../entry-payload.js';
import { heirOf, votersStatus, withoutReplicas } from '../followers.js';
import type { HostStatus, PostFromShard } from '../protocol.js';
import type { SnapshotState } from '../snapshot/snapshot-store.js';
import type { ShardTransport } from '../transport.js';
import type { Alarm } from '../worker/alarm.js';
import { Applier } from './applier.js';
import { type Allowance, compactIndex, lagBytes, type SentSnapshots, writeRate } from './compaction.js';
import { Digests } from './digests.js';
import { Evictions } from './evictions.js';
import type { GroupClock } from './group-clock.js';
import { Observer } from './observer.js';
import { OwnRequests } from './own-requests.js';
import { Proposals } from './proposals.js';
import { ReadLeaseHost } from './read-lease-host.js';
import { Readiness } from './readiness.js';
import type { Session } from './session.js';
import type { ShardLog } from './shard-log.js';
import type { StateMachine } from './state-machine.js';

/** The time between two checks whether the group clock needs an entry (rule D3). It depends on the next expiry. */
const CLOCK_CHECK_MS = { min: 20, max: 400 } as const;
/** How soon work is tried again that waits for a queue or a transfer. These can end without an event. */
const RETRY_MS = 10;

/** Dependencies of a {@link ShardHost}. */
export interface ShardHostDeps {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly machine: StateMachine;
  readonly session: Session;
  readonly log: ShardLog;
  readonly transport: ShardTransport;
  readonly clock: Clock;
  readonly alarm: Pick<Alarm, 'set' | 'changed'>;
  /** Also used by `raft`, for the times in entries and heartbeats. */
  readonly groupClock: GroupClock;
  readonly post: PostFromShard;
  /** For the application's thread: until when the memory of each shard is known to be complete. */
  readonly freshness: Float64Array;
  /** How long a request may wait for its outcome. */
  readonly timeoutMs: Milliseconds;
  /** Whether calls are rejected at once while this peer is isolated. */
  readonly failFast: boolean;
  /** Whether this process requests read leases while it reads. */
  readonly readLeases: boolean;
  /** Called for followers that need a snapshot. */
  readonly sendSnapshot: (to: MemberId) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** The part of a shard that exists only with spread data. The host calls it while it handles the output of Raft. */
export interface ShardListener {
  /** When {@link ShardListener.tick} has to be called. */
  readonly wakeAt: Milliseconds;
  tick(now: Milliseconds): void;
  /** Called after each entry, before the next one. */
  entryApplied(index: LogIndex): void;
  /** Called with the replies to read barriers, and without any when entries were applied. */
  advanced(reads: readonly ReadState[]): void;
  leaderChanged(): void;
  /** Called with the commit index of each heartbeat. */
  heardCommit(commit: LogIndex): void;
}

/**
 * One shard on one peer. Runs on the worker thread of the shard and never blocks.
 *
 *     requests, messages, ticks  ->  Raft  ->  Ready: lease, messages, log, apply, reads
 */
export class ShardHost {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly own: OwnRequests;
  listener: ShardListener | undefined;
  readonly #deps: ShardHostDeps;
  readonly #clock: Clock;
  readonly #groupClock: GroupClock;
  readonly #proposals = new Proposals();
  readonly #readLease: ReadLeaseHost;
  readonly #evictions: Evictions;
  readonly #observer: Observer;
  readonly #applier: Applier;
  readonly #readiness: Readiness;
  readonly #digests: Digests;
  #flushing = false;
  #processing = false;
  #stopped = false;
  /** The newest entry proposed by this peer in this term. */
  #proposedIndex = 0;
  #retryAtMs = Number.POSITIVE_INFINITY;
  /** When this leader checks the group clock. */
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
    this.#readiness = new Readiness(deps);
    this.#digests = new Digests(deps);
    this.#groupClock = deps.groupClock;
    this.own = new OwnRequests(deps, this.#proposals);
    this.#readLease = new ReadLeaseHost(deps);
    this.#evictions = new Evictions(deps.machine);
    this.#observer = new Observer(deps.shard, (event) => deps.post({ type: 'event', event }));
    this.#applier = new Applier({
      clock: deps.clock,
      machine: deps.machine,
      session: () => (this.own.isGuest ? 0 : deps.session.id),
      onEntry: (entry) => this.#entryApplied(entry),
      onApplied: (outcomes) => this.#applied(outcomes),
      guard: deps.guard,
    });
    deps.log.onDurable = (persist) => deps.guard(() => this.#durable(persist));
  }

  /** Whether this peer has caught up since it started. With spread data, false again when it ceases to follow the log. */
  get ready(): boolean {
    return this.#readiness.isReady;
  }

  /** The index of the last applied entry. */
  get applied(): number {
    return this.#deps.machine.applied;
  }

  /** When {@link tick} has to be called. */
  get wakeAt(): Milliseconds {
    const clockAtMs = this.leads ? this.#clockAtMs : Number.POSITIVE_INFINITY;
    return Math.min(
      this.raft.wakeAt,
      this.own.deadlineMs,
      this.#retryAtMs,
      clockAtMs,
      this.listener?.wakeAt ?? clockAtMs,
    );
  }

  /** Called at {@link wakeAt}, and with each maintenance. */
  tick(): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    this.#observer.tick(now);
    this.raft.tick(now);
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.own.failIfIsolated();
    this.own.tick(now, this.#observer.silentMs(now));
    this.listener?.tick(now);
    this.#tickClock(now);
    this.#digests.reportLosses();
    const index = this.#applier.takeSlow(now);
    if (index !== undefined)
      this.#deps.post({ type: 'event', event: { event: 'slowEntry', shard: this.shard, index } });
    // The queue of this leader's disk is full, so it appends nothing more. The other peers have committed
    // without that disk, so one of them can lead and accept writes (rule E10).
    if (this.#deps.log.full && this.leads) this.transfer(undefined);
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  /** Handles a Raft message. */
  message(message: Message): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    this.#observer.tick(now);
    this.#observeLeader(message, now);
    if (message.type === 'heartbeat') this.#readLease.beforeHeartbeat(now);
    this.raft.step(now, message);
    this.#processReady();
  }

  /** The connections to a peer are established. */
  peerUp(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerUp(this.#clock.now(), peer);
    // Requests that were under way on the previous connection may be lost, although the leader is the same
    // (rule X3).
    if (peer === this.raft.status().leader) this.#leaderChanged();
    this.#processReady();
  }

  /** The connections to a peer are closed. */
  peerDown(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerDown(this.#clock.now(), peer);
    this.own.failIfIsolated();
    this.#processReady();
  }

  /** Accepts requests of this process. */
  requests(count: number, requests: Uint8Array): void {
    if (this.#stopped) return;
    this.own.add(count, requests);
    this.#flushNew();
  }

  /** Callers in this process cancelled these requests. */
  withdraw(ids: readonly number[]): void {
    if (!this.#stopped) this.own.withdraw(ids);
  }

  /** Accepts session runs of another process. */
  proposal(from: MemberId, runs: readonly Uint8Array[]): void {
    if (this.#stopped) return;
    if (this.raft.status().role !== 'leader' || !this.#proposals.add(from, runs)) {
      this.#deps.transport.refuse(from);
      return;
    }
    this.#flushNew();
  }

  /** A leader refused the runs of this process. They are sent again after a pause. */
  refused(from: MemberId): void {
    if (from === this.raft.status().leader) this.own.refused();
    this.#setAlarm();
  }

  /** Starts a read barrier for the application. */
  barrier(): void {
    if (this.#stopped) return;
    this.own.addBarrier();
    this.#processReady();
  }

  /**
   * Transfers leadership to `to`, or to the follower that can lead soonest. Returns whether a transfer
   * started.
   */
  transfer(to: MemberId | undefined): boolean {
    const target = to ?? heirOf(this.raft);
    const begun = target !== undefined && this.raft.transfer(this.#clock.now(), target);
    this.#processReady();
    return begun;
  }

  /** Returns the read lease, because this process is about to end. */
  endReadLeases(): void {
    this.#readLease.disable(this.#clock.now());
    this.#processReady();
  }

  /** Changes the members, if this peer leads the shard (rule C1). */
  change(next: Configuration): void {
    this.raft.change(this.#clock.now(), next);
    this.#processReady();
  }

  /** Replaces the members without a majority. See {@link Raft.recover}. */
  recover(configuration: Configuration): boolean {
    const isDone = this.raft.recover(this.#clock.now(), configuration);
    this.#processReady();
    return isDone;
  }

  /** Whether this peer is the leader. */
  get leads(): boolean {
    return this.raft.status().role === 'leader';
  }

  /** Resigns at once. */
  stepDown(reason: string): void {
    this.raft.stepDown(this.#clock.now(), reason);
    this.#processReady();
  }

  /** Handles the output of Raft after the listener has used the core or {@link own}. */
  flush(): void {
    if (this.#stopped) return;
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  /** Campaigns at once. Used in a new cluster, to distribute the leaders. */
  campaign(): void {
    this.raft.campaign(this.#clock.now());
    this.#processReady();
  }

  /** Handles a digest report. `differs` and `lost` fault the store, other reports are for the leader. */
  compared(from: MemberId, report: DigestReport): void {
    this.#digests.received(from, report);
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
    // The snapshot may contain requests of this process. Their entries are never applied here, so the replies
    // come from the sessions in the snapshot (rule X2).
    this.own.snapshotLoaded();
    this.#readiness.observe();
    this.own.endBarriers();
    this.#setAlarm();
  }

  /** A snapshot covers the log up to `mark`. Removes the entries that no follower needs. */
  compact(mark: SnapshotMark, allowance: Allowance, sent: SentSnapshots): void {
    const followed = withoutReplicas(this.raft, this.#deps.transport, sent);
    const index = this.raft.holding.isDropped ? mark.index : compactIndex(followed, mark, allowance, sent);
    for (const part of [this.raft, this.#deps.machine]) part.compact(index);
  }

  /** Slows writes down while a follower lags. See {@link writeRate}. Returns the size of the entries that followers need. */
  limitWrites(sent: SentSnapshots, allowance: Allowance): number {
    this.#writeRate = writeRate(withoutReplicas(this.raft, this.#deps.transport), sent, allowance);
    return lagBytes(this.raft, withoutReplicas(this.raft, this.#deps.transport, sent).followers(), sent);
  }

  /** Returns the state of this shard. */
  status(): Omit<HostStatus, 'version' | 'standing' | 'revision' | 'hasMajority'> {
    const now = this.#clock.now();
    const status = this.raft.status();
    return {
      ...status,
      shard: this.shard,
      leased: this.#leaseUntilMs > now,
      hasReadLease: this.#readLease.isValid(now),
      ready: this.#readiness.isReady,
      silentMs: status.role === 'leader' ? 0 : this.#observer.silentMs(now),
      logBytes: this.#deps.log.bytes,
      snapshotIndex: this.#deps.log.mark.index,
      durable: this.raft.durable,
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
    this.#deps.machine.publishReadLease(0);
    this.#deps.machine.publishReady(false);
  }

  /**
   * Handles the output of the Raft core until there is none. Handling it can produce input, as when a log in
   * memory reports a write as durable at once. Such a nested call returns, and the outer loop takes the
   * output in order.
   */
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
      this.#readiness.observe();
      this.#setAlarm();
    } finally {
      this.#processing = false;
    }
  }

  #setAlarm(): void {
    const retries = this.#proposals.waiting || this.own.needsRetry;
    this.#retryAtMs = retries
      ? Math.min(this.#retryAtMs, this.#clock.now() + RETRY_MS)
      : Number.POSITIVE_INFINITY;
    this.#deps.alarm.set(this.wakeAt);
  }

  #handleReady(ready: Ready): void {
    // The lease comes first. A leader that resigns must stop serving leased reads before a vote or
    // `timeoutNow` leaves (rule E10).
    if (ready.leaseUntil !== undefined) {
      this.#leaseUntilMs = ready.leaseUntil;
      this.#deps.machine.publishLease(ready.leaseUntil);
      this.#readiness.observe();
    }
    this.#readLease.publish(ready);
    if (ready.status !== undefined) this.#statusChanged(ready.status);
    for (const message of ready.messages) this.#deps.transport.message(message);
    if (ready.persist !== undefined) {
      const time = newestTime(ready.persist.entries);
      if (time !== undefined) this.#groupClock.observeEntry(time);
      this.#deps.log.append(ready.persist);
    }
    if (ready.committed.length > 0) this.#applier.add(ready.committed);
    if (ready.reads.length > 0) {
      this.own.onReads(ready.reads);
      this.listener?.advanced(ready.reads);
    }
    for (const follower of ready.snapshots) this.#deps.sendSnapshot(follower);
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
    if (entry.kind === 'normal' && isComparison(entry.data)) this.#digests.applied(entry.index);
    this.listener?.entryApplied(entry.index);
    this.#observer.applied(entry.term, this.#clock.now(), this.#readiness.isReady);
  }

  /**
   * Reports applied entries to the Raft core, and their outcomes to the callers. The leader announces a
   * commit only after this call (rule R6). Otherwise a follower could resolve a write that the next leased
   * read on the leader misses.
   */
  #applied(outcomes: readonly Buffer[]): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    this.raft.applied(now, this.applied);
    this.#clockAtMs = Math.min(this.#clockAtMs, now + CLOCK_CHECK_MS.min);
    this.#deps.alarm.changed();
    this.own.applied(outcomes);
    this.#readiness.observe();
    this.own.endBarriers();
    this.listener?.advanced([]);
    if (this.#proposals.waiting) this.#scheduleFlush();
    this.#processReady();
  }

  /**
   * Appends new session runs at once if no entry is in progress, so that a lone request does not wait. Under
   * load they wait for the end of the turn, and share an entry.
   */
  #flushNew(): void {
    if (this.#proposals.waiting) {
      if (this.#flushing || this.#proposedIndex > this.applied) this.#scheduleFlush();
      else this.#flush();
    }
    this.#setAlarm();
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
    this.#digests.propose(this.#proposedIndex);
    this.#processReady();
  }

  /** Returns the number of runs in the proposed entry, or undefined if none was proposed. */
  #propose(runs: readonly Uint8Array[]): number | undefined {
    const now = this.#clock.now();
    const seed = [this.#clock.random32(), this.#clock.random32()] as const;
    const { data, taken } = this.#evictions.encode(this.raft.version, this.#groupClock.read(), seed, runs);
    const index = this.raft.propose(now, data, this.#proposals.senders);
    if (typeof index !== 'number') return undefined;
    this.#evictions.proposed(index);
    this.#proposedIndex = index;
    this.#clockAtMs = now + CLOCK_CHECK_MS.min;
    this.#writeAtMs = now + data.byteLength / this.#writeRate;
    return taken;
  }

  #statusChanged(status: RaftStatus): void {
    if (!this.#observer.status(status)) return;
    this.#proposedIndex = 0;
    this.#evictions.clear();
    this.#digests.clear();
    this.listener?.leaderChanged();
    this.#leaderChanged();
  }

  /**
   * Called when the leader or the connection to it has changed. The queued runs are dropped, and their
   * senders are asked to send them again. This process repeats its own requests, too. The sessions skip those
   * that were already executed (rule X3).
   */
  #leaderChanged(): void {
    const { transport } = this.#deps;
    const { id } = this.raft.status();
    for (const sender of this.#proposals.drop()) if (sender !== id) transport.refuse(sender);
    this.own.resend();
    if (this.#proposals.waiting) this.#scheduleFlush();
  }

  /**
   * Appends an empty entry on an idle leader when a key is due or the clocks have changed. Keys expire by the
   * time of the newest applied entry, so without writes they would never expire (rule D3).
   */
  #tickClock(now: Milliseconds): void {
    if (this.raft.isInContact) this.#observer.heard(this.raft.status().term, now);
    if (now < this.#clockAtMs || !this.leads) return;
    this.#clockAtMs = now + CLOCK_CHECK_MS.min;
    // Pending entries update the clock as well.
    if (this.#deps.log.full || this.#proposedIndex > this.applied) return;
    const dueMs = this.#deps.machine.nextExpiryMs();
    const leftMs = (dueMs ?? Number.POSITIVE_INFINITY) - this.#groupClock.read().groupMs;
    if (this.#groupClock.needsEntry(dueMs)) this.#propose([]);
    else this.#clockAtMs = now + Math.min(leftMs, CLOCK_CHECK_MS.max);
  }

  #observeLeader(message: Message, now: Milliseconds): void {
    if (message.type !== 'heartbeat' && message.type !== 'append') return;
    if (message.term < this.raft.status().term) return;
    if (message.type === 'heartbeat') {
      this.#readiness.heard(message);
      this.own.heardCommit(message.commit);
      this.listener?.heardCommit(message.commit);
    }
    // A process that lacks the shard applies no entry that could show it that a new leader serves.
    if (this.own.isGuest) this.#observer.applied(message.term, now, false);
    this.#observer.heard(message.term, now);
    const time = message.type === 'heartbeat' ? timeOf(message.time) : undefined;
    if (time !== undefined) this.#groupClock.observe(time);
  }

  /** Publishes for the application's thread how old the memory of this shard is at most (section 2.6.4). */
  #publishFreshness(): void {
    const { freshness } = this.#deps;
    freshness[this.shard] = Math.max(freshness[this.shard] ?? 0, this.raft.freshAt);
  }
}
