import type { Configuration } from './configuration.js';
import type { Core } from './core.js';
import { ReadLease } from './read-lease.js';
import type {
  Append,
  Heartbeat,
  LeaseGrant,
  LogIndex,
  MemberId,
  Milliseconds,
  SnapshotMark,
  SnapshotVerdict,
} from './types.js';

/** Handles the messages of the leader of the current term (R1, R7, S3). */
export class Follower {
  readonly #core: Core;
  readonly readLease: ReadLease;
  /** The highest index known to match the leader's log in this term. */
  #matched: LogIndex = 0;
  /** `sentAt` of the newest message from this term's leader. */
  #leaderSentAt: Milliseconds = 0;
  /**
   * Section 2.6.4: the commit index that the leader had at time `at` of this peer's clock. Unset once it is
   * applied.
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
    this.#matched = 0;
    this.#leaderSentAt = 0;
    this.#echo = undefined;
    this.#confirmedCommit = undefined;
    this.readLease.reset();
  }

  /**
   * Appends the entries of `message` if the log contains the entry before them, and otherwise refuses with a
   * hint (rules R1 and R2). The acknowledgement leaves when the entries are durable (rule R7).
   */
  onAppend(message: Append): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { log, output, installing, commit, unsynced, holding } = this.#core;
    holding.noteUse();
    // The host is installing a snapshot, and has already been told whether to keep the log. New entries could
    // invalidate that verdict, or be dropped after they were acknowledged. So the message is ignored, and the
    // leader probes again.
    if (installing !== undefined) return;
    // Without the data, the entries could not be applied. The next heartbeat reply asks for a snapshot (rule H7).
    if (holding.isDropped) return;
    log.checkCommitted(message.prevIndex, message.prevTerm, commit);
    if (!this.#matches(message.prevIndex, message.prevTerm)) {
      const hint = log.findConflictByTerm(message.prevIndex, message.prevTerm);
      output.send(this.#reply(message, false, message.prevIndex, hint));
      return;
    }
    log.merge(message.entries, commit);
    // A snapshot contains only committed entries, so the log normally matches the leader's up to its base.
    // But without syncs, a majority can lose committed entries in a power failure. The snapshot may then
    // contain entries that the leader lacks, so only the entries of this message count (rule P4).
    const last = Math.max(message.prevIndex + message.entries.length, unsynced ? 0 : log.base.index);
    this.#matched = Math.max(this.#matched, last);
    this.#raiseCommit(message.commit);
    if (message.quiet) return;
    output.sendWhenDurable(last, this.#reply(message, true, last, { index: 0, term: 0 }));
  }

  /** R1: entries covered by a snapshot are committed, so they match. */
  #matches(index: LogIndex, term: number): boolean {
    const { log } = this.#core;
    return index < log.base.index || log.term(index) === term;
  }

  #reply(message: Append, ok: boolean, index: LogIndex, hint: SnapshotMark) {
    return {
      type: 'appendReply',
      from: this.#core.id,
      to: message.from,
      term: this.#core.term,
      ok,
      index,
      hintIndex: hint.index,
      hintTerm: hint.term,
      sentAt: message.sentAt,
    } as const;
  }

  /**
   * Raises the commit index, but only over entries that are known to match the leader's log. The end of this
   * log can still contain entries of a deposed leader. If the reported index were taken as it is, this peer
   * would apply those entries.
   */
  #raiseCommit(commit: LogIndex): void {
    const { rules, log } = this.#core;
    this.#core.reportedCommit = Math.max(this.#core.reportedCommit, commit);
    if (!this.#core.holding.isDropped)
      this.#core.advanceCommit(rules.knownCommit(commit, this.#matched, log.lastIndex));
  }

  onHeartbeat(message: Heartbeat): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { output, id, term, now, holding, installing } = this.#core;
    this.#raiseCommit(message.commit);
    if (holding.isSpread && holding.needsLog) holding.noteUse();
    if (message.echoAt > 0 && message.echoAt <= now) {
      this.#measureDelay(message);
      // An older pair is kept until its index is applied. If each heartbeat replaced it, a follower that
      // always lags by one heartbeat would never reach the index, and `freshAt` would stand still.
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
      wantsLog: holding.needsLog,
      lacksData: holding.isDropped && installing === undefined,
      isReplaying: this.#isReplaying,
    });
  }

  /** G9: whether the committed entries that wait to be applied exceed `replayBytesMax`. */
  get #isReplaying(): boolean {
    const { log, applied, commit, limits } = this.#core;
    return applied < commit && log.lowestIndexWithin(commit, limits.replayBytesMax) > applied;
  }

  onLeaseGrant(message: LeaseGrant): void {
    this.readLease.onGrant(message, this.#matched);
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
   * E13: a connection has closed, so the time until the next `echoAt` is an outage and no delay. Otherwise the
   * timeouts of a follower would grow with each cut, and it would refuse pre-votes for seconds when the leader fails.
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

  onSnapshotChunk(sentAt: Milliseconds): void {
    this.#core.holding.noteUse();
    this.#leaderSentAt = Math.max(this.#leaderSentAt, sentAt);
  }

  /** S3: decides whether the host may install a complete snapshot. */
  acceptSnapshot(mark: SnapshotMark): SnapshotVerdict {
    const core = this.#core;
    if (core.role === 'leader' || core.installing !== undefined) return 'refused';
    // H7: a process without data also needs the snapshot at its own commit index. It does not reply to an older one,
    // because the leader would continue with entries.
    if (core.holding.isDropped && mark.index < core.commit) return 'refused';
    if (!core.holding.isDropped && mark.index <= core.commit) {
      core.log.checkCommitted(mark.index, mark.term, core.commit);
      // The snapshot is not newer than this peer's commit index, so loading it could take the state back. The
      // refusal still reports how far the log matches, so that the leader continues with entries. Only
      // durable entries are acknowledged (rule R7). Without syncs, the leader may have lost entries after
      // `mark`, so those do not count (rule P4).
      this.#replySnapshot(false, Math.min(core.unsynced ? mark.index : core.commit, core.log.durable));
      return 'refused';
    }
    core.installing = mark;
    return core.log.matchTerm(mark) ? 'keepLog' : 'dropLog';
  }

  /** S3: the accepted snapshot is durable and loaded. `configuration`: the one at `mark`. */
  snapshotInstalled(mark: SnapshotMark, configuration: Configuration): void {
    const core = this.#core;
    core.installing = undefined;
    core.holding.isDropped = false;
    core.holding.noteUse();
    core.log.restore(mark, configuration);
    core.commit = Math.max(core.commit, mark.index);
    core.applying = Math.max(core.applying, mark.index);
    core.applied = Math.max(core.applied, mark.index);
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

  /** Section 2.4: the reply to a leader of an earlier term contains only the current term. */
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
