import { addDuration, type Durations } from '../../base/histogram.ts';
import type { VersionRange } from '../../disk/entry-version.ts';
import type { Configuration } from '../../raft/configuration.ts';
import { Condition, Field } from '../../raft/native-log.ts';
import type { Raft } from '../../raft/raft.ts';
import type {
  EntryId,
  Heartbeat,
  LogIndex,
  MemberId,
  Message,
  Milliseconds,
  RaftStatus,
  Ready,
  Term,
} from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { DigestReport } from '../comparison.ts';
import type { SessionId } from '../entry-payload.ts';
import { isCurrent, transfereeOf, votersStatus, withoutReplicas } from '../followers.ts';
import { limitFreshness } from '../freshness.ts';
import type { CallerId, DriverStatus, PostFromShard } from '../protocol.ts';
import type { ShardTransport } from '../transport.ts';
import type { Alarm } from './alarm.ts';
import type { Barriers } from './barriers.ts';
import { CommitPageDriver } from './commit-page-driver.ts';
import {
  type Allowance,
  compactIndex,
  keptBytesMax,
  lagBytes,
  type SentSnapshots,
  writeRate,
} from './compaction.ts';
import { Digests } from './digests.ts';
import { FailoverObserver } from './failover-observer.ts';
import type { GroupClock } from './group-clock.ts';
import { ShardHooks } from './hooks.ts';
import type { LogStorage } from './log-storage.ts';
import { LongEntries } from './long-entries.ts';
import { OwnCalls } from './own-calls.ts';
import { ReadLeaseDriver } from './read-lease-driver.ts';
import { checkMessage, parsing, type ReplicatedLog } from './replicated-log.ts';
import type { MachineState, StateMachine } from './state-machine.ts';

/** The delay before retrying a read barrier that the leader could not answer. */
const RETRY_MS = 10;

/**
 * The state that a shard driver passes to its replacement when this process acquires or releases the directory lock, so
 * that the application does not notice the switch (rule W4).
 */
export interface KeptCalls {
  readonly barriers: Barriers;
  /** Remembers the last leader, so that the next one is reported as a failover. */
  readonly observer: FailoverObserver;
  readonly isReady: boolean;
}

/** Dependencies of a {@link ShardDriver}. */
export interface ShardDriverDeps {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly machine: StateMachine;
  /** The in-memory log, shared with `raft`. `logDriver` advances it. */
  readonly replicated: ReplicatedLog;
  readonly logDriver: { advanceSoon(): void };
  /** The cluster versions that this release supports. */
  readonly versions: VersionRange;
  /** Records the latency from proposal to commit. */
  readonly commitDurations: Durations | undefined;
  /** Where the entries are stored. */
  readonly log: LogStorage;
  readonly transport: ShardTransport;
  readonly clock: Clock;
  readonly alarm: Pick<Alarm, 'set' | 'maintainSoon' | 'maintainAfterTraffic'>;
  /** Also used by `raft`, for the times in entries and heartbeats. */
  readonly groupClock: GroupClock;
  readonly post: PostFromShard;
  /**
   * For each shard, the time before which every acknowledged write is known to be applied locally. Shared with the
   * application thread.
   */
  readonly freshness: Float64Array;
  /** How long a request may wait for its outcome. */
  readonly timeoutMs: Milliseconds;
  /** Whether calls are rejected immediately while this peer is isolated. */
  readonly failFast: boolean;
  /** Whether this process requests read leases while it reads. */
  readonly readLeases: boolean;
  /** Whether, under a read lease, a read of a key with an in-flight write waits for that write (rule F8). */
  readonly readsWait: boolean;
  /** Called for followers that need a snapshot. */
  readonly sendSnapshot: (to: MemberId) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guardEntry: (work: () => void) => void;
  /** Acquiring or releasing the directory lock reopens the shard. This carries its pending reads over. */
  readonly kept?: KeptCalls | undefined;
}

