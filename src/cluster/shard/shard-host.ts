import { addDuration, type Durations } from '../../base/histogram.js';
import type { ShardId } from '../../engine/router.js';
import type { VersionRange } from '../../log/entry-version.js';
import type { Configuration } from '../../raft/configuration.js';
import { Condition, Field } from '../../raft/native-log.js';
import type { Raft } from '../../raft/raft.js';
import type {
  Heartbeat,
  LogIndex,
  MemberId,
  Message,
  Milliseconds,
  RaftStatus,
  Ready,
  SnapshotMark,
  Term,
} from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { DigestReport } from '../comparison.js';
import type { SessionId } from '../entry-payload.js';
import { heirOf, votersStatus, withoutReplicas } from '../followers.js';
import { limitFreshness } from '../freshness.js';
import type { CallerId, HostStatus, PostFromShard } from '../protocol.js';
import type { ShardTransport } from '../transport.js';
import type { Alarm } from './alarm.js';
import type { Barriers } from './barriers.js';
import { type Allowance, compactIndex, lagBytes, type SentSnapshots, writeRate } from './compaction.js';
import { Digests } from './digests.js';
import type { GroupClock } from './group-clock.js';
import type { LogStorage } from './log-storage.js';
import { LongEntries } from './long-entries.js';
import { Observer } from './observer.js';
import { OwnCalls } from './own-calls.js';
import { ReadLeaseHost } from './read-lease-host.js';
import { checkMessage, parsing, type ReplicatedLog } from './replicated-log.js';
import { ShardRole } from './role.js';
import type { MachineState, StateMachine } from './state-machine.js';

/** How soon a read barrier is sent again that the leader could not answer. */
const RETRY_MS = 10;

/** What the next host of a shard takes from a suspended one, so that the application notices no restart (rule W4). */
export interface KeptCalls {
  readonly barriers: Barriers;
  /** Knows the last leader, so that the next one is reported as a failover. */
  readonly observer: Observer;
  readonly isReady: boolean;
}

/** Dependencies of a {@link ShardHost}. */
export interface ShardHostDeps {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly machine: StateMachine;
  /** The entries in memory, which `raft` also has, and what makes them advance. */
  readonly replicated: ReplicatedLog;
  readonly driver: { advanceSoon(): void };
  /** The cluster versions of this release. */
  readonly versions: VersionRange;
  /** Receives the time from each proposal to its commit. */
  readonly commitDurations: Durations | undefined;
  /** Where the entries are stored. */
  readonly log: LogStorage;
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
  /** Whether a read of a marked key waits for the received entries (rule F8). */
  readonly readsWait: boolean;
  /** Called for followers that need a snapshot. */
  readonly sendSnapshot: (to: MemberId) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
  /** Set if this process was a replica until it got the lock of its directory. */
  readonly kept?: KeptCalls | undefined;
}

/**
 * One shard on one peer. Runs on the shard worker and never blocks. The native log handles ordinary writes without it.
 *
 *     messages, ticks, reports of the log  ->  Raft  ->  Ready: lease, messages, reads  ->  the log advances
 */
export class ShardHost {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly observer: Observer;
  role: ShardRole;
  readonly #deps: ShardHostDeps;
  readonly #clock: Clock;
  readonly #own: OwnCalls;
  readonly #readLease: ReadLeaseHost;
  readonly #longEntries: LongEntries;
  readonly #digests: Digests;
  #processing = false;
  #stopped = false;
  /** The applied index and the number of `append` messages when this host has last looked at the log. */
  #seenApplied: LogIndex;
  #seenAppends = 0;
  #retryAtMs = Number.POSITIVE_INFINITY;
  /** The published end of the lease, or 0. */
  #leaseUntilMs: Milliseconds = 0;

  constructor(deps: ShardHostDeps) {
    this.shard = deps.shard;
    this.raft = deps.raft;
    this.role = new ShardRole(deps);
    this.#deps = deps;
    this.#clock = deps.clock;
    this.#digests = new Digests(deps);
    this.#own = new OwnCalls(deps);
    this.#readLease = new ReadLeaseHost(deps);
    this.observer =
      deps.kept?.observer ?? new Observer(deps.shard, (event) => deps.post({ type: 'event', event }));
    this.#longEntries = new LongEntries(deps);
    this.#seenApplied = this.applied;
  }

  /** Whether this peer has caught up since it started. */
  get ready(): boolean {
    return this.role.isReady;
  }

