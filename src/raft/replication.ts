import type { Core } from './core.js';
import type { Lease } from './lease.js';
import { COMMIT_DELAY_MS } from './limits.js';
import { Progress } from './progress.js';
import type {
  AppendReply,
  FollowerStatus,
  HeartbeatReply,
  LogIndex,
  MemberId,
  Milliseconds,
  SnapshotMark,
  SnapshotReply,
} from './types.js';

/** A leader's view of its followers, for one term (R2 to R4). */
export class Replication {
  readonly #core: Core;
  readonly #progress = new Map<MemberId, Progress>();
  /** Followers that need a snapshot and are not reported to the host yet. */
  #snapshots: MemberId[] = [];
  readonly #lease: Lease;
  /** R10: the newest commit index, when it was reached, and when it is sent without an entry. */
  #commit: { index: LogIndex; at: Milliseconds; sendAt: Milliseconds };
  #isCommitDelayed = false;
  /** The other voters of the newest configuration. */
  #voters: readonly MemberId[] = [];

  constructor(core: Core, lease: Lease) {
    this.#core = core;
    this.#lease = lease;
    this.#commit = { index: core.announced, at: Number.NEGATIVE_INFINITY, sendAt: 0 };
    this.update();
  }

  /** When a delayed commit index has to be sent. */
  get wakeAt(): Milliseconds {
    return this.#isCommitDelayed ? this.#commit.sendAt : Number.POSITIVE_INFINITY;
  }

  /** R10: a caller on the peer `id` waits until `index` is committed. */
  awaits(id: MemberId, index: LogIndex): void {
    const progress = this.#progress.get(id);
    if (progress !== undefined) progress.awaited = Math.max(progress.awaited, index);
  }