/**
 * Drives one shard on one peer. Runs on the shard worker and never blocks. The native log handles ordinary writes
 * without involving this class.
 *
 *     messages, ticks, log events  ->  Raft  ->  Ready: lease, messages, reads  ->  the log advances
 */
export class ShardDriver {
  readonly shard: ShardId;
  readonly raft: Raft;
  readonly observer: FailoverObserver;
  readonly page: CommitPageDriver;
  hooks: ShardHooks;
  /** The applied index when this driver started or last loaded a snapshot. Compaction does not move it. */
  replayStart: LogIndex;
  readonly #deps: ShardDriverDeps;
  readonly #clock: Clock;
  readonly #own: OwnCalls;
  readonly #readLease: ReadLeaseDriver;
  readonly #longEntries: LongEntries;
  readonly #digests: Digests;
  #processing = false;
  #stopped = false;
  /** The applied index and the count of `append` messages when this driver last checked the native log. */
  #seenApplied: LogIndex;
  #seenAppends = 0;
  #retryAtMs = Number.POSITIVE_INFINITY;
  /** The published expiry time of the leader lease, or 0. */
  #leaseUntilMs: Milliseconds = 0;

  constructor(deps: ShardDriverDeps) {
    this.shard = deps.shard;
    this.raft = deps.raft;
    this.hooks = new ShardHooks(deps);
    this.#deps = deps;
    this.#clock = deps.clock;
    this.#digests = new Digests(deps);
    this.#own = new OwnCalls(deps);
    this.#readLease = new ReadLeaseDriver(deps);
    this.page = new CommitPageDriver(deps);
    this.observer =
      deps.kept?.observer ?? new FailoverObserver(deps.shard, (event) => deps.post({ type: 'event', event }));
    this.#longEntries = new LongEntries(deps);
    this.#seenApplied = this.replayStart = this.applied;
  }

  /** Whether this peer has caught up since it started. */
  get isReady(): boolean {
    return this.hooks.isReady;
  }

  /**
   * Whether this process or a connected follower is catching up, or a membership change is uncommitted. Any entry or
   * acknowledgement may then be the one that a vote or the write throttle is waiting for. Replicas affect neither.
   */
  get isSettling(): boolean {
    const { raft, transport } = this.#deps;
    const lags = (id: MemberId) => transport.isUp(id) && !transport.isReplica(id) && !isCurrent(raft, id);
    return !this.isReady || !raft.members.committed || raft.followers().some(({ id }) => lags(id));
  }

  /** The index of the last applied entry. */
  get applied(): number {
    return this.#deps.replicated.applied;
  }

