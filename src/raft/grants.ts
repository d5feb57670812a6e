import type { Core } from './core.ts';
import type { Lease, VoterLease } from './lease.ts';
import { GRANT_PAUSE_MS } from './limits.ts';
import type { Replication } from './replication.ts';
import type { HeartbeatReply, LeaseReturn, LogIndex, MemberId, Milliseconds } from './types.ts';

/** The read leases that one follower may hold. */
interface Grant {
  /** When the longest of the leases expires, on the leader's clock. */
  readonly until: Milliseconds;
  /** When the follower sent the newest lease request that was granted, on the follower's clock. */
  readonly repliedAt: Milliseconds;
}

/** A backoff period during which a follower gets no read lease, because it has delayed a write. */
interface Pause {
  readonly until: Milliseconds;
  readonly ms: Milliseconds;
}

/**
 * The leader's side of follower read leases, for one term (rules F1, F2 and F5 to F7).
 *
 * Grants are stored separately from `Progress`, which is dropped when a replica disconnects or a member is removed. The
 * leaseholder does not notice that immediately, and keeps serving reads until its lease expires.
 */
export class Grants {
  readonly #core: Core;
  readonly #lease: Lease;
  readonly #replication: Replication;
  readonly #voterLease: VoterLease;
  readonly #grants = new Map<MemberId, Grant>();
  /** Lease requests waiting for a quorum to acknowledge the heartbeat that they replied to. */
  readonly #requests = new Map<MemberId, HeartbeatReply>();
  readonly #pauses = new Map<MemberId, Pause>();
  /** What `#debugOnce` has printed about each connected follower. */
  readonly #printed = new Map<MemberId, Set<string>>();
  /** The index that a quorum had at the last heartbeat, and the time of that heartbeat. */
  #sample: { readonly index: LogIndex; readonly at: Milliseconds };
  /**
   * The index that a quorum had one heartbeat before `#sample`. A leaseholder behind this index is delaying writes.
   */
  #dueIndex: LogIndex;

  constructor(core: Core, lease: Lease, replication: Replication, voterLease: VoterLease) {
    this.#core = core;
    this.#lease = lease;
    this.#replication = replication;
    this.#voterLease = voterLease;
    this.#sample = { index: 0, at: core.now };
    this.#dueIndex = lease.noopIndex;
  }

  /** When the next grant expires. No message signals the expiry, but a commit or a transfer may be waiting for it. */
  get wakeAt(): Milliseconds {
    let wakeAt = Number.POSITIVE_INFINITY;
    for (const { until } of this.#grants.values()) wakeAt = Math.min(wakeAt, until);
    return wakeAt;
  }

  /** Whether all read leases have been returned or have expired, which a leadership transfer waits for (rule F6). */
  get isEmpty(): boolean {
    return this.#grants.size === 0;
  }

  /** The followers with a read lease. An entry cannot commit until all of them have acknowledged it (rule F2). */
  get leaseholders(): MemberId[] {
    return [...this.#grants.keys()];
  }

  /** Whether `id` is among the {@link leaseholders}. */
  has(id: MemberId): boolean {
    return this.#grants.has(id);
  }

  #set(id: MemberId, grant: Grant | undefined): void {
    const { size } = this.#grants;
    if (grant === undefined) this.#grants.delete(id);
    else this.#grants.set(id, grant);
    if (this.#grants.size !== size) this.#core.log.native.setLeaseholders(this.leaseholders);
  }

  #end(id: MemberId, reason: string): void {
    this.#debugOnce(id, 'ends the read lease of', reason);
    this.#set(id, undefined);
  }

  /** Leases come and go with the application's reads, even in a healthy cluster. So each line is printed once per term. */
  #debugOnce(id: MemberId, decision: string, reason: string): void {
    const { debug } = this.#core;
    if (debug === undefined) return;
    const printed = this.#printed.getOrInsertComputed(id, () => new Set());
    if (printed.has(reason)) return;
    printed.add(reason);
    debug(`${decision} ${this.#core.nameOf(id)}: ${reason}`);
  }