  /**
   * Whether heartbeats and entries may be sent to `id` (rule E12).
   *
   * Suppose that the leader can send, but receives nothing. It cannot commit, yet its heartbeats would keep
   * the followers from electing another leader. So a leader without contact to a quorum stops sending to each
   * follower that does not reply. Any message from that follower ends this.
   */
  maySendTo(id: MemberId): boolean {
    const { connected, contacts, timers } = this.#core;
    return connected.has(id) && (contacts.silentMs(id) < timers.leaseMs / 2 || this.#lease.isInContact);
  }

  /** The followers are all voters, connected or not, and the connected replicas (rule C9). */
  update(): void {
    const { peers, connected, log, now } = this.#core;
    this.#voters = peers;
    const followers = new Set([...peers, ...connected]);
    for (const id of this.#progress.keys()) if (!followers.has(id)) this.#progress.delete(id);
    for (const id of followers) {
      if (!this.#progress.has(id)) this.#progress.set(id, new Progress(id, log.lastIndex + 1, now));
    }
  }

  /** H1: whether a follower receives the log. With spread data, the other ones only get heartbeats. */
  #receivesLog({ id, wantsLog }: Progress): boolean {
    return !this.#core.holding.isSpread || wantsLog || this.#voters.includes(id);
  }

  progress(id: MemberId): Progress | undefined {
    return this.#progress.get(id);
  }

  get all(): Iterable<Progress> {
    return this.#progress.values();
  }

  /** Returns the value that a quorum has reached. A follower that lost its state counts with `none`. */
  #quorum(own: number, reachedBy: (progress: Progress) => number, none: number): number {
    const { rules, configuration, id: self } = this.#core;
    return rules.quorum(configuration, (id) => {
      if (id === self) return own;
      const progress = this.#progress.get(id);
      return progress === undefined || progress.lostState ? none : reachedBy(progress);
    });
  }

  /**
   * R5: the index that a quorum has on disk. R4: the leader's own log counts only as far as it is durable.
   */
  get quorumIndex(): LogIndex {
    return this.#quorum(this.#core.log.durable, ({ match }) => match, 0);
  }

  /** E8: returns the newest send time that a follower has acknowledged. */
  ackedAt(id: MemberId): Milliseconds {
    const progress = this.#progress.get(id);
    return progress === undefined || progress.lostState ? Number.NEGATIVE_INFINITY : progress.ackedAt;
  }

  /** Section 2.10: the read round that a quorum has acknowledged. */
  get quorumRound(): number {
    return this.#quorum(Number.POSITIVE_INFINITY, ({ round }) => round, 0);
  }

  status(): FollowerStatus[] {
    const voters = this.#core.peers;
    const following = [...this.all].filter((progress) => this.#receivesLog(progress));
    return following.map((progress) => progress.status(voters.includes(progress.id)));
  }

  takeSnapshots(): MemberId[] {
    const snapshots = this.#snapshots;
    if (snapshots.length > 0) this.#snapshots = [];
    return snapshots;
  }

  /**
   * Sends entries to all followers that can receive them. Called once for each `Ready`, so that proposals
   * share messages.
   */
  sendEntries(): void {
    const { announced, now } = this.#core;
    if (announced > this.#commit.index) {
      // If commits follow each other closely, the next entry will probably leave soon and can carry the
      // commit index. That saves a message for each write. A lone commit is reported at once (rule R10).
      const isSeries = now - this.#commit.at <= COMMIT_DELAY_MS;
      this.#commit = { index: announced, at: now, sendAt: isSeries ? now + COMMIT_DELAY_MS : now };
    }
    this.#isCommitDelayed = false;
    for (const progress of this.all) {
      if (progress.lostState || !this.maySendTo(progress.id) || !this.#receivesLog(progress)) continue;
      if (progress.lacksData) this.#restoreData(progress);
      else if (progress.state === 'probe') this.#probe(progress);
      else if (progress.state === 'replicate') this.#replicate(progress);
    }
  }

  /** H7: requests a snapshot for a follower that has dropped its data, unless one is under way or has just failed. */
  #restoreData(progress: Progress): void {
    if (progress.state === 'snapshot' || this.#core.now < Math.max(progress.loadingUntil, progress.probeAt))
      return;
    progress.becomeSnapshot();
    this.#snapshots.push(progress.id);
  }

  /**
   * Sends a probe, at most once in two heartbeats. The first one contains entries, because the logs usually
   * match and this saves a round trip. Repetitions are empty, so that a slow follower does not get the same
   * entries again and again.
   */
  #probe(progress: Progress): void {
    const { now, timers } = this.#core;
    if (now < progress.probeAt) return;
    if (this.#send(progress, progress.probed ? 'probe' : 'entries')) {
      progress.probed = true;
      progress.probeAt = now + 2 * timers.heartbeatMs;
    }
  }

  #replicate(progress: Progress): void {
    const { log, limits, announced, now } = this.#core;
    const { inflights } = progress;
    if (inflights.count === 0) progress.waitingSince = now;
    while (
      progress.next <= log.lastIndex &&
      inflights.count < limits.inflightMessagesMax &&
      inflights.bytes < limits.inflightBytesMax
    ) {
      const first = progress.next;
      if (!this.#send(progress, 'entries') || progress.next === first) return;
    }
    // No entry has carried the newest commit index. It leaves alone if a caller on the follower waits for it,
    // or if its delay is over (rule R10).
    if (progress.sentCommit >= announced) return;
    if (progress.awaited > progress.sentCommit || now >= this.#commit.sendAt) this.#send(progress, 'commit');
    else this.#isCommitDelayed = true;
  }

  /** Sends one `append` from `progress.next` on. Returns false if the follower needs a snapshot instead. */
  #send(progress: Progress, purpose: 'entries' | 'probe' | 'commit'): boolean {
    const { log, output, limits, id, term, announced, now } = this.#core;
    const prevIndex = progress.next - 1;
    const prevTerm = log.term(prevIndex);
    if (prevTerm === undefined) {
      // The entry before `next` is compacted. If a snapshot was just sent, the follower may still be loading
      // it, and ignores probes meanwhile. Another snapshot would only make it start again, so the leader
      // waits for its reply.
      if (now < progress.loadingUntil) return true;
      progress.becomeSnapshot();
      this.#snapshots.push(progress.id);
      return false;
    }
    const entries =
      purpose === 'entries' ? log.slice(progress.next, log.lastIndex, limits.appendBytesMax) : [];
    output.send({
      type: 'append',
      from: id,
      to: progress.id,
      term,
      prevIndex,
      prevTerm,
      commit: announced,
      sentAt: now,
      quiet: purpose === 'commit',
      entries,
    });
    progress.sentCommit = announced;
    const last = entries[entries.length - 1];
    if (last !== undefined && progress.state === 'replicate') {
      progress.next = last.index + 1;
      progress.inflights.add(
        last.index,
        entries.reduce((sum, entry) => sum + entry.data.length, 0),
      );
    }
    return true;
  }

  /**
   * R3: after an election timeout without an acknowledgement, asks the follower for the last entry sent. The
   * follower replies when the entry is durable. Entries are sent again only if the follower refuses.
   */
  tick(): void {
    const { now, delay } = this.#core;
    for (const progress of this.all) {
      if (progress.inflights.count === 0 || now - progress.waitingSince <= delay.electionTimeoutMs) continue;
      progress.waitingSince = now;
      if (this.maySendTo(progress.id) && this.#receivesLog(progress)) this.#send(progress, 'probe');
    }
  }

  onAppendReply(progress: Progress, message: AppendReply): void {
    progress.ackedAt = Math.max(progress.ackedAt, message.sentAt);
    if (message.ok) this.#accepted(progress, message.index);
    else this.#refused(progress, message);
    progress.checkInvariants();
  }

  #accepted(progress: Progress, index: LogIndex): void {
    const { log, now } = this.#core;
    progress.acknowledge(Math.min(index, log.lastIndex), now);
    // A successful probe ends the search. In the state `snapshot`, a delayed acknowledgement can show that
    // the follower reaches the start of the log after all. Entries are then enough.
    if (progress.state === 'probe' || (progress.state === 'snapshot' && progress.match >= log.base.index)) {
      progress.becomeReplicate(now);
    }
  }

  #refused(progress: Progress, message: AppendReply): void {
    const { log, now } = this.#core;
    if (message.index <= progress.match) {
      // The follower refuses an index that it has acknowledged. Usually the refusal is just older than the
      // acknowledgement, and is ignored. But if the refused message was sent after the acknowledgement
      // arrived, the follower has lost data, for example to a restored disk. Commits may rest on `match`, so
      // it is not lowered: the follower stops counting instead (rule I4).
      if (message.sentAt > progress.matchedAt && message.hintIndex < progress.match)
        progress.lostState = true;
      return;
    }
    // When one message is lost, the follower refuses all later ones in flight. The first refusal has already
    // started a probe or a snapshot, and the others must not restart it.
    if (progress.state === 'snapshot') return;
    if (progress.state === 'probe' && progress.next - 1 !== message.index) return;
    progress.loadingUntil = Number.NEGATIVE_INFINITY;
    // The hint skips the follower's entries that cannot match, and this search skips the leader's (rule R2).
    // If the hint is before the start of this log, `next` points to a compacted entry, so `#send` requests a
    // snapshot.
    const meets = log.findConflictByTerm(message.hintIndex, message.hintTerm);
    const next = Math.min(meets.index + 1, message.index);
    progress.becomeProbe(message.hintIndex < log.base.index ? message.hintIndex + 1 : next, now);
  }

  onHeartbeatReply(progress: Progress, message: HeartbeatReply): void {
    progress.ackedAt = Math.max(progress.ackedAt, message.sentAt);
    progress.round = Math.max(progress.round, message.readRound);
    progress.roundTripMs = this.#core.now - progress.ackedAt;
    progress.replied(message.repliedAt, this.#core.now);
    if (message.sentAt <= progress.reportedAt) return;
    progress.reportedAt = message.sentAt;
    progress.wantsLog = message.wantsLog;
    progress.lacksData = message.lacksData;
    progress.isReplaying = message.isReplaying;
    // A follower that asks again later must not count as current before it has replied to entries (rule C3).
    if (!this.#receivesLog(progress)) progress.becomeProbe(this.#core.log.lastIndex + 1, this.#core.now);
  }

  /**
   * The follower loaded the snapshot, or refused it because its log is as long. In both cases it has `index`.
   */
  onSnapshotReply(progress: Progress, message: SnapshotReply): void {
    progress.ackedAt = Math.max(progress.ackedAt, message.sentAt);
    if (progress.lacksData) {
      // Heartbeats use the other connection, so a reply from before the load can still arrive. It would cause another snapshot.
      progress.lacksData = false;
      progress.reportedAt = this.#core.now;
    }
    this.#accepted(progress, message.index);
    progress.checkInvariants();
  }

  /** The snapshot was sent. Its reply may be lost, so the leader also probes the log after the snapshot. */
  snapshotSent(id: MemberId, mark: SnapshotMark): void {
    const progress = this.progress(id);
    if (progress?.state !== 'snapshot') return;
    progress.becomeProbe(mark.index + 1, this.#core.now);
    progress.loadingUntil = this.#core.now + 20 * this.#core.delay.timeoutFor(progress.roundTripMs);
  }

  /**
   * Returns to probing after a pause of four heartbeats. The next probe requests the snapshot again if it is
   * still needed.
   */
  snapshotFailed(id: MemberId): void {
    const progress = this.progress(id);
    if (progress?.state !== 'snapshot') return;
    progress.becomeProbe(progress.match + 1, this.#core.now + 4 * this.#core.timers.heartbeatMs);
  }

  /** Messages in flight are lost, and the peer may have restarted before it connects again. */
  peerDown(id: MemberId): void {
    this.update();
    const progress = this.progress(id);
    if (progress === undefined) return;
    progress.forgetClock();
    progress.loadingUntil = Number.NEGATIVE_INFINITY;
    if (progress.state === 'replicate') progress.becomeProbe(progress.match + 1, this.#core.now);
  }

  peerUp(id: MemberId): void {
    this.update();
    const progress = this.progress(id);
    if (progress?.state === 'probe') progress.becomeProbe(progress.next, this.#core.now);
  }
}
