import type { LogIndex, Milliseconds, ReadState } from '../../raft/types.js';
import { decodeOutcomes, type SessionId } from '../entry-payload.js';
import { Barriers } from './barriers.js';
import type { Proposals } from './proposals.js';
import { type Abandoned, Inquiries } from './session.js';
import type { ShardHostDeps } from './shard-host.js';

/** After this time without a reply, a read barrier requests the index again. */
const READ_STALL_MS = 1_000;
/** How often an idle session reports that it is in use, so that it does not expire. */
const TOUCH_EVERY_MS = 120_000;
/** The pause after the leader has refused requests. It doubles with each repetition, until a request has an outcome. */
const REFUSAL_PAUSE_MS = { first: 20, max: 2_000 } as const;
/** How long a guest waits for a reply from the previous leader, if the next one reports that it was too long to remember. */
const LONG_REPLY_MS = 900;

/**
 * The writes and read barriers of this process in one shard: sends them to the leader, repeats and ends them.
 *
 * After each call, the host handles proposals and the output of Raft.
 */
export class OwnRequests {
  readonly #deps: ShardHostDeps;
  readonly #proposals: Proposals;
  readonly #barriers: Barriers;
  readonly #inquiries = new Inquiries();
  #requestedAtMs = 0;
  /** The length of the latest pause after a refusal, or 0, and its end. */
  #pauseMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** H3: whether the outcomes come from the leader instead of the entries that this process applies. */
  #isGuest: boolean;
  /** H3: the outcomes of entries up to this index are handled or missed. Later ones must have higher indexes. */
  #outcomesIndex: LogIndex = 0;
  /** When a guest has last received outcomes, or has turned to another leader. */
  #progressAtMs = 0;
  /** The highest commit index in a heartbeat. */
  #heardCommit: LogIndex = 0;
  /** Whether this peer reaches neither a leader nor a quorum. A guest replaces it, because its log has outdated voters. */
  isIsolated = (): boolean => this.#deps.raft.isolated;

  /** @param proposals - Receives the session runs while this peer is the leader. */
  constructor(deps: ShardHostDeps, proposals: Proposals) {
    this.#deps = deps;
    this.#proposals = proposals;
    this.#barriers = new Barriers(deps.clock.random32() * 2 ** 16);
    this.#isGuest = deps.raft.holding.isSpread;
  }

  get isGuest(): boolean {
    return this.#isGuest;
  }

