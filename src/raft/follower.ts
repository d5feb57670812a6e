import type { Configuration } from './configuration.js';
import type { Core } from './core.js';
import type {
  Append,
  Heartbeat,
  LogIndex,
  MemberId,
  Milliseconds,
  SnapshotMark,
  SnapshotVerdict,
} from './types.js';

/** Handles the messages of the leader of the current term (R1, R7, S3). */
export class Follower {
  readonly #core: Core;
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
  }

  get freshAt(): Milliseconds {
    return this.#freshAt;
  }

  /** Called on a leader: it has applied every write that was acknowledged before `at`. */
  setFreshAt(at: Milliseconds): void {
    this.#freshAt = Math.max(this.#freshAt, at);
  }

  /** In a new term, nothing is known about the leader's log. */
  reset(): void {
    this.#matched = 0;
    this.#leaderSentAt = 0;
    this.#echo = undefined;
    this.#confirmedCommit = undefined;
  }

  onAppend(message: Append): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { log, output, installing, commit, unsynced } = this.#core;
    // The snapshot determines where the log starts. The leader will probe again.
    if (installing !== undefined) return;
    log.checkCommitted(message.prevIndex, message.prevTerm, commit);
    if (!this.#matches(message.prevIndex, message.prevTerm)) {
      const hint = log.findConflictByTerm(message.prevIndex, message.prevTerm);
      output.send(this.#reply(message, false, message.prevIndex, hint));
      return;
    }
    log.merge(message.entries, commit);
    // P4: a snapshot can contain entries that the leader has lost, so only compared entries count.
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

  /** Raises the commit index, but only over entries that match the leader's log. */
  #raiseCommit(commit: LogIndex): void {
    const { rules, log } = this.#core;
    this.#core.reportedCommit = Math.max(this.#core.reportedCommit, commit);
    this.#core.advanceCommit(rules.knownCommit(commit, this.#matched, log.lastIndex));
  }

  onHeartbeat(message: Heartbeat): void {
    this.#leaderSentAt = Math.max(this.#leaderSentAt, message.sentAt);
    const { output, id, term, now } = this.#core;
    this.#raiseCommit(message.commit);
    if (message.echoAt > 0 && message.echoAt <= now) {
      this.#measureDelay(message);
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
    });
  }

  /**
   * E13: on a fast network, each heartbeat has a new `echoAt`, which is one heartbeat old. With a lease, its age
   * shows the round trip. Without one, the leader needs a round trip to confirm each new value, so the time
   * between two values shows it. That time also contains each stall of either process.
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
    this.#leaderSentAt = Math.max(this.#leaderSentAt, sentAt);
  }

  /** S3: decides whether the host may install a complete snapshot. */
  acceptSnapshot(mark: SnapshotMark): SnapshotVerdict {
    const core = this.#core;
    if (core.role === 'leader' || core.installing !== undefined) return 'refused';
    if (mark.index <= core.commit) {
      core.log.checkCommitted(mark.index, mark.term, core.commit);
      // The committed part of the log matches the leader's. Only its durable part is acknowledged.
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
    });
  }
}
