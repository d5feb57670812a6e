import { CommitHistory } from './commit-history.ts';
import { type Configuration, checkChange, encodeConfiguration, votersOf } from './configuration.ts';
import type { Core } from './core.ts';
import { Grants } from './grants.ts';
import { Lease, type VoterLease } from './lease.ts';
import { ALONE_MS, LATE_MS, MIN_BYTES_PER_MS, restHeartbeatMs } from './limits.ts';
import { Condition, Field } from './native-log.ts';
import type { Reads } from './reads.ts';
import { Replication } from './replication.ts';
import type {
  AppendReply,
  HeartbeatReply,
  LeaseReturn,
  LogIndex,
  MemberId,
  Milliseconds,
  ProposalRefusal,
  SnapshotReply,
} from './types.ts';

/** A message from a follower to its leader. */
export type FollowerReply = HeartbeatReply | AppendReply | SnapshotReply | LeaseReturn;

/**
 * What `Raft` does after a tick: remain the leader, step down for a reason (E10), or campaign after a failed transfer
 * (E9).
 */
export type TickResult = 'lead' | { readonly stepDown: string } | 'reelect';

/**
 * The leader's state for one term: heartbeats, membership changes and leadership transfers (rules E7 to E10 and C1).
 * The native log computes the commit index.
 */
export class Leadership {
  readonly #core: Core;
  readonly #reads: Reads;
  readonly lease: Lease;
  readonly replication: Replication;
  readonly commits: CommitHistory;
  readonly #grants: Grants;
  /** Whether replies have arrived since the last {@link flush}. */
  #hasReplies = false;
  /** Start of the commit timeout. Reset when the commit index advances, and while no commit is expected. */
  #commitMovedAt: Milliseconds;
  #heartbeatAt: Milliseconds = 0;
  #tickedAt: Milliseconds;
  /** The end of the log at the last heartbeat. */
  #heartbeatIndex: LogIndex = 0;
  /** The transfer in progress: the target, when its current step began, and how long a step may take. */
  #transfer: { readonly to: MemberId; since: Milliseconds; readonly stepMs: Milliseconds } | undefined;

  /**
   * Appends the term's no-op entry and starts replicating immediately. Nothing commits before `barrierUntil`, by which
   * time the leases of earlier leaders have expired (rule E7).
   */
  constructor(core: Core, reads: Reads, voterLease: VoterLease, barrierUntil: Milliseconds) {
    this.#core = core;
    this.#reads = reads;
    this.#commitMovedAt = Math.max(core.now, barrierUntil);
    this.commits = new CommitHistory(core.log.lastIndex);
    core.log.native.lead(barrierUntil);
    this.lease = new Lease(core, core.log.lastIndex + 1, barrierUntil);
    this.replication = new Replication(core, this.lease);
    this.#grants = new Grants(core, this.lease, this.replication, voterLease);
    this.#tickedAt = core.now;
    core.log.append(core.now, 'noop', core.time());
    this.#heartbeatAt = core.hosting.firstHeartbeatAt(() => this.#nextHeartbeat());
  }