  /**
   * H3: changes the source of the outcomes when this process gains or loses the shard. The state machine must not be
   * executing an entry. A guest keeps its source until it has applied all entries of which it has received outcomes.
   */
  setGuest(isGuest: boolean): void {
    const { machine } = this.#deps;
    if (isGuest === this.#isGuest || (!isGuest && machine.applied < this.#outcomesIndex)) return;
    this.#isGuest = isGuest;
    if (isGuest) {
      this.#outcomesIndex = machine.applied;
      this.resend();
    } else this.snapshotLoaded();
  }

  heardCommit(commit: LogIndex): void {
    this.#heardCommit = Math.max(this.#heardCommit, commit);
  }

  /**
   * H3: handles the outcomes of the entry at `index`, which a leader has sent.
   *
   * Frames of a previous leader can arrive late, and those of earlier entries can be missing. An old `gap` or `expired` would be
   * taken for news, so outcomes count only in the order of the log. A reply counts only after all earlier ones, because
   * it would otherwise settle them without their replies. They are repeated with the requests.
   */
  received(id: SessionId, index: LogIndex, outcomes: Buffer): void {
    const { session } = this.#deps;
    if (!this.#isGuest || id !== session.id || index <= this.#outcomesIndex) return;
    const decoded = decodeOutcomes(outcomes);
    let [next, end] = [session.firstPendingSeq, 0];
    const isGone = decoded.some(({ kind, seq }) => kind === 'gone' && seq >= next);
    if (isGone && this.#deps.clock.now() < this.#progressAtMs + LONG_REPLY_MS) return;
    this.#outcomesIndex = index;
    this.#progressAtMs = this.#deps.clock.now();
    for (const { kind, seq, replyEnd } of decoded) {
      if (kind !== 'expired' && kind !== 'forgotten' && seq > next) break;
      if ((kind === 'reply' || kind === 'gone') && seq === next) next++;
      end = replyEnd;
    }
    if (end < outcomes.length) session.entriesSkipped();
    this.#settle(outcomes.subarray(0, end));
  }

  /** When the next call is overdue. */
  get deadlineMs(): Milliseconds {
    return Math.min(this.#deps.session.deadlineMs, this.#barriers.deadlineMs);
  }

  /** Whether the leader or a full queue has refused something, which the next {@link tick} sends again. */
  get needsRetry(): boolean {
    const { session, raft } = this.#deps;
    return (session.unsent || this.#barriers.needsRequest) && raft.status().leader !== 0;
  }

  /** Adds a request chunk. */
  add(count: number, requests: Uint8Array): void {
    const { clock, session, timeoutMs } = this.#deps;
    const now = clock.now();
    if (session.pending === 0) this.#inquiries.restart(now);
    session.add(count, requests, now + timeoutMs);
    if (!this.failIfIsolated()) this.#sendRequests(now);
  }

  withdraw(ids: readonly number[]): void {
    this.#abandoned(this.#deps.session.withdraw(ids));
  }

  addBarrier(): void {
    this.#barriers.add(this.#deps.clock.now() + this.#deps.timeoutMs);
    if (!this.failIfIsolated()) this.#requestBarrier();
  }

  /** Handles the leader's replies to read barriers. */
  onReads(reads: readonly ReadState[]): void {
    for (const { id, index } of reads) this.#barriers.onReply(id, index);
    this.endBarriers();
  }

  /** The leader or the connection to it changed. */
  resend(): void {
    const now = this.#deps.clock.now();
    if (this.#isGuest) this.#deps.session.entriesSkipped();
    this.#progressAtMs = now;
    this.#deps.session.resend();
    this.#pauseMs = 0;
    this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
    this.#inquiries.restart(now);
    this.#sendRequests(now);
    this.#barriers.reset();
    this.#requestBarrier();
  }

  /**
   * The leader has refused a run, so all requests are sent again after a pause (rule X3).
   *
   * A leader with a full queue refuses each run that is under way. Without the pause, each of these refusals would send
   * all requests once more. The copies would keep the queue full, and delay this peer's acknowledgements on the same
   * connection. Further refusals extend the pause, so that it ends only after all earlier copies have arrived.
   */
  refused(): void {
    const now = this.#deps.clock.now();
    const { first, max } = REFUSAL_PAUSE_MS;
    if (now >= this.#pausedUntilMs) this.#pauseMs = Math.min(Math.max(first, 2 * this.#pauseMs), max);
    this.#pausedUntilMs = now + this.#pauseMs;
    if (this.#isGuest) this.#deps.session.entriesSkipped();
    this.#deps.session.resend();
  }

  /** With `failFast`, rejects all calls of an isolated peer. Returns whether it did. */
  failIfIsolated(): boolean {
    if (!this.#deps.failFast || !this.isIsolated()) return false;
    this.#expire(Number.POSITIVE_INFINITY, 'NO_QUORUM', 'no majority of the peers can be reached');
    return true;
  }

  /** `silentMs`: the time since the leader was heard. */
  tick(now: Milliseconds, silentMs: Milliseconds): void {
    const { session, raft, timeoutMs } = this.#deps;
    const { role, leader } = raft.status();
    if (now >= this.deadlineMs) {
      const code = leader === 0 || silentMs > timeoutMs / 2 ? 'NO_QUORUM' : 'TIMEOUT';
      this.#expire(now, code, `no leader confirmed the read within ${timeoutMs} ms`);
    }
    // Each inquiry is a log entry. A leader needs none, because its own requests cannot be lost.
    if (role !== 'leader' && session.awaited && this.#inquiries.due(now))
      this.#sendControl(session.inquiry());
    if (role !== 'leader') this.#repeatBarrier(now);
    if (session.unsent) this.#sendRequests(now);
    else if (session.needsTouch(now, TOUCH_EVERY_MS)) this.#sendControl(session.touch(now));
    this.#requestBarrier();
  }

  /** Rejects the calls with a deadline up to `untilMs`. `message` is for reads. */
  #expire(untilMs: Milliseconds, code: 'NO_QUORUM' | 'TIMEOUT', message: string): void {
    const { session, post, shard } = this.#deps;
    this.#abandoned(session.expire(untilMs, code));
    const count = this.#barriers.takeExpired(untilMs);
    if (count > 0) post({ type: 'barriers', shard, count, failure: { code, message } });
  }

  /** Handles the outcomes of all entries that were applied since the last call. */
  applied(outcomes: readonly Buffer[]): void {
    if (this.#isGuest) return;
    const { session, machine } = this.#deps;
    session.seenIndex = machine.applied;
    if (outcomes[0] !== undefined)
      this.#settle(outcomes.length === 1 ? outcomes[0] : Buffer.concat(outcomes));
  }

  /** A snapshot has replaced entries, so the outcomes of their requests come from its sessions. */
  snapshotLoaded(): void {
    if (this.#isGuest) return;
    const { session, machine } = this.#deps;
    const { id, pending, firstPendingSeq, seenIndex } = session;
    session.entriesSkipped();
    this.applied(pending > 0 ? [machine.remembered(id, firstPendingSeq, seenIndex)] : []);
  }

  /** Request ids depend on the current session, and an outcome can start a new one. */
  #settle(outcomes: Buffer): void {
    if (outcomes.length === 0) return;
    const { session, post } = this.#deps;
    const base = session.requestIdOf(0);
    const { id, pending } = session;
    const abandoned: Abandoned[] = [];
    const decoded = decodeOutcomes(outcomes);
    for (const outcome of decoded) {
      // The remaining sequence numbers belong to the previous session.
      if (session.id !== id) break;
      for (const requests of session.settle(outcome)) abandoned.push(requests);
    }
    if (session.pending < pending) {
      const now = this.#deps.clock.now();
      this.#inquiries.restart(now);
      // The leader makes progress again, so a long pause would leave it idle.
      this.#pauseMs = Math.min(this.#pauseMs, REFUSAL_PAUSE_MS.first);
      this.#pausedUntilMs = Math.min(this.#pausedUntilMs, now + this.#pauseMs);
    }
    post({ type: 'outcomes', shard: this.#deps.shard, base, outcomes }, decoded);
    this.#abandoned(abandoned);
    if (session.unsent) this.#sendRequests(this.#deps.clock.now());
  }

  #abandoned(abandoned: readonly Abandoned[]): void {
    if (abandoned.length > 0) this.#deps.post({ type: 'abandoned', shard: this.#deps.shard, abandoned });
  }

  #sendRequests(now: Milliseconds): void {
    const { session, transport } = this.#deps;
    const { role, leader, id } = this.#deps.raft.status();
    session.renew(now);
    // A guest sees no entries. But before its first request has left, no committed entry can contain one (rule X4).
    if (this.#isGuest && session.isUnused) session.seenIndex = this.#heardCommit;
    if (role !== 'leader' && (leader === 0 || !transport.isUp(leader) || now < this.#pausedUntilMs)) return;
    while (session.unsent) {
      const hasCapacity = role === 'leader' ? !this.#proposals.full : transport.hasCapacity(leader);
      if (!hasCapacity) break;
      const runs = session.takeRuns(now);
      const taken =
        role === 'leader' ? this.#proposals.add(id, runs) : transport.propose(leader, runs, this.#isGuest);
      if (!taken) {
        session.unsend();
        break;
      }
    }
  }

  /** Sends a run that needs no outcome. */
  #sendControl(run: Uint8Array): void {
    const { role, leader, id } = this.#deps.raft.status();
    if (role === 'leader') {
      this.#proposals.add(id, [run]);
    } else if (leader !== 0 && this.#deps.transport.isUp(leader)) {
      this.#deps.transport.propose(leader, [run], this.#isGuest);
    }
  }

  #requestBarrier(): void {
    const { role, leader } = this.#deps.raft.status();
    if (role !== 'leader' && leader === 0) return;
    const id = this.#barriers.nextRequest();
    if (id === undefined) return;
    this.#requestedAtMs = this.#deps.clock.now();
    this.#deps.raft.readIndex(this.#requestedAtMs, id);
  }

  /**
   * The request or its reply may be lost. The copy has the same id, so the reply to the first request still
   * counts if it is only late. With a new id, no read would end on a network that needs more than `READ_STALL_MS`.
   */
  #repeatBarrier(now: Milliseconds): void {
    const id = this.#barriers.requested;
    if (id === undefined || now - this.#requestedAtMs <= READ_STALL_MS) return;
    this.#requestedAtMs = now;
    this.#deps.raft.readIndex(now, id);
  }

  /** Ends the barriers for which enough entries are applied. */
  endBarriers(): void {
    const count = this.#barriers.takePassed(this.#deps.machine.applied);
    if (count === 0) return;
    this.#deps.post({ type: 'barriers', shard: this.#deps.shard, count, failure: undefined });
    this.#requestBarrier();
  }
}
