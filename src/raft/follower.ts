import type { Configuration } from './configuration.js';
import type { Core } from './core.js';
import { Field } from './native-log.js';
import { ReadLease } from './read-lease.js';
import type {
  Heartbeat,
  LeaseGrant,
  LogIndex,
  MemberId,
  Milliseconds,
  SnapshotMark,
  SnapshotVerdict,
} from './types.js';

/** Handles heartbeats, lease grants and snapshots from the current leader. The native log handles entries. */
export class Follower {
  readonly #core: Core;
  readonly readLease: ReadLease;
  /** `sentAt` of the newest message from this term's leader. */
  #leaderSentAt: Milliseconds = 0;
  /**
   * A commit index that covers every write acknowledged before time `at` on this peer's clock (section 2.6.4). Cleared
   * once that index is applied and `freshAt` has advanced.
   */
  #confirmedCommit: { readonly commit: LogIndex; readonly at: Milliseconds } | undefined;
  /** The newest `echoAt` of this term's leader, and when it arrived. */
  #echo: { readonly at: Milliseconds; readonly arrivedAt: Milliseconds } | undefined;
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
    this.#echo = undefined;
    this.#confirmedCommit = undefined;
    this.readLease.reset();
  }

  onHeartbeat(message: Heartbeat): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { output, id, term, now, holding, log } = this.#core;
    // Only `leased` or a nonzero `echoAt` proves that the leader has committed its no-op entry, as the check requires.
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
      ...holding.request(),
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
   * Measures the delay of the rounds from the heartbeats (rule E13). On a fast network, each heartbeat has a
   * new `echoAt`, which is one heartbeat old. While the leader has a lease, the additional age of `echoAt` is
   * the round trip. Without a lease, the leader needs a round trip to confirm each new value, so the time
   * between two values is used. That time also contains each stall of either process.
   */
  #measureDelay({ echoAt, leased }: Heartbeat): void {
    const { now, timers, delay } = this.#core;
    if (echoAt <= (this.#echo?.at ?? 0)) return;
    const since = Math.min(this.#echo?.arrivedAt ?? now, leased ? echoAt : now);
    delay.observe(now - since - timers.heartbeatMs);
    this.#echo = { at: echoAt, arrivedAt: now };
  }

  /**
   * Restarts the delay measurement after a disconnect, because the gap until the next `echoAt` is an outage rather than
   * latency (rule E13). Otherwise every partition would inflate the follower's timeouts, and it would reject pre-votes
   * for seconds when the leader fails.
   */
  peerDown(): void {
    this.#echo = undefined;
  }

  /** Updates `freshAt` if the commit index of `#confirmedCommit` has been applied. */
  updateFreshAt(): void {
    if (this.#confirmedCommit === undefined || this.#core.applied < this.#confirmedCommit.commit) return;
    this.#freshAt = Math.max(this.#freshAt, this.#confirmedCommit.at);
    this.#confirmedCommit = undefined;
  }

  /** Whether `freshAt` advances when further entries are applied. */
  get awaitsApplied(): boolean {
    return this.#confirmedCommit !== undefined;
  }

  /** Records that entries or a snapshot chunk arrived at time `at`. `sentAt` is on the leader's clock. */
  onData(sentAt: Milliseconds, at: Milliseconds): void {
    this.#core.holding.noteUse(at);
    this.#leaderSentAt = Math.max(this.#leaderSentAt, sentAt);
  }

  /** S3: decides whether the host may install a complete snapshot. */
  acceptSnapshot(mark: SnapshotMark): SnapshotVerdict {
    const core = this.#core;
    if (core.role === 'leader' || core.installing !== undefined) return 'refused';
    if (!core.holding.needs(mark)) {
      // A reply would make the leader resume sending entries, which this peer has no data to apply to.
      if (!core.holding.hasState) return 'refused';
      core.log.native.checkCommitted(mark.index, mark.term);
      // The snapshot is not ahead of this peer's commit index, so loading it could roll the state back. The rejection
      // still reports how far the log matches, so that the leader resumes sending entries. Only durable entries are
      // acknowledged (rule R7). Entries after `mark` count only if this peer has committed an entry of the current
      // term, because otherwise a majority may have lost them (rule P4).
      const isCompared = core.log.get(Field.commitTerm) === core.term;
      this.#replySnapshot(false, Math.min(isCompared ? core.commit : mark.index, core.log.durable));
      return 'refused';
    }
    core.installing = mark;
    return core.log.matchTerm(mark) ? 'keepLog' : 'dropLog';
  }

  /** Called once the accepted snapshot is durable and loaded (rule S3). `configuration` is the one at `mark`. */
  snapshotInstalled(mark: SnapshotMark, configuration: Configuration): void {
    const core = this.#core;
    core.installing = undefined;
    core.holding.restore();
    core.log.restore(mark, configuration);
    this.#replySnapshot(true, mark.index);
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
      wantsLog: false,
      lacksData: false,
      isReplaying: false,
    });
  }
}