  get #isTransferring(): boolean {
    return this.#transfer !== undefined || this.lease.relinquished;
  }

  propose(data: Uint8Array): LogIndex | ProposalRefusal {
    const { log, now } = this.#core;
    log.set(Condition.transferring, this.#isTransferring);
    return log.native.accepts(data.length) ? log.append(now, 'normal', data) : 'busy';
  }

  /**
   * Appends a configuration, which takes effect immediately (rule C1). Returns `busy` during a leadership transfer or
   * another membership change, or if this leader has not committed an entry of its term yet.
   */
  change(next: Configuration): LogIndex | ProposalRefusal {
    const { log, rules, commit } = this.#core;
    if (this.#isTransferring) return 'busy';
    const { index: changedAt, configuration } = log.configurations.newest;
    if (!rules.mayChange(commit, this.lease.noopIndex, changedAt)) return 'busy';
    checkChange(configuration, next);
    if (next.outgoing.length > 0) this.#core.debug?.(this.#describeChange(next));
    return this.#appendConfiguration(next);
  }

  #describeChange({ members, outgoing }: Configuration): string {
    const core = this.#core;
    const staying = votersOf({ members });
    const added = members.filter(({ id }) => id !== 0 && !outgoing.includes(id));
    const removed = outgoing.filter((id) => !staying.includes(id));
    const changes = [
      ...added.map(({ name }) => `${name} gets a vote, having caught up`),
      ...removed.map(
        (id) =>
          `the ${core.connected.has(id) ? 'connected' : 'disconnected'} process of ${core.nameOf(id)} loses its vote`,
      ),
    ];
    return `changes the voters (C1): ${changes.join('; ')}`;
  }

  #appendConfiguration(next: Configuration): LogIndex {
    const index = this.#core.log.append(this.#core.now, 'configuration', encodeConfiguration(next));
    this.replication.update();
    return index;
  }

  /**
   * Reverts to the previous voters if a membership change has cost this leader its quorum (rule C11).
   *
   * Suppose one of three members is being removed, and another fails before the change commits. The two new voters have
   * no majority, so the shard would stall although two of the original three are alive. Only the leader that appended
   * the change may revert it: a later leader cannot know whether the change's second entry exists on some peer.
   *
   * Lease expiry alone is not the trigger, because on a slow network the leader never has a lease and would abort every
   * change. Waiting half of `stepDownMs` leaves the other half for the previous voters to reply.
   */
  #abortChange(): void {
    const { log, commit, delay } = this.#core;
    const { index, configuration } = log.configurations.newest;
    const isOwnChange = configuration.outgoing.length > 0 && index > Math.max(commit, this.lease.noopIndex);
    if (!isOwnChange || this.lease.relinquished || this.lease.overdueMs <= delay.stepDownMs / 2) return;
    this.#core.debug?.(
      `reverts the membership change, which has cost it its quorum (C11): ${this.#describeReplies()}`,
    );
    this.#appendConfiguration(log.configurations.at(index - 1));
    this.extendLease();
  }

  /** C6: whether the group has committed a configuration without this leader. */
  get #left(): boolean {
    const { log, commit, votes } = this.#core;
    return !votes && commit >= log.configurations.newest.index;
  }

  /** Extends the leader's lease from new acknowledgements, and completes the ReadIndex reads that they confirm. */
  extendLease(): void {
    this.lease.extend((id) => this.replication.ackedAt(id));
    if (this.#reads.roundOpen) this.#reads.confirm(this.replication.quorumRound);
  }

  /** When the next tick is due. Timeouts that span several heartbeats need no timer: each heartbeat checks them. */
  get wakeAt(): Milliseconds {
    const { barrierUntil } = this.lease;
    // When the earlier leaders' leases expire (`barrierUntil`), the waiting entries can commit, but no message arrives
    // to trigger that.
    const barrierAt = barrierUntil > this.#tickedAt ? barrierUntil : Number.POSITIVE_INFINITY;
    return Math.min(this.#heartbeatDueAt, barrierAt, this.#grants.wakeAt, this.#transferEndsAt);
  }

  /**
   * A leader without followers postpones its heartbeats (rule E14). Once a follower appears, one is due immediately.
   * The same holds for a resting leader that gets work (rule E16).
   */
  get #heartbeatDueAt(): Milliseconds {
    if (!this.lease.isResting) return this.#heartbeatAt + (this.lease.isAlone ? ALONE_MS.tick : 0);
    const everyMs = restHeartbeatMs(this.#core.timers);
    return Math.ceil(this.#heartbeatAt / everyMs) * everyMs;
  }

  get #transferEndsAt(): Milliseconds {
    return this.#transfer === undefined
      ? Number.POSITIVE_INFINITY
      : this.#transfer.since + this.#transfer.stepMs;
  }

  tick(waitsForDisks: boolean): TickResult {
    const { now, log, commit, delay } = this.#core;
    this.commits.record(now, commit);
    this.#noteCommit();
    this.#notePause();
    this.#tickedAt = now;
    this.#grants.expire();
    this.extendLease();
    this.#abortChange();
    log.native.tick(now, delay.electionTimeoutMs);
    this.#noteCommit();
    // The commit timeout only runs while entries are uncommitted and no voter is receiving a snapshot. It catches a
    // leader whose heartbeats are answered but whose entries never reach the disks of a quorum (rule E10).
    // If every quorum includes a full or hung disk, no successor could collect its votes, so stepping down would only
    // stop the reads.
    if (log.lastIndex === commit || this.replication.isVoterCopying || (waitsForDisks && this.#canServeReads))
      this.#commitMovedAt = Math.max(this.#commitMovedAt, now);
    const stepDown = this.#whyStepDown();
    if (stepDown !== undefined) return { stepDown };
    const result = this.#tickTransfer();
    if (now >= this.#heartbeatAt) this.#heartbeat();
    return result;
  }

  #whyStepDown(): string | undefined {
    const { now, log, commit, delay } = this.#core;
    const { overdueMs } = this.lease;
    if (this.#left) return 'it is no longer a voter (C6)';
    if (overdueMs > delay.stepDownMs)
      return `its lease expired ${Math.round(overdueMs)} ms ago (E10): ${this.#describeReplies()}`;
    const stalledMs = now - this.#commitMovedAt;
    if (stalledMs <= this.#commitMs) return undefined;
    const storedBy = (id: MemberId) =>
      id === this.#core.id ? log.durable : (this.replication.progress(id)?.match ?? 0);
    const stored = this.#core.describeVoters((id) => `has stored ${storedBy(id)}`);
    return `nothing after index ${commit} of ${log.lastIndex} has committed for ${Math.round(stalledMs)} ms (E10): ${stored}`;
  }

  #describeReplies(): string {
    return this.#core.describeVoters((id) => {
      const { id: self, connected, now } = this.#core;
      const silentMs = Math.round(now - this.replication.ackedAt(id));
      if (id === self) return 'leads';
      if (!connected.has(id)) return 'is not connected';
      if (this.replication.progress(id)?.lostState) return 'has lost entries (I4)';
      return Number.isFinite(silentMs)
        ? `has acknowledged nothing sent in the last ${silentMs} ms`
        : 'has never replied';
    });
  }

  /** Prints that the lease has begun or expired. A transfer prints its own line when it gives the lease up. */
  debugLease(): void {
    const { debug } = this.#core;
    if (this.lease.until > 0) debug?.('holds the leader lease: a quorum has replied (E8)');
    else if (!this.lease.relinquished) debug?.(`has lost the leader lease (E8): ${this.#describeReplies()}`);
  }

  #noteCommit(): void {
    this.#commitMovedAt = Math.max(this.#commitMovedAt, this.#core.log.get(Field.committedAt));
  }

  /**
   * Keeps a pause of this thread from counting towards the step-down timeouts (rule G4).
   *
   * An overdue heartbeat means that the thread has not been running. The followers may have been stopped too, as in a
   * CPU-throttled container, or their replies may be queued on another thread. Stepping down would then cause a
   * needless election. If another leader was elected meanwhile, the replies to the next heartbeat carry its term.
   */
  #notePause(): void {
    const { now } = this.#core;
    const pausedMs = now - Math.max(this.#heartbeatDueAt, this.#tickedAt);
    if (pausedMs <= LATE_MS) return;
    this.lease.paused(pausedMs);
    if (this.#commitMovedAt < now) this.#commitMovedAt = Math.min(now, this.#commitMovedAt + pausedMs);
  }

  /** E10: how long entries may wait for a commit. Slow disks and large values need more time. */
  get #commitMs(): Milliseconds {
    const { delay, output, now, log } = this.#core;
    return (
      // An idle leader without followers restarts this timeout only once per `ALONE_MS.tick`, so that much of it may
      // have elapsed before an entry is even appended.
      (this.lease.isAlone ? ALONE_MS.tick : 0) +
      8 * delay.electionTimeoutMs +
      4 * output.syncMs(now) +
      log.get(Field.uncommittedBytes) / MIN_BYTES_PER_MS
    );
  }

  /**
   * Returns the next multiple of `heartbeatMs`, so that the heartbeats of all shards share a frame (rule G2).
   */
  #nextHeartbeat(): Milliseconds {
    const { heartbeatMs } = this.#core.timers;
    return (Math.floor(this.#core.now / heartbeatMs) + 1) * heartbeatMs;
  }

  #heartbeat(): void {
    const { output, id, term, announced, now, contacts } = this.#core;
    this.#notePause();
    this.#reads.startRound(this.#canServeReads);
    this.#heartbeatAt = this.#nextHeartbeat();
    this.#grants.onHeartbeat();
    if (this.#mayRest) this.lease.restIfIdle();
    else this.lease.noteWork();
    this.#heartbeatIndex = this.#core.log.lastIndex;
    const leased = this.lease.until > now;
    const time = this.#core.time();
    for (const progress of this.replication.all) {
      if (!this.replication.maySendTo(progress.id)) continue;
      contacts.asked(progress.id);
      output.send({
        type: 'heartbeat',
        from: id,
        to: progress.id,
        term,
        commit: announced,
        sentAt: now,
        readRound: this.#reads.round,
        leased,
        isResting: this.lease.isResting,
        echoAt: progress.echo(leased ? Number.POSITIVE_INFINITY : this.lease.confirmedAt),
        time,
      });
    }
  }

  /** Whether this is a sole voter without new entries, whose followers are all idle standbys (rule E16). */
  get #mayRest(): boolean {
    const { id, peers, applied, log } = this.#core;
    if (peers.length > 0 || log.lastIndex !== this.#heartbeatIndex || !this.#core.allowsRest(id))
      return false;
    for (const { allowsRest, match } of this.replication.all)
      if (!allowsRest || match < log.lastIndex) return false;
    return applied === log.lastIndex && this.#grants.isEmpty;
  }

  /**
   * Whether the commit index of this leader covers every acknowledged write. A new leader has all committed
   * entries, but does not know which ones they are until its no-op entry commits. A read before that could
   * miss a write that the previous leader has acknowledged (rules E7 and E8).
   */
  get #canServeReads(): boolean {
    return this.lease.barrierOver && this.#core.applied >= this.lease.noopIndex;
  }

  /** Picks up the `appendReply` messages that the native log has handled without the core. */
  noteReplies(): void {
    if (this.replication.noteReplies()) this.#hasReplies = true;
  }

  /**
   * Acts on new replies (lease extension, read lease grants, transfer), starts a ReadIndex round if reads are waiting,
   * and tells the native log what it may send to each follower.
   */
  flush(): void {
    const { log } = this.#core;
    if (this.#hasReplies) {
      this.#hasReplies = false;
      this.extendLease();
      if (this.#transfer === undefined) this.#grants.grant();
      else this.#tickTransfer();
    }
    if (this.#reads.hasNewReads && !this.#reads.roundOpen && this.#canServeReads) {
      this.#heartbeat();
      this.extendLease();
    }
    this.replication.supply(this.#grants);
    log.set(Condition.transferring, this.#isTransferring);
    // A lease that outlasts the next heartbeat can be extended then. Otherwise, and during a transfer, any
    // acknowledgement may be the one we are waiting for, so the native log has to report each of them.
    log.set(
      Condition.reportsReplies,
      this.#isTransferring || this.lease.until <= Math.max(this.#heartbeatAt, this.#core.now),
    );
  }

  /**
   * Starts a leadership transfer (rule E9). Returns false if one is already in progress, an earlier leader's lease may
   * still be valid, or `to` is not a connected voter.
   */
  transfer(to: MemberId, reason: string): boolean {
    const core = this.#core;
    const { now, delay } = core;
    // Callers poll until their transfer has finished, so this refusal is not worth a line.
    if (this.#transfer?.to === to) return false;
    const refusal = this.#transferRefusal(to);
    if (refusal !== undefined) {
      core.debug?.(`cannot transfer the shard to ${core.nameOf(to)}, although ${reason}: ${refusal} (E9)`);
      return false;
    }
    core.debug?.(`begins a transfer to ${core.nameOf(to)}: ${reason}`);
    const stepMs = 2 * delay.timeoutFor(this.replication.progress(to)?.roundTripMs ?? 0);
    this.#transfer = { to, since: now, stepMs };
    this.#grants.recall();
    this.#tickTransfer();
    return true;
  }

  #transferRefusal(to: MemberId): string | undefined {
    const { configuration, connected, now, rules } = this.#core;
    if (this.#isTransferring) return 'another transfer is in progress';
    if (!rules.mayTransfer(this.lease.barrierUntil, now)) return 'an earlier leader may still hold a lease';
    if (!votersOf(configuration).includes(to)) return 'the target is not a voter';
    return connected.has(to) ? undefined : 'the target is not connected';
  }

  /**
   * Advances a leadership transfer (rule E9): waits until the target has the whole log, gives up the lease, and sends
   * `timeoutNow`. The target will commit without waiting for this leader's lease to expire, so all read leases must be
   * returned or expired first (rule F6).
   *
   * Until `timeoutNow` is sent, a transfer that takes too long is simply abandoned. Afterwards, the lease must not
   * resume in this term: the message may merely be delayed, and the target would then commit while this peer serves
   * reads. So if the target does not win in time, this peer campaigns for a new term, in which it also commits without
   * that wait.
   */
  #tickTransfer(): TickResult {
    const { log, now, output, id, term, connected, debug } = this.#core;
    const transfer = this.#transfer;
    if (transfer === undefined) return 'lead';
    const late = now >= this.#transferEndsAt;
    if (this.lease.relinquished) return late ? 'reelect' : 'lead';
    const match = this.replication.progress(transfer.to)?.match;
    if (match === log.lastIndex && this.#grants.isEmpty) {
      debug?.(`gives up its lease, and tells ${this.#core.nameOf(transfer.to)} to campaign (E9)`);
      this.lease.relinquished = true;
      transfer.since = now;
      output.send({ type: 'timeoutNow', from: id, to: transfer.to, term });
    } else if (late) {
      debug?.(
        `abandons the transfer to ${this.#core.nameOf(transfer.to)}: it is ${connected.has(transfer.to) ? 'connected' : 'disconnected'} and has stored index ${match ?? 0} of ${log.lastIndex}, and ${this.#grants.leaseholders.length} read leases remain (E9)`,
      );
      this.#transfer = undefined;
    }
    return 'lead';
  }

  /** Handles a disconnect. If `id` is the target of a transfer, the transfer times out on the next tick. */
  peerDown(id: MemberId): void {
    this.replication.peerDown(id);
    this.#grants.peerDown(id);
    if (this.#transfer?.to === id) this.#transfer.since = Number.NEGATIVE_INFINITY;
  }

  /** Handles a message from a follower in the current term. */
  onReply(message: FollowerReply): void {
    const { replication } = this;
    const progress = replication.progress(message.from);
    if (message.type === 'leaseReturn') this.#grants.onReturn(message);
    else if (progress === undefined) return;
    else if (message.type === 'appendReply') this.#core.log.native.receive(this.#core.now, message.body);
    // A `sentAt` in the future is bogus, and would extend the lease past the time for which the voters hold off a new
    // leader's commits (rule E8).
    else if (message.sentAt > this.#core.now) return;
    else if (message.type === 'snapshotReply') replication.onSnapshotReply(progress, message);
    else {
      if (message.wantsLease || !message.allowsRest) this.lease.noteWork();
      replication.onHeartbeatReply(progress, message);
      this.#grants.onHeartbeatReply(message);
    }
    this.#hasReplies = true;
  }
}
