import { versionOf, votersOf } from './configuration.ts';
import type { Core } from './core.ts';
import type { Lease } from './lease.ts';
import { Field, FollowerField, Supply } from './native-log.ts';
import { Progress } from './progress.ts';
import type {
  EntryId,
  FollowerStatus,
  HeartbeatReply,
  MemberId,
  Milliseconds,
  SnapshotReply,
} from './types.ts';

const FOLLOWER_FIELDS = Object.keys(FollowerField).length;

/** Tracks a leader's followers for one term, and decides what each may receive. The native log does the sending. */
export class Replication {
  readonly #core: Core;
  readonly #lease: Lease;
  #progress = new Map<MemberId, Progress>();
  /** The other voters of the newest configuration. */
  #voters: readonly MemberId[] = [];

  constructor(core: Core, lease: Lease) {
    this.#core = core;
    this.#lease = lease;
    this.update();
  }

  /**
   * Whether heartbeats and entries may be sent to `id` (rule E12).
   *
   * Suppose the leader can send but not receive. It cannot commit, yet its heartbeats would keep the followers from
   * electing another leader. So a leader that has lost contact with a quorum stops sending to unresponsive followers.
   * Sending resumes as soon as any message arrives from that follower.
   */
  maySendTo(id: MemberId): boolean {
    const { connected, contacts, timers } = this.#core;
    return connected.has(id) && (contacts.silentMs(id) < timers.leaseMs / 2 || this.#lease.isInContact);
  }

  /**
   * Passes the newest configuration to the native log. Must be called right after a configuration is appended, before
   * the next commit index is computed (rule C1). The followers are all other voters, connected or not, and the
   * connected non-voters (rule C9).
   */
  update(): void {
    const { peers, connected, configuration, log, now } = this.#core;
    const ids = [...new Set([...peers, ...connected])];
    const fields = new Float64Array(Math.max(1, ids.length) * FOLLOWER_FIELDS);
    log.native.setMembers(now, votersOf(configuration), configuration.outgoing, ids, fields);
    log.native.setVersion(versionOf(configuration));
    this.#voters = peers;
    this.#lease.setFollowers(ids.length);
    this.#progress = new Map(ids.map((id) => [id, this.#progress.get(id) ?? new Progress(id, log)]));
    for (const [at, progress] of [...this.all].entries())
      progress.fields = fields.subarray(at * FOLLOWER_FIELDS);
  }

  #votes({ id }: Progress): boolean {
    return this.#voters.includes(id);
  }

  progress(id: MemberId): Progress | undefined {
    return this.#progress.get(id);
  }

  get all(): Iterable<Progress> {
    return this.#progress.values();
  }