  /** When {@link tick} must next be called. */
  get wakeAt(): Milliseconds {
    return Math.min(this.raft.wakeAt, this.#own.deadlineMs, this.#retryAtMs, this.hooks.wakeAt);
  }

  /** Runs this shard's timers. Called at {@link wakeAt}, and during the worker's periodic maintenance. */
  tick(waitsForDisks = false): void {
    if (this.#stopped) return;
    const now = this.#observe();
    this.raft.tick(now, waitsForDisks);
    if (this.raft.isInContact) this.observer.heard(this.raft.term, now);
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.#own.tick(now, this.observer.silentMs(now));
    this.hooks.tick(now);
    this.#recordCommits();
    this.#digests.propose();
    this.#digests.reportLosses();
    const index = this.#longEntries.takeSlow(now);
    if (index !== undefined)
      this.#deps.post({ type: 'event', event: { event: 'slowEntry', shard: this.shard, index } });
    // This leader's disk queue is full, so it cannot append any more entries. The followers have been committing
    // without the leader's disk, so one of them can take over and accept writes (rule E10).
    if (this.#deps.log.full && this.leads) this.transfer(undefined, 'its disk queue is full (E10)');
    this.flush();
  }

  /** Handles a Raft message. Throws `PROTOCOL` if it is malformed. */
  message(message: Message): void {
    if (this.#stopped) return;
    const now = this.#observe();
    if (message.type === 'heartbeat') this.#beforeHeartbeat(message, now);
    else if ('body' in message)
      checkMessage(this.#deps.replicated, message, this.raft.term, this.#deps.versions);
    this.observer.received(message);
    this.raft.step(now, message);
    this.flush();
  }

  /** The connections to a peer are established. */
  peerUp(peer: MemberId): void {
    if (this.#stopped) return;
    this.raft.peerUp(this.#clock.now(), peer);
    // Requests in flight on the previous connection may have been lost, so resend them even though the leader is
    // unchanged (rule X3).
    if (peer === this.raft.leader) this.#own.resend(this.hooks);
    this.flush();
  }

  /** The connections to a peer are closed. */
  peerDown(peer: MemberId): void {
    if (this.#stopped) return;
    // The time since a resting leader's last heartbeat was not an outage, unless the next heartbeat is overdue.
    if (peer === this.raft.leader && this.#clock.now() < this.raft.leaderRestsUntil)
      this.observer.heard(this.raft.term, this.#observe());
    this.raft.peerDown(this.#clock.now(), peer);
    this.flush();
  }

  /** Cancels these requests on behalf of a calling thread. */
  withdraw(caller: CallerId, ids: readonly number[]): void {
    this.#deps.replicated.native.withdraw(caller, ids);
    this.flush();
  }

  /** Fails the patient requests that are past their deadline, because full disks block them (rule X8). */
  expirePatient(): void {
    this.#deps.replicated.native.expirePatient();
    this.flush();
  }

  /** Accepts a `propose` frame with a peer's requests. Returns their session, or 0. Throws `PROTOCOL` if malformed. */
  proposal(from: MemberId, body: Uint8Array): SessionId {
    const { replicated, logDriver } = this.#deps;
    logDriver.advanceSoon();
    return parsing(() => replicated.native.proposal(from, body));
  }

  /** Handles a leader's refusal of this process's requests, which are resent after a backoff. */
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
  transfer(to: MemberId | undefined, reason?: string): boolean {
    const target = to ?? transfereeOf(this.raft);
    if (target === undefined)
      this.raft.debug?.('cannot transfer the shard: no other voter is replicating it');
    const begun = target !== undefined && this.raft.transfer(this.#clock.now(), target, reason);
    this.flush();
    return begun;
  }

  /** Gives back the read lease, because this driver is about to stop. */
  endReadLeases(): void {
    this.#readLease.disable(this.#clock.now());
    this.flush();
  }

  /** Proposes a membership change, if this peer leads the shard (rule C1). */
  change(next: Configuration): void {
    this.raft.change(this.#clock.now(), next);
    this.flush();
  }

  /** Forces a new membership without a quorum. See {@link Raft.recover}. */
  recover(configuration: Configuration): boolean {
    const isDone = this.raft.recover(this.#clock.now(), configuration);
    this.flush();
    return isDone;
  }

  /** Adopts the term of the election that restarts the cluster after quorum loss, which fences off earlier leaders. */
  endGenerations(term: Term): void {
    this.raft.endGenerations(this.#clock.now(), term);
    this.flush();
  }

  /** Whether this peer is the leader. */
  get leads(): boolean {
    return this.raft.leads;
  }

  /** Steps down immediately. */
  stepDown(reason?: string): void {
    this.raft.stepDown(this.#clock.now(), reason);
    this.flush();
  }

  /** Starts an election immediately. Used to spread the leaders of a new cluster across its peers. */
  campaign(): void {
    this.raft.campaign(this.#clock.now());
    this.flush();
  }

  /** Handles a digest report. See {@link Digests.received}. */
  onDigestReport(from: MemberId, report: DigestReport): void {
    this.#digests.received(from, report);
  }

  /** Pauses applying entries until {@link releaseApply}. Resolves once no entry is running. */
  holdApply(): Promise<void> {
    return this.#longEntries.hold();
  }

  /** Releases one {@link holdApply}. */
  releaseApply(): void {
    this.#longEntries.release();
    this.flush();
  }

  /** Whether an entry is running on another thread. While it is, the keyspace matches no single log index. */
  get applying(): boolean {
    return this.#longEntries.executing;
  }

  /** How long the current entry has been running, or 0 if there is none. */
  get applyingMs(): Milliseconds {
    return this.#longEntries.executingMs;
  }

  /**
   * Called once a snapshot from the leader has been loaded into the keyspace. The caller must have held
   * {@link holdApply} since before it accepted the snapshot.
   */
  snapshotLoaded(
    entryId: EntryId,
    { time, configuration }: Pick<MachineState, 'time'> & { readonly configuration: Configuration },
  ): void {
    const now = this.#clock.now();
    this.replayStart = entryId.index;
    this.raft.snapshotInstalled(now, entryId, configuration);
    // The snapshot may contain requests of this process. Their entries are never applied here, so the replies
    // come from the sessions in the snapshot (rule X2).
    this.#deps.replicated.native.snapshotLoaded(now, time);
    this.flush();
  }

  /** Compacts the log after a snapshot at `entryId`, retaining the entries that followers or the archive still need. */
  compact(entryId: EntryId, allowance: Allowance, sent: SentSnapshots): void {
    const followed = withoutReplicas(this.raft, this.#deps.transport, sent);
    const index = compactIndex(followed, entryId, allowance, sent, this.#keptBytesMax(allowance));
    for (const part of [this.raft, this.#deps.machine]) part.compact(index);
  }

  /** Throttles writes while a follower lags (see {@link writeRate}). Returns the bytes that followers still need. */
  limitWrites(sent: SentSnapshots, allowance: Allowance): number {
    this.#deps.replicated.native.setWriteRate(
      writeRate(
        withoutReplicas(this.raft, this.#deps.transport),
        sent,
        allowance,
        this.#keptBytesMax(allowance),
      ),
    );
    return lagBytes(this.raft, withoutReplicas(this.raft, this.#deps.transport, sent).followers(), sent);
  }

  #keptBytesMax(allowance: Allowance): number {
    return keptBytesMax(allowance, this.#deps.log.queue !== undefined);
  }

  /** Sets whether this leader sends a snapshot, rather than the whole log, to an empty follower (rule S6). */
  preferSnapshots(isPreferred: boolean): void {
    this.#deps.replicated.set(Condition.logExceedsData, isPreferred);
  }

  /** Returns the state of this shard. */
  status(): Omit<DriverStatus, 'version' | 'voteState' | 'revision' | 'hasMajority'> {
    const now = this.#clock.now();
    const status = this.raft.status();
    if (!this.#stopped) this.#recordCommits();
    return {
      ...status,
      shard: this.shard,
      hasLeaderLease: this.#leaseUntilMs > now,
      hasReadLease: this.#readLease.isValid(now),
      isReady: this.hooks.isReady,
      silentMs: status.role === 'leader' ? 0 : this.observer.silentMs(now),
      logBytes: this.#deps.log.bytes,
      snapshotIndex: this.#deps.log.base.index,
      durable: this.raft.durable,
      ...votersStatus(this.raft, now),
    };
  }

  /** Whether this process has calls in flight. */
  get hasPending(): boolean {
    return this.#own.hasPending;
  }

  /** Stops this driver. The application's thread rejects the pending calls. */
  stop(): void {
    if (this.#stopped) return;
    this.suspend();
    this.#deps.machine.publishReady(false);
  }

  /**
   * Stops this driver and revokes its leases, without failing pending calls or local reads. Returns the state for the
   * driver that replaces it when this process acquires or releases the directory lock.
   */
  suspend(): KeptCalls {
    this.#stopped = true;
    this.#publishLease(0);
    this.#deps.machine.publishReadLease(0);
    this.page.drop('this process stops serving the shard');
    return { barriers: this.#own.barriers, observer: this.observer, isReady: this.isReady };
  }

  /** Called when the native log has offloaded a long-running entry to another thread. */
  awaitEntry(): void {
    const { replicated, logDriver } = this.#deps;
    this.#longEntries.await(() =>
      replicated.get(Field.isPaused) === 1 ? this.flush() : logDriver.advanceSoon(),
    );
  }

  /**
   * Processes the native log's events and the Raft core's output until none is left. Must be called after every use of
   * the core. Handling output can feed the core new input, for example when a snapshot cannot be sent. The resulting
   * nested call returns immediately, and the outer loop processes the new output in order.
   */
  flush(): void {
    if (this.#processing || this.#stopped) return;
    this.#processing = true;
    try {
      const now = this.#clock.now();
      this.#noteApplied(now);
      for (let ready = this.raft.ready(now); ready !== undefined; ready = this.raft.ready(now))
        this.#handleReady(ready);
      this.page.check();
      this.#publishFreshness();
      this.hooks.observeReadiness();
      this.#own.flush(this.hooks);
      this.#prepareSleep(now);
    } finally {
      this.#processing = false;
    }
  }

  /** Tells the native log which events must wake this driver, and schedules the next tick. */
  #prepareSleep(now: Milliseconds): void {
    const { replicated, log, logDriver, alarm } = this.#deps;
    replicated.set(Condition.diskFull, log.full);
    replicated.set(Condition.reportsEntries, this.hooks.seesEntries);
    replicated.set(
      Condition.reportsApplied,
      !this.isReady || this.#own.barriers.hasIndex || this.raft.awaitsApplied,
    );
    logDriver.advanceSoon();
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
      this.hooks.observeReadiness();
    }
    if (ready.readLease !== undefined) this.#readLease.publish(ready.readLease);
    if (ready.status !== undefined) this.#statusChanged(ready.status);
    for (const message of ready.messages) this.#deps.transport.message(message);
    if (ready.reads.length > 0) {
      this.#own.onReads(ready.reads);
      this.hooks.advanced(ready.reads);
    }
    for (const follower of ready.snapshots) this.#deps.sendSnapshot(follower);
  }

  /**
   * Runs the callbacks for newly applied entries. The native log pauses after any entry that the driver must see before
   * the next one is applied, and is resumed here.
   */
  #noteApplied(now: Milliseconds): void {
    const { replicated, alarm } = this.#deps;
    const { applied } = replicated;
    if (applied === this.#seenApplied) return;
    this.#seenApplied = applied;
    if (replicated.get(Field.isPaused) === 1) {
      if (replicated.native.isAtComparison()) this.#digests.applied(applied);
      this.hooks.entryApplied(applied);
      this.observer.applied(replicated.get(Field.appliedTerm), now, this.isReady);
      replicated.native.resume(now);
      alarm.maintainSoon();
    } else alarm.maintainAfterTraffic();
    this.hooks.observeReadiness();
    this.#own.endBarriers();
    this.hooks.advanced([]);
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
    this.hooks.leaderChanged();
    this.#own.resend(this.hooks);
  }

  /**
   * Gives the failover observer the current time and when the leader's last `append` arrived. Returns the current time.
   */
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
    this.#readLease.beforeHeartbeat(now, this.page.exists);
    if (message.term < this.raft.term) return;
    this.hooks.heard(message, now);
    this.observer.heard(message.term, now);
  }

  #publishLease(untilMs: Milliseconds): void {
    this.#leaseUntilMs = untilMs;
    this.#deps.machine.publishLease(untilMs);
    this.page.renew(untilMs);
    limitFreshness(this.#deps.freshness, this.shard, this.#clock.now());
  }

  /**
   * Publishes the time before which every acknowledged write to this shard is applied locally. The application thread
   * computes `staleness()` from it (section 2.6.4).
   */
  #publishFreshness(): void {
    if (this.#stopped) return;
    const { freshness } = this.#deps;
    freshness[this.shard] = Math.max(freshness[this.shard] ?? 0, this.raft.freshAt);
  }
}