  #matchOf(id: MemberId): LogIndex {
    return this.#replication.progress(id)?.match ?? 0;
  }

  /** Removes expired grants. */
  expire(): void {
    for (const [id, { until }] of this.#grants)
      if (until <= this.#core.now) this.#end(id, 'it has expired (F2)');
  }

  /** Records whether a heartbeat reply requests a lease. {@link grant} handles the request. */
  onHeartbeatReply(message: HeartbeatReply): void {
    if (message.wantsLease) this.#requests.set(message.from, message);
    else this.#requests.delete(message.from);
  }

  /**
   * Handles a follower giving up its read lease. Cancels only what the follower requested up to `returnedAt`, because a
   * newer lease request may have overtaken this message (rule F6).
   */
  onReturn({ from, returnedAt }: LeaseReturn): void {
    const isReturned = (repliedAt: Milliseconds | undefined) =>
      repliedAt !== undefined && repliedAt <= returnedAt;
    if (isReturned(this.#grants.get(from)?.repliedAt)) this.#end(from, 'it was returned (F6)');
    if (isReturned(this.#requests.get(from)?.repliedAt)) this.#requests.delete(from);
  }

  /** Drops the request of a follower that has disconnected. Its grant stays, because it may still be reading. */
  peerDown(id: MemberId): void {
    this.#printed.delete(id);
    this.#requests.delete(id);
  }

  /**
   * Answers each lease request once its heartbeat has extended the leader's own lease (rule F1). A grant made any
   * earlier would expire a whole heartbeat sooner, leaving the leaseholder without a lease until the next grant.
   */
  grant(): void {
    if (this.#requests.size === 0) return;
    const { rules, now, timers } = this.#core;
    const { until, startsAt } = this.#lease;
    for (const [id, request] of this.#requests) {
      if (request.sentAt > startsAt) continue;
      this.#requests.delete(id);
      const durationMs = rules.grantDuration(until - now, timers);
      const refusal =
        until > 0 ? this.#refusalOf(request, durationMs) : 'the leader has no lease itself (F1)';
      if (refusal === undefined) this.#grantTo(request, until, durationMs);
      // A holder that misses one renewal keeps its lease.
      else if (!this.#grants.has(id)) this.#debugOnce(id, 'refuses a read lease to', refusal);
    }
  }

  /**
   * A read lease makes every commit wait for its holder (rule F2), so the follower must acknowledge entries fast enough.
   * A prompt heartbeat reply is no proof, because heartbeats need no disk and have their own connection.
   */
  #refusalOf({ from, sentAt }: HeartbeatReply, durationMs: Milliseconds): string | undefined {
    const { now } = this.#core;
    const progress = this.#replication.progress(from);
    if (progress?.lostState) return 'it has lost entries (I4)';
    if (progress?.state !== 'replicate' || progress.match < this.#dueIndex) return 'its log is behind (F7)';
    if (now < (this.#pauses.get(from)?.until ?? 0)) return 'it has recently delayed a write (F7)';
    // The lease runs from the request, so a round trip of it is gone when the grant arrives. A distant follower would
    // slow down every write for a lease that has mostly expired.
    return durationMs < 2 * (now - sentAt) ? 'its round trip takes over half of the lease (F1)' : undefined;
  }

  #grantTo({ from: to, repliedAt }: HeartbeatReply, until: Milliseconds, durationMs: Milliseconds): void {
    const { output, id, term, commit } = this.#core;
    const previous = this.#grants.get(to);
    this.#debugOnce(to, 'grants a read lease to', 'it is reading, and keeps up (F1)');
    this.#set(to, { until, repliedAt: Math.max(repliedAt, previous?.repliedAt ?? repliedAt) });
    this.#voterLease.cover(until);
    // Entries up to `match` can commit without another acknowledgement from the leaseholder. The leaseholder normally
    // has them already, but it may have restarted from an older copy of its disk without the leader knowing yet (rule
    // I4). So the grant's index covers them too.
    const index = Math.max(commit, this.#matchOf(to));
    output.send({ type: 'leaseGrant', from: id, to, term, repliedAt, durationMs, index });
  }

  /**
   * Called on every heartbeat. Recalls the lease of any leaseholder that is missing an entry which a quorum had a
   * heartbeat ago (rule F7). If all disks are slow, no leaseholder counts as lagging, because writes would be no faster
   * without it.
   */
  onHeartbeat(): void {
    const { now, timers } = this.#core;
    // Sample about once per heartbeat interval: ReadIndex rounds send extra heartbeats, and a late heartbeat is closely
    // followed by the next. The 10% margin absorbs timer jitter.
    if (now - this.#sample.at < 0.9 * timers.heartbeatMs) return;
    this.#dueIndex = Math.max(this.#dueIndex, this.#sample.index);
    this.#sample = { index: this.#core.log.native.quorumIndex(), at: now };
    for (const [id, { until }] of this.#pauses)
      if (now > until + GRANT_PAUSE_MS.forgotten) this.#pauses.delete(id);
    for (const id of this.#grants.keys()) if (this.#matchOf(id) < this.#dueIndex) this.#pause(id);
  }

  #pause(id: MemberId): void {
    const { now } = this.#core;
    const previous = this.#pauses.get(id);
    this.#recallFrom(id);
    if (previous !== undefined && now < previous.until) return;
    const ms = previous === undefined ? GRANT_PAUSE_MS.first : Math.min(2 * previous.ms, GRANT_PAUSE_MS.max);
    this.#core.debug?.(
      `recalls the read lease of ${this.#core.nameOf(id)} for ${ms} ms: it has stored index ${this.#matchOf(id)}, but a quorum had ${this.#dueIndex} a heartbeat ago (F7)`,
    );
    this.#pauses.set(id, { until: now + ms, ms });
  }

  /** Asks all leaseholders to return their leases (rule F6). If a message is lost, that lease simply expires. */
  recall(): void {
    for (const id of this.#grants.keys()) this.#recallFrom(id);
  }

  #recallFrom(to: MemberId): void {
    const { output, id, term } = this.#core;
    output.send({ type: 'leaseRecall', from: id, to, term });
  }
}