  /** The index of the last applied entry. */
  get applied(): number {
    return this.#deps.replicated.applied;
  }

  /** When {@link tick} has to be called. */
  get wakeAt(): Milliseconds {
    return Math.min(this.raft.wakeAt, this.#own.deadlineMs, this.#retryAtMs, this.role.wakeAt);
  }

  /** Called at {@link wakeAt}, and with each maintenance. */
  tick(): void {
    if (this.#stopped) return;
    const now = this.#observe();
    this.raft.tick(now);
    if (this.raft.isInContact) this.observer.heard(this.raft.term, now);
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.#own.tick(now, this.observer.silentMs(now));
    this.role.tick(now);
    this.#recordCommits();
    this.#digests.propose();
    this.#digests.reportLosses();
    const index = this.#longEntries.takeSlow(now);
    if (index !== undefined)
      this.#deps.post({ type: 'event', event: { event: 'slowEntry', shard: this.shard, index } });
    // The queue of this leader's disk is full, so it appends nothing more. The other peers have committed
    // without that disk, so one of them can lead and accept writes (rule E10).
    if (this.#deps.log.full && this.leads) this.transfer(undefined);
    this.flush();
  }

  /** Handles a Raft message. Throws `PROTOCOL` if it is malformed. */
  message(message: Message): void {
    if (this.#stopped) return;
    const now = this.#observe();
    if (message.type === 'heartbeat') this.#beforeHeartbeat(message, now);
    else if ('body' in message)
      checkMessage(this.#deps.replicated, message, this.raft.term, this.#deps.versions);
    this.raft.step(now, message);
    this.flush();
  }

  /** The connections to a peer are established. */
  peerUp(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerUp(this.#clock.now(), peer);
    // Requests that were under way on the previous connection may be lost, although the leader is the same
    // (rule X3).
    if (peer === this.raft.leader) this.#own.resend(this.role);
    this.flush();
  }

  /** The connections to a peer are closed. */
  peerDown(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerDown(this.#clock.now(), peer);
    this.flush();
  }

  /** A calling thread has cancelled these requests. */
  withdraw(caller: CallerId, ids: readonly number[]): void {
    this.#deps.replicated.native.withdraw(caller, ids);
    this.flush();
  }

  /** Accepts the body of a frame with session runs. Returns their session, or 0. Throws `PROTOCOL` if it is malformed. */
  proposal(from: MemberId, body: Uint8Array): SessionId {
    const { replicated, driver } = this.#deps;
    driver.advanceSoon();
    return parsing(() => replicated.native.proposal(from, body));
  }

  /** A leader refused the runs of this process. They are sent again after a pause. */
  refused(from: MemberId): void {
    if (from === this.raft.leader) this.#deps.replicated.native.refused(this.#clock.now());
    this.flush();
  }

  /** Starts a read barrier for the application. */
  barrier(): void {
    if (this.#stopped) return;
    this.#own.addBarrier();
    this.flush();
  }

  /**
   * Transfers leadership to `to`, or to the follower that can lead soonest. Returns whether a transfer
   * started.
   */
  transfer(to: MemberId | undefined): boolean {
    const target = to ?? heirOf(this.raft);
    const begun = target !== undefined && this.raft.transfer(this.#clock.now(), target);
    this.flush();
    return begun;
  }

  /** Returns the read lease, because this process is about to end. */
  endReadLeases(): void {
    this.#readLease.disable(this.#clock.now());
    this.flush();
  }

  /** Changes the members, if this peer leads the shard (rule C1). */
  change(next: Configuration): void {
    this.raft.change(this.#clock.now(), next);
    this.flush();
  }

  /** Replaces the members without a majority. See {@link Raft.recover}. */
  recover(configuration: Configuration): boolean {
    const isDone = this.raft.recover(this.#clock.now(), configuration);
    this.flush();
    return isDone;
  }

  /** Enters the term of a roll call. See {@link Raft.endGenerations}. */
  endGenerations(term: Term): void {
    this.raft.endGenerations(this.#clock.now(), term);
    this.flush();
  }

  /** Whether this peer is the leader. */
  get leads(): boolean {
    return this.raft.leads;
  }

  /** Resigns at once. */
  stepDown(): void {
    this.raft.stepDown(this.#clock.now());
    this.flush();
  }

  /** Campaigns at once. Used in a new cluster, to distribute the leaders. */
  campaign(): void {
    this.raft.campaign(this.#clock.now());
    this.flush();
  }

  /** Handles a digest report. `differs` and `lost` fault the store, other reports are for the leader. */
  compared(from: MemberId, report: DigestReport): void {
    this.#digests.received(from, report);
  }

  /** Applies no further entry until {@link releaseApply}. Resolves when none is being executed. */
  holdApply(): Promise<void> {
    return this.#longEntries.hold();
  }

  /** Ends one {@link holdApply}. */
  releaseApply(): void {
    this.#longEntries.release();
    this.flush();
  }

  /** Whether an entry is being executed. Meanwhile the state belongs to no single index. */
  get applying(): boolean {
    return this.#longEntries.executing;
  }

  /** For how long that entry has been executed, or 0 without one. */
  get applyingMs(): Milliseconds {
    return this.#longEntries.executingMs;
  }

  /**
   * The snapshot of a leader is loaded into the keyspace. The caller has held {@link holdApply} since before
   * it accepted the snapshot.
   */
  snapshotLoaded(
    mark: SnapshotMark,
    { time, configuration }: Pick<MachineState, 'time'> & { readonly configuration: Configuration },
  ): void {
    const now = this.#clock.now();
    this.raft.snapshotInstalled(now, mark, configuration);
    // The snapshot may contain requests of this process. Their entries are never applied here, so the replies
    // come from the sessions in the snapshot (rule X2).
    this.#deps.replicated.native.snapshotLoaded(now, time);
    this.flush();
  }

  /** A snapshot covers the log up to `mark`. Removes the entries that no follower needs. */
  compact(mark: SnapshotMark, allowance: Allowance, sent: SentSnapshots): void {
    const followed = withoutReplicas(this.raft, this.#deps.transport, sent);
    const index = compactIndex(followed, mark, allowance, sent);
    for (const part of [this.raft, this.#deps.machine]) part.compact(index);
  }

  /** Slows writes down while a follower lags. See {@link writeRate}. Returns the size of the entries that followers need. */
  limitWrites(sent: SentSnapshots, allowance: Allowance): number {
    this.#deps.replicated.native.setWriteRate(
      writeRate(withoutReplicas(this.raft, this.#deps.transport), sent, allowance),
    );
    return lagBytes(this.raft, withoutReplicas(this.raft, this.#deps.transport, sent).followers(), sent);
  }

  /** Sets whether this leader sends a snapshot instead of its log to a follower that has nothing yet (rule S6). */
  preferSnapshots(isPreferred: boolean): void {
    this.#deps.replicated.set(Condition.logExceedsData, isPreferred);
  }

  /** Returns the state of this shard. */
  status(): Omit<HostStatus, 'version' | 'standing' | 'revision' | 'hasMajority'> {
    const now = this.#clock.now();
    const status = this.raft.status();
    if (!this.#stopped) this.#recordCommits();
    return {
      ...status,
      shard: this.shard,
      leased: this.#leaseUntilMs > now,
      hasReadLease: this.#readLease.isValid(now),
      ready: this.role.isReady,
      silentMs: status.role === 'leader' ? 0 : this.observer.silentMs(now),
      logBytes: this.#deps.log.bytes,
      snapshotIndex: this.#deps.log.mark.index,
      durable: this.raft.durable,
      ...votersStatus(this.raft),
    };
  }

  /** Whether requests of this process have no outcome yet. */
  get hasPending(): boolean {
    return this.#own.hasPending;
  }

  /** Stops this host. The application's thread rejects the pending calls. */
  stop(): void {
    if (this.#stopped) return;
    this.suspend();
    this.#deps.machine.publishReady(false);
  }

  /** Stops this host and ends its leases, but leaves the pending calls and the local reads to the next one. */
  suspend(): KeptCalls {
    this.#stopped = true;
    this.#publishLease(0);
    this.#deps.machine.publishReadLease(0);
    return { barriers: this.#own.barriers, observer: this.observer, isReady: this.ready };
  }

  /** The log has left an entry to another thread. */
  awaitEntry(): void {
    const { replicated, driver } = this.#deps;
    this.#longEntries.await(() =>
      replicated.get(Field.isPaused) === 1 ? this.flush() : driver.advanceSoon(),
    );
  }

  /**
   * Handles the reports of the log and the output of the Raft core until there is none. Must follow each use of the core.
   * Handling the output can produce input, as when a snapshot cannot be sent. Such a nested call
   * returns, and the outer loop takes the output in order.
   */
  flush(): void {
    if (this.#processing || this.#stopped) return;
    this.#processing = true;
    try {
      const now = this.#clock.now();
      this.#noteApplied(now);
      for (let ready = this.raft.ready(now); ready !== undefined; ready = this.raft.ready(now))
        this.#handleReady(ready);
      this.#publishFreshness();
      this.role.observeReadiness();
      this.#own.flush(this.role);
      this.#prepareSleep(now);
    } finally {
      this.#processing = false;
    }
  }

  /** Names the events of the log and the time at which this host has to be called again. */
  #prepareSleep(now: Milliseconds): void {
    const { replicated, log, driver, alarm } = this.#deps;
    replicated.set(Condition.diskFull, log.full);
    replicated.set(Condition.reportsEntries, this.role.seesEntries);
    replicated.set(
      Condition.reportsApplied,
      !this.ready || this.#own.barriers.hasIndex || this.raft.awaitsApplied,
    );
    driver.advanceSoon();
    this.#retryAtMs = this.#own.needsRetry
      ? Math.min(this.#retryAtMs, now + RETRY_MS)
      : Number.POSITIVE_INFINITY;
    alarm.set(this.wakeAt);
  }

  #handleReady(ready: Ready): void {
    // The lease comes first. A leader that resigns must stop serving leased reads before a vote or
    // `timeoutNow` leaves (rule E10).
    if (ready.leaseUntil !== undefined) {
      this.#publishLease(ready.leaseUntil);
      this.role.observeReadiness();
    }
    if (ready.readLease !== undefined) this.#readLease.publish(ready.readLease);
    if (ready.status !== undefined) this.#statusChanged(ready.status);
    for (const message of ready.messages) this.#deps.transport.message(message);
    if (ready.reads.length > 0) {
      this.#own.onReads(ready.reads);
      this.role.advanced(ready.reads);
    }
    for (const follower of ready.snapshots) this.#deps.sendSnapshot(follower);
  }

  /** Does what has waited for entries. The log pauses after each one that has to be seen before the next. */
  #noteApplied(now: Milliseconds): void {
    const { replicated, alarm } = this.#deps;
    const { applied } = replicated;
    if (applied === this.#seenApplied) return;
    this.#seenApplied = applied;
    if (replicated.get(Field.isPaused) === 1) {
      if (replicated.native.isAtComparison()) this.#digests.applied(applied);
      this.role.entryApplied(applied);
      this.observer.applied(replicated.get(Field.appliedTerm), now, this.ready);
      replicated.native.resume(now);
    }
    alarm.changed();
    this.role.observeReadiness();
    this.#own.endBarriers();
    this.role.advanced([]);
  }

  #recordCommits(): void {
    const { replicated, commitDurations } = this.#deps;
    if (replicated.get(Field.durations) === 0) return;
    for (const ms of replicated.native.takeDurations()) if (commitDurations) addDuration(commitDurations, ms);
  }

  #statusChanged(status: RaftStatus): void {
    const hasLeaderChanged = this.observer.status(status);
    if (!hasLeaderChanged) return;
    this.#digests.clear();
    this.role.leaderChanged();
    this.#own.resend(this.role);
  }

  /** Tells the observer the time, and when the log has last received entries. Returns the time. */
  #observe(): Milliseconds {
    const { replicated } = this.#deps;
    const appends = replicated.get(Field.appends);
    if (appends !== this.#seenAppends) {
      const at = replicated.get(Field.appendAt);
      this.observer.tick(at);
      this.observer.heard(this.raft.term, at);
      this.#seenAppends = appends;
    }
    const now = this.#clock.now();
    this.observer.tick(now);
    return now;
  }

  #beforeHeartbeat(message: Heartbeat, now: Milliseconds): void {
    this.#readLease.beforeHeartbeat(now);
    if (message.term < this.raft.term) return;
    this.role.heard(message, now);
    this.observer.heard(message.term, now);
  }

  #publishLease(untilMs: Milliseconds): void {
    this.#leaseUntilMs = untilMs;
    this.#deps.machine.publishLease(untilMs);
    limitFreshness(this.#deps.freshness, this.shard, this.#clock.now());
  }

  /** Publishes for the application's thread how old the memory of this shard is at most (section 2.6.4). */
  #publishFreshness(): void {
    if (this.#stopped) return;
    const { freshness } = this.#deps;
    freshness[this.shard] = Math.max(freshness[this.shard] ?? 0, this.raft.freshAt);
  }
}
