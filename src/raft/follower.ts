import type { Configuration } from './configuration.ts';
import type { Core } from './core.ts';
import { restHeartbeatMs } from './limits.ts';
import { Field } from './native-log.ts';
import { ReadLease } from './read-lease.ts';
import type {
  EntryId,
  Heartbeat,
  LeaseGrant,
  LogIndex,
  MemberId,
  Milliseconds,
  SnapshotVerdict,
} from './types.ts';

/** Handles heartbeats, lease grants and snapshots from the current leader. The native log handles entries. */
export class Follower {
  readonly #core: Core;
  readonly readLease: ReadLease;
  /** When the next heartbeat of a resting leader is due at the latest, or 0 (rule E16). */
  leaderRestsUntil: Milliseconds = 0;
  /** Whether this standby reads through a commit page, which a resting leader would let lapse (rule F9). */
  wantsHeartbeats = false;
  /** `sentAt` of the newest message from this term's leader. */
  #leaderSentAt: Milliseconds = 0;
  /**
   * A commit index that covers every write acknowledged before time `at` on this peer's clock (section 2.6.4). Cleared
   * once that index is applied and `freshAt` has advanced.
   */
  #confirmedCommit: { readonly commit: LogIndex; readonly at: Milliseconds } | undefined;
  /**
   * The newest of this follower's timestamps that the current leader has echoed in a heartbeat, and when it arrived.
   */
  #echo: { readonly at: Milliseconds; readonly arrivedAt: Milliseconds } | undefined;
  /** When the last heartbeat of a resting leader arrived (rule E16). */
  #restedAt: Milliseconds = 0;
  /** This peer has applied every write acknowledged before this time. */
  #freshAt: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
    this.readLease = new ReadLease(core);
  }

  get freshAt(): Milliseconds {
    return this.#freshAt;
  }

  /** Called on a leader: it has applied every write that was acknowledged before `at`. */
  setFreshAt(at: Milliseconds): void {
    this.#freshAt = Math.max(this.#freshAt, at);
  }

  /**
   * Forgets what this peer knew about the leader of the previous term. The next leader can have another log
   * and clock.
   */
  reset(): void {
    this.#leaderSentAt = 0;
    this.leaderRestsUntil = 0;
    this.#echo = undefined;
    this.#confirmedCommit = undefined;
    this.readLease.reset();
  }

  onHeartbeat(message: Heartbeat): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { output, id, term, now, hosting, log, timers, delay } = this.#core;
    // The timeouts must also grow for a leader that keeps stalling while it rests (rule E13).
    if (this.leaderRestsUntil > 0) delay.observe(now - this.leaderRestsUntil);
    this.leaderRestsUntil = message.isResting ? now + restHeartbeatMs(timers) : 0;
    // Comparing the leader's commit index with this log is only valid once the leader has committed an entry of its own
    // term. `leased` or a nonzero `echoAt` proves that it has.
    if (message.leased || message.echoAt > 0) this.#core.checkLeaderIndex(message.commit);
    log.native.heartbeat(now, message.commit, message.time);
    if (message.echoAt > 0 && message.echoAt <= now) {
      this.#measureDelay(message);
      // Keep an older `#confirmedCommit` until its index is applied. If every heartbeat replaced it, a follower that
      // always lags by one heartbeat would never reach the index, and `freshAt` would never advance.
      this.#confirmedCommit ??= { commit: message.commit, at: message.echoAt };
      this.updateFreshAt();
    }
    output.send({
      type: 'heartbeatReply',
      from: id,
      to: message.from,
      term,
      sentAt: message.sentAt,
      readRound: message.readRound,
      repliedAt: now,
      wantsLease: this.readLease.request(),
      allowsRest: !this.wantsHeartbeats && this.#core.allowsRest(message.from),
      ...hosting.request(),
      isReplaying: this.#isReplaying,
    });
  }

  /** Whether the backlog of committed but unapplied entries exceeds `replayBytesMax` (rule G9). */
  get #isReplaying(): boolean {
    const { log, applied, commit, limits } = this.#core;
    return applied < commit && log.native.lowestIndexWithin(commit, limits.replayBytesMax) > applied;
  }

  onLeaseGrant(message: LeaseGrant): void {
    this.#core.checkLeaderIndex(message.index);
    this.readLease.onGrant(message, this.#core.log.get(Field.matched));
  }

  /**
   * Measures the delay of the rounds from the heartbeats (rule E13). On a fast network, each heartbeat has a new
   * `echoAt` (this follower's timestamp from an earlier reply), which is one heartbeat old. While the leader has a
   * lease, the additional age of `echoAt` is the round trip. Without a lease, the leader needs a round trip to confirm
   * each new value, so the time between two values is used. That time also contains each stall of either process.
   */
  #measureDelay({ echoAt, leased, isResting }: Heartbeat): void {
    const { now, timers, delay } = this.#core;
    // The gap after a resting leader's heartbeat is not latency.
    if (isResting) {
      this.#restedAt = now;
      this.#echo = undefined;
    }
    if (echoAt <= (this.#echo?.at ?? this.#restedAt)) return;
    const since = Math.min(this.#echo?.arrivedAt ?? now, leased ? echoAt : now);
    delay.observe(now - since - timers.heartbeatMs);
    this.#echo = { at: echoAt, arrivedAt: now };
  }

  /**
   * Restarts the round-trip measurement after a disconnect, because the gap between heartbeats is then an outage rather
   * than latency (rule E13). Otherwise every partition would inflate the follower's timeouts, and it would reject
   * pre-votes for seconds when the leader fails.
   */
  peerDown(): void {
    this.leaderRestsUntil = 0;
    this.#echo = undefined;
  }

  /** Once a commit index from the leader is applied, marks the local data as current as of that index's timestamp. */
  updateFreshAt(): void {
    if (this.#confirmedCommit === undefined || this.#core.applied < this.#confirmedCommit.commit) return;
    this.#freshAt = Math.max(this.#freshAt, this.#confirmedCommit.at);
    this.#confirmedCommit = undefined;
  }

  /** Whether this follower must apply more entries before `freshAt`, the time its data is current as of, advances. */
  get awaitsApplied(): boolean {
    return this.#confirmedCommit !== undefined;
  }

  /** Records that entries or a snapshot chunk arrived at time `at`. `sentAt` is on the leader's clock. */
  onData(sentAt: Milliseconds, at: Milliseconds): void {
    this.#core.hosting.noteUse(at);
    this.#leaderSentAt = Math.max(this.#leaderSentAt, sentAt);
  }

  /** S3: decides whether the driver may install a complete snapshot. */
  acceptSnapshot(entryId: EntryId): SnapshotVerdict {
    const core = this.#core;
    if (core.role === 'leader' || core.installing !== undefined) return 'refused';
    if (!core.hosting.needs(entryId)) {
      // This peer has dropped its copy of the shard, so it sends no reply: the leader would resume sending entries that
      // this peer cannot apply.
      if (!core.hosting.hasState) return 'refused';
      core.log.native.checkCommitted(entryId.index, entryId.term);
      // The snapshot is not ahead of this peer's commit index, so loading it could roll the state back. The rejection
      // still reports how far the log matches, so that the leader resumes sending entries. Only durable entries are
      // acknowledged (rule R7). Entries after `entryId` count only if this peer has committed an entry of the current
      // term, because otherwise a majority may have lost them (rule P4).
      const isCompared = core.log.get(Field.commitTerm) === core.term;
      this.#replySnapshot(false, Math.min(isCompared ? core.commit : entryId.index, core.log.durable));
      return 'refused';
    }
    core.installing = entryId;
    return core.log.matchTerm(entryId) ? 'keepLog' : 'dropLog';
  }

  /** Called once the accepted snapshot is durable and loaded (rule S3). `configuration` is the one at `entryId`. */
  snapshotInstalled(entryId: EntryId, configuration: Configuration): void {
    const core = this.#core;
    core.installing = undefined;
    core.hosting.restore();
    core.log.restore(entryId, configuration);
    this.#replySnapshot(true, entryId.index);
  }

  #replySnapshot(ok: boolean, index: LogIndex): void {
    const { leader, id, term, output } = this.#core;
    if (leader === 0 || leader === id) return;
    output.send({
      type: 'snapshotReply',
      from: id,
      to: leader,
      term,
      ok,
      index,
      sentAt: this.#leaderSentAt,
    });
  }

  /** Tells a leader of an earlier term about the current term. The reply acknowledges nothing (section 2.4). */
  sendTerm(to: MemberId): void {
    const { id, term, output } = this.#core;
    output.send({
      type: 'heartbeatReply',
      from: id,
      to,
      term,
      sentAt: 0,
      readRound: 0,
      repliedAt: 0,
      wantsLease: false,
      allowsRest: false,
      wantsLog: false,
      lacksData: false,
      isReplaying: false,
    });
  }
}