  /** Returns a follower's progress, unless it has lost acknowledged entries and so counts for no quorum (rule I4). */
  #counted(id: MemberId): Progress | undefined {
    const progress = this.#progress.get(id);
    return progress?.lostState ? undefined : progress;
  }

  /** E8: returns the newest send time that a follower has acknowledged. */
  ackedAt(id: MemberId): Milliseconds {
    return this.#counted(id)?.ackedAt ?? Number.NEGATIVE_INFINITY;
  }

  /** Section 2.10: the latest ReadIndex heartbeat round that a quorum has acknowledged. */
  get quorumRound(): number {
    const { rules, configuration, id: self } = this.#core;
    return rules.quorum(configuration, (id) =>
      id === self ? Number.POSITIVE_INFINITY : (this.#counted(id)?.round ?? 0),
    );
  }

  /**
   * Whether a voter is receiving a snapshot, so that commits may have to wait for it (rule E10).
   *
   * Suppose one of three peers is dead and another needs a snapshot. Nothing commits until the snapshot arrives. A
   * transfer does not outlive its term, so a leader that stepped down because nothing commits would be re-elected and
   * restart the same transfer, forever. A voter whose transfers keep failing does not count, because another leader may
   * succeed.
   */
  get isVoterCopying(): boolean {
    const { connected } = this.#core;
    return this.#voters.some((id) => connected.has(id) && this.#counted(id)?.isCopying);
  }

  status(): FollowerStatus[] {
    return [...this.all].flatMap((one) => this.#core.hosting.statusOf(one, this.#votes(one)) ?? []);
  }

  takeSnapshots(): MemberId[] {
    const { log } = this.#core;
    return log.get(Field.snapshots) > 0 ? log.native.takeSnapshots() : [];
  }

  /** Marks each follower as responsive whose reply the native log has handled. Returns whether there was any. */
  noteReplies(): boolean {
    let hasReplies = false;
    for (const progress of this.all) {
      if (!progress.takeReplies()) continue;
      this.#core.contacts.reset(progress.id);
      hasReplies = true;
    }
    return hasReplies;
  }

  /** Tells the native log what it may send to each follower now. */
  supply(leaseholders: Pick<ReadonlySet<MemberId>, 'has'>): void {
    for (const progress of this.all) {
      const supply = this.#supplyOf(progress, leaseholders.has(progress.id));
      if (supply !== progress.supply) this.#core.log.native.setSupply(progress.id, supply);
      progress.supply = supply;
    }
  }

  #supplyOf(progress: Progress, hasLease: boolean): number {
    const { hosting, sharesPageWith } = this.#core;
    if (!this.maySendTo(progress.id)) return Supply.nothing;
    // A standby that could not attach needs its acknowledgements to get a read lease, and commits then wait for them.
    const isAwaited = hasLease || progress.wantsLease || this.#votes(progress);
    if (!isAwaited && sharesPageWith(progress.id)) return Supply.applied;
    return hosting.supplyOf(progress, this.#votes(progress));
  }

  onHeartbeatReply(progress: Progress, message: HeartbeatReply): void {
    const { hosting, now } = this.#core;
    progress.acknowledged(message.sentAt);
    progress.round = Math.max(progress.round, message.readRound);
    progress.roundTripMs = now - progress.ackedAt;
    progress.replied(message.repliedAt, now);
    if (message.sentAt <= progress.reportedAt) return;
    progress.reportedAt = message.sentAt;
    progress.allowsRest = message.allowsRest;
    progress.wantsLease = message.wantsLease;
    progress.isReplaying = message.isReplaying;
    hosting.requested(progress, this.#votes(progress), message);
  }

  /**
   * The follower has loaded the snapshot, or rejected it as not needed. Either way, its log reaches `message.index`.
   */
  onSnapshotReply(progress: Progress, message: SnapshotReply): void {
    const { log, now } = this.#core;
    progress.acknowledged(message.sentAt);
    progress.failedSnapshots = 0;
    this.#core.hosting.loaded(progress);
    log.native.snapshotReplied(now, progress.id, message.index);
  }

  /** The follower has loaded the snapshot. Allows an election timeout for its `snapshotReply` to arrive. */
  snapshotSent(id: MemberId, entryId: EntryId): void {
    const { log, now, delay } = this.#core;
    log.native.snapshotSent(
      now,
      id,
      entryId.index,
      now + delay.timeoutFor(this.progress(id)?.roundTripMs ?? 0),
    );
  }

  /** Schedules a retry after four heartbeats, if the follower still needs a snapshot then. */
  snapshotFailed(id: MemberId): void {
    const { log, now, timers } = this.#core;
    const progress = this.progress(id);
    if (progress === undefined) return;
    progress.failedSnapshots += 1;
    log.native.snapshotFailed(id, now + 4 * timers.heartbeatMs);
  }

  peerDown(id: MemberId): void {
    this.update();
    this.progress(id)?.forgetClock();
    this.#core.log.native.setConnected(this.#core.now, id, false);
  }

  peerUp(id: MemberId): void {
    this.update();
    this.#core.log.native.setConnected(this.#core.now, id, true);
  }
}
